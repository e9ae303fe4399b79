//! The unfenced shop under tenure and under the tutorials' `SET NX` lock, with sellers in Rust and Go.
//! Each fault strikes a holder between its read and its write, and is far shorter than the TTL. So
//! neither lock may have a stale write, and tenure may lose no lease.

use std::thread::sleep;
use std::time::Duration;

use libtest_mimic::Failed;
use tenure_testkit::{Proxy, ServerKind};

use super::books::{Books, STOCK};
use super::faults::prepare_failover;
use super::seller::{Checkpoint, Language, Seller};
use crate::runs::run::{millis, secs};
use crate::runs::selection::Selection;
use crate::runs::stage::{Site, Stage};

pub(super) const LANGUAGES: [Language; 2] = [Language::Rust, Language::Go];

#[derive(Clone, Copy, Debug)]
pub(in crate::runs) struct Case {
    stage: Stage,
    /// The sellers' mode.
    mode: &'static str,
    kind: ServerKind,
}

impl Case {
    pub(in crate::runs) fn all(selection: Selection, seed: u64) -> Vec<Self> {
        let mut cases = Vec::new();
        for stage in [Stage::Server, Stage::Sentinel] {
            for kind in selection.kinds(None, seed) {
                cases.extend(["lock_alone", "set_nx"].map(|mode| Self { stage, mode, kind }));
            }
        }
        cases
    }

    pub(in crate::runs) fn name(&self) -> String {
        format!("short_faults::{}::{}::{}", self.stage.name(), self.mode, self.kind.name())
    }

    pub(super) fn check(&self) -> Result<(), Failed> {
        LANGUAGES.into_iter().try_for_each(|language| self.strike(language))
    }

    /// Strikes the seller in this language, at servers of its own.
    fn strike(&self, language: Language) -> Result<(), Failed> {
        let site = self.stage.start(self.kind);
        let books = Books::Redis(&site.servers);
        books.fill();
        let sellers = LANGUAGES.map(|language| self.hire(language, &site));
        let wait_until_each_sells =
            || sellers.iter().for_each(|(seller, _)| seller.wait_for_a_sale());
        let faults: &[Fault] = if self.stage == Stage::Server {
            &[pause, stall_route, stall_server]
        } else {
            &[crash]
        };
        for (seller, route) in sellers.iter().filter(|(seller, _)| seller.language == language) {
            for fault in faults {
                wait_until_each_sells();
                fault(&site, seller, route.as_ref());
                // A rival that has got the lock sells meanwhile.
                sleep(millis(300));
                seller.finish_sale();
            }
        }
        wait_until_each_sells();
        let lost: usize = sellers.iter().map(|(seller, _)| seller.lost_leases()).sum();
        let reports: Vec<_> =
            sellers.into_iter().flat_map(|(seller, _)| seller.dismiss()).collect();
        let audit = books.audit(&reports);
        let counts = format!(
            "{} sales, {} lost updates, {lost} lost leases",
            audit.sold, audit.disagreement
        );
        println!("{}, {language:?}: {counts}", self.name());
        if audit.disagreement + lost > 0 { Err(counts.into()) } else { Ok(()) }
    }

    /// Sentinels announce the servers' own addresses, so only one server has a proxy before it.
    fn hire(&self, language: Language, site: &Site) -> (Seller, Option<Proxy>) {
        let route =
            (self.stage == Stage::Server).then(|| Proxy::to(site.servers.primary_of(STOCK)));
        let url = route.as_ref().map_or_else(|| site.servers.url(), Proxy::url);
        (Seller::hire(language, [&url, &url, self.mode], TTL, None), route)
    }
}

/// It leaves the seller at its checkpoint.
type Fault = fn(&Site, &Seller, Option<&Proxy>);

fn pause(_: &Site, seller: &Seller, _: Option<&Proxy>) {
    seller.catch(Checkpoint::Writing);
    seller.process.pause();
    sleep(SPAN);
    seller.process.resume();
}

fn stall_route(_: &Site, seller: &Seller, route: Option<&Proxy>) {
    let route = route.expect("a proxy");
    seller.catch(Checkpoint::Writing);
    route.delay(SPAN);
    sleep(SPAN);
    route.heal();
}

fn stall_server(site: &Site, seller: &Seller, _: Option<&Proxy>) {
    seller.catch(Checkpoint::Writing);
    let frozen = site.servers.primary_of(STOCK).freeze_process();
    sleep(SPAN);
    frozen.thaw();
}

/// The replicas have the holder's key. Without it, a failover gives two holders under any lock. The
/// old primary stays away, since a sentinel that lags could send the plain lock to it.
fn crash(site: &Site, seller: &Seller, _: Option<&Proxy>) {
    let failover = prepare_failover(site);
    let replicas = site.servers.replicas_of(STOCK).len().to_string();
    seller.catch(Checkpoint::Writing);
    let mut primary = failover.old.raw();
    primary.cmd(&["SET", "replicated", "1"]);
    primary.cmd(&["WAIT", &replicas, "0"]);
    failover.old.kill();
    failover.promoted();
}

/// The longest with which a waiter relies on a hand-over. It outlasts a failover on a busy host.
const TTL: Duration = secs(30);

/// Longer than a provisional grant.
const SPAN: Duration = millis(1_500);
