//! SQL servers start and answer.

use tenure_testkit::{SqlKind, SqlServer};

fn answers_on_its_port(kind: SqlKind) {
    let server = SqlServer::start(kind);
    server.query("CREATE TABLE stock (item VARCHAR(9), amount INT)");
    server.query("INSERT INTO stock VALUES ('茶 tea', 7), ('rice', NULL)");
    let rows = server.query("SELECT * FROM stock ORDER BY length(item)");
    assert_eq!(rows, [["rice", "NULL"], ["茶 tea", "7"]]);
    let message = server.try_query("SELECT * FROM nowhere").unwrap_err();
    assert!(message.contains("nowhere"), "{message}");
    server.query("CREATE DATABASE other");
    server.query("CREATE USER clerk");

    assert!(server.url().ends_with(&format!("://tenure@127.0.0.1:{}/tenure", server.port())));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgres_answers_on_its_port() {
    answers_on_its_port(SqlKind::Postgres);
}

#[test]
#[ignore = "needs MariaDB"]
fn mariadb_answers_on_its_port() {
    answers_on_its_port(SqlKind::MariaDb);
}
