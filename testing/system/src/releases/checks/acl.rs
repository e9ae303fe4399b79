//! The users that a release's documents describe can do today what they could do then.

use std::fs;

use tenure_testkit::{Ran, Server, ServerKind, Tool};

use super::answers::difference;
use super::queue::assert_prompt;
use crate::releases::last;
use crate::releases::versions::{Versions, frozen_server};

pub(super) fn is_enough(versions: &Versions) {
    let users = users();
    let [full, ..] = users.as_slice() else { panic!("no ACL SETUSER in the release's documents") };
    for script in SCRIPTS {
        let mut is_permitted = false;
        for user in &users {
            let old = run(&versions.old, user, script);
            if old.code != Some(0) {
                continue;
            }
            is_permitted = true;
            let today = run(&versions.today, user, script);
            if let Some(difference) = difference(&old, &today) {
                panic!("for the user {}, {difference}\n{old}\n{today}", user[2]);
            }
        }
        assert!(is_permitted, "the release fails this script for every user: {script}");
    }
    let place = frozen_server(ServerKind::Redis70);
    let server = &place.servers()[0];
    assert_prompt(&versions.today, &versions.today, server, &address_for(full, server));
}

/// `THREE` names a quorum.
const SCRIPTS: &[&str] = &[
    "tenure ping --json order:7",
    "tenure status --allow-stale --json order:7; [ $? = 1 ]",
    "export TENURE_TOKEN=$(tenure acquire --ttl 1m --label ann order:7)
     tenure extend --ttl 1h order:7 && tenure status --json order:7 && tenure release order:7",
    "tenure acquire --ttl 200ms order:7 >/dev/null && tenure run order:7 -- true",
    "tenure steal --yes --ttl 1m order:7 >/dev/null && tenure release --force --yes order:7",
    "tenure once --every 366d order:7 -- true && tenure once --every 366d order:7 -- false",
    "export TENURE_SERVERS=$THREE
     tenure init --json && tenure once --period p order:7 -- true && tenure ping --json order:7",
    "tenure run --limit 2 order:7 -- tenure run -n --shared --also order:9 order:8 -- true",
    "tenure elect --value v order:7 -- tenure leader --json order:7",
    "tenure once --cron @yearly --tz UTC order:7 -- true",
    "tenure list --json 'order:*'",
    "tenure retire order:7",
    "tenure ping --wait-all 0 --json order:7",
];

fn run(tool: &Tool, user: &[String], script: &str) -> Ran {
    let count = if script.contains("$THREE") { 3 } else { 1 };
    let servers: Vec<_> = ServerKind::ALL.into_iter().take(count).map(Server::start).collect();
    let addresses: Vec<_> = servers.iter().map(|server| address_for(user, server)).collect();
    Ran::of(tool.shell(&addresses[0], script).env("THREE", addresses.join(",")))
}

/// Creates the user at a server, and returns its address there.
fn address_for(user: &[String], server: &Server) -> String {
    let reply = server.cmd(user);
    assert!(reply.is_ok(), "{user:?} was answered by {reply:?}");
    let password = user.iter().find_map(|word| word.strip_prefix('>')).expect("a password");
    server.url().replacen("://", &format!("://{}:{password}@", user[2]), 1)
}

/// The commands `ACL SETUSER` in the release's page on permissions; the first may hold locks.
fn users() -> Vec<Vec<String>> {
    let page = last::source().join("docs/acl.md");
    let page = fs::read_to_string(page).expect("read the page on permissions");
    // The scripts and the jobs of the other checks lock keys that begin with `order:`.
    let page = page.replace("lock:*", "order:*");
    let blocks = page.split("```").filter_map(|block| block.strip_prefix("text\n"));
    // A command without a password only changes a user.
    let commands = blocks.filter(|block| block.starts_with("ACL SETUSER") && block.contains(" >"));
    commands.map(|command| command.split_whitespace().map(str::to_owned).collect()).collect()
}
