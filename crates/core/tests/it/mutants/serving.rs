//! Mutants of the hand-over: which waiters are skipped, served and notified.

use super::Mutant;

pub(super) const MUTANTS: &[Mutant] = &[
    // Which members are entries.
    Mutant("a grant TTL of 16 digits", HANDING, "#grant_ttl < 16", "#grant_ttl < 17"),
    Mutant("a grant TTL of 15 digits is rejected", HANDING, "#grant_ttl < 16", "#grant_ttl < 15"),
    Mutant("a grant TTL of zero", HANDING, "([1-9]%d*)$'", "(%d+)$'"),
    Mutant("anything after the grant TTL", HANDING, "([1-9]%d*)$'", "([1-9]%d*)'"),
    Mutant("anything before the token", HANDING, "'^([!-~]+) (", "'([!-~]+) ("),
    Mutant("a token of any bytes", HANDING, "'^([!-~]+) (", "'^(%S+) ("),
    Mutant("a token with spaces", HANDING, "'^([!-~]+) (", "'^([ -~]+) ("),
    // Which waiters are alive.
    Mutant(
        "a pattern subscriber counts as a waiter",
        HANDING,
        "return not listening.err and listening[2] > 0",
        "return true",
    ),
    Mutant("nobody is notified", HANDING, "redis.pcall('PUBLISH', channel, message)", "1"),
    Mutant(
        "every entry counts as dead",
        HANDING,
        "return type(receivers) == 'number' and",
        "return false and",
    ),
    Mutant(
        "a dead entry is put back",
        HANDING,
        "return 'waiter' end",
        "return 'waiter' end put_back(member, score + 1000)",
    ),
    Mutant(
        "a dead entry at the head stops the queue",
        HANDING,
        "return 'waiter' end",
        "return 'waiter' end put_back(member, head[2]) do return 'nobody' end",
    ),
    Mutant(
        "one dead entry too many is read in a call",
        HANDING,
        "MAX_SERVED = 64",
        "MAX_SERVED = 65",
    ),
    Mutant(
        "one dead entry too few is read in a call",
        HANDING,
        "MAX_SERVED = 64",
        "MAX_SERVED = 63",
    ),
    Mutant("all dead entries are read in one call", HANDING, "MAX_SERVED = 64", "MAX_SERVED = 1e6"),
    Mutant(
        "many dead entries count as all entries",
        HANDING,
        "  return 'more'\nend",
        "  return 'nobody'\nend",
    ),
    Mutant(
        "the last is removed",
        HANDING,
        "and redis.pcall('ZPOPMIN'",
        "and redis.pcall('ZPOPMAX'",
    ),
    Mutant(
        "a value that is no queue stops a release",
        RELEASING,
        "local head = redis.pcall(",
        "local head = redis.call(",
    ),
    Mutant(
        "the caller is notified of its own turn",
        &["acquire"],
        "token and token == me then",
        "false then",
    ),
    Mutant("a suspect is served", &["acquire"], "redis.pcall('ZREM', KEYS[QUEUE], members[i])", ""),
    Mutant(
        "a suspect is not told",
        &["acquire"],
        "notify_watch(token, channel, NO_SUSPECT, '1')",
        "",
    ),
    Mutant("a caller suspects itself", &["acquire"], "suspect and token ~= me", "suspect"),
    Mutant(
        "a hand-over without a number",
        HANDING,
        "if fault then put_back",
        "if fault then number = '1' end if false then put_back",
    ),
    Mutant(
        "a waiter is dropped when there is no number",
        HANDING,
        "if fault then put_back(member, head[2])",
        "if fault then",
    ),
    // Tombstones.
    Mutant("a tombstone is an entry", HANDING, "if score >= TOMBSTONES then", "if false then"),
    Mutant(
        "the least tombstone is an entry",
        HANDING,
        "if score >= TOMBSTONES then",
        "if score > TOMBSTONES then",
    ),
    Mutant("tombstones are dropped at once", HANDING, YOUNG, "if false then"),
    Mutant("tombstones stay for ever", HANDING, YOUNG, "if true then"),
    Mutant(
        "tombstones are old a millisecond late",
        HANDING,
        "TOMBSTONE_MS = 60000",
        "TOMBSTONE_MS = 60001",
    ),
    Mutant(
        "tombstones are old a millisecond early",
        HANDING,
        "TOMBSTONE_MS = 60000",
        "TOMBSTONE_MS = 59999",
    ),
    Mutant(
        "tombstones are old by whole seconds",
        HANDING,
        "> wall_ms()",
        "> math.floor(wall_ms() / 1000) * 1000",
    ),
    Mutant(
        "a member is put back without a TTL",
        HANDING,
        "score, member) redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)",
        "score, member)",
    ),
    Mutant(
        "a young tombstone does not keep the queue",
        HANDING,
        "> wall_ms() then redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)",
        "> wall_ms() then",
    ),
    Mutant(
        "a young tombstone is skipped",
        HANDING,
        "return 'nobody' end member = ''",
        "return 'more' end member = ''",
    ),
    Mutant("the queue expires late", HANDING, "QUEUE_EXTRA_MS = 90000", "QUEUE_EXTRA_MS = 90001"),
    // The hand-over.
    Mutant(
        "a hand-over uses the TTL of another",
        HANDING,
        "grant(token, grant_ttl, retention",
        "grant(token, 30000, retention",
    ),
    Mutant(
        "the number of a hand-over expires early",
        HANDING,
        "grant_ttl, caller.retention",
        "grant_ttl, 1",
    ),
    Mutant(
        "a hand-over does not write the number",
        HANDING,
        "grant(token, grant_ttl, retention, number, was_free)",
        "redis.call('SET', KEYS[LOCK], token, 'PX', grant_ttl)",
    ),
    Mutant(
        "a hand-over does not write the lock",
        HANDING,
        "return 'taken' end",
        "return 'taken' end redis.call('DEL', KEYS[LOCK])",
    ),
    Mutant(
        "a hand-over without a grant",
        HANDING,
        "not publish(channel, 'g '",
        "not publish(channel, 'w '",
    ),
    Mutant(
        "the waiter learns the number before its own",
        HANDING,
        "token .. ' ' .. number)",
        "token .. ' ' .. digits(number - 1))",
    ),
    Mutant(
        "the grant names another waiter",
        HANDING,
        "grant(token, grant_ttl, retention",
        "grant(channel, grant_ttl, retention",
    ),
    // Outdated entries.
    Mutant("an outdated entry gets its TTL", HANDING, "if is_short then", "if false then"),
    Mutant("a short grant has a number", HANDING, "not is_short and number", "number"),
    Mutant("a young entry is outdated", HANDING, "and age_us > grant_ttl * 1000", ""),
    Mutant("a short entry is outdated", HANDING, "tonumber(grant_ttl) > PROVISIONAL_TTL and", ""),
    // The successor watch. The table of long queues has the mutants of its limits.
    Mutant(
        "no successor watch",
        HANDING,
        "watch_hand_over(me, caller.entry, channel, grant_ttl)",
        "",
    ),
    Mutant("the successor watch is of the same connection", HANDING, "if is_of_granted or", "if"),
    Mutant("a caller without a channel cannot watch", &["acquire"], " or token == me)", ")"),
    Mutant(
        "the caller is not notified that it is the successor watch",
        &["acquire"],
        "return (notify_watch(token,",
        "return (token ~= me and notify_watch(token,",
    ),
    Mutant(
        "a caller behind the successor watch does not watch",
        &["acquire"],
        "    notify_watch(me, own, granted, grant_ttl)\n",
        "",
    ),
    Mutant(
        "the successor watch does not get the suspect",
        HANDING,
        "' ' .. granted)",
        "' ' .. channel)",
    ),
    Mutant(
        "the successor watch does not get the length of the grant",
        HANDING,
        "' ' .. grant_ttl .. ' '",
        "' 1 '",
    ),
    Mutant("a dead successor watch stays", HANDING, "if named == false then", "if false then"),
    Mutant(
        "a tombstone becomes the successor watch",
        HANDING,
        "LAST_TICKET, 'LIMIT', rank",
        "'+inf', 'LIMIT', rank",
    ),
    Mutant("there are two successor watches", HANDING, "if named then return named end", ""),
];

const HANDING: &[&str] = &["acquire", "release", "force_release"];
const RELEASING: &[&str] = &["release", "force_release"];
const YOUNG: &str = "if score - TOMBSTONES + TOMBSTONE_MS > wall_ms() then";
