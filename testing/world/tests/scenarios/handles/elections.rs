//! A candidate keeps campaigning through losses and outages, and an observer follows the leaders.

use std::{cell::RefCell, future::pending, rc::Rc};

use tenure::{
    Election, Lease, LockOptions, LossReason,
    error::{AcquireError, InspectError, RunError},
};
use tenure_world::{Client, Task, World, timeout};

use crate::{
    lease::{close, connected},
    ms, secs,
};

fn election(client: &Client) -> Election {
    client.election("scheduler").with_options(LockOptions::new().ttl(secs(3)))
}

/// A candidate whose work never ends.
struct Candidate {
    /// The lease of each term. The work keeps a clone of the `Rc` while it runs.
    terms: Rc<RefCell<Vec<Lease>>>,
    campaign: Task<Result<(), RunError<()>>>,
}

impl Candidate {
    fn start(client: &Client, name: &'static str) -> Self {
        let terms = Rc::<RefCell<Vec<Lease>>>::default();
        let weak = Rc::downgrade(&terms);
        let work = move |lease| {
            let terms = weak.upgrade().unwrap();
            async move {
                terms.borrow_mut().push(lease);
                pending::<()>().await;
            }
        };
        let election = election(client);
        Self { terms, campaign: client.start(async move { election.lead(name, work).await }) }
    }

    fn works(&self) -> bool {
        Rc::strong_count(&self.terms) > 1
    }

    fn terms(&self) -> Vec<Lease> {
        self.terms.borrow().clone()
    }
}

#[test]
fn a_leader_returns_after_its_server_was_gone() {
    let world = World::new();
    let server = world.server();
    let client = world.client("alice", &server.url());
    let alice = Candidate::start(&client, "alice");
    world.until("alice leads", || alice.works());

    server.kill();
    world.within(secs(3), "her work is dropped", || !alice.works());
    let mut observer = election(&client).observe();
    for _ in 0..2 {
        assert!(matches!(world.finish(observer.next()), Err(InspectError::Unanswered(_))));
    }
    world.throughout(secs(10), "she campaigns", || !alice.works() && !alice.campaign.is_finished());
    server.start_empty();

    world.within(secs(2), "she leads again", || alice.works());
    let [first, second] = alice.terms().try_into().unwrap();
    assert!(second.fencing_token() > first.fencing_token());
    assert_eq!(
        world.finish(observer.next()).unwrap().unwrap().fencing_token,
        second.fencing_token()
    );
    alice.campaign.cancel();
    assert_eq!(world.finish(observer.next()).unwrap(), None);
}

/// Otherwise the alerts would take a long term for a stuck lock.
#[test]
fn a_leader_is_known_as_one_after_a_failover_and_after_a_hand_over() {
    let world = World::new();
    let cluster = world.cluster(1, 1);
    let clients = ["alice", "bob", "carol"].map(|name| world.client(name, &cluster.url()));
    let inspect = || world.finish(clients[2].lock("scheduler").inspect()).unwrap();
    let alice = Candidate::start(&clients[0], "alice");
    world.until("alice leads", || alice.works());
    let bob = Candidate::start(&clients[1], "bob");
    let primary = cluster.primary_of("scheduler");
    world.until("bob waits", || primary.waiters("scheduler").len() == 1);

    cluster.fail_over_to(&cluster.replicas_of(&primary).remove(0));

    world.throughout(secs(6), "alice leads on", || alice.works() && !bob.works());
    assert!(inspect().has_leader);
    alice.campaign.cancel();
    world.within(ms(100), "bob leads", || bob.works());
    assert!(inspect().has_leader);
    bob.campaign.cancel();
    let _guard = world.finish(clients[2].lock("scheduler").acquire()).unwrap();
    assert!(!inspect().has_leader);
}

#[test]
fn a_campaign_outlasts_a_server_that_was_never_reached_until_its_wait_is_over() {
    let world = World::new();
    let server = world.server();
    server.kill();
    let alice = world.client("alice", &server.url());
    let patient = alice.election("scheduler");
    let impatient = patient.with_options(LockOptions::new().max_wait(ms(200)));
    let campaign = alice.start(async move { patient.lead("patient", async |_| 7).await });

    let error = world.finish(impatient.lead("impatient", async |_| ())).unwrap_err();
    assert!(matches!(error, RunError::Acquire(AcquireError::NoQuorum(_))), "{error}");
    assert!((ms(200)..=ms(250)).contains(&world.now()), "{:?}", world.now());
    world.throughout(secs(10), "the other goes on", || !campaign.is_finished());
    server.start_again();

    assert_eq!(world.finish(campaign).unwrap(), 7);
    assert_eq!(world.finish(alice.election("scheduler").leader()).unwrap(), None);
}

