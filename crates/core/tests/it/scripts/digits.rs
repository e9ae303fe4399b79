//! Numbers as text, which scripts write in three ways by their size.

use tenure_testkit::ServerKind;

use crate::node::Node;

#[test]
fn numbers_of_each_size_are_written_in_full() {
    let script =
        format!("{}return digits(ARGV[1])", include_str!("../../../src/script/lib/digits.lua"));
    let edges: [i64; 7] =
        [0, 1_000_000_000, 1 << 31, 1 << 32, 20_000_000_000, 10_i64.pow(15), (1 << 53) - 1];
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        for number in edges.into_iter().flat_map(|edge| edge - 1..=edge + 1) {
            let text = number.to_string();
            assert_eq!(node.cmd(&["EVAL", &script, "0", &text]).text(), Some(&*text), "{kind}");
        }
        assert_eq!(node.cmd(&["EVAL", &script, "0", "7.75"]).text(), Some("8"), "{kind}");
    }
}
