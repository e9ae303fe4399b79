//! What sentinels say, and whom to believe if they disagree.

use super::{
    HostPort,
    host_port::{field, text},
};
use crate::script::Answer;

/// The primary that one sentinel names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_structs, reason = "an opinion is these two things")]
pub struct Opinion {
    /// The configuration epoch, which each failover raises.
    pub epoch: u64,
    /// The primary.
    pub primary: HostPort,
}

impl Opinion {
    /// Whether a sentinel with the other opinion may just be behind. One that learns of a failover
    /// between two questions gives the new primary with the old epoch.
    #[must_use]
    pub fn supersedes(&self, other: &Self) -> bool {
        other.epoch <= self.epoch && other != self
    }

    /// Parses the replies to `SENTINEL MASTER`, as a list of names and values, and to
    /// `SENTINEL GET-MASTER-ADDR-BY-NAME` after it.
    ///
    /// The first has an address, too. But the sentinel that leads a failover gives the old one
    /// there for a second, together with the new epoch.
    #[must_use]
    pub fn read(master: &Answer, address: &Answer) -> Option<Self> {
        let epoch = text(field(master, "config-epoch")?)?.parse().ok()?;
        let Answer::Array(address) = address else { return None };
        let [host, port] = &address[..] else { return None };
        Some(Self { epoch, primary: HostPort::read(text(host)?, port)? })
    }
}

/// The opinion to follow from now on, among the latest ones of the sentinels that answer; `None` to
/// change nothing.
///
/// The highest epoch wins, and within it the primary that most sentinels name. `SENTINEL MONITOR`
/// resets the epoch, so only their number tells those that were told from one that was not. Unless
/// the epoch is above the adopted one, another primary needs the answers of a majority of the
/// sentinels: then they were set up anew, and are not just behind.
#[must_use]
#[deprecated(note = "it ignores the flags and the ids that sentinels report; see `Monitored`")]
pub fn choose_primary<'a>(
    adopted: Option<&Opinion>,
    opinions: &'a [Opinion],
    has_majority: bool,
) -> Option<&'a Opinion> {
    let is_adopted = |opinion: &Opinion| adopted.is_some_and(|it| it.primary == opinion.primary);
    let support = |opinion: &Opinion| opinions.iter().filter(|other| *other == opinion).count();
    let best = opinions.iter().max_by_key(|it| (it.epoch, support(it), is_adopted(it)))?;
    let is_behind = adopted.is_some_and(|adopted| adopted.supersedes(best));
    if is_behind && !has_majority { None } else { Some(best) }
}

/// The sentinels that are up, in the reply to `SENTINEL SENTINELS`.
#[must_use]
#[deprecated(note = "use `Monitored::read_all`")]
pub fn read_sentinels(reply: &Answer) -> Vec<HostPort> {
    let Answer::Array(sentinels) = reply else { return Vec::new() };
    let read = |sentinel: &Answer| {
        if text(field(sentinel, "flags")?)? != "sentinel" {
            return None;
        }
        HostPort::read(text(field(sentinel, "ip")?)?, field(sentinel, "port")?)
    };
    sentinels.iter().filter_map(read).collect()
}

#[cfg(test)]
#[expect(deprecated, reason = "released programs may call it")]
mod tests {
    use super::*;

    fn opinion(epoch: u64, host: &str) -> Opinion {
        Opinion { epoch, primary: HostPort::new(host, 1).unwrap() }
    }

    #[test]
    fn the_highest_epoch_wins_over_a_majority() {
        let opinions = [opinion(1, "old"), opinion(2, "new"), opinion(1, "old")];
        assert_eq!(choose_primary(Some(&opinions[0]), &opinions, true), Some(&opinions[1]));
        assert_eq!(choose_primary(None, &[], false), None);
    }

    #[test]
    fn only_a_majority_leads_back_to_a_lower_epoch() {
        let adopted = opinion(2, "new");
        let opinions = [opinion(1, "old")];
        assert_eq!(choose_primary(Some(&adopted), &opinions, false), None);
        assert_eq!(choose_primary(Some(&adopted), &opinions, true), Some(&opinions[0]));
    }

    #[test]
    fn within_an_epoch_most_sentinels_win_and_a_tie_changes_nothing() {
        let opinions = [opinion(1, "a"), opinion(1, "b"), opinion(1, "a")];
        assert_eq!(choose_primary(Some(&opinions[1]), &opinions, true), Some(&opinions[0]));
        for adopted in &opinions {
            assert_eq!(choose_primary(Some(adopted), &opinions[..2], true), Some(adopted));
        }
        assert_eq!(choose_primary(None, &opinions, true), Some(&opinions[0]));
        assert_eq!(choose_primary(Some(&opinions[1]), &opinions[..1], false), None);
    }
}
