//! Whether a server keeps its keys, and has room for them.

use super::settings::{by_config, check, noted, or_a_quorum, save, set};
use crate::{
    doctor::{
        Finding,
        facts::{Config, Persistence, Readings},
    },
    phrase::{Phrase, phrase, verbatim},
};

pub(super) fn eviction(readings: &Readings) -> Option<Finding> {
    let memory = match &readings.memory {
        Ok(memory) => memory,
        Err(reason) => {
            let remedy = phrase!(
                "check_eviction",
                "permit INFO, or check yourself that maxmemory-policy is noeviction"
            );
            let question = phrase!("whether_evicts", "whether it evicts keys");
            return Some(Finding::unknown("eviction", question, reason, remedy));
        }
    };
    if !memory.evicts() {
        return None;
    }
    let meaning = phrase!(
        "evicts",
        "it evicts keys when its memory is full ({policy}). Clients then refuse new locks, and \
         jobs without a record; until they notice, or with eviction=accept, a lock may get a \
         second holder",
        policy = verbatim(&memory.policy)
    );
    let remedy = phrase!(
        "stop_eviction",
        "{change}. A full server then refuses writes, so move any cache to another server first",
        change = set(readings, "maxmemory-policy noeviction")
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
    let meaning = phrase!(
        "memory_full",
        "it uses {used} of its {max}, and grants no locks once it is full",
        used = verbatim(size(memory.used)),
        max = verbatim(size(max))
    );
    let more =
        set(readings, &format!("maxmemory {}mb", memory.used.div_ceil(MIB).saturating_mul(2)));
    let remedy = phrase!(
        "make_room",
        "move other data to another server; or, if its host has the room, {more}",
        more
    );
    let finding = noted(readings, Finding::warning("memory_full", meaning, remedy));
    Some(finding.number("used_bytes", memory.used).number("max_bytes", max))
}

pub(super) fn fence_memory(readings: &Readings) -> Option<Finding> {
    let fences = match &readings.fences {
        Ok(fences) => fences,
        Err(reason) => {
            let question = phrase!("how_much_fence_memory", "how much memory its fence keys take");
            return Some(Finding::unknown(
                "fence_memory",
                question,
                reason,
                phrase!("permit_scan", "permit SCAN and INFO, and RANDOMKEY in a cluster"),
            ));
        }
    };
    let memory = readings.memory.as_ref().ok();
    let bound = memory.and_then(|memory| memory.max).map_or(MANY_BYTES, |max| max / 10);
    if fences.bytes <= bound {
        return None;
    }
    let meaning = phrase!(
        "fence_memory",
        "about {keys} fence keys take about {size}, since each name that was locked leaves one for \
         its retention",
        keys = fences.keys,
        size = verbatim(size(fences.bytes))
    );
    let remedy = phrase!(
        "lock_fewer_names",
        "lock fewer names; or shorten the retention (fence_retention, --fence-retention), which is \
         also how far the clock may step back without repeating a fencing token"
    );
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
        let meaning = phrase!(
            "unsynced",
            "{lack}, so after a crash it may grant a lock that is still held",
            lack
        );
        let remedy = phrase!(
            "sync_or_quorum",
            "{sync}. {or_a_quorum}",
            sync = sync(readings),
            or_a_quorum = or_a_quorum()
        );
        Finding::warning("persistence", meaning, remedy)
    })
}

/// Reports a server of a quorum that does not sync every write, although its address says
/// `durable=yes`.
pub(super) fn not_durable(readings: &Readings) -> Option<Finding> {
    unsynced(readings, |lack| {
        let meaning = phrase!(
            "not_durable",
            "its address says durable=yes, but {lack}, so after a crash it may grant a lock that \
             is still held",
            lack
        );
        let remedy = phrase!(
            "remove_durable",
            "remove durable=yes, so that a restarted server grants no locks for max_ttl; or {sync}",
            sync = sync(readings)
        );
        Finding::critical("not_durable", meaning, remedy)
    })
}

