//! A script gets the same exit codes, JSON and variables from today's command as from a release's.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;
use tenure_testkit::{Ran, Server, ServerKind, TempDir, Tool};

use crate::releases::last;
use crate::releases::versions::Versions;

/// Each script gets an empty directory, and a new server with the keys `hash`,
/// `foreign` and `damaged`. `THREE` names a quorum, `GUARDED` a server with the password `secret`,
/// `NO_STREAMS` a server whose user may not use streams, and `NOWHERE` no server.
const SCRIPTS: &[&str] = &[
    "tenure run --report 1 k -- true",
    "tenure run --report 1 k -- sh -c 'exit 3'",
    "tenure run --report 1 k -- sh -c 'kill -TERM $$'",
    "tenure run --report 1 k -- ./missing",
    "touch plain; tenure run --report 1 k -- ./plain",
    "tenure run --report 1 -n foreign -- true",
    "tenure run --report 1 -w 50ms -E 9 foreign -- true",
    "tenure run --report 1 --server $NOWHERE k -- true",
    "tenure run --report 1 --max-hold 600ms --kill-after 100ms k -- sleep 60",
    "tenure run --ttl 1m k -- sh -c 'echo $TENURE_KEY $TENURE_TTL_MS; [ $TENURE_FENCE -gt 0 ]'",
    "tenure run --report 1 k -- sh -c 'tenure release k; exec sleep 60'",
    "tenure run --no-such-flag k -- true",
    "tenure acquire --ttl 1m --json k",
    "tenure acquire --ttl 1m -n foreign",
    "tenure status --json k",
    "tenure status --json foreign",
    "tenure status --server $NOWHERE k",
    "export TENURE_TOKEN=$(tenure acquire --ttl 1m --label ann k)
     tenure run --label bob k -- true &
     until tenure status --json k | grep -q bob; do :; done
     tenure status --json k; tenure extend --ttl 1h k && tenure release k && wait $!",
    "export TENURE_TOKEN=$(tenure acquire --ttl 1m other)
     tenure extend --ttl 1m k; echo $?; tenure release foreign",
    "tenure run --report 1 hash -- true",
    "tenure acquire --ttl 1m k >/dev/full",
    "ulimit -n 4; tenure status k",
    "tenure status --json --server $NOWHERE k",
    "tenure status --json --key-hex ff00",
    "tenure status --json damaged",
    "tenure run --report 1 --on-lost 'echo $TENURE_LOST' k -- \
     sh -c 'tenure steal --yes --ttl 1m --label bob k >/dev/null; exec sleep 60'",
    "tenure run --report 1 k -- tenure release k >/dev/null",
    "tenure steal --yes --ttl 1m --json foreign",
    "tenure release --force --yes foreign && tenure wait foreign",
    "tenure wait -w 50ms foreign",
    "tenure ping --json",
    "tenure ping --json foreign",
    "tenure ping --json --server $NOWHERE",
    "export TENURE_SERVERS=$THREE; tenure init --json",
    "export TENURE_SERVERS=$THREE,$TENURE_SERVERS; tenure status --json k",
    "once() { tenure once --report 1 --label ann --every 366d k -- $1; }
     once true; once false; tenure status --json k",
    "once() { tenure once --report 1 --label ann --period p k -- $1; }
     once false; once true; tenure status --json k",
    "tenure once --label ann --period p k -- tenure status --json k",
    "echo secret >password; chmod 600 password
     TENURE_SERVERS=$GUARDED TENURE_PASSWORD_FILE=password tenure run k -- true",
    "printf 'servers = [\"%s\"]\\n[run]\\nttl = \"1m\"' $TENURE_SERVERS >tenure.toml
     unset TENURE_SERVERS TENURE_CONFIG
     XDG_CONFIG_HOME=$PWD tenure run k -- sh -c 'echo $TENURE_TTL_MS'",
    "server=$TENURE_SERVERS; unset TENURE_SERVERS; tenure run --server $server k -- tenure wait other",
    "export TENURE_SERVERS=$THREE,$NOWHERE
     tenure run --label ann k -- tenure status --json k",
    "tenure acquire --ttl 1m --label ann --limit 3 --permits 2 --json k
     tenure status --json k; tenure list --json k; tenure run -n --limit 3 --permits 2 k -- true",
    "tenure run --label ann --shared k -- tenure list --json k",
    "tenure run --report 1 --limit 2 k -- printenv TENURE_SLOT",
    "tenure run --report 1 --also b a -- sh -c 'echo $TENURE_KEY_2; [ $TENURE_FENCE_2 -gt 0 ]'",
    "tenure run --report 1 --also b a -- sh -c 'tenure release --force --yes b; exec sleep 60'",
    "tenure run k -- tenure run -n --reentrant k -- true",
    "tenure run --report 1 --prefix p: k -- printenv TENURE_PREFIX TENURE_KEY",
    "tenure elect --report 1 --value v k -- tenure leader --json k",
    "tenure leader --json k",
    "export TENURE_TOKEN=$(tenure acquire --ttl 1m --label ann k)
     tenure run --label bob k -- true &
     until tenure status --json k | grep -q bob; do :; done
     tenure list --json k; tenure release k && wait $!",
    "tenure list --json foreign",
    // The first trial lock creates a fence key while `fence_keys` is being counted.
    "tenure doctor >/dev/null; tenure doctor --json",
    // The report has a note.
    "export TENURE_SERVERS=$NO_STREAMS; tenure doctor >/dev/null; tenure doctor --json",
    "once() { tenure once --report 1 --label ann --cron $1 --tz UTC k -- printenv TENURE_PERIOD; }
     once @yearly; tenure status --json k; tenure list --json k; once @monthly",
    // Only the job's host knows its zone.
    "mkdir -p zones/Made; cp /usr/share/zoneinfo/UTC zones/Made/Up
     TZDIR=$PWD/zones tenure once --label ann --cron @yearly --tz Made/Up k -- true
     tenure status --json k",
    "tenure acquire --ttl 1m --prefix p: --json k",
    "tenure status --json hash",
    "once() { tenure once --report 1 --label ann \"$@\" k -- printenv TENURE_PERIOD; }
     export CRON_TZ=UTC
     once --cron @yearly; once --cron @yearly --cron '0 0 1 7 *' --was @yearly
     tenure status --json k",
    "tenure run --shell bash -c 'echo ${BASH_VERSION:+bash}' k",
    // The help does not list these spellings of flock.
    "for flag in --nb --nonblock --nonblocking '--timeout 0.05'; do
         tenure run $flag foreign -- true; echo $?
     done",
    "tenure run -s k -- sh -c 'for flag in -s -e -x; do tenure run -n -s $flag k -- true; echo $?; done'",
    // `retire` takes no label, so its record has a process id.
    "tenure once --label ann --every 366d k -- false
     tenure list --json k; tenure retire k; echo $?; tenure list --json k | sed 's|/[0-9]*\"|\"|g'",
    "for key in k hash foreign; do tenure retire $key; echo $?; done; tenure retire --server $NOWHERE k",
    "export TENURE_SERVERS=$THREE; tenure ping --wait-all 1m --json",
    "export TENURE_SERVERS=$THREE,$NOWHERE; tenure ping --wait-all 0 --json",
    "tenure elect --value v k -- tenure status --json k",
    // The worker prints only if the stop has spared it.
    r#"mkfifo ready finish
     echo 'trap "echo >&3; wait; exit 3" TERM; exec 3<>finish
           (echo >ready; read line <&3; echo finished) & wait' >master
     stop() { "$@" k -- sh master & read line <ready; kill $!; wait $!; echo $?; }
     stop tenure run --single-child
     stop tenure elect --single-child
     stop tenure once --single-child --period p
     stop env TENURE_SINGLE_CHILD=true tenure run
     printf '[run]\nsingle-child = true' >settings; stop env TENURE_CONFIG=settings tenure run"#,
    "tenure once --report 1 --label ann --period p k -- ./missing",
];

