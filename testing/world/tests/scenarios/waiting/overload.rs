//! More callers than a lock can serve.

use std::time::Duration;

use tenure::{
    LockGuard, Wait,
    error::{AcquireError, ErrorKind},
};
use tenure_testkit::scale;
use tenure_world::{Client, Server, Setup, Task, World, sleep, timeout};

use super::{
    line::{Line, crowd, hold, lock, nothing_is_left, output_within, wait},
    sale::{CLIENTS, CROWD, Demand, Figures, GivesUp, PATIENCE, Sale, Wants},
};
use crate::{LONG, ms, secs};

const QUORUM: Setup = Setup::Quorum(3);

const CANCELLING: Demand = Demand { gives_up: GivesUp::ByCancelling, ..CROWD };

/// Enough for about 90 holds.
const SPAN: Duration = secs(2);

/// Without a queue, a random client gets three holds in a row. In [`SPAN`], one of four clients
/// would get less than half its share in about every fifth fair sale.
const SPAN_FOR_SHARES: Duration = secs(6);

/// The figures of a sale after its onset.
fn steady(setup: Setup, demand: Demand, span: Duration) -> Figures {
    let mut sale = Sale::at(setup);
    sale.open(demand);
    sale.measure(span)
}

/// Compares a crowd with a few patient callers, who keep the lock just as busy.
#[track_caller]
fn keeps_its_rate(setup: Setup, wants: Wants, crowds: &[Demand]) {
    let has_queue = !matches!(setup, Setup::Quorum(_) | Setup::Proxy);
    let span = if has_queue { SPAN } else { SPAN_FOR_SHARES };
    let calm = steady(setup, Demand { callers: 16, gives_up: GivesUp::Never, wants }, span);
    for demand in crowds {
        compare(&steady(setup, Demand { wants, ..*demand }, span), &calm);
    }
}

#[track_caller]
fn compare(crowded: &Figures, calm: &Figures) {
    let both = format!("{crowded:?}, and without the crowd {calm:?}");
    assert!(calm.holds >= 50, "the lock is idle without the crowd: {both}");
    assert!(10 * crowded.holds >= 9 * calm.holds, "too few holds: {both}");
    assert!(2 * crowded.reads >= calm.reads, "readers starve: {both}");
    let writes = |figures: &Figures| figures.holds - figures.reads;
    assert!(2 * writes(crowded) >= writes(calm), "writers starve: {both}");
    assert!(time_per_hold(crowded) <= 2 * time_per_hold(calm), "too much work: {both}");
    assert_eq!(crowded.unknown + crowded.failed_releases, 0, "{both}");
    assert!(crowded.busy + crowded.cancelled > crowded.holds, "no overload: {both}");
    let least = crowded.holds_by_client.into_iter().min().unwrap() as usize;
    assert!(2 * CLIENTS * least >= crowded.holds as usize, "a client starves: {both}");
}

/// Each crowd takes seconds, so only the soak has more than the first.
fn sample(crowds: &[Demand]) -> &[Demand] {
    crowds.split_at(scale(1, crowds.len())).0
}

fn time_per_hold(figures: &Figures) -> Duration {
    figures.server_time / figures.holds.max(1)
}

#[test]
fn a_lock_keeps_its_rate_while_callers_give_up() {
    keeps_its_rate(Setup::Server, Wants::Lock, &[CROWD, CANCELLING]);
}

#[test]
fn a_semaphore_keeps_its_rate_while_callers_give_up() {
    keeps_its_rate(Setup::Server, Wants::Permit, sample(&[CANCELLING, CROWD]));
}

#[test]
fn a_read_write_lock_keeps_its_rate_while_callers_give_up() {
    keeps_its_rate(Setup::Server, Wants::ReadOrWrite, sample(&[CROWD, CANCELLING]));
}

#[test]
fn a_cluster_keeps_its_rate_while_callers_give_up() {
    keeps_its_rate(Setup::Cluster, Wants::Lock, &[CROWD]);
}

#[test]
fn a_quorum_keeps_its_rate_while_callers_give_up() {
    keeps_its_rate(QUORUM, Wants::Lock, sample(&[CROWD, CANCELLING]));
}

#[test]
fn a_proxy_keeps_its_rate_while_callers_give_up() {
    keeps_its_rate(Setup::Proxy, Wants::Lock, &[CROWD]);
}

/// The larger demand costs the server at most a quarter more scripts for each hold.
#[track_caller]
fn costs_no_more(setup: Setup, demand: Demand, fewer_callers: u32) {
    let few = steady(setup, Demand { callers: fewer_callers, ..demand }, SPAN);
    let many = steady(setup, demand, SPAN);
    let per_hold = |figures: &Figures| figures.scripts as f64 / f64::from(figures.holds);
    assert!(few.holds > 0, "{few:?}");
    assert!(per_hold(&many) <= 1.25 * per_hold(&few), "{many:?}, and with fewer callers {few:?}");
}

