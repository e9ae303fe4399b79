//! The rows: what is measured.

use tenure_testkit::{ServerKind, Setup};

use super::language::Bilingual;
use crate::Trouble;

/// One kind of work, for every library that can do it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BenchRow {
    /// Sixteen workers in four processes at one lock, with the round trip of a network.
    HotKeyFar,
    /// One task at a free lock, with that round trip. Server and network have their own processor.
    CycleFar,
    /// 256 tasks of one client, each with a lock of its own, with that round trip.
    PairsFar,
    /// A hundred callers arrive at one lock together and hold it once, with that round trip.
    Burst,
    /// [`Self::HotKeyFar`] over loopback, like all rows below.
    HotKey,
    /// Thousands of callers in four processes at one lock, most of which reach their deadlines.
    Sale,
    /// A smaller sale whose processes have few callers each, and are far from the server.
    SaleFar,
    /// A sale with two large processes and many small ones.
    SaleMixed,
    /// A sale whose deadlines also end the work.
    SaleLimit,
    /// A sale with one caller in each process, at a server that takes long for each request.
    SaleSlow,
    /// [`Self::CycleFar`] over loopback.
    CycleApart,
    /// [`Self::PairsFar`] over loopback.
    Pairs,
    /// The same on Redis 8.8.
    PairsRedis88,
    /// The same on Redis 7.0.
    PairsRedis70,
    /// Many leases that are held and renewed.
    Leases,
    /// One task at a free lock on five servers.
    FiveServers,
    /// 64 tasks of one client on five servers, each with a lock of its own.
    FiveServersPairs,
    /// A worker waits for a lock whose holder has crashed.
    Crash,
    /// Fifty workers in four processes at a semaphore.
    Semaphore,
    /// The same at a read-write lock.
    ReadWrite,
    /// Tenure alone, with thousands of readers that hold one lock.
    Readers,
    /// Tenure on one server and on three primaries, with the work of four other rows.
    Cluster,
}

impl BenchRow {
    pub(super) const ALL: [Self; 22] = [
        Self::HotKeyFar,
        Self::CycleFar,
        Self::PairsFar,
        Self::Burst,
        Self::HotKey,
        Self::Sale,
        Self::SaleFar,
        Self::SaleMixed,
        Self::SaleLimit,
        Self::SaleSlow,
        Self::CycleApart,
        Self::Pairs,
        Self::PairsRedis88,
        Self::PairsRedis70,
        Self::Leases,
        Self::FiveServers,
        Self::FiveServersPairs,
        Self::Crash,
        Self::Semaphore,
        Self::ReadWrite,
        Self::Readers,
        Self::Cluster,
    ];

    pub(super) fn named(name: &str) -> Result<Self, Trouble> {
        let known = || Self::ALL.map(Self::name).join(", ");
        let found = Self::ALL.into_iter().find(|row| row.name() == name);
        found.ok_or_else(|| format!("no row {name:?}; there are {}", known()).into())
    }

