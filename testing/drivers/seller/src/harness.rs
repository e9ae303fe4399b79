//! What both kinds of shop share.

use std::error::Error;
use std::{io, process};

use tokio::task::spawn_blocking;

pub(crate) type Failure = Box<dyn Error>;

/// Stands for a call to another service. The harness answers, and may cause a fault first.
pub(crate) async fn checkpoint(name: &str, sale: &str) {
    println!("{name} {sale}");
    let answer = spawn_blocking(|| io::stdin().read_line(&mut String::new())).await;
    if !matches!(answer, Ok(Ok(1..))) {
        process::exit(0);
    }
}
