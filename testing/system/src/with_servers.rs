//! `with-servers`: runs the own tests of another language, with servers in their environment.

use std::process::Command;
use std::time::Duration;

use tenure_testkit::{Authority, Server, ServerKind, Setup, SqlKind, SqlServer, Twemproxy};

use crate::go::Services;
use crate::releases::frozen_server;
use crate::scenarios::smallest;
use crate::{Trouble, ports};

/// Reads `[OPTION] -- PROGRAM [ARGUMENT…]`. Returns whether the program has succeeded.
///
/// Without an option, the program gets servers of every setup, PostgreSQL and MariaDB.
/// * `--open-quorum` also opens the quorum.
/// * `--twemproxy` adds twemproxy.
/// * `--frozen-clock` gives the databases, a server whose clock stands still, and an open quorum.
/// * `--only-services` gives nothing but the emulated services.
///
/// # Errors
/// For other arguments, and if a server or the program cannot start.
pub fn run(args: &[String]) -> Result<bool, Trouble> {
    let dashes = args.iter().position(|arg| arg == "--").ok_or(USAGE)?;
    let (options, [_, program, arguments @ ..]) = args.split_at(dashes) else {
        return Err(USAGE.into());
    };
    let mut tests = Command::new(program);
    tests.args(arguments);
    match options {
        [] => with_every_setup(&mut tests, false),
        [option] if option == "--open-quorum" => with_every_setup(&mut tests, true),
        [option] if option == "--twemproxy" => {
            let shards = [(); 2].map(|()| Server::builder(ServerKind::any()).start());
            let twemproxy =
                Twemproxy::with_hash_tags(&shards).ok_or("install Debian's package nutcracker")?;
            with_every_setup(tests.env("TENURE_TEST_TWEMPROXY_URL", twemproxy.url()), false)
        }
        [option] if option == "--only-services" => {
            let services = Services::start();
            passes(tests.env("TENURE_TEST_SERVICES", services.listed()))
        }
        [option] if option == "--frozen-clock" => {
            let _databases = start_databases(&mut tests);
            let server = frozen_server(ServerKind::any());
            let quorum = smallest(Setup::Quorum(3)).kind(ServerKind::any()).start();
            tenure::blocking::Client::connect(&quorum.url())?.open_new(MAX_TTL)?;
            tests.env("TENURE_TEST_QUORUM_URL", quorum.url());
            passes(tests.env("TENURE_TEST_URL", server.url()))
        }
        _ => Err(USAGE.into()),
    }
}

/// Starts PostgreSQL and MariaDB, and names them to the tests. They run until they are dropped.
fn start_databases(tests: &mut Command) -> [SqlServer; 2] {
    let [postgres, mariadb] = [SqlKind::Postgres, SqlKind::MariaDb].map(SqlServer::start);
    tests.env("TENURE_TEST_POSTGRES_URL", postgres.url());
    tests.env("TENURE_TEST_MYSQL_URL", mariadb.url());
    [postgres, mariadb]
}

fn with_every_setup(tests: &mut Command, opens_quorum: bool) -> Result<bool, Trouble> {
    let _databases = start_databases(tests);
    let [plain, cluster, sentinels, quorum] =
        [Setup::Server, Setup::Cluster, Setup::Sentinel, Setup::Quorum(3)]
            .map(|setup| smallest(setup).kind(ServerKind::any()).start());
    if opens_quorum {
        tenure::blocking::Client::connect(&quorum.url())?.open_new(MAX_TTL)?;
    }
    let server = || Server::builder(ServerKind::any()).tcp();
    let guarded = server().password(PASSWORD).start();
    let evicting = server().args(EVICTS).start();
    overfill(&evicting);
    let authority = Authority::new();
    let certificate = authority.sign(&["127.0.0.1", "localhost"]);
    let secure = server().tls(&certificate).start();
    let tls_port = secure.tls_port().ok_or("no port for TLS")?;
    let ca = authority.ca();
    let mutual = server().tls(&certificate).args(["--tls-auth-clients", "yes"]).start();
    let mutual_url = format!(
        "rediss://127.0.0.1:{}?ca={}&cert={}&key={}",
        mutual.tls_port().ok_or("no port for TLS")?,
        ca.display(),
        certificate.cert.display(),
        certificate.key.display(),
    );

    tests.envs([
        ("TENURE_TEST_URL", plain.url()),
        ("TENURE_TEST_PASSWORD_URL", guarded.url().replace("://", &format!("://:{PASSWORD}@"))),
        ("TENURE_TEST_EVICTING_URL", evicting.url()),
        ("TENURE_TEST_CLUSTER_URL", cluster.url()),
        ("TENURE_TEST_SENTINEL_URL", sentinels.url()),
        ("TENURE_TEST_QUORUM_URL", quorum.url()),
        ("TENURE_TEST_TLS_URL", format!("rediss://127.0.0.1:{tls_port}?ca={}", ca.display())),
        ("TENURE_TEST_MUTUAL_TLS_URL", mutual_url),
        // go-redis takes hosts and ports.
        ("TENURE_TEST_ADDR", addresses(plain.servers())),
    ]);
    passes(tests)
}

/// The settings of a small cache.
const EVICTS: [&str; 4] = ["--maxmemory", "8mb", "--maxmemory-policy", "allkeys-lru"];

/// Writes more than [`EVICTS`] permits, so that the server is full and has evicted keys.
fn overfill(server: &Server) {
    let page = "x".repeat(20_000);
    let mut raw = server.raw();
    for number in 0..600 {
        drop(raw.cmd(&["SET", &format!("page:{number}"), &page]));
    }
}

fn passes(tests: &mut Command) -> Result<bool, Trouble> {
    let status = tests.status();
    let program = tests.get_program().display();
    Ok(status.map_err(|error| format!("cannot run {program}: {error}"))?.success())
}

/// As `HOST:PORT,HOST:PORT`.
pub(crate) fn addresses(servers: &[Server]) -> String {
    let all: Vec<String> = ports(servers).iter().map(|port| format!("127.0.0.1:{port}")).collect();
    all.join(",")
}

/// The longest TTL of a test on the quorum.
const MAX_TTL: Duration = Duration::from_secs(60);

const USAGE: &str = "usage: with-servers [--open-quorum | --twemproxy | --frozen-clock | \
    --only-services] -- PROGRAM [ARGUMENT…]";

/// The tests look for it in messages.
const PASSWORD: &str = "sesame";
