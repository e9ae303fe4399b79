//! `cargo xtask readme`: runs each install command of the README, and holds a lock with the result.
//!
//! The builds are not optimized, and share `target/debug` with the tests, so SQLite and the
//! cryptography are not compiled again.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, thread};

use crate::command::{CommandFailure, cargo, root, run, run_quietly};
use crate::install::{InstallOptions, servers};
use crate::node;

/// Installs into `target/installed`. From a git URL, cargo and npm get the last commit, but reuse
/// the Rust code that was compiled from the working tree.
pub(crate) fn check(args: &[String]) -> Result<(), CommandFailure> {
    InstallOptions::parse(args)?;
    let server = servers::one()?;
    for line in install_commands(&without_address(README, env!("CARGO_PKG_REPOSITORY"))) {
        println!("{line}");
        let prefix = root().join("target/installed");
        // The result of an earlier command must not be found.
        drop(fs::remove_dir_all(&prefix));
        let holder = match line.split_whitespace().collect::<Vec<_>>().as_slice() {
            ["cargo", args @ ..] => cargo_install(args, &prefix)?,
            ["pip", args @ ..] => pip_install(args, &prefix)?,
            ["npm", args @ ..] => npm_install(args, &prefix)?,
            _ => return Err(CommandFailure::new(format!("`{line}` has no check yet"))),
        };
        hold_a_lock(holder, &server).map_err(|error| {
            CommandFailure::new(format!("the result of `{line}` fails to hold a lock: {error}"))
        })?;
        println!("the result of `{line}` has held and released a lock");
    }
    Ok(())
}

const README: &str = include_str!("../../README.md");

/// Puts the placeholder back, so that the commands install this clone instead of the public one.
fn without_address(markdown: &str, address: &str) -> String {
    if address.is_empty() { markdown.to_owned() } else { markdown.replace(address, "URL") }
}

/// The code, in blocks or inline, whose second word is `install`.
fn install_commands(markdown: &str) -> Vec<&str> {
    // A fence is an odd number of backticks too.
    let code = markdown.split('`').skip(1).step_by(2).flat_map(str::lines);
    let commands = code.filter_map(|line| line.split('#').next()).map(str::trim);
    commands.filter(|command| command.split_whitespace().nth(1) == Some("install")).collect()
}

/// Cancels the workspace's only optimization of a published crate.
const UNOPTIMIZED: &str = "--config=profile.dev.package.tenure-core.opt-level=0";

/// Installs the command, and returns a holder for [`hold_a_lock`].
fn cargo_install(args: &[&str], prefix: &Path) -> Result<Command, CommandFailure> {
    let url = format!("file://{}", root().display());
    let args: Vec<_> = args.iter().map(|&arg| if arg == "URL" { &url } else { arg }).collect();
    let mut install = cargo(&args);
    install.args(["--debug", UNOPTIMIZED, "--root"]).arg(prefix);
    // The result must not replace `target/debug/tenure`, which a test may be using.
    install.args(["--target-dir", "target/installing"]);
    install.env("CARGO_BUILD_BUILD_DIR", root().join("target"));
    run(&mut install)?;
    let mut holder = Command::new(prefix.join("bin/tenure"));
    holder.args(["run", "--wait", "60s", "demo", "--", "sh", "-c", "echo \"$TENURE_TOKEN\"; cat"]);
    Ok(holder)
}

/// Installs the Python package, and returns a holder for [`hold_a_lock`].
fn pip_install(args: &[&str], prefix: &Path) -> Result<Command, CommandFailure> {
    const HOLDER: &str = "\
import os, sys, tenure
with tenure.Client(os.environ['TENURE_SERVERS']).lock('demo').acquire(wait=60) as guard:
    print(guard.token, flush=True)
    sys.stdin.read()";
    run_quietly(Command::new("python3").args(["-m", "venv"]).arg(prefix))?;
    let mut pip = Command::new(prefix.join("bin/pip"));
    pip.env("MATURIN_PEP517_ARGS", format!("--profile dev {UNOPTIMIZED}"));
    run(pip.args(args).current_dir(root()))?;
    let mut holder = Command::new(prefix.join("bin/python"));
    holder.args(["-I", "-c", HOLDER]);
    Ok(holder)
}

