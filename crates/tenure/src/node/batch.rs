//! Requests for many locks: in one script where a node can take that, else in one for each lock.
//!
//! Renewals and polls come due together, so their caller asks for many at once, at any kind of
//! node. Acquisitions and releases come one by one, and the connection to a server batches those
//! that it finds queued.

use std::{cell::Cell, rc::Rc};

use tenure_core::LockKey;

use super::Node;
use crate::{
    error::{NodeError, NodeErrorKind},
    runtime::task,
};

/// Whether a script must concern one lock only: the node's address may lead to several servers, or
/// to one that checks slots.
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

    /// Whether this answer is a denial that a server could also give merely because the item's lock
    /// is on another server.
    fn denies(answer: &Self::Answer) -> bool;

    /// Asks for these items in one script, which is queued when this returns. There is one answer
    /// for each.
    fn ask(
        &self,
        items: &[Self::Item],
    ) -> impl Future<Output = Result<Vec<Self::Answer>, NodeError>> + use<Self>;

    /// Handles the final answer for one item.
    fn answered(&self, item: Self::Item, answer: Result<Self::Answer, NodeError>);
}

/// Sends the request for all items, in one script where possible. No item fails because of the
/// others: if they may have caused its refusal or denial, the request is repeated for that item's
/// lock alone.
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
        // A proxy sends the script to the server of its first key, which may not have the others.
        if B::denies(&answer) && *B::lock(&item) != first_lock {
            doubted.push(item);
        } else {
            batch.answered(item, Ok(answer));
        }
    }
    ask_for_each_lock(&batch, doubted, Some(&node));
}

/// Sends one script for each run of items with the same lock. `denied_by` is the node that has
/// denied these items in a larger script, if any. If it now accepts one, it is marked as sharded.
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
/// The user may lack permission for one of the keys, the keys may be in several slots or on their
/// way to another server, or a proxy may not reach the server of the first key. A script for a
/// single lock may also be sent in another form.
pub(super) fn may_concern_some(error: &NodeError) -> bool {
    use NodeErrorKind as Kind;
    matches!(
        error.kind(),
        Kind::NoPermission
            | Kind::WrongNode
            | Kind::Migrating
            | Kind::UnknownCommand
            | Kind::Refused
    )
}
