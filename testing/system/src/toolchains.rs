//! Builds and starts the programs of `testing/drivers/`.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use tenure_testkit::workspace_dir;

use crate::Trouble;

/// The language of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Toolchain {
    Go,
    Java,
    Node,
    Python,
    Rust,
}

impl Toolchain {
    pub(crate) const ALL: [Self; 5] = [Self::Go, Self::Java, Self::Node, Self::Python, Self::Rust];

    /// The command that builds the program in its directory, with the versions of its lock file.
    fn build_command(self) -> &'static str {
        match self {
            Self::Go => {
                "go build -tags nogozero -o ../../../target/interop/go . && \
                 go build -o ../../../target/interop/go-zero ."
            }
            Self::Java => "mvn --quiet --batch-mode compile dependency:copy-dependencies",
            Self::Node => "npm ci --no-audit --no-fund",
            Self::Python => {
                "python3 -m venv ../../../target/interop/python && \
                 ../../../target/interop/python/bin/pip install --quiet --require-hashes \
                 --requirement requirements.txt"
            }
            Self::Rust => {
                "cargo build --release --locked --target-dir ../../../target/interop/rust"
            }
        }
    }

    /// The command that starts the program in the root of the repository.
    pub(crate) fn start_command(self) -> &'static str {
        match self {
            Self::Go => "target/interop/go",
            Self::Java => {
                "java -cp 'target/interop/java/classes:target/interop/java/dependency/*' Main"
            }
            Self::Node => "node testing/drivers/node/main.js",
            Self::Python => "target/interop/python/bin/python testing/drivers/python/main.py",
            Self::Rust => "target/interop/rust/release/tenure-interop-peers",
        }
    }

    /// The version of a package, as the program's files pin it.
    pub(crate) fn version(self, package: &str) -> Result<String, Trouble> {
        let (file, before) = match self {
            Self::Go => ("go/go.mod", format!("\t{package} v")),
            Self::Java => ("java/pom.xml", format!(">{package}</artifactId>\n      <version>")),
            Self::Node => ("node/package.json", format!("\"{package}\": \"")),
            Self::Python => ("python/requirements.txt", format!("\n{package}==")),
            Self::Rust => ("rust/Cargo.lock", format!("name = \"{package}\"\nversion = \"")),
        };
        let text = fs::read_to_string(workspace_dir().join("testing/drivers").join(file))?;
        let (_, after) = text.split_once(&before).ok_or_else(|| format!("{file}: no {package}"))?;
        let is_in_version = |c: char| c.is_alphanumeric() || ".-+".contains(c);
        Ok(after.chars().take_while(|c| is_in_version(*c)).collect())
    }

    pub(crate) fn build(self) -> Result<(), Trouble> {
        let line = self.build_command();
        let dir = format!("testing/drivers/{self:?}").to_lowercase();
        let built = Command::new("sh")
            .args(["-c", line])
            .current_dir(workspace_dir().join(dir))
            .output()?;
        match built.status.code() {
            Some(0) => Ok(()),
            Some(NOT_FOUND) => {
                let tool = line.split(' ').next().unwrap_or(line);
                Err(format!("{tool} is not installed").into())
            }
            _ => {
                let output = [built.stdout, built.stderr].concat();
                Err(format!("`{line}` failed:\n{}", String::from_utf8_lossy(&output)).into())
            }
        }
    }
}

/// Runs a command line in the root of the repository. It takes further arguments.
pub(crate) fn program(line: &str) -> Command {
    let mut program = Command::new("sh");
    program.args(["-c", &format!("exec {line} \"$@\""), "sh"]).current_dir(workspace_dir());
    program
}

/// The interpreter that has the Python peers, once they are built.
#[must_use]
pub fn python_of_peers() -> PathBuf {
    workspace_dir().join("target/interop/python/bin/python")
}

/// Installs tenure's Python package for [`python_of_peers`]: the wheel that `TENURE_WHEEL` names,
/// or else an optimized build of the sources.
///
/// # Errors
/// If pip fails.
pub fn install_python_package() -> Result<(), Trouble> {
    let package = match env::var_os(WHEEL) {
        Some(wheel) => PathBuf::from(wheel),
        None => {
            println!("building the Python package takes minutes; {WHEEL} can name a ready wheel");
            workspace_dir().join("bindings/python")
        }
    };
    let mut pip = Command::new(python_of_peers());
    pip.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps"]);
    // Every build has the same version.
    pip.arg("--force-reinstall").arg(package);
    let status = pip.status().map_err(|e| format!("cannot run {pip:?}: {e}"))?;
    if !status.success() {
        return Err(format!("{pip:?} ended with {status}").into());
    }
    Ok(())
}

