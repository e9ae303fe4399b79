//! A release and today's command share one lock on servers that work together.

use tenure_testkit::{Deployment, ServerKind, Setup};

use super::exclusion::assert_refusals;
use super::queue::assert_order;
use crate::releases::jobs::{Jobs, KEY};
use crate::releases::versions::{Versions, frozen};

pub(super) fn under_sentinel(versions: &Versions) {
    let group = Deployment::builder(Setup::Sentinel).kind(ServerKind::Redis70).start();
    assert_one_lock(versions, &group.url());
}

pub(super) fn at_three_shards(versions: &Versions) {
    let cluster = Deployment::builder(Setup::Cluster).kind(ServerKind::Valkey91).replicas(0);
    assert_one_lock(versions, &frozen(cluster).url());
}

pub(super) fn with_replicas_under_sentinel(versions: &Versions) {
    let group = Deployment::builder(Setup::Sentinel).kind(ServerKind::Valkey91).replicas(2);
    assert_both_wait_for_replicas(versions, &group.start(), "replicas=2");
}

pub(super) fn with_replicas_at_three_shards(versions: &Versions) {
    let cluster = Deployment::builder(Setup::Cluster).kind(ServerKind::Redis88).replicas(1);
    assert_both_wait_for_replicas(versions, &frozen(cluster), "replicas=1");
}

fn assert_one_lock(versions: &Versions, address: &str) {
    assert_refusals(versions, &Jobs::at(address));
    assert_order(versions, &Jobs::at(address));
}

/// A version that ignored the parameter would share the lock just as well. Both wait by
/// default, so only a zero shows that they read the parameter.
fn assert_both_wait_for_replicas(versions: &Versions, servers: &Deployment, setting: &str) {
    let address = &servers.url_with(setting);
    for tool in [&versions.old, &versions.today] {
        for (url, must_wait) in [(address, true), (&servers.url_with("replicas=0"), false)] {
            let monitor = servers.primary_of(KEY).monitor();
            tool.run(url, &format!("run -n --ttl 1h {KEY} -- true")).code(0);
            let commands = monitor.stop();
            let has_waited = commands.iter().any(|line| line.contains("] \"WAIT\" "));
            assert_eq!(has_waited, must_wait, "{tool} at {url}: {commands:#?}");
        }
    }
    assert_one_lock(versions, address);
}
