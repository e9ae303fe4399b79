//! A cluster: its map, its redirections, and a slot that moves.

use tenure_testkit::{Cluster, ServerKind};
use tenure_world::World;

use crate::{frame::Frame, twins::Twins};

/// Sends commands and scripts for one key of a slot, for another one, and for both.
fn probe(twins: &mut Twins<'_>, is_asking: bool) -> Vec<String> {
    let mut replies = Vec::new();
    for command in [
        &["GET", "{a}1"][..],
        &["GET", "{a}2"],
        &["EXISTS", "{a}1", "{a}2"],
        &["EXISTS", "{a}1", "{a}1"],
        &["EVAL", "return redis.call('EXISTS', KEYS[1], KEYS[2])", "2", "{a}1", "{a}2"],
        &["EVAL", "return redis.call('GET', KEYS[1])", "1", "{a}1"],
        &["EVAL", "return redis.call('EXISTS', KEYS[1], '{a}1')", "1", "{a}2"],
        &["SPUBLISH", "{a}nobody", "m"],
    ] {
        if is_asking {
            twins.ask("ASKING");
        }
        twins.send(command);
        replies.push(twins.receive());
    }
    replies
}

/// Keeps the types in a map, and the number of its ranges and nodes.
fn shape(map: &mut Frame) {
    map.rewrite(&|_, _| String::new());
}

#[test]
fn the_nodes_of_a_cluster_answer_alike_throughout_a_migration() {
    for kind in ServerKind::ALL {
        let world = World::new();
        let real = Cluster::builder(kind).replicas(0).start();
        let simulated = world.cluster(3, 0);
        let real_source = real.primary_of("a");
        let mut others = real.primaries().into_iter();
        let real_target = others.find(|node| node.port() != real_source.port()).unwrap();
        let nodes =
            [(real_source, simulated.primary_of("a")), (real_target, simulated.primary_of("b"))];
        let [mut source, mut target, mut listener] = [0, 1, 0].map(|index| {
            let mut twins = Twins::to(&world, nodes[index].0, &nodes[index].1);
            nodes.iter().for_each(|(real, twin)| twins.equate(real, twin));
            twins.hello("HELLO 3");
            twins
        });

        source.ask_with("CLUSTER SLOTS", shape);
        source.ask("SELECT 1");
        source.ask("SET {a}1 v");
        source.ask("SET {a}2 v");
        assert!(source.ask("EXISTS a b").starts_with("-CROSSSLOT"));
        source.eval("return 1", &["a", "b"]);
        source.send(&["EVAL", "return redis.call('GET', 'b')", "1", "a"]);
        assert!(source.receive().starts_with("-ERR"));
        assert!(probe(&mut target, true)[0].starts_with("-MOVED"));
        target.ask("SSUBSCRIBE {a}channel");
        listener.ask("SSUBSCRIBE {a}channel");
        listener.ask("SUBSCRIBE {a}channel");

        let real_migration = real.begin_migration("a");
        let migration = simulated.begin_migration("a", &nodes[1].1);
        let mut refusals = Vec::new();
        for key in ["{a}none", "{a}1", "{a}2"] {
            real_migration.move_key(key);
            migration.move_key(key);
            refusals.extend(probe(&mut source, false));
            refusals.extend(probe(&mut target, false));
            refusals.extend(probe(&mut target, true));
        }
        for code in ["-ASK", "-TRYAGAIN", "-MOVED"] {
            assert!(refusals.iter().any(|reply| reply.starts_with(code)), "{code}");
        }

        real_migration.finish();
        migration.finish();
        assert!(listener.receive().starts_with(">[$sunsubscribe"));
        if listener.is_imitated() {
            // Later versions confirm it without the slot.
            assert!(listener.ask("SUNSUBSCRIBE {a}channel").starts_with("-MOVED"));
        }
        listener.ask("UNSUBSCRIBE {a}channel");
        probe(&mut source, false);
        assert_eq!(probe(&mut target, false)[0], "$v");
        target.ask_with("CLUSTER SLOTS", shape);
    }
}

#[test]
fn a_demoted_primary_answers_alike() {
    let world = World::new();
    let real = Cluster::start(ServerKind::Redis70);
    let simulated = world.cluster(3, 1);
    let real_replica = real.replicas_of("a")[0];
    let primary = simulated.primary_of("a");
    let replica = simulated.replicas_of(&primary).remove(0);
    let mut twins = Twins::to(&world, real.primary_of("a"), &primary);
    twins.equate(real_replica, &replica);
    twins.hello("HELLO 3");
    twins.ask("SSUBSCRIBE {a}channel");

    real.fail_over(real_replica);
    simulated.fail_over_to(&replica);

    twins.send(&["PING"]);
    while twins.receive_with(|_| ()).is_push() {}
    assert!(twins.hello("HELLO 3").contains("replica"));
    assert!(probe(&mut twins, false)[0].starts_with("-MOVED"));
    twins.ask("SSUBSCRIBE {a}other");
}
