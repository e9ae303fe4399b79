//! Made-up histories: a sound one passes, and each flaw breaks its own rule and no other.

use std::time::Duration;

use super::Claim::{Exclusive, Read};
use super::Effect::{DataLoss, Delay, Errors, Harmless, Kill, Outage, Pause};
use super::{Claim, Effect, Entry, Event, History, Limits, Rule, Worker};

const ONE_OF_TWO: Claim = Claim::Permits { permits: 1, limit: 2 };
const TWO_OF_FOUR: Claim = Claim::Permits { permits: 2, limit: 4 };

/// A history with times in milliseconds. The TTL is 2 s, and the run finishes at 100 s.
struct Story {
    entries: Vec<Entry>,
    limits: Limits,
    rules: Vec<Rule>,
    key: &'static str,
}

fn story(rules: &[Rule]) -> Story {
    let limits = Limits { delay: Duration::ZERO, ..Limits::new(Duration::from_secs(2)) };
    let rules = [Rule::ALWAYS, rules].concat();
    Story { entries: Vec::new(), limits, rules, key: "k" }.add(100_000, Event::Finish)
}

/// In the first second a writer holds the lock, and then shares up to their limit.
fn shares() -> Story {
    let mut story = story(&[Rule::Order, Rule::Mixed]);
    story.limits.recovery = Duration::from_millis(1_500);
    story.limits.delay = Duration::from_millis(250);
    let story = story.hold(0, [1, 2, 100]).share(1, TWO_OF_FOUR, &[0, 1], [3, 101, 200]);
    story.share(2, TWO_OF_FOUR, &[2, 3], [4, 102, 200])
}

/// The first leader is killed, the second is paused, and the third resigns. Client 3 leads from 5 s.
fn leaders() -> Story {
    let story = story(&[Rule::Observer]).begin(0, [1, 2, 2_000]).kill(0, 1_000);
    let story = story.begin(1, [3, 2_001, 4_000]).pause(1, [3_000, 4_500]).lose(1, 4_500);
    story.hold(2, [4, 4_001, 4_999]).observed(4_100, 2, 4_001).hold(3, [5, 5_000, 100_001])
}

/// A fault lasts from 10 s to 13 s. Client 0 holds the lock until 10 s, and from 14 s to 40 s.
fn failover(effect: Effect) -> Story {
    let story = story(&[Rule::Order, Rule::Resumed]).fault(None, effect, [10_000, 13_000]);
    story
        .hold(0, [1, 2, 10_000])
        .hold(0, [10_001, 14_000, 30_000])
        .hold(0, [30_001, 30_002, 40_000])
}

impl Story {
    fn add(mut self, ms: u64, event: Event) -> Self {
        self.entries.push(Entry { at: ms * 1000, event });
        self
    }

    fn with(mut self, rule: Rule) -> Self {
        self.rules.push(rule);
        self
    }

    fn without(mut self, is_removed: fn(&Event) -> bool) -> Self {
        self.entries.retain(|entry| !is_removed(&entry.event));
        self
    }

    fn fault(self, client: Option<usize>, effect: Effect, [begin, end]: [u64; 2]) -> Self {
        self.add(begin, Event::Fault { name: "fault".into(), client, effect })
            .add(end, Event::Healed { name: "fault".into(), client })
    }

    fn kill(self, client: usize, ms: u64) -> Self {
        self.add(ms, Event::Fault { name: "kill".into(), client: Some(client), effect: Kill })
    }

    fn pause(self, client: usize, times: [u64; 2]) -> Self {
        self.fault(Some(client), Pause, times)
    }

    fn wait(self, client: usize, claim: Claim, ms: u64) -> Self {
        let key = self.key.into();
        self.add(ms, Event::Wait { worker: Worker(client, 0), key, claim })
    }

    /// The fencing token is the time of the grant.
    fn grant(self, client: usize, slots: &[u32], ms: u64, until: Option<u64>) -> Self {
        let worker = Worker(client, 0);
        let valid_until = until.map(|ms| ms * 1000);
        self.add(ms, Event::Begin { worker, token: Some(ms), slots: slots.into(), valid_until })
    }

    fn begin(self, client: usize, [wait, begin, valid_until]: [u64; 3]) -> Self {
        self.wait(client, Exclusive, wait).grant(client, &[], begin, Some(valid_until))
    }

    fn renew(self, client: usize, ms: u64, until: u64) -> Self {
        self.add(ms, Event::Renewal { worker: Worker(client, 0), valid_until: until * 1000 })
    }

