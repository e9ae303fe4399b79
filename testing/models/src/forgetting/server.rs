//! How a server answers a request: with the real row.

use std::time::Duration;

use tenure_core::{
    Channel, HolderLabel, LockKey, NodeTime, Op, Policy, RenewRequest, RenewalAnswer, Reply,
    Retention, Row, Stored, StoredValue, Token, Ttl, wire,
};

use super::{
    config::ForgettingConfig,
    state::{ENDED, ForgettingServer, VoteAnswer},
};

/// The tokens of the clients on a server.
#[derive(Debug)]
pub(crate) struct ClientTokens {
    key: LockKey,
    ttl: Ttl,
    tokens: Vec<Token>,
}

impl ClientTokens {
    pub(crate) fn new(config: &ForgettingConfig) -> Self {
        let token = |random: u8| wire::token(random.into(), &HolderLabel::default());
        let ttl = Duration::from_millis(u64::from(config.ttl) * TICK_MS);
        Self {
            key: LockKey::new("job").expect("a key"),
            ttl: Ttl::new(ttl).expect("a TTL"),
            tokens: (0..=ENDED).map(token).collect(),
        }
    }

    pub(crate) const fn ttl(&self) -> Ttl {
        self.ttl
    }

    /// The server executes an acquisition. Returns whether it granted the lock.
    pub(crate) fn acquire(&self, server: &mut ForgettingServer, who: u8) -> bool {
        let (key, token, ttl) = self.of(who);
        let proposal = tenure_core::FencingToken::new(NUMBER);
        let op =
            Op::Acquire { key, token, policy: Policy::default(), ttl, proposal, waiter_info: None };
        match self.apply(server, &op) {
            Reply::Voted { reply, .. } => matches!(*reply, Reply::Granted(_)),
            reply => unreachable!("no vote: {reply:?}"),
        }
    }

    /// The server executes a renewal.
    pub(crate) fn renew(&self, server: &mut ForgettingServer, who: u8) -> RenewalAnswer {
        let (key, token, ttl) = self.of(who);
        let renewal = RenewRequest { key, token, ttl, retention: Some(Retention::DAY) };
        match self.apply(server, &Op::Renew(vec![renewal])) {
            Reply::Renewed(mut answers) => answers.remove(0),
            reply => unreachable!("no renewal: {reply:?}"),
        }
    }

    /// The server is asked to resume the lease of a token.
    pub(crate) fn resume(&self, server: &mut ForgettingServer, who: u8) -> VoteAnswer {
        let (key, token, ttl) = self.of(who);
        match self.apply(server, &Op::Resume { key, token, policy: Policy::default(), ttl }) {
            Reply::Granted(_) => VoteAnswer::Yes,
            Reply::Held(_) => VoteAnswer::Other,
            _ => VoteAnswer::Nothing,
        }
    }

    fn of(&self, who: u8) -> (LockKey, Token, Ttl) {
        (self.key.clone(), self.tokens[usize::from(who)].clone(), self.ttl)
    }

    fn apply(&self, server: &mut ForgettingServer, op: &Op) -> Reply {
        let stored = |bytes: &[u8], left: u8| {
            let ends_ms = Some(NOW.ttl_ms + u64::from(left) * TICK_MS);
            Stored { value: StoredValue::Bytes(bytes.to_vec()), ends_ms }
        };
        let lock = server.data.lock;
        let token = |who: u8| self.tokens[usize::from(who)].as_bytes();
        let mut row = Row {
            lock: lock.map(|(who, left)| stored(token(who), left)),
            // All grants have the same number, since another model covers the numbers.
            fence: lock.map(|(_, left)| stored(NUMBER.to_string().as_bytes(), left)),
            queue: None,
            shares: None,
        };
        let (reply, _) = row.apply(NOW, &|_: &Channel| false, op);
        server.data.lock = row.lock.map(|stored| {
            let Stored { value: StoredValue::Bytes(bytes), ends_ms: Some(ends) } = stored else {
                unreachable!("a string with an end")
            };
            let who = self.tokens.iter().position(|token| token.as_bytes() == bytes);
            let who = u8::try_from(who.expect("a token of somebody")).expect("few");
            (who, u8::try_from((ends - NOW.ttl_ms) / TICK_MS).expect("few ticks"))
        });
        reply
    }
}

/// Larger times are not distinguished. This is above every span that is searched.
pub(crate) const MAX: u64 = 20;

pub(crate) const TICK_MS: u64 = 1_000;

/// The number of every grant.
const NUMBER: u64 = 5;

/// The constant time on all servers. It is below an hour, so the number may be small.
pub(crate) const NOW: NodeTime = NodeTime { ttl_ms: 1_000_000, wall_us: 1_000_000_000 };