#[test]
fn requests_do_not_grow_with_the_callers_that_time_out() {
    costs_no_more(Setup::Server, CROWD, 80);
}

#[test]
fn requests_do_not_grow_with_the_callers_that_cancel() {
    costs_no_more(Setup::Server, CANCELLING, 80);
}

#[test]
fn the_waiters_of_one_client_do_not_race_each_other_on_a_quorum() {
    costs_no_more(QUORUM, Demand { callers: 100, gives_up: GivesUp::Never, ..CROWD }, 16);
}

#[test]
fn the_waiters_of_one_client_do_not_race_each_other_behind_a_proxy() {
    costs_no_more(Setup::Proxy, Demand { callers: 100, gives_up: GivesUp::Never, ..CROWD }, 16);
}

#[test]
fn no_grant_goes_to_a_caller_that_has_left() {
    for demand in [CROWD, CANCELLING] {
        let figures = steady(Setup::Server, demand, SPAN);
        assert!(figures.holds > 0, "{figures:?}");
        // The last grant may still be on its way, and now and then one crosses its caller's undo.
        assert!(figures.grants <= (figures.holds + 1 + figures.holds / 30) as usize, "{figures:?}");
    }
}

/// One request of each caller would take the server longer than a client waits for an answer.
#[test]
fn a_sudden_crowd_gets_no_unknown_outcome_from_a_healthy_server() {
    let mut sale = Sale::at(Setup::Server);
    let onset = sale.open(Demand { callers: 2_500, ..CROWD });
    let later = sale.measure(SPAN);
    for figures in [&onset, &later] {
        assert_eq!(figures.unknown + figures.failed_releases, 0, "{onset:?}, then {later:?}");
    }
    assert!(later.busy > 0, "{later:?}");
}

#[test]
fn no_caller_acquires_or_waits_after_its_deadline() {
    // An attempt at the deadline may be behind a few scripts of each client.
    let latest = PATIENCE + ms(15);
    let figures = steady(Setup::Server, CROWD, SPAN);
    assert!(figures.holds > 0 && figures.longest_success <= latest, "{figures:?}");
    assert!(figures.busy > 0 && figures.longest_failure <= latest, "{figures:?}");
}

/// The lock serves one call in 18, and those have a head start of at least ln 18, about three, times
/// [`PATIENCE`]. A patient waiter must wait as long before it is ahead of them, and then for its turn.
#[track_caller]
fn serves_a_patient_waiter(mut sale: Sale, client: &Client) {
    sale.open(CROWD);
    let waiting = wait(client, client.lock("k"));
    drop(output_within(&sale.world, 5 * PATIENCE, waiting).unwrap());
}

#[test]
fn a_patient_waiter_of_another_client_is_served() {
    let sale = Sale::at(Setup::Server);
    let client = sale.world.client("patient", sale.deployment.url());
    serves_a_patient_waiter(sale, &client);
}

#[test]
fn a_patient_waiter_of_a_crowded_client_is_served() {
    let sale = Sale::at(Setup::Server);
    let client = sale.clients[0].clone();
    serves_a_patient_waiter(sale, &client);
}

#[test]
fn callers_that_wait_in_their_client_keep_their_places() {
    let world = World::new();
    let server = world.server();
    let clients = crowd(&world, &server.url(), 2);
    let guard = hold(&world, &clients[1]);
    let arrive = |client: &Client, count| {
        let call = |_| {
            let lock = lock(client);
            client.start(async move { lock.acquire().await.unwrap().fencing_token() })
        };
        let callers: Vec<_> = (0..count).map(call).collect();
        world.advance(ms(50));
        callers
    };
    let mut callers = arrive(&clients[0], 270);
    callers.extend(arrive(&clients[1], 2));
    callers.extend(arrive(&clients[0], 2));
    callers.extend(arrive(&clients[1], 2));
    assert!(server.waiters("k").len() < 270, "some wait only in their client");

    world.finish(guard.release()).unwrap();

    let numbers: Vec<_> = callers.into_iter().map(|caller| world.finish(caller)).collect();
    assert!(numbers.is_sorted(), "{numbers:?}");
}

/// Whether a caller that waits for 100 ms behind a writer, and may then hold, reports one miss.
fn reports_a_miss(call: impl AsyncFnOnce(tenure::RwLock) + 'static) -> bool {
    let world = World::new();
    let server = world.server();
    let [client, writer] = crowd(&world, &server.url(), 2).try_into().ok().unwrap();
    let guard = hold(&world, &writer);
    let lock = client.rw_lock("k");
    let caller = client.start(async move { call(lock).await });
    world.advance(ms(100));
    world.finish(guard.release()).unwrap();
    world.finish(caller);
    world.advance(ms(10));
    server.has_received(|it| it.mentions("!1 "))
}

