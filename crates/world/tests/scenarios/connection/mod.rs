//! Connections, and the errors of servers.
