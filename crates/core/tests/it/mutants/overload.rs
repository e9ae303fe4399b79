//! Mutants of the order under overload, and of the message to the next waiter.

use super::Mutant;

pub(super) const MUTANTS: &[Mutant] = &[
    // Reports.
    Mutant("a usual hand-over drops a report", RELEASE, "and not timeouts", ""),
    Mutant("a share's report is dropped", &["share_release"], "timeouts = timeouts,", ""),
    Mutant(
        "a waiter that leaves wastes a grant",
        RELEASE,
        "not is_holder or count_wasted",
        "count_wasted",
    ),
    Mutant("two wasted grants are enough", RELEASE, "WASTED_IN_A_ROW = 3", "WASTED_IN_A_ROW = 2"),
    Mutant("wasted grants do not add up", RELEASE, "time_of(WASTED) % 10 + 1", "1"),
    Mutant(
        "a row outlasts a finished hold",
        RELEASE,
        "if is_holder and not caller.timeouts",
        "if false",
    ),
    Mutant(
        "any undo ends a row",
        RELEASE,
        "is_holder and not caller.timeouts",
        "not caller.timeouts",
    ),
    Mutant("a row outlasts a usual hand-over", RELEASE, "own_entry, WASTED)", "own_entry)"),
    Mutant("a crowd is ignored", RELEASE, "tonumber(count) >= OVERLOADED", "false"),
    Mutant("a short wait shortens an overload", RELEASE, "math.max(spread() or 0,", "math.max(0,"),
    Mutant(
        "an overload outlives its queue",
        RELEASE,
        "redis.pcall('ZREM', KEYS[QUEUE], OVERLOAD, DRAWS, WASTED)",
        "",
    ),
    Mutant(
        "a crowd's mark ends with its entry",
        RELEASE,
        "return is_crowd and",
        "return false and",
    ),
    Mutant("a crowd's mark never expires", RELEASE, "if has_no_ttl then", "if false then"),
    // Tickets.
    Mutant("the short cut ignores an overload", ACQUIRE, "if ends and ends", "if false and ends"),
    Mutant("an overload survives a step of the clock", ACQUIRE, "and left <= MAX_SPREAD_MS", ""),
    Mutant("any digit means an overload", ACQUIRE, "mark % 10 == OVERLOADED and", ""),
    Mutant("the spread is not told", ACQUIRE, "reply[9] = caller.spread", ""),
    Mutant("a lead is ignored", ACQUIRE, "wall_us() - caller.lead", "wall_us()"),
    Mutant("a patient caller draws", ACQUIRE, "and not is_patient(caller.token)", ""),
    Mutant("a patient waiter is taken along", ACQUIRE, "and not is_patient(top[last_at])", ""),
    Mutant("a waiter that has drawn is taken along", ACQUIRE, "last % 1000 ~= 0 and", ""),
    Mutant("a waiter is taken along to a later place", ACQUIRE, "and last > drawn + 1000", ""),
    Mutant(
        "a head start counts as waiting time",
        &["inspect"],
        "has_draws and ticket",
        "false and ticket",
    ),
    // The next waiter.
    Mutant("the next waiter is not told", RELEASE, "if was_first and", "if false and"),
    Mutant("each waiter that leaves causes a message", RELEASE, "entries[i] == first", "true"),
    Mutant("the next waiter sleeps beyond the hold", RELEASE, "if left >= 0 then", "if false then"),
];

const ACQUIRE: &[&str] = &["acquire"];
const RELEASE: &[&str] = &["release"];
