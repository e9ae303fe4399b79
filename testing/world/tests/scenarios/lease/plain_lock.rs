//! The tutorials' unfenced shop, under tenure and under their plain `SET NX` lock. Through trouble
//! that is shorter than the TTL, neither may have a stale write or lose a lease.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::Duration,
};

use tenure_world::{Client, SentinelGroup, Server, Task, World, now, sleep};

use crate::{ms, secs};

const TTL: Duration = secs(10);
const ITEMS: usize = 2;
const WORK: Duration = ms(10);
const POLL: Duration = ms(5);

/// How long a Redis client takes to recover from a stall.
const RECOVERY: Duration = ms(100);

const DELETE_IF_OWN: &str =
    "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0";

#[derive(Clone, Copy, Debug)]
enum LockKind {
    Tenure,
    Plain,
}

#[derive(Debug, Default)]
struct Books {
    sales: usize,
    stale_writes: usize,
    lost_leases: usize,
}

/// A process of the shop. The scenario plays its Redis client.
struct Seller {
    name: &'static str,
    client: Client,
    primary: RefCell<Server>,
    /// Until when its Redis client gets no answer.
    stall_end: Cell<Duration>,
    books: Rc<RefCell<Books>>,
}

impl Seller {
    async fn server(&self) -> Server {
        while now() < self.stall_end.get() {
            sleep(self.stall_end.get() - now() + RECOVERY).await;
        }
        self.primary.borrow().clone()
    }

    async fn sell(&self, item: usize) {
        let key = format!("sold:{item}");
        let read = self.server().await.get(&key);
        sleep(WORK).await;
        let server = self.server().await;
        let sold = read.as_deref().map_or(0, |sold| sold.parse::<u64>().unwrap());
        let mut books = self.books.borrow_mut();
        books.sales += 1;
        books.stale_writes += usize::from(server.get(&key) != read);
        server.cmd(&["SET", &key, &(sold + 1).to_string()]);
    }

    /// Returns whether the lock was still held at its release.
    async fn sell_under(&self, kind: LockKind, item: usize) -> bool {
        let key = format!("lock:{item}");
        if matches!(kind, LockKind::Tenure) {
            let guard = self.client.lock(&key).ttl(TTL).acquire().await.unwrap();
            self.sell(item).await;
            return !matches!(guard.release().await, Err(tenure::error::ReleaseError::NotHeld(_)));
        }
        let take = ["SET", &key, self.name, "NX", "PX", &TTL.as_millis().to_string()];
        while !self.server().await.cmd(&take).is_ok() {
            sleep(POLL).await;
        }
        self.sell(item).await;
        let deleted = self.server().await.cmd(&["EVAL", DELETE_IF_OWN, "1", &key, self.name]);
        // Otherwise this seller would never let the others in.
        sleep(POLL).await;
        deleted.int() == 1
    }

    fn start(self: &Rc<Self>, kind: LockKind, item: usize) -> Task<()> {
        let seller = Rc::clone(self);
        self.client.start(async move {
            loop {
                let was_held = seller.sell_under(kind, item).await;
                seller.books.borrow_mut().lost_leases += usize::from(!was_held);
            }
        })
    }
}

struct Shop<'a> {
    world: &'a World,
    group: SentinelGroup,
    sellers: [Rc<Seller>; 3],
}

impl Shop<'_> {
    fn stall_all(&self, span: Duration) {
        for seller in &self.sellers {
            seller.stall_end.set(now() + span);
        }
        self.world.advance(span);
    }
}

/// Strikes this seller, or all, for this long.
type Trouble = fn(&Shop<'_>, &Seller, Duration);

fn run(kind: LockKind, trouble: Trouble) -> Books {
    let world = World::new();
    let group = world.sentinel_group(1);
    let books = Rc::new(RefCell::default());
    let sellers = ["alice", "bob", "carol"].map(|name| {
        let client = world.client(name, &group.url());
        let primary = RefCell::new(group.primary());
        let books = Rc::clone(&books);
        Rc::new(Seller { name, client, primary, stall_end: Cell::default(), books })
    });
    let start = |item| sellers.each_ref().map(|seller| seller.start(kind, item));
    let _callers: Vec<_> = (0..ITEMS).map(start).collect();
    let shop = Shop { world: &world, group, sellers };
    for (seller, span) in
        shop.sellers.iter().cycle().zip([1_500, 2_000, 2_500, 3_000, 3_500, 4_000])
    {
        let before = books.borrow().sales;
        world.within(TTL, "the sale goes on", || books.borrow().sales > before + 50);
        world.advance(WORK / 3);
        trouble(&shop, seller, ms(span));
    }
    world.advance(secs(1));
    books.take()
}

#[track_caller]
#[expect(clippy::print_stdout, reason = "`--nocapture` shows the counts")]
fn compare(trouble: Trouble) {
    let [ours, plain] = [LockKind::Tenure, LockKind::Plain].map(|kind| run(kind, trouble));
    println!("tenure: {ours:?}\nSET NX: {plain:?}");
    assert_eq!([plain.stale_writes, plain.lost_leases], [0; 2], "the trouble is too long");
    assert_eq!([ours.stale_writes, ours.lost_leases], [0; 2]);
}

#[test]
fn a_paused_process_writes_nothing_stale() {
    compare(|shop, seller, span| {
        seller.client.stop();
        shop.world.advance(span);
        seller.client.go_on();
    });
}

#[test]
fn a_stalled_route_causes_no_stale_write() {
    compare(|shop, seller, span| {
        seller.client.route_to(&shop.group.primary()).stall(span);
        seller.stall_end.set(now() + span);
        shop.world.advance(span);
    });
}

#[test]
fn a_stalled_server_causes_no_stale_write() {
    compare(|shop, _, span| {
        shop.group.primary().freeze();
        shop.stall_all(span);
        shop.group.primary().thaw();
    });
}

#[test]
fn a_failover_causes_no_stale_write() {
    compare(|shop, _, span| {
        let new = shop.group.replicas().into_iter().find(Server::is_up).unwrap();
        shop.group.primary().kill();
        shop.stall_all(span);
        shop.group.fail_over_to(&new);
        _ = shop.group.add_replica();
        for seller in &shop.sellers {
            seller.primary.replace(new.clone());
        }
    });
}
