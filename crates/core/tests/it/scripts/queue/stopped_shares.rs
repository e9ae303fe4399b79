//! A stopped process whose waiters alternate with others delays the queue of a group only once.

use tenure_core::Share;

use super::*;

/// The connections of the stopped process and of the one that runs.
const STOPPED: usize = 1;
const RUNNING: usize = 0;

/// The caller with this number. A writer has no share.
fn caller(nth: u128, share: Option<Share>) -> Token {
    let token = wire::token(nth, &HolderLabel::new("crowd").unwrap());
    share.map_or_else(|| token.clone(), |share| wire::share_token(&token, share))
}

/// The request for a lease of 10 s, at this place.
fn asking(token: &Token, waiter_info: WaiterInfo) -> Op {
    let (key, token, waiter_info) = (lock(), token.clone(), Some(waiter_info));
    Op::Acquire { key, token, policy: POLICY, ttl: ttl(10_000), proposal: None, waiter_info }
}

fn over(connection: usize) -> WaiterInfo {
    WaiterInfo { entry: entry(live(connection)), ..first_time() }
}

fn releasing(token: &Token) -> Op {
    let mut op = release();
    if let Op::Release { token: its, .. } = &mut op {
        *its = token.clone();
    }
    op
}

/// Lets the waiters join in this order, over the stopped and the running connection in turn.
fn alternate(node: &mut Node, waiters: &[Token]) {
    for (token, connection) in waiters.iter().zip([STOPPED, RUNNING].into_iter().cycle()) {
        // Between adjacent tickets, a question would take one more round.
        node.set_clock(node.now().wall_us + 10);
        assert!(matches!(node.ask(&asking(token, over(connection))), Ok(Reply::Queued { .. })));
    }
}

fn is_shared(reply: &Result<Reply, String>) -> bool {
    matches!(reply, Ok(Reply::Shared { .. }))
}

/// The messages since the last call.
fn messages(node: &mut Node, listeners: &mut Listeners) -> Vec<String> {
    node.cmd(&listeners.mark());
    listeners.published().into_iter().map(|(_, text)| text).collect()
}

fn asks_again(token: &Token) -> String {
    reminder(STOPPED, token, 1).text()
}

/// A share gets its fencing token when it confirms the grant.
fn admitted(token: &Token) -> String {
    numbered_grant(RUNNING, token, fencing_token(1)).text()
}

#[test]
fn a_process_that_lets_a_permit_expire_loses_all_its_places() {
    let [lasting, leaving, waiters @ ..] =
        [0, 1, 2, 3, 4, 5, 6].map(|nth| caller(nth, Share::new(1, 2)));
    let [_, watch, second, next, third] = &waiters;
    let suspecting = asking(watch, WaiterInfo { suspect: Some(live(STOPPED)), ..over(RUNNING) });
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let mut listeners = Listeners::start(&node.server);
        for holder in [&lasting, &leaving] {
            assert!(is_shared(&node.ask(&asking(holder, over(RUNNING)))), "{kind}");
        }
        alternate(&mut node, &waiters);
        node.ask(&releasing(&leaving)).unwrap();
        messages(&mut node, &mut listeners);

        node.set_clock(NOW + 1_000_000);
        assert!(!is_shared(&node.ask(&suspecting)), "{kind}: the provisional grant lasts");
        assert_eq!(messages(&mut node, &mut listeners), [""; 0], "{kind}");

        node.set_clock(NOW + 1_001_000);
        assert!(is_shared(&node.ask(&suspecting)), "{kind}");
        assert_eq!(messages(&mut node, &mut listeners), [second, third].map(asks_again), "{kind}");
        node.ask(&releasing(watch)).unwrap();
        assert_eq!(messages(&mut node, &mut listeners), [admitted(next)], "{kind}");
    }
}

#[test]
fn a_process_whose_writer_does_not_answer_loses_all_its_places() {
    let reader = |nth| caller(nth, Some(Share::READER));
    let waiters = [caller(1, None), reader(2), caller(3, None), reader(4)];
    let [first, hindered, second, next] = &waiters;
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let mut listeners = Listeners::start(&node.server);
        assert!(is_shared(&node.ask(&asking(&reader(0), over(RUNNING)))), "{kind}");
        alternate(&mut node, &waiters);
        assert!(messages(&mut node, &mut listeners).contains(&asks_again(first)), "{kind}");

        node.set_clock(NOW + 1_000_000);
        assert!(is_shared(&node.ask(&asking(hindered, over(RUNNING)))), "{kind}");
        let expected = [asks_again(first), asks_again(second), admitted(next)];
        assert_eq!(messages(&mut node, &mut listeners), expected, "{kind}");
    }
}
