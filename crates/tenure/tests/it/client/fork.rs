//! A forked child inherits the memory of its parent's locks, but must not use them.

use std::{fs, os::unix::fs::FileTypeExt as _};

use tenure::{
    LockOptions, LossReason,
    error::{AcquireError, ExtendError},
};
use tenure_testkit::unique_key;

use crate::{
    program::{self, Program},
    secs,
    servers::{any, connect, exists, get},
};

#[test]
fn a_forked_child_holds_nothing_and_releases_nothing() {
    let key = unique_key("fork");
    let server = any().url();
    let parent = Program::start("fork", &[("SERVER", &server), ("KEY", &key)]);
    only_the_parent_holds(parent, &key);
}

/// In its own PID namespace, a child may have the process id of its parent.
#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs Linux, and root or user namespaces"]
fn a_forked_child_with_the_pid_of_its_parent_holds_nothing_either() {
    let key = unique_key("fork-namespace");
    let settings = [("SERVER", any().url()), ("KEY", key.clone()), ("NAMESPACE", "new".into())];
    let settings: Vec<_> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let parent = Program::start_as_init("fork", &settings);
    only_the_parent_holds(parent, &key);
}

fn only_the_parent_holds(mut parent: Program, key: &str) {
    let token = parent.receive();
    assert_eq!(parent.receive(), "the child is gone");
    assert_eq!(get(any(), key).bytes(), Some(token.as_bytes()), "the child released it");
    parent.send("release");
    parent.end_well();
    assert!(!exists(any(), key), "the parent held it to the end");
}

pub(super) fn parent() {
    let id = std::process::id();
    let has_namespace = std::env::var_os("NAMESPACE").is_some();
    let client = connect(&program::setting("SERVER"));
    let lock = client.lock(program::setting("KEY")).with_options(LockOptions::new().ttl(secs(2)));
    let unconnected = sockets();
    let guard = lock.acquire().unwrap();
    let write = [tenure::data::cmd("INCR", program::setting("KEY") + ":data")];
    guard.data().commit(write.clone()).unwrap();
    assert!(sockets() > unconnected);
    program::print_line(guard.token().as_str());
    #[cfg(target_os = "linux")]
    if has_namespace {
        assert_eq!(id, 1, "the first of its namespace");
        #[expect(unsafe_code, reason = "the safe one of rustix is for other flags, too")]
        // SAFETY: the flag only affects processes that are forked later.
        let made = unsafe { libc::unshare(libc::CLONE_NEWPID) };
        assert_eq!(made, 0, "no right to make a namespace");
    }
    #[expect(unsafe_code, reason = "no safe crate forks")]
    // SAFETY: the child has one thread. It uses the locks of the parent's library, and the parent's
    // engine holds none of them while idle. It uses the allocator, which the C library restores
    // after a fork. It ends by `_exit`, which runs none of the parent's code.
    let child = unsafe { libc::fork() };
    if child == 0 {
        program::end_child(move || {
            assert_eq!(sockets(), unconnected, "its parent's waiters would seem alive");
            assert_eq!(std::process::id() == id, has_namespace);
            assert_eq!((guard.valid_for(), guard.lost()), (None, LossReason::EngineStopped));
            assert!(matches!(guard.extend(secs(2)), Err(ExtendError::EngineStopped { .. })));
            assert!(matches!(lock.try_acquire(), Err(AcquireError::EngineStopped { .. })));
            assert!(matches!(
                lock.resume(guard.token().clone()),
                Err(AcquireError::EngineStopped { .. })
            ));
            assert!(lock.force_release().is_err());
            let inherited = guard.data().commit(write);
            assert!(matches!(inherited, Err(tenure::error::GuardError::Refused(_))));
            drop(guard);
            assert!(!client.is_running());
            let own = client.restart().unwrap();
            assert!(own.lock(program::setting("KEY")).try_acquire().unwrap().is_none());
            own.lock(program::setting("KEY") + ":child").acquire().unwrap().release().unwrap();
            client.close().unwrap();
        });
    }
    program::expect_success(child);
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    program::print_line("the child is gone");
    program::read_command();
    guard.release().expect("still held");
}

/// How many sockets this process has open.
fn sockets() -> usize {
    let descriptors = fs::read_dir("/dev/fd").unwrap().flatten();
    let kinds = descriptors.filter_map(|descriptor| fs::metadata(descriptor.path()).ok());
    kinds.filter(|kind| kind.file_type().is_socket()).count()
}
