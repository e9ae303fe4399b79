//! How tests read lists of locks and reports about servers.

use tenure::{
    error::{ListError, NodeErrorKind},
    inspect::NodeReport,
    list::ListedLock,
};

/// The locks in the order of their keys.
pub(crate) fn collected(
    listing: impl Iterator<Item = Result<ListedLock, ListError>>,
) -> Result<Vec<ListedLock>, ListError> {
    let mut locks = listing.collect::<Result<Vec<_>, _>>()?;
    locks.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(locks)
}

/// Whether each server has replied, or is known to be down.
pub(crate) fn no_one_is_late(reports: &[NodeReport]) -> bool {
    let mut troubles = reports.iter().filter_map(|report| report.trouble.as_ref());
    troubles.all(|trouble| trouble.kind() != NodeErrorKind::TimedOut)
}
