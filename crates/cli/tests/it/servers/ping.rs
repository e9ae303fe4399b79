//! `ping` tries what an acquisition needs.

use tenure_testkit::cli::{is_free, key, quorum};
use tenure_testkit::{Cluster, Server, ServerKind, Tenure, Value};

fn ping(url: &str) -> Tenure {
    Tenure::to("ping").url(url)
}

#[test]
fn ping_fails_where_an_acquisition_fails() {
    let without = |command| {
        let server = Server::builder(ServerKind::Redis70).args(["--rename-command", command, ""]);
        server.start()
    };
    let with = |setting| {
        let server = Server::start(ServerKind::Redis70);
        assert!(server.cmd(&["CONFIG", "SET", setting, "1"]).is_ok());
        server
    };
    for (server, reason) in [
        (with("maxmemory"), "is out of memory"),
        (with("min-replicas-to-write"), "has too few replicas"),
        (without("SET"), ""),
        (without("DEL"), ""),
    ] {
        let run = Tenure::to("run").server(&server).args(["-n", "k", "true"]);
        run.run().code(69).mentions(&[reason]);
        let ran = ping(&server.url()).run().code(69);
        assert!(ran.stdout.contains(reason) && !ran.stdout.contains("grants locks"), "{ran:?}");
        let json = ping(&server.url()).args(["--json"]).run().code(69).stdout;
        assert!(json.starts_with("{\"available\":false,"), "{json}");
        assert!(json.contains("\"votes\":false"), "{json}");
    }
}

#[test]
fn ping_names_each_of_several_servers_that_refuses_locks() {
    let nodes = quorum(3);
    let servers = nodes.servers();
    let urls = nodes.url();
    for (server, code) in [(&servers[1], 0), (&servers[2], 69)] {
        assert!(server.cmd(&["CONFIG", "SET", "maxmemory", "1"]).is_ok());
        let ran = ping(&urls).run().code(code);
        let name = format!("127.0.0.1:{} is out of memory", server.port().unwrap());
        assert!(ran.stdout.contains(&name), "{ran:?}");
        assert_eq!(ran.stdout.lines().count(), 3, "{ran:?}");
    }
    // The lock that was tried is free again.
    assert!(is_free(&servers[0], "tenure:{ping}"));
}

#[test]
fn ping_uses_a_key_that_the_user_may_use() {
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    let key = key();
    let user = ["ACL", "SETUSER", "app", "on", ">pw", "+@all"];
    let keys = [format!("~{key}*"), format!("~{{{key}*")];
    let user: Vec<&str> = user.into_iter().chain(keys.iter().map(String::as_str)).collect();
    assert!(server.cmd(&user).is_ok());
    let url = server.url().replace("redis://", "redis://app:pw@");
    ping(&url).run().code(69).mentions(&["`tenure ping KEY`"]);
    ping(&url).args([&key]).run().code(0).silent();
    assert!(is_free(&server, &key));
    server.cmd(&["SET", &key, "somebody", "PX", "60000"]);
    ping(&url).args([&key]).run().code(75).stdout("").mentions(&[&key, "held by", "of 8 bytes"]);
    assert_eq!(server.cmd(&["GET", &key]), Value::Bulk(b"somebody".to_vec()));
}

#[test]
fn ping_and_status_name_a_policy_that_evicts_locks() {
    let evicts = ["--maxmemory", "1gb", "--maxmemory-policy", "volatile-lru"];
    let server = Server::builder(ServerKind::Redis70).args(evicts).start();
    let ping = Tenure::to("ping").server(&server).run().code(0).stdout;
    let status = Tenure::to("status").server(&server).args(["k"]).run().code(1).stdout;
    for text in [ping, status] {
        assert!(text.contains("(volatile-lru)") && text.contains("noeviction"), "{text}");
    }
    let json = Tenure::to("ping").server(&server).args(["--json"]).run().code(0).stdout;
    assert!(json.contains("\"eviction_policy\":\"volatile-lru\""), "{json}");
}

#[test]
fn ping_names_each_shard_and_fails_if_one_is_dead() {
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).start();
    let name = |server: &Server| format!("127.0.0.1:{}", server.port().unwrap());
    let lines = cluster.servers().iter().map(|server| name(server) + " grants locks\n");
    ping(&cluster.url()).run().code(0).stdout(&lines.collect::<String>());

    // Not the shard of the key that `ping` tries first.
    let first = cluster.primary_of("tenure:{ping}");
    let dead = cluster.servers().iter().find(|it| it.port() != first.port()).unwrap();
    dead.kill();
    for url in [cluster.url(), first.url()] {
        let ran = ping(&url).run().code(69).mentions(&["1 of 3 shards"]);
        assert!(ran.stdout.contains(&(name(dead) + " cannot be reached")), "{ran:?}");
        assert_eq!(ran.stdout.matches("grants locks").count(), 2, "{ran:?}");
    }
}
