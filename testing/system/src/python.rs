//! `python`: tests the installed Python package, with the shared scenarios and then with pytest.

use std::env;
use std::path::{self, Path, PathBuf};
use std::process::Command;

use tenure_testkit::{
    Authority, Server, ServerKind, Setup, SqlKind, SqlServer, Twemproxy, workspace_dir,
};

use crate::scenarios::{self, Cast, smallest};
use crate::{OwnClient, Trouble, releases};

/// Reads `[scenarios [FILTER] | frozen | pytest] [-- ARGUMENTS OF PYTEST]`. Returns whether all
/// passed.
///
/// # Errors
/// For other arguments, and if there is no interpreter with the package.
pub fn run(words: &[String]) -> Result<bool, Trouble> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let mut parts = words.splitn(2, |word| *word == "--");
    let ours = parts.next().unwrap_or_default();
    let of_pytest = parts.next().unwrap_or_default();
    match ours {
        [] => {
            let python = interpreter()?;
            let have_scenarios_passed = run_scenarios(&python, "")?;
            let have_frozen_passed = releases::run_frozen_python(&python)?;
            let has_pytest_passed = pytest(&python, of_pytest)?;
            Ok(have_scenarios_passed && have_frozen_passed && has_pytest_passed)
        }
        ["scenarios"] => run_scenarios(&interpreter()?, ""),
        ["scenarios", filter] => run_scenarios(&interpreter()?, filter),
        ["frozen"] => releases::run_frozen_python(&interpreter()?),
        ["pytest"] => pytest(&interpreter()?, of_pytest),
        _ => Err(USAGE.into()),
    }
}

/// The package runs the library's engine, whose own tests cover the other setups.
fn run_scenarios(python: &Path, filter: &str) -> Result<bool, Trouble> {
    let clients = &[OwnClient::Rust, OwnClient::Python, OwnClient::Asyncio];
    let python = python.to_owned();
    let cast = Cast { tested: clients, at_hand: clients, setups: &[Setup::Server], python };
    scenarios::run(&cast, filter)
}

/// The interpreter that `TENURE_PYTHON` names, or else the one that `cargo xtask python` sets up.
pub(crate) fn interpreter_path() -> PathBuf {
    let installed = || workspace_dir().join("target/python/bin/python");
    env::var_os("TENURE_PYTHON").map_or_else(installed, PathBuf::from)
}

/// The full path of the interpreter, if it can import the package.
pub(crate) fn interpreter() -> Result<PathBuf, Trouble> {
    // Not canonical: the interpreter of a virtual environment is a link.
    let python = path::absolute(interpreter_path())?;
    let shown = python.display();
    let status = Command::new(&python).args(["-c", "import tenure.asyncio"]).status();
    if !status.map_err(|e| format!("cannot run {shown}: {e}; {ADVICE}"))?.success() {
        return Err(format!("{shown} cannot import the package; {ADVICE}").into());
    }
    Ok(python)
}

/// Runs the package's own tests, with servers of every setup in the environment.
fn pytest(python: &Path, arguments: &[&str]) -> Result<bool, Trouble> {
    let [plain, cluster, sentinels, quorum] =
        [Setup::Server, Setup::Cluster, Setup::Sentinel, Setup::Quorum(3)]
            .map(|setup| smallest(setup).kind(ServerKind::any()).start());
    let server = || Server::builder(ServerKind::any()).tcp();
    let guarded = server().password(PASSWORD).start();
    let authority = Authority::new();
    let secure = server().tls(&authority.sign(&["127.0.0.1", "localhost"])).start();
    let tls_port = secure.tls_port().ok_or("no port for TLS")?;
    let ca = authority.ca();
    let [postgres, mariadb] = [SqlKind::Postgres, SqlKind::MariaDb].map(SqlServer::start);
    let shards = [(); 2].map(|()| Server::builder(ServerKind::any()).start());
    let twemproxy = Twemproxy::before_all(&shards).ok_or("install Debian's package nutcracker")?;

    let mut pytest = Command::new(python);
    // In the package's directory, `-m` would import the sources instead of what is installed.
    pytest.current_dir(workspace_dir());
    pytest.args(["-m", "pytest", "bindings/python/tests"]).args(arguments);
    pytest.envs([
        ("TENURE_TEST_URL", plain.url()),
        ("TENURE_TEST_PASSWORD_URL", guarded.url().replace("://", &format!("://:{PASSWORD}@"))),
        ("TENURE_TEST_CLUSTER_URL", cluster.url()),
        ("TENURE_TEST_SENTINEL_URL", sentinels.url()),
        ("TENURE_TEST_QUORUM_URL", quorum.url()),
        ("TENURE_TEST_TLS_URL", format!("rediss://127.0.0.1:{tls_port}?ca={}", ca.display())),
        ("TENURE_TEST_TWEMPROXY_URL", twemproxy.url()),
        ("TENURE_TEST_POSTGRES_URL", postgres.url()),
        ("TENURE_TEST_MYSQL_URL", mariadb.url()),
    ]);
    Ok(pytest.status()?.success())
}

const USAGE: &str = "usage: python [scenarios [FILTER] | frozen | pytest] [-- ARGUMENTS OF PYTEST]";

const ADVICE: &str = "install the package with `cargo xtask python`, or check TENURE_PYTHON";

/// The tests look for it in messages.
const PASSWORD: &str = "sesame";
