//! A server that requires TLS.

use std::{fs, process::Command};

use tenure_testkit::cli::{is_free, key};
use tenure_testkit::{Authority, Server, ServerKind, TempDir, Tenure};

use crate::TENURE;

#[test]
fn a_lock_is_held_over_tls_and_a_wrong_scheme_is_explained() {
    let authority = Authority::new();
    let certificate = authority.sign(&["127.0.0.1"]);
    let server = Server::builder(ServerKind::Redis70).tls(&certificate).start();
    let place = format!("127.0.0.1:{}", server.tls_port().unwrap());
    let run = |url: &str| Tenure::to("run").url(url).args([key()]).sh("exit 7").run();

    let held = run(&format!("rediss://{place}?ca={}", authority.ca().display()));
    assert_eq!(held.code, Some(7), "{}", held.stderr);
    let refused = run(&format!("redis://{place}"));
    assert_eq!(refused.code, Some(69), "{}", refused.stderr);
    let words = format!("{place} expects TLS at this port");
    assert!(refused.stderr.contains(&words), "{}", refused.stderr);
    assert!(refused.stderr.contains("use rediss://"), "{}", refused.stderr);
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn certificates_from_pipes_serve_the_tool_and_its_command() {
    let authority = Authority::new();
    let certificate = authority.sign(&["127.0.0.1"]);
    let server = Server::builder(ServerKind::Redis70).tls(&certificate);
    let server = server.args(["--tls-auth-clients", "yes"]).start();
    let url = format!("rediss://127.0.0.1:{}", server.tls_port().unwrap());
    // One pipe has both the certificate and its key.
    let script = r#"exec 3< <(cat "$2") 4< <(cat "$3" "$4")
        "$0" run --server "$1?ca=/dev/fd/3&cert=/dev/fd/4&key=/dev/fd/4" a "$0" run b echo inner"#;
    let mut bash = Command::new("bash");
    bash.args(["-c", script, TENURE, &url]);
    let ran = bash.args([&certificate.ca, &certificate.cert, &certificate.key]).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&ran.stdout), "inner\n", "{ran:?}");
    assert_eq!(String::from_utf8_lossy(&ran.stderr), "");
}

#[test]
fn a_new_authority_of_the_host_is_found_during_a_lease() {
    let old = Authority::new();
    let new = Authority::named("the successor");
    let server = Server::builder(ServerKind::Redis70).tls(&old.sign(&["127.0.0.1"])).start();
    let dir = TempDir::new();
    let roots = dir.path().join("roots.pem");
    let done = dir.path().join("done");
    fs::copy(old.ca(), &roots).unwrap();
    let url = format!("rediss://127.0.0.1:{}", server.tls_port().unwrap());
    let script = format!("echo held >&2; until [ -e {} ]; do sleep 0.05; done", done.display());
    let tool = Tenure::to("run").url(&url).env("SSL_CERT_FILE", roots.to_str().unwrap());
    let running = tool.args(["rotated"]).sh(&script).start();
    running.first_words();

    fs::copy(new.ca(), &roots).unwrap();
    let next = new.sign(&["127.0.0.1"]);
    let [cert, key] = [&next.cert, &next.key].map(|path| path.to_str().unwrap());
    assert!(server.cmd(&["CONFIG", "SET", "tls-cert-file", cert, "tls-key-file", key]).is_ok());
    server.cmd(&["CLIENT", "KILL", "SKIPME", "yes"]);
    fs::write(done, "").unwrap();
    assert_eq!(running.wait().code(0).stderr, "held\n");
    assert!(is_free(&server, "rotated"));
}
