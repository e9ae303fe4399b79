//! A sale under faults: processes in Rust, Python, Go and Node.js sell from one stock under one
//! lock, and the books must agree afterwards. The control uses the lock alone, and must show damage.
//!
//! In Redis, each guarded seller takes turns between `run` and `update`. So does the last release's
//! Go client, which sells beside them.

mod books;
mod faults;
pub(super) mod plain_lock;
mod seller;
mod tap;
mod updates;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use tenure_testkit::ServerKind::{self, Valkey91};
use tenure_testkit::{SqlKind, SqlServer};

use self::books::{Audit, Books};
use self::seller::{Checkpoint, Language, Seller};
use self::tap::Tap;
use super::Load;
use super::failures::Failures;
use super::run::wait_until;
use super::selection::Selection;
use super::stage::{Site, Stage, port_of, with_setting};
use crate::holders::TAG;
use crate::{Trouble, cases, releases};

/// Runs these cases, and prints their tables. Returns whether all passed.
pub(super) fn run(
    selected: Vec<Case>,
    compared: Vec<plain_lock::Case>,
    failures: &Failures,
) -> Result<bool, Trouble> {
    if selected.is_empty() && compared.is_empty() {
        return Ok(true);
    }
    let mut languages: BTreeSet<_> = selected.iter().flat_map(Case::languages).collect();
    if !compared.is_empty() {
        languages.extend(plain_lock::LANGUAGES);
    }
    languages.into_iter().try_for_each(Language::prepare)?;
    if selected.iter().any(Case::has_updates) {
        releases::command()?;
    }
    let rows = Arc::new(Mutex::new(vec![String::new(); selected.len()]));
    let trials = selected.into_iter().enumerate().map(|(index, case)| {
        let rows = Arc::clone(&rows);
        failures.trial(case.name(), move || {
            let (audit, verdict) = case.check();
            let mut rows = rows.lock().expect("no case panics here");
            *rows.get_mut(index).expect("a row for each case") = case.row(&audit);
            Ok(verdict?)
        })
    });
    let compared =
        compared.into_iter().map(|case| failures.trial(case.name(), move || case.check()));
    let have_passed =
        cases::run(compared.chain(trials).collect(), "", Load::Light.runs_per_processor())?;
    let rows = rows.lock().expect("no case panics here");
    if !rows.is_empty() {
        println!("{HEADER}\n{}", rows.concat());
    }
    Ok(have_passed)
}

/// Where the stock is, and what happens to its servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Setting {
    Redis,
    Sql(SqlKind),
    SentinelFailovers,
    ClusterFailovers,
    SlotMigrations,
    /// A primary and one replica, where taps fit before the sellers and the replica.
    PairFailovers,
}

impl Setting {
    const ALL: [Self; 7] = [
        Self::Redis,
        Self::Sql(SqlKind::Postgres),
        Self::Sql(SqlKind::MariaDb),
        Self::SentinelFailovers,
        Self::ClusterFailovers,
        Self::SlotMigrations,
        Self::PairFailovers,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Redis => "server",
            Self::Sql(SqlKind::Postgres) => "postgresql",
            Self::Sql(SqlKind::MariaDb) => "mariadb",
            Self::Sql(SqlKind::MySql) => "mysql",
            Self::SentinelFailovers => "sentinel",
            Self::ClusterFailovers => "cluster",
            Self::SlotMigrations => "migration",
            Self::PairFailovers => "pair",
        }
    }

    fn stage(self) -> Stage {
        match self {
            Self::Redis | Self::Sql(_) => Stage::Server,
            Self::SentinelFailovers => Stage::Sentinel,
            Self::ClusterFailovers | Self::SlotMigrations => Stage::Cluster,
            Self::PairFailovers => Stage::Pair,
        }
    }

    /// Where the stock is in SQL, the lock's server meets no fault, so one version is enough.
    fn kinds(self) -> Option<&'static [ServerKind]> {
        if matches!(self, Self::Sql(_)) { Some(&[Valkey91]) } else { None }
    }

    fn loses_writes(self) -> bool {
        matches!(self, Self::SentinelFailovers | Self::ClusterFailovers | Self::PairFailovers)
    }
}

