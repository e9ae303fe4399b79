//! The replicas of one primary, which all connections to it share.
//!
//! With `?replicas=N`, that many must confirm each write. Otherwise the core's [`Replicas`] decides,
//! and this file gives it the replies, and turns its verdicts into errors and warnings.

use std::{
    cell::{Cell, RefCell},
    fmt,
    rc::Rc,
    time::Duration,
};

use bytes::BytesMut;
use tenure_core::{
    Timestamp,
    replicas::{AddressChecks, Listing, Replicas, Verdict, Wait, Warning, Witness},
    script::Answer,
};

use super::{
    look::{Look, Scope},
    resp::{self, Incoming},
    server::Server,
};
use crate::{
    error::{NodeError, NodeErrorKind, Remedy},
    event::{self, NodeWarning},
    report::Confirmers,
};

/// What the client knows about a primary from elsewhere.
pub(super) trait Surroundings {
    /// What the sentinels or the cluster say about the primary.
    fn witness(&self) -> Witness;

    /// Whether the client has ever given a caller a lock, so that a program may depend on it.
    fn has_granted(&self) -> bool;

    /// Tells the client that the primary has a replica to wait for.
    fn report_replica(&self);
}

/// The replicas that must confirm the writes at one primary.
pub(super) struct ReplicaSet {
    server: Server,
    /// The number in the address; `None` if the client counts the replicas itself.
    fixed: Option<u32>,
    rule: RefCell<Replicas>,
    address_checks: RefCell<AddressChecks>,
    /// How long the replicas took to confirm the last write; `None` if they have not confirmed it.
    last_delay: Cell<Option<Duration>>,
    times_given_up: Cell<u64>,
    surroundings: Box<dyn Surroundings>,
}

/// A `WAIT` that was written, and what has come back so far.
#[derive(Debug)]
pub(super) struct OpenWait {
    wait: Wait,
    /// The server's error reply to the `WAIT`.
    refusal: Option<NodeError>,
}

/// Why writes may not be reported.
#[derive(Debug)]
pub(super) struct Unconfirmed {
    pub(super) error: NodeError,
    /// Whether the server may have been replaced, so that a new connection would lead elsewhere.
    pub(super) is_in_doubt: bool,
}

impl ReplicaSet {
    pub(super) fn new(
        server: Server,
        fixed: Option<u32>,
        surroundings: impl Surroundings + 'static,
    ) -> Rc<Self> {
        Rc::new(Self {
            server,
            fixed,
            rule: RefCell::default(),
            address_checks: RefCell::default(),
            last_delay: Cell::default(),
            times_given_up: Cell::default(),
            surroundings: Box::new(surroundings),
        })
    }

    /// Whether the client counts the replicas itself. A look then follows each `WAIT`.
    pub(super) const fn is_counted(&self) -> bool {
        self.fixed.is_none()
    }

    /// Whether any replica must confirm a write now.
    pub(super) fn must_confirm(&self) -> bool {
        self.fixed.map_or_else(|| self.rule.borrow().must_confirm(), |count| count > 0)
    }

    /// Whether the client has seen replicas that it waits for. Its heartbeats then take looks along.
    pub(super) fn is_watched(&self) -> bool {
        self.is_counted() && self.must_confirm()
    }

    /// Like [`Self::must_confirm`], but also true until the first look has been answered.
    pub(super) fn may_have_to_confirm(&self) -> bool {
        self.must_confirm() || self.is_counted() && !self.rule.borrow().has_looked()
    }

    /// How often the client has given up replicas of this primary.
    pub(super) fn times_given_up(&self) -> u64 {
        self.times_given_up.get()
    }

    /// What the client knows about the replicas, for a report.
    pub(super) fn confirmers(&self, now: Timestamp) -> Confirmers {
        let rule = self.rule.borrow();
        let is_known = self.is_counted() && rule.has_looked();
        Confirmers {
            counted: is_known.then(|| rule.counted().map(ToString::to_string).collect()),
            lacks_wait: rule.lacks_wait(now),
            delay: self.last_delay.get().filter(|_| self.must_confirm()),
        }
    }

    /// Whether a replica was given up that may have become the primary.
    pub(super) fn has_lost_replica(&self) -> bool {
        self.rule.borrow().has_lost_replica()
    }

    /// Returns the look that the next request must take along, if one is due.
    pub(super) fn take_due_look(&self, now: Timestamp) -> Option<Scope> {
        let mut rule = self.rule.borrow_mut();
        let scope = if rule.watches_departures() { Scope::All } else { Scope::Replication };
        rule.take_due_look(now).then_some(scope)
    }

    /// Returns whether to check now where a single address leads. While a replica must confirm, its
    /// `WAIT` reveals a former primary instead.
    pub(super) fn take_due_address_check(&self, now: Timestamp) -> bool {
        !self.must_confirm() && self.address_checks.borrow_mut().take_due(now)
    }

    /// Gives the rule the reply to a look that was sent at `sent`.
    pub(super) fn record_look(&self, now: Timestamp, sent: Timestamp, reply: &str) {
        if !self.is_counted() {
            return;
        }
        let witness = || self.surroundings.witness();
        self.rule.borrow_mut().record_look(now, sent, &Listing::read(reply), witness);
        self.report_replica();
    }

    fn report_replica(&self) {
        if self.must_confirm() {
            self.surroundings.report_replica();
        }
    }

