//! Several servers that vote.