/// How the sellers write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Writes {
    LockAlone,
    /// Guarded, with `?replicas=0` if there are failovers.
    Guarded,
    /// Guarded, with the default wait for replicas, which gives up one that keeps lagging.
    ByDefault,
    /// Guarded, with `?replicas=N` for all replicas.
    Replicated,
}

/// One row of the table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Case {
    setting: Setting,
    writes: Writes,
    kind: ServerKind,
    selection: Selection,
}

impl Case {
    pub(super) fn all(selection: Selection, seed: u64) -> Vec<Self> {
        let is_full = selection.is_full();
        let mut cases = Vec::new();
        for (offset, setting) in (0..).zip(Setting::ALL) {
            for kind in selection.kinds(setting.kinds(), seed.wrapping_add(offset)) {
                let mut add = |writes| cases.push(Self { setting, writes, kind, selection });
                if setting == Setting::PairFailovers {
                    add(Writes::Replicated);
                    continue;
                }
                // In CI, one control for each kind of data is enough.
                if is_full || setting.stage() == Stage::Server {
                    add(Writes::LockAlone);
                }
                add(Writes::Guarded);
                if is_full && setting.loses_writes() {
                    add(Writes::ByDefault);
                }
                if setting.loses_writes() || is_full && setting.stage() == Stage::Cluster {
                    add(Writes::Replicated);
                }
            }
        }
        cases
    }

    pub(super) fn name(&self) -> String {
        format!("shop::{}::{}::{}", self.setting.name(), self.mode(), self.kind.name())
    }

    fn languages(&self) -> Vec<Language> {
        let mut languages = Language::ALL.to_vec();
        if matches!(self.setting, Setting::Sql(_)) {
            languages.retain(|language| *language != Language::Rust);
            // Its build takes minutes, and Python's seller gets its statements from the same code.
            if self.selection.is_full() {
                languages.push(Language::RustWithSqlx);
            }
        }
        if self.has_updates() {
            languages.extend([Language::Asyncio, Language::ReleasedGo]);
        }
        languages
    }

    /// Where faults strike the seller in this language.
    fn checkpoints(&self, language: Language) -> &'static [Checkpoint] {
        use Checkpoint::{Deciding, Reading, Writing};

        match language {
            Language::ReleasedGo => &[],
            Language::Asyncio => &[Deciding],
            _ if self.has_updates() => &[Reading, Writing, Deciding],
            _ => &[Reading, Writing],
        }
    }

    /// As in the arguments of a seller.
    fn sellers_mode(&self) -> &'static str {
        if !self.is_guarded() {
            return "lock_alone";
        }
        if self.has_updates() { "mixed" } else { "guarded" }
    }

    fn mode(&self) -> &'static str {
        match self.writes {
            Writes::LockAlone => "lock_alone",
            Writes::Guarded => "guarded",
            Writes::ByDefault => "default",
            Writes::Replicated => "replicated",
        }
    }

    fn is_guarded(&self) -> bool {
        self.writes != Writes::LockAlone
    }

    /// An update needs its data on the lock's own servers.
    fn has_updates(&self) -> bool {
        self.is_guarded() && !matches!(self.setting, Setting::Sql(_))
    }

    fn check(&self) -> (Audit, Result<(), String>) {
        let site = self.setting.stage().start(self.kind);
        let mut shop = Shop::open(*self, &site);
        faults::disturb_sellers(&shop);
        // A failover can move the stock the other way, and so hide what the stops have done.
        let was_damaged = shop.books.audit(&[]).disagreement > 0;
        faults::disturb_servers(&shop);
        shop.wait_until_each_sells();
        if self.has_updates() {
            updates::wait_for_the_bell(&shop);
        }
        let reports: Vec<_> = shop.sellers.drain(..).flat_map(Seller::dismiss).collect();
        let audit = shop.books.audit(&reports);
        let verdict = self.judge(&audit, was_damaged).map_err(str::to_owned);
        let verdict = verdict.and_then(|()| updates::check_leftovers(&shop));
        (audit, verdict.map_err(|reason| format!("{reason}: {audit:?}")))
    }

    fn judge(&self, audit: &Audit, was_damaged: bool) -> Result<(), &'static str> {
        if !self.is_guarded() {
            return if was_damaged { Ok(()) } else { Err("the control shows no damage") };
        }
        if was_damaged || audit.disagreement > 0 {
            return Err("the stock and the stored sales disagree");
        }
        if audit.doubled > 0 {
            return Err("a sale is stored twice");
        }
        if audit.refused_but_stored > 0 {
            return Err("a refused sale is stored");
        }
        if audit.wrong_answers > 0 {
            return Err("an update has returned a wrong value, or has run its function twice");
        }
        let may_forget = self.setting.loses_writes() && self.writes != Writes::Replicated;
        if audit.forgotten > 0 && !may_forget {
            return Err("an acknowledged sale is not stored");
        }
        if audit.refused == 0 {
            return Err("no sale was refused, so the run proves nothing");
        }
        Ok(())
    }

    fn row(&self, audit: &Audit) -> String {
        let Audit { sold, disagreement, doubled, refused, refused_but_stored, .. } = audit;
        let Audit { forgotten, unknown, .. } = audit;
        format!(
            "| {} | {sold} | {disagreement} | {doubled} | {refused} | {refused_but_stored} | \
             {forgotten} | {unknown} |\n",
            self.name()
        )
    }
}

