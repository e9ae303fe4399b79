//! The members of the family, behind one way to hold them.

use std::cell::Cell;

use tenure::{
    Lease, Lock, LockGuard, LockOptions, LockSetGuard, Owner, ReentrantGuard,
    error::AcquireError,
    job::{Once, Period, PeriodRun},
};
use tenure_world::{Client, Server, Setup, World};

use crate::ms;

/// The key of every member, and the last one of a set.
pub(super) const KEY: &str = "k";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Member {
    Lock,
    Permit,
    Reader,
    Writer,
    /// Of a writer with the default options.
    Downgrade,
    Set,
    Election,
    /// The first entry of an owner.
    Owner,
    /// A later entry, after one with the default options.
    Reentry,
    Once,
}

impl Member {
    pub(super) const ALL: [Self; 10] = [
        Self::Lock,
        Self::Permit,
        Self::Reader,
        Self::Writer,
        Self::Downgrade,
        Self::Set,
        Self::Election,
        Self::Owner,
        Self::Reentry,
        Self::Once,
    ];
}

/// A world in which alice is connected, and about to hold a member with some options.
pub(super) struct Stage {
    pub(super) member: Member,
    pub(super) options: LockOptions,
    pub(super) alice: Client,
    pub(super) url: String,
    pub(super) servers: Vec<Server>,
    owner: Owner,
    /// What a downgrade or a re-entry begins with.
    earlier: Cell<Option<Held>>,
    pub(super) world: World,
}

pub(super) enum Held {
    Guard(LockGuard),
    Set(LockSetGuard),
    Entry(ReentrantGuard),
    Run(Box<PeriodRun>),
}

impl Stage {
    pub(super) fn new(setup: Setup, member: Member, options: LockOptions) -> Self {
        let world = World::new();
        let deployment = world.deploy(setup);
        let url = deployment.url().to_owned();
        let alice = world.client("alice", &url);
        let owner = Owner::new();
        let lock = alice.lock(KEY);
        world.finish(lock.inspect()).unwrap();
        let earlier = match member {
            Member::Downgrade => Some(Held::Guard(world.finish(lock.acquire()).unwrap())),
            Member::Reentry => Some(Held::Entry(world.finish(owner.acquire(&lock)).unwrap())),
            _ => None,
        };
        // The minority of a quorum answers, too.
        world.advance(ms(1));
        let servers = deployment.servers_of(KEY);
        Self { member, options, alice, url, servers, owner, earlier: Cell::new(earlier), world }
    }

    pub(super) fn keys(&self) -> &'static [&'static str] {
        if self.member == Member::Set { &["j", KEY] } else { &[KEY] }
    }

    pub(super) fn first_server(&self) -> &Server {
        self.servers.first().unwrap()
    }

    /// Whether this is true of each key at each server.
    pub(super) fn everywhere(&self, is_true: impl Fn(&Server, &str) -> bool) -> bool {
        self.servers.iter().all(|server| self.keys().iter().all(|key| is_true(server, key)))
    }

    /// The member as a [`Lock`], if it is one.
    pub(super) fn as_lock(&self, options: LockOptions) -> Option<Lock> {
        let alice = &self.alice;
        match self.member {
            Member::Lock => Some(alice.lock(KEY).with_options(options)),
            Member::Permit => Some(alice.semaphore(KEY, 3).with_options(options).permit()),
            Member::Reader => Some(alice.rw_lock(KEY).with_options(options).read()),
            Member::Writer => Some(alice.rw_lock(KEY).with_options(options).write()),
            Member::Election => Some(alice.election(KEY).with_options(options).candidate("here")),
            _ => None,
        }
    }

    /// Holds the member, whose keys are free.
    pub(super) fn hold(&self) -> Result<Held, AcquireError> {
        let held = self.world.finish(self.acquire(self.options.clone()))?;
        self.world.advance(ms(1));
        Ok(held.unwrap())
    }

    /// `None` if a job is not due.
    pub(super) async fn acquire(&self, options: LockOptions) -> Result<Option<Held>, AcquireError> {
        let lock = self.alice.lock(KEY).with_options(options.clone());
        let earlier = self.earlier.take();
        Ok(Some(match self.member {
            Member::Downgrade => {
                let Some(Held::Guard(writing)) = earlier else { panic!("no writer") };
                Held::Guard(self.alice.rw_lock(KEY).with_options(options).downgrade(writing).await?)
            }
            Member::Set => {
                Held::Set(self.alice.lock_all(self.keys()).with_options(options).acquire().await?)
            }
            Member::Owner | Member::Reentry => Held::Entry(self.owner.acquire(&lock).await?),
            Member::Once => match lock.once(&Period::named("today")).await? {
                Once::Due(run) => Held::Run(Box::new(run)),
                _ => return Ok(None),
            },
            _ => Held::Guard(self.as_lock(options).unwrap().acquire().await?),
        }))
    }
}

impl Held {
    pub(super) fn leases(&self) -> Vec<Lease> {
        match self {
            Self::Guard(guard) => vec![guard.lease()],
            Self::Set(guard) => guard.leases(),
            Self::Entry(guard) => vec![guard.lease()],
            Self::Run(run) => vec![run.guard().lease()],
        }
    }

    pub(super) async fn release(self) {
        match self {
            Self::Guard(guard) => guard.release().await.unwrap(),
            Self::Set(guard) => guard.release().await.unwrap(),
            Self::Entry(guard) => guard.release().await.unwrap(),
            Self::Run(run) => run.succeed().await.unwrap(),
        }
    }
}
