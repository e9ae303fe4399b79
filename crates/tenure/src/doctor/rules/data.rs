//! Whether a server keeps its keys, and has room for them.

use super::settings::{OR_A_QUORUM, by_config, check, noted, save, set};
use crate::doctor::{
    Finding,
    facts::{Config, Persistence, Readings},
};

pub(super) fn eviction(readings: &Readings) -> Option<Finding> {
    let memory = match &readings.memory {
        Ok(memory) => memory,
        Err(reason) => {
            let remedy = "permit INFO, or check yourself that maxmemory-policy is noeviction";
            return Some(Finding::unknown("eviction", "whether it evicts keys", reason, remedy));
        }
    };
    if !memory.evicts() {
        return None;
    }
    let meaning = format!(
        "it evicts keys when its memory is full ({}). Clients then refuse new locks, and jobs \
         without a record; until they notice, or with eviction=accept, a lock may get a second \
         holder",
        memory.policy
    );
    let remedy = format!(
        "{}. A full server then refuses writes, so move any cache to another server first",
        set(readings, "maxmemory-policy noeviction")
    );
    let finding = Finding::critical("eviction", meaning, remedy);
    Some(noted(readings, finding.text("policy", &memory.policy)))
}

/// Warns of a server that uses nine tenths of its memory limit or more. Skips a server that evicts
/// keys, since it is always nearly full, and `eviction` already reports it as critical.
pub(super) fn memory_full(readings: &Readings) -> Option<Finding> {
    let memory = readings.memory.as_ref().ok()?;
    let max = memory.max?;
    if memory.evicts() || memory.used < max - max / 10 {
        return None;
    }
    let meaning = format!(
        "it uses {} of its {}, and grants no locks once it is full",
        size(memory.used),
        size(max)
    );
    let more =
        set(readings, &format!("maxmemory {}mb", memory.used.div_ceil(MIB).saturating_mul(2)));
    let remedy = format!("move other data to another server; or, if its host has the room, {more}");
    let finding = noted(readings, Finding::warning("memory_full", meaning, remedy));
    Some(finding.number("used_bytes", memory.used).number("max_bytes", max))
}

pub(super) fn fence_memory(readings: &Readings) -> Option<Finding> {
    let fences = match &readings.fences {
        Ok(fences) => fences,
        Err(reason) => {
            let question = "how much memory its fence keys take";
            return Some(Finding::unknown(
                "fence_memory",
                question,
                reason,
                "permit SCAN and INFO, and RANDOMKEY in a cluster",
            ));
        }
    };
    let memory = readings.memory.as_ref().ok();
    let bound = memory.and_then(|memory| memory.max).map_or(MANY_BYTES, |max| max / 10);
    if fences.bytes <= bound {
        return None;
    }
    let meaning = format!(
        "about {} fence keys take about {}, since each name that was locked leaves one for its \
         retention",
        fences.keys,
        size(fences.bytes)
    );
    let remedy = "lock fewer names; or shorten the retention (fence_retention, --fence-retention), \
                  which is also how far the clock may step back without repeating a fencing token";
    let finding = Finding::warning("fence_memory", meaning, remedy)
        .number("fence_keys", fences.keys)
        .number("fence_bytes", fences.bytes);
    Some(match memory {
        Some(memory) => finding.number("used_bytes", memory.used),
        None => finding,
    })
}

/// Warns of a server that does not sync every write. This rule is for setups other than a quorum,
/// where one server decides a lock.
pub(super) fn persistence(readings: &Readings) -> Option<Finding> {
    unsynced(readings, |lack| {
        let meaning = format!("{lack}, so after a crash it may grant a lock that is still held");
        let remedy = format!("{}. {OR_A_QUORUM}", sync(readings));
        Finding::warning("persistence", meaning, remedy)
    })
}

