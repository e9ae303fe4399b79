//! Nodes on Redis or Valkey servers.
//!
//! ```text
//! routed            gives each request to a link, and reads the links' events
//! directory         finds out where the locks are, over plain connections
//! connection        moves bytes between a link and its socket
//! handle            shares a link between its task and the engine
//! link              turns commands into bytes, and messages into events; has no I/O
//! data              the connections for guarded reads and commits, apart from the links
//! primary           what all connections know about a primary: replicas, evictions, restarts
//! plain_connection  a connection for plain commands
//! handshake         the login of every connection
//! socket            the framed socket of every connection
//! ```
//!
//! Each hazard below has cost users of other libraries a lock. `tests/it/wire/oddities.rs` tests
//! each odd behaviour of servers on each kind of connection, so add a row there for any new one.
//!
//! # Late and misplaced messages
//!
//! * A command that timed out may still run. Its outcome is *unknown*, so an undo follows it on the
//!   same connection.
//! * Bytes of a dead connection may arrive after the undo on the new one. So a new connection first
//!   sends `CLIENT KILL ID` for the old one. If that is not permitted, the engine repeats the undo
//!   a second later.
//! * After a restart, the old client id may belong to another client. So the link compares `run_id`
//!   before it kills (`link/greeting.rs`).
//! * A reply may be taken for that of another request. Every script returns its request id
//!   first, and a mismatch closes the connection.
//! * `NOSCRIPT` in a pipeline reorders requests. So a connection sends each script in full the
//!   first time. After `SCRIPT FLUSH`, it does not resend a request whose caller has gone.
//! * Valkey 9.0 before 9.0.6, and 9.1 before 9.1.2, can leave a command unprocessed that follows
//!   `WAIT` or `XREAD`. So a connection sends further input if that reply is late (`prompt.rs`).
//! * A server may evict a script at any time. So before the program exits, it waits for the answer
//!   to any release that was sent by its SHA-1, in case it must be resent.
//!
//! # Servers that are not what they seem
//!
//! * A replica runs a script without an error, as long as the script writes nothing. So the client
//!   rejects a server whose `HELLO` reply says that it is a replica. A script also tries a write
//!   that changes nothing before it reports a lock as free or gone (`lib/primary.lua`), which needs
//!   no permission for `INFO`. For the same reason a renewal always runs `PEXPIRE`.
//! * A writable replica would run the scripts that are pipelined after `HELLO`, before the client
//!   can reject it. So those scripts read the server's role first (`lib/role.lua`).
//! * A demoted primary may accept writes. So a `HELLO` follows the renewals, and they succeed only
//!   if it still reports a primary. `HELLO` is also the heartbeat of waiters and holders.
//! * A demoted primary keeps its connections, while its address leads to the new one. After
//!   `READONLY`, a new connection sends the refused requests again, once.
//! * A server that evicts keys grants a lock that is held. So the link looks at `INFO`, and refuses
//!   new acquisitions while there is evidence of that (`link/looks.rs`).
//! * A server that has restarted may grant a lock whose holder has not noticed that yet. So the
//!   engine postpones its grants for a second (`primary`).
//! * A primary that is cut off accepts writes that a failover discards. So its replicas must confirm
//!   each one (`primary/wait.rs`). If they are gone or silent, the link that waits for them reconnects,
//!   and if it then meets another server, so does the other link.
//! * An address may lead to a former primary again, as behind round robin. A new connection that
//!   meets a server whose successor the client has seen is refused.
//! * A server may refuse a feature only for a while. So every refusal expires (`link/facts.rs`).
//! * A service or proxy may refuse `HELLO`, answer it in RESP2, or hang up. The requests pipelined
//!   after it are answered or undone. The next connection sends `HELLO` alone and goes on in RESP2;
//!   after another hang-up, `PING` replaces `HELLO`. In RESP2, a second connection receives the
//!   waiters' notifications, and the link finds out which other features are missing.
//! * A proxy sends a script to the server of its first key, and a cluster refuses keys of two
//!   slots. So every script names the lock's key first. If a batch is refused, or reports a lease
//!   as gone, each affected lease is retried in a script of its own. After `CROSSSLOT`, or if the
//!   lease was there after all, locks no longer share scripts (`node/batch.rs`).
//!
//! # Logins and permissions
//!
//! * A request behind a refused `AUTH` or `SELECT` would run as another user, or in another
//!   database. With a password, a database or TLS, requests wait for those replies. Otherwise they
//!   travel with `HELLO`, in one round trip.
//! * A proxy may demand `AUTH` before `HELLO`, and know no users. It gets the password alone if the
//!   user is the default one (`handshake.rs`).
//! * A service may be unable to check logins for a moment, and each has its own error text for
//!   that. So an unknown error at login is retried. The client concludes that the server lacks
//!   `HELLO` only if the server then admits the connection, and refuses `HELLO` again.
//! * A permission that only a later step needs may be missing. The first script that begins a lease
//!   on a connection checks them all, on Redis 7 or later and on Valkey, and does nothing if one is
//!   missing (`lib/rights.lua`).
//! * Without the permission for `EVALSHA`, the link uses `EVAL`. If `EVAL` is revoked, it uses
//!   `EVALSHA` as long as the server has the scripts.
//! * An error may repeat the user's name, a key or a token. `fault.rs` removes these before it
//!   interprets the error.
//!
//! # Networks and TLS
//!
//! * A server may accept connections and never answer. A greeting that takes 2 s ends the
//!   connection. So do two timeouts in a row, unless a caller with a longer time limit still
//!   waits (`link/time_outs.rs`). `silence.rs` notices a dead connection sooner.
//! * An idle connection may have died unnoticed (`link/idleness.rs`). The next connection resends
//!   its requests once. An acquisition is instead undone by the engine, and repeated with a new
//!   lock token.
//! * A server may greet and hang up again and again. The pauses between connections grow to 250 ms,
//!   unless the last one lasted a second.
//! * A server may send without end. The decoder refuses an oversized reply at its header, and keeps
//!   only the beginning of a long string. After every 64 KiB, reading yields so that timers can
//!   run.
//! * One address of a host may drop packets. The link tries the next after 250 ms, in parallel (RFC
//!   8305).
//! * An address may be wrong about TLS. A second connection tests that, with TLS if the first had
//!   none and vice versa, and the error says which scheme to write.
//! * Certificates are replaced, and a file system may hang. A thread reads the files before each
//!   handshake. If that takes over 1 s, or they are unusable, their previous content is used.
//! * A server may fail on a TLS session that it issued. The client repeats the handshake without
//!   one, and stops resuming.

mod connection;
mod context;
mod credentials;
mod data;
mod directory;
mod fault;
mod handle;
mod handshake;
mod link;
mod plain_connection;
mod primary;
mod prompt;
mod request;
mod resp;
mod routed;
mod server;
mod socket;

pub(super) use self::routed::RedisNode;
pub(crate) use self::{
    data::{DataAttempt, DataReply, DataRequest},
    fault::{denies_key, lacks_script},
    plain_connection::{Pipeline, PlainConnection},
    resp::MAX_DATA_SIZE,
};