    fn end(self, client: usize, ms: u64) -> Self {
        self.add(ms, Event::End { worker: Worker(client, 0), loss: None })
    }

    fn lose(self, client: usize, ms: u64) -> Self {
        self.add(ms, Event::End { worker: Worker(client, 0), loss: Some("expired".into()) })
    }

    fn share(self, client: usize, claim: Claim, slots: &[u32], times: [u64; 3]) -> Self {
        let [wait, begin, end] = times;
        self.wait(client, claim, wait).grant(client, slots, begin, None).end(client, end)
    }

    fn hold(self, client: usize, times: [u64; 3]) -> Self {
        self.share(client, Exclusive, &[], times)
    }

    /// Gives the hold that was added last another fencing token.
    fn token(mut self, new: u64) -> Self {
        let last = self.entries.iter_mut().rev().find_map(|entry| match &mut entry.event {
            Event::Begin { token, .. } => Some(token),
            _ => None,
        });
        *last.unwrap() = Some(new);
        self
    }

    fn observed(self, ms: u64, client: usize, token: u64) -> Self {
        self.add(ms, Event::Observed { leader: Some((client.to_string(), token)) })
    }

    /// The counters after two writes, of which the fence has refused one.
    fn counted(self, fenced: usize, plain: usize) -> Self {
        let counters = Event::Counters { key: "k".into(), writes: 2, plain, accepted: 1, fenced };
        self.with(Rule::Counters).add(100_001, counters)
    }

    /// The fencing token is the time of the commit.
    fn commit(self, client: usize, ms: u64) -> Self {
        let key = self.key.into();
        self.add(ms, Event::Commit { worker: Worker(client, 0), key, token: ms })
    }

    fn stored(self, tokens: &[u64]) -> Self {
        let key = self.key.into();
        self.add(100_001, Event::Stored { key, tokens: tokens.iter().copied().collect() })
    }

    /// The history, after it was written and read.
    fn history(&self) -> Result<History, String> {
        let start = [Entry { at: 0, event: Event::Start { limits: self.limits } }];
        let text = serde_json::to_string(&[&start[..], &self.entries].concat()).unwrap();
        History::new(serde_json::from_str(&text).unwrap())
    }

    #[track_caller]
    fn breaks(self, rule: Rule) {
        let found = self.history().unwrap().check(&self.rules);
        assert!(!found.is_empty() && found.iter().all(|one| one.rule == rule), "{found:#?}");
    }

    #[track_caller]
    fn passes(self) {
        assert_eq!(self.history().unwrap().check(&self.rules), []);
    }
}

#[test]
fn nobody_holds_beside_an_exclusive_holder() {
    shares().passes();
    shares().share(3, Read, &[0], [5, 50, 60]).breaks(Rule::Exclusion);
    shares().hold(3, [5, 150, 160]).breaks(Rule::Exclusion);
    shares().hold(3, [5, 99, 101]).breaks(Rule::Exclusion);
    shares().hold(3, [5, 100, 101]).passes();
    Story { key: "other", ..shares() }.hold(3, [5, 50, 60]).token(2).passes();
    leaders().observed(5_100, 3, 5_000).renew(1, 2_900, 4_400).breaks(Rule::Exclusion);
}

#[test]
fn a_paused_or_killed_holder_counts_while_its_lease_is_valid() {
    let rival = || shares().hold(4, [902, 2_001, 2_100]);
    let paused = || rival().begin(3, [900, 901, 2_000]).pause(3, [1_000, 3_000]).lose(3, 3_002);
    paused().passes();
    paused().renew(3, 3_001, 5_000).breaks(Rule::Exclusion);
    let killed = || rival().begin(3, [900, 901, 2_000]).kill(3, 1_500);
    killed().passes();
    killed().renew(3, 1_400, 3_000).breaks(Rule::Exclusion);
    let unaware = || rival().wait(3, Exclusive, 900).grant(3, &[], 901, None);
    unaware().pause(3, [1_000, 3_000]).lose(3, 3_002).passes();
    unaware().pause(3, [1_000, 3_000]).end(3, 3_002).breaks(Rule::Exclusion);
}

