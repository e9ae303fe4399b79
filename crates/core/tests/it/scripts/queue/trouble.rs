//! A queue on a server that is full, that forbids a command, or with other data at the queue's key.

use tenure_core::{CoolDown, FenceFault, Released, RenewRequest, RenewalAnswer, Share};
use tenure_testkit::ServerKind;

use super::*;

/// Alice holds the lock, and carol waits.
fn before() -> [Seen; 3] {
    let waiting = [waits(5, &carol(), live(1))];
    [token(&ours(), 500), fence(7, 5_000), queue(&waiting, 70_000)]
}

#[test]
fn a_server_out_of_memory_hands_locks_over_and_accepts_no_waiter() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let _listeners = Listeners::start(&node.server);
        put(&mut node, &before());
        assert!(node.cmd(&["CONFIG", "SET", "maxmemory", "1"]).is_ok());

        let handed =
            Reply::Released(Released { release: Release::Released(alice()), next: Next::Waiter });
        assert_eq!(node.ask(&release()), Ok(handed), "{kind}");
        let [lock_, fencing_token] = served(&carol());
        let keys = vec![lock_, fencing_token, nothing()];
        assert_eq!(node.read_all_keys(&[lock()]), (keys.clone(), 2), "{kind}");

        let refused = node.ask(&join(first_time())).unwrap_err();
        assert!(refused.contains("OOM"), "{kind}: {refused}");
        assert_eq!(node.read_all_keys(&[lock()]), (keys, 2), "{kind}: nothing is left");

        // The script must still write a tombstone, since a command may still arrive.
        let op = Op::Release {
            key: lock(),
            token: ours(),
            policy: POLICY,
            entries: Vec::new(),
            leave_tombstone: true,
            cool_down: None,
            fencing_token: None,
            timeouts: None,
        };
        assert!(matches!(node.ask(&op), Ok(Reply::Released(_))), "{kind}");
        let grave = queue(&[tombstone(&ours(), 0)], EXTRA);
        assert_eq!(node.read_all_keys(&[lock()]).0[2], grave, "{kind}");
    }
}

#[test]
fn a_server_out_of_memory_renews_shares_and_hands_them_over() {
    let permit = |token: &Token| wire::share_token(token, Share::new(1, 1).unwrap());
    let of_share = |mut op: Op| {
        if let Op::Acquire { token, .. } | Op::Release { token, .. } = &mut op {
            *token = permit(&ours());
        }
        op
    };
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let _listeners = Listeners::start(&node.server);
        assert!(matches!(node.ask(&of_share(acquire(500))), Ok(Reply::Shared { .. })), "{kind}");
        let (_, waiter) = waits(5, &permit(&carol()), live(1));
        node.cmd(&[b"ZADD".to_vec(), wire::queue_key(&lock()), b"5".to_vec(), waiter]);
        assert!(node.cmd(&["CONFIG", "SET", "maxmemory", "1"]).is_ok());

        let ttl = Ttl::new(Duration::from_secs(9)).unwrap();
        let lease = RenewRequest { key: lock(), token: permit(&ours()), ttl, retention: None };
        let renewed = Reply::Renewed(vec![RenewalAnswer::Renewed]);
        assert_eq!(node.ask(&Op::Renew(vec![lease])), Ok(renewed), "{kind}");
        let handed =
            Reply::Released(Released { release: Release::Released(alice()), next: Next::Waiter });
        assert_eq!(node.ask(&of_share(release())), Ok(handed), "{kind}");
    }
}

#[test]
fn other_data_at_the_queues_key_does_not_prevent_a_cool_down() {
    let mut node = Node::start(ServerKind::any());
    put(&mut node, &[token(&ours(), 500), fence(7, 5_000)]);
    node.cmd(&[b"RPUSH".to_vec(), wire::queue_key(&lock()), b"x".to_vec()]);
    let mut op = release();
    if let Op::Release { cool_down, .. } = &mut op {
        *cool_down = Some(CoolDown { token: carol(), ms: 200 });
    }
    assert!(matches!(node.ask(&op), Ok(Reply::Released(_))));
    assert_eq!(node.read_keys(&[lock()]).0[0], token(&carol(), 200));
}

