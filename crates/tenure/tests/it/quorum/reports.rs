//! What a client reports about each of its servers.

use tenure::{
    blocking::Client,
    error::{NodeError, NodeErrorKind},
};
use tenure_testkit::{Server, ServerKind};

use crate::{
    nodes::{client_of, name, quorum},
    secs, servers,
};

#[test]
fn a_report_names_the_server_that_is_down() {
    let nodes = quorum(3);
    nodes.servers()[1].kill();
    let client = client_of(&nodes);
    for reports in [client.nodes().unwrap(), client.lock("any").nodes().unwrap()] {
        let names = reports.iter().map(|report| report.node.clone());
        assert!(names.eq(nodes.servers().iter().map(name)), "{reports:?}");
        let troubles = reports.iter().map(|report| report.trouble.as_ref().map(NodeError::kind));
        assert!(troubles.eq([None, Some(NodeErrorKind::Unreachable), None]), "{reports:?}");
    }
    let alone = Client::connect(&nodes.servers()[1].url()).unwrap().nodes().unwrap();
    let trouble = alone[0].trouble.as_ref().map(NodeError::kind);
    assert_eq!((alone.len(), trouble), (1, Some(NodeErrorKind::Unreachable)));
}

/// New servers may have lost locks. Asking whether they would vote does not open them.
#[test]
fn a_report_on_new_servers_opens_none() {
    let new = || Server::builder(ServerKind::Redis70).tcp().start();
    let servers = [new(), new(), new()];
    let client = Client::connect(&servers::quorum(&servers)).unwrap();
    let reports = client.nodes().unwrap();
    for report in &reports {
        let left = report.trouble.as_ref().unwrap().votes_in().unwrap();
        // The default of `max_ttl`, and its drift.
        assert!(left > secs(25) && left < secs(32), "{reports:?}");
        assert!(!report.is_opened);
    }
    assert!(client.open_new(secs(30)).unwrap().iter().all(|report| report.is_opened));
    let reports = client.nodes().unwrap();
    assert!(reports.iter().all(|report| report.trouble.is_none()), "{reports:?}");
}
