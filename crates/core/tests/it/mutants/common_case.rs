//! Mutants of the first part of `acquire`, which settles the common cases.

use super::Mutant;

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant("a free lock gets its number again", ACQUIRE, " and last ~= text", ""),
    Mutant("a free lock follows the clock back", ACQUIRE, " and last <= text", ""),
    Mutant("numbers of any length are compared as text", ACQUIRE, "#last == 16", "#last > 0"),
    Mutant(
        "a free lock overwrites a value that is no number",
        ACQUIRE,
        "string.find(last, '^[1-9]%d*$')",
        "true",
    ),
    Mutant("a free lock gets a rounded number", ACQUIRE, " and text < '8'", ""),
    Mutant(
        "a free lock has no number",
        ACQUIRE,
        "redis.call('SET', KEYS[2], text, 'PX', ARGV[4])",
        "",
    ),
    Mutant(
        "a free lock's number has no end",
        ACQUIRE,
        "KEYS[2], text, 'PX', ARGV[4]",
        "KEYS[2], text",
    ),
    Mutant(
        "a free lock is not taken",
        ACQUIRE,
        "redis.call('SET', KEYS[1], token, 'PX', ARGV[3])",
        "",
    ),
    Mutant("a free lock has no end", ACQUIRE, "KEYS[1], token, 'PX', ARGV[3]", "KEYS[1], token"),
    Mutant("a free lock ignores proposals", ACQUIRE, "and clock or proposal", "and clock or clock"),
    Mutant("a free lock accepts any proposal", ACQUIRE, DISTANCE, "clock - proposal"),
    Mutant("a free lock accepts proposals of long ago", ACQUIRE, DISTANCE, "proposal - clock"),
    Mutant("a free lock's clock is padded with ones", ACQUIRE, "'00000'", "'11111'"),
    Mutant(
        "a free lock reports its number as the clock",
        ACQUIRE,
        "text, text, clock}",
        "text, text, text}",
    ),
    // A new waiter.
    Mutant("a waiter with a ticket counts as new", ACQUIRE, "#ARGV == 6", "#ARGV >= 6"),
    Mutant("a new waiter gets no vote", ACQUIRE, "== 6 and proposal == ''", "== 6"),
    Mutant("a new waiter learns any last number", ACQUIRE, "holder = is_usual and", "holder ="),
    Mutant(
        "a new waiter overlooks other libraries",
        ACQUIRE,
        "string.sub(holder, 33, 33) == '@'",
        "holder ~= ''",
    ),
    Mutant("a holder joins the queue", ACQUIRE, " and holder ~= token", ""),
    Mutant(
        "a new waiter ignores its tombstone",
        ACQUIRE,
        "and not redis.pcall('ZSCORE', KEYS[3], '!' .. token)",
        "and type(redis.pcall('ZCARD', KEYS[3])) == 'number'",
    ),
    Mutant("a new waiter shares a ticket", ACQUIRE, "TICKET, clock,", "TICKET, '(' .. clock,"),
    Mutant("a new waiter overtakes the last one", ACQUIRE, " and later[1] == OTHERS", ""),
    Mutant("the turn of other libraries hides a waiter", ACQUIRE, "#later == 1 and", ""),
    Mutant("a queued waiter joins again", ACQUIRE, "'NX', clock", "clock"),
    Mutant(
        "a new waiter's queue expires with the lock",
        ACQUIRE,
        "math.max(ms, 0) + QUEUE_EXTRA_MS",
        "ms",
    ),
    Mutant("a new waiter is always first", ACQUIRE, "clock, rank,", "clock, 0,"),
    Mutant("a new waiter learns no last number", ACQUIRE, "rank, last or ''", "rank, ''"),
];

const ACQUIRE: &[&str] = &["acquire"];
const DISTANCE: &str = "math.abs(proposal - clock)";
