//! A sample of the random plans, and plans that have broken an invariant before.

use std::ops::Range;

use tenure_core::Share;
use tenure_testkit::{scale, soak_seed};

use super::{
    Run, crossings, crowds, minority, operated,
    plan::{ClientPlan, Plan, PlannedFault, PlannedFaultKind, PlannedHold, stopped_waiters},
    sharing,
};
use crate::random::Draw;

/// This many new seeds in each pass of the soak. An ordinary run takes a sample of the first.
fn seeds(count: u64) -> Range<u64> {
    let first = soak_seed() * count;
    first..first + count.div_ceil(scale(12, 1) as u64)
}

/// Runs a plan. If it breaks a rule, fails with the story of the smallest such plan.
fn sound(plan: &Plan) -> Run {
    let run = plan.run();
    if let Some(breach) = &run.breach {
        let story = plan.shrunk().run_with_story().story.join("\n");
        panic!("seed {}: {breach}\n{story}", plan.seed);
    }
    run
}

#[test]
fn random_plans_break_no_rule() {
    let holds: usize = seeds(300).map(|seed| sound(&Plan::of(seed)).holds).sum();
    assert!(holds > 3 * seeds(300).count(), "{holds}");
}

#[test]
fn clients_are_safe_during_maintenance_and_recover_from_it() {
    let holds: usize = seeds(200).map(|seed| sound(&Plan::with_maintenance(seed)).holds).sum();
    assert!(holds > 3 * seeds(200).count(), "{holds}");
}

#[test]
fn holders_that_read_and_commit_break_no_rule() {
    let plans = seeds(300).flat_map(|seed| [Plan::random(seed), Plan::with_maintenance(seed)]);
    let commits: usize = plans.filter_map(|it| it.with_data()).map(|it| sound(&it).commits).sum();
    assert!(commits > 10 * seeds(300).count(), "{commits}");
}

/// Its renewals wait for replicas, so no request opens the connection that tracks keys.
#[test]
fn a_client_that_only_holds_tracks_its_key_at_a_new_primary() {
    sound(&Plan::of(973));
    sound(&Plan::with_maintenance(122));
}

#[test]
fn key_tracking_follows_a_name_that_moves_to_a_successor() {
    sound(&Plan::with_maintenance(352));
}

#[test]
fn a_waiter_follows_its_listener_to_a_successor() {
    sound(&Plan::with_maintenance(168_148_717));
}

#[test]
fn close_waits_for_a_slow_server_of_a_quorum() {
    sound(&crossings::batches_under_faults(89, &mut Draw::new(89)));
}

#[test]
fn a_holder_with_two_numbers_is_not_taken_for_a_split_for_long() {
    sound(&Plan::of(1_363));
    sound(&Plan::of(2_277));
}

#[test]
fn an_attempt_waits_only_once_for_the_confirmation_of_a_hung_server() {
    sound(&Plan::of(2_322));
}

#[test]
fn clients_recover_once_the_key_of_a_half_released_group_has_ended() {
    sound(&Plan::of(2_472));
    sound(&sharing::shares_under_faults(202_717_074, &mut Draw::new(202_717_074)));
}

#[test]
fn a_first_share_while_pexpire_is_denied_leaves_no_set() {
    sound(&sharing::shares_under_faults(204_098_797, &mut Draw::new(204_098_797)));
}

#[test]
fn a_grant_while_zpopmin_is_denied_leaves_no_entry() {
    sound(&Plan::with_maintenance(162_173_781));
}

#[test]
fn a_denied_command_is_not_taken_for_a_value_of_another_type() {
    sound(&Plan::with_maintenance(159_523_150));
}

#[test]
fn patient_callers_that_have_waited_in_their_clients_are_served_by_their_backdated_requests() {
    sound(&crowds::crowd(9_571_380, &mut Draw::new(9_571_380)));
    sound(&crowds::crowd(9_609_796, &mut Draw::new(9_609_796)));
    sound(&Plan::of(239_284_645));
}

#[test]
fn a_server_that_has_denied_a_command_votes_for_no_lease_that_it_cannot_renew() {
    sound(&minority::long_holds(16_016_331, &mut Draw::new(16_016_331)));
}

#[test]
fn a_last_share_that_is_released_while_del_is_denied_leaves_no_set() {
    sound(&Plan::of(239_649_847));
}

#[test]
fn the_release_of_an_idle_client_reaches_a_restarted_primary_of_sentinels() {
    sound(&Plan::of(240_130_882));
}

#[test]
fn a_successor_watch_keeps_its_suspect_if_the_servers_clock_is_slower() {
    sound(&crossings::long_queue(80_043_626, &mut Draw::new(80_043_626)));
}

