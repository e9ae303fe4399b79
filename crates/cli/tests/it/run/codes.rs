//! Exit code 69, and its message, for servers that grant no lock.

use std::net::TcpListener;

use tenure_testkit::{Cluster, FakeAnswer, FakeServer, Server, ServerKind, Tenure};

#[test]
fn an_unreachable_server_exits_69_and_names_the_cause() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    drop(listener);
    let url = format!("redis://user:hunter2@127.0.0.1:{port}");
    let ran = Tenure::to("run").url(&url).args(["k"]).sh("echo ran").run();
    let message = format!(
        "tenure: could not determine whether the lock \"k\" is free: the server 127.0.0.1:{port} \
         cannot be reached: Connection refused (os error 111); check that it is running, and that \
         the address is right\n"
    );
    assert_eq!(ran.code(69).stdout("").stderr, message);
}

#[test]
fn a_server_that_requires_a_password_exits_69_and_prints_none() {
    let server = Server::builder(ServerKind::Redis70).password("hunter2").start();
    let path = server.socket().unwrap().display().to_string();
    let none_given = "requires a password, but its address has none";
    let not_accepted = "rejected the user name or password";
    for (login, why) in
        [("", none_given), ("u:hunter3@", not_accepted), (":hunter3@", not_accepted)]
    {
        let url = format!("redis+unix://{login}{path}");
        let ran = Tenure::to("run").env("TENURE_SERVERS", &url).args(["k"]).sh("echo ran").run();
        let ran =
            ran.code(69).stdout("").mentions(&["could not determine", &path, why, "password_file"]);
        assert!(!ran.stderr.contains("hunter"), "{ran:?}");
    }
    let url = format!("redis+unix://:hunter2@{path}");
    Tenure::to("run").url(&url).args(["k"]).sh("echo ran").run().code(0).stdout("ran\n");
}

#[test]
fn a_server_that_refuses_writes_exits_69_and_is_not_busy() {
    let full = Server::builder(ServerKind::Redis70).start();
    full.cmd(&["SET", "ballast", "x"]);
    full.cmd(&["CONFIG", "SET", "maxmemory-policy", "noeviction"]);
    full.cmd(&["CONFIG", "SET", "maxmemory", "1"]);
    let replica = Server::builder(ServerKind::Redis70).start();
    // Nobody is at the terminal. The server waits for its primary, and is read-only.
    replica.cmd(&["REPLICAOF", "127.0.0.1", "1"]);
    let refuses = |error_text: &'static str| {
        FakeServer::unix(move |_| {
            move |command| FakeAnswer::to_handshake(&command).unwrap_or_else(|| error_text.into())
        })
    };
    let crowded = FakeServer::unix(|_| {
        |_| FakeAnswer::SendAndClose(b"-ERR max number of clients reached\r\n".to_vec())
    });
    let loading = refuses("-LOADING Redis is loading the dataset in memory\r\n");
    let disk = refuses("-MISCONF Errors writing to the AOF file: No space left on device\r\n");
    for (url, parts) in [
        (crowded.url(), ["its client limit", "raise its maxclients"]),
        (disk.url(), ["No space left on device", "check the server's disk"]),
        (full.url(), ["is out of memory", "maxmemory"]),
        (replica.url(), ["read-only replica", "address of the primary"]),
        (loading.url(), ["still loading", "try again later"]),
    ] {
        for options in [&["-n"][..], &["--wait", "200ms"]] {
            let run = Tenure::to("run").url(&url).args(options).args(["k"]).sh("echo ran");
            run.run()
                .code(69)
                .stdout("")
                .mentions(&["could not determine whether the lock \"k\" is free"]);
        }
        Tenure::to("run")
            .url(&url)
            .args(["-n", "k"])
            .sh("echo ran")
            .run()
            .code(69)
            .mentions(&parts);
    }
    // Its address is wrong, so even a wait without a limit ends.
    Tenure::to("run").url(&replica.url()).args(["k"]).sh("echo ran").run().code(69);
}

#[test]
fn a_wait_without_a_limit_outlasts_a_full_server_and_says_why_it_waits() {
    let server = Server::builder(ServerKind::Redis70).start();
    server.cmd(&["CONFIG", "SET", "maxmemory", "1"]);
    let waiting = Tenure::to("run").server(&server).args(["k"]).sh("echo ran").start();

    waiting.until_it_says("is out of memory");
    server.cmd(&["CONFIG", "SET", "maxmemory", "0"]);

    waiting.wait().code(0).stdout("ran\n").mentions(&["still waiting for the lock \"k\""]);
}

#[test]
fn a_cluster_that_announces_no_usable_address_names_the_settings() {
    let cluster = Cluster::builder(ServerKind::any()).primaries(1).replicas(0).start();
    assert!(cluster.servers()[0].cmd(&["CONFIG", "SET", "cluster-announce-ip", "a/b"]).is_ok());
    let ran = Tenure::to("run").url(&cluster.url()).args(["-n", "k"]).sh("echo ran").run();
    ran.code(69).stdout("").mentions(&["no usable address", "set tls-cluster yes"]);
}
