//! Parses what servers say about themselves.

use std::str::FromStr;

use tenure_core::{Shown, script::Answer, topology::HostPort};

use super::facts::{ClusterReplica, Known, Memory, Shard};
use crate::{
    node::info_field,
    phrase::{Phrase, phrase, verbatim},
};

/// Reads the reply of a primary to `CLUSTER NODES`.
pub(super) fn shard(nodes: &str) -> Known<Shard> {
    let nodes: Vec<_> = nodes.lines().filter_map(NodeLine::read).collect();
    let own = nodes.iter().find(|node| node.has("myself")).ok_or_else(unexpected)?;
    let mut shard = Shard { open_slots: own.open_slots(), ..Shard::default() };
    for node in &nodes {
        if node.primary == own.id {
            shard.replicas.push(ClusterReplica {
                id: Shown::new(node.id).to_string(),
                address: node.address(),
                refuses_promotion: node.has("nofailover"),
            });
        }
        if node.has("master") && node.slots.iter().any(|range| !range.starts_with('[')) {
            shard.primaries += 1;
            if node.id != own.id && !node.has("fail") && !node.has("fail?") {
                shard.other_live_primaries += 1;
            }
        }
    }
    Ok(shard)
}

/// A line of `CLUSTER NODES`.
struct NodeLine<'a> {
    id: &'a str,
    /// The node's address, such as `10.0.0.2:6379@16379,name`.
    endpoint: &'a str,
    flags: &'a str,
    /// The id of its primary, or `-`.
    primary: &'a str,
    slots: Vec<&'a str>,
}

impl<'a> NodeLine<'a> {
    fn read(line: &'a str) -> Option<Self> {
        let words: Vec<_> = line.split(' ').collect();
        let [id, endpoint, flags, primary, _ping, _pong, _epoch, _link, slots @ ..] = &words[..]
        else {
            return None;
        };
        Some(Self { id, endpoint, flags, primary, slots: slots.to_vec() })
    }

    fn has(&self, flag: &str) -> bool {
        self.flags.split(',').any(|own| own == flag)
    }

    fn address(&self) -> Option<HostPort> {
        let (host, port) = self.endpoint.split('@').next()?.rsplit_once(':')?;
        HostPort::new(host, port.parse().ok()?)
    }

    /// Returns the slots that are being migrated, from entries such as `[3300->-ID]` and
    /// `[3300-<-ID]`.
    fn open_slots(&self) -> Vec<u16> {
        let slot = |word: &&str| word.strip_prefix('[')?.split('-').next()?.parse().ok();
        self.slots.iter().filter_map(slot).collect()
    }
}

/// Returns the replicas of `primary` from a reply to `CLUSTER SLOTS`, which leaves out failed
/// replicas. `primary` is the address as the reply has it, or `None` if there is only one primary.
pub(super) fn mapped_replicas(
    reply: &Answer,
    primary: Option<&HostPort>,
    answering_host: &str,
) -> Vec<ClusterReplica> {
    let address = |node: &Answer| {
        let [host, Answer::Int(port), ..] = elements(node) else { return None };
        let host = text(host).ok().filter(|host| !host.is_empty());
        HostPort::new(host.as_deref().unwrap_or(answering_host), u16::try_from(*port).ok()?)
    };
    let replica = |node: &Answer| ClusterReplica {
        id: elements(node).get(2).and_then(|id| text(id).ok()).unwrap_or_default(),
        address: address(node),
        refuses_promotion: false,
    };
    for range in elements(reply) {
        if let [_first, _last, owner, replicas @ ..] = elements(range)
            && (primary.is_none() || address(owner).as_ref() == primary)
        {
            return replicas.iter().map(replica).collect();
        }
    }
    Vec::new()
}

/// The reply to `INFO`.
pub(super) struct Info(pub(super) Known<String>);

impl Info {
    pub(super) fn text(&self, name: &str) -> Known<String> {
        let value = info_field(self.0.as_ref().map_err(Phrase::clone)?, name);
        let value = value.ok_or_else(|| {
            phrase!("info_lacks", "the server's INFO has no {name}", name = verbatim(name))
        })?;
        Ok(Shown::new(value).to_string())
    }

    pub(super) fn number(&self, name: &str) -> Known<u64> {
        parsed(&self.text(name)?)
    }

