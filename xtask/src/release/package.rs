//! What a release asks of each registry. All requests go through the registries' own clients.

use super::Run;
use crate::command::CommandFailure;

pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A package, by its registry and its name there.
#[derive(Clone, Copy, Debug)]
pub(super) enum Package<'a> {
    Node(&'a str),
    Python(&'a str),
    Rust(&'a str),
}

impl<'a> Package<'a> {
    /// Takes the name of the package's environment in the workflow, such as `rust-tenure-core`.
    pub(super) fn parse(environment: &'a str) -> Option<Self> {
        match environment.split_once('-')? {
            ("node", name) => Some(Self::Node(name)),
            ("python", name) => Some(Self::Python(name)),
            ("rust", name) => Some(Self::Rust(name)),
            _ => None,
        }
    }

    /// Whether the registry has this version. A registry that does not answer is an error.
    pub(super) fn is_published(self, run: Run<'_>) -> Result<bool, CommandFailure> {
        match self {
            Self::Node(name) => {
                // This fails for a package that does not exist, which cannot have a publisher.
                let versions = run(&format!("npm view {name} versions --json"))?;
                Ok(versions.contains(&format!("\"{VERSION}\"")))
            }
            Self::Python(name) => is_on_pypi(name, run),
            // Without the registry's name, cargo would answer with the workspace's own crate.
            Self::Rust(name) => {
                match run(&format!("cargo info --registry crates-io {name}@{VERSION}")) {
                    Ok(_) => Ok(true),
                    Err(failure) if failure.to_string().contains("could not find `") => Ok(false),
                    Err(failure) => Err(failure),
                }
            }
        }
    }

    /// Fails unless the registry gives this job a token. Uploads nothing.
    pub(super) fn log_in(self, run: Run<'_>) -> Result<(), CommandFailure> {
        match self {
            Self::Node(name) => {
                // A dry run succeeds without a token too, so only its log tells.
                let log = run(&format!("{} --dry-run --loglevel=verbose", npm_publish(name)))?;
                if log.contains("oidc Successfully retrieved and set token") {
                    return Ok(());
                }
                Err(CommandFailure::new(format!(
                    "{log}\nnpm has no trusted publisher for this job"
                )))
            }
            Self::Python(name) => {
                // Of PyPI's clients, only uv has a dry run that asks for the token.
                let wheels = format!("target/dist/{}-{VERSION}-*.whl", name.replace('-', "_"));
                let options = "--dry-run --no-attestations --trusted-publishing=always";
                run(&format!("pipx run uv==0.14.0 publish {options} {wheels}")).map(drop)
            }
            // cargo cannot ask for one, so the workflow has done that with the registry's action.
            Self::Rust(_) => Ok(()),
        }
    }

    pub(super) fn upload(self, run: Run<'_>) -> Result<(), CommandFailure> {
        let line = match self {
            Self::Node(name) => npm_publish(name),
            Self::Python(_) => {
                return Err(CommandFailure::new("PyPI's action uploads these files"));
            }
            // An earlier job has built the crate, and no build script needs to see the token.
            Self::Rust(name) => format!("cargo publish --locked --no-verify --package {name}"),
        };
        run(&line).map(drop)
    }
}

fn npm_publish(name: &str) -> String {
    format!("npm publish ./target/dist/{name}-{VERSION}.tgz")
}

fn is_on_pypi(name: &str, run: Run<'_>) -> Result<bool, CommandFailure> {
    let failure = match run(&format!("python3 -m pip index versions {name}")) {
        Ok(versions) => return Ok(versions.split([' ', ',', '\n']).any(|word| word == VERSION)),
        Err(failure) => failure,
    };
    // pip ends with the same words if it cannot connect.
    let text = failure.to_string();
    if text.contains("No matching distribution") && !text.contains("Retrying") {
        return Ok(false);
    }
    Err(failure)
}
