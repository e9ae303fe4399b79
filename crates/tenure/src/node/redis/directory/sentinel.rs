//! Follows the sentinels of one primary.
//!
//! After a manual failover, the old primary takes writes and calls itself a primary for ten
//! seconds. Only the sentinels know better, so the client keeps a connection to each of them.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use tenure_core::{
    Shown, Timestamp,
    script::Answer,
    topology::{HostPort, Opinion, choose_primary, read_sentinels},
};
use tokio::sync::Notify;

use super::finding::{Finding, Findings, most_telling};
use crate::{
    address::{Login, ServerAddress, Topology},
    clock,
    error::{NodeError, NodeErrorKind},
    node::redis::{context::NodeContext, handshake::Mode, inquiry::Inquiry},
    runtime::task,
};

pub(super) struct SentinelGroup {
    address: Arc<ServerAddress>,
    context: Rc<NodeContext>,
    findings: Rc<Findings>,
    master_name: String,
    listed: Vec<HostPort>,
    /// The sentinels' own login.
    login: Option<Arc<Login>>,
    /// How many sentinels there are, by the latest account of one of them.
    group_size: Cell<usize>,
    /// What each sentinel has said last; `None` before its first answer.
    answers: RefCell<BTreeMap<HostPort, Option<Result<Opinion, NodeError>>>>,
    adopted: RefCell<Option<Opinion>>,
    /// How often another opinion was adopted. An answer to an earlier question is outdated.
    adoptions: Cell<u64>,
    /// Until then, a new client waits for a majority that agrees.
    patience: Cell<Option<Timestamp>>,
    asked: Notify,
}

impl SentinelGroup {
    pub(super) fn begin(
        address: &Arc<ServerAddress>,
        context: &Rc<NodeContext>,
        findings: &Rc<Findings>,
    ) -> Rc<Self> {
        let sentinels = match &address.topology {
            Topology::Sentinel(sentinels) => Some(sentinels),
            Topology::Single | Topology::Cluster(_) => None,
        };
        let group = Rc::new(Self {
            address: Arc::clone(address),
            context: Rc::clone(context),
            findings: Rc::clone(findings),
            master_name: sentinels.map(|it| it.master_name.clone()).unwrap_or_default(),
            listed: sentinels.map(|it| it.listed.clone()).unwrap_or_default(),
            login: sentinels.and_then(|it| it.login.clone()),
            group_size: Cell::new(0),
            answers: RefCell::default(),
            adopted: RefCell::default(),
            adoptions: Cell::new(0),
            patience: Cell::default(),
            asked: Notify::new(),
        });
        group.listed.iter().for_each(|sentinel| group.add(sentinel));
        group
    }

    /// Asks all sentinels again soon.
    pub(super) fn ask(&self) {
        self.asked.notify_waiters();
    }

    fn add(self: &Rc<Self>, sentinel: &HostPort) {
        let mut answers = self.answers.borrow_mut();
        if !answers.contains_key(sentinel) && answers.len() < self.listed.len() + MAX_LEARNED {
            answers.insert(sentinel.clone(), None);
            task::spawn(Rc::clone(self).follow(sentinel.clone()));
        }
    }

    /// Stays connected to a sentinel. Forgets a learned one that has not answered for a long time.
    async fn follow(self: Rc<Self>, sentinel: HostPort) {
        let timers = &self.context.timers;
        let mut last_answer = clock::now();
        loop {
            let Err(error) = self.converse(&sentinel, &mut last_answer).await;
            let is_gone = clock::now().since(last_answer) > FORGET_AFTER;
            if is_gone && !self.listed.contains(&sentinel) {
                self.answers.borrow_mut().remove(&sentinel);
                return;
            }
            self.record(&sentinel, Err(error));
            timers.sleep_until(clock::now() + RECONNECT_PAUSE).await;
            timers.timeout_at(clock::now() + INTERVAL, self.asked.notified()).await;
        }
    }

