//! A real server that is also a cache, and evicts keys.

use tenure_testkit::cli::{acquired, at, is_free};
use tenure_testkit::{Server, ServerKind};

/// Writes or deletes 12 MB of cached pages, which live longer than any lock.
fn cache(server: &Server, command: &str) {
    let page = "x".repeat(100_000);
    let mut raw = server.raw();
    for number in 0..120 {
        let key = format!("page:{number}");
        match command {
            "SET" => assert!(raw.cmd(&["SET", &key, &page, "EX", "100000000"]).is_ok()),
            _ => drop(raw.cmd(&[command, &key])),
        }
    }
}

#[test]
fn a_server_that_has_evicted_keys_gives_no_second_holder_and_no_second_run() {
    // This policy evicts the keys with the shortest TTL first.
    let evicts = ["--maxmemory", "8mb", "--maxmemory-policy", "volatile-ttl"];
    for kind in ServerKind::ALL {
        let server = Server::builder(kind).args(evicts).args(["--maxmemory-samples", "64"]).start();
        let url = server.url();
        let job = |url: &str, options: &str| {
            at(url, &format!("once --period tonight {options} invoices echo sent")).run()
        };
        job(&url, "").code(0).stdout("sent\n");
        acquired(&url, "deploy");

        cache(&server, "SET");

        assert!(is_free(&server, "deploy"), "the server has not evicted the lock");
        let advice = ["out of memory and evicts keys", "noeviction", "?eviction=accept"];
        at(&url, "run -n deploy echo twice").run().code(69).stdout("").mentions(&advice);
        assert!(is_free(&server, "deploy"), "the refused attempt has left its key");
        assert!(at(&url, "ping").run().code(69).stdout.contains(advice[0]));
        let doctor = at(&url, "doctor").run().stdout;
        assert!(doctor.contains(advice[0]), "{doctor}");
        job(&url, "").code(69).stdout("").mentions(&["perhaps the job's record", "force the job"]);
        let accepting = format!("{url}?eviction=accept");
        at(&accepting, "run -n deploy echo twice").run().code(0).stdout("twice\n");

        cache(&server, "DEL");

        at(&url, "run -n deploy true").run().code(0);
        job(&url, "").code(69).stdout("").mentions(&["has evicted keys"]);
        job(&url, "--force").code(0).stdout("sent\n");
        assert!(server.cmd(&["CONFIG", "RESETSTAT"]).is_ok());
        at(&url, "once --period tomorrow invoices echo sent").run().code(0).stdout("sent\n");
    }
}