/// Builds the program of tenure's Go client, without cgo. It links none of the other libraries.
///
/// # Errors
/// If Go is not installed, or the build fails.
pub fn build_go_program() -> Result<(), Trouble> {
    build_go_package("./ours", &go_program())
}

pub(crate) fn build_go_seller() -> Result<(), Trouble> {
    build_go_package("./seller", &go_seller())
}

/// Has the flags of the module's own tests, whose compiled packages it shares.
pub(crate) fn build_go_race_program() -> Result<(), Trouble> {
    let mut go = Command::new("go");
    go.args(["build", "-race", "-gcflags=all=-dwarf=false", "-o"]);
    run_go(go.arg(go_race_program()).arg("./ours"))
}

fn build_go_package(package: &str, program: &Path) -> Result<(), Trouble> {
    let mut go = Command::new("go");
    run_go(go.env("CGO_ENABLED", "0").args(["build", "-o"]).arg(program).arg(package))
}

fn run_go(go: &mut Command) -> Result<(), Trouble> {
    go.current_dir(workspace_dir().join("testing/drivers/go"));
    let status = go.status().map_err(|e| format!("cannot run {go:?}: {e}; install Go"))?;
    if !status.success() {
        return Err(format!("{go:?} ended with {status}").into());
    }
    Ok(())
}

pub(crate) fn go_program() -> PathBuf {
    workspace_dir().join("target/interop/tenure-go")
}

/// The same with the race detector.
pub(crate) fn go_race_program() -> PathBuf {
    workspace_dir().join("target/interop/tenure-go-race")
}

pub(crate) fn go_seller() -> PathBuf {
    workspace_dir().join("target/interop/seller-go")
}

/// Makes an optimized build of tenure's Node.js package, unless `TENURE_NODE_PACKAGE` names the
/// directory of one.
///
/// # Errors
/// If npm fails, or Node.js cannot load the package.
pub fn build_node_package() -> Result<(), Trouble> {
    if env::var_os(NODE_PACKAGE).is_none() {
        println!("building the Node.js package takes minutes; {NODE_PACKAGE} can name a ready one");
        for arguments in [["ci", "--ignore-scripts"], ["run", "build"]] {
            let mut npm = Command::new("npm");
            npm.current_dir(node_sources()).args(arguments);
            let status = npm.status().map_err(|e| format!("cannot run {npm:?}: {e}"))?;
            if !status.success() {
                return Err(format!("{npm:?} ended with {status}").into());
            }
        }
    }
    ensure_node_package()
}

/// Fails unless Node.js can load the package and its addon.
pub(crate) fn ensure_node_package() -> Result<(), Trouble> {
    let mut node = node_program("ours.js");
    node.args(["tenure-node", "memory://", "1000"]).stdin(Stdio::null());
    let status = node.status().map_err(|e| format!("cannot run node: {e}; install Node.js"))?;
    if !status.success() {
        let advice = format!("install it with `cargo xtask install:node`, or check {NODE_PACKAGE}");
        return Err(format!("Node.js cannot load the package; {advice}").into());
    }
    Ok(())
}

/// The command that starts a file of `testing/drivers/node`.
pub(crate) fn node_program(file: &str) -> Command {
    let mut node = Command::new("node");
    node.arg(workspace_dir().join("testing/drivers/node").join(file));
    node
}

fn node_sources() -> PathBuf {
    workspace_dir().join("bindings/node")
}

pub(crate) fn build_sqlx_seller() -> Result<(), Trouble> {
    let mut cargo = Command::new("cargo");
    cargo.current_dir(workspace_dir());
    cargo.args(["build", "--locked", "--manifest-path", "testing/drivers/seller/Cargo.toml"]);
    cargo.args(["--target-dir", "target/interop/seller"]);
    let status = cargo.status().map_err(|e| format!("cannot run {cargo:?}: {e}"))?;
    if !status.success() {
        return Err(format!("{cargo:?} ended with {status}").into());
    }
    Ok(())
}

pub(crate) fn sqlx_seller() -> PathBuf {
    workspace_dir().join("target/interop/seller/debug/tenure-seller")
}

const WHEEL: &str = "TENURE_WHEEL";

const NODE_PACKAGE: &str = "TENURE_NODE_PACKAGE";

/// The status of a shell that did not find a command.
const NOT_FOUND: i32 = 127;
