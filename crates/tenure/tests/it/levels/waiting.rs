//! Waiters at servers that notify them over a second connection, or not at all.
