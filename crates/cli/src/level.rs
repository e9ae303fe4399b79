//! Describes a server's shortcomings for locks: missing features, and eviction of keys.

use tenure::inspect::NodeReport;

/// Returns a line for each shortcoming of a server: features that it lacks, or a policy that evicts
/// keys. Each line begins with the server's name.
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
            "{node} evicts keys when its memory is full ({policy}), which stops new locks and \
             jobs, or lets them run twice; set its maxmemory-policy to noeviction"
        ));
    }
    lines
}
