//! One hold serves many orders. Every caller gets one answer, and "busy" means "not run".

use std::{
    cell::RefCell,
    collections::{BTreeSet, HashMap},
    error::Error,
    panic::resume_unwind,
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use tenure::{
    Batcher, Lease, LockGuard,
    data::cmd,
    error::{AcquireError, BatchError, ErrorKind, WorkError},
};
use tenure_world::{Client, Server, Setup, Task, World, now, sleep, timeout};

use crate::{LONG, in_each, ms, secs};

const WAIT: Duration = secs(1);

/// Time for a few round trips.
const MOMENT: Duration = ms(10);

type Results = Result<HashMap<String, String>, Box<dyn Error + Send + Sync>>;
type Call = Task<Result<String, BatchError>>;

tokio::task_local!(static USER: &'static str);

/// What the work does for an order, whose result is its ID.
#[derive(Clone, Copy)]
enum Step {
    Nothing,
    /// Until the batch has taken this long.
    Sleep(Duration),
    CommitAfter(Duration),
    AcquireAgain,
    Omit,
    Panic,
}

async fn work(client: tenure::Client, lease: Lease, orders: Vec<(String, Step)>) -> Results {
    assert!(USER.try_with(|_| ()).is_err(), "the work has a caller's context");
    let began = now();
    let mut results = HashMap::new();
    for (id, step) in orders.into_iter().rev() {
        match step {
            Step::Nothing => {}
            Step::Sleep(span) => sleep((began + span).saturating_sub(now())).await,
            Step::CommitAfter(span) => {
                sleep(span).await;
                lease.data().commit([cmd("APPEND", "{k}:log").arg(id.as_str())]).await?;
            }
            Step::AcquireAgain => drop(client.lock("k").acquire_within(MOMENT).await?),
            Step::Omit => continue,
            // This bypasses the hook by which any panic fails a scenario.
            Step::Panic => resume_unwind(Box::new("out of paper")),
        }
        results.insert(id.clone(), id);
    }
    Ok(results)
}

async fn echo<K, V>(_: Lease, _: K, orders: Vec<(String, V)>) -> Results {
    Ok(orders.into_iter().map(|(id, _)| (id.clone(), id)).collect())
}

/// A process with a batcher.
struct Shop {
    client: Client,
    sales: Batcher<&'static str, Step, String>,
    worker: Task<()>,
    /// The IDs of each batch that the work has seen, with spaces between them.
    batches: Rc<RefCell<Vec<String>>>,
}

impl Shop {
    fn open(world: &World, name: &str, url: &str, max_size: Option<usize>) -> Self {
        let client = world.client(name, url);
        let batches = Rc::<RefCell<Vec<String>>>::default();
        let seen = Rc::clone(&batches);
        let for_locks = tenure::Client::clone(&client);
        let for_work = for_locks.clone();
        let lock_of = move |key: &&str| match *key {
            "panic" => resume_unwind(Box::new("no such lock".to_owned())),
            key => for_locks.lock(key).ttl(LONG),
        };
        let noted = move |lease, _, orders: Vec<(String, Step)>| {
            let ids: Vec<_> = orders.iter().map(|(id, _)| id.as_str()).collect();
            seen.borrow_mut().push(ids.join(" "));
            work(for_work.clone(), lease, orders)
        };
        let (sales, worker) = Batcher::pair(lock_of, noted, WAIT, max_size, sleep).unwrap();
        let worker = client.start(worker);
        world.finish(client.lock("k").inspect()).unwrap();
        Self { client, sales, worker, batches }
    }

    fn order(&self, id: &str, step: Step) -> Call {
        let sales = self.sales.clone();
        let id = id.to_owned();
        self.client.start(USER.scope("a buyer", async move { sales.submit("k", &id, step).await }))
    }

    fn batches(&self) -> Vec<String> {
        self.batches.borrow().clone()
    }
}

fn shop_at_server(world: &World) -> (Server, Shop) {
    let server = world.server();
    let shop = Shop::open(world, "alice", &server.url(), None);
    (server, shop)
}

fn rival(world: &World, url: &str) -> (Client, LockGuard) {
    let bob = world.client("bob", url);
    let guard = world.finish(bob.lock("k").ttl(LONG).acquire()).unwrap();
    (bob, guard)
}

fn kind_of(world: &World, call: Call) -> Option<ErrorKind> {
    world.finish(call).unwrap_err().kind()
}

#[test]
fn one_hold_serves_all_waiting_orders_in_every_setup() {
    in_each(Setup::ALL, |world, deployment| {
        let shop = Shop::open(world, "alice", deployment.url(), None);
        let (_bob, guard) = rival(world, deployment.url());
        let step = match deployment.setup() {
            Setup::Memory | Setup::Quorum(_) => Step::Nothing,
            _ => Step::CommitAfter(ms(1)),
        };
        let first = shop.order("a", step);
        world.advance(MOMENT);
        let second = shop.order("b", step);
        world.advance(MOMENT);
        drop(guard);

        assert_eq!(world.finish(first).unwrap(), "a");
        assert_eq!(world.finish(second).unwrap(), "b");
        assert_eq!(shop.batches(), ["a b"]);
    });
}

#[test]
fn a_full_batch_takes_no_more_orders() {
    for (max_size, expected) in [(None, [100, 1]), (Some(60), [60, 41])] {
        let world = World::new();
        let shop = Shop::open(&world, "alice", &world.server().url(), max_size);
        let calls: Vec<_> = (0..101).map(|id| shop.order(&id.to_string(), Step::Nothing)).collect();
        for (id, call) in calls.into_iter().enumerate() {
            assert_eq!(world.finish(call).unwrap(), id.to_string());
        }
        let sizes: Vec<_> = shop.batches().iter().map(|ids| ids.split(' ').count()).collect();
        assert_eq!(sizes, expected);
    }
}

/// Orders that wait behind another client's guard.
struct Rush {
    server: Server,
    shop: Shop,
    calls: HashMap<char, Call>,
    _rival: Client,
}

impl Rush {
    /// Submits an order for each letter, in batches of three. The buyers in `gone` hang up, and then
    /// the first batch is granted.
    fn begin(world: &World, letters: &str, gone: &str, step: Step) -> Self {
        let server = world.server();
        let shop = Shop::open(world, "alice", &server.url(), Some(3));
        let (bob, guard) = rival(world, &server.url());
        let mut calls = HashMap::new();
        for id in letters.chars() {
            calls.insert(id, shop.order(&id.to_string(), step));
            world.advance(MOMENT);
        }
        let mut rush = Self { server, shop, calls, _rival: bob };
        rush.hang_up(world, gone);
        drop(guard);
        world.advance(MOMENT);
        rush
    }

    fn hang_up(&mut self, world: &World, letters: &str) {
        for id in letters.chars() {
            self.calls.remove(&id).unwrap().cancel();
        }
        world.advance(MOMENT);
    }

    fn serves_all(&mut self, world: &World) {
        for (id, call) in self.calls.drain() {
            assert_eq!(world.finish(call).unwrap(), id.to_string());
        }
    }
}

#[test]
fn a_granted_batch_fills_its_vacant_seats_and_cancels_the_batches_that_it_empties() {
    let world = World::new();
    let mut rush = Rush::begin(&world, "abcdefghi", "bcef", Step::Sleep(ms(100)));
    assert_eq!(rush.server.waiters("k").len(), 1);

    rush.serves_all(&world);
    assert_eq!(rush.shop.batches(), ["a d g", "h i"]);
}

#[test]
fn no_seat_is_filled_with_an_id_that_the_batch_has() {
    let world = World::new();
    let shop = Shop::open(&world, "alice", &world.server().url(), Some(3));
    let ids = ["a", "a", "b", "b", "c", "d"];
    let calls = ids.map(|id| shop.order(id, Step::Sleep(MOMENT)));

    assert_eq!(calls.map(|call| world.finish(call).unwrap()), ids);
    assert_eq!(shop.batches(), ["a b c", "b d a"]);
}

#[test]
fn a_moved_order_is_a_caller_of_its_new_batch_only() {
    let world = World::new();
    let mut rush = Rush::begin(&world, "abcdef", "bc", Step::Sleep(ms(100)));
    // The only original caller leaves, and so does one from the batch of "f".
    rush.hang_up(&world, "ad");

    rush.serves_all(&world);
    assert_eq!(rush.shop.batches(), ["a d e", "f"]);
}

#[test]
fn the_last_moved_caller_to_leave_cancels_the_work() {
    let world = World::new();
    let mut rush = Rush::begin(&world, "abcd", "bc", Step::Sleep(LONG));
    assert_eq!(rush.shop.batches(), ["a d"]);
    rush.hang_up(&world, "a");
    assert!(rush.server.exists("k"));

    rush.hang_up(&world, "d");
    assert!(!rush.server.exists("k"));
}

#[test]
fn a_repeated_id_keeps_its_whole_wait_in_an_older_batch_that_is_unavailable() {
    let world = World::new();
    let frozen = world.server();
    frozen.freeze();
    let alice = world.client("alice", &frozen.url());
    let bob = world.client("bob", &world.server().url());
    let unavailable = alice.lock("k");
    // Only the second batch gets its lock, so it overtakes the first.
    let locks = RefCell::new(vec![bob.lock("k"), unavailable.clone()]);
    let lock_of = move |(): &()| locks.borrow_mut().pop().unwrap_or_else(|| unavailable.clone());
    let (sales, worker) = Batcher::pair(lock_of, echo, WAIT, 2, sleep).unwrap();
    alice.start(worker);
    let order = |id: &'static str| {
        let sales = sales.clone();
        alice.start(async move { sales.submit((), id, ()).await })
    };
    let _older = ["a", "b"].map(order);
    world.advance(WAIT / 2);
    let deadline = world.now() + WAIT;
    let [first, repeated] = ["z", "z"].map(order);

    assert_eq!(world.finish(first).unwrap(), "z");
    assert_eq!(kind_of(&world, repeated), Some(ErrorKind::Unavailable));
    assert_eq!(world.now(), deadline);
}

#[test]
fn an_order_behind_its_own_process_is_first_told_to_wait_longer() {
    let world = World::new();
    let (_, shop) = shop_at_server(&world);
    let _first = shop.order("a", Step::Sleep(WAIT * 2));
    world.advance(MOMENT);

    let error = world.finish(shop.order("b", Step::Nothing)).unwrap_err().to_string();
    assert!(error.contains("this client itself") && error.contains("; wait longer, or"), "{error}");
}

#[test]
fn bad_settings_are_refused_at_once() {
    let world = World::new();
    let (_, shop) = shop_at_server(&world);
    let began = world.now();
    for (wait, size, text) in
        [(ms(0), 1, "wait is 0ns"), (Duration::MAX, 1, "finite"), (WAIT, 0, "max_size is 0")]
    {
        let pair = Batcher::pair(|_| shop.client.lock("k"), echo::<(), ()>, wait, size, sleep);
        let error = pair.map(drop).unwrap_err();
        assert!(error.to_string().contains(text), "{error}");
    }
    for (key, id) in [("k", ""), ("", "a")] {
        let error = world.finish(shop.sales.submit(key, id, Step::Nothing)).unwrap_err();
        assert_eq!(error.kind(), Some(ErrorKind::Invalid), "{error}");
    }
    assert_eq!(world.now(), began);
}

#[test]
fn the_work_belongs_to_no_caller() {
    let world = World::new();
    let (_, shop) = shop_at_server(&world);
    let [first, second] = ["a", "b"].map(|id| shop.order(id, Step::Sleep(ms(100))));
    world.advance(MOMENT);
    first.cancel();

    assert_eq!(world.finish(second).unwrap(), "b");
    assert_eq!(shop.batches(), ["a b"]);
}

#[test]
fn an_order_is_either_taken_or_withdrawn() {
    let mut outcomes = BTreeSet::new();
    // The grant moves across the deadline of "b".
    for step in 0..24 {
        let world = World::new();
        let (server, shop) = shop_at_server(&world);
        let (_bob, guard) = rival(&world, &server.url());
        shop.order("a", Step::Nothing);
        world.advance(WAIT / 2);
        let call = shop.order("b", Step::Sleep(MOMENT));
        world.advance(MOMENT);
        let [cancelled, last] = ["c", "d"].map(|id| shop.order(id, Step::Nothing));
        world.advance(WAIT - MOMENT - ms(1) + Duration::from_micros(50) * step);
        cancelled.cancel();
        drop(guard);

        let answer = world.finish(call).map_err(|error| error.kind());
        world.finish(last).unwrap();
        assert!(matches!(answer, Ok(_) | Err(Some(ErrorKind::Busy))), "{answer:?}");
        assert_eq!(shop.batches(), [if answer.is_ok() { "b d" } else { "d" }]);
        outcomes.insert(answer.is_ok());
    }
    assert_eq!(outcomes.len(), 2);
}

#[test]
fn a_latecomer_waits_until_its_own_deadline_and_then_cancels_its_batch() {
    let world = World::new();
    let (server, shop) = shop_at_server(&world);
    let _held = rival(&world, &server.url());
    let first = shop.order("a", Step::Nothing);
    world.advance(WAIT / 2);
    let deadline = world.now() + WAIT;
    let late = shop.order("b", Step::Nothing);

    assert_eq!(kind_of(&world, first), Some(ErrorKind::Busy));
    world.advance(MOMENT);
    assert_eq!(server.waiters("k").len(), 1);
    assert_eq!(kind_of(&world, late), Some(ErrorKind::Busy));
    assert_eq!(world.now(), deadline);
    world.within(MOMENT, "the batch has left the queue", || server.waiters("k").is_empty());
}

#[test]
fn an_outage_is_not_called_busy() {
    for fault in [Server::freeze, Server::kill] {
        let world = World::new();
        let (server, shop) = shop_at_server(&world);
        fault(&server);
        let first = shop.order("a", Step::Nothing);
        world.advance(WAIT / 2);
        let deadline = world.now() + WAIT;
        let late = shop.order("b", Step::Nothing);

        assert_eq!(kind_of(&world, first), Some(ErrorKind::Unavailable));
        assert_eq!(kind_of(&world, late), Some(ErrorKind::Unavailable));
        assert!(world.now() >= deadline);
    }
}

/// The second batch fails first, and its latecomer moves to a vacant seat in the first. Each batch
/// has a server of its own, so that the story can choose that order.
#[test]
fn a_latecomer_keeps_its_wait_if_two_older_batches_end_out_of_order() {
    let world = World::new();
    let servers = [(); 3].map(|()| world.server());
    let clients = servers.each_ref().map(|server| world.client("alice", &server.url()));
    let [first, second, _] = &servers;
    let _rivals = [first, second].map(|server| rival(&world, &server.url()));
    let locks = RefCell::new(clients.each_ref().map(|client| client.lock("k")).into_iter());
    let lock_of = move |(): &()| locks.borrow_mut().next().unwrap();
    let (sales, worker) = Batcher::pair(lock_of, echo, LONG, Some(2), sleep).unwrap();
    let _worker = world.start(worker);
    let [leaving, staying, leaving_too, late] = ["a", "b", "c", "d"].map(|id| {
        let sales = sales.clone();
        let call = world.start(async move { sales.submit((), id, ()).await });
        world.advance(MOMENT);
        call
    });
    leaving.cancel();
    leaving_too.cancel();

    for server in [second, first] {
        server.deny("eval");
        server.deny("evalsha");
        server.kill_clients();
        world.advance(secs(1));
    }

    assert_eq!(world.finish(late).unwrap(), "d");
    assert_eq!(world.finish(staying).unwrap(), "b");
}

#[test]
fn a_repeated_id_waits_for_the_next_batch() {
    let world = World::new();
    let (_, shop) = shop_at_server(&world);
    let calls = ["a", "b", "a", "a"].map(|id| shop.order(id, Step::Nothing));

    assert_eq!(calls.map(|call| world.finish(call).unwrap()), ["a", "b", "a", "a"]);
    assert_eq!(shop.batches(), ["a b", "a", "a"]);
}

#[test]
fn the_wait_ends_a_repetition_but_no_order_that_was_taken() {
    let world = World::new();
    let (_, shop) = shop_at_server(&world);
    let [taken, repeated] = ["a", "a"].map(|id| shop.order(id, Step::Sleep(WAIT * 3)));

    assert_eq!(kind_of(&world, repeated), Some(ErrorKind::Busy));
    assert_eq!(world.finish(taken).unwrap(), "a");
    assert_eq!(shop.batches(), ["a"]);
}

#[test]
fn the_last_caller_to_leave_cancels_the_work() {
    let world = World::new();
    let (server, shop) = shop_at_server(&world);
    for call in ["a", "b"].map(|id| shop.order(id, Step::Sleep(LONG))) {
        world.advance(MOMENT);
        assert!(server.exists("k"));
        call.cancel();
    }
    world.within(MOMENT, "the lock is free", || !server.exists("k"));
}

#[test]
fn callers_share_an_immutable_error_of_the_work_which_is_never_busy() {
    let world = World::new();
    let (_, shop) = shop_at_server(&world);
    let calls = [shop.order("a", Step::AcquireAgain), shop.order("b", Step::CommitAfter(ms(1)))];
    let errors = calls.map(|call| world.finish(call).unwrap_err());

    assert_eq!(errors.each_ref().map(BatchError::kind), [None, None]);
    let [BatchError::Work(one), BatchError::Work(other)] = &errors else { panic!("{errors:?}") };
    assert!(Arc::ptr_eq(one, other));
    let WorkError::Failed(cause) = &**one else { panic!("{one}") };
    assert_eq!(cause.downcast_ref().map(AcquireError::kind), Some(ErrorKind::Busy));
    assert_eq!(shop.batches(), ["a b"]);
}

#[test]
fn lost_and_unavailable_keep_their_kinds_and_results_survive_an_unconfirmed_release() {
    let delete: fn(&Server) = |server| _ = server.cmd(&["DEL", "k"]);
    for (fault, step, expected) in [
        (delete, Step::CommitAfter(ms(20)), Err(Some(ErrorKind::Lost))),
        (delete, Step::Sleep(ms(20)), Err(Some(ErrorKind::Lost))),
        (Server::freeze, Step::CommitAfter(ms(20)), Err(Some(ErrorKind::Unavailable))),
        (Server::freeze, Step::Sleep(ms(20)), Ok("a".to_owned())),
    ] {
        let world = World::new();
        let (server, shop) = shop_at_server(&world);
        let call = shop.order("a", step);
        world.advance(MOMENT);
        fault(&server);

        assert_eq!(world.finish(call).map_err(|error| error.kind()), expected);
        assert_eq!(shop.batches(), ["a"]);
    }
}

#[test]
fn every_caller_is_answered_after_a_panic_or_a_missing_result() {
    let world = World::new();
    let (_, shop) = shop_at_server(&world);
    for call in [shop.order("a", Step::Panic), shop.order("b", Step::Nothing)] {
        let error = world.finish(call).unwrap_err();
        assert!(error.kind().is_none() && error.to_string().contains("out of paper"), "{error}");
        assert!(error.to_string().contains("may have been stored"), "{error}");
    }
    let error = world.finish(shop.sales.submit("panic", "a", Step::Nothing)).unwrap_err();
    assert!(error.to_string().contains("no such lock"), "{error}");
    assert!(matches!(error, BatchError::Work(_)), "{error}");
    assert!(error.to_string().starts_with("the order was not run"), "{error}");

    let omitted = shop.order("c", Step::Omit);
    assert_eq!(world.finish(shop.order("d", Step::Nothing)).unwrap(), "d");
    assert!(matches!(world.finish(omitted), Err(BatchError::NoResult)));
    assert_eq!(shop.batches(), ["a b", "c d"]);
}

#[test]
fn nobody_waits_for_a_dropped_worker() {
    let world = World::new();
    let (server, shop) = shop_at_server(&world);
    let taken = shop.order("a", Step::Sleep(LONG));
    world.advance(MOMENT);
    let waiting = shop.order("b", Step::Nothing);
    world.advance(MOMENT);
    let dropped_at = world.now();
    shop.worker.cancel();

    assert!(matches!(world.finish(taken), Err(BatchError::NoResult)));
    assert_eq!(kind_of(&world, waiting), Some(ErrorKind::Closed));
    let later = shop.sales.submit("k", "c", Step::Nothing);
    assert!(matches!(world.finish(later), Err(BatchError::NoWorker)));
    assert_eq!(world.now(), dropped_at);
    world.advance(MOMENT);
    assert!(!server.exists("k") && server.waiters("k").is_empty());
}

#[test]
fn a_worker_that_was_never_spawned_gives_an_error_and_keeps_nothing() {
    let world = World::new();
    let alice = world.client("alice", &world.server().url());
    let (sales, _worker) = Batcher::pair(|_| alice.lock("k"), echo, WAIT, None, sleep).unwrap();
    let counted = Rc::new(());

    let answer = world.finish(sales.submit(Rc::clone(&counted), "a", Rc::clone(&counted)));
    assert!(matches!(answer, Err(BatchError::NoWorker)));
    assert_eq!(Rc::strong_count(&counted), 1);
}

#[test]
fn futures_are_send_and_the_worker_ends_with_the_last_clone() {
    fn spawnable<T: Send + 'static>(value: T) -> T {
        value
    }
    let world = World::new();
    let alice = world.client("alice", &world.server().url());
    let client = tenure::Client::clone(&alice);
    let lock_of = move |key: &String| client.lock(key.as_str());
    let (sales, worker) = Batcher::pair(lock_of, echo, WAIT, 100, sleep).unwrap();
    let worker = alice.start(spawnable(worker));
    let clone = sales.clone();
    drop(sales);

    let call = spawnable(async move { clone.submit("k".to_owned(), "a", ()).await });
    assert_eq!(spawnable(world.finish(call)).unwrap(), "a");
    assert_eq!(world.finish(timeout(MOMENT, worker)), Some(()));
}

