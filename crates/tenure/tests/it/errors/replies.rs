//! Runs the cases of `testing/replies`, which the Go client runs too. Its README has the format.

use std::{
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use tenure::{
    blocking::{Lock, LockGuard},
    data::cmd,
    error::GuardError,
};
use tenure_core::script;
use tenure_testkit::{Refusal, RefusingProxy, unique_key};

use crate::{
    LIMIT, LONG,
    fake::ScriptRequest,
    results::node_error,
    secs,
    servers::{any, connect},
    wire::renewal::await_renewal,
};

const CASES: &str = include_str!("../../../../../testing/replies/cases.txt");

/// How many requests get the reply. A connection may resend one by itself, before any caller decides.
const REFUSED_REQUESTS: usize = 3;

#[test]
fn the_cases_that_go_runs_too() {
    let cases: Vec<_> = CASES.split("\nreply").skip(1).map(Case::read).collect();
    assert!(!cases.is_empty());
    // All at once, since each waits for a renewal.
    thread::scope(|scope| {
        for case in &cases {
            let thread = thread::Builder::new().name(case.reply.to_owned());
            thread.spawn_scoped(scope, || case.check()).unwrap();
        }
    });
}

struct Case {
    reply: &'static str,
    is_only_for_evalsha: bool,
    /// The lines with the expected results.
    lines: Vec<&'static str>,
}

impl Case {
    /// Reads what follows the word `reply`.
    fn read(text: &'static str) -> Self {
        let mut lines = text.lines().filter(|line| !line.starts_with('#'));
        let (target, reply) = lines.next().unwrap().split_once(": ").unwrap();
        Self { reply, is_only_for_evalsha: target == " to EVALSHA", lines: lines.collect() }
    }

    fn expected(&self, caller: &str) -> &'static str {
        let after = |start: String| self.lines.iter().find_map(|line| line.strip_prefix(&start));
        after(format!("{caller} in Rust: ")).or_else(|| after(format!("{caller}: "))).unwrap()
    }

    fn check(&self) {
        let found = [self.waiter(), self.renewal(), self.commit()];
        assert_eq!(found, ["waiter", "renewal", "commit"].map(|caller| self.expected(caller)));
    }

    fn waiter(&self) -> &'static str {
        let stage = Stage::new(self, |command| is_script(command, "acquire"));
        stage.lock.acquire_within(LIMIT).unwrap().release().unwrap();
        stage.refuse();
        match stage.lock.acquire_within(LIMIT) {
            Ok(_guard) => stage.retried(),
            Err(error) if node_error(&error).is_retryable() => panic!("{error}"),
            Err(_) => "gives up",
        }
    }

    fn renewal(&self) -> &'static str {
        let stage = Stage::new(self, |command| is_script(command, "renew"));
        let guard = stage.lock.clone().ttl(RENEWAL_TTL).acquire_within(LIMIT).unwrap();
        guard.revalidate().unwrap();
        stage.refuse();
        await_renewal(&guard.lease());
        stage.retried()
    }

    fn commit(&self) -> &'static str {
        let stage = Stage::new(self, |command| {
            let guarded = [script::NUMBERED_GUARDED.sha1, script::NUMBERED_GUARDED.text];
            command.get(1).is_some_and(|named| guarded.iter().any(|it| it.as_bytes() == named))
        });
        let guard = stage.lock.acquire_within(LIMIT).unwrap();
        commit(&guard).unwrap();
        stage.refuse();
        match commit(&guard) {
            Ok(()) => stage.retried(),
            Err(GuardError::Invalid { .. }) => "invalid",
            Err(error) if error.to_string().contains("nothing was written") => "unwritten",
            Err(error) if error.to_string().contains("may have been applied") => "unknown",
            Err(error) => panic!("{error}"),
        }
    }
}

/// A renewal is due after 4 s. The rest of the lease is for the retries.
const RENEWAL_TTL: Duration = secs(12);

/// A lock behind a proxy, which gives the case's reply in place of the server.
struct Stage {
    lock: Lock,
    refusals_left: Arc<Mutex<usize>>,
    _proxy: RefusingProxy,
}

impl Stage {
    fn new(case: &Case, is_concerned: fn(&[Vec<u8>]) -> bool) -> Self {
        let Case { reply, is_only_for_evalsha, .. } = *case;
        let refusals_left = Arc::new(Mutex::new(0_usize));
        let for_proxy = Arc::clone(&refusals_left);
        let proxy = RefusingProxy::to(any(), move |command| {
            if !is_concerned(command) || is_only_for_evalsha && command[0] != b"EVALSHA" {
                return None;
            }
            let mut left = for_proxy.lock().unwrap();
            *left = left.checked_sub(1)?;
            Some(Refusal::Error(reply.to_owned()))
        });
        let lock = connect(&proxy.url()).lock(unique_key("reply")).ttl(LONG);
        Self { lock, refusals_left, _proxy: proxy }
    }

    fn refuse(&self) {
        *self.refusals_left.lock().unwrap() = REFUSED_REQUESTS;
    }

    /// The result of a call that has succeeded, which must have met the reply.
    fn retried(&self) -> &'static str {
        assert!(*self.refusals_left.lock().unwrap() < REFUSED_REQUESTS, "nothing was refused");
        "retries"
    }
}

fn is_script(command: &[Vec<u8>], name: &str) -> bool {
    ScriptRequest::read(command).is_some_and(|request| request.script == name)
}

fn commit(guard: &LockGuard) -> Result<(), GuardError> {
    guard.data().commit([cmd("INCR", unique_key("counter"))])
}
