//! Mutants of the short cuts at a busy semaphore, and of the removal of a suspect from its queue.

use super::Mutant;

pub(super) const MUTANTS: &[Mutant] = &[
    // A newcomer joins.
    Mutant("a share with a ticket is a newcomer", ACQUIRE, "#ARGV <= 7", "#ARGV <= 8"),
    Mutant("a try of a share joins", ACQUIRE, "caller.entry and #ARGV", "#ARGV"),
    Mutant("a share that is held joins", ACQUIRE, "is_newcomer and not is_holder", "is_newcomer"),
    Mutant("a share joins although there is room", ACQUIRE, "if not is_full() then return end", ""),
    Mutant("a share joins although one has ended", ACQUIRE, "if ms_left < 0 then return end", ""),
    Mutant("a new share waits for the whole group", ACQUIRE, "entry, ms_left) end", "entry) end"),
    Mutant(
        "a share behind a writer is told a time of its own",
        ACQUIRE,
        "caller.token, caller.entry) end",
        "caller.token, caller.entry, 1) end",
    ),
    // The counts are read once.
    Mutant("a share that enters is not counted", ACQUIRE, "in_use = in_use + 1", ""),
    Mutant("a share that leaves still counts", ACQUIRE, "in_use, least_limit = nil, nil", ""),
    Mutant("a new group begins with a permit", ACQUIRE, "= 0, math.huge", "= 1, math.huge"),
    Mutant(
        "a group is full too early",
        RELEASE,
        "in_use >= least_limit",
        "in_use + 1 >= least_limit",
    ),
    Mutant("a full group examines its waiters", ACQUIRE, "if is_full() then", "if false then"),
    Mutant("a gap among the slots is missed", RELEASE, "taken > probe", "taken >= probe"),
    Mutant("the group does not cover a waiter", ACQUIRE, "if has_granted then cover() end", ""),
    // Other shares keep the group.
    Mutant("the last share leaves the lock held", RELEASE, "'+inf') > 1", "'+inf') > 0"),
    Mutant(
        "a share that others outlast stays",
        RELEASE,
        "has_several_shares() then leave(caller.token)",
        "has_several_shares() then",
    ),
    Mutant(
        "the group outlasts a released share",
        RELEASE,
        "cover() return {caller.request, 'released'",
        "return {caller.request, 'released'",
    ),
    // A suspect.
    Mutant("a suspect is admitted", ACQUIRE, "then remove_suspect(caller.suspect, me)", "then"),
    Mutant("a suspect is removed while its grant lasts", ACQUIRE, "#ended > 0 and me", "me"),
    Mutant("a confirmation removes the suspect", ACQUIRE, "#ended > 0 and me", "#ended > 0"),
];

const ACQUIRE: &[&str] = &["share_acquire"];
const RELEASE: &[&str] = &["share_release"];
