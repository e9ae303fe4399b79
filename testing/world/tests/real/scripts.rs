//! The scripts of tenure, with all that real clients send in a short story.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, SystemTime},
};

use tenure::{Lock, job::Period};
use tenure_core::script::ALL;
use tenure_world::{Received, World};

use crate::{
    frame::{Frame, without_numbers},
    twins::with_each_kind,
};

const LONG: Duration = Duration::from_secs(3_600);

/// Tells the story in a world, and returns what its server has received.
fn story() -> Vec<Received> {
    let world = World::new();
    let server = world.server();
    set_clock(&world, &server);
    let [alice, bob] = ["alice", "bob"].map(|name| world.client(name, &server.url()));
    for client in [&alice, &bob] {
        // A hand-over lasts for ten round trips, and none must expire when the story is repeated.
        client.route_to(&server).delay_replies(Duration::from_millis(900));
        world.finish(client.lock("k").inspect()).unwrap();
    }
    let hold = |lock: Lock| world.finish(lock.ttl(LONG).acquire()).unwrap();
    let queue = |lock: Lock| {
        let waiter = world.start(async move { lock.ttl(LONG).acquire().await.unwrap() });
        world.advance(Duration::from_secs(4));
        waiter
    };

    let first = hold(alice.lock("k"));
    assert!(world.finish(bob.lock("k").try_acquire()).unwrap().is_none());
    let waiter = queue(bob.lock("k"));
    world.finish(first.extend(2 * LONG)).unwrap();
    world.finish(alice.lock("k").inspect()).unwrap();
    world.finish(first.release()).unwrap();
    let token = world.finish(waiter).detach();
    _ = world.finish(alice.lock("k").ttl(LONG).resume(token)).unwrap().unwrap().detach();
    _ = world.finish(bob.lock("k").ttl(LONG).steal()).unwrap().detach();
    world.finish(alice.lock("k").force_release()).unwrap();

    let reader = hold(alice.rw_lock("shared").read());
    world.finish(reader.extend(2 * LONG)).unwrap();
    let writer = queue(bob.rw_lock("shared").write());
    world.finish(reader.release()).unwrap();
    world.finish(world.finish(writer).release()).unwrap();

    let _run = world.finish(alice.lock("job").ttl(LONG).once(&Period::named("today"))).unwrap();
    server.take_received()
}

/// Arguments carry the time, so all servers need about the same.
fn set_clock(world: &World, server: &tenure_world::Server) {
    let behind = SystemTime::now().duration_since(world.wall_clock()).unwrap();
    server.step_clock_ms(behind.as_millis().try_into().unwrap());
}

fn words_of(command: &Received) -> Vec<Vec<u8>> {
    let mut head = vec![command.command.split('|').next().unwrap().to_owned()];
    if let Some(name) = command.script {
        let script = ALL.iter().find(|script| script.name == name).unwrap();
        head.push(if command.command == "eval" { script.text } else { script.sha1 }.to_owned());
        head.push(command.keys.len().to_string());
    }
    let head = head.into_iter().map(String::into_bytes);
    head.chain(command.keys.clone()).chain(command.arguments.clone()).collect()
}

/// Times, remaining times, tickets and fencing tokens all have more than three digits.
fn without_times(reply: &mut Frame) {
    reply.rewrite(&|_, text| without_numbers(text, 4));
}

#[test]
fn the_commands_of_a_story_get_the_same_replies_and_pushes() {
    let mut story = story();
    story.retain(|command| !matches!(command.command.as_str(), "hello" | "info"));
    // The journal lacks the text of the script that tests a channel.
    story.retain(|command| command.is_script() == command.script.is_some());
    // The key that tests tracking has a short TTL, and only a real server's time passes here.
    for set in story.iter_mut().filter(|command| command.command == "set") {
        let px = set.arguments.iter().position(|word| word.eq_ignore_ascii_case(b"PX")).unwrap();
        set.arguments[px + 1] = LONG.as_millis().to_string().into_bytes();
    }
    let scripts: BTreeSet<_> = story.iter().filter_map(|command| command.script).collect();
    assert!(scripts.len() >= 12, "{scripts:?}");

    with_each_kind(|servers| {
        set_clock(servers.world, &servers.simulated);
        let mut connections = BTreeMap::new();
        for command in &story {
            let twins = connections.entry(command.connection).or_insert_with(|| servers.greet());
            twins.send(&words_of(command));
            // Other pushes may come first.
            while twins.receive_with(without_times).is_push() && command.command != "subscribe" {}
        }
        servers.connect().ask_with("KEYS *", Frame::sort);
    });
}
