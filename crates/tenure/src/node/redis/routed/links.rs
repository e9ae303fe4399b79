//! The links of one node, each opened at its first use.

use std::{cell::RefCell, collections::BTreeMap, rc::Rc, sync::Arc};

use tenure_core::topology::HostPort;

use crate::{
    address::{ServerAddress, Topology},
    node::redis::{Shared, link, request::LinkId, shared::NodeContext},
};

/// Where a link leads.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// To the address of one server that the user has written.
    Address,
    Announced(HostPort),
}

impl Place {
    pub(super) fn of(server: &HostPort, address: &ServerAddress) -> Self {
        let is_address = matches!(address.topology, Topology::Single) && address.is_at(server);
        if is_address { Self::Address } else { Self::Announced(server.clone()) }
    }
}

pub(super) struct Links {
    address: Arc<ServerAddress>,
    context: Rc<NodeContext>,
    /// By place, and by whether the link waits for replicas.
    open: RefCell<BTreeMap<(Place, bool), Rc<Shared>>>,
    /// The node or sentinel that has last said where locks are.
    announcer: RefCell<Option<Arc<str>>>,
}

impl Links {
    pub(super) fn new(address: &Arc<ServerAddress>, context: &Rc<NodeContext>) -> Self {
        Self {
            address: Arc::clone(address),
            context: Rc::clone(context),
            open: RefCell::default(),
            announcer: RefCell::default(),
        }
    }

    /// The link to a place. A new one connects when it gets a request.
    pub(super) fn to(&self, place: Place, is_acknowledged: bool) -> Rc<Shared> {
        let mut open = self.open.borrow_mut();
        let link = open.entry((place, is_acknowledged)).or_insert_with_key(|(place, _)| {
            let address = match place {
                Place::Address => Arc::clone(&self.address),
                Place::Announced(server) => {
                    Arc::new(self.address.at(server, self.announcer.borrow().clone()))
                }
            };
            link::open(&address, &self.context, is_acknowledged)
        });
        Rc::clone(link)
    }

    pub(super) fn by_id(&self, id: LinkId) -> Option<Rc<Shared>> {
        self.open.borrow().values().find(|link| link.id == id).cloned()
    }

    pub(super) fn all(&self) -> Vec<Rc<Shared>> {
        self.open.borrow().values().cloned().collect()
    }

    pub(super) fn set_announcer(&self, announcer: Arc<str>) {
        self.announcer.replace(Some(announcer));
    }

    /// Ends the links to places that are not needed. Returns the names of the primaries among them.
    pub(super) fn retire(&self, is_needed: impl Fn(&Place) -> bool) -> Vec<Arc<str>> {
        let mut names = Vec::new();
        self.open.borrow_mut().retain(|(place, is_acknowledged), link| {
            if is_needed(place) {
                return true;
            }
            link::retire(link);
            // The user's address may only be another name of a primary.
            if !is_acknowledged && *place != Place::Address {
                names.push(Arc::clone(&link.name));
            }
            false
        });
        names
    }
}