    /// Writes a `WAIT`, and the look behind it if the replicas are counted. [`Wait`] describes the
    /// times.
    pub(super) fn write_wait(
        &self,
        now: Timestamp,
        connected: Option<Timestamp>,
        timeout: Duration,
        round_trip: Duration,
        out: &mut BytesMut,
    ) -> OpenWait {
        let asked = self.fixed.map_or_else(|| self.rule.borrow().to_ask_for(), |it| it as usize);
        let mut digits = [itoa::Buffer::new(); 2];
        let [number, ms] = &mut digits;
        let ms = ms.format(timeout.as_millis());
        resp::encode(out, &[b"WAIT", number.format(asked).as_bytes(), ms.as_bytes()]);
        if self.is_counted() {
            Look::ask(Scope::Replication, out);
        }
        OpenWait {
            wait: Wait { asked, timeout, sent: now, connected, round_trip, count: None },
            refusal: None,
        }
    }

    /// Records the answer to a `WAIT`. Returns `false` if the message cannot be that answer.
    pub(super) fn record_answer(&self, open: &mut OpenWait, answer: &Incoming) -> bool {
        match answer {
            Incoming::Reply(Answer::Int(count)) => open.wait.count = usize::try_from(*count).ok(),
            Incoming::Error(error_text) => open.refusal = Some(self.server.refusal(error_text)),
            _ => return false,
        }
        true
    }

    /// Judges an answered `WAIT` that follows a write. `look` is the one behind it, if any.
    pub(super) fn judge(
        &self,
        now: Timestamp,
        open: OpenWait,
        look: Option<Look>,
    ) -> Result<(), Unconfirmed> {
        let delay = now.since(open.wait.sent).saturating_sub(open.wait.round_trip);
        let judged = self.judge_answer(now, open, look);
        self.last_delay.set(judged.is_ok().then_some(delay));
        judged
    }

    fn judge_answer(
        &self,
        now: Timestamp,
        open: OpenWait,
        look: Option<Look>,
    ) -> Result<(), Unconfirmed> {
        let final_error = |error| Unconfirmed { error, is_in_doubt: false };
        let Some(look) = look else { return self.judge_fixed(open).map_err(final_error) };
        if let Some(refusal) = open.refusal
            && refusal.kind() == NodeErrorKind::NoPermission
            && self.must_confirm()
            && !self.surroundings.has_granted()
        {
            return Err(final_error(refusal.reworded(Some(DENIES), DENIES_ADVICE)));
        }
        let verdict = match look {
            Look::Seen(reply) => self.apply_rule(now, open.wait, &reply),
            Look::Failed => Verdict::Lagging,
        };
        if verdict == Verdict::Confirmed {
            return Ok(());
        }
        let count = open.wait.count.unwrap_or(0);
        let error = self.unconfirmed().with_source(format!("{count} of {}", open.wait.asked));
        Err(Unconfirmed { error, is_in_doubt: verdict == Verdict::InDoubt })
    }

    fn judge_fixed(&self, OpenWait { wait, refusal }: OpenWait) -> Result<(), NodeError> {
        let count = wait.count.unwrap_or(0);
        match refusal {
            Some(error) if error.is_retryable() => Err(error),
            Some(error) => Err(error.reworded(Some(REFUSES), REFUSES_ADVICE)),
            None if count >= wait.asked => Ok(()),
            None => {
                let error_text = format!("{count} of the {} that its address asks for", wait.asked);
                Err(self.server.error(NodeErrorKind::NotAcknowledged).with_source(error_text))
            }
        }
    }

    fn apply_rule(&self, now: Timestamp, wait: Wait, reply: &str) -> Verdict {
        let witness = || self.surroundings.witness();
        let (verdict, warning) =
            self.rule.borrow_mut().judge(now, wait, &Listing::read(reply), witness);
        self.report_replica();
        let warn = |kind, advice: &str| event::node_warning(&self.server.name, kind, advice);
        match warning {
            None => {}
            Some(Warning::GaveUp(names)) => {
                self.times_given_up.update(|times| times + 1);
                self.address_checks.borrow_mut().restart(now);
                let names: Vec<_> = names.iter().map(ToString::to_string).collect();
                warn(NodeWarning::ReplicaGivenUp, &format!("{}; {GAVE_UP}", names.join(", ")));
            }
            Some(Warning::Stalled) => warn(NodeWarning::StalledReplicas, STALLED),
            Some(Warning::NoWait) => warn(NodeWarning::NoWait, NO_WAIT),
            Some(Warning::Slow) => warn(NodeWarning::SlowReplicas, SLOW),
        }
        verdict
    }

    /// The error for a write that the counted replicas have not confirmed in time.
    pub(super) fn unconfirmed(&self) -> NodeError {
        let error = self.server.error(NodeErrorKind::NotAcknowledged);
        error.reworded(None, UNCONFIRMED_ADVICE).remedied_by(Remedy::AwaitReplicas)
    }
}

impl fmt::Debug for ReplicaSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ReplicaSet({})", self.server.name)
    }
}

const REFUSES: &str = "refuses WAIT, which ?replicas=N needs";
const REFUSES_ADVICE: &str = "permit WAIT, or set ?replicas=0 in the address";

const DENIES: &str = "has replicas, but does not let this user wait for them";
const DENIES_ADVICE: &str =
    "add +wait to the user's ACL, or let a failover lose locks and commits with ?replicas=0";

const UNCONFIRMED_ADVICE: &str = "a failover may be under way, so try again; if this lasts, check \
                                  the replicas and any sentinels, or set ?replicas=N";

const GAVE_UP: &str = "a failover to it can lose locks and commits, so check that replica";
const STALLED: &str = "no lock is granted or renewed until one answers, a failover ends, or they \
                       are given up; check the replicas and any sentinels";
const NO_WAIT: &str = "a failover can lose locks and commits; permit WAIT and INFO (+wait and +info \
                       in an ACL), or accept that with ?replicas=0";
const SLOW: &str = "they keep taking over 20 ms; if a distant one is never promoted, set \
                    ?replicas=N to the number of the others";
