//! `renewal`: the cost of holding many leases.

mod holder;

pub(crate) use self::holder::holder;

use std::{
    num::NonZeroU32,
    time::{Duration, Instant},
};

use crate::{
    BenchResult, Trouble,
    options::BenchOptions,
    process::{Other, processor_time, resident_mib},
    server::Measured,
};

/// Holds different numbers of leases, one after the other, and prints a table.
pub(crate) fn run(options: &mut BenchOptions) -> Result<BenchResult, Trouble> {
    let server = Measured::start(options)?;
    let ttls: u32 = options.value("ttls")?.unwrap_or(3);
    let ttl = options.value("ttl")?.map_or(TTL, Duration::from_secs);
    let processes: NonZeroU32 = options.value("processes")?.unwrap_or(NonZeroU32::MIN);
    let leases: String = options.value("leases")?.unwrap_or_else(|| NUMBERS.to_owned());
    options.nothing_else()?;
    println!(
        "server {}, leases of {ttl:?} held for {ttls} TTLs, processes: {processes}",
        server.url
    );
    println!("{HEADER}");
    let mut lost = 0.0;
    for leases in leases.split(',') {
        lost += measure(&server, leases.parse()?, processes.get(), ttl, ttls)?;
    }
    let met = lost == 0.0;
    println!("{} no lease is lost", if met { "PASS" } else { "FAIL" });
    Ok(if met { BenchResult::Pass } else { BenchResult::Fail })
}

/// Prints one row, with the sums of all processes. Each of them holds `each` leases. Returns how
/// many leases were lost.
fn measure(
    server: &Measured,
    each: u32,
    processes: u32,
    ttl: Duration,
    ttls: u32,
) -> Result<f64, Trouble> {
    let ttl_ms = ttl.as_millis().to_string();
    let args = ["holder", "--server", &server.url, "--ttl-ms", &ttl_ms];
    let mut holders = (0..processes).map(|_| Other::start(&args)).collect::<Result<Vec<_>, _>>()?;
    let clients: Vec<u32> = holders.iter().map(Other::pid).collect();
    let memory = || clients.iter().map(|client| resident_mib(*client)).sum::<Result<f64, _>>();
    let mut ask_all = |order: &str| -> Result<f64, Trouble> {
        holders.iter_mut().map(|holder| Ok(holder.ask(order)?.iter().sum::<f64>())).sum()
    };
    ask_all("acquire 0")?;
    let (idle, began) = (memory()?, Instant::now());
    ask_all(&format!("acquire {each}"))?;
    let acquired = began.elapsed();

    let used = || -> Result<_, Trouble> {
        let server_time = server.pid().map(processor_time).transpose()?;
        let client_times = clients.iter().map(|client| processor_time(*client));
        Ok((client_times.sum::<Result<Duration, _>>()?, server_time, server.scripts()?))
    };
    let (client_before, server_before, (calls_before, micros_before)) = used()?;
    let held = Instant::now();
    std::thread::sleep(ttl * ttls);
    let (client_after, server_after, (calls_after, micros_after)) = used()?;
    let seconds = held.elapsed().as_secs_f64();

    let (resident, leases) = (memory()?, f64::from(each) * f64::from(processes));
    let lost = ask_all("lost")?;
    let began = Instant::now();
    ask_all("release")?;
    let released = began.elapsed();

    let percent = |used: Duration| used.as_secs_f64() / seconds * 100.0;
    let server_cpu = server_before.zip(server_after).map(|(before, after)| percent(after - before));
    #[expect(clippy::cast_precision_loss, reason = "far below 2^53")]
    let (calls, micros) =
        ((calls_after - calls_before) as f64, (micros_after - micros_before) as f64);
    println!(
        "{leases:>8}{lost:>6}{:>11.2}{:>11.1}{:>10.0}{:>11.2}{:>12}{:>9.1}{:>13.0}{:>11.2}",
        acquired.as_secs_f64(),
        calls / seconds,
        micros / calls,
        percent(client_after - client_before),
        server_cpu.map_or_else(|| "-".to_owned(), |percent| format!("{percent:.2}")),
        resident,
        (resident - idle) * 1_048_576.0 / leases,
        released.as_secs_f64(),
    );
    Ok(lost)
}

const HEADER: &str = "  leases  lost  acquire_s  scripts/s us/script client_cpu%  server_cpu%  \
                      rss_mib  bytes/lease  release_s";

/// The default numbers of leases.
const NUMBERS: &str = "1000,10000,100000";

/// The library's default.
const TTL: Duration = Duration::from_secs(10);
