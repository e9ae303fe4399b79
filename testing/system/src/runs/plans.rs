//! The list of runs.

use tenure_testkit::ServerKind::{Redis70, Redis88, Valkey91};

use super::addresses::{readdress_nodes, replace_dead_sentinels, replace_silent_sentinels};
use super::administration::{
    atomic_migration, compete, crashed_voter, emptied_voter, forced_release, full_memory,
    idle_timeout, revoked_channels, revoked_scripts, rolling_upgrade, sale, silent_connections,
    slow_voter, stale_sentinel, switch_over, write_pause,
};
use super::cloud::{frozen_client, login_outage};
use super::failovers::{
    crash, freeze, kill, lag, late_release, move_keys, move_slot, open_slot, partition, promote,
    replace_by_hand, unseen_kill,
};
use super::maintenance::{
    fail_over_after_a_pause, fail_over_behind_backups, fail_over_behind_round_robin,
    fail_over_behind_weights, fail_over_from_afar, move_while_idle, switch_over_after_a_restart,
};
use super::moving_data::{lagging_read_replica, migrate_shares};
use super::partitions::{
    cut_off, cut_off_with_a_replica, fail_over_by_hand, reset_and_cut_off, stall_and_kill,
};
use super::run::{Fault, Plan, Replicas, TTL, secs};
use super::stage::{Detection, Stage};
use super::storms::{
    check_leftovers, client_storm, contend, depose_leaders, overload, quorum_storm, server_storm,
};
use crate::history::Rule;
use crate::holders::Client::{Command, Go, Node, Python, Rust};
use crate::holders::Workload::{
    self, Busy, Cancellations, Catalogue, Contended, Crowded, Failover, Leaders, Leases,
    LimitOnWork, Lull, MixedSizes, Pooled, QuickSales, Shares, Tries, TwoKeys, TwoShops, Varied,
};

pub(super) fn all() -> Vec<Plan> {
    [
        storms(),
        overloads(),
        failovers(),
        partitions(),
        maintenance(),
        new_addresses(),
        administration(),
    ]
    .concat()
}

fn storms() -> Vec<Plan> {
    // Longer than a provisional grant, so that the history tells the two apart.
    let plan = |name, stage, workload, faults: &'static [Fault]| {
        let mut plan = Plan::new(name, stage, workload, faults).ttl(secs(2)).clients(&[Rust]);
        // At this TTL a request times out after 500 ms, which a busy host can cause by itself.
        plan.rules.retain(|rule| *rule != Rule::NoFailedCall);
        plan
    };
    let mut quorum = plan("storm", Stage::Quorum(5), Varied, &[quorum_storm, check_leftovers]);
    // The callers require half of the TTL. The rest is for a busy host, which records a grant late.
    quorum.limits.min_validity = quorum.limits.ttl / 4;
    quorum.limits.min_holds = 20;
    vec![
        quorum.mixed("storm_mixed").processes(4).in_ci(&[Go]),
        quorum.processes(4).clients(&[Rust, Go]).in_ci(&[Rust]),
        plan("storm", Stage::Durable, Cancellations, &[server_storm, check_leftovers])
            .processes(8)
            .clients(&[Rust, Python, Go, Node])
            .in_ci(&[Rust]),
        plan("family_shares", Stage::Server, Shares, &[client_storm])
            .processes(8)
            .clients(&[Rust, Go])
            .in_ci(&[Rust, Go]),
        plan("family_leaders", Stage::Server, Leaders, &[depose_leaders])
            .processes(4)
            .calm(secs(0))
            .in_ci(&[Rust]),
        Plan::new("crowd", Stage::Server, Crowded, &[contend])
            .processes(8)
            .calm(secs(0))
            .clients(&[Rust, Python, Go, Node])
            .in_ci(&[Rust]),
        plan("family_two_keys", Stage::Server, TwoKeys, &[contend])
            .processes(2)
            .ttl(TTL)
            .calm(secs(0))
            .clients(&[Rust, Go, Node])
            .in_ci(&[Go]),
    ]
}

fn overloads() -> Vec<Plan> {
    let plan = |name, workload| {
        let mut plan = Plan::new(name, Stage::Server, workload, &[overload]);
        // On a busy host, a wait this short may end before the server's first answer.
        plan.rules.retain(|rule| *rule != Rule::NoFailedCall);
        plan.processes(0).calm(secs(0)).clients(&[Rust, Go])
    };
    vec![
        plan("overload_sizes", MixedSizes).clients(&[Rust, Python, Go, Node]).in_ci(&[Go]),
        plan("overload_work", LimitOnWork).in_ci(&[Rust, Go]),
        plan("overload_released", MixedSizes).beside_release().in_ci(&[Rust]),
    ]
}

