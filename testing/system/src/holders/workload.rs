//! What holders do. A workload is data, so that each language needs only one small interpreter.

use std::time::Duration;

use serde_json::json;
use tenure_testkit::Rng;

use super::rust::{Style, Task, Turn};
use crate::history::{Claim, Micros, Rule, micros};

/// The beginning of every key. All are in one slot, so that each fault concerns them all.
pub const TAG: &str = "{soak}";

/// How often the first two clients of [`Workload::Lull`] commit before they fall idle.
pub const SALES_BEFORE_LULL: usize = 10;

/// The work of each client process in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// Short holds of one key, so that each fault meets grants and hand-overs under way.
    Contended,
    /// The same with audited commits, and tries at a free key, which fail where a wait would go on.
    Audited,
    /// Audited short holds of one key, and work in one step at another. Clients with even and with
    /// odd numbers have different keys. Otherwise one that waits for replicas would hold up the
    /// other, and so hide its losses.
    TwoShops,
    /// Audited holds of one key, short enough for several commits within a planned failover. Clients
    /// have different keys as in [`Self::TwoShops`].
    QuickSales,
    /// The same, but the first two clients soon make no call for 15 s.
    Lull,
    /// Audited tries at 20 keys in turn, so that a client keeps writing after a lost release.
    Catalogue,
    /// Like [`Self::Contended`], with 16 workers, and holds as short as possible.
    Crowded,
    /// Three keys: with short holds, with holds that outlast the TTL, and with work in one step.
    Failover,
    /// Tries at 20 keys at once, which make a batch. The winner keeps them, and the others retry.
    Leases,
    /// Concurrent tries at free keys, each time after the connections were idle.
    Tries,
    /// A queue at one key, and tries at free keys, of which some are always under way.
    Busy,
    /// One long lease, and rare concurrent tries, which leave idle connections in a pool.
    Pooled,
    /// A crowd with deadlines at one key.
    Sale,
    /// The same in large and small clients. Each large one also has a waiter without a deadline.
    MixedSizes,
    /// Too many callers, whose deadline also ends their work.
    LimitOnWork,
    /// Readers, writers and permits of mixed limits at one key.
    Shares,
    /// Client 0 observes an election, and the others campaign.
    Leaders,
    /// Clients name the same two keys in opposite orders, which deadlocks nested locks.
    TwoKeys,
    /// Short holds of one key. A third of the waits are cancelled.
    Cancellations,
    /// The same at two keys, with some long holds and every kind of renewal.
    Varied,
}

impl Workload {
    /// The rules for a setup that has a queue.
    #[must_use]
    pub fn rules(self) -> Vec<Rule> {
        let more: &[Rule] = match self {
            Self::Contended | Self::Failover => &[Rule::Order, Rule::NoStarvation, Rule::Counters],
            // No order: on a shared host, a command may take seconds to start and join the queue.
            Self::Audited => &[Rule::NoStarvation, Rule::KeptCommits],
            Self::TwoShops => &[Rule::Order, Rule::NoStarvation, Rule::Counters, Rule::KeptCommits],
            Self::QuickSales | Self::Lull => {
                &[Rule::NoStarvation, Rule::Counters, Rule::KeptCommits]
            }
            Self::Catalogue => &[Rule::Counters, Rule::KeptCommits],
            Self::Crowded => &[Rule::NoStarvation, Rule::Counters],
            Self::TwoKeys | Self::Cancellations | Self::Busy => &[Rule::Order, Rule::NoStarvation],
            Self::MixedSizes => &[Rule::Order, Rule::FairShare],
            Self::LimitOnWork => &[Rule::Order, Rule::FairShare, Rule::FinishedWork],
            Self::Shares => &[Rule::Order, Rule::Mixed],
            Self::Leaders => &[Rule::Order, Rule::Observer],
            Self::Leases | Self::Tries | Self::Pooled | Self::Sale | Self::Varied => &[],
        };
        let mut rules = [Rule::ALWAYS, more].concat();
        if self == Self::Varied {
            // Some of its leases expire on purpose.
            rules.retain(|rule| *rule != Rule::KeptLease);
        }
        rules
    }

