//! Puts the view's questions to servers, and parses the replies.

use std::{pin::pin, rc::Rc, sync::Arc};

use tenure_core::{
    Shown,
    script::Answer,
    topology::{Health, Hearing, HostPort, Monitored, Opinion, SlotMap},
};

use super::view::{Ask, Peers, PrimaryReport, Question, Reply, Source, Standing};
use crate::{
    address::{Login, ServerAddress, Topology},
    clock,
    error::{NodeError, NodeErrorKind},
    node::{
        info_field,
        redis::{
            context::NodeContext,
            handshake::Mode,
            plain_connection::{Pipeline, PlainConnection},
        },
    },
};

/// Connects to the cluster nodes or sentinels of an address, and asks them about the topology.
#[derive(Clone)]
pub(super) struct Asker {
    address: Arc<ServerAddress>,
    context: Rc<NodeContext>,
}

/// An open connection to a cluster node or a sentinel.
pub(super) struct Connection {
    plain: PlainConnection,
    /// Whether `Question::Primary` has not yet been asked on this connection. The first such
    /// question also subscribes to failover announcements.
    is_new: bool,
}

impl Connection {
    /// Waits until a sentinel announces a failover, or the connection ends. This is cancel-safe.
    pub(super) async fn announcement(&mut self) -> Result<(), NodeError> {
        self.plain.message().await
    }
}

type Answered = Result<(Connection, Reply), NodeError>;

impl Asker {
    pub(super) fn new(address: &Arc<ServerAddress>, context: &Rc<NodeContext>) -> Self {
        Self { address: Arc::clone(address), context: Rc::clone(context) }
    }

    pub(super) async fn ask(
        &self,
        source: &Source,
        open: Option<Connection>,
        ask: Ask,
    ) -> Answered {
        let on_new = async {
            let plain = self.connect(source).await?;
            self.ask_on(Connection { plain, is_new: true }, ask.question).await
        };
        let Some(open) = open else { return on_new.await };
        let mut on_open = pin!(self.ask_on(open, ask.question));
        let Some(delay) = ask.reconnect_after else { return on_open.await };
        match self.context.timers.timeout_at(clock::now() + delay, &mut on_open).await {
            Some(Ok(answered)) => Ok(answered),
            Some(Err(_)) => on_new.await,
            None => tokio::select! {
                biased;
                Ok(answered) = on_open => Ok(answered),
                answered = on_new => answered,
            },
        }
    }

    async fn ask_on(&self, mut connection: Connection, question: Question) -> Answered {
        let plain = &mut connection.plain;
        let reply = match question {
            Question::Hello => Reply::Hello,
            Question::Slots => Reply::Slots(read_map(plain).await?),
            Question::Standing => Reply::Standing(read_standing(plain).await?),
            Question::Peers => {
                let reply = plain.ask(&[b"SENTINEL", b"SENTINELS", self.master_name()]).await;
                Reply::Peers(read_peers(reply)?)
            }
            Question::Primary { with_peers } => {
                let is_new_connection = std::mem::take(&mut connection.is_new);
                ask_for_primary(plain, self.master_name(), with_peers, is_new_connection).await?
            }
        };
        Ok((connection, reply))
    }

    async fn connect(&self, source: &Source) -> Result<PlainConnection, NodeError> {
        let address = match (source, &self.address.topology) {
            (Source::Address, _) => Arc::clone(&self.address),
            (Source::At(sentinel), Topology::Sentinel(sentinels)) => {
                return self.connect_to_sentinel(sentinel, sentinels.login.as_ref()).await;
            }
            (Source::At(node), _) => Arc::new(self.address.at(node, None)),
        };
        PlainConnection::open(address, &self.context).await
    }