#[test]
fn a_user_without_a_queue_command_can_still_release() {
    let [_, fencing_token, _] = before();
    let given_up =
        |fencing_token: &Seen, queue| (Next::Nobody, [nothing(), fencing_token.clone(), queue]);
    let [lock_, fencing_token_] = served(&carol());
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let _listeners = Listeners::start(&node.server);
        for (rule, (next, after)) in [
            // No waiter can be notified, so none is served. Waiters poll.
            ("-pubsub", given_up(&fencing_token, nothing())),
            // The waiter's fencing token was written, and is not used again.
            ("-publish", given_up(&fencing_token_, nothing())),
            ("resetchannels", given_up(&fencing_token_, nothing())),
            ("-zpopmin", (Next::Waiter, [lock_.clone(), fencing_token_.clone(), nothing()])),
            ("-zrange", (Next::Waiter, [lock_.clone(), fencing_token_.clone(), nothing()])),
            ("-exists", (Next::Waiter, [lock_.clone(), fencing_token_.clone(), nothing()])),
        ] {
            node.reset();
            put(&mut node, &before());
            // The script runs as its own user, so that the subscribers keep their permissions.
            let user =
                ["ACL", "SETUSER", "poor", "reset", "on", "nopass", "~*", "&*", "+@all", rule];
            assert!(node.cmd(&user).is_ok(), "{kind}: {rule}");
            assert!(node.cmd(&["AUTH", "poor", "x"]).is_ok());
            let actual = node.ask(&release());
            assert!(node.cmd(&["AUTH", "default", "x"]).is_ok());
            let expected = Reply::Released(Released { release: Release::Released(alice()), next });
            assert_eq!(actual, Ok(expected), "{kind}: {rule}");
            assert_eq!(node.read_all_keys(&[lock()]).0, after, "{kind}: {rule}");
        }
    }
}

/// The release of a holder that has waited, for which the script has a short cut.
fn release_after_waiting() -> Op {
    let mut op = release();
    if let Op::Release { entries, .. } = &mut op {
        entries.push(entry(live(0)));
    }
    op
}

#[test]
fn a_holder_that_has_waited_releases_in_spite_of_refusals() {
    let usual = |[lock_, _, waiting]: [Seen; 3]| [lock_, fence(NOW - 1, 5_000), waiting];
    let [lock_, fencing_token] = served(&carol());
    let handed = (Next::Waiter, [lock_, fencing_token.clone(), nothing()]);
    let untold = (Next::Nobody, [nothing(), fencing_token, nothing()]);
    let unheard = (Next::Nobody, [nothing(), fence(NOW - 1, 5_000), nothing()]);
    let deny = |rule| vec!["ACL", "SETUSER", "poor", rule];
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let _listeners = Listeners::start(&node.server);
        for (trouble, (next, after)) in [
            (deny("-zrangebyscore"), &handed),
            (deny("-zrem"), &handed),
            (deny("-get"), &handed),
            (deny("-pubsub"), &unheard),
            (deny("-publish"), &untold),
            (deny("resetchannels"), &untold),
            (vec!["CONFIG", "SET", "maxmemory", "1"], &handed),
        ] {
            node.reset();
            put(&mut node, &usual(before()));
            let user = ["ACL", "SETUSER", "poor", "reset", "on", "nopass", "~*", "&*", "+@all"];
            assert!(node.cmd(&user).is_ok());
            assert!(node.cmd(&trouble).is_ok(), "{kind}: {trouble:?}");
            assert!(node.cmd(&["AUTH", "poor", "x"]).is_ok());
            let actual = node.ask(&release_after_waiting());
            assert!(node.cmd(&["AUTH", "default", "x"]).is_ok());
            let expected =
                Reply::Released(Released { release: Release::Released(alice()), next: *next });
            assert_eq!(actual, Ok(expected), "{kind}: {trouble:?}");
            assert_eq!(node.read_all_keys(&[lock()]).0, after, "{kind}: {trouble:?}");
        }
    }
}

/// A waiter relies on the message that it has the lock.
#[test]
fn a_waiter_is_not_notified_of_a_grant_that_the_server_refuses() {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let mut listeners = Listeners::start(&node.server);
        put(&mut node, &before());
        assert!(node.cmd(&["ACL", "SETUSER", "default", "-set"]).is_ok());
        let refused = node.ask(&release());
        let mark = listeners.mark();
        node.cmd(&mark);
        assert_eq!(listeners.published(), [], "{kind}");
        assert!(refused.is_err(), "{kind}: {refused:?}");
    }
}

