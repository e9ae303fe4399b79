//! The rules that check whether each sentinel answers, and names the same primary as the others.

use crate::doctor::{
    Finding,
    facts::{Facts, SentinelFacts, SentinelView, supporters},
};

pub(super) fn judge(sentinel: &SentinelFacts, facts: &Facts) -> Option<Finding> {
    match &sentinel.view {
        SentinelView::Silent(reason) => {
            let meaning =
                format!("this sentinel cannot notify clients of a failover, because {reason}");
            let remedy = "check that it is running, and that its address and login are right";
            Some(Finding::warning("unreachable", meaning, remedy).text("reason", reason))
        }
        SentinelView::Hidden(reason) => {
            let question = "which primary this sentinel names";
            let remedy = "grant the permissions of docs/sentinel.md";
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
    let mut commands =
        format!("`SENTINEL MONITOR {name} {} {} {}`", primary.host(), primary.port(), view.quorum);
    let meaning = match named {
        Some(named) => {
            commands = format!("`SENTINEL REMOVE {name}` and {commands}");
            format!(
                "this sentinel names {named} as the primary, but others name {primary}, so a \
                 client that reaches only this one may get a lock that is held"
            )
        }
        None => format!("this sentinel does not monitor {name}, so it takes no part in a failover"),
    };
    let remedy = format!(
        "wait if a failover is running; otherwise run {commands} at this sentinel, and give it the \
         other sentinels' settings for {name}"
    );
    let finding = Finding::warning("sentinels_disagree", meaning, remedy);
    let finding = finding.text("primary", &primary.to_string());
    Some(match named {
        Some(named) => finding.text("named", &named.to_string()),
        None => finding,
    })
}