    /// Connects to a sentinel. Without `own_login`, the sentinel gets the servers' login, but only
    /// if it demands one.
    pub(super) async fn connect_to_sentinel(
        &self,
        sentinel: &HostPort,
        own_login: Option<&Arc<Login>>,
    ) -> Result<PlainConnection, NodeError> {
        let open = async |login: Option<Arc<Login>>| {
            let address = ServerAddress { login, database: 0, ..self.address.at(sentinel, None) };
            let mut plain = PlainConnection::open(Arc::new(address), &self.context).await?;
            if !plain.has_resp3 && is_sentinel(&mut plain, self.master_name()).await? {
                plain.mode = Mode::Sentinel;
            }
            Ok::<_, NodeError>(plain)
        };
        let mut opened = open(own_login.cloned()).await;
        let is_kind = |opened: &Result<_, NodeError>, kind| {
            opened.as_ref().is_err_and(|error| error.kind() == kind)
        };
        if is_kind(&opened, NodeErrorKind::PasswordMissing) && self.address.login.is_some() {
            opened = open(self.address.login.clone()).await;
        }
        if is_kind(&opened, NodeErrorKind::PasswordMissing)
            || is_kind(&opened, NodeErrorKind::Denied)
        {
            opened = opened.map_err(|error| error.reworded(None, LOGIN_ADVICE));
        }
        let plain = opened?;
        if plain.mode == Mode::Sentinel { Ok(plain) } else { Err(plain.wrong_address()) }
    }

    fn master_name(&self) -> &[u8] {
        match &self.address.topology {
            Topology::Sentinel(sentinels) => sentinels.master_name.as_bytes(),
            Topology::Single | Topology::Cluster(_) => &[],
        }
    }
}

/// Finds out whether a server that has not answered `HELLO` is a sentinel. This also shows whether
/// it demands a login.
async fn is_sentinel(plain: &mut PlainConnection, name: &[u8]) -> Result<bool, NodeError> {
    match plain.ask(&[b"SENTINEL", b"GET-MASTER-ADDR-BY-NAME", name]).await {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == NodeErrorKind::UnknownCommand => Ok(false),
        Err(error) => Err(error),
    }
}

pub(super) async fn read_map(plain: &mut PlainConnection) -> Result<SlotMap, NodeError> {
    // Ask even a server that does not report cluster mode, since some such services have a slot
    // map.
    let reply = match plain.ask(&[b"CLUSTER", b"SLOTS"]).await {
        Err(error) if !error.is_retryable() && !may_be_node(plain, &error) => {
            return Err(plain.wrong_address());
        }
        reply => reply?,
    };
    match SlotMap::read(&reply, plain.address().host()) {
        None => Err(NodeError::new(plain.name(), NodeErrorKind::Protocol)),
        Some(map) if map.nodes().is_empty() => {
            let error = NodeError::new(plain.name(), NodeErrorKind::Down);
            if matches!(&reply, Answer::Array(ranges) if ranges.is_empty()) {
                return Err(error.with_source("it knows no slots"));
            }
            // Before Redis 7.2, a node with only a TLS port announces port 0 by default.
            Err(error.reworded(
                Some("announces no usable address for any node of its cluster, such as port 0"),
                "if the nodes have only a tls-port, set tls-cluster yes on each; otherwise check \
                 their cluster-announce settings",
            ))
        }
        Some(map) => Ok(map),
    }
}

/// Whether a server that has refused to show its map with this error may be a node of a cluster.
fn may_be_node(plain: &PlainConnection, error: &NodeError) -> bool {
    if plain.has_resp3 {
        return plain.mode == Mode::Cluster;
    }
    matches!(error.kind(), NodeErrorKind::NoPermission | NodeErrorKind::PasswordMissing)
}

async fn read_standing(plain: &mut PlainConnection) -> Result<Option<Standing>, NodeError> {
    let Some(info) = read_optional_text(plain, &[b"CLUSTER", b"INFO"]).await? else {
        return Ok(None);
    };
    let is_ok = info_field(&info, "cluster_state") == Some("ok");
    let epoch = info_field(&info, "cluster_current_epoch").and_then(|epoch| epoch.parse().ok());
    Ok(epoch.map(|epoch| Standing { is_ok, epoch }))
}

/// Reads the server's `run_id` from `INFO`. Returns `None` if the server does not show it.
pub(super) async fn read_run_id(plain: &mut PlainConnection) -> Result<Option<String>, NodeError> {
    let info = read_optional_text(plain, &[b"INFO", b"server"]).await?;
    Ok(info.and_then(|info| info_field(&info, "run_id").map(str::to_owned)))
}