    /// Its name in the file of figures, in documents, and of its charts.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::HotKeyFar => "hot-key-far",
            Self::CycleFar => "cycle-far",
            Self::PairsFar => "pairs-far",
            Self::Burst => "burst",
            Self::HotKey => "hot-key",
            Self::Sale => "sale",
            Self::SaleFar => "sale-far",
            Self::SaleMixed => "sale-mixed",
            Self::SaleLimit => "sale-limit",
            Self::SaleSlow => "sale-slow",
            Self::CycleApart => "cycle-apart",
            Self::Pairs => "pairs",
            Self::PairsRedis88 => "pairs-redis-8.8",
            Self::PairsRedis70 => "pairs-redis-7.0",
            Self::Leases => "leases",
            Self::FiveServers => "five-servers",
            Self::FiveServersPairs => "five-servers-pairs",
            Self::Crash => "crash",
            Self::Semaphore => "semaphore",
            Self::ReadWrite => "read-write",
            Self::Readers => "readers",
            Self::Cluster => "cluster",
        }
    }

    /// What each round yields, the most important first.
    pub(super) fn measures(self) -> &'static [Measure] {
        match self {
            Self::PairsFar | Self::Pairs | Self::PairsRedis88 | Self::PairsRedis70 => {
                &[PAIRS, SERVER_PER_PAIR]
            }
            Self::FiveServersPairs => &[PAIRS],
            Self::CycleFar | Self::CycleApart | Self::FiveServers => &[CYCLE],
            Self::HotKeyFar | Self::HotKey => &HOT_KEY,
            Self::Burst => &BURST,
            Self::Sale | Self::SaleFar | Self::SaleSlow => &[HOLDS, SERVER_PER_ROUND, UNKNOWN],
            Self::SaleMixed => &[HOLDS, SERVER_PER_ROUND, UNKNOWN, SMALL_SHARE],
            Self::SaleLimit => &[FINISHED, SERVER_PER_ROUND, UNKNOWN],
            Self::Leases => &[SERVER_LOAD, COMMANDS, LOST],
            Self::Crash => &[CRASH],
            Self::Semaphore | Self::ReadWrite => {
                &[HOLDS, WAIT_P50, WAIT_P99, SCRIPTS, SERVER_PER_HOLD]
            }
            Self::Readers => &READERS,
            Self::Cluster => &[PAIRS, SERVER_PER_PAIR, CYCLE, HOLDS, SERVER_LOAD, COMMANDS],
        }
    }

    pub(super) fn setup(self) -> Setup {
        match self {
            Self::FiveServers | Self::FiveServersPairs => Setup::Quorum(5),
            _ => Setup::Server,
        }
    }

    pub(super) fn server(self) -> ServerKind {
        match self {
            Self::PairsRedis88 => ServerKind::Redis88,
            Self::PairsRedis70 => ServerKind::Redis70,
            _ => NEWEST_VALKEY,
        }
    }

    pub(super) fn is_sale(self) -> bool {
        matches!(
            self,
            Self::Sale | Self::SaleFar | Self::SaleMixed | Self::SaleLimit | Self::SaleSlow
        )
    }

    /// Whether the sides reach the server with the round trip of a data center.
    pub(super) fn is_far(self) -> bool {
        matches!(self, Self::HotKeyFar | Self::CycleFar | Self::PairsFar | Self::Burst)
    }

    /// Whether it has our Python package.
    pub(super) fn is_for_python(self) -> bool {
        self.is_far()
            || matches!(self, Self::Sale | Self::SaleLimit | Self::SaleSlow | Self::CycleApart)
    }

    /// Whether it has our Go client.
    pub(super) fn is_for_go(self) -> bool {
        self.is_far()
            || self.is_sale()
            || matches!(self, Self::CycleApart | Self::Leases)
            || matches!(self, Self::FiveServers | Self::FiveServersPairs)
    }

    /// Whether it has our Node.js package.
    pub(super) fn is_for_node(self) -> bool {
        self.is_far() || matches!(self, Self::Sale | Self::SaleSlow)
    }

    pub(super) fn has_chart(self) -> bool {
        matches!(self, Self::HotKeyFar | Self::CycleFar | Self::PairsFar)
    }

    /// Whether the baseline runs twice, to show the measurement error.
    pub(super) fn has_control(self) -> bool {
        self.is_far()
            || self.is_sale()
            || matches!(self, Self::HotKey | Self::CycleApart)
            || matches!(self, Self::Pairs | Self::PairsRedis88 | Self::PairsRedis70)
    }
}

/// The server of all rows that name no other.
pub(super) const NEWEST_VALKEY: ServerKind = ServerKind::Valkey91;