#[test]
fn closing_the_client_ends_its_leader_and_its_observer() {
    let world = World::new();
    let client = world.client("alice", &world.server().url());
    let alice = Candidate::start(&client, "alice");
    world.until("alice leads", || alice.works());
    let mut observer = election(&client).observe();
    assert!(world.finish(observer.next()).unwrap().is_some());
    let observing = client.start(async move { observer.next().await });
    world.advance(secs(1));

    close(&world, &client).unwrap();

    let led = world.finish(alice.campaign);
    assert!(matches!(led, Err(RunError::Acquire(AcquireError::EngineStopped { .. }))), "{led:?}");
    let observed = world.finish(observing);
    assert!(matches!(observed, Err(InspectError::EngineStopped { .. })), "{observed:?}");
}

#[test]
fn a_candidate_whose_grant_is_lost_leads_for_one_term() {
    let world = World::new();
    let server = world.server();
    let client = connected(&world, "alice", &server.url());
    client.route_to(&server).drop_next_replies_then_cut(1);

    let alice = Candidate::start(&client, "alice");

    world.within(ms(100), "alice leads", || alice.works());
    assert_eq!(client.route_to(&server).connects(), 2, "the reply was lost");
    world.throughout(secs(10), "she leads", || alice.works());
    let [term] = alice.terms().try_into().unwrap();
    let leader = world.finish(election(&client).leader()).unwrap().unwrap();
    assert_eq!(leader.fencing_token, term.fencing_token());
}

#[test]
fn a_leader_that_is_cut_off_stops_before_the_next_one_begins() {
    let world = World::new();
    let server = world.server();
    let [cut_off, other, carol] =
        ["alice", "bob", "carol"].map(|it| world.client(it, &server.url()));
    let alice = Candidate::start(&cut_off, "alice");
    world.until("alice leads", || alice.works());
    let bob = Candidate::start(&other, "bob");
    let mut observer = election(&carol).observe();
    assert_eq!(world.finish(observer.next()).unwrap().unwrap().value, "alice");

    cut_off.unplug();

    world.throughout(secs(4), "one works at most", || !(alice.works() && bob.works()));
    assert!(bob.works());
    assert_eq!(world.finish(observer.next()).unwrap().unwrap().value, "bob");

    cut_off.plug_in();
    world.throughout(secs(10), "bob leads alone", || bob.works() && !alice.works());
    bob.campaign.cancel();
    world.within(ms(10), "alice leads again", || alice.works());
    assert_eq!(world.finish(observer.next()).unwrap().unwrap().value, "alice");
}

#[test]
fn a_leader_that_was_stopped_drops_its_work_and_queues_behind_its_successor() {
    let world = World::new();
    let server = world.server();
    let stopped = world.client("alice", &server.url());
    let alice = Candidate::start(&stopped, "alice");
    world.until("alice leads", || alice.works());
    let bob = Candidate::start(&world.client("bob", &server.url()), "bob");

    stopped.stop();
    world.within(ms(3_100), "bob leads", || bob.works());
    world.advance(secs(1));
    stopped.go_on();

    world.within(ms(0), "her work is dropped", || !alice.works());
    let [hers] = alice.terms().try_into().unwrap();
    assert!(matches!(world.finish(hers.lost()), LossReason::Paused { .. }));
    assert!(bob.terms()[0].fencing_token() > hers.fencing_token());
    world.throughout(secs(10), "bob leads alone", || bob.works() && !alice.works());
    assert_eq!(server.waiters("scheduler").len(), 1);
}

/// Other events arrive faster than the server answers, and each drops the call.
#[test]
fn an_observer_in_a_busy_select_sees_the_leader() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    bob.route_to(&server).delay(ms(5));
    let leading = world.finish(election(&alice).campaign("alice")).unwrap();
    let mut observer = election(&bob).observe();
    let mut next_change = || {
        let seen = (0..200).find_map(|_| world.finish(timeout(ms(2), observer.next())));
        seen.expect("he has seen nothing").unwrap()
    };

    assert_eq!(next_change().unwrap().fencing_token, leading.fencing_token());
    world.finish(leading.release()).unwrap();
    assert_eq!(next_change(), None);
}

#[test]
fn the_clone_of_an_observer_with_a_request_in_progress_sees_the_leader_too() {
    let world = World::new();
    let server = world.server();
    let alice = connected(&world, "alice", &server.url());
    let _leading = world.finish(election(&alice).campaign("alice")).unwrap();
    alice.route_to(&server).delay(ms(5));
    let mut observer = election(&alice).observe();
    assert!(world.finish(timeout(ms(2), observer.next())).is_none());

    let mut clone = observer.clone();

    assert_eq!(world.finish(clone.next()).unwrap().unwrap().value, "alice");
    assert_eq!(world.finish(observer.next()).unwrap().unwrap().value, "alice");
}

#[test]
fn the_work_of_a_leader_keeps_its_state_from_term_to_term() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let election = election(&alice).max_hold(secs(1));
    let mut terms = Vec::new();

    let led = world.finish(election.run("alice", async |lease| {
        terms.push(lease.fencing_token());
        if terms.len() < 3 {
            pending::<()>().await;
        }
    }));

    led.unwrap();
    assert_eq!(terms.len(), 3);
    assert!(terms.is_sorted_by(|earlier, later| earlier < later), "{terms:?}");
    assert!(!server.exists("scheduler"));
}
