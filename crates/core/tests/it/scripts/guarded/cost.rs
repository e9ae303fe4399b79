//! The work of the script, as a count that does not depend on the host.

use super::*;

/// Runs a commit of `commands` under `locks`, and returns how often the script has read `KEYS`.
fn reads_of_keys(node: &mut Node, locks: usize, commands: usize) -> i64 {
    node.reset();
    let mut commit = Guarded::commit(&vec!["INCR sold"; commands]);
    let key = |number| LockKey::new(format!("lock:{number}")).unwrap();
    commit.grants = (0..locks).map(|number| (key(number), ours(), NOW)).collect();
    for (lock, token, _) in &commit.grants {
        node.cmd(&[b"SET", lock.as_bytes(), token.as_bytes()]);
    }
    // Lua 5.1 has no metamethod for the length of a table.
    let script = GUARDED.text.replace("#KEYS", "#given");
    let counting = format!(
        "local given, reads = KEYS, 0
        local KEYS = setmetatable({{}}, {{__index = function(_, i)
          reads = reads + 1
          return given[i]
        end}})
        local function guarded() {script} end
        assert(guarded() == '')
        return reads"
    );
    let mut call = commit.to_command();
    call[1] = counting.into();
    node.cmd(&call).int()
}

#[test]
fn a_command_costs_the_same_under_any_number_of_locks() {
    let mut node = Node::start(ServerKind::any());
    let mut of_100_more =
        |locks| reads_of_keys(&mut node, locks, 101) - reads_of_keys(&mut node, locks, 1);
    let [under_one, under_many] = [1, 50].map(&mut of_100_more);
    assert!(under_one > 0);
    assert_eq!(under_many, under_one);
}
