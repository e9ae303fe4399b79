//! The parameters of a search: the number of clients, the faults, and an intentional flaw.

/// The size of the model, and the faults in it.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct Config {
    /// The number of clients, each with one connection.
    pub clients: u8,
    /// The number of attempts per client, each with its own token.
    pub attempts: u8,
    /// Whether a client's attempts may all wait at the same time. Otherwise each begins after the
    /// one before has ended.
    pub together: bool,
    /// The maximum number of queue entries that the server examines in one op.
    pub most_served: usize,
    /// Whether waiters may give up.
    pub cancels: bool,
    /// Whether attempts may also steal the lock, or release it by force.
    pub by_force: bool,
    /// Whether clients say that other libraries use the lock, so that each hand-over plans a turn.
    pub invites: bool,
    /// Whether a holder may resume, confirm its number, or ask for its key again, instead of
    /// renewing.
    pub keeps: bool,
    /// Whether a notification caused by a client's own op arrives before the reply to it, as from
    /// Redis, or after it, as from Valkey.
    pub pushes_first: bool,
    /// Whether notifications arrive on a connection of their own, as with RESP2. Then they may
    /// overtake replies, and the other way round.
    pub pushes_apart: bool,
    /// How a waiter learns that it holds the lock after a hand-over.
    pub hand_over: HandOver,
    /// The number of ticks without a fault after which no client may still be waiting.
    pub patience: u8,
    /// The faults, with their maximum numbers.
    pub faults: Faults,
    /// An intentional flaw.
    pub flaw: Option<Flaw>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            clients: 2,
            attempts: 1,
            together: false,
            most_served: 64,
            cancels: true,
            by_force: false,
            invites: false,
            keeps: false,
            pushes_first: true,
            pushes_apart: false,
            hand_over: HandOver::Confirmed,
            patience: 40,
            faults: Faults::default(),
            flaw: None,
        }
    }
}

/// How a waiter learns that it holds the lock after a hand-over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "tests face all of them")]
pub enum HandOver {
    /// It acquires the lock again, and the reply confirms the provisional grant.
    Confirmed,
    /// The notification contains the number of the grant, and is enough. The rule is in `grant.rs`.
    Numbered,
}

/// The maximum number of each kind of event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_structs, reason = "plain settings of a search")]
pub struct Faults {
    /// Ticks of the clock; `None` for no limit.
    pub ticks: Option<u8>,
    /// A connection ends. Its client notices at once, the server later.
    pub disconnects: u8,
    /// A client crashes. The server may never notice.
    pub crashes: u8,
    /// Somebody deletes the lock's key.
    pub deletes: u8,
    /// A client of another library takes the lock while it is free.
    pub foreign: u8,
    /// A holder renews. This is not a fault, but must be limited too.
    pub renewals: u8,
    /// A client sends a second request before the first is answered. Only for [`Flaw::Resend`].
    pub resends: u8,
    /// The server refuses to set the lock's key for the next waiter, for example because the user
    /// may not write there.
    pub refusals: u8,
    /// The server's clock steps forward by a tick.
    pub steps_forward: u8,
    /// The server's clock steps back by a tick.
    pub steps_back: u8,
}

impl Faults {
    /// No faults, and no time passes.
    pub const NONE: Self = Self {
        ticks: Some(0),
        disconnects: 0,
        crashes: 0,
        deletes: 0,
        foreign: 0,
        renewals: 0,
        resends: 0,
        refusals: 0,
        steps_forward: 0,
        steps_back: 0,
    };
}

/// An error in the protocol, whose consequence the search must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "tests face all of them")]
pub enum Flaw {
    /// A release never leaves a tombstone.
    NoTombstone,
    /// Forced commands ignore tombstones.
    ForceIgnoresTombstone,
    /// If a holder's request for a lost key is cut off, its release leaves no tombstone.
    RepairIsForgotten,
    /// A repeated release does not take into account that an acquisition with its token was cut off
    /// in the meantime.
    StaleStanding,
    /// The notification of a grant already counts as a lease.
    BelieveMessage,
    /// A numbered grant is valid from the arrival of the last reply, and not from before its
    /// request.
    ProofFromReply,
    /// A numbered grant is valid from the time that the server's clock showed. The client's clock
    /// is a tick behind.
    SameClock,
    /// A numbered grant is valid from the request, plus the time from the request to the grant by
    /// the server's clock.
    ServerTime,
    /// The number of a grant is not compared with the last one that the waiter knows.
    AnyNumber,
    /// A waiter believes a numbered grant while its own acquisition is unanswered.
    BelieveWhileAsking,
    /// The server notifies the waiter before it sets the lock's key.
    NotifyBeforeSet,
    /// The protocol is right, but its assumption is not: the server's clock steps forward after a
    /// hand-over, before the waiter has sent a request.
    StepAfterHandOver,
    /// The validity counts from the reply, and not from before the request.
    BelieveFromReply,
    /// Acquiring a lock that the token already holds may lower the TTL.
    LowerTtl,
    /// Only the head of the queue has a timer.
    OnlyHeadPolls,
    /// A waiter does not return with its ticket.
    NoTicket,
    /// Acquisitions ignore the turn of other libraries.
    TurnIsIgnored,
    /// A waiter may send a request while an earlier one is unanswered.
    Resend,
    /// A waiter does not poll after reconnecting.
    NoPollAfterReconnect,
    /// A request that reached the limit of examined entries is not repeated.
    MoreIsForgotten,
    /// A waiter that gives up when the lock is already granted to it does not hand it on.
    CancelOnlyDequeues,
    /// There is no successor watch. This is slower, but not wrong.
    NoSuccessorWatch,
    /// A waiter whose poll serves another does not become its successor watch. This is slower, but
    /// not wrong.
    CallerIsNoSuccessorWatch,
    /// A release by a token without the lock does not serve the queue. This is slower, but not
    /// wrong.
    ReleaseOfNoneServesNone,
}
