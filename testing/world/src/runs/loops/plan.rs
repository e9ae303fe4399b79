//! Draws the settings, the work and the faults of a job from a seed.

use std::{ops::Range, time::Duration};

use tenure::job::{Calendar, Period};

use crate::{Setup, Trouble, random::Draw, time::EPOCH_US};

/// A span of time, by [`World::now`](crate::World::now).
pub(super) type Span = Range<Duration>;

pub(super) fn overlap(one: &Span, other: &Span) -> bool {
    one.start < other.end && other.start < one.end
}

pub(super) const INSTANCES: usize = 3;

/// How long after a period a loop may log why it had no run: 25 s until it reports an outage that
/// has just begun, and 10 s between two lines of a log.
pub(super) const LOG_LIMIT: Duration = Duration::from_secs(35);

/// Three instances of a job's loop, with all that happens to them.
#[derive(Clone, Debug)]
pub struct LoopPlan {
    pub(super) seed: u64,
    pub(super) setup: Setup,
    pub(super) ttl: Duration,
    pub(super) max_hold: Option<Duration>,
    /// The time from one scheduled time to the next.
    pub(super) interval: Duration,
    pub(super) is_cron: bool,
    pub(super) retries: u32,
    /// The work of each scheduled time. Later times have [`Work::BRIEF`].
    pub(super) works: Vec<Work>,
    pub(super) faults: Vec<Fault>,
}

/// What the job does for one scheduled time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Work {
    /// How long each attempt takes.
    pub(super) takes: Duration,
    /// How many attempts fail before one succeeds.
    pub(super) failures: u32,
}

impl Work {
    pub(super) const BRIEF: Self = Self { takes: Duration::from_millis(200), failures: 0 };
}