#[test]
fn a_caller_whose_time_runs_out_is_a_miss() {
    assert!(reports_a_miss(async |it| drop(it.read().acquire_within(ms(50)).await)));
    assert!(reports_a_miss(async |it| drop(it.write().acquire_within(ms(50)).await)));
    assert!(reports_a_miss(async |it| drop(timeout(ms(50), it.write().acquire()).await)));
    assert!(reports_a_miss(async |it| {
        drop(timeout(ms(150), it.write().run(async |_| sleep(secs(1)).await)).await);
    }));
}

#[test]
fn finished_work_and_a_dropped_guard_report_no_miss() {
    assert!(!reports_a_miss(async |it| drop(it.write().run(async |_| ()).await)));
    assert!(!reports_a_miss(async |it| drop(it.write().acquire().await)));
}

/// Lets enough callers of this client time out at the held lock to overload it.
fn overload(world: &World, client: &Client) {
    let callers: Vec<_> = (0..20).map(|_| wait(client, lock(client).wait(SHORT))).collect();
    for caller in callers {
        assert_eq!(world.finish(caller).unwrap_err().kind(), ErrorKind::Busy);
    }
}

const SHORT: Wait = Wait::Within(ms(100));

#[test]
fn earlier_waiters_keep_their_places_when_their_client_is_overloaded() {
    let world = World::new();
    let server = world.server();
    let clients = crowd(&world, &server.url(), 2);
    let guard = hold(&world, &clients[1]);
    let mut line = Line::at(&world, &server);
    clients.iter().cycle().take(16).for_each(|client| line.join(client));

    overload(&world, &clients[0]);
    world.advance(ms(10));

    assert_eq!(server.waiters("k").len(), 16);
    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
}

#[test]
fn each_caller_has_its_own_entry_again_after_an_overload() {
    let world = World::new();
    let server = world.server();
    let clients = crowd(&world, &server.url(), 2);
    let guard = hold(&world, &clients[1]);
    overload(&world, &clients[0]);
    world.advance(ms(600));

    let mut line = Line::at(&world, &server);
    clients.iter().cycle().take(16).for_each(|client| line.join(client));

    world.finish(guard.release()).unwrap();
    line.is_served_in_order();
}

#[test]
fn a_caller_with_other_settings_gets_no_grant_of_the_crowd() {
    let mut sale = Sale::at(Setup::Server);
    sale.open(Demand { callers: 80, ..CROWD });
    let lock = sale.clients[0].lock("k");

    let guard = sale.world.finish(lock.clone().label("special").acquire()).unwrap();
    assert!(guard.token().as_str().ends_with("@special"));
    drop(guard);
    let guard = sale.world.finish(lock.ttl(secs(500)).min_validity(secs(400)).acquire()).unwrap();
    assert!(guard.valid_for() > Some(secs(400)));
}

#[test]
fn a_shutdown_ends_local_waits_and_leaves_no_entry() {
    let world = World::new();
    let server = world.server();
    let clients = crowd(&world, &server.url(), 2);
    let _guard = hold(&world, &clients[1]);
    let waiters: Vec<_> = (0..10).map(|_| wait(&clients[0], lock(&clients[0]))).collect();
    overload(&world, &clients[0]);

    world.finish(tenure::Client::clone(&clients[0]).shutdown()).unwrap();

    assert!(server.waiters("k").is_empty());
    for waiter in waiters {
        assert!(matches!(world.finish(waiter), Err(AcquireError::EngineStopped { .. })));
    }
}

#[test]
fn a_wait_that_ends_behind_other_attempts_does_not_blame_the_server() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    drop(hold(&world, &alice));
    server.set_cost(Duration::from_micros(200));
    let _flood: Vec<_> = (0..500).map(|nth| wait(&alice, alice.lock(format!("k{nth}")))).collect();
    world.advance(ms(1));

    let error = world.finish(alice.lock("last").wait(SHORT).acquire()).unwrap_err();

    assert!(error.to_string().contains("behind earlier calls of this client"), "{error}");
}

/// Leases that are lost if a renewal takes 1.3 s.
fn other_leases(world: &World, clients: &[Client]) -> Vec<LockGuard> {
    let acquire = |(nth, client): (u32, &Client)| {
        world.finish(client.lock(format!("other{nth}")).ttl(secs(2)).acquire()).unwrap()
    };
    (0..12).zip(clients.iter().cycle()).map(acquire).collect()
}

fn lost(leases: &[LockGuard]) -> usize {
    leases.iter().filter(|guard| guard.ensure_held().is_err()).count()
}

