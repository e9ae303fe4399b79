//! SQL servers start, answer and stop.

use tenure_testkit::{ServerEndpoint, SqlKind, SqlServer, needs};

fn answers_and_stops(kind: SqlKind) {
    if !needs(kind.need()) {
        return;
    }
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
    let mut connection = ServerEndpoint::Tcp(server.port()).connect().unwrap();
    connection.set_read_timeout(Some(crate::LIMIT)).unwrap();
    drop(server);
    let ended = std::io::copy(&mut connection, &mut std::io::sink());
    assert!(!ended.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock));
}

#[test]
fn postgres_answers_and_stops() {
    answers_and_stops(SqlKind::Postgres);
}

#[test]
fn mariadb_answers_and_stops() {
    answers_and_stops(SqlKind::MariaDb);
}