/// Returns a finding unless the server syncs every write. `finding` builds it from a description of
/// what the server lacks.
fn unsynced(readings: &Readings, finding: impl FnOnce(Phrase) -> Finding) -> Option<Finding> {
    let found = match &readings.persistence {
        Ok(Persistence::Always) => return None,
        Ok(Persistence::NoLog) => {
            finding(phrase!("no_log", "it has no append-only file")).text("appendonly", "no")
        }
        Ok(Persistence::Delayed(fsync)) => {
            let lack = phrase!(
                "delayed_sync",
                "it does not sync every write (appendfsync {fsync})",
                fsync = verbatim(fsync)
            );
            finding(lack).text("appendonly", "yes").text("appendfsync", fsync)
        }
        Ok(Persistence::ExceptWhileSaving) => {
            finding(phrase!("no_sync_while_saving", "it syncs no writes while it saves its data"))
                .text("appendonly", "yes")
                .text("appendfsync", "always")
                .text("no_appendfsync_on_rewrite", "yes")
        }
        Ok(Persistence::AlwaysUntilRestart) => unsaved(readings),
        Ok(Persistence::AlwaysAfterRewrite) => rewriting(),
        Err(reason) => Finding::unknown(
            "persistence",
            keeps_locks(),
            reason,
            check(readings, phrase!("syncs_always", "appendonly is yes and appendfsync is always")),
        ),
    };
    Some(noted(readings, found))
}

fn unsaved(readings: &Readings) -> Finding {
    let reason = phrase!(
        "unsaved",
        "its settings may have been changed by CONFIG SET, which a restart undoes"
    );
    let mut remedy = save(readings, SYNC_OPTIONS);
    if readings.lacks_config_file {
        remedy = phrase!(
            "unknown_until_restart",
            "{remedy}. This stays unknown until it has restarted with them",
            remedy
        );
    }
    Finding::unknown("persistence", keeps_locks(), &reason, remedy).text("unsaved", "yes")
}

fn rewriting() -> Finding {
    let reason = phrase!(
        "rewriting",
        "it is still writing its append-only file, and may restart from an older one"
    );
    let remedy = phrase!(
        "await_rewrite",
        "before you restart or promote any server, wait until `INFO persistence` shows \
         aof_rewrite_in_progress and aof_rewrite_scheduled at 0"
    );
    Finding::unknown("persistence", keeps_locks(), &reason, remedy).text("rewriting", "yes")
}

fn sync(readings: &Readings) -> Phrase {
    let commands = phrase!(
        "sync_and_save",
        "{start_sync}, then {save}. {sync_caution}",
        start_sync = start_sync(),
        save = save(readings, SYNC_OPTIONS),
        sync_caution = sync_caution()
    );
    let change = phrase!(
        "set_sync",
        "if the service can sync every write, set appendonly yes and appendfsync always"
    );
    let advice = by_config(readings, commands, change);
    if readings.config == Config::Missing {
        return phrase!(
            "back_up_first",
            "{advice}. Back up its keys first: a restart with these settings loses them",
            advice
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
fn start_sync() -> Phrase {
    phrase!(
        "start_sync",
        "run `CONFIG SET appendonly yes`, `CONFIG SET appendfsync always` and `CONFIG SET \
         no-appendfsync-on-rewrite no`, wait until `INFO persistence` shows \
         aof_rewrite_in_progress and aof_rewrite_scheduled at 0"
    )
}

const SYNC_OPTIONS: &str = "--appendonly yes --appendfsync always --no-appendfsync-on-rewrite no";

fn sync_caution() -> Phrase {
    phrase!(
        "sync_caution",
        "Do not just edit its configuration and restart it, which deletes all its keys. Syncing \
         makes every write of every client wait for the disk, often for milliseconds"
    )
}

fn keeps_locks() -> Phrase {
    phrase!("whether_keeps_locks", "whether it keeps locks over a crash")
}

const MIB: u64 = 1_024 * 1_024;

/// If a server has no memory limit, it gets a warning when its fence keys take more than this. That
/// is about two million lock names.
const MANY_BYTES: u64 = 256 * MIB;
