//! The flaws of a single server.

use tenure::doctor::{Guarantee, Severity, Verdict};
use tenure_testkit::{Cluster, Server};

use super::{assert_sound, deny, examine, ids, number, only, set, sound, text};
use crate::{nodes::name, secs, servers::with_each_kind};

#[test]
fn a_sound_server_has_no_finding_and_nothing_unknown() {
    with_each_kind(|kind| {
        let server = Server::builder(kind).durable().start();
        let report = examine(&server.url());
        assert_sound(&report);
        assert_eq!(report.guarantee, Guarantee::DurableServer);
        assert_eq!(examine(&server.url()).servers[0].fence_keys, Some(1), "that of the trial");
        assert_eq!(server.cmd(&["EXISTS", "tenure:{doctor}"]).int(), 0);
    });
}

#[test]
fn a_policy_that_evicts_is_found_also_by_a_client_that_connected_before() {
    let server = sound().start();
    let client = crate::servers::connect(&server.url());
    assert_sound(&client.doctor().unwrap());
    set(&server, "maxmemory", "1gb");
    set(&server, "maxmemory-policy", "volatile-lru");
    let report = client.doctor().unwrap();
    let finding = only(&report, "eviction", Severity::Critical);
    assert_eq!(text(finding, "policy"), "volatile-lru");
    assert_eq!(finding.server, Some(name(&server)));
    assert_eq!(report.guarantee, Guarantee::Server);
}

#[test]
fn each_way_to_lose_writes_in_a_crash_is_found() {
    for (setting, value, figure) in [
        ("appendonly", "no", "appendonly"),
        ("appendfsync", "everysec", "appendfsync"),
        ("no-appendfsync-on-rewrite", "yes", "no_appendfsync_on_rewrite"),
    ] {
        let server = sound().start();
        set(&server, setting, value);
        let report = examine(&server.url());
        assert_eq!(text(only(&report, "persistence", Severity::Warning), figure), value);
        assert_eq!(report.guarantee, Guarantee::Server);
    }
}

#[test]
fn a_server_that_is_nearly_full_is_found() {
    let server = sound().start();
    server.cmd(&["SETRANGE", "ballast", "40000000", "x"]);
    let used = examine(&server.url()).servers[0].used_memory.unwrap();
    set(&server, "maxmemory", &(used + used / 16).to_string());
    let report = examine(&server.url());
    assert!(number(only(&report, "memory_full", Severity::Warning), "used_bytes") > 40_000_000);
}

#[test]
fn many_fence_keys_are_estimated_from_a_sample() {
    let server = sound().args(["--maxmemory", "20mb"]).start();
    let fill = "for n = 1, 20000 do
        redis.call('SET', '{order:' .. n .. '}:tenure.fence', '1790000000000000', 'PX', 600000)
        redis.call('SET', 'other:' .. n, 'x')
    end";
    assert!(server.cmd(&["EVAL", fill, "0"]).is_nil());
    let report = examine(&server.url());
    let keys = number(only(&report, "fence_memory", Severity::Warning), "fence_keys");
    assert!((17_000..23_000).contains(&keys), "{report}");
    assert!(crate::servers::calls(&server, "scan") <= 16, "it reads only a sample");
}

#[test]
fn fence_keys_that_share_a_slot_are_estimated_whichever_slot_that_is() {
    with_each_kind(|kind| {
        let cluster = Cluster::builder(kind).primaries(1).replicas(0).start();
        let server = cluster.primary_of("a");
        // The tags `b` and `a` have the slots 3 300 and 15 495.
        for (of_fences, of_others) in [("a", "b"), ("b", "a")] {
            server.cmd(&["FLUSHALL"]);
            let fill = "for n = 1, ARGV[1] do redis.call('SET', KEYS[1] .. n .. ARGV[2], '1') end";
            let fill = |tag: &str, count: &str, end: &str| {
                let start = format!("{{{tag}}}:");
                assert!(server.cmd(&["EVAL", fill, "1", &start, count, end]).is_nil());
            };
            fill(of_fences, "20000", ":tenure.fence");
            fill(of_others, "10000", "");
            let keys = examine(&cluster.url()).servers[0].fence_keys.unwrap();
            assert!((17_000..23_000).contains(&keys), "{keys} in the slot of {of_fences}");
        }
        deny(server, &["-randomkey"]);
        let report = examine(&cluster.url());
        assert_eq!(report.servers[0].fence_keys, None);
        assert!(report.to_string().contains("may not run RANDOMKEY"), "{report}");
    });
}