#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub(super) span: Span,
    pub(super) kind: FaultKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaultKind {
    /// It strikes all primaries of the lock.
    Server(ServerFault),
    Instance(usize, InstanceFault),
    /// Another client waits for the job's lock, and holds it until the fault ends.
    Stranger,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ServerFault {
    /// The server is killed, and starts again with its data.
    Restart,
    Freeze,
    Unplug,
    /// The primary is killed, and the sentinels promote a replica when the fault ends.
    Failover,
    Refuse(Trouble),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum InstanceFault {
    /// Nothing polls the loop or its work, as in a blocked event loop. The engine runs on.
    Block,
    /// The whole process is stopped.
    Pause,
    Unplug,
    /// The loop is stopped as in the manual. A new process starts when the fault ends.
    Stop,
    /// The process is killed. A new one starts when the fault ends.
    Kill,
}

impl LoopPlan {
    /// Draws the plan of a seed. One in ten has no trouble, but only orderly stops.
    #[must_use]
    pub fn of(seed: u64) -> Self {
        let draw = &mut Draw::new(seed);
        let (ttl, interval, setup) = draw.one_of(&KINDS);
        let ttl = Duration::from_secs(ttl);
        let interval = Duration::from_secs(interval);
        let mut plan = Self {
            seed,
            setup,
            ttl,
            max_hold: draw.one_of(&[None, None, Some(interval * 10), Some(interval.max(ttl) * 2)]),
            interval,
            is_cron: interval.as_secs().is_multiple_of(60) && draw.chance(50),
            retries: draw.one_of(&[0, 1, 1, 2]),
            works: Vec::new(),
            faults: Vec::new(),
        };
        let is_calm = draw.chance(10);
        let times = if interval < ttl * 5 { 16 } else { 4 };
        plan.works = (0..times).map(|_| plan.draw_work(draw, is_calm)).collect();
        for _ in 0..draw.between(2, 9) {
            let faults = match draw.below(100) {
                _ if is_calm => vec![plan.stop(draw)],
                0..15 => vec![plan.outage_at_a_result(draw)],
                15..22 => plan.blocks_at_a_result(draw),
                22..40 => vec![plan.fault_in_a_run(draw)],
                40..58 => vec![plan.obstacle_at_a_time(draw)],
                _ => vec![plan.any_fault(draw)],
            };
            for fault in faults {
                if !plan.faults.iter().any(|it| it.collides_with(&fault)) {
                    plan.faults.push(fault);
                }
            }
        }
        plan
    }

    fn draw_work(&self, draw: &mut Draw, is_calm: bool) -> Work {
        let usual = self.ttl.min(self.interval / 4);
        let takes = match draw.below(100) {
            0..10 if !is_calm => between(draw, self.interval, self.interval * 3),
            0..20 => between(draw, usual, self.interval * 3 / 4),
            20..30 => Duration::ZERO,
            _ => between(draw, Duration::ZERO, usual),
        };
        let failures = if is_calm { 0 } else { draw.one_of(&[0, 0, 0, 0, 0, 0, 1, 3]) };
        Work { takes, failures }
    }

    /// When one of the planned runs takes place if nothing delays it.
    fn draw_run(&self, draw: &mut Draw) -> Span {
        let index = draw.below(self.works.len());
        self.time(index)..self.time(index) + self.works[index].takes
    }

    fn stop(&self, draw: &mut Draw) -> Fault {
        let kind = FaultKind::Instance(draw.below(INSTANCES), InstanceFault::Stop);
        Fault::new(kind, self.draw_moment(draw), self.draw_length(draw))
    }

    /// An outage that begins just before the work ends, and that the lease outlasts.
    fn outage_at_a_result(&self, draw: &mut Draw) -> Fault {
        let run = self.draw_run(draw);
        let start = between(draw, run.start.max(run.end - self.ttl.min(run.end) / 20), run.end);
        let length = between(draw, self.ttl / 5, self.ttl / 2);
        Fault::new(self.draw_server_fault(draw), start, length)
    }

    /// The same, and all callers are blocked before it ends, as by another job in each process.
    fn blocks_at_a_result(&self, draw: &mut Draw) -> Vec<Fault> {
        let outage = self.outage_at_a_result(draw);
        let start = between(draw, outage.span.start, outage.span.end);
        let length = between(draw, self.ttl / 2, self.ttl * 2);
        let block = |it| Fault::new(FaultKind::Instance(it, InstanceFault::Block), start, length);
        (0..INSTANCES).map(block).chain([outage]).collect()
    }

    /// An instance is blocked or killed while it has a run or waits behind one, and stays away
    /// beyond the next period.
    fn fault_in_a_run(&self, draw: &mut Draw) -> Fault {
        let run = self.draw_run(draw);
        let fault = if draw.chance(65) { InstanceFault::Block } else { InstanceFault::Kill };
        let kind = FaultKind::Instance(draw.below(INSTANCES), fault);
        let length = between(draw, self.interval * 2, self.interval * 3);
        Fault::new(kind, between(draw, run.start, run.end), length)
    }

    /// A stranger or a fault of the server that delays a run, or outlasts its period.
    fn obstacle_at_a_time(&self, draw: &mut Draw) -> Fault {
        let kind = if draw.chance(45) { FaultKind::Stranger } else { self.draw_server_fault(draw) };
        let delay = if draw.chance(50) {
            between(draw, Duration::ZERO, self.interval / 8)
        } else {
            between(draw, self.interval, self.interval * 3 / 2)
        };
        Fault::new(kind, self.draw_run(draw).start - LEAD / 2, LEAD / 2 + delay)
    }

    fn any_fault(&self, draw: &mut Draw) -> Fault {
        use InstanceFault::{Block, Kill, Pause, Stop, Unplug};
        let kind = match draw.below(100) {
            0..30 => self.draw_server_fault(draw),
            30..42 => FaultKind::Stranger,
            _ => {
                let fault = draw.one_of(&[Block, Block, Pause, Unplug, Stop, Kill, Kill]);
                FaultKind::Instance(draw.below(INSTANCES), fault)
            }
        };
        Fault::new(kind, self.draw_moment(draw), self.draw_length(draw))
    }

    fn draw_server_fault(&self, draw: &mut Draw) -> FaultKind {
        if self.setup == Setup::Sentinel && draw.chance(80) {
            return FaultKind::Server(ServerFault::Failover);
        }
        FaultKind::Server(draw.one_of(&[
            ServerFault::Restart,
            ServerFault::Freeze,
            ServerFault::Unplug,
            ServerFault::Refuse(Trouble::Loading),
            ServerFault::Refuse(Trouble::OutOfMemory),
            ServerFault::Refuse(Trouble::CannotSave),
            ServerFault::Refuse(Trouble::NoReplicas),
        ]))
    }

    /// Most faults aim at a step of a run or at another fault, since a fault at a uniform time
    /// mostly meets loops that sleep.
    fn draw_moment(&self, draw: &mut Draw) -> Duration {
        let run = self.draw_run(draw);
        match (draw.below(100), self.faults.last()) {
            (0..12, Some(last)) => between(draw, last.span.start, last.span.end),
            (0..22, Some(last)) => between(draw, last.span.end, last.span.end + STEPS),
            (0..35, _) => between(draw, run.start - LEAD / 2, run.start),
            (35..55, _) => between(draw, run.start, run.start + STEPS),
            (55..80, _) => between(draw, run.start, run.end),
            (80..90, _) => between(draw, run.end, run.end + STEPS),
            _ => between(draw, run.start, run.start + self.interval),
        }
    }

    fn draw_length(&self, draw: &mut Draw) -> Duration {
        match draw.below(100) {
            0..40 => between(draw, self.ttl / 20, self.ttl / 2),
            40..70 => between(draw, self.ttl / 2, self.ttl * 2),
            _ => between(draw, self.interval / 2, (self.interval * 5 / 2).max(self.ttl * 5)),
        }
    }

    /// The scheduled time with this index, by the world's clock.
    pub(super) fn time(&self, index: usize) -> Duration {
        let epoch = Duration::from_micros(EPOCH_US);
        let first = (epoch + LEAD).as_secs().next_multiple_of(self.interval.as_secs());
        Duration::from_secs(first + index as u64 * self.interval.as_secs()) - epoch
    }

    /// When the first loops begin.
    pub(super) fn start(&self) -> Duration {
        self.time(0) - LEAD
    }

    /// Late enough that the last planned time has a verdict.
    pub(super) fn end(&self) -> Duration {
        self.time(self.works.len()) + LOG_LIMIT + self.ttl
    }

    pub(super) fn work_at(&self, scheduled: Duration) -> Work {
        let index = (0..self.works.len()).find(|index| self.time(*index) == scheduled);
        index.map_or(Work::BRIEF, |index| self.works[index])
    }

    pub(super) fn period(&self) -> Period {
        if !self.is_cron {
            return Period::every(self.interval).retries(self.retries);
        }
        let expression = format!("*/{} * * * *", self.interval.as_secs() / 60);
        Period::cron(Calendar::new(&expression, "UTC").expect("a schedule")).retries(self.retries)
    }

    /// The plans that lack one part of this one.
    pub(super) fn smaller(&self) -> Vec<Self> {
        let mut plans = Vec::new();
        let mut add = |change: &dyn Fn(&mut Self)| {
            let mut plan = self.clone();
            change(&mut plan);
            plans.push(plan);
        };
        if self.works.len() > 1 {
            add(&|plan| _ = plan.works.pop());
        }
        for index in 0..self.faults.len() {
            add(&|plan| _ = plan.faults.remove(index));
        }
        for index in (0..self.works.len()).filter(|index| self.works[*index] != Work::BRIEF) {
            add(&|plan| plan.works[index] = Work::BRIEF);
        }
        plans
    }
}

impl Fault {
    fn new(kind: FaultKind, start: Duration, length: Duration) -> Self {
        Self { span: start..start + length, kind }
    }

    /// Whether both strike one target at the same time. The end of one would then undo the other.
    fn collides_with(&self, other: &Self) -> bool {
        let has_same_target = match (self.kind, other.kind) {
            (FaultKind::Instance(one, _), FaultKind::Instance(other, _)) => one == other,
            (FaultKind::Server(_), FaultKind::Server(_))
            | (FaultKind::Stranger, FaultKind::Stranger) => true,
            _ => false,
        };
        has_same_target && overlap(&self.span, &other.span)
    }
}

fn between(draw: &mut Draw, least: Duration, most: Duration) -> Duration {
    least + (most - least) / 10_000 * u32::try_from(draw.below(10_001)).expect("a small number")
}

/// The TTL and the interval in seconds, with the setup. 10 s is the default TTL, and the manual
/// advises 70 s for a failover. With an interval of 5 s, a wait spans many scheduled times.
const KINDS: [(u64, u64, Setup); 15] = [
    (3, 60, Setup::Server),
    (3, 60, Setup::Server),
    (10, 5, Setup::Server),
    (10, 5, Setup::Server),
    (10, 60, Setup::Server),
    (10, 60, Setup::Server),
    (10, 60, Setup::Server),
    (10, 120, Setup::Server),
    (10, 60, Setup::Sentinel),
    (10, 60, Setup::Sentinel),
    (10, 60, Setup::Quorum(3)),
    (70, 360, Setup::Server),
    (70, 360, Setup::Server),
    (70, 360, Setup::Server),
    (70, 360, Setup::Sentinel),
];

/// How long before the first scheduled time the loops begin.
const LEAD: Duration = Duration::from_secs(4);

/// About the time of the requests that begin a run, or of those that end it.
const STEPS: Duration = Duration::from_millis(6);
