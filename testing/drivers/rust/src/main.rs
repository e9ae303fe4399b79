//! Holds locks with the lock libraries of Rust. `testing/drivers/README.md` describes the orders.

mod buyers;
mod libraries;
mod sale;
mod shop;
mod turns;

use std::collections::HashMap;
use std::env;
use std::io::stdin;
use std::time::Duration;

use self::buyers::serve_buyers;
use self::libraries::{Failure, Library, Lock, connect};
use self::sale::sell;
use self::turns::take_turns;

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let args: Vec<String> = env::args().collect();
    let [_, name, servers, ttl] = args.as_slice() else { return Err("NAME SERVERS TTL".into()) };
    let servers: Vec<String> = servers.split(',').map(|one| format!("redis://{one}")).collect();
    let library = Library::connect(name, &servers, Duration::from_millis(ttl.parse()?)).await?;
    let data = connect(&servers[0]).await?;
    let mut locks = HashMap::new();
    for line in stdin().lines() {
        let line = line?;
        let words: Vec<&str> = line.split(' ').collect();
        let lock = locks.entry(words[1].to_owned()).or_insert_with(|| library.lock(words[1]));
        let answer = match words.as_slice() {
            ["loop", rest @ ..] => take_turns(|key| library.lock(key), &data, rest).await,
            ["sale", keys, rest @ ..] => sell(|key| library.lock(key), &data, keys, rest).await,
            ["buyers", rest @ ..] => serve_buyers(|key| library.lock(key), &data, rest).await,
            _ => obey(lock, words[0]).await,
        };
        println!("{}", answer.unwrap_or_else(|e| format!("failed {e}").replace('\n', "; ")));
    }
    Ok(())
}

async fn obey(lock: &mut Lock, order: &str) -> Result<String, Failure> {
    let answer = match order {
        "try" if lock.try_acquire().await? => "held",
        "try" => "busy",
        "acquire" => {
            lock.acquire().await?;
            "held"
        }
        "extend" if lock.extend().await? => "extended",
        "release" if lock.release().await? => "released",
        "extend" | "release" => "refused",
        _ => return Err(format!("unknown order {order}").into()),
    };
    Ok(answer.to_owned())
}
