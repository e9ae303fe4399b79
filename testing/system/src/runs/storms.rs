//! Random faults of clients and servers, several at a time. None loses data. A seed repeats the
//! faults of each target, though not their timing.

use std::collections::HashMap;
use std::mem;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use tenure_testkit::{Process, Proxy, Rng, Server, Value};

use super::run::{Run, Seat, millis, secs, wait_until};
use super::stage::order;
use crate::history::{Effect, Event, micros, now};
use crate::holders::Workload;

/// Clients are killed, paused and disconnected.
pub(super) fn client_storm(run: &mut Run<'_>) {
    storm(run, &[ClientFault::Kill, ClientFault::Pause, ClientFault::Reset], &[]);
}

/// The same while their server restarts, pauses and loses its scripts.
pub(super) fn server_storm(run: &mut Run<'_>) {
    let of_server = [ServerFault::Restart, ServerFault::Freeze, ServerFault::FlushScripts];
    storm(run, &[ClientFault::Kill, ClientFault::Pause, ClientFault::Reset], &of_server);
}

/// All faults, at up to two of five servers at a time.
pub(super) fn quorum_storm(run: &mut Run<'_>) {
    use ClientFault::{Kill, Partition, Pause, Slow};
    use ServerFault::{
        BlackHole, DelayReplies, DropReplies, FlushScripts, Freeze, HalfOpen, PauseWrites,
        RaiseTokens, Refuse, Restart,
    };
    let of_process = [Restart, Freeze, PauseWrites, FlushScripts, RaiseTokens];
    let of_network = [BlackHole, Refuse, DelayReplies, DropReplies, HalfOpen];
    storm(run, &[Kill, Pause, Partition, Slow], &[of_process, of_network].concat());
    if !run.case.selection.is_full() {
        return;
    }
    // A majority always works, so no fault excuses more: a holder dies after a renewal, and a delayed
    // request then sets its key again.
    let limit = micros(run.plan.limits.ttl * 4);
    let mut ends = HashMap::new();
    let mut holds = run.history().holds.into_iter();
    let late = holds.find(|hold| {
        ends.insert(hold.key.clone(), hold.end.max(hold.begin))
            .is_some_and(|end| hold.begin > end + limit)
    });
    run.probe("progress", late.map(|hold| format!("the lock was idle before {hold:?}")));
}

/// Ends the run. Once the keys of killed clients have expired, only the last fencing tokens and
/// tombstones may be left, which expire too, and a quorum's markers.
pub(super) fn check_leftovers(run: &mut Run<'_>) {
    run.finish();
    for server in run.servers.servers() {
        let may_stay = |key: &str| {
            let expires = server.cmd(&["PTTL", key]).int() != -1;
            if key.ends_with(":tenure:queue") {
                let entries = server.cmd(&["ZRANGE", key, "0", "-1"]);
                let mut entries = entries.array().iter().filter_map(Value::text);
                return expires && entries.all(|entry| entry.starts_with('!'));
            }
            key == "tenure:marker" || (expires && key.ends_with(":tenure:fence"))
        };
        wait_until("no lock and no waiter is left", || {
            order(server, "KEYS *").array().iter().filter_map(Value::text).all(may_stay)
        });
    }
}

/// No fault: the holders only contend.
pub(super) fn contend(run: &mut Run<'_>) {
    let holds = if run.case.selection.is_long() { 20_000 } else { 256 };
    while run.history().holds.len() < holds {
        assert!(run.holds_within(run.plan.limits.recovery) > 0, "nobody gets the lock");
    }
}

/// No fault: six holders contend until chance no longer decides a group's share.
pub(super) fn overload(run: &mut Run<'_>) {
    for _ in 0..6 {
        // On a busy host, a proxy would delay requests for longer than the callers wait.
        run.add_holder_at(&run.servers.url(), Vec::new());
    }
    run.wait_for_holders();
    let least = if run.plan.workload == Workload::LimitOnWork { 300 } else { 600 };
    // A long run goes on beyond the first time that the draws rest.
    let holds = if run.case.selection.is_long() { 7 * least } else { least };
    let first = run.count_holds();
    wait_until("the lock is granted often enough", || run.count_holds() >= first + holds);
}

