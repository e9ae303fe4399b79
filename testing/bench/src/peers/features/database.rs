//! One SQLite database for the fences of all languages, so that no program needs a driver for SQL.
//!
//! A connection is a transaction. Each line is a statement, and its answer is JSON: the first value
//! of the result, `null`, or the text of an error.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use rusqlite::{Connection, OptionalExtension};
use serde_json::json;
use tenure::fence::FENCE_TABLE;

use crate::Trouble;

/// A running database, which lasts as long as this process.
#[derive(Debug)]
pub(super) struct Database {
    pub(super) port: u16,
    totals: Arc<Totals>,
}

#[derive(Debug, Default)]
struct Totals {
    statements: AtomicU64,
    written_rows: AtomicU64,
}

impl Database {
    pub(super) fn start() -> Result<Self, Trouble> {
        let mut sqlite = Connection::open_in_memory()?;
        sqlite.execute_batch(FENCE_TABLE)?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let database = Self { port: listener.local_addr()?.port(), totals: Arc::default() };
        let totals = Arc::clone(&database.totals);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                // The connection ends, so the client's fence fails too.
                if let Err(trouble) = serve(&mut sqlite, &client, &totals) {
                    eprintln!("bench: a transaction failed: {trouble}");
                }
            }
        });
        Ok(database)
    }

    pub(super) fn statements(&self) -> u64 {
        self.totals.statements.load(Ordering::SeqCst)
    }

    pub(super) fn written_rows(&self) -> u64 {
        self.totals.written_rows.load(Ordering::SeqCst)
    }
}

fn serve(sqlite: &mut Connection, mut client: &TcpStream, totals: &Totals) -> Result<(), Trouble> {
    let transaction = sqlite.transaction()?;
    for sql in BufReader::new(client).lines() {
        // A fence expects an error of the statement with which it checks for a transaction.
        let answer = match first_value(&transaction, &sql?) {
            Ok(value) => json!(value),
            Err(error) => json!(error.to_string()),
        };
        totals.statements.fetch_add(1, Ordering::SeqCst);
        totals.written_rows.store(transaction.total_changes(), Ordering::SeqCst);
        client.write_all(format!("{answer}\n").as_bytes())?;
    }
    Ok(transaction.commit()?)
}

fn first_value(sqlite: &Connection, sql: &str) -> rusqlite::Result<Option<i64>> {
    Ok(sqlite.query_row(sql, [], |row| row.get(0)).optional()?.flatten())
}
