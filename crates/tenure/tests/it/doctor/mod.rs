//! `doctor` finds what is wrong with a setup, and nothing else.
//!
//! Each broken setup is a sound one with one flaw.

mod advice;
mod counted;
mod crash;
mod hidden;
mod one_server;
mod replicated;
mod voters;

use tenure::{
    LockOptions,
    doctor::{Figure, Finding, Report, Severity, Verdict},
};
use tenure_testkit::{Builder, Server};

use crate::{secs, servers};

#[test]
fn an_examination_can_be_spawned_on_any_thread() {
    let client = tenure::Client::connect("memory://").unwrap();
    assert_sound(&smol::block_on(smol::spawn(async move { client.doctor().await })).unwrap());
}

/// A server without a flaw.
fn sound() -> Builder {
    servers::private().durable()
}

fn examine(address: &str) -> Report {
    servers::connect(address).doctor().unwrap()
}

fn ids(findings: &[Finding]) -> Vec<&str> {
    findings.iter().map(|finding| finding.id).collect()
}

#[track_caller]
fn assert_sound(report: &Report) {
    assert_eq!(report.verdict(), Verdict::Sound, "{report}");
}

/// Checks that the report has this finding and no other, and that it shows what to do.
#[track_caller]
fn only<'a>(report: &'a Report, id: &str, severity: Severity) -> &'a Finding {
    assert_eq!(ids(&report.findings), [id], "{report}");
    let finding = &report.findings[0];
    assert_eq!(finding.severity, severity, "{report}");
    let text = report.to_string();
    assert!(text.contains(&finding.meaning) && text.contains(&finding.remedy), "{text}");
    finding
}

#[track_caller]
fn number(finding: &Finding, name: &str) -> i64 {
    match finding.figure(name) {
        Some(Figure::Number(number)) => *number,
        _ => panic!("no number {name} in {finding:?}"),
    }
}

#[track_caller]
fn text(finding: &Finding, name: &str) -> String {
    finding.figure(name).expect(name).to_string()
}

fn set(server: &Server, name: &str, value: &str) {
    assert!(server.cmd(&["CONFIG", "SET", name, value]).is_ok());
}

const DURABLE: [&str; 4] = ["--appendonly", "yes", "--appendfsync", "always"];

/// With a TTL that outlasts a failover by the default time-outs.
fn with_long_ttl(address: &str) -> Report {
    let lock = servers::connect(address).lock("order:doctor");
    lock.with_options(LockOptions::new().ttl(secs(70))).doctor().unwrap()
}

/// Takes these permissions from the default user.
fn deny(server: &Server, rules: &[&str]) {
    assert!(server.cmd(&[&["ACL", "SETUSER", "default"], rules].concat()).is_ok());
}
