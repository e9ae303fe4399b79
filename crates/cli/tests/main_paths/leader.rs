//! `tenure elect` and `tenure leader`.

use rustix::process::Signal;
use tenure_testkit::cli::{PATIENCE, assert_has, at, key, server_and_store, shared};
use tenure_testkit::eventually;

/// Prints the fencing token of its term, and lasts until it is ended.
const TERM: &str = "echo $TENURE_FENCE; exec sleep 600";

fn fencing_token(line: &str) -> u64 {
    line.parse().unwrap()
}

#[test]
fn a_candidate_follows_a_leader_that_resigns_and_an_observer_sees_both() {
    for servers in &server_and_store() {
        let key = key();
        at(servers, &format!("leader {key}")).run().code(1).stdout("").silent();
        let observer = at(servers, &format!("leader --follow {key}")).start();
        assert_eq!(observer.lines(1), [""]);
        let long = "b".repeat(192);
        let elect = |value| at(servers, &format!("elect --value {value} {key}")).sh(TERM).start();
        let first = elect("a:80");
        let first_term = first.lines(1).remove(0);
        let second = elect(long.as_str());
        assert_eq!(observer.lines(2)[1], "a:80");
        let json = at(servers, &format!("leader --json {key}")).run().code(0).stdout;
        assert_has(&json, &[&format!("\"value\":\"a:80\",\"fence\":{first_term}}}")]);
        first.signal(Signal::TERM);
        first.wait().code(143).silent();
        assert!(fencing_token(&second.lines(1)[0]) > fencing_token(&first_term));
        eventually(PATIENCE, "the new leader is seen", || observer.lines(3).last() == Some(&long));
    }
}

#[test]
fn the_command_starts_again_in_each_term_until_it_ends_by_itself() {
    // The first term leaves a lock behind, by which the second knows that it is the second.
    let script = "echo $TENURE_FENCE
        $T acquire -n --ttl 10m $TENURE_KEY.was >/dev/null 2>&1 || exit 7
        $T release $TENURE_KEY; exec sleep 600";
    let ran = at(&shared().url(), "elect --ttl 10m").args([key()]).sh(script).run();
    let ran = ran.code(7).mentions(&["lost the lock", "waiting for another term"]);
    let fencing_tokens: Vec<_> = ran.stdout.lines().map(fencing_token).collect();
    assert!(fencing_tokens.len() == 2 && fencing_tokens[0] < fencing_tokens[1], "{ran:?}");
}
