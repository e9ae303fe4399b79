//! What a sentinel says about a server that it monitors: its primary, or another sentinel.

use super::{
    HostPort,
    host_port::{field, text},
};
use crate::script::Answer;

/// A primary or a sentinel, as one sentinel sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "tests of the client build it")]
pub struct Monitored {
    /// The address at which the server listens.
    pub address: HostPort,
    /// The server's id: the run id of a primary, or a sentinel's own id, which survives its
    /// restart. `None` until the reporting sentinel has reached the server.
    pub id: Option<String>,
    /// Whether the sentinel reaches the server.
    pub health: Health,
}

/// What a sentinel's flags say about a server, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(clippy::exhaustive_enums, reason = "the flags say no more")]
pub enum Health {
    /// `s_down` or `o_down`: it has not answered for `down-after-milliseconds`.
    Down,
    /// The sentinel has no connection to the server, which is normal for a moment after a failover.
    Disconnected,
    /// It answers.
    Up,
}

impl Monitored {
    /// Parses the reply to `SENTINEL MASTER`, as a list of names and values.
    #[must_use]
    pub fn read(fields: &Answer) -> Option<Self> {
        let address = HostPort::read(text(field(fields, "ip")?)?, field(fields, "port")?)?;
        let id = field(fields, "runid").and_then(text).filter(|id| !id.is_empty());
        let flags = field(fields, "flags").and_then(text).unwrap_or_default();
        let health = flags.split(',').map(Health::of_flag).min()?;
        Some(Self { address, id: id.map(str::to_owned), health })
    }

    /// Parses the reply to `SENTINEL SENTINELS`.
    #[must_use]
    pub fn read_all(reply: &Answer) -> Vec<Self> {
        let Answer::Array(sentinels) = reply else { return Vec::new() };
        sentinels.iter().filter_map(Self::read).collect()
    }
}

impl Health {
    fn of_flag(flag: &str) -> Self {
        match flag {
            "s_down" | "o_down" => Self::Down,
            "disconnected" => Self::Disconnected,
            _ => Self::Up,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(id: &str, flags: &str) -> Monitored {
        let words = ["ip", "a", "port", "1", "runid", id, "flags", flags];
        Monitored::read(&Answer::Array(words.map(|it| Answer::Bytes(it.into())).into())).unwrap()
    }

    #[test]
    fn the_worst_flag_counts() {
        for (flags, health) in [
            ("master", Health::Up),
            ("sentinel,master_down", Health::Up),
            ("master,disconnected", Health::Disconnected),
            ("s_down,sentinel,disconnected", Health::Down),
            ("o_down,master", Health::Down),
        ] {
            assert_eq!(read("", flags).health, health, "{flags}");
        }
    }

    #[test]
    fn an_empty_id_is_unknown() {
        assert_eq!(read("", "master").id, None);
        assert_eq!(read("f0", "master").id.as_deref(), Some("f0"));
    }
}
