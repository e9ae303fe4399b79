//! Finds and questions the replicas and the sentinels of a setup.

use std::rc::Rc;

use tenure_core::topology::{HostPort, Monitored};

use super::{
    facts::{ClusterReplica, Monitoring, ReplicaFacts, SentinelFacts, SentinelView},
    questions::Questions,
};
use crate::{
    error::NodeError,
    node::{Backend, PlainConnection},
    phrase::{Phrase, phrase},
    runtime::task,
};

/// Questions the sentinels that the address lists, and then the further sentinels that those know.
pub(super) async fn sentinels(backend: &Rc<dyn Backend>, master_name: &str) -> Vec<SentinelFacts> {
    let ask = async |opened: Result<PlainConnection, NodeError>| match opened {
        Ok(plain) => SentinelFacts {
            name: plain.name().to_string(),
            view: Questions::new(plain).of_sentinel(master_name).await,
        },
        Err(error) => SentinelFacts {
            name: error.node().to_owned(),
            view: SentinelView::Silent(Phrase::from(&error)),
        },
    };
    let mut all = task::all(Rc::clone(backend).sentinels().await.into_iter().map(&ask)).await;
    let others = Rc::clone(backend).sentinels_at(unlisted(&all)).await;
    all.extend(task::all(others.into_iter().map(&ask)).await);
    all
}

/// Returns the addresses of the sentinels that the client's address does not list. A listed
/// sentinel may appear among the others' peers under another name, but never among its own peers.
/// So keep only the peers that every listed sentinel knows.
fn unlisted(listed: &[SentinelFacts]) -> Vec<HostPort> {
    let views = listed.iter().filter_map(SentinelFacts::monitoring);
    let lists: Vec<_> = views.filter_map(|view| view.peers.as_ref().ok()).collect();
    let Some(first) = lists.first() else { return Vec::new() };
    let is_known_to_all =
        |peer: &&Monitored| lists.iter().all(|list| list.iter().any(|it| it.id == peer.id));
    let addresses = first.iter().filter(is_known_to_all).map(|peer| peer.address.clone());
    addresses.filter(|peer| listed.iter().all(|it| it.name != peer.to_string())).collect()
}

/// Returns the addresses of the replicas, according to the sentinel that knows the most of them.
pub(super) fn monitored_replicas(views: &[&Monitoring]) -> Vec<HostPort> {
    let lists = views.iter().filter_map(|view| view.replicas.as_ref().ok());
    let longest = lists.max_by_key(|list| list.len());
    longest.into_iter().flatten().map(|replica| replica.address.clone()).collect()
}

/// Returns the `known` replicas of a shard. If a replica is also in `mapped`, which comes from
/// `CLUSTER SLOTS`, it gets the address from there, since that is the address for clients.
pub(super) fn with_mapped_addresses(
    known: &[ClusterReplica],
    mapped: &[ClusterReplica],
) -> Vec<ClusterReplica> {
    let mut replicas = known.to_vec();
    for replica in &mut replicas {
        if let Some(mapped) = mapped.iter().find(|it| it.id == replica.id) {
            replica.address.clone_from(&mapped.address);
        }
    }
    replicas
}

pub(super) async fn cluster_replicas(
    backend: &Rc<dyn Backend>,
    listed: Vec<ClusterReplica>,
) -> Vec<ReplicaFacts> {
    let ask = async |listed: ClusterReplica| {
        let asked = replicas(backend, listed.address.into_iter().collect()).await.pop();
        let facts = asked.unwrap_or_else(|| ReplicaFacts {
            name: listed.id,
            refuses_promotion: false,
            readings: Err(phrase!("no_address_in_cluster", "its cluster knows no address for it")),
        });
        ReplicaFacts { refuses_promotion: listed.refuses_promotion, ..facts }
    };
    task::all(listed.into_iter().map(ask)).await
}

pub(super) async fn replicas(
    backend: &Rc<dyn Backend>,
    addresses: Vec<HostPort>,
) -> Vec<ReplicaFacts> {
    let ask = async |opened: Result<PlainConnection, NodeError>| match opened {
        Ok(plain) => ReplicaFacts {
            name: plain.name().to_string(),
            refuses_promotion: false,
            readings: Ok(Questions::new(plain).of_replica().await),
        },
        Err(error) => ReplicaFacts {
            name: error.node().to_owned(),
            refuses_promotion: false,
            readings: Err(Phrase::from(&error)),
        },
    };
    task::all(Rc::clone(backend).replicas_at(addresses).await.into_iter().map(ask)).await
}