/// One leader after the other is killed, is paused or resigns.
pub(super) fn depose_leaders(run: &mut Run<'_>) {
    let mut seats = mem::take(&mut run.holders);
    let observed_after = |last: Option<u64>| {
        let mut term = None;
        wait_until("the observer shows a new leader", || {
            term = run.history().leader_at(now()).filter(|term| term.token > last).cloned();
            term.is_some()
        });
        term.expect("the wait has ended")
    };
    let mut term = observed_after(None);
    for round in 0..if run.case.selection.is_long() { 90 } else { 3 } {
        let seat = seats.iter_mut().find(|seat| seat.number == term.worker.0);
        let Seat { number, process, url, .. } = seat.expect("the leader is a candidate");
        match round % 3 {
            0 => replace(run, number, process, url),
            // The leader wakes up beside its successor, and must not believe that it still leads.
            1 => pause(run, *number, process, || drop(observed_after(term.token))),
            _ => run.during("resign", Some(*number), Effect::Harmless, || process.send("resign")),
        }
        term = observed_after(term.token);
    }
    run.holders = seats;
}

#[derive(Clone, Copy, Debug)]
enum ClientFault {
    Kill,
    Pause,
    Reset,
    /// The client reaches no majority.
    Partition,
    /// All replies come too late for a caller that requires half of its TTL.
    Slow,
}

#[derive(Clone, Copy, Debug)]
enum ServerFault {
    Restart,
    Freeze,
    PauseWrites,
    FlushScripts,
    /// As after failed attempts of a client whose clock is ahead.
    RaiseTokens,
    BlackHole,
    Refuse,
    DelayReplies,
    DropReplies,
    /// Requests arrive after their clients' connections have closed.
    HalfOpen,
}

/// Each client has a thread that disturbs it. Two more threads share the servers.
fn storm(run: &mut Run<'_>, of_clients: &[ClientFault], of_servers: &[ServerFault]) {
    let mut seats = mem::take(&mut run.holders);
    let mut seeds = Rng::new(run.case.seed);
    thread::scope(|scope| {
        let run = &*run;
        let mut networks = Vec::new();
        for Seat { number, process, url, proxies } in &mut seats {
            let proxies = &*proxies;
            networks.push(proxies);
            scope.spawn(repeat(run, seeds.next_u64(), secs(5), move |rng| {
                // Faults at random moments hit waiters, and hardly ever a holder.
                if !rng.one_in(4) {
                    run.wait_for_next_hold(*number, secs(1));
                }
                let longest = run.plan.limits.ttl * 3 / 2;
                match rng.one_of(of_clients) {
                    ClientFault::Kill => replace(run, number, process, url),
                    ClientFault::Pause => {
                        pause(run, *number, process, || sleep(rng.up_to(longest)));
                    }
                    fault => disturb_network(run, *number, proxies, fault, rng),
                }
            }));
        }
        let servers: Vec<_> = run.servers.servers().iter().enumerate().collect();
        for half in servers.chunks(servers.len().div_ceil(2)).filter(|_| !of_servers.is_empty()) {
            let half = half.to_vec();
            let networks = networks.clone();
            scope.spawn(repeat(run, seeds.next_u64(), millis(500), move |rng| {
                let (index, server) = rng.one_of(&half);
                let proxies: Vec<_> = networks.iter().filter_map(|all| all.get(index)).collect();
                let fault = rng.one_of(of_servers);
                run.during(&format!("{fault:?} at server {index}"), None, Effect::Outage, || {
                    disturb_server(run, server, &proxies, fault, rng);
                });
            }));
        }
    });
    run.holders = seats;
}

/// Injects faults with pauses of up to `gap`. Bursts alternate with calm, so that no fault hides a
/// lost waiter for long.
fn repeat(
    run: &Run<'_>,
    seed: u64,
    gap: Duration,
    mut inject: impl FnMut(&mut Rng),
) -> impl FnOnce() {
    let Run { case, plan, .. } = run;
    move || {
        let mut rng = Rng::new(seed);
        let began = Instant::now();
        let period = BURST + plan.calm + plan.limits.ttl * 2;
        let mut start = Duration::ZERO;
        while start < case.storm {
            sleep(start.saturating_sub(began.elapsed()) + rng.up_to(gap));
            if began.elapsed() < start + BURST {
                inject(&mut rng);
            } else {
                start += period;
            }
        }
    }
}