pub(super) fn are_the_same(versions: &Versions) {
    let mut faults = Vec::new();
    let mut codes = BTreeSet::new();
    let mut printed = String::new();
    for script in SCRIPTS {
        let [old, today] = [&versions.old, &versions.today].map(|tool| run(versions, tool, script));
        faults.extend(difference(&old, &today).map(|fault| format!("{old}\n{today}\n{fault}")));
        codes.extend(old.code);
        printed += &old.stdout;
    }
    // The scripts must reach everything that the release documents.
    for code in documented_codes().difference(&codes) {
        faults.push(format!("no script makes the release exit with {code}"));
    }
    for member in documented_members() {
        if !printed.contains(&format!("\"{member}\":")) {
            faults.push(format!("no script makes the release print {member}"));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n\n"));
}

fn run(versions: &Versions, tool: &Tool, script: &str) -> Ran {
    let server = Server::start(ServerKind::Redis70);
    server.cmd(&["HSET", "hash", "field", "value"]);
    server.cmd(&["SET", "foreign", "value", "PX", "3600000"]);
    server.cmd(&["HSET", "{damaged}:tenure.fence", "field", "value"]);
    server.cmd(&["HSET", "{damaged}:tenure.run.last", "field", "value"]);
    let dir = TempDir::new();
    let mut shell = tool.shell(&server.url(), script);
    shell.current_dir(dir.path());
    shell.env("NOWHERE", format!("redis+unix://{}", dir.path().join("nowhere").display()));
    let quorum = script.contains("$THREE").then(|| versions.quorum());
    shell.envs(quorum.iter().map(|(_, url)| ("THREE", url)));
    let guarded = || Server::builder(ServerKind::Redis70).password("secret").start();
    let guarded = script.contains("$GUARDED").then(guarded);
    shell.envs(guarded.iter().map(|server| ("GUARDED", server.url())));
    let restricted = script.contains("$NO_STREAMS").then(server_without_streams);
    shell.envs(restricted.iter().map(|server| ("NO_STREAMS", server.url())));
    Ran::of(&mut shell)
}

fn server_without_streams() -> Server {
    let server = Server::start(ServerKind::Redis70);
    let reply = server.cmd(&["ACL", "SETUSER", "default", "-@stream"]);
    assert!(reply.is_ok(), "{reply:?}");
    server
}

/// The exit codes in the release's manual page.
fn documented_codes() -> BTreeSet<i32> {
    let page = last::source().join("docs/man/tenure.1");
    let page = fs::read_to_string(page).expect("read the manual page");
    let first_words = page.lines().filter_map(|line| line.split_whitespace().next());
    let codes: BTreeSet<_> = first_words.filter_map(|word| word.parse().ok()).collect();
    assert!(!codes.is_empty(), "the release documents no exit code");
    codes
}

/// The first column of the tables in the release's page on JSON.
fn documented_members() -> Vec<String> {
    let page = fs::read_to_string(last::source().join("docs/json.md")).expect("read the page");
    let members = page.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    members.map(str::to_owned).collect()
}

/// How today's answer differs from a release's in a way that a script would notice.
pub(super) fn difference(old: &Ran, today: &Ran) -> Option<String> {
    if old.code != today.code {
        return Some("the exit code has changed".to_owned());
    }
    if old.stdout.lines().count() != today.stdout.lines().count() {
        return Some("the number of lines has changed".to_owned());
    }
    let read = |line: &str| serde_json::from_str(line).unwrap_or_else(|_| Value::from(line));
    let mut lines = old.stdout.lines().zip(today.stdout.lines());
    lines.find_map(|(old, today)| changed("a line", &read(old), &read(today)))
}

/// Members whose values differ from run to run, or are sentences. So do those that end in `_ms`.
const VARYING: &[&str] = &[
    "began_ms_ago",
    "exclusion",
    "fault",
    "fence",
    "last_fence",
    "last_run_error",
    "meaning",
    "node",
    "numbers",
    "reason",
    "remedy",
    "schedule_error",
    "token",
    "used_memory",
];

/// Members may be added, and one that was `null` may be absent or known.
fn changed(name: &str, old: &Value, today: &Value) -> Option<String> {
    let varies = VARYING.contains(&name) || name.ends_with("_ms");
    match (old, today) {
        (Value::Null, _) => None,
        (Value::Object(members), Value::Object(_)) => {
            members.iter().find_map(|(name, old)| changed(name, old, &today[name]))
        }
        (Value::Array(old), Value::Array(today)) if old.len() == today.len() => {
            old.iter().zip(today).find_map(|(old, today)| changed(name, old, today))
        }
        (Value::Number(_), Value::Number(_)) | (Value::String(_), Value::String(_)) if varies => {
            None
        }
        _ if old == today => None,
        _ => Some(format!("{name} was {old}, and is {today}")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::changed;

    #[test]
    fn only_added_members_and_varying_values_are_no_change() {
        let old = json!({"held": true, "ttl_ms": 5, "lost": null, "nodes": [{"votes": true}]});
        let same = json!({"held": true, "ttl_ms": 7, "new": 1, "nodes": [{"votes": true}]});
        assert_eq!(changed("", &old, &same), None);
        for (member, value, fault) in [
            ("held", json!(false), "held was true, and is false"),
            ("ttl_ms", json!("5"), "ttl_ms was 5, and is \"5\""),
            ("nodes", json!([{"vote": true}]), "votes was true, and is null"),
        ] {
            let mut today = same.clone();
            today[member] = value;
            assert_eq!(changed("", &old, &today).as_deref(), Some(fault));
        }
    }
}
