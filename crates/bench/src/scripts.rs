//! `scripts`: the server's time to acquire and release a free lock, as `INFO` reports it.

use std::time::Duration;

use redis::{Connection, Pipeline, Value};
use tenure_core::{
    Channel, Entry, HolderLabel, LockKey, Op, Place, Token, Ttl, fence_ttl,
    script::{self, Call},
    wire,
};

use crate::{
    BenchResult, Trouble,
    cycle::DELETE,
    figures::median,
    options::BenchOptions,
    server::{Measured, connect},
};

/// Sends the cycles of each side as one pipeline, in turn. There is no target.
pub(crate) fn run(options: &mut BenchOptions) -> Result<BenchResult, Trouble> {
    let server = Measured::start(options)?;
    let rounds = options.value("rounds")?.unwrap_or(101_usize);
    options.nothing_else()?;
    println!("server {}, {rounds} rounds of {CYCLES} cycles a side", server.url);
    let mut connection = connect(&server.url)?;
    let entry = Entry { channel: Channel::new(1), grant_ttl: Ttl::new(Duration::from_secs(1))? };
    let place = Place { entry, ticket: None, previous: None, suspect: None };
    let mut sides = [
        ("minimal", minimal(&mut connection, "minimal")?),
        ("control", minimal(&mut connection, "control")?),
        ("try_acquire", ours(&mut connection, "try", None)?),
        ("acquire", ours(&mut connection, "wait", Some(&place))?),
    ]
    .map(|(name, pipeline)| (name, pipeline, Vec::new()));
    for _ in 0..rounds {
        for (_, pipeline, times) in &mut sides {
            let (_, before) = server.scripts()?;
            let _replies: Vec<Value> = pipeline.query(&mut connection)?;
            let (_, after) = server.scripts()?;
            times.push(f64::from(u32::try_from(after - before)?) / f64::from(CYCLES));
        }
    }
    println!("{:<12}{:>10}{:>8}", "side", "cycle_us", "ratio");
    let [(_, _, least), ..] = &sides;
    for (name, _, times) in &sides {
        let ratio = median(times.iter().zip(least).map(|(time, least)| time / least));
        println!("{name:<12}{:>10.1}{ratio:>8.2}", median(times.iter().copied()));
    }
    Ok(BenchResult::Pass)
}

/// The cycles of a minimal lock with fencing numbers. It has no queue, and its numbers start again
/// if the server loses its data.
fn minimal(connection: &mut Connection, side: &str) -> Result<Pipeline, Trouble> {
    let (acquire, release) = (load(connection, ACQUIRE)?, load(connection, DELETE)?);
    let (mut pipeline, ttl) = (Pipeline::new(), Ttl::new(TTL)?);
    for cycle in 0..CYCLES {
        let (key, token) = lease(side, cycle)?;
        pipeline.cmd("EVALSHA").arg(&acquire).arg(2).arg(key.as_bytes()).arg(wire::fence_key(&key));
        pipeline.arg(token.as_str()).arg(ttl.as_millis()).arg(fence_ttl(ttl));
        pipeline.cmd("EVALSHA").arg(&release).arg(1).arg(key.as_bytes()).arg(token.as_str());
    }
    Ok(pipeline)
}

/// The cycles of tenure. A caller that would wait sends its place along.
fn ours(
    connection: &mut Connection,
    side: &str,
    place: Option<&Place>,
) -> Result<Pipeline, Trouble> {
    for script in script::ALL {
        load(connection, script.text)?;
    }
    let (mut pipeline, ttl) = (Pipeline::new(), Ttl::new(TTL)?);
    for cycle in 0..CYCLES {
        let ((key, token), place) = (lease(side, cycle)?, place.cloned());
        let acquire =
            Op::Acquire { key: key.clone(), token: token.clone(), ttl, proposal: None, place };
        let (entries, cool_down, number) = (Vec::new(), None, None);
        let release =
            Op::Release { key, token, entries, leave_tombstone: false, cool_down, number };
        for (request, op) in (2 * u64::from(cycle)..).zip([acquire, release]) {
            let call = Call::new(&op, request);
            pipeline.cmd("EVALSHA").arg(call.script.sha1).arg(call.to_words());
        }
    }
    Ok(pipeline)
}

fn lease(side: &str, cycle: u32) -> Result<(LockKey, Token), Trouble> {
    let key = LockKey::new(format!("bench-{}-{side}-{}", std::process::id(), cycle % LOCKS))?;
    // Lua hashes only some bytes of a long string, so tokens must differ in all their digits.
    let digits = u128::from(cycle).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
    Ok((key, wire::token(digits, &HolderLabel::new("bench")?)))
}

/// Loads a script, and returns its SHA-1.
fn load(connection: &mut Connection, text: &str) -> Result<String, Trouble> {
    Ok(redis::cmd("SCRIPT").arg("LOAD").arg(text).query(connection)?)
}

const ACQUIRE: &str = "
    if redis.call('EXISTS', KEYS[1]) == 1 then return false end
    local number = redis.call('INCR', KEYS[2])
    redis.call('SET', KEYS[2], number, 'PX', ARGV[3])
    redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
    return number";

/// Few enough for the load of the machine to stay the same during a round.
const CYCLES: u32 = 1_000;

/// As many as the tasks of `bench peers` use.
const LOCKS: u32 = 256;

/// The library's default.
const TTL: Duration = Duration::from_secs(10);
