//! What a server does not offer to locks.

use tenure::NodeReport;

/// Says what is lost or at risk at a server, in lines that begin with its name.
pub(crate) fn shortcomings(report: &NodeReport) -> Vec<String> {
    let NodeReport { node, level, eviction_policy, .. } = report;
    let mut lines = Vec::new();
    if let Some(level) = level
        && let Some(lost) = level.lost()
    {
        lines.push(format!("{node} is at level {level}: {lost}"));
    }
    if let Some(policy) = eviction_policy {
        lines.push(format!(
            "{node} evicts keys when its memory is full ({policy}), so a lock may get a second \
             holder and a job may run twice; set its maxmemory-policy to noeviction"
        ));
    }
    lines
}