/// Sends a command for which the user may lack the permission, and returns its reply as text.
/// Returns `None` after a permanent error, or if the reply is not text.
async fn read_optional_text(
    plain: &mut PlainConnection,
    command: &[&[u8]],
) -> Result<Option<String>, NodeError> {
    match plain.ask(command).await {
        Ok(Answer::Bytes(text)) => Ok(String::from_utf8(text).ok()),
        Err(error) if error.is_retryable() => Err(error),
        Ok(_) | Err(_) => Ok(None),
    }
}

/// Asks a sentinel in one round trip, since a new client waits only 400 ms for a distant one.
///
/// A new connection also subscribes to failover announcements. It does not in RESP2, where a
/// subscribed connection can ask no questions, and it ignores a permanent refusal. In both cases,
/// the periodic questions notice a failover instead.
async fn ask_for_primary(
    plain: &mut PlainConnection,
    name: &[u8],
    with_peers: bool,
    is_new_connection: bool,
) -> Result<Reply, NodeError> {
    let subscribes = is_new_connection && plain.has_resp3;
    let with_peers = with_peers || is_new_connection;
    let mut commands =
        if subscribes { Pipeline::subscribing_to(b"+switch-master") } else { Pipeline::default() };
    // Read the epoch first, so that it is never newer than the address.
    commands.push(&[b"SENTINEL", b"MASTER", name]);
    commands.push(&[b"SENTINEL", b"GET-MASTER-ADDR-BY-NAME", name]);
    if with_peers {
        commands.push(&[b"SENTINEL", b"SENTINELS", name]);
    }
    let mut replies = plain.ask_all(commands).await?.into_iter();
    let mut next = || match replies.next() {
        Some(reply) => reply.map_err(|error_text| plain.refusal(&error_text)),
        None => Err(NodeError::new(plain.name(), NodeErrorKind::Protocol)),
    };
    if subscribes
        && let Err(error) = next()
        && error.is_retryable()
    {
        return Err(error);
    }
    let master = next();
    let address = next();
    let report = read_primary(plain, name, master, address)?;
    let peers = with_peers.then(|| read_peers(next())).transpose()?;
    Ok(Reply::Primary { report, peers, is_new_connection })
}

fn read_primary(
    plain: &PlainConnection,
    name: &[u8],
    master: Result<Answer, NodeError>,
    address: Result<Answer, NodeError>,
) -> Result<PrimaryReport, NodeError> {
    if let Err(error) = &master
        && error.is_retryable()
    {
        return Err(error.clone());
    }
    let address = address?;
    let error = |kind| NodeError::new(plain.name(), kind);
    if address == Answer::Other {
        let error_text = format!(
            "it knows no master_name {}; `redis-cli SENTINEL MASTERS` lists its names",
            Shown::quoted(name)
        );
        let error = error(NodeErrorKind::WrongAddress).with_source(error_text);
        return Err(error.described_as("is a sentinel for other primaries"));
    }
    let master = master?;
    let opinion = Opinion::read(&master, &address).ok_or_else(|| error(NodeErrorKind::Protocol))?;
    Ok(match Monitored::read(&master) {
        Some(primary) if primary.address == opinion.primary => {
            let hearing = Hearing::read(clock::now(), &master);
            PrimaryReport { opinion, health: primary.health, run_id: primary.id, hearing }
        }
        // For a second after a failover, the sentinel that led it still describes the old primary
        // in `SENTINEL MASTER`. Those details do not apply to the new primary, so leave them out.
        _ => PrimaryReport { opinion, health: Health::Disconnected, run_id: None, hearing: None },
    })
}

fn read_peers(reply: Result<Answer, NodeError>) -> Result<Peers, NodeError> {
    match reply {
        Ok(reply) => Ok(Peers::Listed(Monitored::read_all(&reply))),
        Err(error) if error.kind() == NodeErrorKind::NoPermission => Ok(Peers::Hidden),
        Err(error) => Err(error),
    }
}

const LOGIN_ADVICE: &str = "it is a sentinel: give its login with ?sentinel_password_file=/path, \
                            and perhaps &sentinel_username=NAME, or as an option of the client";