    /// Returns the product and its version, such as `Redis 7.0.15`. Other products are tried first,
    /// since they also report a `redis_version`, for old clients.
    pub(super) fn version(&self) -> Known<String> {
        for product in ["Valkey", "Dragonfly", "Garnet", "Kvrocks"] {
            if let Ok(version) = self.text(&format!("{}_version", product.to_lowercase())) {
                return Ok(format!("{product} {version}"));
            }
        }
        Ok(format!("Redis {}", self.text("redis_version")?))
    }

    pub(super) fn memory(&self) -> Known<Memory> {
        Ok(Memory {
            used: self.number("used_memory")?,
            max: Some(self.number("maxmemory")?).filter(|max| *max > 0),
            policy: self.text("maxmemory_policy")?,
        })
    }

    pub(super) fn is_linked(&self) -> Known<bool> {
        Ok(self.text("role")? == "slave" && self.text("master_link_status")? == "up")
    }

    /// Returns the addresses of the connected replicas, from lines such as
    /// `slave0:ip=10.0.0.2,port=6379,state=online`.
    pub(super) fn replicas(&self) -> Vec<HostPort> {
        let lines = (0..).map_while(|index| self.text(&format!("slave{index}")).ok());
        let address = |line: String| {
            let part = |name| line.split(',').find_map(|part| part.strip_prefix(name));
            HostPort::new(part("ip=")?, part("port=")?.parse().ok()?)
        };
        lines.filter_map(address).collect()
    }

    /// Whether the server has no configuration file, which `INFO` shows by an empty `config_file`.
    /// A server that leaves out the field may have a file.
    pub(super) fn lacks_config_file(&self) -> bool {
        self.0.as_ref().is_ok_and(|info| info.lines().any(|line| line == "config_file:"))
    }

    /// Whether a command has succeeded, by a line such as `cmdstat_get:calls=2,failed_calls=1`.
    pub(super) fn has_run(&self, command: &str) -> bool {
        let Ok(counts) = self.text(&format!("cmdstat_{command}")) else { return false };
        let count = |name: &str| {
            counts.split(',').find_map(|count| count.strip_prefix(name)?.parse::<u64>().ok())
        };
        count("calls=").unwrap_or(0) > count("failed_calls=").unwrap_or(0)
    }

    /// Returns the number of keys in a database, from a line such as `db0:keys=7,expires=2`.
    pub(super) fn keys_in(&self, database: u32) -> Known<u64> {
        let counts = self.text(&format!("db{database}"))?;
        parsed(
            counts
                .split(',')
                .find_map(|count| count.strip_prefix("keys="))
                .ok_or_else(unexpected)?,
        )
    }
}

pub(super) fn elements(reply: &Answer) -> &[Answer] {
    match reply {
        Answer::Array(elements) => elements,
        _ => &[],
    }
}

/// Looks up `name` in a reply that alternates between names and values.
pub(super) fn member(reply: &Answer, name: &str) -> Known<String> {
    let value = elements(reply).chunks(2).find_map(|pair| match pair {
        [Answer::Bytes(given), value] if given == name.as_bytes() => Some(value),
        _ => None,
    });
    text(value.ok_or_else(|| {
        phrase!("setting_hidden", "the server does not show {name}", name = verbatim(name))
    })?)
}

/// Returns a string reply, escaped so that it is one printable line.
pub(super) fn text(reply: &Answer) -> Known<String> {
    match reply {
        Answer::Bytes(bytes) => Ok(Shown::new(bytes).to_string()),
        _ => Err(unexpected()),
    }
}

/// Returns a string reply without the lines that are not valid UTF-8. A path in `INFO` can cause
/// such a line.
pub(super) fn lines(reply: &Answer) -> Known<String> {
    let Answer::Bytes(bytes) = reply else { return Err(unexpected()) };
    let lines = bytes.split_inclusive(|byte| *byte == b'\n');
    Ok(lines.filter_map(|line| std::str::from_utf8(line).ok()).collect())
}

pub(super) fn parsed<T: FromStr>(text: &str) -> Known<T> {
    text.parse().map_err(|_| unexpected())
}

pub(super) fn unexpected() -> Phrase {
    phrase!("unexpected_reply", "the server sent an unexpected reply")
}
