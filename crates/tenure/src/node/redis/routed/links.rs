//! The links of one node, each opened at its first use.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use tenure_core::topology::HostPort;

use crate::{
    address::{ServerAddress, Topology},
    clock,
    node::{
        MAX_LIMIT,
        redis::{handle::LinkHandle, link::LinkCommand, request::LinkId},
    },
    runtime::task,
};

/// Where a link leads.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LinkTarget {
    /// To the single server in the user's address.
    Address,
    Announced(HostPort),
}

impl LinkTarget {
    pub(super) fn of(server: &HostPort, address: &ServerAddress) -> Self {
        let is_address = matches!(address.topology, Topology::Single) && address.is_at(server);
        if is_address { Self::Address } else { Self::Announced(server.clone()) }
    }
}

#[derive(Debug, Default)]
pub(super) struct Links {
    /// The links, by their target and by whether they wait for replicas.
    open: RefCell<BTreeMap<(LinkTarget, bool), Rc<LinkHandle>>>,
    next_id: Cell<u64>,
}

impl Links {
    /// Returns the link to a target. If there is none, `open` creates it.
    pub(super) fn get_or_open(
        &self,
        link_target: LinkTarget,
        is_acknowledged: bool,
        open: impl FnOnce(LinkId, &LinkTarget) -> Rc<LinkHandle>,
    ) -> Rc<LinkHandle> {
        let mut links = self.open.borrow_mut();
        let link =
            links.entry((link_target, is_acknowledged)).or_insert_with_key(|(link_target, _)| {
                let id = self.next_id.replace(self.next_id.get() + 1);
                open(LinkId(id), link_target)
            });
        Rc::clone(link)
    }

    /// Returns the other link to the target of link `id`, if it has two.
    pub(super) fn beside(&self, id: LinkId) -> Option<Rc<LinkHandle>> {
        let links = self.open.borrow();
        let ((link_target, is_acknowledged), _) = links.iter().find(|(_, link)| link.id == id)?;
        links.get(&(link_target.clone(), !is_acknowledged)).cloned()
    }

    pub(super) fn by_id(&self, id: LinkId) -> Option<Rc<LinkHandle>> {
        self.open.borrow().values().find(|link| link.id == id).cloned()
    }

    pub(super) fn all(&self) -> Vec<Rc<LinkHandle>> {
        self.open.borrow().values().cloned().collect()
    }

    /// Closes the connections for guarded calls to the server of link `id`. A server may have two
    /// links, and these connections belong to the one that does not wait for replicas. That link
    /// may be idle, so either link's `id` is accepted.
    pub(super) fn abort_data_beside(&self, id: LinkId) {
        let links = self.open.borrow();
        if let Some(((link_target, _), _)) = links.iter().find(|(_, link)| link.id == id)
            && let Some(link) = links.get(&(link_target.clone(), false))
        {
            link.data.abort();
        }
    }

    /// Retires the links whose targets are not needed. Returns the names of the primaries among
    /// them.
    pub(super) fn retire(&self, is_needed: impl Fn(&LinkTarget) -> bool) -> Vec<Arc<str>> {
        let mut names = Vec::new();
        self.open.borrow_mut().retain(|(link_target, is_acknowledged), link| {
            if is_needed(link_target) {
                return true;
            }
            link.command(LinkCommand::Retire);
            link.data.abort();
            task::spawn(hang_up_later(Rc::clone(link)));
            // Report each primary once. Leave out the user's address, which may just be another
            // name for a primary that is still in use.
            if !is_acknowledged && *link_target != LinkTarget::Address {
                names.push(Arc::clone(&link.server.name));
            }
            false
        });
        names
    }
}

/// Ends the connection of a retired link, once its requests have had time to be answered.
async fn hang_up_later(link: Rc<LinkHandle>) {
    link.context.timers.sleep_until(clock::now() + RETIREMENT).await;
    link.command(LinkCommand::HangUp);
}

/// How long a retired link keeps its connection. It is longer than a request's usual time limit.
const RETIREMENT: Duration = Duration::from_secs(3);
const _: () = assert!(RETIREMENT.as_millis() > MAX_LIMIT.as_millis());