    /// Asks one sentinel again and again, until that fails.
    async fn converse(
        self: &Rc<Self>,
        sentinel: &HostPort,
        last_answer: &mut Timestamp,
    ) -> Result<std::convert::Infallible, NodeError> {
        let timers = &self.context.timers;
        let mut inquiry = self.connect(sentinel).await?;
        // If that is refused, the regular questions notice a switch.
        if let Err(error) = inquiry.subscribe(b"+switch-master").await
            && error.is_retryable()
        {
            return Err(error);
        }
        let mut next_census = Timestamp::default();
        loop {
            let asked = self.asked.notified();
            let adoptions = self.adoptions.get();
            let opinion = self.opinion(&mut inquiry).await?;
            let answered = clock::now();
            *last_answer = answered;
            // Before the opinion counts, so that a new client knows how many make a majority.
            if answered >= next_census {
                next_census = answered + CENSUS_INTERVAL;
                self.discover_others(&mut inquiry).await?;
            }
            let is_current = |adopted: &Opinion| !adopted.supersedes(&opinion);
            if adoptions == self.adoptions.get()
                || self.adopted.borrow().as_ref().is_none_or(is_current)
            {
                self.record(sentinel, Ok(opinion));
            }
            let asked_again = async {
                timers.sleep_until(answered + MIN_INTERVAL).await;
                asked.await;
            };
            tokio::select! {
                biased;
                () = timers.sleep_until(answered + INTERVAL) => {}
                () = asked_again => {}
                message = inquiry.message() => message?,
            }
        }
    }