#[test]
fn a_frozen_server_and_idle_keys_leave_no_orders_or_keys_in_memory() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let client = tenure::Client::clone(&alice);
    let lock_of = move |(key, _): &(u32, Rc<()>)| client.lock(key.to_string());
    let (sales, worker) = Batcher::pair(lock_of, echo, WAIT, 5, sleep).unwrap();
    alice.start(worker);
    let keys = Rc::new(());
    let orders = Rc::new(());
    let submit = |key, id: u32| {
        let sales = sales.clone();
        let key = (key, Rc::clone(&keys));
        let order = Rc::clone(&orders);
        alice.start(async move { sales.submit(key, &id.to_string(), order).await })
    };
    for key in 0..100 {
        world.finish(submit(key, 0)).unwrap();
    }
    assert_eq!(Rc::strong_count(&keys), 1);

    server.freeze();
    for id in 0..400 {
        submit(0, id);
        world.advance(WAIT / 20);
        // The orders of one wait, and of the time limit of the lock's last request.
        assert!(Rc::strong_count(&orders) <= 3 * 20, "after {id} orders");
    }
    world.advance(WAIT * 3);
    assert_eq!([&keys, &orders].map(Rc::strong_count), [1, 1]);
}

#[test]
fn ten_times_the_load_does_not_collapse_the_sales() {
    let world = World::new();
    let url = world.server().url();
    let shops = ["alice", "bob"].map(|name| Shop::open(&world, name, &url, Some(5)));
    let run = || -> Vec<String> {
        let batches: Vec<_> = shops.iter().flat_map(Shop::batches).collect();
        batches.iter().flat_map(|ids| ids.split(' ')).map(str::to_owned).collect()
    };
    // A hold takes 100 ms whatever its size, so 50 orders a second can be served, and 500 arrive.
    let mut calls = Vec::new();
    let mut run_by_second = Vec::new();
    for _ in 0..6 {
        for shop in shops.iter().cycle().take(500) {
            calls.push(shop.order(&calls.len().to_string(), Step::Sleep(ms(100))));
            world.advance(ms(2));
        }
        run_by_second.push(run().len());
    }
    assert!(run_by_second[5] - run_by_second[2] >= 3 * 40, "{run_by_second:?}");

    let mut sold = Vec::new();
    for call in calls {
        match world.finish(call) {
            Ok(id) => sold.push(id),
            Err(error) => assert_eq!(error.kind(), Some(ErrorKind::Busy), "{error}"),
        }
    }
    let mut seen = run();
    seen.sort();
    sold.sort();
    assert_eq!(sold, seen);
}