fn failovers() -> Vec<Plan> {
    // Shorter than most failovers, so that leases are lost; and shorter than a recovery may take,
    // since the key of a lost lease can stay for this long.
    let plan = |name, stage, workload, faults: &'static [Fault]| {
        Plan::new(name, stage, workload, faults).ttl(secs(3)).rules(&[Rule::Resumed])
    };
    let crashed = |stage| {
        let mut plan = plan("failover_crash", stage, Contended, &[crash]).ttl(TTL);
        // The failover may lose a release.
        plan.limits.recovery += TTL;
        plan
    };
    let mut plans = vec![
        crashed(Stage::Sentinel).in_ci(&[Rust, Command]),
        crashed(Stage::Cluster).in_ci(&[Python]),
        plan("failover_by_hand", Stage::Sentinel, Failover, &[replace_by_hand]),
        plan("failover_probes", Stage::Sentinel, Failover, &[late_release, unseen_kill])
            .clients(&[Rust]),
        plan("failover_probes", Stage::Cluster, Failover, &[unseen_kill, open_slot])
            .clients(&[Rust]),
    ];
    let series: [(Stage, &[Fault]); 2] = [
        (Stage::Sentinel, &[kill, freeze, partition, promote, lag]),
        (Stage::Cluster, &[kill, freeze, partition, promote, move_keys, move_slot, lag]),
    ];
    for (stage, faults) in series {
        plans.extend([
            plan("failover_series", stage, Failover, faults),
            plan("failover_replicas", stage, Failover, faults).replicas(Replicas::All),
            plan("failover_semaphores", stage, Shares, faults)
                .replicas(Replicas::All)
                .clients(&[Rust, Go]),
            plan("failover_control", stage, Failover, &[lag, lag, lag])
                .replicas(Replicas::Zero)
                .rules(&[Rule::ControlFails])
                .clients(&[Rust, Go]),
        ]);
    }
    plans
}

/// A failover with the default times of clients and servers. Python and Go share each run.
fn with_defaults(
    name: &'static str,
    stage: Stage,
    workload: Workload,
    faults: &'static [Fault],
) -> Plan {
    let mut plan = Plan::new(name, stage, workload, faults).rules(&[Rule::Resumed]);
    plan.detection = Detection::Default;
    plan.partner = Some(Python);
    // The failover may lose a release.
    plan.limits.recovery += TTL;
    plan.calm += TTL;
    plan.processes(0).clients(&[Go]).in_ci(&[Go])
}

/// What the default protects in a partition.
fn partitions() -> Vec<Plan> {
    use Stage::{Cluster, Pair, Sentinel};

    let plan = |name, stage, faults: &'static [Fault]| with_defaults(name, stage, TwoShops, faults);
    let losing = |name, stage, faults| {
        let mut plan = plan(name, stage, faults);
        plan.rules = vec![Rule::Complete, Rule::ControlLosesCommits];
        plan
    };
    let all = &[Sentinel, Cluster, Pair];
    let protected: [([&str; 2], &[Stage], &[Fault]); 4] = [
        (["default_stalled", "default_stalled_control"], all, &[stall_and_kill]),
        (["default_cut_off", "default_cut_off_control"], all, &[cut_off]),
        (
            ["default_cut_off_two", "default_cut_off_two_control"],
            &[Sentinel],
            &[cut_off_with_a_replica],
        ),
        (["default_operator", "default_operator_control"], &[Sentinel], &[fail_over_by_hand]),
    ];
    let mut plans = vec![
        plan("default_reset", Sentinel, &[reset_and_cut_off]),
        // Without sentinels, nothing tells this fault from a replica's own, so clients give it up.
        losing("default_reset_limit", Cluster, &[reset_and_cut_off]),
        losing("default_reset_limit", Pair, &[reset_and_cut_off]).rules(&[Rule::ControlFails]),
    ];
    for ([name, control_name], stages, faults) in protected {
        for &stage in stages {
            let mut control = losing(control_name, stage, faults).replicas(Replicas::Zero);
            // Only there do clients stay at the old primary. Elsewhere an overlap is luck.
            if (name, stage) == ("default_cut_off", Pair) {
                control = control.rules(&[Rule::ControlFails]);
            }
            plans.extend([plan(name, stage, faults), control]);
        }
    }
    plans
}

/// What the default protects in a planned failover.
fn maintenance() -> Vec<Plan> {
    use Stage::{Pair, Sentinel, SentinelPair, Server};

    let plan =
        |name, stage, faults: &'static [Fault]| with_defaults(name, stage, QuickSales, faults);
    vec![
        plan("default_planned_restart", Pair, &[switch_over_after_a_restart]),
        plan("default_planned_pause", SentinelPair, &[fail_over_after_a_pause]),
        with_defaults("default_planned_move", Server, Lull, &[move_while_idle]),
        plan("default_planned_distant", SentinelPair, &[fail_over_from_afar]),
        plan("default_planned_distant", Sentinel, &[fail_over_from_afar]),
        with_defaults(
            "default_planned_round_robin",
            SentinelPair,
            Catalogue,
            &[fail_over_behind_round_robin],
        ),
        with_defaults(
            "default_planned_weights",
            SentinelPair,
            Catalogue,
            &[fail_over_behind_weights],
        ),
        plan("default_planned_backups", Sentinel, &[fail_over_behind_backups]),
    ]
}

