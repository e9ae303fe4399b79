//! Mutants of the first part of `acquire`, which settles the common case.

use super::Mutant;

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant(
        "a free lock gets its number again",
        ACQUIRE,
        "tonumber(last) < number)",
        "tonumber(last) <= number)",
    ),
    Mutant(
        "a free lock follows the clock back",
        ACQUIRE,
        "\n      and tonumber(last) < number",
        "",
    ),
    Mutant(
        "a free lock overwrites a value that is no number",
        ACQUIRE,
        "string.find(last, '^[1-9]%d*$')",
        "tonumber(last)",
    ),
    Mutant("a free lock gets a rounded number", ACQUIRE, "is_usual and (not last", "(not last"),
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
    Mutant("a free lock ignores proposals", ACQUIRE, "if proposal ~= '' then", "if false then"),
    Mutant("a free lock accepts any proposal", ACQUIRE, DISTANCE, "number - proposed"),
    Mutant("a free lock accepts proposals of long ago", ACQUIRE, DISTANCE, "proposed - number"),
    Mutant("a free lock's clock lacks zeros", ACQUIRE, "string.sub('00000', #time[2])", "''"),
    Mutant(
        "a free lock reports its number as the clock",
        ACQUIRE,
        "text, text, clock}",
        "text, text, text}",
    ),
];

const ACQUIRE: &[&str] = &["acquire"];
const DISTANCE: &str = "math.abs(proposed - number)";
