//! The tokens, channels and ops of the model's clients.

use std::time::Duration;

use tenure_core::{
    Channel, Entry, ForceRelease, HolderLabel, Inspect, LockKey, NodeTime, Op, OtherLibraries,
    Policy, RenewRequest, Share, Token, Ttl, WaiterInfo, wire,
};

use super::config::SharesClient;

/// The time of every op. A tick moves the ends in the row instead.
pub(super) const NOW: NodeTime = NodeTime { ttl_ms: 1_000_000, wall_us: 1_760_000_000_000_000 };

pub(super) const TICK_MS: u64 = 1_000;

/// The requests under one token.
#[derive(Debug)]
pub(super) struct Requests {
    pub(super) token: Token,
    pub(super) acquire: Op,
    pub(super) resume: Op,
    pub(super) renew: Op,
    pub(super) release: Op,
}

/// What one client sends.
#[derive(Debug)]
pub(super) struct ClientNames {
    pub(super) channel: Channel,
    /// Its member of the queue.
    pub(super) member: Vec<u8>,
    pub(super) own: Requests,
    /// Its requests after a downgrade.
    pub(super) downgraded: Requests,
}

impl ClientNames {
    pub(super) fn new(who: usize, client: SharesClient) -> Self {
        let label = HolderLabel::new(&who.to_string()).expect("a label");
        let bare = wire::token(who as u128 + 1, &label);
        let channel = Channel::named(&format!("c{who}:2"));
        let entry = Entry { channel: channel.clone(), grant_ttl: ttl(1) };
        let token = client.share.map_or_else(|| bare.clone(), |it| wire::share_token(&bare, it));
        let reader = wire::share_token(&bare, Share::READER);
        Self {
            channel,
            member: entry.member(&token),
            own: Requests::new(token, ttl(client.ticks), &entry),
            downgraded: Requests::new(reader, ttl(client.ticks), &entry),
        }
    }
}

impl Requests {
    fn new(token: Token, ttl: Ttl, entry: &Entry) -> Self {
        let policy = policy();
        let waiter_info = WaiterInfo {
            entry: entry.clone(),
            ticket: None,
            backdate: None,
            previous: None,
            suspect: None,
        };
        let lease = RenewRequest { key: key(), token: token.clone(), ttl, retention: None };
        Self {
            acquire: Op::Acquire {
                key: key(),
                token: token.clone(),
                policy,
                ttl,
                proposal: None,
                waiter_info: Some(waiter_info),
            },
            resume: Op::Resume { key: key(), token: token.clone(), policy, ttl },
            renew: Op::Renew(vec![lease]),
            release: Op::Release {
                key: key(),
                token: token.clone(),
                policy,
                entries: vec![entry.clone()],
                leave_tombstone: true,
                cool_down: None,
                fencing_token: None,
                timeouts: None,
            },
            token,
        }
    }
}

pub(super) fn force_release() -> Op {
    let token = wire::token(u128::MAX, &HolderLabel::default());
    Op::ForceRelease(ForceRelease { key: key(), token, policy: policy(), any: false })
}

pub(super) fn inspect() -> Op {
    Op::Inspect(Inspect::with_entries(key(), false))
}

/// Half a tick shorter, so that nothing ends at the very time of an op.
fn ttl(ticks: u8) -> Ttl {
    Ttl::new(Duration::from_millis(u64::from(ticks) * TICK_MS - TICK_MS / 2)).expect("a TTL")
}

fn policy() -> Policy {
    Policy { other_libraries: OtherLibraries::Absent, ..Policy::default() }
}

fn key() -> LockKey {
    LockKey::new("k").expect("a key")
}
