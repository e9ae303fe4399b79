//! The checks, and the releases to which each applies.

mod acl;
mod answers;
mod data;
mod exclusion;
mod flags;
mod library;
mod migration;
mod once;
mod queue;
mod quorum;
mod readers;
mod semaphore;
mod stopped_writer;
mod topologies;

use crate::releases::list::Release;
use crate::releases::versions::Versions;

#[derive(Debug)]
pub(crate) struct Check {
    pub(crate) name: &'static str,
    pub(crate) applies: fn(&Release) -> bool,
    pub(crate) run: fn(&Versions),
}

pub(crate) const CHECKS: &[Check] = &[
    check("data: a server", always, data::a_server_opens_whole),
    check("data: a quorum", always, data::a_quorum_opens_whole),
    check("data: a store", always, data::a_store_opens_whole),
    check("data: the local store", always, data::the_local_store_is_the_same_file),
    check("data: a store, killed while it opens", always, migration::survives_a_kill_at_any_point),
    check("data: a store with a running holder", always, migration::keeps_or_ends_a_running_holder),
    check("together: exclusion", always, exclusion::jobs_take_turns),
    check("together: hand-over to today", always, queue::hands_over_to_today),
    check("together: hand-over from today", always, queue::is_handed_over_to),
    check("together: hand-overs at a store", Release::shares_store, queue::hand_overs_at_a_store),
    check("together: order at a server", always, queue::order_at_a_server),
    check("together: order at a cluster", always, queue::order_at_a_cluster),
    check("together: order at a store", Release::shares_store, queue::order_at_a_store),
    check("together: between readers at a server", always, readers::at_a_server),
    check("together: between readers at a store", Release::shares_store, readers::at_a_store),
    check("together: a stopped writer at a server", always, stopped_writer::at_a_server),
    check(
        "together: a stopped writer at a store",
        Release::shares_store,
        stopped_writer::at_a_store,
    ),
    check("together: a semaphore at a server", Release::has_shares, semaphore::at_a_server),
    check("together: a semaphore at a store", Release::has_shares, semaphore::at_a_store),
    check("together: under Sentinel", Release::has_topologies, topologies::under_sentinel),
    check("together: at three shards", Release::has_topologies, topologies::at_three_shards),
    check(
        "together: with replicas under Sentinel",
        Release::has_topologies,
        topologies::with_replicas_under_sentinel,
    ),
    check(
        "together: with replicas at three shards",
        Release::has_topologies,
        topologies::with_replicas_at_three_shards,
    ),
    check("together: waiters of a quorum", always, quorum::a_release_wakes_the_other_version),
    check("together: markers", Release::has_once_and_init, quorum::markers_mean_the_same),
    check("together: once", Release::has_once_and_init, once::a_job_runs_once),
    check("together: cron", Release::has_once_and_init, once::a_calendar_disturbs_no_release),
    check("command: flags, variables and settings", always, flags::all_are_accepted),
    check("command: exit codes and JSON", always, answers::are_the_same),
    check("command: the documented ACL", acl::is_documented, acl::is_enough),
    check("command: the dashboard's gauges", Release::has_dashboard, library::gauges_remain),
    check("library: features", always, library::features_remain),
    check("library: metrics and events", always, library::metrics_and_events_remain),
];

const fn check(name: &'static str, applies: fn(&Release) -> bool, run: fn(&Versions)) -> Check {
    Check { name, applies, run }
}

fn always(_: &Release) -> bool {
    true
}