fn new_addresses() -> Vec<Plan> {
    // The key of a lost lease expires before a recovery must be over. At this TTL, a host that
    // stalls for 750 ms fails a try, so CI has these cases on virtual time, in `testing/topology`.
    let plan = |name, stage, faults: &'static [Fault]| {
        Plan::new(name, stage, Busy, faults).processes(0).ttl(secs(3)).rules(&[Rule::Resumed])
    };
    vec![
        plan("new_addresses", Stage::Cluster, &[readdress_nodes]),
        plan("new_addresses", Stage::Sentinel, &[replace_dead_sentinels]),
        plan("new_addresses_silent", Stage::Sentinel, &[replace_silent_sentinels]),
    ]
}

fn administration() -> Vec<Plan> {
    // These faults start the holders. No renewal comes in time to hide a lost key.
    let long_leases = |name, stage, faults: &'static [Fault]| {
        Plan::new(name, stage, Leases, faults).processes(0).ttl(secs(60))
    };
    let contest = |name, stage, faults: &'static [Fault]| {
        Plan::new(name, stage, Contended, faults).processes(1).calm(secs(0))
    };
    let slow = Plan::new("slow_voter", Stage::Quorum(3), Contended, &[slow_voter]).calm(secs(0));
    let emptied = long_leases("emptied_voter", Stage::Quorum(3), &[emptied_voter]).calm(secs(0));
    vec![
        Plan::new("crashed_voter", Stage::Quorum(3), Leases, &[crashed_voter])
            .processes(0)
            .calm(TTL)
            .in_ci(&[Rust, Go]),
        slow.mixed("slow_voter_mixed"),
        slow,
        emptied.mixed("emptied_voter_mixed"),
        emptied.clients(&[Rust, Go]).in_ci(&[Go]),
        long_leases("atomic_migration", Stage::Cluster, &[atomic_migration])
            .kinds(&[Valkey91, Redis88])
            .calm(secs(2))
            .in_ci(&[Rust, Go]),
        Plan::new("migrating_shares", Stage::Cluster, Shares, &[migrate_shares])
            .clients(&[Rust, Go])
            .in_ci(&[Go]),
        Plan::new("read_replica", Stage::Server, Contended, &[lagging_read_replica])
            // Otherwise each write would wait for that replica, and no read would be stale.
            .replicas(Replicas::Zero)
            .processes(2)
            .in_ci(&[Rust]),
        long_leases("rolling_upgrade", Stage::MixedPair, &[rolling_upgrade])
            .kinds(&[Valkey91, Redis88])
            .calm(secs(2))
            .in_ci(&[Rust, Node]),
        // The Go client promises to notice a deleted key only at its next renewal.
        long_leases("forced_release", Stage::Server, &[forced_release])
            .calm(secs(0))
            .clients(&[Rust, Python, Node, Command])
            .in_ci(&[Rust, Command]),
        contest("one_address", Stage::Pair, &[switch_over, compete]).in_ci(&[Rust, Go]),
        Plan::new("stale_sentinel", Stage::Sentinel, Contended, &[stale_sentinel])
            .processes(0)
            .in_ci(&[Rust, Go]),
        Plan::new("idle_timeout", Stage::Tls, Tries, &[idle_timeout])
            .processes(1)
            .in_ci(&[Rust, Python, Go]),
        Plan::new("silent_connections", Stage::Server, Pooled, &[silent_connections])
            .processes(0)
            .calm(TTL)
            .in_ci(&[Rust, Go]),
        Plan::new("frozen_client", Stage::Server, Tries, &[frozen_client])
            .processes(1)
            .calm(secs(1))
            .in_ci(&[Node, Go]),
        contest("login_outage", Stage::Server, &[login_outage]).processes(0).in_ci(&[Go, Command]),
        Plan::new("write_pause", Stage::Server, Tries, &[write_pause])
            .processes(0)
            .calm(secs(3))
            .in_ci(&[Go, Command]),
        // Only Redis 8 refuses SUBSCRIBE while its memory is full.
        contest("full_memory", Stage::Server, &[full_memory, compete])
            .kinds(&[Redis88, Valkey91, Redis70])
            .in_ci(&[Rust]),
        contest("revoked_channels", Stage::Server, &[revoked_channels, compete]).in_ci(&[Python]),
        // A command that has exited cannot repeat its release.
        contest("revoked_scripts", Stage::Server, &[revoked_scripts, compete])
            .clients(&[Rust, Python, Go, Node]),
        Plan::new("sale", Stage::Server, Leases, &[sale])
            .processes(0)
            .calm(TTL * 3 / 2)
            .clients(&[Rust, Python, Go, Node]),
    ]
}