#[test]
fn only_recently_lost_data_excuses_an_overlap_and_not_for_long() {
    let overlap_at = |effect, ms| failover(effect).hold(1, [ms - 1, ms, ms + 1]);
    overlap_at(DataLoss, 15_000).passes();
    for (effect, ms) in [(DataLoss, 5_000), (DataLoss, 18_001), (Outage, 15_000), (Delay, 15_000)] {
        overlap_at(effect, ms).breaks(Rule::Exclusion);
    }
    failover(DataLoss).hold(1, [14_999, 15_000, 18_001]).breaks(Rule::ToldOfLoss);
}

#[test]
fn the_limit_of_every_holder_counts() {
    shares().share(3, Read, &[4], [5, 150, 160]).breaks(Rule::Limit);
    let story = shares().share(3, TWO_OF_FOUR, &[2, 3], [900, 901, 950]);
    story.share(4, ONE_OF_TWO, &[0], [902, 903, 950]).breaks(Rule::Limit);
}

#[test]
fn a_slot_that_is_held_twice_missing_or_above_the_limit_is_found() {
    let story = shares().share(3, Read, &[0], [900, 901, 950]);
    story.share(4, Read, &[0], [902, 903, 950]).breaks(Rule::Slots);
    for slots in [&[0][..], &[1, 1], &[0, 4]] {
        shares().share(3, TWO_OF_FOUR, slots, [900, 901, 950]).breaks(Rule::Slots);
    }
}

#[test]
fn tokens_grow_in_each_slot_and_across_writers() {
    let next = |claim, slots: &[u32]| shares().share(3, claim, slots, [900, 901, 950]);
    next(Exclusive, &[]).token(102).breaks(Rule::TokensGrow);
    next(Read, &[0]).token(101).breaks(Rule::TokensGrow);
    next(Read, &[9]).token(2).breaks(Rule::TokensGrow);
    next(Read, &[9]).token(3).passes();
    failover(Outage).hold(1, [40_001, 40_002, 40_003]).token(30_002).breaks(Rule::TokensGrow);
    let unused = |called| shares().begin(3, [called, 300, 0]).end(3, 300);
    unused(250).token(50).breaks(Rule::TokensGrow);
    unused(5).token(101).breaks(Rule::TokensGrow);
    unused(5).token(50).passes();
}

#[test]
fn a_loss_needs_a_cause_and_a_timely_report() {
    let begun = |by| story(&[]).begin(1, [40_001, 40_002, 43_000]).fault(None, by, [41_000; 2]);
    begun(Outage).lose(1, 42_999).passes();
    begun(Errors).lose(1, 42_999).breaks(Rule::KeptLease);
    begun(Outage).lose(1, 43_001).breaks(Rule::TimelyLoss);
    begun(Outage).end(1, 43_001).breaks(Rule::TimelyLoss);
    begun(Outage).breaks(Rule::TimelyLoss);
}

#[test]
fn only_its_own_pause_excuses_a_lease_that_arrives_late() {
    let valid_until = |ms| {
        let mut story = story(&[]).begin(1, [60, 70, ms]);
        story.limits.min_validity = Duration::from_millis(30);
        story
    };
    valid_until(100).end(1, 80).passes();
    valid_until(99).pause(1, [65, 68]).end(1, 80).passes();
    valid_until(99).pause(0, [65, 68]).renew(1, 75, 200).end(1, 80).breaks(Rule::MinValidity);
    valid_until(0).end(1, 70).breaks(Rule::MinValidity);
}

#[test]
fn each_wait_ends() {
    let waiting = || shares().wait(3, Read, 900);
    waiting().breaks(Rule::NoLostWaiter);
    waiting().kill(3, 950).passes();
    waiting().add(950, Event::Cancel { worker: Worker(3, 0) }).passes();
    failover(DataLoss).wait(1, Exclusive, 39_000).breaks(Rule::NoLostWaiter);
}

#[test]
fn a_call_fails_only_in_a_fault_and_is_busy_only_beside_another() {
    let worker = Worker(3, 0);
    let failed = |by, ms| failover(by).add(ms, Event::Error { worker, text: "no answer".into() });
    failed(Errors, 18_000).passes();
    failed(Errors, 18_001).breaks(Rule::NoFailedCall);
    failed(Delay, 12_000).breaks(Rule::NoFailedCall);
    let busy = |key| Story { key, ..shares() }.wait(3, Read, 50).add(51, Event::Busy { worker });
    busy("k").passes();
    busy("free").breaks(Rule::FreeKey);
}