/// Kills a client, and starts another with a new number.
fn replace(run: &Run<'_>, number: &mut usize, process: &mut Process, url: &str) {
    // A kill could otherwise tear a line of the history.
    process.pause();
    let name = "kill".to_owned();
    run.recorder.record(Event::Fault { name, client: Some(*number), effect: Effect::Kill });
    process.kill();
    *number += run.plan.processes;
    *process = run.spawn(*number, url);
}

fn pause(run: &Run<'_>, number: usize, process: &Process, meanwhile: impl FnOnce()) {
    run.during("pause", Some(number), Effect::Pause, || {
        process.pause();
        meanwhile();
    });
    process.resume();
}

fn disturb_network(
    run: &Run<'_>,
    number: usize,
    proxies: &[Proxy],
    fault: ClientFault,
    rng: &mut Rng,
) {
    let ttl = run.plan.limits.ttl;
    run.during(&format!("{fault:?}"), Some(number), Effect::Outage, || {
        match fault {
            ClientFault::Partition => {
                let from_any = proxies.iter().cycle().skip(rng.index(proxies.len()));
                from_any.take(proxies.len() / 2 + 1).for_each(Proxy::black_hole);
            }
            ClientFault::Slow => {
                let delay = ttl / 2 + rng.up_to(ttl * 2 / 5);
                proxies.iter().for_each(|proxy| proxy.delay_replies(delay));
            }
            _ => return proxies.iter().for_each(Proxy::cut),
        }
        // Longer than a TTL, so that others take over the client's locks.
        sleep(ttl + rng.up_to(ttl));
        proxies.iter().for_each(Proxy::heal);
    });
}

fn disturb_server(
    run: &Run<'_>,
    server: &Server,
    proxies: &[&Proxy],
    fault: ServerFault,
    rng: &mut Rng,
) {
    // Most faults are short, and some outlast a TTL.
    let longest = rng.up_to(run.plan.limits.ttl * 2);
    let length = rng.up_to(longest);
    let delay = rng.up_to(secs(1));
    let each = |change: &dyn Fn(&Proxy)| proxies.iter().copied().for_each(change);
    let for_a_while = |change: &dyn Fn(&Proxy)| {
        each(change);
        sleep(length);
    };
    match fault {
        ServerFault::Restart => {
            server.kill();
            sleep(length);
            server.start_again();
        }
        ServerFault::Freeze => {
            let _frozen = server.freeze_process();
            sleep(length);
        }
        ServerFault::PauseWrites => {
            order(server, &format!("CLIENT PAUSE {} WRITE", length.as_millis()));
            sleep(length);
        }
        ServerFault::FlushScripts => drop(order(server, "SCRIPT FLUSH")),
        ServerFault::RaiseTokens => {
            let step = (micros(secs(16)) >> rng.below(24)).to_string();
            assert!(server.cmd(&["EVAL", RAISE_TOKENS, "0", &step]).is_nil());
        }
        ServerFault::BlackHole => for_a_while(&Proxy::black_hole),
        ServerFault::Refuse => {
            each(&Proxy::refuse);
            for_a_while(&Proxy::cut);
        }
        ServerFault::DelayReplies => for_a_while(&|proxy| proxy.delay_replies(delay)),
        ServerFault::DropReplies => for_a_while(&Proxy::drop_replies),
        ServerFault::HalfOpen => {
            for_a_while(&|proxy| proxy.delay_requests(delay));
            each(&Proxy::half_open);
            each(&Proxy::deliver_late);
        }
    }
    each(&Proxy::heal);
}

/// How long faults follow each other without calm.
pub(super) const BURST: Duration = secs(15);
/// The steps spread to the other servers and add up. They stop half an hour ahead of the clock,
/// since a whole hour costs a server its vote.
const RAISE_TOKENS: &str = "
    local limit = (redis.call('TIME')[1] + 1800) * 1e6
    for _, key in ipairs(redis.call('KEYS', '*:tenure:fence')) do
        local token = redis.call('GET', key) + ARGV[1]
        if token < limit then redis.call('SET', key, string.format('%.0f', token), 'KEEPTTL') end
    end";
