//! A database with a stock, and a second one beside it.

use rusqlite::Connection;
use tenure::fence::FENCE_TABLE;
use tenure_testkit::{PgBouncer, SqlKind, SqlServer, TempDir};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DatabaseKind {
    MySql,
    MariaDb,
    PostgreSql,
    PgBouncer,
    Sqlite,
}

impl DatabaseKind {
    /// The slowest first.
    pub(super) const ALL: [Self; 5] =
        [Self::MySql, Self::MariaDb, Self::PostgreSql, Self::PgBouncer, Self::Sqlite];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::MySql => "mysql",
            Self::MariaDb => "mariadb",
            Self::PostgreSql => "postgresql",
            Self::PgBouncer => "pgbouncer",
            Self::Sqlite => "sqlite",
        }
    }
}

pub(super) struct Database {
    kind: DatabaseKind,
    storage: Storage,
}

enum Storage {
    Server(Option<PgBouncer>, SqlServer),
    Files(TempDir),
}

impl Database {
    pub(super) fn start(kind: DatabaseKind) -> Self {
        let server = match kind {
            DatabaseKind::MySql => SqlServer::start(SqlKind::MySql),
            DatabaseKind::MariaDb => SqlServer::start(SqlKind::MariaDb),
            DatabaseKind::PostgreSql | DatabaseKind::PgBouncer => {
                SqlServer::start(SqlKind::Postgres)
            }
            DatabaseKind::Sqlite => return Self::in_files(),
        };
        if server.kind() == SqlKind::Postgres {
            server.query(FENCE_TABLE);
            server.query("CREATE DATABASE other TEMPLATE tenure");
        } else {
            server
                .query(&format!("{FENCE_TABLE}; CREATE DATABASE other; USE other; {FENCE_TABLE}"));
        }
        server.query(STOCK);
        let pool = (kind == DatabaseKind::PgBouncer).then(|| PgBouncer::before(&server));
        Self { kind, storage: Storage::Server(pool, server) }
    }

    fn in_files() -> Self {
        let dir = TempDir::new();
        for (name, tables) in [("tenure", STOCK), ("other", "")] {
            let file = Connection::open(dir.path().join(name)).expect("a new file");
            file.execute_batch(&format!("{FENCE_TABLE}; {tables}")).expect("create the tables");
        }
        Self { kind: DatabaseKind::Sqlite, storage: Storage::Files(dir) }
    }

    pub(super) fn kind(&self) -> DatabaseKind {
        self.kind
    }

    pub(super) fn url(&self) -> String {
        match &self.storage {
            Storage::Server(Some(pool), _) => pool.url(),
            Storage::Server(None, server) => server.url(),
            Storage::Files(dir) => format!("sqlite://{}/tenure", dir.path().display()),
        }
    }

    pub(super) fn stock(&self) -> i64 {
        const READ: &str = "SELECT quantity FROM stock";
        match &self.storage {
            Storage::Server(_, server) => number(server, READ),
            Storage::Files(dir) => {
                let file = Connection::open(dir.path().join("tenure")).expect("the file");
                file.query_row(READ, [], |row| row.get(0)).expect("a stock")
            }
        }
    }

    /// Whether a statement waits for a row. SQLite does not tell.
    pub(super) fn may_have_waiter(&self) -> bool {
        let Storage::Server(_, server) = &self.storage else { return true };
        if server.kind() == SqlKind::Postgres {
            return number(server, "SELECT count(*) FROM pg_locks WHERE NOT granted") > 0;
        }
        number(server, "SHOW GLOBAL STATUS LIKE 'innodb_row_lock_current_waits'") > 0
    }
}

/// The last value of the result.
fn number(server: &SqlServer, sql: &str) -> i64 {
    let last = server.query(sql).concat().pop();
    last.and_then(|value| value.parse().ok()).expect("a number")
}

const STOCK: &str =
    "CREATE TABLE stock (sku INT PRIMARY KEY, quantity INT); INSERT INTO stock VALUES (7, 1000)";
