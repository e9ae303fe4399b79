//! What a server says about itself.

use tenure_core::ServerIdentity;

use super::{Redis, Value, arguments::has};

/// The version whose behaviour and words the server imitates.
pub(super) const VERSION: &str = "7.0.15";

impl Redis {
    pub(super) const fn mode(&self) -> &'static str {
        match (&self.cluster, &self.sentinel) {
            (Some(_), _) if !self.settings.hides_cluster => "cluster",
            (_, Some(_)) => "sentinel",
            _ => "standalone",
        }
    }

    /// What a quorum's marker records of the server.
    pub(crate) fn identity(&self) -> ServerIdentity {
        ServerIdentity {
            replid: self.replication.id.clone(),
            has_second_replid: !self.replication.former_id.is_empty(),
            run_id: self.run_id.clone(),
        }
    }

    /// The reply to `INFO`, with the fields that the client and its scripts read.
    pub(super) fn info(&self, sections: &[Vec<u8>]) -> Value {
        let wants = |section| sections.is_empty() || has(sections, section);
        let replication = &self.replication;
        let (used_percent, evicted_keys) = self.settings.eviction.unwrap_or_default();
        let mut lines = Vec::new();
        if wants("server") {
            lines.push(format!("redis_version:{VERSION}"));
            lines.push(format!("redis_mode:{}", self.mode()));
            lines.push(format!("run_id:{}", self.run_id));
            // Like a real server, subtract two readings of the wall clock in whole seconds.
            let [started, now] = [self.started_us, self.wall_us()].map(|us| us / 1_000_000);
            lines.push(format!("uptime_in_seconds:{}", i128::from(now) - i128::from(started)));
        }
        if wants("memory") {
            let (limit, policy) = match self.settings.eviction {
                Some(_) => (100, "volatile-lru"),
                None => (0, "noeviction"),
            };
            lines.push(format!("used_memory:{used_percent}"));
            lines.push(format!("maxmemory:{limit}"));
            lines.push(format!("maxmemory_policy:{policy}"));
        }
        if wants("stats") {
            lines.push(format!("evicted_keys:{evicted_keys}"));
            lines.push(format!("total_net_repl_input_bytes:{}", replication.received));
        }
        if wants("replication") {
            let role = if replication.primary.is_some() { "slave" } else { "master" };
            lines.push(format!("role:{role}"));
            lines.push(format!("connected_slaves:{}", replication.replicas.len()));
            for (index, replica) in replication.replicas.values().enumerate() {
                lines.push(format!("slave{index}:{}", replica.describe(self.now())));
            }
            lines.push(format!("master_replid:{}", replication.id));
            lines.push(format!("master_replid2:{:0>40}", replication.former_id));
            lines.push(format!("master_repl_offset:{}", replication.offset));
            lines.push(format!("repl_backlog_active:{}", u8::from(replication.has_backlog)));
        }
        // This section is not among the usual ones, and has only the commands that were called.
        if has(sections, "commandstats") && replication.syncs > 0 {
            lines.push(format!("cmdstat_psync:calls={},usec=0", replication.syncs));
        }
        Value::bulk(lines.join("\r\n") + "\r\n")
    }
}
