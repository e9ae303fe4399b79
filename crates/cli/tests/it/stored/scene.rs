//! A fixture, restored to the servers or the store at which today's command runs.

use std::thread;

use serde_json::Value;
use tenure_testkit::{Clock, Fixture, Ran, Server, ServerKind, Tenure, cli};

/// Where a fixture is restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Server(ServerKind),
    Quorum,
    /// The store, in the boot in which the release has written it.
    #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
    Store,
    #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
    StoreAfterReboot,
}

impl Place {
    pub(super) fn servers() -> Vec<Self> {
        ServerKind::ALL.map(Self::Server).into()
    }

    /// The places that have queues and shares.
    pub(super) fn with_queues() -> Vec<Self> {
        let store = [
            #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
            Self::Store,
        ];
        Self::servers().into_iter().chain(store).collect()
    }

    /// The places at which the release's holders still have their leases.
    pub(super) fn all() -> Vec<Self> {
        [Self::with_queues(), vec![Self::Quorum]].concat()
    }
}

/// Runs a test for each fixture that covers the part, at each of the places. Each case runs in a
/// thread that is named after it, so that a failure says which one it is.
pub(super) fn in_each_scene(part: &str, places: &[Place], test: impl Fn(&Scene) + Sync) {
    for fixture in Fixture::all_with(part) {
        for &place in places {
            thread::scope(|scope| {
                let case = thread::Builder::new().name(format!("{} {place:?}", fixture.release()));
                case.spawn_scoped(scope, || test(&Scene::new(&fixture, place))).unwrap();
            });
        }
    }
}

pub(super) struct Scene {
    pub(super) fixture: Fixture,
    pub(super) address: String,
    /// The wall clock of the servers and of the command.
    pub(super) clock: Clock,
    /// Empty at a store.
    pub(super) servers: Vec<Server>,
    /// The directory of a store, which is empty elsewhere.
    #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
    pub(super) directory: tenure_testkit::TempDir,
    /// The member of `facts.json` that has the grants of this place.
    grants: &'static str,
}

impl Scene {
    pub(super) fn new(fixture: &Fixture, place: Place) -> Self {
        let mut scene = Self {
            fixture: fixture.clone(),
            address: String::new(),
            clock: fixture.clock(),
            servers: Vec::new(),
            #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
            directory: tenure_testkit::TempDir::new(),
            grants: "store",
        };
        match place {
            Place::Server(kind) => {
                scene.grants = "server";
                scene.add_server(kind, "server.jsonl");
            }
            Place::Quorum => scene.restore_quorum(),
            #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
            Place::Store | Place::StoreAfterReboot => {
                let is_same_boot = place == Place::Store;
                let file = super::store_files::restore(fixture, &scene.directory, is_same_boot);
                scene.address = format!("file://{}", file.display());
            }
        }
        scene
    }

    fn add_server(&mut self, kind: ServerKind, file: &str) {
        let server = Server::builder(kind).clock(self.clock.clone()).start();
        self.fixture.restore(file, &server);
        self.servers.push(server);
        self.address = self.servers.iter().map(Server::url).collect::<Vec<_>>().join(",");
    }

    fn restore_quorum(&mut self) {
        self.grants = "quorum";
        for kind in ServerKind::ALL {
            self.add_server(kind, "quorum.jsonl");
        }
        if self.fixture.has("markers") {
            self.servers.iter().for_each(claim_marker);
        } else {
            // This is the upgrade step for a quorum without markers.
            self.run("init", &[]).code(0);
        }
    }

    /// Today's command. Spaces separate the words of `line`, but not those of `more`.
    pub(super) fn command(&self, line: &str, more: &[&str]) -> Tenure {
        cli::at(&self.address, line).args(more).clock(&self.clock)
    }

    pub(super) fn run(&self, line: &str, more: &[&str]) -> Ran {
        self.command(line, more).run()
    }

    #[track_caller]
    pub(super) fn status(&self, key: &str) -> Value {
        let ran = self.run("status --json", &[key]);
        assert!(matches!(ran.code, Some(0 | 1)), "the state is unknown: {ran}");
        ran.json()
    }

    /// What the release's `acquire --json` has printed for its last grant of a key.
    pub(super) fn grant(&self, key: &str) -> &Value {
        self.fixture.fact(&format!("/{}/{key}", self.grants))
    }

    pub(super) fn token(&self, key: &str) -> &str {
        self.grant(key)["token"].as_str().unwrap()
    }

    pub(super) fn fencing_token(&self, key: &str) -> u64 {
        self.grant(key)["fence"].as_u64().unwrap()
    }

    /// Releases the release's last grant of a key, by its lock token.
    #[track_caller]
    pub(super) fn release(&self, key: &str) {
        self.run("release --token", &[self.token(key), key]).code(0);
    }

    /// Takes a lock without waiting, and returns the fencing token.
    #[track_caller]
    pub(super) fn acquire(&self, key: &str) -> u64 {
        self.run("acquire -n --ttl 20s --json", &[key]).code(0).json()["fence"].as_u64().unwrap()
    }
}

/// Writes the server's own IDs into a restored marker, as if the release had written it there.
pub(super) fn claim_marker(server: &Server) {
    let marker = server.cmd(&["GET", "tenure:marker"]);
    let mut words: Vec<_> = marker.text().unwrap().split(' ').map(str::to_owned).collect();
    words[1] = info_field(server, "master_replid");
    words[6] = info_field(server, "run_id");
    assert!(server.cmd(&["SET", "tenure:marker", &words.join(" ")]).is_ok());
}

pub(super) fn info_field(server: &Server, name: &str) -> String {
    let info = server.cmd(&["INFO"]);
    let mut fields = info.text().unwrap().lines().filter_map(|line| line.split_once(':'));
    fields.find(|(field, _)| *field == name).unwrap().1.to_owned()
}

/// Expects that an object has all members of `expected`, with the same values.
#[track_caller]
pub(super) fn assert_members(object: &Value, expected: &Value) {
    for (name, value) in expected.as_object().unwrap() {
        assert_eq!(&object[name], value, "{name} in {object}");
    }
}

/// Expects the TTL of a lease that the release took for an hour. The leases of a store run on the
/// host's uptime, which does not stand still.
#[track_caller]
pub(super) fn assert_an_hour_is_left(object: &Value) {
    let left_ms = object["ttl_ms"].as_u64().unwrap_or_default();
    assert!((3_000_000..=3_600_000).contains(&left_ms), "{object}");
}