    async fn discover_others(self: &Rc<Self>, inquiry: &mut Inquiry) -> Result<(), NodeError> {
        match inquiry.ask(&[b"SENTINEL", b"SENTINELS", self.master_name.as_bytes()]).await {
            Ok(reply) => {
                if let Answer::Array(others) = &reply {
                    self.group_size.set(others.len() + 1);
                }
                read_sentinels(&reply).iter().for_each(|other| self.add(other));
                Ok(())
            }
            Err(error) if error.kind() == NodeErrorKind::NoPermission => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Without a login of their own, sentinels get that of the servers only if they demand one.
    pub(super) async fn connect(&self, sentinel: &HostPort) -> Result<Inquiry, NodeError> {
        let open = |login: Option<Arc<Login>>| {
            let address = ServerAddress { login, database: 0, ..self.address.at(sentinel, None) };
            Inquiry::open(Arc::new(address), &self.context)
        };
        let mut opened = open(self.login.clone()).await;
        let is_kind = |opened: &Result<_, NodeError>, kind| {
            opened.as_ref().is_err_and(|error| error.kind() == kind)
        };
        if is_kind(&opened, NodeErrorKind::PasswordMissing) && self.address.login.is_some() {
            opened = open(self.address.login.clone()).await;
        }
        if is_kind(&opened, NodeErrorKind::PasswordMissing)
            || is_kind(&opened, NodeErrorKind::Denied)
        {
            opened = opened.map_err(|error| error.reworded(None, LOGIN_ADVICE));
        }
        let inquiry = opened?;
        if inquiry.mode == Mode::Sentinel { Ok(inquiry) } else { Err(inquiry.wrong_address()) }
    }

    async fn opinion(&self, inquiry: &mut Inquiry) -> Result<Opinion, NodeError> {
        let name = self.master_name.as_bytes();
        // The epoch comes first, so that it is never newer than the address.
        let master = inquiry.ask(&[b"SENTINEL", b"MASTER", name]).await;
        if let Err(error) = &master
            && error.is_retryable()
        {
            return Err(error.clone());
        }
        let address = inquiry.ask(&[b"SENTINEL", b"GET-MASTER-ADDR-BY-NAME", name]).await?;
        let error = |kind| NodeError::new(inquiry.name(), kind);
        if address == Answer::Other {
            let words = format!(
                "it knows no master_name {}; `redis-cli SENTINEL MASTERS` lists its names",
                Shown::quoted(name)
            );
            let error = error(NodeErrorKind::WrongAddress).with_source(words);
            return Err(error.described_as("is a sentinel for other primaries"));
        }
        Opinion::read(&master?, &address).ok_or_else(|| error(NodeErrorKind::Protocol))
    }

    fn record(self: &Rc<Self>, sentinel: &HostPort, answer: Result<Opinion, NodeError>) {
        if answer.is_ok() && self.patience.get().is_none() {
            let end = clock::now() + PATIENCE;
            self.patience.set(Some(end));
            let group = Rc::clone(self);
            task::spawn(async move {
                group.context.timers.sleep_until(end).await;
                group.decide();
            });
        }
        self.answers.borrow_mut().insert(sentinel.clone(), Some(answer));
        self.decide();
    }

    /// Reports the primary if it is new, or why there is none.
    fn decide(&self) {
        let Some(finding) = self.finding() else { return };
        if let Some(adopted) = &*self.adopted.borrow() {
            self.adoptions.set(self.adoptions.get() + 1);
            // Only sentinels that still name another primary when asked again may lead back to it.
            for answer in self.answers.borrow_mut().values_mut() {
                answer.take_if(|answer| answer.as_ref().is_ok_and(|it| adopted.supersedes(it)));
            }
        }
        self.findings.add(finding);
    }

    fn finding(&self) -> Option<Result<Finding, NodeError>> {
        let answers = self.answers.borrow();
        let of_listed = || self.listed.iter().filter_map(|listed| answers.get(listed)?.as_ref());
        let is_majority = |count: usize| count > self.listed.len() / 2;
        let have_all_answered = answers.values().all(Option::is_some);
        let opinions: Vec<_> = answers.values().flatten().flatten().cloned().collect();
        let has_majority = opinions.len() > self.group_size.get().max(self.listed.len()) / 2;
        let mut adopted = self.adopted.borrow_mut();
        if adopted.is_none() && opinions.is_empty() {
            let errors = || of_listed().filter_map(|answer| answer.as_ref().err().cloned());
            // One sentinel that does not know the name may only be new.
            let is_bad_input = is_majority(errors().filter(NodeError::is_bad_input).count());
            if !is_bad_input && !have_all_answered {
                return None;
            }
            return most_telling(errors().filter(|it| it.is_bad_input() == is_bad_input)).map(Err);
        }
        let is_patient = self.patience.get().is_some_and(|end| clock::now() < end);
        let is_settled =
            has_majority && opinions.windows(2).all(|pair| pair.first() == pair.last());
        if adopted.is_none() && is_patient && !is_settled && !have_all_answered {
            return None;
        }
        let chosen = choose_primary(adopted.as_ref(), &opinions, has_majority)?;
        let before = adopted.replace(chosen.clone());
        if before.is_some_and(|before| before.primary == chosen.primary) {
            return None;
        }
        let names_it = |answer: &Option<_>| matches!(answer, Some(Ok(it)) if it == chosen);
        let (source, _) = answers.iter().find(|(_, answer)| names_it(answer))?;
        let source = source.to_string().into();
        Some(Ok(Finding::Primary { primary: chosen.primary.clone(), source }))
    }
}

const LOGIN_ADVICE: &str = "it is a sentinel: give its login with ?sentinel_password_file=/path, \
                            and perhaps &sentinel_username=NAME";

/// How often each sentinel is asked, in case its message was lost.
const INTERVAL: Duration = Duration::from_secs(1);

/// The same while requests fail.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

const RECONNECT_PAUSE: Duration = Duration::from_millis(250);

/// How long a new client waits for a majority after the first answer.
const PATIENCE: Duration = Duration::from_millis(250);

/// How often a sentinel is asked for the others.
const CENSUS_INTERVAL: Duration = Duration::from_secs(60);

/// Longer than a restart or an upgrade of a sentinel takes.
const FORGET_AFTER: Duration = Duration::from_secs(600);

/// More than any group has.
const MAX_LEARNED: usize = 16;
