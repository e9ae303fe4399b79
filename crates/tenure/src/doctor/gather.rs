//! Finds the servers of a setup, and collects the facts about them. Runs on the engine's thread.

use std::{rc::Rc, sync::Arc};

use tenure_core::topology::SlotMap;

use super::{
    Setup,
    facts::{Facts, Readings, SentinelFacts, ServerFacts, Trial},
    questions::Questions,
};
use crate::{
    address::{ServerAddress, Topology},
    engine::ProtocolKind,
    error::NodeError,
    node::{Backend, Inquiry, Survey},
    report::NodeReport,
    runtime::task,
};

/// `trials` has one trial for each node.
pub(crate) async fn gather(
    survey: Survey,
    protocol: ProtocolKind,
    trials: Vec<NodeReport>,
) -> Facts {
    let nodes = survey.nodes.into_iter().zip(trials);
    let mut each = task::all(nodes.map(|(opened, trial)| of_node(opened.backend, trial))).await;
    if protocol == ProtocolKind::Primary
        && let Some(only) = each.pop()
    {
        return only;
    }
    let mut quorum = empty(Setup::Quorum);
    for voter in each {
        quorum.warnings.extend(voter.warnings);
        quorum.servers.extend(voter.servers);
    }
    quorum
}

fn empty(setup: Setup) -> Facts {
    Facts {
        setup,
        acknowledged: 0,
        warnings: Vec::new(),
        servers: Vec::new(),
        sentinels: Vec::new(),
        slots: None,
    }
}

async fn of_node(backend: Rc<dyn Backend>, trial: NodeReport) -> Facts {
    let Some(address) = backend.address().map(Arc::clone) else {
        let setup = if trial.is_store { Setup::Store } else { Setup::Memory };
        let name = trial.node.clone();
        let trial = Some(trial.into());
        let table = ServerFacts { name, trial, is_declared_durable: false, readings: None };
        return Facts { servers: vec![table], ..empty(setup) };
    };
    let (mut primaries, sentinels) =
        tokio::join!(Rc::clone(&backend).primaries(), of_sentinels(backend, &address));
    let setup = match address.topology {
        Topology::Sentinel(_) => Setup::Sentinel,
        Topology::Cluster(_) => Setup::Cluster,
        Topology::Single if primaries.iter().flatten().any(Inquiry::is_cluster) => Setup::Cluster,
        Topology::Single => Setup::Server,
    };
    let slots = slots_of(&mut primaries).await;
    if slots.is_none() {
        // The trial stands for all, as behind a proxy that hides the nodes of a cluster.
        primaries.sort_by_key(Result::is_err);
        primaries.truncate(1);
    }
    let mut servers = task::all(primaries.into_iter().map(|it| of_primary(it, &address))).await;
    if let (None, Some(only)) = (&slots, servers.first_mut()) {
        only.trial = Some(trial.into());
    }
    let named = |warning: &String| (address.to_string(), warning.clone());
    let warnings = address.warnings.iter().map(named).collect();
    Facts { setup, acknowledged: address.replicas.into(), warnings, servers, sentinels, slots }
}

/// `None` unless there are several primaries, and one of them says which slots they have.
async fn slots_of(primaries: &mut [Result<Inquiry, NodeError>]) -> Option<SlotMap> {
    if primaries.len() < 2 {
        return None;
    }
    for inquiry in primaries.iter_mut().flatten() {
        if let Ok(reply) = inquiry.ask(&[b"CLUSTER", b"SLOTS"]).await {
            return SlotMap::read(&reply, inquiry.address().host());
        }
    }
    None
}

async fn of_primary(opened: Result<Inquiry, NodeError>, address: &ServerAddress) -> ServerFacts {
    let is_declared_durable = address.durable;
    match opened {
        Ok(inquiry) => {
            let name = inquiry.name().to_string();
            let readings = Some(Questions::new(inquiry).readings().await);
            ServerFacts { name, trial: None, is_declared_durable, readings }
        }
        Err(error) => ServerFacts {
            name: error.node().to_owned(),
            readings: Some(Readings::hidden(&error.with_causes())),
            // Counts unless a real trial reaches this server.
            trial: Some(Trial { trouble: Some(error), level: None }),
            is_declared_durable,
        },
    }
}

async fn of_sentinels(backend: Rc<dyn Backend>, address: &ServerAddress) -> Vec<SentinelFacts> {
    let Topology::Sentinel(group) = &address.topology else { return Vec::new() };
    let ask = async |opened: Result<Inquiry, NodeError>| match opened {
        Ok(inquiry) => {
            SentinelFacts::Connected(Questions::new(inquiry).monitoring(&group.master_name).await)
        }
        Err(error) => {
            SentinelFacts::Silent { name: error.node().to_owned(), reason: error.with_causes() }
        }
    };
    task::all(backend.sentinels().await.into_iter().map(ask)).await
}