#[test]
fn a_lock_that_is_idle_beside_a_waiter_needs_a_fault_that_explains_it() {
    let granted = |ms| shares().share(3, Read, &[0], [1_000, ms, 9_000]);
    granted(4_000).breaks(Rule::Recovery);
    granted(4_000).kill(4, 1_000).passes();
    granted(5_000).kill(4, 1_000).breaks(Rule::Recovery);
    granted(5_000).kill(5, 1_050).pause(6, [2_000, 4_000]).pause(3, [3_500, 4_900]).passes();
    granted(4_500).fault(None, Outage, [1_000, 3_000]).passes();
    granted(4_501).fault(None, Outage, [1_000, 3_000]).breaks(Rule::Recovery);
    granted(4_000).fault(None, Harmless, [1_000, 3_000]).breaks(Rule::Recovery);
    granted(4_000).fault(None, Outage, [3_500, 3_600]).breaks(Rule::Recovery);
}

#[test]
fn a_waiter_may_be_overtaken_only_around_a_fault_that_concerns_it() {
    let waiting = || shares().share(3, Read, &[0], [1_000, 8_001, 8_100]);
    let passed = || waiting().hold(4, [999, 1_001, 4_000]).hold(5, [3_000, 4_001, 8_000]);
    passed().breaks(Rule::Order);
    passed().pause(3, [3_900, 5_000]).passes();
    passed().pause(6, [3_900, 5_000]).breaks(Rule::Order);
    // Client 0 asks again at 30 s, and is served at once.
    let passed = || failover(DataLoss).hold(1, [9_000, 40_001, 40_002]);
    passed().breaks(Rule::Order);
    passed().fault(None, DataLoss, [25_000, 28_000]).passes();
}

#[test]
fn overload_excuses_overtaking_only_while_it_lasts_and_within_twelve_spreads() {
    // So many callers wait for 50 ms, half a spread, and give up at this time.
    let passed = |misses: usize, at: u64, rival: u64| {
        let story = story(&[Rule::Order]).hold(0, [1, 2, 3_000]).hold(1, [1_000, 3_003, 3_004]);
        (10..10 + misses).fold(story.hold(2, [rival, 3_001, 3_002]), |story, client| {
            story
                .wait(client, Exclusive, at - 50)
                .add(at, Event::Busy { worker: Worker(client, 0) })
        })
    };
    passed(3, 1_500, 1_550).passes();
    passed(2, 1_500, 1_550).breaks(Rule::Order);
    passed(3, 1_500, 1_650).breaks(Rule::Order);
    passed(3, 2_150, 2_190).passes();
    passed(3, 2_150, 2_210).breaks(Rule::Order);
}

#[test]
fn holders_that_run_out_of_time_are_found() {
    let after = |timeouts: u64| {
        (1..=timeouts).fold(story(&[Rule::FinishedWork]).hold(0, [1, 2, 3]), |story, n| {
            let story = story.hold(0, [10 * n, 10 * n + 1, 10 * n + 2]);
            story.add(10 * n + 3, Event::Timeout { worker: Worker(0, 0) })
        })
    };
    after(3).passes();
    after(4).breaks(Rule::FinishedWork);
}

#[test]
fn a_group_that_calls_in_vain_is_found() {
    // Client 0 is always served, and client 1 only so often.
    let served = |times: u64| {
        (1..=20).fold(story(&[Rule::FairShare]), |story, n| {
            let story = story.hold(0, [10 * n, 10 * n + 1, 10 * n + 2]);
            if n <= times {
                return story.hold(1, [10 * n, 10 * n + 3, 10 * n + 4]);
            }
            story.wait(1, Exclusive, 10 * n).add(10 * n + 2, Event::Busy { worker: Worker(1, 0) })
        })
    };
    served(0).passes();
    served(0).add(1, Event::Released { client: 1 }).breaks(Rule::FairShare);
    served(3).add(1, Event::Released { client: 1 }).passes();
    let larger = |times| {
        let second_worker = Event::Error { worker: Worker(1, 1), text: String::new() };
        served(times).add(2, second_worker).fault(None, Errors, [1, 3])
    };
    larger(2).breaks(Rule::FairShare);
    larger(3).passes();
}

#[test]
fn a_client_that_gets_no_share_is_found() {
    let after = |holds: u64| {
        let story = story(&[Rule::NoStarvation]).hold(1, [1, 900, 901]);
        (1..=holds).fold(story, |story, n| story.hold(0, [3 * n, 3 * n + 1, 3 * n + 2]))
    };
    after(40).passes();
    after(41).breaks(Rule::NoStarvation);
    after(41).fault(None, Errors, [1, 2]).passes();
}

