//! Sends requests for many locks in one script if the node accepts that, and otherwise in one
//! script for each lock.
//!
//! Renewals and polls come due together, so their callers batch them through this module, for any
//! kind of node. Acquisitions and releases come one by one, so the connection to a server batches
//! those that it finds queued.

use std::{cell::Cell, rc::Rc};

use tenure_core::LockKey;

use super::Node;
use crate::{
    error::{NodeError, NodeErrorKind},
    runtime::task,
};

/// Whether the node is known to be sharded: its address may lead to several servers, or to one that
/// checks cluster slots. Each script must then use only one lock.
#[derive(Debug, Default)]
pub(crate) struct Sharding(Cell<bool>);

impl Sharding {
    pub(crate) fn is_known(&self) -> bool {
        self.0.get()
    }

    /// Records that the node has shards. This is never reset.
    pub(super) fn discover(&self) {
        self.0.set(true);
    }
}

/// One kind of request for many items, such as renewals of leases.
pub(crate) trait Batch: 'static {
    type Item: 'static;
    type Answer: 'static;

    fn lock(item: &Self::Item) -> &LockKey;

    /// Whether this is a negative answer that could be wrong: a server would also give it if the
    /// item's lock were simply on another server.
    fn denies(answer: &Self::Answer) -> bool;

    /// Sends one script for these items, and yields one answer for each. The script is queued
    /// before this returns, not when the future is polled.
    fn ask(
        &self,
        items: &[Self::Item],
    ) -> impl Future<Output = Result<Vec<Self::Answer>, NodeError>> + use<Self>;

    /// Handles the final answer for one item.
    fn answered(&self, item: Self::Item, answer: Result<Self::Answer, NodeError>);
}

/// Sends the request for all items, in one script where possible. No item fails because it shared a
/// script: if that may explain an error or a negative answer, the request is repeated for that
/// item's lock alone.
///
/// Scripts for single locks continue after this has returned, so a server that hangs delays only
/// its own locks.
pub(crate) async fn ask<B: Batch>(node: Rc<dyn Node>, batch: B, items: Vec<B::Item>) {
    let batch = Rc::new(batch);
    let Some(first_lock) = items.first().map(B::lock).cloned() else { return };
    if node.sharding().is_some_and(Sharding::is_known) {
        return ask_for_each_lock(&batch, items, None);
    }
    let has_several_locks = items.iter().any(|item| *B::lock(item) != first_lock);
    let answers = match batch.ask(&items).await {
        Ok(answers) => answers,
        Err(error) if has_several_locks && may_concern_some(&error) => {
            return ask_for_each_lock(&batch, items, None);
        }
        Err(error) => {
            return items.into_iter().for_each(|item| batch.answered(item, Err(error.clone())));
        }
    };
    let mut doubted = Vec::new();
    for (item, answer) in items.into_iter().zip(answers) {
        // A proxy sends the script to the server of its first key, which may not have the other
        // locks. So do not trust a negative answer for another lock, and ask again for that lock
        // alone.
        if B::denies(&answer) && *B::lock(&item) != first_lock {
            doubted.push(item);
        } else {
            batch.answered(item, Ok(answer));
        }
    }
    ask_for_each_lock(&batch, doubted, Some(&node));
}

/// Sends one script for each sequence of adjacent items with the same lock. `denied_by` is the
/// node, if any, that gave a negative answer for these items in a larger script. If it now accepts
/// one of them, it is marked as sharded.
fn ask_for_each_lock<B: Batch>(
    batch: &Rc<B>,
    items: Vec<B::Item>,
    denied_by: Option<&Rc<dyn Node>>,
) {
    let mut items = items.into_iter().peekable();
    while let Some(first) = items.next() {
        let lock = B::lock(&first).clone();
        let mut of_lock = vec![first];
        while let Some(item) = items.next_if(|item| *B::lock(item) == lock) {
            of_lock.push(item);
        }
        let answers = batch.ask(&of_lock);
        let batch = Rc::clone(batch);
        let denied_by = denied_by.cloned();
        task::spawn(async move {
            match answers.await {
                Ok(answers) => {
                    if !answers.iter().all(B::denies)
                        && let Some(sharding) = denied_by.as_ref().and_then(|node| node.sharding())
                    {
                        sharding.discover();
                    }
                    for (item, answer) in of_lock.into_iter().zip(answers) {
                        batch.answered(item, Ok(answer));
                    }
                }
                Err(error) => {
                    of_lock.into_iter().for_each(|item| batch.answered(item, Err(error.clone())));
                }
            }
        });
    }
}

/// Whether the error of a batch may concern only some of its locks. If so, each lock is asked for
/// alone; otherwise the error is the answer for all. This rule also covers the batches that a
/// connection forms.
///
/// Such errors arise if the user lacks permission for one key, if the keys are in several slots or
/// are migrating, if a proxy cannot reach the server of the first key, or if one lock's data is
/// damaged. A script for a single lock may also be sent in a different form, which the server may
/// accept.
pub(super) fn may_concern_some(error: &NodeError) -> bool {
    use NodeErrorKind as Kind;
    matches!(
        error.kind(),
        Kind::NoPermission
            | Kind::WrongNode
            | Kind::Migrating
            | Kind::UnknownCommand
            | Kind::Refused
            | Kind::UnfitStore
    )
}