#[test]
fn other_leases_survive_a_crowd() {
    for demand in [CROWD, CANCELLING] {
        let mut sale = Sale::at(Setup::Server);
        let leases = other_leases(&sale.world, &sale.clients);
        let demand = Demand { callers: 1_500, ..demand };
        sale.open(demand);
        let figures = sale.measure(SPAN);
        assert_eq!(lost(&leases), 0, "{demand:?}: {figures:?}");
    }
}

/// One client makes so many single attempts at once that the server needs seconds for them.
#[track_caller]
fn survives_a_flood(key: fn(usize) -> String) {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let mut leases = other_leases(&world, std::slice::from_ref(&alice));
    server.set_cost(Duration::from_micros(200));

    let attempt = |nth| {
        let lock = alice.lock(key(nth)).ttl(LONG);
        alice.start(async move { lock.try_acquire().await })
    };
    let attempts: Vec<_> = (0..3_000).map(attempt).collect();
    world.advance(ms(10));
    let began = world.now();
    let released = world.finish(leases.pop().unwrap().release());
    let release_took = world.now() - began;
    world.until("all attempts return", || attempts.iter().rev().all(Task::is_finished));

    let outcomes: Vec<_> = attempts.into_iter().map(|task| world.finish(task)).collect();
    let unknown = outcomes.iter().filter(|outcome| outcome.is_err()).count();
    let lost = lost(&leases);
    let figures = format!("{lost} lost, {unknown} unknown, a release took {release_took:?}");
    assert!(lost == 0 && unknown == 0 && release_took < secs(1), "{figures}");
    released.unwrap();
}

#[test]
fn renewals_and_releases_pass_a_flood_of_attempts_at_one_key() {
    survives_a_flood(|_| "k".to_owned());
}

#[test]
fn renewals_and_releases_pass_a_flood_of_attempts_at_many_keys() {
    survives_a_flood(|nth| format!("k{nth}"));
}

/// `noticed` is how long a client may still rely on what it saw before the outage.
#[track_caller]
fn is_unknown_during(outage: fn(&Server), noticed: Duration, repair: fn(&Server)) {
    let mut sale = Sale::at(Setup::Server);
    let before = sale.open(Demand { callers: 80, ..CROWD });
    assert!(before.busy > 0, "{before:?}");

    outage(&sale.server);
    sale.world.advance(noticed);
    let during = sale.measure(secs(4));
    assert!(during.unknown >= 80 && during.busy == 0 && during.holds == 0, "{during:?}");

    repair(&sale.server);
    sale.world.advance(secs(3));
    let after = sale.measure(secs(1));
    assert!(after.unknown == 0 && after.holds > 0, "{after:?}");
}

#[test]
fn a_crowd_is_told_unknown_while_the_server_is_down() {
    is_unknown_during(Server::kill, PATIENCE, Server::start_again);
}

#[test]
fn a_crowd_is_told_unknown_while_the_server_is_silent() {
    // The interval of the heartbeat, and the time limit of a request.
    is_unknown_during(Server::freeze, secs(1 + 2), Server::thaw);
}

/// The lock stays held, so no hand-over removes the entries.
#[test]
fn the_entries_of_a_crowd_leave_with_its_last_caller() {
    for demand in [CROWD, CANCELLING] {
        let mut sale = Sale::at(Setup::Server);
        let holder = sale.world.client("holder", sale.deployment.url());
        let _guard = sale.world.finish(holder.lock("k").ttl(LONG).acquire()).unwrap();
        sale.open(Demand { callers: 40, ..demand });
        // A healthy server is "busy" however long ago the lock last changed hands.
        let figures = sale.measure(secs(6));
        assert_eq!(figures.unknown, 0, "{figures:?}");

        sale.close();
        sale.world.within(ms(100), "the queue is empty", || sale.server.waiters("k").is_empty());
    }
}

#[test]
fn nothing_remains_after_a_sale() {
    let sales = [
        (Setup::Server, CROWD),
        (Setup::Server, Demand { wants: Wants::Permit, ..CANCELLING }),
        (Setup::Server, Demand { wants: Wants::ReadOrWrite, ..CROWD }),
        (Setup::Proxy, CANCELLING),
        (QUORUM, CROWD),
    ];
    for (setup, demand) in sales {
        let mut sale = Sale::at(setup);
        let demand = Demand { callers: 80, ..demand };
        sale.open(demand);
        sale.close();
        // Less than a provisional grant, which would hide a missing release.
        sale.world.advance(ms(300));
        for server in sale.deployment.servers_of("k") {
            // The marker of a quorum has no TTL.
            let is_clean =
                if setup == QUORUM { !server.exists("k") } else { nothing_is_left(&server) };
            assert!(is_clean, "{demand:?}: {:?}", server.keys());
        }
        let afterwards = sale.measure(secs(10));
        assert_eq!(afterwards.grants, 0, "{demand:?}: {afterwards:?}");
    }
}
