//! Mutants of how a waiter joins the queue, keeps its place, and leaves.

use super::Mutant;

pub(super) const MUTANTS: &[Mutant] = &[
    // Whether to join.
    Mutant("a token that was cancelled is served", ACQUIRE, "if late then return late end", ""),
    Mutant(
        "a token that was cancelled is served where the lock is free",
        ACQUIRE,
        "local late = refuse",
        "local late = (value or other_type) and refuse",
    ),
    Mutant(
        "a token that was cancelled waits",
        ACQUIRE,
        "local late = refuse",
        "local late = not value and refuse",
    ),
    Mutant(
        "a waiter joins only what is held",
        ACQUIRE,
        "ticket = caller.entry and join(caller)",
        "",
    ),
    Mutant(
        "a waiter joins at a value of another type",
        ACQUIRE,
        "if other_type then return {caller",
        "if other_type and caller.entry then join(caller) end if other_type then return {caller",
    ),
    Mutant(
        "a try overtakes the waiters",
        ACQUIRE,
        "= serve(caller, caller.token, false)",
        "= 'nobody' if caller.entry then served, turn_ms = serve(caller, caller.token, false) end",
    ),
    Mutant(
        "a new waiter overtakes the others",
        ACQUIRE,
        "if redis.call('EXISTS', KEYS[QUEUE]) == 1 then",
        "if not caller.entry and redis.call('EXISTS', KEYS[QUEUE]) == 1 then",
    ),
    Mutant(
        "a waiter gives up after many dead entries",
        ACQUIRE,
        "or served == 'me' then",
        "or served == 'me' or served == 'more' then",
    ),
    Mutant(
        "the caller does not recognise its own entry",
        ACQUIRE,
        "or served == 'me' then",
        "then",
    ),
    // Places.
    Mutant("a ticket is ignored", ACQUIRE, "tonumber(caller.ticket or '') or none", "none"),
    Mutant(
        "a ticket raises the place",
        ACQUIRE,
        "local ticket = math.min(",
        "local ticket = tonumber(caller.ticket or '') or math.min(",
    ),
    Mutant(
        "a ticket does not lower the place",
        ACQUIRE,
        "local ticket = math.min(",
        "local ticket = (old or moved) and math.min(old or none, moved or none) or math.min(",
    ),
    Mutant(
        "an earlier entry raises the place",
        ACQUIRE,
        "math.min(old or none, moved or none,",
        "math.min(moved or old or none,",
    ),
    Mutant(
        "an earlier entry does not lower the place",
        ACQUIRE,
        "math.min(old or none, moved or none,",
        "math.min(old or moved or none,",
    ),
    Mutant(
        "an earlier entry is not searched for",
        ACQUIRE,
        "if caller.previous and",
        "if false and",
    ),
    Mutant(
        "an earlier entry is removed even when it is this one",
        ACQUIRE,
        "and caller.previous ~= caller.entry",
        "",
    ),
    Mutant("an earlier entry stays", ACQUIRE, "if moved then redis", "if false then redis"),
    Mutant(
        "only an earlier entry is searched for",
        ACQUIRE,
        "tonumber(redis.call('ZSCORE', KEYS[QUEUE], caller.entry))",
        "nil",
    ),
    Mutant("tickets follow the clock back", ACQUIRE, "math.max(wall_us(), last + 1)", "wall_us()"),
    Mutant(
        "two in a microsecond have one ticket",
        ACQUIRE,
        "wall_us(), last + 1)",
        "wall_us(), last)",
    ),
    Mutant(
        "tickets follow tombstones",
        ACQUIRE,
        "LAST_TICKET, '-inf', 'WITH",
        "'+inf', '-inf', 'WITH",
    ),
    Mutant(
        "a ticket that a waiter brings is not stored",
        ACQUIRE,
        "tonumber(text) ~= old",
        "not old",
    ),
    Mutant(
        "an entry among the tombstones",
        ACQUIRE,
        "as_ticket(math.max(0, ticket))",
        "digits(ticket)",
    ),
    Mutant(
        "nobody joins",
        ACQUIRE,
        "refuse(caller, caller.entry and join(caller),",
        "refuse(caller, nil,",
    ),
    Mutant(
        "places are counted from behind",
        ACQUIRE,
        "'ZRANK', KEYS[QUEUE], caller.entry",
        "'ZREVRANK', KEYS[QUEUE], caller.entry",
    ),
    Mutant(
        "a waiter learns no last number",
        ACQUIRE,
        "position, last_number_digits()",
        "position, ''",
    ),
    Mutant(
        "a queue expires with the lock",
        ACQUIRE,
        KEPT,
        "redis.call('PEXPIRE', KEYS[QUEUE], left)",
    ),
    Mutant("a queue has no TTL", ACQUIRE, KEPT, ""),
    Mutant(
        "a queue at a lock without a TTL expires early",
        ACQUIRE,
        KEPT,
        "redis.call('PEXPIRE', KEYS[QUEUE], left + QUEUE_EXTRA_MS)",
    ),
    Mutant(
        "after many dead entries a queue gets no new TTL",
        ACQUIRE,
        "if ticket then redis",
        "if false then redis",
    ),
    // Leaving.
    Mutant(
        "a waiter that leaves stays in the queue",
        RELEASE,
        "redis.pcall('ZREM', KEYS[QUEUE], entries[i])",
        "",
    ),
    Mutant(
        "leaving removes one entry only",
        RELEASE,
        "for i = 1, #entries do redis",
        "for i = 1, math.min(1, #entries) do redis",
    ),
    Mutant(
        "a waiter that leaves a free lock stays",
        RELEASE,
        "leave_queue(caller, is_holder) if is_holder",
        "if value then leave_queue(caller, is_holder) end if is_holder",
    ),
    Mutant(
        "a value that is no queue cannot be left",
        RELEASE,
        "do redis.pcall('ZREM'",
        "do redis.call('ZREM'",
    ),
    Mutant(
        "no tombstone is left",
        RELEASE,
        "redis.pcall('ZADD', KEYS[QUEUE], score, '!' .. token)",
        "0",
    ),
    Mutant("a tombstone is left each time", RELEASE, "caller.leaves_tombstone and", ""),
    Mutant(
        "a tombstone is placed among the entries",
        RELEASE,
        "score = digits(TOMBSTONES + wall_ms())",
        "score = digits(wall_ms())",
    ),
    Mutant(
        "old tombstones stay",
        RELEASE,
        "redis.pcall('ZREMRANGEBYSCORE', KEYS[QUEUE], digits(TOMBSTONES), old)",
        "",
    ),
    Mutant(
        "entries are removed with the old tombstones",
        RELEASE,
        "redis.pcall('ZREMRANGEBYSCORE', KEYS[QUEUE], digits(TOMBSTONES), old)",
        "redis.pcall('ZREMRANGEBYSCORE', KEYS[QUEUE], '-inf', old)",
    ),
    Mutant(
        "a tombstone has no TTL",
        RELEASE,
        "redis.call('PTTL', KEYS[QUEUE]) < QUEUE_EXTRA_MS",
        "false",
    ),
    Mutant(
        "a tombstone shortens the queue",
        RELEASE,
        "redis.call('PTTL', KEYS[QUEUE]) < QUEUE_EXTRA_MS",
        "true",
    ),
    Mutant(
        "a tombstone sets a TTL on a value that is no queue",
        RELEASE,
        "if type(added) == 'table' then return added end",
        "",
    ),
    // An earlier release.
    Mutant(
        "no release is remembered",
        RELEASE,
        "if is_holder then redis.pcall('ZADD'",
        "if false then redis.pcall('ZADD'",
    ),
    Mutant(
        "a release of a lock that was not held is remembered",
        RELEASE,
        "if is_holder then redis.pcall('ZADD'",
        "if true then redis.pcall('ZADD'",
    ),
    Mutant(
        "a release of any token counts for every token",
        RELEASE,
        "'!' .. token .. ' released'",
        "'! released'",
    ),
    Mutant("no earlier release is seen", RELEASE, "type(mark) == 'string'", "false"),
    Mutant("an earlier release is seen each time", RELEASE, "type(mark) == 'string'", "true"),
    Mutant("looking for an earlier release records one", RELEASE, "'XX', 'INCR', 0", "'INCR', 0"),
    Mutant("looking for an earlier release makes it younger", RELEASE, "'INCR', 0", "'INCR', 1"),
    Mutant(
        "the current holder hides an earlier release",
        RELEASE,
        "if is_repeated then",
        "if false then",
    ),
    Mutant(
        "a value of another type hides an earlier release",
        RELEASE,
        "if is_repeated then",
        "if is_repeated and value then",
    ),
    Mutant(
        "an earlier release is not reported where the lock is free",
        RELEASE,
        "is_repeated and 'already' or 'free'",
        "'free'",
    ),
];

const ACQUIRE: &[&str] = &["acquire"];
const RELEASE: &[&str] = &["release"];
const KEPT: &str = "redis.call('PEXPIRE', KEYS[QUEUE], math.max(left, 0) + QUEUE_EXTRA_MS)";