/// A caller does not repeat a successful release, so only a complete release may succeed.
#[test]
fn a_release_fails_where_its_tombstone_is_refused() {
    let leave_tombstone = Op::Release {
        key: lock(),
        token: ours(),
        policy: POLICY,
        entries: Vec::new(),
        leave_tombstone: true,
        cool_down: None,
        fencing_token: None,
        timeouts: None,
    };
    let [lock_, fencing_token, waiting] = before();
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        for holder in [nothing(), token(&theirs(), 500)] {
            node.reset();
            put(&mut node, &[holder, fencing_token.clone(), waiting.clone()]);
            assert!(node.cmd(&["CONFIG", "SET", "min-replicas-to-write", "1"]).is_ok());
            let cut_off = node.ask(&leave_tombstone).unwrap_err();
            assert!(node.cmd(&["CONFIG", "SET", "min-replicas-to-write", "0"]).is_ok());
            assert!(cut_off.starts_with("NOREPLICAS"), "{kind}: {cut_off}");

            assert!(node.cmd(&["ACL", "SETUSER", "default", "-zadd"]).is_ok());
            let forbidden = node.ask(&leave_tombstone);
            assert!(node.cmd(&["ACL", "SETUSER", "default", "+@all"]).is_ok());
            assert!(forbidden.is_err(), "{kind}: {forbidden:?}");
        }
        // The script still releases the holder's lock, since others wait for it.
        node.reset();
        put(&mut node, &[lock_.clone(), fencing_token.clone()]);
        assert!(node.cmd(&["ACL", "SETUSER", "default", "-zadd"]).is_ok());
        assert_eq!(node.ask(&leave_tombstone), Ok(released(Release::Released(alice()))), "{kind}");
        assert!(node.cmd(&["ACL", "SETUSER", "default", "+@all"]).is_ok());
        assert_eq!(node.read_keys(&[lock()]).0, [nothing(), fencing_token.clone()], "{kind}");
    }
}

/// Otherwise the entry would stay, and the lock would go to a call that has ended.
#[test]
fn a_waiter_cannot_leave_while_all_writes_are_refused() {
    let permit = |token: &Token| wire::share_token(token, Share::new(1, 1).unwrap());
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let _listeners = Listeners::start(&node.server);
        for (holder, waiter) in [(theirs(), ours()), (permit(&theirs()), permit(&ours()))] {
            let mut take = acquire(60_000);
            let mut leave = release();
            let (Op::Acquire { token: taker, .. }, Op::Release { token, entries, .. }) =
                (&mut take, &mut leave)
            else {
                unreachable!("these are their variants")
            };
            *taker = holder;
            *token = waiter.clone();
            *entries = vec![entry(live(1))];
            node.reset();
            node.ask(&take).unwrap();
            let (_, member) = waits(5, &waiter, live(1));
            node.cmd(&[b"ZADD".to_vec(), wire::queue_key(&lock()), b"5".to_vec(), member]);

            assert!(node.cmd(&["CONFIG", "SET", "min-replicas-to-write", "1"]).is_ok());
            let cut_off = node.ask(&leave).unwrap_err();
            assert!(node.cmd(&["CONFIG", "SET", "min-replicas-to-write", "0"]).is_ok());
            assert!(cut_off.starts_with("NOREPLICAS"), "{kind}: {cut_off}");

            // A repetition would not help here, so the caller still learns who holds the lock.
            assert!(node.cmd(&["ACL", "SETUSER", "default", "-zrem"]).is_ok());
            let forbidden = node.ask(&leave);
            assert!(node.cmd(&["ACL", "SETUSER", "default", "+@all"]).is_ok());
            assert!(matches!(forbidden, Ok(Reply::Released(_))), "{kind}: {forbidden:?}");
        }
    }
}

#[test]
fn a_value_that_is_no_queue_stops_joins_and_no_releases() {
    let fencing_token = || fence(7, DAY + 1_000);
    let free = || nothing();
    let mine = |pttl| token(&ours(), pttl);
    let bobs = || token(&theirs(), 500);
    for odd in [hash(NO_END), hash(500), text("x", 500)] {
        let row = |name, lock, op, reply, after| {
            let keys = |lock| [lock, fencing_token(), odd.clone()];
            Case(name, keys(lock), op, reply, keys(after), vec![])
        };
        let fault = || Reply::Faulty(FenceFault::Queue);
        let leave_tombstone = Op::Release {
            key: lock(),
            token: ours(),
            policy: POLICY,
            entries: vec![entry(live(0))],
            leave_tombstone: true,
            cool_down: None,
            fencing_token: None,
            timeouts: None,
        };
        let done = || released(Release::Released(alice()));
        check(&[
            row("a try", free(), acquire(10), fault(), free()),
            row("a try, held", bobs(), acquire(10), fault(), bobs()),
            row("a waiter", free(), join(first_time()), fault(), free()),
            row("a waiter, held", bobs(), join(first_time()), fault(), bobs()),
            row("the holder itself", mine(500), acquire(1_000), granted(7), mine(1_000)),
            row("release", mine(500), release(), done(), free()),
            row("release with a tombstone", mine(500), leave_tombstone, done(), free()),
            row("by force", mine(500), force_release(), fault(), mine(500)),
            row("stolen", bobs(), steal(1_000), fault(), bobs()),
        ]);
    }
}
