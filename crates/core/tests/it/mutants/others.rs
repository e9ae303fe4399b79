//! Mutants of the turns of other libraries.

use super::Mutant;

pub(super) const MUTANTS: &[Mutant] = &[
    // When their turn comes.
    Mutant("other libraries get no turn", ACQUIRE, "if is_foreign then plan", "if false then plan"),
    Mutant("a lock of ours gives them a turn", ACQUIRE, "string.sub(value, 33, 33) ~= '@'", "true"),
    Mutant(
        "their turn comes after one waiter",
        ACQUIRE,
        "KEYS[3], 0, 1, 'WITH",
        "KEYS[3], 0, 0, 'WITH",
    ),
    Mutant(
        "their turn comes after three waiters",
        ACQUIRE,
        "KEYS[3], 0, 1, 'WITH",
        "KEYS[3], 0, 2, 'WITH",
    ),
    Mutant(
        "their turn is before the second waiter",
        ACQUIRE,
        "turn = first[i] + 1",
        "turn = first[i] - 1",
    ),
    Mutant(
        "their turn is behind all tombstones",
        ACQUIRE,
        "if tonumber(first[i]) < TOMBSTONES then turn",
        "do turn",
    ),
    Mutant(
        "a pause of theirs delays it",
        ACQUIRE,
        "if seen and turn >=",
        "seen = seen or 0\n  if turn >=",
    ),
    Mutant("a turn that has begun goes on", ACQUIRE, "redis.call('ZREM', KEYS[3], OTHERS)", ""),
    Mutant("they are forgotten at once", ACQUIRE, SEEN, ""),
    Mutant("waiters queue behind their next turn", ACQUIRE, "top[1] == OTHERS and 4 or 2", "2"),
    Mutant("a newcomer delays their turn", ACQUIRE, "if ticket == '' then return end", ""),
    Mutant(
        "a waiter that loses the lock to them again gets nothing for it",
        ACQUIRE,
        "if ticket == '' then return end",
        "do return end",
    ),
    Mutant("they keep the lock twice as long as we", ACQUIRE, "+ 2 * kept", "+ kept"),
    Mutant("their turn is more than a second away", ACQUIRE, ", now + 1000000)", ", 8e15)"),
    Mutant(
        "a turn that is planned late is lost",
        ACQUIRE,
        "math.max(turn, now - kept)",
        "(now - kept)",
    ),
    Mutant("a clock set back brings their turn forward", ACQUIRE, "math.max(0, now -", "(now -"),
    // While it is their turn.
    Mutant(
        "their turn is a dead entry",
        HANDING,
        "elseif member == OTHERS then",
        "elseif false then",
    ),
    Mutant("their turn lasts a second", HANDING, "TURN_MS = 300", "TURN_MS = 1000"),
    Mutant(
        "their turn begins again and again",
        HANDING,
        "if score >= FIRST_TICKET then",
        "if true then",
    ),
    Mutant("their turn is taken for over", HANDING, "elseif score <= now then", "else"),
    Mutant("their turn lasts a millisecond longer", HANDING, "score <= now", "score < now"),
    Mutant("their turn has no end", HANDING, "elseif score <= now then", "elseif false then"),
    Mutant(
        "the turn is theirs though nobody else waits",
        HANDING,
        BEGINS,
        "name_successor_watch(me, '-', digits(TURN_MS))",
    ),
    Mutant("nobody looks after their turn", HANDING, BEGINS, ""),
    Mutant("their turn is not stored", HANDING, "  put_back({OTHERS, digits(ends)})\n", ""),
    Mutant("they are remembered for ever", HANDING, "age >= TOMBSTONE_MS", "false"),
    Mutant("they are not remembered", HANDING, "age >= TOMBSTONE_MS", "true"),
    Mutant(
        "the memory of them stays after a minute",
        HANDING,
        "      redis.call('ZREM', KEYS[3], '!' .. OTHERS)\n      pause",
        "      pause",
    ),
    Mutant("their next turn comes after a second", HANDING, ", 2000000)", ", 1000000)"),
    Mutant("their next turn never comes soon", HANDING, "age * 1000, 2000000", "2000000, 2000000"),
    Mutant("their next turn comes at once", HANDING, "math.max(100000", "math.max(0"),
    Mutant("invitations follow soon", HANDING, "pause = 20000000", ""),
    Mutant("a pause ends with a turn", HANDING, "if not seen then return end", ""),
    Mutant(
        "their entry is a dead successor watch",
        HANDING,
        "channel == granted or member == OTHERS",
        "channel == granted",
    ),
    Mutant(
        "a waiter is told that they are before it",
        ACQUIRE,
        "if turn or is_foreign",
        "if is_foreign",
    ),
    Mutant(
        "nobody watches a foreign holder before their turn",
        ACQUIRE,
        "is_foreign and redis.call('ZRANK', KEYS[3], OTHERS) < position",
        "false",
    ),
    Mutant(
        "nobody polls a foreign holder before their turn",
        &["poll"],
        "if at.others and at.others < position",
        "if false",
    ),
    Mutant(
        "the rest of their turn is unknown",
        ACQUIRE,
        "return held(OTHERS, place, turn)",
        "return held(OTHERS, place, 0)",
    ),
    Mutant(
        "a queue that has ended remembers them",
        HANDING,
        "      redis.call('ZREM', KEYS[3], '!' .. OTHERS)\n      return",
        "      return",
    ),
    Mutant(
        "the last waiter leaves a queue for them",
        RELEASE,
        "left[1] == OTHERS and",
        "false and",
    ),
    Mutant(
        "the last waiter leaves their turn to tombstones",
        RELEASE,
        "tonumber(left[4] or TOMBSTONES) >= TOMBSTONES",
        "#left == 2",
    ),
    Mutant(
        "the last waiter leaves the memory of them",
        RELEASE,
        "redis.call('ZREM', KEYS[3], OTHERS, '!' .. OTHERS)\n  end\nend",
        "redis.call('ZREM', KEYS[3], OTHERS)\n  end\nend",
    ),
    Mutant(
        "a waiter that leaves ends their turn",
        RELEASE,
        "tonumber(left[4] or TOMBSTONES) >= TOMBSTONES",
        "true",
    ),
    // Invitations.
    Mutant("they are never invited", RELEASE, INVITES, "elseif false"),
    Mutant("a free lock is left free for them", RELEASE, INVITES, "elseif (ARGV[6] or '') ~= ''"),
    Mutant(
        "an invitation replaces their turn",
        RELEASE,
        " and not redis.pcall('ZSCORE', KEYS[3], OTHERS)",
        "",
    ),
    Mutant("an invitation lasts a second", RELEASE, "wall_ms() + ARGV[6]", "wall_ms() + 1000"),
    Mutant(
        "nobody looks after an invitation",
        RELEASE,
        "\n  and name_successor_watch(nil, '-', ARGV[6]) then",
        " then",
    ),
    // They are no waiters.
    Mutant("they are listed as a waiter", &["inspect"], "found[i] ~= OTHERS and", ""),
    Mutant("they are counted as a waiter", &["inspect"], "waiting = waiting - 1", ""),
    Mutant(
        "the memory of them is counted",
        &["inspect"],
        "if turn and tonumber(turn) < TOMBSTONES then",
        "if turn then",
    ),
];

const ACQUIRE: &[&str] = &["acquire"];
const RELEASE: &[&str] = &["release"];
const INVITES: &str = "elseif value and (ARGV[6] or '') ~= ''";
const HANDING: &[&str] = &["acquire", "release", "force_release"];
const BEGINS: &str = "    if not name_successor_watch(me, '-', digits(TURN_MS)) then\n      \
                      redis.call('ZREM', KEYS[3], '!' .. OTHERS)\n      return\n    end\n";
const SEEN: &str = "  redis.call('ZADD', KEYS[3], \
                    digits(TOMBSTONES + math.floor(now / 1000)), '!' .. OTHERS)\n";