#[test]
fn a_clock_that_is_ahead_or_behind_is_found() {
    let server = sound().shim().start();
    server.clock().advance(secs(60));
    let ahead =
        number(only(&examine(&server.url()), "clock_offset", Severity::Warning), "offset_ms");
    assert!((55_000..65_000).contains(&ahead), "{ahead}");
    server.clock().step_ms(-120_000);
    let report = examine(&server.url());
    let finding = only(&report, "clock_offset", Severity::Warning);
    assert!(number(finding, "offset_ms") < 0 && finding.meaning.contains("behind"), "{report}");
}

#[test]
fn a_lower_level_is_found() {
    let server = sound().start();
    for (rule, level) in [("-client|tracking", "B"), ("resetchannels", "C")] {
        deny(&server, &[rule]);
        assert_eq!(text(only(&examine(&server.url()), "level", Severity::Warning), "level"), level);
    }
}

#[test]
fn a_permission_that_a_lock_needs_only_later_is_found() {
    let server = sound().start();
    deny(&server, &["-zpopmin"]);
    let report = examine(&server.url());
    assert!(text(only(&report, "permissions", Severity::Critical), "reason").contains("zpopmin"));
    assert_eq!(report.verdict(), Verdict::Unavailable);
}

#[test]
fn a_server_that_is_gone_is_one_finding() {
    let server = sound().start();
    server.kill();
    let report = examine(&server.url());
    only(&report, "unreachable", Severity::Critical);
    assert_eq!((report.verdict(), report.unknowns.len()), (Verdict::Unavailable, 0));
}

#[cfg(feature = "tls")]
mod certificates {
    use tenure_testkit::{Authority, Certificate, Oddity};

    use super::*;

    #[test]
    fn a_certificate_that_expires_soon_is_found_at_the_server_and_at_the_client() {
        let authority = Authority::new();
        let lasting = authority.sign(&["127.0.0.1"]);
        let expiring = authority.sign_odd(&["127.0.0.1"], &[Oddity::ExpiresSoon]);
        let report = |of_server: &Certificate, of_client: &Certificate| {
            let server = sound().tls(of_server).start();
            examine(&format!(
                "rediss://127.0.0.1:{}?ca={}&cert={}&key={}",
                server.tls_port().unwrap(),
                of_client.ca.display(),
                of_client.cert.display(),
                of_client.key.display()
            ))
        };
        assert_sound(&report(&lasting, &lasting));
        for (report, owner) in
            [(report(&expiring, &lasting), "server"), (report(&lasting, &expiring), "client")]
        {
            let finding = only(&report, "certificate_expiry", Severity::Warning);
            assert_eq!(text(finding, "certificate"), owner);
            assert_eq!(number(finding, "days_left"), 10);
        }
    }

    #[test]
    fn an_authority_that_expires_soon_is_found() {
        let authority = Authority::expiring_soon();
        let signed = authority.sign(&["127.0.0.1"]);
        let server = sound().tls(&signed).start();
        let port = server.tls_port().unwrap();
        let report = examine(&format!("rediss://127.0.0.1:{port}?ca={}", signed.ca.display()));
        let finding = only(&report, "certificate_expiry", Severity::Warning);
        assert_eq!(text(finding, "certificate"), "authority");
    }

    #[test]
    fn an_address_that_verifies_no_certificate_is_found() {
        let server = sound().tls(&crate::tls::CERTIFICATE).start();
        let port = server.tls_port().unwrap();
        let report = examine(&format!("rediss://127.0.0.1:{port}?insecure=accept_any_certificate"));
        assert!(only(&report, "address", Severity::Warning).meaning.contains("not verified"));
    }
}

#[test]
fn a_server_is_not_durable_while_it_writes_its_append_only_file() {
    let server = sound().args(["--rdb-key-save-delay", "600000000"]).start();
    server.cmd(&["SET", "slow", "to save"]);
    server.cmd(&["BGREWRITEAOF"]);
    let report = examine(&server.url());
    // The process that writes the file would outlive its server.
    set(&server, "appendonly", "no");
    assert_eq!(ids(&report.unknowns), ["persistence"], "{report}");
    assert_eq!(text(&report.unknowns[0], "rewriting"), "yes");
    assert_eq!(report.crash.unwrap().second_holder, None);
}