/// Installs the Node.js package into a new application, and returns a holder for [`hold_a_lock`].
fn npm_install(args: &[&str], prefix: &Path) -> Result<Command, CommandFailure> {
    const HOLDER: &str = r#"
import { text } from "node:stream/consumers";
import { Client } from "tenure";
const lock = new Client(process.env.TENURE_SERVERS).lock("demo");
const guard = await lock.acquire({ wait: 60_000 });
console.log(guard.token);
await text(process.stdin);
await guard.release();"#;
    // Without a manifest, npm and Node.js would use the one in the root of the workspace.
    let manifest = prefix.join("package.json");
    let written = fs::create_dir_all(prefix).and_then(|()| fs::write(&manifest, "{}"));
    written.map_err(|error| CommandFailure::at(&manifest, &error))?;
    let url = format!("file://{}", root().display());
    let mut npm = Command::new("npm");
    npm.args(args.iter().map(|arg| arg.replace("URL", &url)));
    npm.args(["--prefer-offline", "--no-audit", "--no-fund"]);
    // Alone, the addon would share no build of the library, not even Python's: napi-rs turns on
    // other features of futures-util and syn.
    npm.env("TENURE_CARGO_ARGS", node::LIKE_THE_TESTS.join(" "));
    npm.env("TENURE_CARGO_WORKSPACE", root());
    run(npm.current_dir(prefix))?;
    let mut holder = Command::new("node");
    holder.args(["--input-type=module", "--eval", HOLDER]).current_dir(prefix);
    Ok(holder)
}

/// Checks a holder on a new server. The holder acquires `demo`, prints its lock token, and releases
/// the lock at the end of its input.
fn hold_a_lock(mut holder: Command, server: &Path) -> io::Result<()> {
    let server = Server::start(server)?;
    holder.env("TENURE_CONFIG", "");
    holder.env("TENURE_SERVERS", format!("redis://{}", server.address));
    let mut holder = holder.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut token = String::new();
    if let Some(output) = &mut holder.stdout {
        BufReader::new(output).read_line(&mut token)?;
    }
    let during = server.get("demo")?;
    // This closes the input first.
    let status = holder.wait()?;
    let after = server.get("demo")?;
    if status.success() && during.as_deref() == Some(token.trim_end()) && after.is_none() {
        return Ok(());
    }
    let seen =
        format!("{status}; it printed {token:?}; the key was {during:?}, and then {after:?}");
    Err(io::Error::other(seen))
}

/// A server that runs until it is dropped.
struct Server {
    process: Child,
    address: SocketAddr,
}

impl Server {
    fn start(program: &Path) -> io::Result<Self> {
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let mut command = Command::new(program);
        command.args(["--save", "", "--bind", "127.0.0.1", "--port", &address.port().to_string()]);
        let server = Self { process: command.stdout(Stdio::null()).spawn()?, address };
        let started = Instant::now();
        while let Err(error) = TcpStream::connect(server.address) {
            if started.elapsed() > Duration::from_secs(60) {
                return Err(io::Error::other(format!("the server has not started: {error}")));
            }
            thread::sleep(Duration::from_millis(10));
        }
        Ok(server)
    }

    fn get(&self, key: &str) -> io::Result<Option<String>> {
        let mut stream = TcpStream::connect(self.address)?;
        write!(stream, "GET {key}\r\n")?;
        let mut lines = BufReader::new(stream).lines();
        match lines.next().transpose()?.as_deref() {
            Some("$-1") => Ok(None),
            Some(length) if length.starts_with('$') => lines.next().transpose(),
            other => Err(io::Error::other(format!("the server answers GET with {other:?}"))),
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

#[cfg(test)]
mod tests {
    use super::{README, install_commands, without_address};

    #[test]
    fn commands_are_found_in_blocks_and_inline_but_not_in_prose() {
        let text = "```sh\n# install it\ncargo install a # b\n```\nTo install, `pip install c`.";
        assert_eq!(install_commands(text), ["cargo install a", "pip install c"]);
    }

    #[test]
    fn no_command_installs_from_the_public_repository() {
        let readme = without_address(README, env!("CARGO_PKG_REPOSITORY"));
        let commands = install_commands(&readme);
        assert!(commands.iter().any(|command| command.contains("URL")), "{commands:?}");
        assert!(commands.iter().all(|command| !command.contains("://")), "{commands:?}");
    }

    #[test]
    fn both_readmes_have_the_same_commands() {
        let commands = install_commands(README);
        assert_eq!(commands.len(), 4, "from a clone, from git, Python, Node.js: {commands:?}");
        assert_eq!(install_commands(include_str!("../../README.zh-CN.md")), commands);
    }
}
