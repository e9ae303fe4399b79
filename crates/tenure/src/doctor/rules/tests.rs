//! The bounds of the rules, and facts that real servers do not show on demand.

use super::*;
use crate::{
    doctor::{
        Phrase, Verdict,
        facts::{Certificate, ClockOffset, Config, Fences, ReplicaFacts, Trial},
    },
    report::{Confirmers, Level},
};

const DAY: Duration = Duration::from_secs(86_400);

fn sound() -> Readings {
    Readings {
        is_connected: true,
        version: Ok("Redis 7.0.15".into()),
        memory: Ok(Memory { used: 100, max: Some(1_000), policy: "noeviction".into() }),
        persistence: Ok(Persistence::Always),
        replicas: Ok(0),
        min_replicas: Ok(0),
        is_writable_replica: Ok(false),
        is_linked: Ok(true),
        has_no_priority: false,
        node_timeout: Ok(Duration::from_secs(5)),
        migration_barrier: Ok(None),
        clock: Ok(ClockOffset { ms: 0, error_ms: 1 }),
        certificates: Vec::new(),
        fences: Ok(Fences::default()),
        config: Config::Offered,
        lacks_config_file: false,
        atomicity: None,
    }
}

fn replica(readings: Readings) -> ReplicaFacts {
    ReplicaFacts { name: "b".into(), refuses_promotion: false, readings: Ok(readings) }
}

/// The report about one server that grants locks, with a TTL of 30 s. All its replicas count.
fn report(setup: Setup, readings: Readings) -> Report {
    let replicas = readings.replicas.clone().unwrap_or_default();
    let counted = Some((0..replicas).map(|index| index.to_string()).collect());
    let confirmers = Confirmers { counted, ..Confirmers::default() };
    let trial = Trial { trouble: None, level: Some(Level::A), confirmers };
    let server = ServerFacts {
        trial: Ok(trial),
        known_replicas: readings.replicas.clone(),
        replicas: (0..replicas).map(|_| replica(sound())).collect(),
        readings: Some(readings),
        ..ServerFacts::named("a")
    };
    let facts = Facts {
        setup,
        fixed_replicas: None,
        warnings: Vec::new(),
        servers: vec![server],
        sentinels: Vec::new(),
        master_name: String::new(),
    };
    judge(&facts, Duration::from_secs(30))
}

fn ids(findings: &[Finding]) -> Vec<&str> {
    findings.iter().map(|finding| finding.id).collect()
}

#[test]
fn each_rule_begins_just_beyond_its_bound() {
    let memory = |used| Readings {
        memory: Ok(Memory { used, max: Some(1_000), policy: "noeviction".into() }),
        ..sound()
    };
    let fences = |bytes| Readings { fences: Ok(Fences { keys: 1, bytes }), ..sound() };
    let clock = |ms| Readings { clock: Ok(ClockOffset { ms, error_ms: 500 }), ..sound() };
    let expiry = |left| Readings {
        certificates: vec![Certificate { owner: "server", time_left: Ok(left) }],
        ..sound()
    };
    let timeout =
        |ms| Readings { node_timeout: Ok(Duration::from_millis(ms)), replicas: Ok(1), ..sound() };
    for (id, within, beyond) in [
        ("memory_full", memory(899), memory(900)),
        ("fence_memory", fences(100), fences(101)),
        ("clock_offset", clock(1_500), clock(1_501)),
        ("clock_offset", clock(-1_500), clock(-1_501)),
        ("certificate_expiry", expiry(31 * DAY), expiry(30 * DAY)),
        ("failover_time", timeout(5_000), timeout(5_001)),
    ] {
        assert_eq!(report(Setup::Cluster, within).verdict(), Verdict::Sound, "{id}");
        assert_eq!(ids(&report(Setup::Cluster, beyond).findings), [id]);
    }
}

#[test]
fn what_is_hidden_is_neither_sound_nor_a_finding_nor_a_stronger_guarantee() {
    assert_eq!(report(Setup::Server, sound()).guarantee, Guarantee::DurableServer);
    let hidden = || Phrase::quoting("hidden");
    for (id, readings) in [
        ("eviction", Readings { memory: Err(hidden()), ..sound() }),
        ("persistence", Readings { persistence: Err(hidden()), ..sound() }),
        ("replica_loss", Readings { replicas: Err(hidden()), ..sound() }),
    ] {
        let report = report(Setup::Server, readings);
        assert_eq!(ids(&report.unknowns), [id]);
        assert_eq!(report.verdict(), Verdict::Incomplete);
        assert_eq!(report.guarantee, Guarantee::Server);
    }
}

#[test]
fn a_policy_without_a_limit_evicts_nothing() {
    let memory = Ok(Memory { used: 1, max: None, policy: "allkeys-lru".into() });
    assert_eq!(report(Setup::Server, Readings { memory, ..sound() }).verdict(), Verdict::Sound);
}

#[test]
fn a_replica_may_differ_from_its_primary_by_what_a_lease_allows_for() {
    for (ms, expected) in
        [(302, &[][..]), (303, &["replica_clock"]), (-302, &[]), (-303, &["replica_clock"])]
    {
        let readings = Readings { clock: Ok(ClockOffset { ms, error_ms: 1 }), ..sound() };
        let report = report(Setup::Cluster, Readings { replicas: Ok(1), ..readings });
        assert_eq!(ids(&report.findings), expected, "{ms}");
    }
}

#[test]
fn a_quorum_is_advised_last_as_in_the_manual() {
    let unsynced =
        report(Setup::Server, Readings { persistence: Ok(Persistence::NoLog), ..sound() });
    let remedy = &unsynced.findings[0].remedy;
    assert!(remedy.starts_with("run `CONFIG SET appendonly yes`"), "{remedy}");
    assert!(remedy.contains("milliseconds. Or use a quorum, "), "{remedy}");
}
