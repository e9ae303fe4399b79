//! Mutants of the short cuts at a busy lock. Each is caught only where its short cut is taken.

use super::Mutant;

pub(super) const MUTANTS: &[Mutant] = &[
    // A newcomer joins.
    Mutant("a try joins as a newcomer", JOIN, "ARGV[5] and ARGV[5] ~= ''", "ARGV[5]"),
    Mutant("a waiter with a ticket is a newcomer", JOIN, "#ARGV <= 7", "#ARGV <= 8"),
    Mutant("a newcomer's proposal is ignored", JOIN, "<= 7 and not proposal", "<= 7"),
    Mutant(
        "a newcomer takes any holder for ours",
        JOIN,
        "string.sub(holder, 33, 33) == '@'",
        "holder ~= ''",
    ),
    Mutant("a holder joins as a newcomer", JOIN, "or holder == token", ""),
    Mutant("a newcomer ignores its tombstone", JOIN, "if tombstone then return end", ""),
    Mutant("a newcomer learns any last number", JOIN, "not is_usual(now, fence, now)", "false"),
    Mutant("a newcomer learns no last number", JOIN, "fence or ''}", "''}"),
    Mutant(
        "a newcomer overtakes later tickets",
        JOIN,
        "later[later[1] == OTHERS and 2 or 1]",
        "false",
    ),
    Mutant(
        "their turn hides later tickets from a newcomer",
        JOIN,
        "later[later[1] == OTHERS and 2 or 1]",
        "later[1] and later[1] ~= OTHERS",
    ),
    Mutant("a newcomer shares a ticket", JOIN, "highest, now,", "highest, '(' .. now,"),
    Mutant("a repeated join loses its place", JOIN, "'NX', now, entry) == 0", "now, entry) < 0"),
    Mutant("a repeated join learns a new ticket", JOIN, "if has_place then return end", ""),
    Mutant("a newcomer's queue does not follow the lock", JOIN, "math.max(ms_left, 0) +", ""),
    Mutant("a newcomer is always the first", JOIN, "now, position,", "now, 0,"),
    // The first waiter gets the lock.
    Mutant("a usual hand-over leaves a second entry", HAND, "#ARGV == 9", "#ARGV >= 9"),
    Mutant("a usual hand-over ignores the lease's number", HAND, "== 9 and not number", "== 9"),
    Mutant("a usual hand-over leaves no tombstone", HAND, "and not leaves_tombstone", ""),
    Mutant("a usual hand-over skips the cool-down", HAND, "and not cooling", ""),
    Mutant("anybody hands the lock over", HAND, "'255') ~= token", "'255') == ''"),
    Mutant(
        "a usual hand-over serves tombstones",
        HAND,
        "LAST_TICKET, 'LIMIT', '0', FRONT",
        "'+inf', 'LIMIT', '0', FRONT",
    ),
    Mutant(
        "a holder's own entry is served",
        HAND,
        "front[i] == own_entry",
        "i > 1 and front[i] == own_entry",
    ),
    Mutant("a holder's own entry watches", HAND, "front[i] == own_entry", "front[1] == own_entry"),
    Mutant(
        "a dead first waiter is served",
        HAND,
        "not waiter or not is_heard(channel)",
        "not waiter",
    ),
    Mutant(
        "a usual hand-over ignores the last number",
        HAND,
        "redis.pcall('GET', KEYS[FENCE])",
        "false",
    ),
    Mutant(
        "the first waiter keeps its entry",
        HAND,
        "front[1], own_entry, WASTED)",
        "own_entry, WASTED)",
    ),
    Mutant(
        "a usual hand-over writes no number",
        HAND,
        "redis.call('SET', KEYS[FENCE], now, 'PX', digits(grant_ttl + retention))",
        "",
    ),
    Mutant(
        "the number of a usual hand-over expires early",
        HAND,
        "digits(grant_ttl + retention)",
        "retention",
    ),
    Mutant(
        "a usual hand-over has another TTL",
        HAND,
        "waiter, 'PX', grant_ttl",
        "waiter, 'PX', 1000",
    ),
    Mutant(
        "a usual hand-over serves an outdated entry",
        HAND,
        "is_outdated(grant_ttl, now - ticket)",
        "false",
    ),
    Mutant(
        "the first waiter is not told",
        HAND,
        "not announce_grant(waiter, channel, now)",
        "false",
    ),
    Mutant("the second waiter never watches", HAND, "for i = 2, #front", "for i = 3, #front"),
    Mutant("a dead entry in front stays", HAND, "if watch ~= nil then", "if watch then"),
    Mutant(
        "a watch is sought in front only",
        HAND,
        "watch_hand_over(nil, own_entry, channel, grant_ttl)",
        "",
    ),
    Mutant(
        "a watch in front is named twice",
        HAND,
        "then return watch end",
        "then return false end",
    ),
    Mutant("a usual hand-over plans no turn", HAND, "plan_first_turn(others, now)", ""),
    Mutant(
        "a usual hand-over ignores the setting for others",
        HAND,
        "ARGV[9], retention, others)",
        "ARGV[9], retention)",
    ),
];

const JOIN: &[&str] = &["acquire"];
const HAND: &[&str] = &["release"];