/// Reports a server of a quorum that does not sync every write, although its address says
/// `durable=yes`.
pub(super) fn not_durable(readings: &Readings) -> Option<Finding> {
    unsynced(readings, |lack| {
        let meaning = format!(
            "its address says durable=yes, but {lack}, so after a crash it may grant a lock that \
             is still held"
        );
        let remedy = format!(
            "remove durable=yes, so that a restarted server grants no locks for max_ttl; or {}",
            sync(readings)
        );
        Finding::critical("not_durable", meaning, remedy)
    })
}

/// Returns a finding unless the server syncs every write. `finding` builds it from a description of
/// what the server lacks.
fn unsynced(readings: &Readings, finding: impl FnOnce(&str) -> Finding) -> Option<Finding> {
    let found = match &readings.persistence {
        Ok(Persistence::Always) => return None,
        Ok(Persistence::NoLog) => finding("it has no append-only file").text("appendonly", "no"),
        Ok(Persistence::Delayed(fsync)) => {
            finding(&format!("it does not sync every write (appendfsync {fsync})"))
                .text("appendonly", "yes")
                .text("appendfsync", fsync)
        }
        Ok(Persistence::ExceptWhileSaving) => finding("it syncs no writes while it saves its data")
            .text("appendonly", "yes")
            .text("appendfsync", "always")
            .text("no_appendfsync_on_rewrite", "yes"),
        Ok(Persistence::AlwaysUntilRestart) => unsaved(readings),
        Ok(Persistence::AlwaysAfterRewrite) => rewriting(),
        Err(reason) => Finding::unknown(
            "persistence",
            KEEPS_LOCKS,
            reason,
            &check(readings, "appendonly is yes and appendfsync is always"),
        ),
    };
    Some(noted(readings, found))
}

fn unsaved(readings: &Readings) -> Finding {
    let reason = "its settings may have been changed by CONFIG SET, which a restart undoes";
    let mut remedy = save(readings, SYNC_OPTIONS);
    if readings.lacks_config_file {
        remedy += ". This stays unknown until it has restarted with them";
    }
    Finding::unknown("persistence", KEEPS_LOCKS, reason, &remedy).text("unsaved", "yes")
}

fn rewriting() -> Finding {
    let reason = "it is still writing its append-only file, and may restart from an older one";
    let remedy = "before you restart or promote any server, wait until `INFO persistence` shows \
                  aof_rewrite_in_progress and aof_rewrite_scheduled at 0";
    Finding::unknown("persistence", KEEPS_LOCKS, reason, remedy).text("rewriting", "yes")
}

fn sync(readings: &Readings) -> String {
    let commands = format!("{SYNC}, then {}. {SYNC_CAUTION}", save(readings, SYNC_OPTIONS));
    let change = "if the service can sync every write, set appendonly yes and appendfsync always";
    let advice = by_config(readings, &commands, change);
    if readings.config == Config::Missing {
        return format!(
            "{advice}. Back up its keys first: a restart with these settings loses them"
        );
    }
    advice
}

fn size(bytes: u64) -> String {
    if bytes < 10 * MIB { format!("{} KiB", bytes / 1_024) } else { format!("{} MiB", bytes / MIB) }
}

/// The advice to turn on syncing while the server runs. A server that is restarted with
/// `appendonly yes` ignores its snapshot, so the append-only file must be written before any
/// restart.
const SYNC: &str = "run `CONFIG SET appendonly yes`, `CONFIG SET appendfsync always` and \
    `CONFIG SET no-appendfsync-on-rewrite no`, wait until `INFO persistence` shows \
    aof_rewrite_in_progress and aof_rewrite_scheduled at 0";

const SYNC_OPTIONS: &str = "--appendonly yes --appendfsync always --no-appendfsync-on-rewrite no";

const SYNC_CAUTION: &str = "Do not just edit its configuration and restart it, which deletes all \
    its keys. Syncing makes every write of every client wait for the disk, often for milliseconds";

const KEEPS_LOCKS: &str = "whether it keeps locks over a crash";

const MIB: u64 = 1_024 * 1_024;

/// If a server has no memory limit, it gets a warning when its fence keys take more than this. That
/// is about two million lock names.
const MANY_BYTES: u64 = 256 * MIB;
