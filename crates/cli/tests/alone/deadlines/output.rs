//! Output that nobody reads, for which the tool waits only so long.

use std::{io::Read as _, process::Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tenure_testkit::eventually;

use crate::{
    beside_others,
    setups::full_pipe,
    tool::{PATIENCE, TENURE, in_a_session, is_free, key, shared},
};

#[test]
fn an_unread_token_is_abandoned_at_a_signal_and_when_the_lease_ends() {
    let _host = beside_others();
    for (ttl, signal, code) in [("60", Some(Signal::TERM), 143), ("500ms", None, 74)] {
        let key = key();
        let (_reader, writer) = full_pipe();
        let mut command = in_a_session();
        command.args([TENURE, "acquire", "--server", &shared().url(), "--ttl", ttl, &key]);
        let mut child = command.stdout(writer).stderr(Stdio::null()).spawn().unwrap();
        if let Some(signal) = signal {
            eventually(PATIENCE, "it is held", || !is_free(shared(), &key));
            kill_process(Pid::from_child(&child), signal).unwrap();
        }
        assert_eq!(child.wait().unwrap().code(), Some(code), "{ttl}");
        assert!(is_free(shared(), &key), "{ttl}");
    }
}

#[test]
fn an_unread_report_delays_neither_the_release_nor_the_exit() {
    let _host = beside_others();
    let key = key();
    let (_reader, writer) = full_pipe();
    let mut command = in_a_session();
    command.args([TENURE, "run", "--server", &shared().url(), "--report", "0", &key, "true"]);
    let mut child = command.stdin(writer).stderr(Stdio::piped()).spawn().unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(74));
    assert!(is_free(shared(), &key));
    let mut message = String::new();
    child.stderr.take().unwrap().read_to_string(&mut message).unwrap();
    assert!(message.contains("cannot write the report"), "{message}");
}
