//! Mutants of the scripts for batches.

use super::Mutant;

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant("a batch takes a lock twice", ACQUIRE, "is_taken[KEYS[lock]] or not", "not"),
    Mutant(
        "a batch overlooks queues",
        ACQUIRE,
        "unpack(KEYS, 1, 2 * count)",
        "unpack(KEYS, 1, count)",
    ),
    Mutant(
        "a batch overlooks its first lock",
        ACQUIRE,
        "unpack(KEYS, 1, 2 * count)",
        "unpack(KEYS, 2, 2 * count)",
    ),
    Mutant(
        "a batch skips a lock with an unusual number",
        ACQUIRE,
        "ttl) then break end",
        "ttl) then granted = lock break end",
    ),
    Mutant(
        "a batch gives all free locks to its first caller",
        ACQUIRE,
        "ARGV[TOKENS + lock]",
        "ARGV[TOKENS + 1]",
    ),
    Mutant(
        "a batch knows its first proposal alone",
        ACQUIRE,
        "ARGV[PROPOSALS + lock]",
        "ARGV[PROPOSALS + 1]",
    ),
    Mutant(
        "a batch forgets the proposal for a held lock",
        ACQUIRE,
        "proposal = ARGV[PROPOSALS + i],",
        "",
    ),
    Mutant("nobody in a batch waits", ACQUIRE, "entry = given(ARGV[5]) and token .. ARGV[5],", ""),
    Mutant(
        "an acquisition in a batch ignores the setting for others",
        ACQUIRE,
        "others = given(ARGV[6]),",
        "",
    ),
    Mutant(
        "a batch mixes up queues and fence keys",
        &["acquire_batch", "release_batch"],
        "i, count + i, 2 * count + i",
        "i, 2 * count + i, count + i",
    ),
    Mutant(
        "a batch releases a lock twice",
        RELEASE,
        "if is_checked[KEYS[i]] then return false end",
        "",
    ),
    Mutant(
        "a batch releases locks without a look at their queues",
        RELEASE,
        "~= 0 then return false end",
        "~= 0 then end",
    ),
    Mutant(
        "a batch releases another's lock",
        RELEASE,
        "values[i] ~= ARGV[TOKENS + i]",
        "not values[i]",
    ),
    Mutant("a batch stores no number", RELEASE, "or numbers[i] ~= ARGV[NUMBERS + i]", ""),
    Mutant(
        "a batch leaves its last lock",
        RELEASE,
        "unpack(KEYS, 1, count)",
        "unpack(KEYS, 1, math.max(count - 1, 1))",
    ),
    Mutant("a batch notifies no waiter", RELEASE, "if ARGV[NUMBERS + 1] then", "if false then"),
    Mutant(
        "a batch of undone attempts notifies all",
        RELEASE,
        "if ARGV[NUMBERS + 1] then",
        "if true then",
    ),
    Mutant("nobody in a batch leaves its queue", RELEASE, "entries = {entry},", "entries = {},"),
    Mutant(
        "a release in a batch ignores the retention",
        RELEASE,
        "retention = ARGV[3],",
        "retention = 600000,",
    ),
    Mutant(
        "a batch overwrites a fence key of another type",
        ACQUIRE,
        "strings == #values or",
        "true or",
    ),
    Mutant(
        "a batch writes no number",
        ACQUIRE,
        "redis.call('SET', KEYS[fence], number, 'PX', fence_ttl)",
        "",
    ),
    Mutant(
        "a batch gives its locks the TTL of their numbers",
        ACQUIRE,
        "lock], 'PX', ttl)",
        "lock], 'PX', fence_ttl)",
    ),
];

const ACQUIRE: &[&str] = &["acquire_batch", "checked acquire_batch"];
const RELEASE: &[&str] = &["release_batch"];