    /// The input that starts this work in the holder with this number.
    #[must_use]
    pub fn order(self, number: usize, ttl: Duration, seed: u64) -> String {
        let mut rng = Rng::new(seed ^ ((number as u64) << 32));
        let tasks = json!(self.tasks(number, micros(ttl), &mut rng));
        // A client sends batches only once it knows its server.
        if self == Self::Leases { format!("warm-up\n{tasks}") } else { tasks.to_string() }
    }

    fn tasks(self, number: usize, ttl: Micros, rng: &mut Rng) -> Vec<Task> {
        let task = |workers, turn| Task { workers, turns: vec![turn] };
        let counted = |name: &str, hold| Turn { counts: true, ..turn(name, hold) };
        let audited = |turn| Turn { is_audited: true, ..turn };
        // What the validity has beyond the step is for a busy host, which may end the step late.
        let in_one_step = |name: &str, hold, spare: Micros| Turn {
            style: Style::OneStep,
            min_validity: Some(hold + spare),
            ..counted(name, hold)
        };
        let tries = |name: &str, keys, hold, rest| -> Vec<Task> {
            let at = |key| Turn { wait: Some(0), rest, ..turn(&format!("{name}:{key}"), hold) };
            (0..keys).map(|key: usize| task(1, at(key))).collect()
        };
        let quick_sale = || audited(counted(&format!("short:{}", number % 2), 50 * MS));
        match self {
            Self::Contended => vec![task(2, counted("short", 20 * MS))],
            Self::Crowded => vec![task(16, counted("short", MS / 2))],
            Self::Audited => {
                let mut tasks = tries(&format!("try:{number}"), 1, MS, 500 * MS);
                tasks.push(task(1, audited(counted("short", 20 * MS))));
                tasks
            }
            Self::TwoShops => vec![
                task(2, audited(counted(&format!("short:{}", number % 2), 200 * MS))),
                task(
                    2,
                    audited(in_one_step(&format!("one-step:{}", number % 2), ttl / 2, ttl / 4)),
                ),
            ],
            Self::Lull if number < 2 => {
                let mut turns = vec![quick_sale(); SALES_BEFORE_LULL - 1];
                turns.push(Turn { rest: 15_000 * MS, ..quick_sale() });
                // More than fit into the rest of a run, so that no second lull begins.
                turns.resize(1_000, quick_sale());
                vec![Task { workers: 1, turns }]
            }
            Self::QuickSales | Self::Lull => vec![task(1, quick_sale())],
            Self::Catalogue => {
                let at = |item| Turn {
                    wait: Some(0),
                    rest: 20 * MS,
                    ..audited(counted(&format!("item:{}:{item}", number % 2), 20 * MS))
                };
                vec![Task { workers: 1, turns: (0..20).map(at).collect() }]
            }
            Self::Failover => vec![
                task(1, counted("short", 50 * MS)),
                task(1, counted("renewed", ttl * 4 / 3)),
                task(1, in_one_step("one-step", ttl * 2 / 3, ttl / 6)),
            ],
            Self::Leases => tries("lease", 20, FOR_EVER, 300 * MS),
            Self::Tries => tries(&format!("try:{number}"), 8, MS, 2_500 * MS),
            Self::Busy => {
                // With different rests, the tries do not all time out together.
                let at = |key: Micros| Turn {
                    wait: Some(0),
                    rest: (300 + 50 * key) * MS,
                    ..turn(&format!("try:{number}:{key}"), MS)
                };
                let mut tasks = vec![task(1, turn("short", 20 * MS))];
                tasks.extend((0..24).map(|key| task(1, at(key))));
                tasks
            }
            Self::Pooled => {
                [tries("lease", 1, FOR_EVER, 300 * MS), tries("try", 8, MS, ttl * 3 / 2)].concat()
            }
            Self::Sale => {
                vec![task(2_000, Turn { wait: Some(1_000 * MS), ..turn("sale", 5 * MS) })]
            }
            Self::MixedSizes => {
                let patient = turn("sale", 10 * MS);
                let hurried = Turn { wait: Some(1_000 * MS), ..patient.clone() };
                if number < LARGE_CLIENTS {
                    vec![task(80, hurried), task(1, patient)]
                } else {
                    vec![task(7, hurried)]
                }
            }
            Self::LimitOnWork => {
                let workers = if number < LARGE_CLIENTS { 36 } else { 7 };
                let style = Style::Deadline;
                vec![task(workers, Turn { style, wait: Some(1_000 * MS), ..turn("sale", 25 * MS) })]
            }
            Self::Leaders => {
                let style = if number == 0 { Style::Observe } else { Style::Lead };
                vec![task(1, Turn { style, rest: 10 * MS, ..turn("leader", FOR_EVER) })]
            }
            Self::TwoKeys => {
                let mut set = vec![format!("{TAG}account:1"), format!("{TAG}account:2")];
                set.rotate_left(number % 2);
                vec![task(1, Turn { set, ..turn("account:2", MS / 5) })]
            }
            // Eight clients make a queue that is longer than the 16 entries that a script examines.
            Self::Shares => random_tasks(3, |_| share(ttl, rng)),
            Self::Cancellations => random_tasks(2, |_| short_turn("short", 3, rng)),
            Self::Varied => random_tasks(4, |worker| varied(number, worker, ttl, rng)),
        }
    }
}

