//! `tenure list`.

use std::{fs::File, process::Stdio};

use tenure_testkit::cli::{
    acquired, at, everywhere, in_a_session, key, objects, opened, routed, rows, shared,
    until_status,
};
use tenure_testkit::{Deployment, Server, ServerKind, Setup};

use crate::TENURE;

/// One server, a quorum, a store, a cluster and sentinels.
fn all_setups() -> impl Iterator<Item = &'static str> {
    everywhere().into_iter().chain(routed())
}

#[test]
fn several_servers_list_a_lock_and_a_job() {
    let [_, quorum, _] = everywhere();
    let [cluster, sentinels] = routed();
    for servers in [quorum, cluster, sentinels] {
        let prefix = format!("--prefix {}:", key());
        acquired(servers, &format!("{prefix} --label web-1 order"));
        at(servers, &format!("run {prefix} released true")).run().code(0);
        at(servers, &format!("once {prefix} --period x report")).sh("exit 3").run().code(3);
        let [order, report] = &objects(servers, &prefix)[..] else { panic!("{servers}") };
        assert!(order["key"] == "order" && order["holder"] == "web-1", "{order}");
        assert!(order["held_ms"].is_u64() && order["last_run"].is_null(), "{order}");
        assert!(matches!(order["ttl_ms"].as_u64(), Some(1..=60_000)), "{order}");
        assert!(report["kind"] == "job" && report["last_run"]["exit_code"] == 3, "{report}");
        assert_eq!(rows(servers, &format!("{prefix} o[a-z]d?r*")).len(), 1, "{servers}");
    }
}

#[test]
fn every_printed_name_can_be_given_to_status() {
    let names: [&[u8]; 12] = [
        b"sync\r",
        "\u{feff}sync".as_bytes(),
        b"--json",
        b"--",
        b"{a,b} *[c]",
        b"it's $HOME `id` !",
        b"line\r\nbreak\n",
        br"line\r\nbreak\n",
        b"-\xff'\\0",
        b"nul\0",
        b"=~#",
        "\u{8ba2}\u{202e}\u{1b}[2J".as_bytes(),
    ];
    let hex = |name: &[u8]| name.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    for servers in all_setups() {
        // A prefix is no glob.
        let prefix = format!("{}[*]:", key());
        let option = format!("--prefix {prefix}");
        for name in names.map(hex) {
            acquired(servers, &format!("{option} --label {name} --key-hex {name}"));
        }
        let rows = rows(servers, &option);
        assert_eq!(rows.len(), names.len(), "{servers}: {rows:?}");
        for row in rows {
            assert!(!row[0].contains(['\r', '\u{1b}', '\u{202e}']), "{row:?}");
            let mut shell = in_a_session();
            shell.args(["bash", "-c", &format!("$T status {}", row[0])]).env("T", TENURE);
            shell.env("TENURE_SERVERS", servers).env("TENURE_PREFIX", &prefix);
            let status = String::from_utf8(shell.output().unwrap().stdout).unwrap();
            assert!(status.starts_with(&format!("held by {} ", row[2])), "{row:?}: {status}");
        }
        let objects = objects(servers, &option);
        assert_eq!(objects.len(), names.len(), "{servers}");
        assert!(objects.iter().all(|object| object["id"] == object["holder"]), "{objects:?}");
    }
}

#[test]
fn only_a_pattern_finds_the_lock_of_another_library_and_its_value_is_not_shown() {
    let servers = shared().url();
    let prefix = key();
    assert!(shared().cmd(&["SET", &format!("{prefix}theirs"), "S3CRET"]).is_ok());
    assert!(rows(&servers, &format!("--prefix {prefix}")).is_empty());
    assert!(rows(&servers, &format!("--prefix {prefix} --no-foreign th*")).is_empty());
    let options = format!("--prefix {prefix} th*");
    let row = rows(&servers, &options).remove(0);
    assert_eq!(row[..5], ["theirs", "foreign", "another library", "-", "never"]);
    let object = objects(&servers, &options).remove(0);
    assert!(object["foreign"] == true && !object.to_string().contains("S3CRET"), "{object}");
}

#[test]
fn the_documented_permissions_are_enough_and_needed() {
    let documented = |page: &'static str| {
        let (_, block) = page.split_once("```text\nACL SETUSER lister").expect("a block of code");
        block.split_whitespace().take_while(|word| *word != "```").collect::<Vec<_>>()
    };
    let rights = documented(include_str!("../../../../docs/acl.md"));
    assert_eq!(rights, documented(include_str!("../../../../docs/zh-CN/acl.md")));
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    assert!(server.cmd(&[&["ACL", "SETUSER", "lister"][..], &rights].concat()).is_ok());
    acquired(&server.url(), "--shared read");
    at(&server.url(), "once --period x job true").run().code(0);
    let _writer = at(&server.url(), "run --label writer read true").start();
    until_status(&server.url(), "read", "writer waits");
    let lister = server.url().replace("://", "://lister:password@");
    assert_eq!(rows(&lister, "*").len(), 2);
    assert_eq!(server.cmd(&["ACL", "LOG"]), tenure_testkit::Value::Array(Vec::new()));
    assert!(server.cmd(&["ACL", "SETUSER", "lister", "-scan"]).is_ok());
    at(&lister, "list").run().code(69).stdout("").mentions(&["'scan'", "docs/acl.md"]);
}

#[test]
fn a_closed_pipe_ends_it_quietly_and_a_full_disk_does_not() {
    let servers = shared().url();
    let key = key();
    acquired(&servers, &key);
    for options in [&[][..], &["--json"]] {
        let list_to = |output: Stdio| {
            let mut command = in_a_session();
            command.args([TENURE, "list", "--server", &servers, &key]).args(options);
            let ended = command.stdout(output).output().unwrap();
            (ended.status.code(), String::from_utf8(ended.stderr).unwrap())
        };
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        assert_eq!(list_to(writer.into()), (Some(0), String::new()));
        let (code, message) = list_to(File::create("/dev/full").unwrap().into());
        assert!(code == Some(74) && message.contains("cannot write"), "{code:?}: {message}");
    }
}

#[test]
fn a_list_needs_a_majority_and_is_unknown_without_one() {
    let nodes = Deployment::builder(Setup::Quorum(3)).kind(ServerKind::Redis70).start();
    let three = nodes.servers();
    opened(three);
    let servers = nodes.url_with("durable=yes");
    three[0].kill();
    acquired(&servers, "k");
    assert_eq!(rows(&servers, "").len(), 1);
    three[1].kill();
    for servers in [servers, three[0].url()] {
        let ran = at(&servers, "list").run().code(69).stdout("");
        ran.mentions(&["could not list all locks", "cannot be reached"]);
    }
    at(&three[0].url(), "list order:[").run().code(64).mentions(&["pattern"]);
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_mistyped_store_is_not_created_and_not_called_free() {
    let dir = tenure_testkit::TempDir::new();
    let path = dir.path().join("lcoks.db").display().to_string();
    let store = format!("file://{path}");
    for line in ["list", "list --json", "status k", "status --json k"] {
        at(&store, line).run().code(69).stdout("").mentions(&["there is no store at", &path]);
    }
    assert!(!std::path::Path::new(&path).exists());
    at(&store, "ping").run().code(0);
    at(&store, "status k").run().code(1).stdout("free\n");
}