/// So the examination after trouble asks no more than a new client can do.
#[test]
fn clients_without_any_trouble_pass_the_examination() {
    for seed in seeds(40) {
        let mut plan = Plan::with_maintenance(seed);
        plan.maintenance.iter_mut().for_each(|it| it.steps.clear());
        plan.clients.iter_mut().for_each(|it| it.holds.clear());
        sound(&plan);
    }
}

#[test]
fn a_failing_minority_costs_no_lease() {
    none_breaks_a_rule(20, minority::long_holds);
}

#[test]
fn a_failing_minority_costs_little_throughput() {
    none_breaks_a_rule(8, minority::brief_holds);
}

/// Few plans depend on the order in which the engine visits a collection, so this needs many.
#[test]
fn a_seed_gives_the_same_run_each_time() {
    // This plan drops a commit just as its pause begins. A random order shows in every other run.
    for seed in [163_827_412; 8].into_iter().chain(seeds(200)) {
        let plan = Plan::of(seed * 7);
        let plan = plan.with_data().unwrap_or(plan);
        let one = plan.run_with_story();
        let other = plan.run_with_story();
        assert_eq!((one.fingerprint, one.story), (other.fingerprint, other.story), "seed {seed}");
    }
}

/// A client that has held the lock before is stopped at about the time of its next grant. Its
/// caller has given up by the time it continues, and closes the client.
fn stopped_at_a_grant(seed: u64) -> Plan {
    let hold = PlannedHold { ttl_ms: 2_000, ..PlannedHold::BRIEF };
    let given_up = PlannedHold { cancelled_after_ms: Some(100), ..hold };
    let kind = PlannedFaultKind::Pause { client: 0, ms: 300 };
    Plan {
        seed,
        servers: 3,
        is_slow: false,
        permits_kill: true,
        has_resp3: true,
        clients: vec![ClientPlan { drift_ppm: 0, tasks: 1, holds: vec![hold, given_up] }],
        faults: vec![PlannedFault { at_ms: 8 + seed % 4, kind }],
        maintenance: None,
        cost_us: 0,
        has_healthy_majority: false,
        has_data: false,
        end_ms: Plan::LATEST_END_MS,
    }
}

#[test]
fn a_grant_that_nobody_waits_for_is_released_before_a_client_closes() {
    for seed in seeds(400) {
        sound(&stopped_at_a_grant(seed));
    }
}

/// The first reply is slow, so the client measures the distance. Meanwhile it is stopped.
#[test]
fn a_wait_continues_if_its_grant_expires_while_the_distance_is_measured() {
    for seed in seeds(400) {
        let holds = vec![PlannedHold { ttl_ms: 800, ..PlannedHold::BRIEF }];
        let freeze = PlannedFaultKind::Freeze { server: 0, ms: 450 };
        let pause = PlannedFaultKind::Pause { client: 0, ms: 500 };
        let faults = [(0, freeze), (450 + seed % 4, pause)];
        let plan = Plan {
            servers: 1,
            clients: vec![ClientPlan { drift_ppm: 0, tasks: 1, holds }],
            faults: faults.map(|(at_ms, kind)| PlannedFault { at_ms, kind }).into(),
            ..stopped_at_a_grant(seed)
        };
        assert_eq!(sound(&plan).holds, 1, "{seed}");
    }
}

#[test]
fn all_waiters_of_a_stopped_process_get_the_lock_soon_after_it_continues() {
    for seed in seeds(2_000) {
        sound(&stopped_waiters(seed, &mut Draw::new(seed)));
    }
}

/// Two tasks of a process take turns, so that only one of them is parked at a time. When the
/// process is stopped, the other one is a successor watch.
#[test]
fn a_stop_is_noticed_if_only_one_of_several_waiters_is_parked() {
    for seed in seeds(500) {
        let hold = |pause_ms, hold_ms| PlannedHold { pause_ms, hold_ms, ..PlannedHold::BRIEF };
        let client = |tasks, holds| ClientPlan { drift_ppm: 0, tasks, holds };
        let mut clients = vec![client(2, vec![hold(30, 20), hold(1, 20)])];
        let others = [hold(1, 230 + seed % 40), hold(100, 320), hold(350, 5)];
        clients.extend(others.map(|hold| client(1, vec![hold])));
        let kind = PlannedFaultKind::Pause { client: 0, ms: 1_700 };
        let plan = Plan {
            servers: 1,
            clients,
            faults: vec![PlannedFault { at_ms: 330, kind }],
            end_ms: 3_000,
            ..stopped_at_a_grant(seed)
        };
        sound(&plan);
    }
}

