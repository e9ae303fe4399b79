// Plain connections, which end with their sale.

import mysql from "mysql2/promise";
import sqlite from "node-sqlite3-wasm";
import pg from "pg";

export const READ = "SELECT quantity FROM stock";

export function write([{ quantity }]) {
  return `UPDATE stock SET quantity = ${quantity - 1}`;
}

export function openPool({ url, dialect, atEnd }) {
  const pool = dialect === "mysql" ? mysql.createPool(url) : new pg.Pool({ connectionString: url });
  atEnd(() => pool.end());
  return pool;
}

/** Returns a function that gives the rows of a statement. On MySQL, it prepares all but `BEGIN`. */
export async function connect({ url, dialect, atEnd }) {
  if (dialect === "sqlite") {
    const db = new sqlite.Database(new URL(url).pathname);
    db.exec("PRAGMA busy_timeout = 60000");
    atEnd(() => db.close());
    return async (statement) => db.all(statement);
  }
  if (dialect === "mysql") {
    const db = await mysql.createConnection(url);
    atEnd(() => db.end());
    return async (s) => (await (s === "BEGIN" ? db.query(s) : db.execute(s)))[0];
  }
  const db = new pg.Client(url);
  await db.connect();
  atEnd(() => db.end());
  return async (statement) => (await db.query(statement)).rows;
}
