//! The lock changes hands: Alice holds it, and Bob, Carol and Dave request it in this order, each
//! over its own connection.

use super::*;
use tenure_core::Released;

/// A client that requests the lock over the connection with its number.
struct Person {
    token: Token,
    connection: usize,
    ticket: Option<Ticket>,
}

impl Person {
    fn new(token: Token, connection: usize) -> Self {
        Self { token, connection, ticket: None }
    }

    /// Joins or comes back. It may name a channel whose provisional grant has expired.
    fn come(&mut self, node: &mut Node, suspect: Option<Channel>) -> Reply {
        let entry = entry(live(self.connection));
        let waiter_info =
            WaiterInfo { entry, ticket: self.ticket, backdate: None, previous: None, suspect };
        let token = self.token.clone();
        let op = Op::Acquire {
            key: lock(),
            token,
            policy: POLICY,
            ttl: ttl(10_000),
            proposal: None,
            waiter_info: Some(waiter_info),
        };
        let reply = node.ask(&op).unwrap();
        if let Reply::Queued { ticket, .. } = reply {
            self.ticket = Some(ticket);
        }
        reply
    }

    fn release(&self, node: &mut Node) -> Next {
        let token = self.token.clone();
        let entries = vec![entry(live(self.connection))];
        let op = Op::Release {
            key: lock(),
            token,
            policy: POLICY,
            entries,
            leave_tombstone: false,
            cool_down: None,
            fencing_token: None,
            timeouts: None,
        };
        let Ok(Reply::Released(Released { release: Release::Released(_), next })) = node.ask(&op)
        else {
            panic!("not released");
        };
        next
    }

    /// Waits behind so many clients.
    fn waits(&mut self, node: &mut Node, behind: u64) {
        let Reply::Queued { position, .. } = self.come(node, None) else { panic!("not queued") };
        assert_eq!(position, behind);
    }

    fn is_granted(&mut self, node: &mut Node, suspect: Option<Channel>) -> FencingToken {
        let Reply::Granted(fencing_token) = self.come(node, suspect) else { panic!("not granted") };
        fencing_token
    }
}

/// The messages since the last call.
fn received(node: &mut Node, listeners: &mut Listeners) -> Vec<String> {
    let mark = listeners.mark();
    node.cmd(&mark);
    listeners.published().into_iter().map(|(_, text)| text).collect()
}

fn fencing_token_at(fence: &Seen) -> FencingToken {
    let digits = String::from_utf8(fence.value.clone().unwrap()).unwrap();
    fencing_token(digits.parse().unwrap())
}

#[test]
fn a_lock_passes_from_waiter_to_waiter_in_ticket_order() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let mut listeners = Listeners::start(&node.server);
        let node = &mut node;
        let subscribers = &mut listeners;
        let mut alice = Person::new(ours(), 0);
        let mut bob = Person::new(theirs(), 1);
        let mut carol = Person::new(carol(), 2);
        let mut dave = Person::new(dave(), 3);
        let texts = |notifications: &[Notification]| {
            notifications.iter().map(Notification::text).collect::<Vec<_>>()
        };

        let first = alice.is_granted(node, None);
        bob.waits(node, 0);
        // The clock steps back by an hour. Later waiters still queue behind the earlier ones.
        node.set_clock(NOW - 3_600_000_000);
        carol.waits(node, 1);
        dave.waits(node, 2);
        assert!(
            received(node, subscribers).is_empty(),
            "{kind}: nobody is notified while it is held"
        );

        // Alice releases. Bob gets a provisional grant, and Carol becomes the successor watch.
        assert_eq!(alice.release(node), Next::Waiter, "{kind}");
        let seen = node.read_keys(&[lock()]).0;
        assert_eq!(seen[0], token(&bob.token, 1_000), "{kind}: his for a provisional grant");
        let handed = fencing_token_at(&seen[1]);
        let notified = numbered_grant(1, &bob.token, handed);
        let expected = [notified, successor_watch(2, &carol.token, 1)];
        assert_eq!(received(node, subscribers), texts(&expected), "{kind}");
        assert!(handed > first, "{kind}: under a new number");

        // Bob does not come. Carol comes when the provisional grant has expired, and gets the lock.
        carol.waits(node, 0);
        node.set_clock(NOW - 3_600_000_000 + 1_001_000);
        let third = carol.is_granted(node, Some(live(1)));
        assert!(third > handed, "{kind}");
        assert!(received(node, subscribers).is_empty(), "{kind}: nobody else is notified");

        // Bob comes back too late, and gets his place again: before Dave, who came after him.
        bob.waits(node, 0);
        dave.waits(node, 1);
        assert_eq!(carol.release(node), Next::Waiter, "{kind}");
        let handed = fencing_token_at(&node.read_keys(&[lock()]).0[1]);
        let notified = numbered_grant(1, &bob.token, handed);
        let expected = [notified, successor_watch(3, &dave.token, 1)];
        assert_eq!(received(node, subscribers), texts(&expected), "{kind}");

        // He confirms, and gets the full TTL and the fencing token of the hand-over.
        let confirmed = bob.is_granted(node, None);
        assert_eq!(confirmed, handed, "{kind}");
        assert!(confirmed > third, "{kind}");
        assert_eq!(node.read_keys(&[lock()]).0[0], token(&bob.token, 10_000), "{kind}");

        // Dave is the last. Only the fencing token remains.
        assert_eq!(bob.release(node), Next::Waiter, "{kind}");
        let last = fencing_token_at(&node.read_keys(&[lock()]).0[1]);
        assert_eq!(
            received(node, subscribers),
            texts(&[numbered_grant(3, &dave.token, last)]),
            "{kind}: nobody becomes the successor watch"
        );
        dave.is_granted(node, None);
        assert_eq!(dave.release(node), Next::Nobody, "{kind}");
        assert_eq!(node.read_keys(&[lock()]).1, 1, "{kind}");
    }
}
