//! Counts, filters and sorts the locks, so that a page gets only the rows that it shows.

use std::{cmp::Ordering, collections::HashMap, time::Instant};

use tenure::HolderLabel;
use tenure_core::Shown;

use super::{hold::LockState, watched::Watched};

/// A lock with its key, which lacks the dashboard's prefix.
pub(super) type Row<'a> = (&'a [u8], &'a Watched);

/// The rows that a page asks for.
#[derive(Debug)]
pub(super) struct TableQuery {
    /// In lower case.
    filter: String,
    state: Option<LockState>,
    only_waited: bool,
    order: Order,
    is_descending: bool,
    pub(super) offset: usize,
    pub(super) limit: usize,
}

type Order = fn(Row<'_>, Row<'_>, Instant) -> Ordering;

impl TableQuery {
    /// Reads the parameters of a request. An empty one counts as missing.
    ///
    /// # Errors
    ///
    /// What is wrong, without repeating the value.
    pub(super) fn read(query: &HashMap<String, String>) -> Result<Self, &'static str> {
        let value = |name| query.get(name).map(String::as_str).filter(|value| !value.is_empty());
        let state = match value("state") {
            None | Some("waited") => None,
            Some(id) => {
                let state = LockState::ALL.into_iter().find(|state| state.id() == id);
                Some(state.ok_or("state is not the state of a lock, or waited")?)
            }
        };
        let is_descending = match value("order") {
            None | Some("asc") => false,
            Some("desc") => true,
            Some(_) => return Err("order is not asc or desc"),
        };
        let offset = value("offset").map_or(Ok(0), str::parse);
        let Ok(limit @ ..=1_000) = value("limit").map_or(Ok(200), str::parse) else {
            return Err("limit is not a number from 0 to 1000");
        };
        Ok(Self {
            filter: value("filter").unwrap_or_default().to_lowercase(),
            state,
            only_waited: value("state") == Some("waited"),
            order: order(value("sort").unwrap_or("key")).ok_or("sort is not a column")?,
            is_descending,
            offset: offset.map_err(|_| "offset is not a number")?,
            limit,
        })
    }

    /// All rows that match, in order. Equal rows keep their order, so the table does not flicker.
    pub(super) fn apply<'a>(
        &self,
        rows: impl Iterator<Item = Row<'a>>,
        now: Instant,
    ) -> Vec<Row<'a>> {
        let mut rows: Vec<_> = rows.filter(|row| self.matches(*row)).collect();
        rows.sort_by(|a, b| {
            let ordering = (self.order)(*a, *b, now);
            if self.is_descending { ordering.reverse() } else { ordering }
        });
        rows
    }

    fn matches(&self, (key, lock): Row<'_>) -> bool {
        let contains = |text: String| text.to_lowercase().contains(&self.filter);
        let has_text = || {
            contains(Shown::new(key).at_most(usize::MAX).to_string())
                || lock.label().is_some_and(|label| contains(label.to_string()))
        };
        self.state.is_none_or(|state| state == lock.state)
            && (!self.only_waited || lock.waiting() > 0)
            && (self.filter.is_empty() || has_text())
    }
}

fn order(column: &str) -> Option<Order> {
    Some(match column {
        "key" => |(a, _), (b, _), _| a.cmp(b),
        "kind" => |(_, a), (_, b), _| a.sample.kind.as_str().cmp(b.sample.kind.as_str()),
        "state" => |(_, a), (_, b), _| a.state.cmp(&b.state),
        "holder" => |(_, a), (_, b), _| {
            a.label().map(HolderLabel::encoded).cmp(&b.label().map(HolderLabel::encoded))
        },
        "held" => |(_, a), (_, b), now| a.held_for(now).cmp(&b.held_for(now)),
        "ttl" => |(_, a), (_, b), now| {
            let end = |lock: &Watched| (lock.state == LockState::NoExpiry, lock.ttl_left(now));
            end(a).cmp(&end(b))
        },
        "waiting" => |(_, a), (_, b), _| a.waiting().cmp(&b.waiting()),
        "longest_wait" => |(_, a), (_, b), now| a.longest_wait(now).cmp(&b.longest_wait(now)),
        _ => return None,
    })
}

/// The numbers of locks and of their waiters.
#[derive(Debug)]
pub(super) struct Counts {
    pub(super) by_state: [(LockState, u64); LockState::ALL.len()],
    pub(super) total: u64,
    pub(super) held: u64,
    /// The locks that have waiters.
    pub(super) waited: u64,
    pub(super) waiters: u64,
}

impl Counts {
    pub(super) fn of<'a>(rows: impl Iterator<Item = Row<'a>>) -> Self {
        let by_state = LockState::ALL.map(|state| (state, 0));
        let mut counts = Self { by_state, total: 0, held: 0, waited: 0, waiters: 0 };
        for (_, lock) in rows {
            for (state, count) in &mut counts.by_state {
                *count += u64::from(*state == lock.state);
            }
            counts.total += 1;
            counts.held += u64::from(lock.state != LockState::Free);
            counts.waited += u64::from(lock.waiting() > 0);
            counts.waiters = counts.waiters.saturating_add(lock.waiting());
        }
        counts
    }
}
