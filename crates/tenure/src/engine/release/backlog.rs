//! Counts the undos that each server has yet to answer.
//!
//! A cancelled attempt leaves an undo behind, and its caller may try again at once. If the server
//! is slow or hangs, the undos would fill the memory. So a server with [`MAX_UNDOS`] of them gets
//! no new attempt. Other servers of the client are not affected.
//!
//! On a quorum, a release counts like an undo once a majority has confirmed it, since its caller
//! goes on as well.

use std::{cell::RefCell, collections::BTreeMap, rc::Rc, sync::Arc};

use crate::{
    engine::count::{Counted, OpenCount},
    error::{NodeError, NodeErrorKind},
    node::Link,
};

#[derive(Debug, Default)]
pub(in crate::engine) struct Backlog {
    all: OpenCount,
    /// By the address of the link in memory.
    by_link: Rc<RefCell<BTreeMap<usize, LinkUndos>>>,
}

#[derive(Debug)]
struct LinkUndos {
    link: Rc<dyn Link>,
    count: usize,
}

/// Counts one undo until it is dropped.
pub(in crate::engine) struct OpenUndo {
    address: usize,
    by_link: Rc<RefCell<BTreeMap<usize, LinkUndos>>>,
    _counted: Counted,
}

impl Backlog {
    pub(in crate::engine) fn add(&self, link: Rc<dyn Link>) -> OpenUndo {
        let address = address_of(&link);
        self.by_link.borrow_mut().entry(address).or_insert(LinkUndos { link, count: 0 }).count += 1;
        OpenUndo { address, by_link: Rc::clone(&self.by_link), _counted: self.all.begin() }
    }

    /// Whether this link may get no new attempt. Usually that is clear without the link.
    pub(in crate::engine) fn is_full(&self, link: impl FnOnce() -> Rc<dyn Link>) -> bool {
        if self.all.get() < MAX_UNDOS {
            return false;
        }
        let address = address_of(&link());
        self.by_link.borrow().get(&address).is_some_and(|undos| undos.count >= MAX_UNDOS)
    }

    /// Whether an undo is open at a server that is not known to have failed.
    pub(super) fn expects_answer(&self) -> bool {
        self.by_link.borrow().values().any(|undos| undos.link.last_error().is_none())
    }

    /// Resolves when the next undo is over.
    pub(in crate::engine) async fn shrunk(&self) {
        self.all.one_ended().await;
    }

    /// The error of an attempt that was not sent, since the backlog of this server is full.
    pub(in crate::engine) fn refusal(server: &Arc<str>) -> NodeError {
        let why = format!("it has yet to answer the undos of {MAX_UNDOS} earlier attempts");
        NodeError::new(server, NodeErrorKind::TimedOut).with_source(why)
    }
}

impl Drop for OpenUndo {
    fn drop(&mut self) {
        let mut by_link = self.by_link.borrow_mut();
        let Some(undos) = by_link.get_mut(&self.address) else { return };
        undos.count -= 1;
        if undos.count == 0 {
            by_link.remove(&self.address);
        }
    }
}

fn address_of(link: &Rc<dyn Link>) -> usize {
    Rc::as_ptr(link).addr()
}

/// About 3 MB. A server that works answers so many within 20 ms.
const MAX_UNDOS: usize = 1_024;
