//! What the client knows about one primary, which all connections to it share.
//!
//! The core's [`Primary`] decides. This module gives it the replies, and carries out its actions.

pub(super) mod look;
mod messages;
mod wait;

use std::{
    cell::{Cell, RefCell},
    fmt,
    rc::Rc,
    time::Duration,
};

use tenure_core::{
    Timestamp,
    primary::{Actions, DueLook, Look, Primary, ServerInfo, Settings, Standing},
    replicas::Witness,
};

pub(super) use self::wait::{Judgement, OpenWait};
use super::server::Server;
use crate::{error::NodeError, report::Confirmers};

/// What the knowledge about a primary needs from the rest of the node.
pub(super) trait Surroundings {
    /// What the sentinels or the cluster say about the primary.
    fn witness(&self) -> Witness;

    /// Whether the client has ever given a caller a lock, so that a program may depend on it.
    fn has_granted(&self) -> bool;

    /// Tells the client that the primary has a replica to wait for.
    fn report_replica(&self);

    /// Begins to find out where the primary's single address leads now.
    fn check_address(&self);

    /// Makes sure that both links lead to the same server behind the primary's single address.
    fn reunite_links(&self);
}

pub(super) struct KnownPrimary {
    server: Server,
    /// How many replicas the address demands; `None` if the client counts them itself.
    fixed: Option<u32>,
    rule: RefCell<Primary>,
    /// How long the replicas took to confirm the last write; `None` if they have not confirmed it.
    last_delay: Cell<Option<Duration>>,
    surroundings: Box<dyn Surroundings>,
}

impl KnownPrimary {
    pub(super) fn new(
        server: Server,
        fixed: Option<u32>,
        surroundings: impl Surroundings + 'static,
    ) -> Rc<Self> {
        let settings = Settings {
            accepts_eviction: server.address.accepts_eviction,
            counts_replicas: fixed.is_none(),
            is_at_single_address: server.address.origin.is_none(),
        };
        Rc::new(Self {
            server,
            fixed,
            rule: RefCell::new(Primary::new(settings)),
            last_delay: Cell::default(),
            surroundings: Box::new(surroundings),
        })
    }

    pub(super) fn record_cluster(&self) {
        self.rule.borrow_mut().record_cluster();
    }

    /// Whether only a new connection shows a failover.
    pub(super) fn is_at_single_address(&self) -> bool {
        self.rule.borrow().settings().is_at_single_address
    }

    pub(super) fn standing(&self) -> Standing {
        self.rule.borrow().standing()
    }

    /// Whether the client counts the replicas itself.
    pub(super) const fn is_counted(&self) -> bool {
        self.fixed.is_none()
    }

    /// Whether each write needs a `WAIT` now.
    pub(super) fn must_confirm(&self) -> bool {
        self.fixed.map_or_else(|| self.standing().must_confirm, |count| count > 0)
    }

    /// Like [`Self::must_confirm`], but also true until the first look has been answered.
    pub(super) fn may_have_to_confirm(&self) -> bool {
        self.must_confirm() || self.is_counted() && !self.rule.borrow().replicas().has_looked()
    }

    /// What the client knows about the replicas, for a report.
    pub(super) fn confirmers(&self, now: Timestamp) -> Confirmers {
        let rule = self.rule.borrow();
        let replicas = rule.replicas();
        let names = || replicas.counted().map(ToString::to_string).collect();
        let counted: Option<Vec<_>> = (replicas.has_looked() && !rule.is_blind()).then(names);
        let counts_any = counted.as_ref().is_some_and(|names| !names.is_empty());
        Confirmers {
            counted,
            lacks_wait: replicas.lacks_wait(now),
            has_uncountable: rule.has_uncountable(),
            delay: if counts_any || self.fixed > Some(0) { self.last_delay.get() } else { None },
        }
    }

    pub(super) fn eviction_policy(&self) -> Option<String> {
        self.rule.borrow().eviction_policy().map(str::to_owned)
    }

    /// Why no new lock may be taken at this server now, if it evicts keys.
    pub(super) fn eviction_refusal(&self, now: Timestamp) -> Option<NodeError> {
        let pressure = self.rule.borrow().pressure(now)?;
        Some(messages::evicting(&self.server, pressure))
    }

    /// The error for a job without a record, if this server may have evicted that.
    pub(super) fn evicted_record(&self) -> Option<NodeError> {
        let rule = self.rule.borrow();
        let eviction = rule.heeded_eviction().filter(|it| it.has_evicted())?;
        Some(messages::evicted_record(&self.server, eviction.policy()?))
    }

    /// The error for a write that the counted replicas have not confirmed in time.
    pub(super) fn unconfirmed(&self) -> NodeError {
        messages::unconfirmed(&self.server)
    }

    /// Records that one link has not found a grant of the other, so they may be at two servers.
    pub(super) fn record_missing_grant(&self) {
        if self.is_at_single_address() {
            self.surroundings.reunite_links();
        }
    }

    pub(super) fn take_due_look(&self, now: Timestamp, reads_job: bool) -> Option<DueLook> {
        self.rule.borrow_mut().take_due_look(now, reads_job)
    }

    pub(super) fn take_due_count(&self, now: Timestamp) -> bool {
        self.rule.borrow_mut().take_due_count(now)
    }

    pub(super) fn looks_with_heartbeats(&self) -> bool {
        self.rule.borrow().looks_with_heartbeats()
    }

    /// Records the first look of a new connection, and fails if that must not be used.
    ///
    /// The caller must then bring the other connections to the server that this one has met. Links
    /// do so whether or not the rule asks for it, since one link confirms the grants of the other.
    /// A link that reconnects also has its leases checked.
    pub(super) fn record_greeting(
        &self,
        now: Timestamp,
        server: &ServerInfo,
        look: &Look,
    ) -> Result<(), NodeError> {
        let witness = || self.surroundings.witness();
        let actions = self.learn(|rule| rule.record_greeting(now, server, look, witness));
        if actions.refuse { Err(messages::replaced(&self.server)) } else { Ok(()) }
    }

    pub(super) fn record_look(&self, now: Timestamp, look: &Look) {
        _ = self.learn(|rule| rule.record_look(now, look, || self.surroundings.witness()));
    }

    /// Gives the rule a reply, and carries out those of its actions that concern no connection.
    fn learn(&self, record: impl FnOnce(&mut Primary) -> Actions) -> Actions {
        let earlier_policy = self.eviction_policy();
        let actions = record(&mut self.rule.borrow_mut());
        if self.standing().must_confirm {
            self.surroundings.report_replica();
        }
        if actions.check_address {
            self.surroundings.check_address();
        }
        if let Some(policy) = self.rule.borrow().eviction_policy()
            && earlier_policy.as_deref() != Some(policy)
        {
            messages::warn_of_policy(&self.server, policy);
        }
        if let Some(pressure) = actions.refusal {
            messages::warn_of_refusals(&self.server, pressure);
        }
        if let Some(warning) = &actions.warning {
            messages::warn_of_replicas(&self.server, warning);
        }
        actions
    }
}

impl fmt::Debug for KnownPrimary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KnownPrimary({})", self.server.name)
    }
}
