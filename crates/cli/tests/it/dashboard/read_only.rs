//! The dashboard with the read-only user of the manual.

use tenure_testkit::{Server, ServerKind};

use super::Dashboard;

#[test]
fn the_dashboard_of_a_user_that_only_reads_raises_no_alarm() {
    let server = Server::builder(ServerKind::Redis70).tcp().durable().start();
    let page = include_str!("../../../../../docs/acl.md");
    let user = page.split("```").find(|block| block.contains("SETUSER lister")).unwrap();
    assert!(server.cmd(&user.split_whitespace().skip(1).collect::<Vec<_>>()).is_ok());
    let dashboard = Dashboard::with(&server.url().replace("://", "://lister:password@"), &[]);

    let answer = dashboard.until("api/servers", "doctor has run", |all| all["doctor"].is_object());

    assert_eq!(answer["doctor"]["verdict"], "incomplete", "{answer}");
    assert!(answer["doctor"]["servers"][0]["grants_locks"].is_null(), "{answer}");
    let metrics = dashboard.text("metrics");
    assert!(metrics.contains("tenure_doctor_findings{severity=\"critical\"} 0"), "{metrics}");
    assert!(!metrics.contains("\ntenure_voting_servers "), "{metrics}");
}
