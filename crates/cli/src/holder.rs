//! Describes the holder of a lock, and the last run of a job.

use tenure::{
    Holder, HolderLabel, Inspection, JobState, Share, ShareHolder, Shares, TtlLeft, job::PastRun,
};

use crate::{duration::seconds, judgement::Outcome};

/// The holder's label, how long it has held the lock, and when the TTL ends.
pub(crate) fn described(inspection: &Inspection) -> Option<String> {
    described_by(inspection, Holder::to_string)
}

/// Like [`described`], but shows a foreign value. That may be a secret, so this is only for a user
/// who has asked to see the lock, and not for errors.
pub(crate) fn described_with_value(inspection: &Inspection) -> Option<String> {
    described_by(inspection, Holder::with_value)
}

fn described_by(inspection: &Inspection, name: fn(&Holder) -> String) -> Option<String> {
    let held = inspection.held.as_ref()?;
    if let Some(shares) = &inspection.shares {
        return Some(of_group(shares));
    }
    let mut text = name(&held.holder);
    if let (true, TtlLeft::Ends(left)) = (is_cooling_down(&held.holder), held.ttl_left) {
        return Some(format!("{text} (free in {})", seconds(left)));
    }
    if let Some(since) = inspection.held_for() {
        text.push_str(&format!(" for {}", seconds(since)));
    }
    match held.ttl_left {
        TtlLeft::Ends(left) => {
            text.push_str(&format!(" (ends in {} unless renewed)", seconds(left)));
        }
        TtlLeft::Never => text.push_str(" (without a TTL, so it never expires)"),
    }
    Some(text)
}

/// Describes how many readers or permit holders hold a lock, and how many permits they have.
fn of_group(shares: &Shares) -> String {
    if shares.permits_in_use == shares.count {
        return members(shares);
    }
    format!("{} with {} permits", members(shares), shares.permits_in_use)
}

/// How many readers or permit holders hold a lock.
pub(crate) fn members(shares: &Shares) -> String {
    let is_reader = |one: &ShareHolder| one.share == Share::READER;
    let noun = if shares.holders.iter().all(is_reader) {
        "reader"
    } else if shares.holders.iter().any(is_reader) {
        "readers and permit holder"
    } else {
        "permit holder"
    };
    let plural = if shares.count == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", shares.count)
}

/// The holder's label without escapes. If there is none, or another library holds the lock, it is a
/// description for people.
pub(crate) fn exact(holder: &Holder) -> String {
    match holder {
        Holder::Tenure(label) if *label != HolderLabel::default() => label.decoded(),
        holder => holder.to_string(),
    }
}

/// Describes how a share holds a lock: as a reader, or with some of the permits.
pub(crate) fn of_share(share: Share) -> String {
    match share {
        Share::READER => "as a reader".to_owned(),
        share => format!("with {} of {} permits", share.permits(), share.limit()),
    }
}

/// Slots, separated by commas.
pub(crate) fn slot_list(slots: &[u32]) -> String {
    slots.iter().map(u32::to_string).collect::<Vec<_>>().join(",")
}

/// Whether the holder has released the lock, which only stays held for its minimum hold.
pub(crate) fn is_cooling_down(holder: &Holder) -> bool {
    label_before_release(holder).is_some()
}

/// Returns the label of the holder that has released a lock which is cooling down, and `None` for
/// any other holder. The label is empty if it was too long to be kept.
pub(crate) fn label_before_release(holder: &Holder) -> Option<String> {
    let Holder::Tenure(label) = holder else { return None };
    match label.to_string().strip_suffix("cooling down")? {
        "" => Some(String::new()),
        rest => rest.strip_suffix(", ").map(str::to_owned),
    }
}

/// Who ran a job, when, and how that ended, for a run that does not hold its lock.
pub(crate) fn of_run(run: &PastRun) -> String {
    with_outcome(run, Outcome::without_lock(run))
}

/// Who ran a job, when, and what has become of the run.
pub(crate) fn with_outcome(run: &PastRun, outcome: Outcome) -> String {
    let ago = run.began_ago.map(|ago| format!(" {} ago", seconds(ago))).unwrap_or_default();
    let after = match run.state {
        JobState::Succeeded { took } | JobState::Failed { took, .. } => {
            format!(" after {}", seconds(took))
        }
        _ => String::new(),
    };
    let end = match outcome {
        Outcome::Running => "it is running".to_owned(),
        Outcome::DidNotFinish => {
            "it did not finish, since its process died or lost the lock".to_owned()
        }
        Outcome::Unknown => "the state of the job is unknown".to_owned(),
        Outcome::Failed if run.attempt == 0 => "it was withdrawn before its work began".to_owned(),
        Outcome::Failed | Outcome::Succeeded => format!("it {}{after}", in_short(run, outcome)),
    };
    format!("{} began{ago} with fencing token {}; {end}", run.holder, run.fencing_token)
}

/// When a job was retired.
pub(crate) fn of_retirement(run: &PastRun) -> String {
    match run.began_ago {
        Some(ago) => format!("retired {} ago", seconds(ago)),
        None => "retired".to_owned(),
    }
}

/// What has become of a run, in a few words.
pub(crate) fn in_short(run: &PastRun, outcome: Outcome) -> String {
    match (outcome, run.state) {
        (Outcome::Failed, JobState::Failed { code: Some(code), .. }) => {
            format!("failed with code {code}")
        }
        _ => outcome.id().replace('_', " "),
    }
}