fn turn(name: &str, hold: Micros) -> Turn {
    Turn { key: format!("{TAG}{name}"), claim: json!(Claim::Exclusive), hold, ..Turn::default() }
}

fn random_tasks(workers: usize, mut turn: impl FnMut(usize) -> Turn) -> Vec<Task> {
    let task = |worker| Task { workers: 1, turns: (0..200).map(|_| turn(worker)).collect() };
    (0..workers).map(task).collect()
}

/// One in so many is cancelled after about a usual wait, so that some meet their grant.
fn short_turn(name: &str, cancelled: u64, rng: &mut Rng) -> Turn {
    let mut turn = turn(name, rng.below(10 * MS));
    if rng.one_in(cancelled) {
        turn.style = Style::Cancel;
        turn.wait = Some(rng.between(1, 300 * MS));
    } else if rng.one_in(4) {
        turn.style = Style::Drop;
    }
    turn
}

fn share(ttl: Micros, rng: &mut Rng) -> Turn {
    let mut turn = short_turn("shares", 8, rng);
    let (permits, limit) = rng.one_of(&[(1, 2), (1, 4), (1, 4), (2, 4), (1, 6), (3, 6)]);
    turn.claim = json!(match rng.below(10) {
        0 => Claim::Exclusive,
        1..4 => Claim::Read,
        _ => Claim::Permits { permits, limit },
    });
    if rng.one_in(1_000) {
        // Long enough for a renewal.
        turn.hold = ttl / 2;
    }
    turn
}

fn varied(number: usize, worker: usize, ttl: Micros, rng: &mut Rng) -> Turn {
    let mut turn = short_turn(&format!("varied:{}", worker % 2), 3, rng);
    turn.rest = rng.below(40 * MS);
    turn.min_validity = Some(ttl / 2);
    // Some clients wait even for late replies, and meanwhile keep the votes of the other servers.
    turn.node_limit = number.is_multiple_of(4).then_some(ttl * 2);
    if rng.one_in(36) {
        turn.hold = rng.between(ttl, ttl * 3);
        turn.wait = None;
        turn.style = rng.one_of(&[Style::Plain, Style::Extend, Style::Expire]);
    }
    turn
}

/// The first holders of a run are the large ones.
const LARGE_CLIENTS: usize = 2;

const MS: Micros = 1_000;
/// Longer than any run.
const FOR_EVER: Micros = 1 << 40;
