//! A worker that runs on one of several replicas at a time.
//!
//! ```text
//! cargo run -p tenure --example leader                              # no server needed
//! cargo run -p tenure --example leader -- redis://127.0.0.1:6379    # also with other processes
//! ```
//!
//! Three replicas campaign. The leader does a few jobs and resigns, and the next one takes over. A
//! real worker would never return. With a server, restart it meanwhile: the leader loses its term,
//! and the replicas elect a new one once the server is back.
#![expect(clippy::print_stdout, reason = "an example talks")]

use std::{error::Error, time::Duration};

use tenure::{Client, FencingToken, Lease};
use tokio::task::JoinSet;

const REPLICAS: u32 = 3;
const JOBS: u32 = 3;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

#[tokio::main]
async fn main() -> Result<()> {
    let address = std::env::args().nth(1).unwrap_or_else(|| "memory://replicas".into());
    deploy(&address, Duration::from_millis(500)).await?;
    Ok(())
}

/// Runs all replicas to their end, and returns the numbers of their last terms.
pub(crate) async fn deploy(address: &str, job_time: Duration) -> Result<Vec<FencingToken>> {
    let mut replicas = JoinSet::new();
    for index in 1..=REPLICAS {
        let name = format!("replica-{}-{index}", std::process::id());
        replicas.spawn(replica(Client::connect(address)?, name, job_time));
    }
    replicas.join_all().await.into_iter().collect()
}

/// What each replica runs. Others can read the name of the leader with `Election::leader`.
async fn replica(client: Client, name: String, job_time: Duration) -> Result<FencingToken> {
    let election = client.election("example:worker");
    Ok(election.lead(&name, |lease| work(&name, lease, job_time)).await?)
}

/// Runs only while this replica leads: after a loss, it is dropped at its next await.
async fn work(name: &str, lease: Lease, job_time: Duration) -> FencingToken {
    // Send this with each write, so that the resource can refuse an earlier leader.
    let term = lease.fencing_token();
    for job in 1..=JOBS {
        println!("{name} does job {job} in term {term}");
        tokio::time::sleep(job_time).await;
    }
    term
}