fn none_breaks_a_rule(count: u64, plan: fn(u64, &mut Draw) -> Plan) {
    for seed in seeds(count) {
        let run = sound(&plan(seed, &mut Draw::new(seed)));
        assert!(run.holds > 0, "{seed}");
    }
}

#[test]
fn a_lease_that_is_detached_after_a_hand_over_keeps_its_ttl() {
    none_breaks_a_rule(300, crossings::detached_after_hand_over);
}

#[test]
fn a_long_queue_of_a_stopped_or_killed_process_delays_the_next_waiter_briefly() {
    none_breaks_a_rule(100, crossings::long_queue);
}

#[test]
fn a_lagging_read_replica_proves_no_grant() {
    sound(&Plan::of(932));
    none_breaks_a_rule(200, crossings::lagging_read_replica);
}

#[test]
fn shares_break_no_rule_while_their_slot_migrates_key_by_key() {
    none_breaks_a_rule(200, operated::shares_in_migrations);
}

#[test]
fn a_server_that_lost_its_data_does_not_make_a_job_run_again() {
    none_breaks_a_rule(100, crossings::job_after_a_loss);
}

#[test]
fn one_of_the_hosts_that_start_together_runs_the_job() {
    none_breaks_a_rule(500, crossings::jobs_together);
}

#[test]
fn a_lock_keeps_changing_hands_under_a_crowd() {
    none_breaks_a_rule(12, crowds::crowd);
}

#[test]
fn a_crowd_breaks_no_rule_under_faults() {
    none_breaks_a_rule(12, crowds::crowd_under_faults);
}

#[test]
fn callers_that_share_scripts_break_no_rule() {
    let mut batches = 0;
    for seed in seeds(100) {
        let run = sound(&crossings::batches_under_faults(seed, &mut Draw::new(seed)));
        batches += run.batches;
    }
    assert!(batches > 3 * seeds(100).count(), "{batches}");
}

#[test]
fn readers_writers_and_permits_break_no_rule_under_faults() {
    let mut holds = 0;
    for seed in seeds(250) {
        holds += sound(&sharing::shares_under_faults(seed, &mut Draw::new(seed))).holds;
    }
    assert!(holds > 4 * seeds(250).count(), "{holds}");
}

#[test]
fn the_shares_of_a_stopped_or_killed_process_delay_the_next_share_briefly() {
    none_breaks_a_rule(50, sharing::stopped_shares);
}

/// The successor watch is stopped too, so the share behind them asks half a second after the lease
/// that it has read. From then on, each stopped process costs it a provisional grant.
#[test]
fn several_stopped_processes_delay_a_share_by_a_lease_and_a_provisional_grant_each() {
    const STOPPED: usize = 4;
    let permit = PlannedHold { share: Share::new(1, 1), ..PlannedHold::BRIEF };
    let due_ms = Some(permit.ttl_ms + 500 + (STOPPED as u64 - 1) * 1_000 + 500);
    let mut holds = vec![PlannedHold { hold_ms: 500, ..permit }];
    holds.extend([PlannedHold { pause_ms: 50, ..permit }; STOPPED]);
    holds.push(PlannedHold { pause_ms: 150, due_ms, ..permit });
    let stop =
        |client| PlannedFault { at_ms: 300, kind: PlannedFaultKind::Pause { client, ms: 20_000 } };
    for seed in seeds(20) {
        let clients = holds.iter().map(|hold| ClientPlan::once(1, *hold)).collect();
        let faults = (1..=STOPPED).map(stop).collect();
        let plan = Plan { faults, ..Plan::calm(seed, 1, clients, &mut Draw::new(seed)) };
        let run = sound(&plan);
        assert_eq!(run.holds, holds.len(), "{seed}");
    }
}

/// The other client's reader watches a hand-over between two writers, and a reader of their client
/// waits behind it. Both readers must enter when the second writer releases.
#[test]
fn a_share_that_confirms_its_grant_skips_no_waiter_of_a_client_that_runs() {
    let writer = PlannedHold { hold_ms: 300, ..PlannedHold::BRIEF };
    let reader =
        PlannedHold { share: Some(Share::READER), due_ms: Some(1_200), ..PlannedHold::BRIEF };
    for seed in seeds(20) {
        let clients = vec![
            ClientPlan { drift_ppm: 0, tasks: 2, holds: vec![writer, reader] },
            ClientPlan::once(1, PlannedHold { pause_ms: 100, ..reader }),
        ];
        sound(&Plan::calm(seed, 1, clients, &mut Draw::new(seed)));
    }
}

#[test]
fn a_crowd_that_gives_up_before_any_answer_does_not_stall_the_lock() {
    for seed in [2_245, 2_945] {
        sound(&Plan::of(seed));
    }
}
