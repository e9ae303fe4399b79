//! The checks of the last release beside today's version.

mod acl;
mod answers;
mod data;
mod exclusion;
mod flags;
mod go_jobs;
mod library;
mod migration;
mod once;
mod queue;
mod quorum;
mod readers;
mod rollout;
mod semaphore;
mod stopped_writer;
mod topologies;

use crate::releases::versions::Versions;

/// A check's name, and the function that runs it.
pub(crate) type Check = (&'static str, fn(&Versions));

pub(crate) const CHECKS: &[Check] = &[
    // The longest come first, so that they wait beside the others.
    ("together: a rolling upgrade under Sentinel", rollout::under_sentinel),
    ("together: a rolling upgrade at three shards", rollout::at_three_shards),
    ("data: a server", data::a_server_opens_whole),
    ("data: a quorum", data::a_quorum_opens_whole),
    ("data: a store", data::a_store_opens_whole),
    ("data: the local store", data::the_local_store_is_the_same_file),
    ("data: a store, killed while it opens", migration::survives_a_kill_at_any_point),
    ("data: a store with a running holder", migration::keeps_a_running_holder),
    ("together: exclusion", exclusion::jobs_take_turns),
    ("together: hand-over to today", queue::hands_over_to_today),
    ("together: hand-over from today", queue::is_handed_over_to),
    ("together: hand-overs at a store", queue::hand_overs_at_a_store),
    ("together: order at a server", queue::order_at_a_server),
    ("together: order at a cluster", queue::order_at_a_cluster),
    ("together: order at a store", queue::order_at_a_store),
    ("together: between readers at a server", readers::at_a_server),
    ("together: between readers at a store", readers::at_a_store),
    ("together: a stopped writer at a server", stopped_writer::at_a_server),
    ("together: a stopped writer at a store", stopped_writer::at_a_store),
    ("together: a semaphore at a server", semaphore::at_a_server),
    ("together: a semaphore at a store", semaphore::at_a_store),
    ("together: under Sentinel", topologies::under_sentinel),
    ("together: at three shards", topologies::at_three_shards),
    ("together: with replicas under Sentinel", topologies::with_replicas_under_sentinel),
    ("together: with replicas at three shards", topologies::with_replicas_at_three_shards),
    ("together: waiters of a quorum", quorum::a_release_wakes_the_other_version),
    ("together: markers", quorum::markers_mean_the_same),
    ("together: once", once::a_job_runs_once),
    ("together: cron", once::other_spellings_repeat_no_run),
    ("together: a job in Go", go_jobs::a_job_runs_once),
    ("together: a job's loop in Go", go_jobs::loops_share_the_scheduled_times),
    ("command: flags, variables and settings", flags::all_are_accepted),
    ("command: exit codes and JSON", answers::are_the_same),
    ("command: the documented ACL", acl::is_enough),
    ("command: the dashboard's gauges", library::gauges_remain),
    ("library: features", library::features_remain),
    ("library: metrics and events", library::metrics_and_events_remain),
];
