//! Numbers of three servers grow although their fence keys expire.
//!
//! Two clients hold a lock one after the other, on the real rows. The search tries all majorities,
//! clocks of servers and clients that are far apart, and pauses around each end of a key.

use std::time::Duration;

use tenure_core::{
    Confirm, Confirmation, FencingToken, HolderLabel, LockKey, NodeTime, Op, Policy, Reply,
    Retention, Row, Token, Ttl, agreeable, wire,
};

#[test]
fn numbers_grow_whatever_the_clocks_show_and_however_long_the_pause() {
    assert_eq!(counterexample(Rule::Full), None);
}

#[test]
fn the_retention_of_a_single_server_is_too_short_for_several() {
    assert!(counterexample(Rule::RetentionOfOneServer).is_some());
}

#[test]
fn the_retention_must_not_begin_before_the_clock_has_passed_the_number() {
    assert!(counterexample(Rule::RetentionFromTheLock).is_some());
}

#[test]
fn numbers_grow_if_a_release_shortens_the_fence_key() {
    assert_eq!(counterexample(Rule::Shortened), None);
}

#[test]
fn a_release_must_not_shorten_the_fence_key_to_the_bare_retention() {
    assert!(counterexample(Rule::ShortenedToRetention).is_some());
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    Full,
    /// The lock has a TTL of a day, and is released.
    Shortened,
    ShortenedToRetention,
    RetentionOfOneServer,
    RetentionFromTheLock,
}

/// One hold: the servers that it reaches, and how many minutes its client's clock is ahead.
type Hold = ([usize; 2], i64);

/// The first case in which the second holder's fencing token is not the larger one.
fn counterexample(rule: Rule) -> Option<String> {
    let majorities = [[0, 1], [1, 2], [0, 2]];
    let clients = [-120, -60, -30, 0, 30, 60, 120];
    let holds: Vec<Hold> =
        majorities.iter().flat_map(|&servers| clients.map(|ahead| (servers, ahead))).collect();
    let mut compared = 0;
    for clocks in [[0, 0, 0], [-30, 0, 30], [30, 0, -30], [0, 30, 30], [0, -30, -30]] {
        for (first, second) in holds.iter().flat_map(|one| holds.iter().map(move |it| (one, it))) {
            for pause in [1, 9, 11, 41, 69, 71, 101, 129, 131, 161, 191, 300] {
                let mut servers = Servers { rule, clocks, rows: Default::default() };
                let fencing_tokens = servers.hold(0, *first).zip(servers.hold(pause, *second));
                let Some((earlier, later)) = fencing_tokens else { continue };
                compared += 1;
                if later <= earlier {
                    return Some(format!("{clocks:?}: {first:?}, after {pause} min {second:?}"));
                }
            }
        }
    }
    assert!(compared > 20_000, "only {compared} cases had two holders");
    None
}

struct Servers {
    rule: Rule,
    /// How many minutes the clock of each is ahead.
    clocks: [i64; 3],
    rows: [Row; 3],
}

impl Servers {
    /// Acquires the lock at this minute, and releases it or leaves it to its TTL. Returns its
    /// fencing token, if the servers agree on one.
    fn hold(&mut self, minute: i64, (majority, client_ahead): Hold) -> Option<FencingToken> {
        let retention = match self.rule {
            Rule::RetentionOfOneServer => Retention::DEFAULT,
            _ => Retention::DEFAULT.for_votes(),
        };
        let has_long_ttl = matches!(self.rule, Rule::Shortened | Rule::ShortenedToRetention);
        let policy = Policy { retention, has_long_ttl, ..Policy::default() };
        let ttl = if has_long_ttl { Retention::DAY.get() } else { Duration::from_secs(10) };
        let ttl = Ttl::new(ttl).expect("a TTL");
        let key = || LockKey::new("k").expect("a key");
        let token =
            || -> Token { wire::token(minute.unsigned_abs().into(), &HolderLabel::default()) };
        let proposal = FencingToken::new(time(minute + client_ahead).wall_us);
        let acquire =
            Op::Acquire { key: key(), token: token(), policy, ttl, proposal, waiter_info: None };
        let granted = majority.map(|server| match self.ask(server, minute, &acquire) {
            Reply::Voted { last_fencing_token, .. } => {
                last_fencing_token.expect("the lock is free")
            }
            reply => panic!("{reply:?}"),
        });
        let fencing_token = agreeable(granted.into_iter(), majority.len())?;
        let confirm =
            Op::Confirm(Confirm { key: key(), token: token(), policy, ttl, fencing_token });
        let has_it = |server: &usize| {
            matches!(self.ask(*server, minute, &confirm),
                Reply::Confirmed { answer: Confirmation::Ours(its), .. } if its == fencing_token)
        };
        let is_confirmed = majority.iter().all(has_it);
        if has_long_ttl {
            let release = Op::Release {
                key: key(),
                token: token(),
                policy,
                entries: Vec::new(),
                leave_tombstone: false,
                cool_down: None,
                fencing_token: Some(fencing_token),
                timeouts: None,
            };
            for server in majority {
                self.ask(server, minute, &release);
            }
        }
        is_confirmed.then_some(fencing_token)
    }

    fn ask(&mut self, server: usize, minute: i64, op: &Op) -> Reply {
        let at = time(minute + self.clocks.get(server).expect("a server"));
        let row = self.rows.get_mut(server).expect("a server");
        let (reply, _) = row.apply(at, &|_| false, op);
        if self.rule == Rule::RetentionFromTheLock
            && let (Some(fence), Some(lock)) = (&mut row.fence, &row.lock)
        {
            fence.ends_ms = lock.ends_ms.map(|end| end + op.policy().retention.as_millis());
        }
        if self.rule == Rule::ShortenedToRetention
            && let (Some(fence), None) = (&mut row.fence, &row.lock)
        {
            fence.ends_ms = Some(at.ttl_ms + op.policy().retention.as_millis());
        }
        reply
    }
}

fn time(minute: i64) -> NodeTime {
    let wall_us = 1_760_000_000_000_000_u64.saturating_add_signed(minute * 60_000_000);
    NodeTime { ttl_ms: wall_us / 1_000, wall_us }
}
