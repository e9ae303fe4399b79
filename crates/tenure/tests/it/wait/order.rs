//! Processes that share the embedded store are served in the order of arrival.

use std::{
    fs::{self, OpenOptions},
    io::Write as _,
    thread,
};

use tenure_testkit::{TempDir, eventually, scale};

use crate::{
    LIMIT, LONG,
    program::{Program, read_command, setting},
    servers::connect,
};

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn waiters_of_many_processes_at_the_store_are_served_in_order() {
    let directory = TempDir::new();
    let store = format!("file://{}/locks.db", directory.path().display());
    let log = directory.path().join("log").display().to_string();
    let lock = connect(&store).lock("k").ttl(LONG);
    let guard = lock.acquire().unwrap();
    let start = |_| Program::start("wait in the queue", &[("STORE", &store), ("LOG", &log)]);
    let mut programs: Vec<_> = (0..scale(4, 16)).map(start).collect();
    let names: Vec<_> = (0..3 * programs.len()).map(|who| who.to_string()).collect();
    for (who, name) in names.iter().enumerate() {
        let of = who % programs.len();
        programs[of].send(name);
        let has_joined = || lock.inspect().unwrap().waiting == Some(who as u64 + 1);
        eventually(LIMIT, "it is in the queue", has_joined);
    }

    guard.release().unwrap();

    programs.iter_mut().for_each(|program| program.send("end"));
    programs.into_iter().for_each(Program::end_well);
    assert_eq!(fs::read_to_string(log).unwrap().lines().collect::<Vec<_>>(), names);
}

/// A process with waiters in the queue: one for each line that it reads, until "end". Each appends
/// its line to a file when it gets the lock.
pub(super) fn wait_in_queue() {
    // With a minimum validity, a waiter confirms its full TTL before it takes the lock for its own.
    let lock = connect(&setting("STORE")).lock("k").ttl(LONG).min_validity(LONG / 2);
    thread::scope(|scope| {
        for line in std::iter::repeat_with(read_command).take_while(|line| line != "end") {
            let lock = &lock;
            scope.spawn(move || {
                let guard = lock.acquire_within(LIMIT * 6).unwrap();
                let log = OpenOptions::new().create(true).append(true).open(setting("LOG"));
                log.unwrap().write_all(format!("{line}\n").as_bytes()).unwrap();
                guard.release().unwrap();
            });
        }
    });
}
