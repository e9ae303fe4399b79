//! A sentinel: its own opinion about the primary, and the commands that report it.

use super::{
    Redis, ServerId, Value,
    arguments::{Outcome, SYNTAX},
};
use crate::{
    network::Address,
    time::{Nanos, last_beat},
};

/// The name under which sentinels monitor their primary.
pub(crate) const MASTER_NAME: &str = "locks";

/// A primary, with the epoch of the failover that has made it one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Opinion {
    pub(crate) primary: ServerId,
    pub(crate) address: Address,
    pub(crate) epoch: u64,
}

#[derive(Debug)]
pub(crate) struct SentinelNode {
    /// The index of its group in the datacenter.
    pub(crate) group: usize,
    pub(crate) opinion: Opinion,
    /// The sentinel that leads a failover shows the old address in `SENTINEL MASTER` until then.
    pub(crate) former: Option<(Address, Nanos)>,
    /// Since when it has no contact with its primary.
    pub(crate) missed_since: Option<Nanos>,
    /// Whether it leads a failover that it has not announced yet.
    pub(crate) is_leading: bool,
    /// The run id that its primary had at their last contact.
    pub(crate) primary_run_id: String,
    pub(crate) peers: Vec<OtherSentinel>,
    /// How many replicas it knows, including dead ones.
    pub(crate) replicas: usize,
}

/// What a sentinel knows of another one.
#[derive(Debug)]
pub(crate) struct OtherSentinel {
    pub(crate) id: ServerId,
    pub(crate) address: Address,
    pub(crate) is_in_contact: bool,
}

impl Redis {
    /// Changes its opinion, and announces the switch.
    pub(crate) fn switch_to(&mut self, opinion: Opinion) {
        let Some(node) = &mut self.sentinel else { return };
        let old = std::mem::replace(&mut node.opinion, opinion).address;
        let new = &node.opinion.address;
        let text = format!("{MASTER_NAME} {} {} {} {}", old.host, old.port, new.host, new.port);
        self.publish(b"+switch-master", text.as_bytes(), false);
    }

    pub(super) fn sentinel_command(&self, name: &str, args: &[Vec<u8>]) -> Outcome {
        let (Some(node), [master_name]) = (&self.sentinel, args) else {
            return Err(SYNTAX.to_owned());
        };
        let is_known = master_name == MASTER_NAME.as_bytes();
        let Opinion { address, epoch, .. } = &node.opinion;
        match name {
            "sentinel|get-master-addr-by-name" if is_known => {
                let words = [address.host.clone(), address.port.to_string()];
                Ok(Value::Array(words.map(Value::bulk).into()))
            }
            "sentinel|get-master-addr-by-name" => Ok(Value::Nil),
            _ if !is_known => Err("ERR No such master with that name".to_owned()),
            "sentinel|master" => {
                let now = self.now();
                let former = node.former.as_ref().filter(|(_, until)| now < *until);
                let shown = former.map_or(address, |(former, _)| former);
                let is_leading = node.is_leading || former.is_some();
                let role = if is_leading { "master,failover_in_progress" } else { "master" };
                let is_up = node.missed_since.is_none();
                let mut fields = instance(shown, &node.primary_run_id, role, is_up);
                if !self.settings.hides_pings {
                    let silence_ms =
                        (now - last_beat(node.missed_since.unwrap_or(now))) / 1_000_000;
                    fields.push(("last-ok-ping-reply", Value::bulk(silence_ms.to_string())));
                }
                fields.push(("config-epoch", Value::bulk(epoch.to_string())));
                fields.push(("num-slaves", Value::bulk(node.replicas.to_string())));
                fields.push(("num-other-sentinels", Value::bulk(node.peers.len().to_string())));
                Ok(Value::Map(fields))
            }
            "sentinel|sentinels" => {
                let peer = |peer: &OtherSentinel| {
                    // A sentinel keeps its id through a restart.
                    let id = format!("{:040x}", peer.id + 1);
                    Value::Map(instance(&peer.address, &id, "sentinel", peer.is_in_contact))
                };
                Ok(Value::Array(node.peers.iter().map(peer).collect()))
            }
            _ => Err(SYNTAX.to_owned()),
        }
    }
}

fn instance(address: &Address, id: &str, role: &str, is_up: bool) -> Vec<(&'static str, Value)> {
    let flags = if is_up { role.to_owned() } else { format!("s_down,{role},disconnected") };
    vec![
        ("ip", Value::bulk(&address.host)),
        ("port", Value::bulk(address.port.to_string())),
        ("runid", Value::bulk(id)),
        ("flags", Value::bulk(flags)),
    ]
}
