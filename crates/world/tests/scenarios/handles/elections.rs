//! A candidate keeps campaigning through losses and outages, and an observer follows the leaders.

use std::{cell::RefCell, future::pending, rc::Rc};

use tenure::{AcquireError, Election, InspectError, Lease, LockOptions, LossReason, RunError};
use tenure_world::{Client, Task, World};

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
    assert_eq!(world.finish(observer.next()).unwrap().unwrap().number, second.fencing_token());
    alice.campaign.cancel();
    assert_eq!(world.finish(observer.next()).unwrap(), None);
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
    assert_eq!(leader.number, term.fencing_token());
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
