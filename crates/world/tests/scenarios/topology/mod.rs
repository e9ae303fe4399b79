//! Clusters, sentinels, replicas and proxies.

mod healthy;
