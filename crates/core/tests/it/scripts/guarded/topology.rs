//! The script on a cluster node, and on a primary with a replica.

use tenure_testkit::{PATIENCE, Server, ServerKind, eventually};

use super::*;

/// Writes the keys of the grant that [`Guarded`] expects, for a server whose clock is running.
fn put_grant(server: &Server, lock: &LockKey) {
    assert!(server.cmd(&[b"SET", lock.as_bytes(), ours().as_bytes()]).is_ok());
    assert!(server.cmd(&[b"SET".to_vec(), wire::fence_key(lock), NOW.to_string().into()]).is_ok());
}

#[test]
fn a_cluster_node_runs_calls_only_within_the_slot_of_the_lock() {
    for kind in ServerKind::ALL {
        let server = Server::builder(kind).cluster().start();
        for (name, data) in [("{stock:7}:lock", "stock:7"), ("order:7", "{order:7}:stock")] {
            let lock = LockKey::new(name).unwrap();
            put_grant(&server, &lock);
            let grants = vec![(lock, ours(), NOW)];
            let ask = |call| server.cmd(&Guarded { grants: grants.clone(), ..call }.to_command());
            let incr = format!("INCR {data}");

            let apart = ask(Guarded::commit(&[&incr, "INCR elsewhere"]));
            assert!(apart.error().unwrap().starts_with("CROSSSLOT"), "{kind}: {apart:?}");
            let hidden = ask(Guarded::commit(&[&incr, &format!("DEL {data} elsewhere")]));
            assert!(hidden.error().unwrap().starts_with("NOTALLOWED"), "{kind}: {hidden:?}");

            assert_eq!(ask(Guarded::commit(&[&incr])), COMMITTED, "{kind}: {name}");
            assert_eq!(ask(Guarded::read(&format!("GET {data}"))).int(), 1, "{kind}: {name}");
        }
    }
}

#[test]
fn a_replica_receives_the_writes_with_their_receipt_and_runs_no_call_itself() {
    for kind in ServerKind::ALL {
        let primary = Server::builder(kind).tcp().args(["--repl-diskless-sync-delay", "0"]).start();
        let port = primary.port().unwrap().to_string();
        let replica = Server::builder(kind).args(["--replicaof", "127.0.0.1", &port]).tcp().start();
        eventually(PATIENCE, "the snapshot is loaded", || {
            replica.cmd(&["ROLE"]).array()[3].text() == Some("connected")
        });
        put_grant(&primary, &lock());
        let sale = Guarded::commit(&["DECR stock", "XADD sold * item 7"]);
        let failing = Guarded { id: Some(2), ..Guarded::commit(&["DECR stock", "LPOP stock"]) };
        let replies = [&sale, &failing].map(|commit| primary.cmd(&commit.to_command()));
        assert_eq!(replies[0], COMMITTED, "{kind}");
        assert!(replies[1].text().unwrap().starts_with("2 WRONGTYPE"), "{kind}");
        eventually(PATIENCE, "the replica follows", || {
            replica.cmd(&["GET", "stock"]).text() == Some("-2")
        });
        let sold = words("XRANGE sold - +");
        assert_eq!(replica.cmd(&sold), primary.cmd(&sold), "{kind}");

        let next = Guarded { id: Some(3), ..Guarded::commit(&["DECR stock"]) };
        for call in [&next, &Guarded::read("GET stock")] {
            let refusal = replica.cmd(&call.to_command());
            assert!(refusal.error().unwrap().contains("READONLY"), "{kind}: {refusal:?}");
        }

        assert!(replica.cmd(&["REPLICAOF", "NO", "ONE"]).is_ok());
        let repeated = [&sale, &failing].map(|commit| replica.cmd(&commit.to_command()));
        assert_eq!(repeated, replies, "{kind}");
        assert_eq!(replica.cmd(&next.to_command()), COMMITTED, "{kind}");
        assert_eq!(replica.cmd(&["GET", "stock"]).int(), -3, "{kind}");
    }
}
