//! `once --wait`: for a run on another host, and for a server.

use std::{fs, thread};

use rustix::process::{Pid, Signal};
use tenure_testkit::cli::{
    acquired, at, controlled_script, everywhere, expire, is_running, key, pid_in, shared,
};
use tenure_testkit::{Server, ServerKind, TempDir};

/// Ten processes start one migration, and the one that runs it is killed.
fn outlives_its_runner(servers: &str) {
    let key = key();
    let directory = TempDir::new();
    let runner = directory.path().join("runner");
    let (ready, done, second_run) = controlled_script(&directory);
    let script = format!(
        "echo ran; if [ ! -e {0} ]; then echo $PPID > {0}; exec sleep 600; fi; {second_run}",
        runner.display()
    );
    let line = format!("once -v --period v2 --wait 10m --retry 1 --ttl 10m --node-limit 2 {key}");
    let mut pods: Vec<_> = (0..10).map(|_| at(servers, &line).sh(&script).start()).collect();
    let pid_of = |id: u32| Pid::from_raw(id.cast_signed()).unwrap();
    let runner = pid_in(&runner);
    let killed = pods.remove(pods.iter().position(|pod| pid_of(pod.id()) == runner).unwrap());
    for pod in &pods {
        pod.until_it_says("waiting for the lock");
    }
    killed.signal(Signal::KILL);
    killed.wait().stdout("ran\n");
    expire(servers, &key);
    pid_in(&ready);
    assert!(pods.iter().all(|pod| is_running(pid_of(pod.id()))), "one has left early: {servers}");
    fs::write(done, "").unwrap();
    let printed: String = pods.into_iter().map(|pod| pod.wait().code(0).stdout).collect();
    assert_eq!(printed, "ran\n", "{servers}");
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn of_ten_that_wait_one_takes_over_from_a_killed_runner_and_all_succeed_after_it() {
    thread::scope(|scope| {
        for servers in everywhere() {
            scope.spawn(move || outlives_its_runner(servers));
        }
    });
}

#[test]
fn a_server_that_returns_during_the_wait_loses_no_run() {
    let server = Server::builder(ServerKind::Redis70).tcp().durable().start();
    server.kill();
    let once = |wait: &str| at(&server.url(), &format!("once -v --every 366d -w {wait} job"));
    once("100ms").sh("echo ran").run().code(69).stdout("");
    let hosts = [(); 3].map(|()| once("60").sh("echo ran").start());
    for host in &hosts {
        host.until_it_says("waiting for the lock");
    }
    server.start_again();
    assert_eq!(hosts.map(|host| host.wait().code(0).stdout).concat(), "ran\n");
}

#[test]
fn a_wait_names_the_runner_and_ends_with_a_signal_or_a_failed_run() {
    let key = key();
    let directory = TempDir::new();
    let (ready, done, script) = controlled_script(&directory);
    let once = |options: &str| at(&shared().url(), &format!("once --period p {options} {key}"));
    let runner = once("--label first").sh(&format!("{script}; exit 3")).start();
    pid_in(&ready);
    let [interrupted, patient] = [(); 2].map(|()| once("-v --wait 1h").sh("echo ran").start());
    interrupted.until_it_says("which is held by first");
    patient.until_it_says("which is held by first");
    interrupted.signal(Signal::TERM);
    interrupted.wait().code(143).stdout("");
    fs::write(done, "").unwrap();
    runner.wait().code(3);
    let patient = patient.wait().code(75).stdout("");
    assert!(patient.stderr.contains("it failed with code 3"), "{patient:?}");
}

#[test]
fn only_its_own_default_makes_once_wait() {
    let key = key();
    let token = acquired(&shared().url(), &key);
    let directory = TempDir::new();
    let file = directory.path().join("tenure.toml");
    let once = |options: &str, configuration: &str| {
        fs::write(&file, configuration).unwrap();
        let once = at(&shared().url(), &format!("once {options} --period p {key} echo ran"));
        once.env("TENURE_CONFIG", file.to_str().unwrap()).env("TENURE_WAIT", "1h").start()
    };
    once("", "wait = '1h'").wait().code(75).stdout("").mentions(&["is running elsewhere"]);
    let waiting = once("-v", "[once]\nwait = '1h'");
    waiting.until_it_says("waiting for the lock");
    at(&shared().url(), &format!("release --token {token} {key}")).run().code(0);
    waiting.wait().code(0).stdout("ran\n");
}
