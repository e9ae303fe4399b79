//! The rules that check whether each sentinel answers, and names the same primary as the others.

use crate::{
    doctor::{
        Finding,
        facts::{Facts, SentinelFacts, SentinelView, supporters},
    },
    phrase::{phrase, verbatim},
};

pub(super) fn judge(sentinel: &SentinelFacts, facts: &Facts) -> Option<Finding> {
    match &sentinel.view {
        SentinelView::Silent(reason) => {
            let meaning = phrase!(
                "sentinel_silent",
                "this sentinel cannot notify clients of a failover, because {reason}",
                reason
            );
            let remedy = phrase!(
                "check_sentinel",
                "check that it is running, and that its address and login are right"
            );
            Some(Finding::warning("unreachable", meaning, remedy).text("reason", reason.as_str()))
        }
        SentinelView::Hidden(reason) => {
            let question = phrase!("which_primary", "which primary this sentinel names");
            let remedy = phrase!("permit_at_sentinel", "grant the permissions of docs/sentinel.md");
            Some(Finding::unknown("sentinels_disagree", question, reason, remedy))
        }
        SentinelView::Unaware | SentinelView::Monitors(_) => disagreement(sentinel, facts),
    }
}

/// Reports a sentinel that names no primary, or names a different primary than the one that this
/// client uses.
fn disagreement(sentinel: &SentinelFacts, facts: &Facts) -> Option<Finding> {
    let followed = supporters(&facts.sentinels, &facts.servers.first()?.name);
    let named = sentinel.monitoring().map(|view| &view.primary);
    if followed.iter().any(|view| Some(&view.primary) == named) {
        return None;
    }
    let view = followed.first()?;
    let primary = &view.primary;
    let name = &facts.master_name;
    let monitor =
        format!("SENTINEL MONITOR {name} {} {} {}", primary.host(), primary.port(), view.quorum);
    let mut commands = phrase!("one_command", "`{command}`", command = verbatim(monitor));
    let meaning = match named {
        Some(named) => {
            commands = phrase!(
                "remove_and_monitor",
                "`SENTINEL REMOVE {name}` and {commands}",
                name = verbatim(name),
                commands
            );
            phrase!(
                "names_other_primary",
                "this sentinel names {named} as the primary, but others name {primary}, so a \
                 client that reaches only this one may get a lock that is held",
                named = verbatim(named),
                primary = verbatim(primary)
            )
        }
        None => phrase!(
            "does_not_monitor",
            "this sentinel does not monitor {name}, so it takes no part in a failover",
            name = verbatim(name)
        ),
    };
    let remedy = phrase!(
        "correct_sentinel",
        "wait if a failover is running; otherwise run {commands} at this sentinel, and give it the \
         other sentinels' settings for {name}",
        commands,
        name = verbatim(name)
    );
    let finding = Finding::warning("sentinels_disagree", meaning, remedy);
    let finding = finding.text("primary", &primary.to_string());
    Some(match named {
        Some(named) => finding.text("named", &named.to_string()),
        None => finding,
    })
}
