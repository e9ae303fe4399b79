//! The servers of a whole sale, which sync each write.

use tenure_testkit::{PATIENCE, Server, eventually};

use super::disk::Disk;
use super::network::Network;
use super::row::Storage;
use crate::Trouble;

#[derive(Debug)]
pub(super) struct SyncedServers {
    /// They end first, or they would try to reconnect.
    replicas: Option<Replicas>,
    pub(super) primary: Server,
    /// Of the primary alone.
    pub(super) disk: Disk,
}

impl SyncedServers {
    pub(super) fn start(storage: Storage) -> Result<Self, Trouble> {
        let disk = Disk::new(storage.fsync_time())?;
        // By default, a primary waits 5 s for further replicas before it sends its data.
        let primary = disk.server().args(["--repl-diskless-sync-delay", "0"]).start();
        let replicas = (storage.replicas() > 0).then(|| Replicas::start(&primary, storage));
        Ok(Self { replicas: replicas.transpose()?, primary, disk })
    }

    /// Calibrates the proxy between the primary and its replicas.
    pub(super) fn calibrate(&self) -> Result<(), Trouble> {
        self.replicas.iter().try_for_each(|replicas| replicas.network.calibrate())
    }
}

#[derive(Debug)]
struct Replicas {
    _servers: Vec<Server>,
    /// Not the clients' proxy, which would count acknowledgements as requests.
    network: Network,
    _disk: Disk,
}

impl Replicas {
    /// Returns when all acknowledge writes, and sync them.
    fn start(primary: &Server, storage: Storage) -> Result<Self, Trouble> {
        let network = Network::start(primary.port().ok_or("no port")?)?;
        let disk = Disk::new(storage.fsync_time())?;
        let replica = disk.server().args(["--replicaof", "127.0.0.1", &network.port().to_string()]);
        let count = storage.replicas();
        let servers: Vec<Server> = (0..count).map(|_| replica.clone().start()).collect();
        let mut connection = primary.raw();
        eventually(PATIENCE, "the replicas sync a write", || {
            connection.cmd(&["INCR", "probe"]);
            let synced = connection.cmd(&["WAITAOF", "0", &count.to_string(), "100"]);
            synced.array().last().is_some_and(|replicas| replicas.int() == i64::from(count))
        });
        Ok(Self { _servers: servers, network, _disk: disk })
    }
}
