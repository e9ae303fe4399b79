//! What `doctor` says about each setup.

use tenure::{
    doctor::{Guarantee, Setup, Verdict},
    error::InspectError,
};

use super::{
    place::{Place, Store},
    subject::patient,
};
use crate::ms;

/// No shared server syncs its writes, so only the tables on this host are sound.
pub(super) fn doctor_names_the_setup_and_its_guarantee_and_leaves_no_lock(at: &Place) {
    let lock = at.client().lock(&at.key);
    let report = lock.doctor().unwrap();
    let (setup, guarantee, servers) = match (at.store, at.voters()) {
        (_, Some(voters)) => (Setup::Quorum, Guarantee::Quorum, voters),
        (Store::Memory, _) => (Setup::Memory, Guarantee::Memory, 1),
        #[cfg(all(feature = "sqlite", unix))]
        (Store::File, _) => (Setup::Store, Guarantee::Store, 1),
        (Store::Cluster, _) => (Setup::Cluster, Guarantee::Failover, 1),
        (Store::Shards(_), _) => (Setup::Cluster, Guarantee::Acknowledged, 3),
        (Store::Sentinel(0), _) => (Setup::Sentinel, Guarantee::Failover, 1),
        (Store::Sentinel(_), _) => (Setup::Sentinel, Guarantee::Acknowledged, 1),
        _ => (Setup::Server, Guarantee::Server, 1),
    };
    assert_eq!((report.setup, report.guarantee), (setup, guarantee), "{report}");
    assert_eq!(report.servers.len(), servers, "{report}");
    assert!(report.servers.iter().all(|server| server.votes), "{report}");
    let is_table = matches!(setup, Setup::Memory | Setup::Store);
    let verdict = if is_table { Verdict::Sound } else { Verdict::Threatened };
    assert_eq!(report.verdict(), verdict, "{report}");
    at.becomes_free();
    let bad = lock.with_options(patient().ttl(ms(1))).doctor();
    assert!(matches!(bad, Err(InspectError::Config { .. })), "{bad:?}");
}