/// A case in progress.
struct Shop<'a> {
    case: Case,
    site: &'a Site,
    sellers: Vec<Seller>,
    books: Books<'a>,
}

impl<'a> Shop<'a> {
    fn open(case: Case, site: &'a Site) -> Self {
        let books = match case.setting {
            Setting::Sql(kind) => Books::Sql(SqlServer::start(kind)),
            _ => Books::Redis(&site.servers),
        };
        books.fill();
        if let Some(standby) = &site.standby {
            faults::wait_for_data(standby);
        }
        let mut locks = site.servers.url();
        if case.writes == Writes::Replicated {
            let replicas =
                if site.standby.is_some() { 1 } else { site.servers.replicas_of(TAG).len() };
            locks = with_setting(&locks, &format!("replicas={replicas}"));
        } else if case.setting.loses_writes() && case.writes != Writes::ByDefault {
            // The failovers need sales that the promoted replica lacks.
            locks = with_setting(&locks, "replicas=0");
        }
        let (data, port) = match &books {
            Books::Sql(server) => (server.url(), server.port()),
            Books::Redis(servers) => (servers.url(), port_of(servers.primary_of(TAG))),
        };
        let hire = |language| {
            // Clusters and sentinels announce their own addresses, so no tap fits before them.
            let has_tap = matches!(case.setting.stage(), Stage::Server | Stage::Pair);
            let tap = has_tap.then(|| Tap::to(port));
            let ours = tap.as_ref().map_or(port, Tap::port);
            let tapped = |url: &str| url.replace(&format!(":{port}"), &format!(":{ours}"));
            let mode = case.sellers_mode();
            // In Redis, guarded calls go to the lock's address, so that must be the tap's too.
            Seller::hire(language, [&tapped(&locks), &tapped(&data), mode], seller::TTL, tap)
        };
        let sellers = case.languages().into_iter().map(hire).collect();
        let shop = Self { case, site, sellers, books };
        shop.wait_until_each_sells();
        shop
    }

    fn wait_until_each_sells(&self) {
        self.sellers.iter().for_each(Seller::wait_for_a_sale);
    }

    /// Waits for more sales than can be under way, so that at least one begins and ends meanwhile.
    fn wait_for_sales(&self) {
        let enough = self.sold() + self.sellers.len() + 1;
        wait_until("the sale goes on", || self.sold() >= enough);
    }

    /// The number of acknowledged sales so far.
    fn sold(&self) -> usize {
        self.sellers.iter().map(Seller::sold).sum()
    }
}

const HEADER: &str = "\
    | case | sales | disagreement | doubled | refused | refused but stored \
    | acknowledged but forgotten | outcome unknown |\n\
    |---|---:|---:|---:|---:|---:|---:|---:|";
