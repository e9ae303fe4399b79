//! Requests that follow a cluster or sentinels.
