//! The error when too few of several servers reply.

use tenure::{
    AcquireError, ExtendError, InspectError, LockOptions, NodeError, NodeErrorKind, ReleaseError,
    blocking::Client,
};
use tenure_testkit::{Server, unique_key};

use crate::{LONG, nodes::Nodes, secs};

/// The name of a node in errors.
fn name(node: &Server) -> String {
    format!("127.0.0.1:{}", node.port().unwrap())
}

fn names<'a>(errors: impl IntoIterator<Item = &'a NodeError>) -> Vec<String> {
    let mut names: Vec<_> = errors.into_iter().map(|error| error.node().to_owned()).collect();
    names.sort();
    names
}

/// Some servers have granted the lock to another client, some are down, and the rest would grant
/// it.
fn names_the_servers(nodes: &Nodes, client: &Client, refusing: usize, down: usize) {
    let key = unique_key("reported");
    let up = 5 - down;
    for node in &nodes.0[..refusing] {
        assert!(node.cmd(&["SET", &key, "another's", "PX", "600000"]).is_ok());
    }
    let row = format!("{refusing} refuse, {down} are down");
    match client.lock(&key).with_options(LockOptions::new().ttl(LONG)).try_acquire() {
        Ok(None) => assert!(refusing >= 3, "{row}: contention"),
        Ok(Some(guard)) => {
            assert!(up - refusing >= 3, "{row}: granted");
            guard.release().unwrap();
        }
        Err(AcquireError::NoQuorum(none)) => {
            assert!(refusing < 3 && up - refusing < 3, "{row}: {none:?}");
            // On a busy machine any server may answer too late, even with a refused connection.
            let (late, failed): (Vec<_>, Vec<_>) =
                none.failed.iter().partition(|error| error.kind() == NodeErrorKind::TimedOut);
            let or_late = none.granted..=none.granted + late.len();
            assert!(or_late.contains(&(up - refusing)), "{row}: {none:?}");
            assert_eq!(none.needed, 3, "{row}");
            let killed: Vec<_> = nodes.0[up..].iter().map(name).collect();
            assert!(failed.iter().all(|error| killed.contains(&error.node().into())), "{row}");
            let reported = names(&none.failed);
            assert!(killed.iter().all(|name| reported.contains(name)), "{row}: {none:?}");
        }
        Err(error) => panic!("{row}: {error}"),
    }
}

/// The error is contention if so many servers refused that no majority is left. It is a missing
/// quorum, with the name of each server, if the missing replies could have changed the result.
#[test]
fn contention_and_outage_differ_whichever_server_refuses_or_is_down() {
    let nodes = Nodes::start(5);
    let knows_them = nodes.client();
    for down in 0..=5 {
        if down > 0 {
            nodes.0[5 - down].kill();
        }
        for refusing in 0..=5 - down {
            names_the_servers(&nodes, &nodes.client(), refusing, down);
            names_the_servers(&nodes, &knows_them, refusing, down);
        }
    }
}

#[test]
fn each_operation_names_every_server_that_failed() {
    let nodes = Nodes::start(5);
    let key = unique_key("named");
    let lock =
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG).max_ttl(secs(900)));
    let guard = lock.acquire().unwrap();
    let killed = &nodes.0[1..4];
    killed.iter().for_each(Server::kill);
    let mut killed: Vec<_> = killed.iter().map(name).collect();
    killed.sort();

    let Err(ExtendError::Unconfirmed(errors)) = guard.extend(secs(900)) else { panic!("extended") };
    assert_eq!(names(errors.iter()), killed);
    let text = errors.to_string();
    assert!(killed.iter().all(|name| text.contains(name)), "{text}");
    let Err(InspectError::Unanswered(errors)) = lock.inspect() else { panic!("inspected") };
    assert_eq!(names(errors.iter()), killed);
    let released = lock.release(guard.token());
    let Err(ReleaseError::Unconfirmed(errors)) = released else { panic!("{released:?}") };
    assert_eq!(names(errors.iter()), killed);
    let released = guard.release();
    // The two remaining servers reply that the lock is free by now, which decides nothing.
    let Err(ReleaseError::Unconfirmed(errors)) = released else { panic!("{released:?}") };
    assert_eq!(names(errors.iter()), killed);
    let forced = lock.force_release();
    let Err(InspectError::Unanswered(errors)) = forced else { panic!("{forced:?}") };
    assert_eq!(names(errors.iter()), killed);
}
