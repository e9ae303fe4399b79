//! The server versions for the tests, and where to find their programs.

use std::env;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{LazyLock, OnceLock};

/// A server program of one version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ServerKind {
    /// Redis 7.0, as in Debian 12.
    Redis70,
    /// Redis 8.8.
    Redis88,
    /// Valkey 9.1.
    Valkey91,
}

impl ServerKind {
    /// All versions.
    pub const ALL: [Self; 3] = [Self::Redis70, Self::Redis88, Self::Valkey91];

    /// The one server that this host has, for tests that work with any.
    ///
    /// That is the program in `TENURE_TEST_SERVER`, which `cargo xtask test` sets. It may have any
    /// version from 7 on, and stands for the kind that is closest to it. Without the variable, it
    /// is the first kind that is installed.
    #[must_use]
    pub fn any() -> Self {
        static ANY: LazyLock<ServerKind> = LazyLock::new(|| match env::var_os(ONE_SERVER) {
            Some(program) => ServerKind::closest_to(Path::new(&program)),
            None => {
                let installed = ServerKind::ALL.into_iter().find(|kind| kind.binary().is_ok());
                // Starting it then says what to install.
                installed.unwrap_or(ServerKind::Redis70)
            }
        });
        *ANY
    }

    fn closest_to(program: &Path) -> Self {
        if reports(program, "Redis server v=7.") {
            Self::Redis70
        } else if reports(program, "Redis server") {
            Self::Redis88
        } else {
            Self::Valkey91
        }
    }

    /// The name in directories and messages, such as `redis-8.8`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Redis70 => "redis-7.0",
            Self::Redis88 => "redis-8.8",
            Self::Valkey91 => "valkey-9.1",
        }
    }

    /// Finds the program: by its environment variable, then in `target/servers`, then in `PATH`.
    ///
    /// # Errors
    /// [`Missing`], whose text says what to install.
    pub fn binary(self) -> Result<PathBuf, Missing> {
        // Remembers the result, since checking a program's version starts a process.
        static FOUND: [OnceLock<PathBuf>; 3] = [const { OnceLock::new() }; 3];
        let slot = FOUND.get(self as usize).expect("a slot for each kind");
        if let Some(path) = slot.get() {
            return Ok(path.clone());
        }
        let path = self.find().ok_or(Missing { kind: self })?;
        Ok(slot.get_or_init(|| path).clone())
    }

    /// The directory in `target/servers` where `cargo xtask rust --install` puts the
    /// program, in `bin`, and its libraries.
    #[must_use]
    pub fn install_dir(self) -> PathBuf {
        servers_dir().join(self.name())
    }

    /// The environment variable that names the program.
    #[must_use]
    pub fn variable(self) -> &'static str {
        match self {
            Self::Redis70 => "TENURE_TEST_REDIS_7_0",
            Self::Redis88 => "TENURE_TEST_REDIS_8_8",
            Self::Valkey91 => "TENURE_TEST_VALKEY_9_1",
        }
    }

    /// The file name of the program.
    #[must_use]
    pub fn program(self) -> &'static str {
        match self {
            Self::Redis70 | Self::Redis88 => "redis-server",
            Self::Valkey91 => "valkey-server",
        }
    }

    /// Whether the environment variable names a Redis 6, which always permits `DEBUG`, and has no
    /// option for it.
    #[cfg(unix)]
    pub(crate) fn is_redis_6(self) -> bool {
        env::var_os(self.variable()).is_some_and(|named| reports(Path::new(&named), " v=6."))
    }

    fn find(self) -> Option<PathBuf> {
        if let Some(program) = env::var_os(ONE_SERVER)
            && self == Self::any()
        {
            return Some(program.into());
        }
        if let Some(named) = env::var_os(self.variable()).map(PathBuf::from) {
            // A wrong path must fail, and not fall back to another program.
            return named.is_file().then_some(named);
        }
        let installed = self.install_dir().join("bin").join(self.program());
        if installed.is_file() {
            return Some(installed);
        }
        env::split_paths(&env::var_os("PATH")?)
            .map(|dir| dir.join(self.program()))
            .find(|path| path.is_file() && self.is_version_of(path))
    }

    fn is_version_of(self, program: &Path) -> bool {
        let wanted = match self {
            Self::Redis70 => " v=7.",
            Self::Redis88 => " v=8.8.",
            Self::Valkey91 => " v=9.1.",
        };
        reports(program, wanted)
    }
}

/// The variable that names the program of [`ServerKind::any`].
const ONE_SERVER: &str = "TENURE_TEST_SERVER";

/// Whether a server program reports this version.
fn reports(program: &Path, version: &str) -> bool {
    let out = Command::new(program).arg("--version").output();
    out.is_ok_and(|out| String::from_utf8_lossy(&out.stdout).contains(version))
}

impl fmt::Display for ServerKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A server program is not installed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Missing {
    /// The missing version.
    pub kind: ServerKind,
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = self.kind;
        if let Some(named) = env::var_os(kind.variable()) {
            return write!(f, "{} names {named:?}, which is no file", kind.variable());
        }
        let package = match kind {
            ServerKind::Redis70 => "the Debian 12 package redis-server",
            ServerKind::Redis88 => "the conda-forge package redis-server 8.8",
            ServerKind::Valkey91 => "the conda-forge package valkey-server 9.1",
        };
        write!(
            f,
            "the tests need {kind} ({package}): run `cargo xtask rust --install`, or name a \
             {} in {}",
            kind.program(),
            kind.variable(),
        )
    }
}

impl std::error::Error for Missing {}

/// The directory `target/servers` of this workspace, even if `CARGO_TARGET_DIR` is set, so that it
/// outlives builds.
#[must_use]
pub fn servers_dir() -> PathBuf {
    workspace_dir().join("target").join("servers")
}

/// The root of this workspace.
#[must_use]
pub fn workspace_dir() -> &'static Path {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent();
    crates.and_then(Path::parent).expect("the testkit lives in testing/testkit")
}
