//! Runs the scenarios of `testing/quorum`, which the Go client runs too. Its README has the steps.

use std::time::Duration;

use tenure::error::AcquireError;
use tenure_world::{Client, Quorum, Server, World};

use super::{KEY, acquire_and_release, flush, set};
use crate::{ms, secs};

const SCENARIOS: &str = include_str!("../../../../quorum/scenarios.txt");

#[test]
fn shared_scenarios_hold_with_all_servers_healthy() {
    run_all(None);
}

#[test]
fn shared_scenarios_hold_with_a_dead_minority() {
    run_all(Some(Server::kill));
}

#[test]
fn shared_scenarios_hold_with_a_frozen_minority() {
    run_all(Some(Server::freeze));
}

fn run_all(fault: Option<fn(&Server)>) {
    let scenarios: Vec<_> = SCENARIOS.split("\nscenario ").skip(1).collect();
    assert!(!scenarios.is_empty());
    for text in scenarios {
        let (name, steps) = text.trim().split_once('\n').unwrap();
        for size in [3, 5] {
            let world = World::new();
            let mut scenario = Scenario::new(&world, name, size, fault);
            steps.lines().for_each(|line| scenario.run(line));
        }
    }
}

struct Scenario<'a> {
    world: &'a World,
    name: String,
    servers: Quorum,
    /// How many more servers may fail.
    spare: usize,
    url: String,
    clients: Vec<Client>,
    ttl: Duration,
    /// Why the latest calls found the lock unavailable.
    reasons: Vec<String>,
}

impl<'a> Scenario<'a> {
    fn new(world: &'a World, name: &str, size: usize, fault: Option<fn(&Server)>) -> Self {
        let mut scenario = Self {
            world,
            name: format!("{name}, with {size} servers"),
            servers: world.quorum(size),
            spare: size / 2,
            url: String::new(),
            clients: Vec::new(),
            ttl: secs(30),
            reasons: Vec::new(),
        };
        scenario.move_addresses("0 1 2 3 4");
        if let Some(fault) = fault {
            scenario.servers[size / 2 + 1..].iter().for_each(fault);
            scenario.spare = 0;
        }
        scenario
    }

    fn run(&mut self, line: &str) {
        self.world.note(line);
        let line = line.trim_start_matches("expect ");
        let (step, wanted) = line.split_once(": ").unwrap_or((line, ""));
        match step.split_once(' ').unwrap_or((step, "")) {
            ("client", delays) => self.add_client(delays),
            ("addresses", targets) => self.move_addresses(targets),
            ("ttl", seconds) => self.ttl = secs(seconds.parse().unwrap()),
            ("sleep", seconds) => self.world.advance(secs(seconds.parse().unwrap())),
            ("wipe", group) => self.working().iter().take(self.count(group)).for_each(flush),
            ("occupy", "") => self.working().iter().for_each(|server| set(server, KEY, "theirs")),
            ("tries", "") => self.expect_calls(None, wanted),
            ("waits", seconds) => self.expect_calls(Some(secs(seconds.parse().unwrap())), wanted),
            ("reason", "") => {
                let matching = self.reasons.iter().filter(|reason| reason.contains(wanted));
                assert_eq!(
                    matching.count(),
                    self.clients.len(),
                    "{}: {:?}",
                    self.name,
                    self.reasons
                );
            }
            _ => panic!("unknown step: {line}"),
        }
    }

    fn working(&self) -> &[Server] {
        &self.servers[..self.count("majority") + self.spare]
    }

    fn count(&self, group: &str) -> usize {
        match group {
            "all" => self.servers.len(),
            "majority" => self.servers.len() / 2 + 1,
            "spare" => self.spare,
            "spare+1" => self.spare + 1,
            _ => panic!("unknown group of servers: {group}"),
        }
    }

    fn add_client(&mut self, delays: &str) {
        let client = self.world.client(&format!("client{}", self.clients.len()), &self.url);
        let delays: Vec<_> = delays.split(' ').map(|word| ms(word.parse().unwrap())).collect();
        for (server, route) in self.servers.routes_of(&client).iter().enumerate() {
            route.delay_requests(delays[server.min(delays.len() - 1)]);
        }
        acquire_and_release(self.world, &client.lock("warm"));
        self.world.advance(secs(1));
        self.clients.push(client);
    }

    fn move_addresses(&mut self, targets: &str) {
        let mut urls = Vec::new();
        for (address, target) in targets.split(' ').take(self.servers.len()).enumerate() {
            let server = &self.servers[target.parse::<usize>().unwrap()];
            urls.push(format!("redis://{}", server.add_name(&format!("address{address}"))));
        }
        let url = urls.join(",");
        assert!(self.url.is_empty() || self.url == url, "the servers must have the same port");
        self.url = url;
        for route in self.clients.iter().flat_map(|client| self.servers.routes_of(client)) {
            route.delay_requests(Duration::ZERO);
            route.cut();
        }
    }

    fn expect_calls(&mut self, wait: Option<Duration>, wanted: &str) {
        let call = |client: &Client| {
            let lock = client.lock(KEY).ttl(self.ttl);
            client.start(async move {
                match wait {
                    Some(wait) => lock.acquire_within(wait).await.map(Some),
                    None => lock.try_acquire().await,
                }
            })
        };
        let calls: Vec<_> = self.clients.iter().map(call).collect();
        let results: Vec<_> = calls.into_iter().map(|call| self.world.finish(call)).collect();
        self.reasons.clear();
        let mut found = Vec::new();
        for result in results {
            match result {
                Ok(Some(guard)) => {
                    self.world.finish(guard.release()).unwrap();
                    found.push("acquired");
                }
                Ok(None) | Err(AcquireError::TimedOut { .. }) => found.push("busy"),
                Err(AcquireError::NoQuorum(failure)) => {
                    self.reasons.push(failure.to_string());
                    found.push("unavailable");
                }
                Err(error) => panic!("{}: {error}", self.name),
            }
        }
        found.sort_unstable();
        assert_eq!(found.join(" "), wanted, "{}: {:?}", self.name, self.reasons);
        self.world.advance(secs(1));
    }
}