#[test]
fn an_observer_that_stays_behind_goes_back_or_names_another_is_found() {
    leaders().observed(5_100, 3, 5_000).passes();
    leaders().breaks(Rule::Observer);
    leaders().observed(5_100, 2, 5_000).breaks(Rule::Observer);
    leaders().observed(4_200, 1, 2_001).observed(5_100, 3, 5_000).breaks(Rule::Observer);
}

#[test]
fn counters_equal_their_writes_except_in_a_control() {
    failover(DataLoss).counted(1, 2).passes();
    failover(DataLoss).counted(0, 2).breaks(Rule::Counters);
    failover(DataLoss).counted(2, 2).breaks(Rule::Counters);
    failover(Errors).counted(1, 1).breaks(Rule::Counters);
    let unused = Event::Counters { key: "k".into(), writes: 2, plain: 2, accepted: 0, fenced: 0 };
    failover(DataLoss).with(Rule::Counters).add(100_001, unused).breaks(Rule::Counters);
    Story { key: "other", ..shares() }.hold(3, [5, 6, 7]).counted(1, 2).breaks(Rule::Counters);
    let control = || failover(DataLoss).with(Rule::ControlFails);
    control().hold(1, [14_500, 15_000, 15_001]).counted(1, 1).passes();
    control().hold(1, [14_500, 15_000, 15_001]).counted(1, 2).breaks(Rule::ControlFails);
    control().counted(1, 1).breaks(Rule::ControlFails);
}

#[test]
fn the_last_primary_has_each_reported_commit() {
    let sold = |effect| failover(effect).with(Rule::KeptCommits).commit(0, 5).commit(0, 11_000);
    sold(Outage).stored(&[5, 11_000]).passes();
    // A commit whose outcome was unknown may be stored, but makes up for no other.
    sold(Outage).stored(&[5, 11_000, 12_000]).passes();
    sold(Outage).stored(&[5, 12_000]).breaks(Rule::KeptCommits);
    Story { key: "other", ..sold(Outage) }.stored(&[5, 11_000]).breaks(Rule::KeptCommits);
    sold(DataLoss).stored(&[5]).passes();
    failover(Outage).with(Rule::KeptCommits).stored(&[]).breaks(Rule::KeptCommits);
}

#[test]
fn each_early_client_of_a_control_loses_a_commit() {
    let control = || failover(DataLoss).with(Rule::ControlLosesCommits);
    let sold = || control().commit(0, 5).commit(0, 11_000).commit(1, 6).commit(1, 11_001);
    sold().commit(2, 14_000).stored(&[5, 6, 14_000]).passes();
    sold().stored(&[5, 6, 11_001]).breaks(Rule::ControlLosesCommits);
    control().commit(0, 11_000).stored(&[]).breaks(Rule::ControlLosesCommits);
}

#[test]
fn a_run_that_falls_short_of_its_plan_proves_nothing() {
    story(&[]).breaks(Rule::Complete);
    shares().without(|event| matches!(event, Event::Finish)).breaks(Rule::Complete);
    let unhealed = shares().pause(9, [1, 2]).without(|it| matches!(it, Event::Healed { .. }));
    unhealed.breaks(Rule::Complete);
    let planned = |name: &str| shares().add(1, Event::Planned { name: name.into() });
    planned("kill").breaks(Rule::Complete);
    planned("kill").kill(9, 500).passes();
    let probed = |error| planned("try").add(500, Event::Probe { name: "try".into(), error });
    probed(None).passes();
    probed(Some("refused".into())).breaks(Rule::Probes);
    shares().with(Rule::Resumed).breaks(Rule::Resumed);
    shares().with(Rule::Resumed).kill(9, 150).breaks(Rule::Resumed);
    failover(Outage).with(Rule::Mixed).breaks(Rule::Mixed);
    assert!(shares().without(|event| matches!(event, Event::Begin { .. })).history().is_err());
    assert!(History::new(Vec::new()).is_err());
}

#[test]
fn the_figures_count_each_short_hold_within_a_long_one() {
    let story = failover(DataLoss).hold(1, [14_900, 15_000, 15_100]);
    let figures = story.hold(2, [15_900, 16_000, 16_300]).history().unwrap().figures();
    assert_eq!((figures.overlaps, figures.longest_overlap), (2, 300_000));
    assert_eq!((figures.longest_wait, figures.longest_stall), (3_999_000, 1_000_000));
}
