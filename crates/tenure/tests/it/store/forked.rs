//! A child that was forked from a process that uses a store.

use tenure::error::NodeErrorKind;

use super::{Store, connect, given, indeterminate};
use crate::program;

/// SQLite would take the parent's locks for the child's own, and keep the parent out.
#[test]
fn a_forked_child_is_refused_and_its_parent_is_not_disturbed() {
    Store::new().start("fork beside the store", &[]).end_well();
}

pub(super) fn parent() {
    let lock = connect(&given()).lock("parent");
    let guard = lock.acquire().unwrap();
    #[expect(unsafe_code, reason = "no safe crate forks")]
    // SAFETY: the child has one thread. The parent's others are idle, so they hold no lock that the
    // child needs. It ends by `_exit`, which runs none of the parent's code.
    let child = unsafe { libc::fork() };
    if child == 0 {
        program::end_child(|| {
            let error = indeterminate(connect(&given()).lock("child").try_acquire());
            assert_eq!(error.kind(), NodeErrorKind::Refused, "{error:?}");
            assert!(format!("{error:?}").contains("this process was forked"), "{error:?}");
        });
    }
    program::expect_success(child);
    guard.release().expect("still held");
    lock.acquire().unwrap().release().unwrap();
}