/// A figure of each round.
#[derive(Clone, Copy, Debug)]
pub(super) struct Measure {
    /// In the file of figures.
    pub(super) name: &'static str,
    /// Above its column.
    pub(super) title: Bilingual,
    pub(super) better: Better,
    pub(super) is_in_chart: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Better {
    High,
    Low,
}

const fn measure(name: &'static str, better: Better, title: Bilingual) -> Measure {
    Measure { name, title, better, is_in_chart: true }
}

const fn only_in_table(name: &'static str, better: Better, title: Bilingual) -> Measure {
    Measure { name, title, better, is_in_chart: false }
}

pub(super) const PAIRS: Measure =
    measure("pairs_per_s", Better::High, Bilingual("locks per second", "每秒加锁释放次数"));

pub(super) const SERVER_PER_PAIR: Measure = measure(
    "server_us",
    Better::Low,
    Bilingual("server CPU per lock, µs", "每把锁的服务器 CPU，µs"),
);

pub(super) const CYCLE: Measure =
    measure("p50_us", Better::Low, Bilingual("acquire and release, µs", "加锁并释放，µs"));

pub(super) const HOLDS: Measure =
    measure("holds_per_s", Better::High, Bilingual("holds per second", "每秒持锁次数"));

pub(super) const FINISHED: Measure = measure(
    "finished_per_s",
    Better::High,
    Bilingual("finished holds per second", "每秒完成的持锁次数"),
);

pub(super) const SMALL_SHARE: Measure = only_in_table(
    "small_share_percent",
    Better::High,
    Bilingual("small clients, % of a fair share", "小客户端所得占公平份额，%"),
);

pub(super) const WAIT_P50: Measure =
    only_in_table("wait_p50_ms", Better::Low, Bilingual("wait p50, ms", "等待 p50，ms"));

pub(super) const WAIT_P99: Measure =
    measure("wait_p99_ms", Better::Low, Bilingual("wait p99, ms", "等待 p99，ms"));

pub(super) const SERVER_PER_HOLD: Measure = measure(
    "server_ms",
    Better::Low,
    Bilingual("server CPU per hold, ms", "每次持锁的服务器 CPU，ms"),
);

pub(super) const SCRIPTS: Measure =
    only_in_table("scripts", Better::Low, Bilingual("scripts per hold", "每次持锁的脚本数"));

const HOT_KEY: [Measure; 7] = [
    HOLDS,
    WAIT_P50,
    WAIT_P99,
    only_in_table("wait_max_ms", Better::Low, Bilingual("longest wait, ms", "最长等待，ms")),
    only_in_table("share_min_percent", Better::High, Bilingual("smallest share, %", "最小份额，%")),
    only_in_table("share_max_percent", Better::Low, Bilingual("largest share, %", "最大份额，%")),
    SERVER_PER_HOLD,
];

pub(super) const SERVER_PER_ROUND: Measure = only_in_table(
    "server_s",
    Better::Low,
    Bilingual("server CPU per round, s", "每轮的服务器 CPU，s"),
);

pub(super) const UNKNOWN: Measure =
    only_in_table("unknown", Better::Low, Bilingual("unknown outcomes", "结果未知的次数"));

pub(super) const LONGEST_SCRIPT: Measure =
    only_in_table("script_max_us", Better::Low, Bilingual("longest script, µs", "最长的脚本，µs"));

pub(super) const BYTES_PER_READER: Measure =
    only_in_table("bytes", Better::Low, Bilingual("bytes per reader", "每个读者的字节数"));

const READERS: [Measure; 6] = [
    LONGEST_SCRIPT,
    only_in_table("acquire_us", Better::Low, Bilingual("acquisition, µs", "加锁，µs")),
    only_in_table("renew_us", Better::Low, Bilingual("batch of renewals, µs", "一批续期，µs")),
    only_in_table("inspect_us", Better::Low, Bilingual("inspection, µs", "查看，µs")),
    only_in_table("release_us", Better::Low, Bilingual("release, µs", "释放，µs")),
    BYTES_PER_READER,
];

pub(super) const SERVED: Measure =
    measure("served_ms", Better::Low, Bilingual("time to serve all, ms", "全部完成用时，ms"));

const BURST: [Measure; 2] = [
    SERVED,
    measure("idle_max_ms", Better::Low, Bilingual("longest idle time, ms", "最长空闲时间，ms")),
];

const SERVER_LOAD: Measure =
    measure("server_percent", Better::Low, Bilingual("server CPU, %", "服务器 CPU，%"));

pub(super) const COMMANDS: Measure =
    measure("commands_per_s", Better::Low, Bilingual("commands per second", "每秒命令数"));

const LOST: Measure = only_in_table("lost", Better::Low, Bilingual("leases lost", "丢失的租约数"));

const CRASH: Measure =
    measure("after_ttl_ms", Better::Low, Bilingual("takeover delay, ms", "接管延迟，ms"));

/// The processes among which contending workers are divided.
pub(super) const HOT_PROCESSES: usize = 4;

/// As long as a short transaction.
pub(super) const HOLD_MS: u32 = 2;
