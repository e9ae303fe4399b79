//! Broken scripts of shares. The first ones follow simpler rules than the real scripts do.

use super::Mutant;

const ACQUIRE: &[&str] = &["share_acquire"];
const RELEASE: &[&str] = &["share_release"];
const RENEW: &[&str] = &["share_renew"];
const RESUME: &[&str] = &["share_resume"];

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant(
        "the key gets the TTL of the latest script",
        ACQUIRE,
        "cover(), caller.retention)",
        "cover(), caller.retention) redis.call('PEXPIRE', KEYS[LOCK], caller.ttl)",
    ),
    Mutant("a new group keeps the old set", ACQUIRE, "redis.call('DEL', KEYS[SHARES])", ""),
    Mutant(
        "a renewal ignores the key",
        RENEW,
        "if value == SHARED then return {prolong",
        "if value == SHARED or live_score(token) then return {prolong",
    ),
    Mutant(
        "a share enters whenever it fits",
        ACQUIRE,
        "= admit(caller, caller.token)",
        "= admit(caller, caller.token) if outcome == 'blocked' then outcome = 'nobody' end",
    ),
    Mutant("only a share's own limit counts", ACQUIRE, "math.min(limit, least_limit)", "limit"),
    Mutant(
        "the limit of a share that has just entered is ignored",
        RELEASE,
        "least_limit = math.min(least_limit, limit)",
        "",
    ),
    Mutant(
        "the slot is the count",
        ACQUIRE,
        "free_slot(), slot_member",
        "permits_in_use(), slot_member",
    ),
    Mutant("renewals admit nobody", RENEW, "admit({})", ""),
    Mutant(
        "dead writers stay in the queue",
        RELEASE,
        "if waits and not fits(token) then",
        "if token and not terms(token) or waits and not fits(token) then",
    ),
    Mutant("one permit too many fits", ACQUIRE, "in_use + permits <=", "in_use + permits - 1 <="),
    Mutant("each share counts as one permit", RELEASE, "in_use + permits <=", "in_use + 1 <="),
    Mutant(
        "a share ends a millisecond early",
        RENEW,
        "score >= end_score(0) and",
        "score > end_score(0) and",
    ),
    Mutant(
        "a renewal lowers an end",
        RENEW,
        "if score and score < end_score(ttl) then",
        "if score then",
    ),
    Mutant(
        "a share leaves its other slots behind",
        RELEASE,
        "for i = 2, permits or 1 do",
        "for i = 2, 1 do",
    ),
    Mutant("the placeholder stays", RELEASE, "redis.call('ZREM', KEYS[SHARES], PLACEHOLDER)", ""),
    Mutant(
        "an old entry gives a holder other slots",
        RELEASE,
        "is_heard(channel)) and not live_score(token)",
        "is_heard(channel))",
    ),
    Mutant(
        "an admission names no successor watch",
        RELEASE,
        "if granted then watch_hand_over",
        "if false then watch_hand_over",
    ),
    Mutant("one waiter too many is examined", RENEW, "MAX_EXAMINED = 8", "MAX_EXAMINED = 9"),
    Mutant("one ended share too few is removed", ACQUIRE, "MAX_ENDED = 64", "MAX_ENDED = 63"),
    Mutant("a late share is granted", ACQUIRE, "if late then return late end", ""),
    Mutant(
        "a refusal names the end of the group",
        ACQUIRE,
        "value == SHARED and live_shares(1)[2]",
        "false",
    ),
    Mutant(
        "a writer cannot become a reader",
        RESUME,
        "value == token or value == terms(token)",
        "value == token",
    ),
    Mutant(
        "a downgrade shortens the hold",
        RESUME,
        "ttl = math.max(ttl, redis.call('PTTL', KEYS[LOCK]))",
        "",
    ),
    Mutant(
        "a downgrade that has not arrived is not released",
        RELEASE,
        "value == terms(caller.token)",
        "false",
    ),
    Mutant(
        "a renewal lets the number expire",
        RENEW,
        "if ttl and ARGV[2] ~= '' then",
        "if false then",
    ),
    Mutant(
        "the first waiter is never asked",
        ACQUIRE,
        "if head then watch_head",
        "if false then watch_head",
    ),
    Mutant(
        "a silent connection keeps its other waiters",
        ACQUIRE,
        "remove_suspect(channel, me)",
        "",
    ),
    Mutant("a silent waiter stays", ACQUIRE, "if not left or left > 0 then", "if true then"),
    Mutant(
        "a waiter has no time to answer",
        ACQUIRE,
        "if not left or left > 0 then",
        "if not left then",
    ),
    Mutant(
        "a question leaves the score as it is",
        ACQUIRE,
        "local placed = raised",
        "local placed = score",
    ),
    Mutant("a question makes a tie", ACQUIRE, "neighbours > 1 or", ""),
    Mutant(
        "each script asks anew",
        ACQUIRE,
        "if pending and pending > 0",
        "if false and pending > 0",
    ),
];
