//! Detects a fork through a page of memory that the kernel zeroes in each child.

use std::{
    ptr,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

/// A number that differs between a process and its children. `None` on kernels before 4.14.
pub(crate) fn process_mark() -> Option<u64> {
    mark().map(marked)
}

/// Returns the number in `mark`, and assigns one at the first call in each process. It is unique
/// among a process and its descendants.
fn marked(mark: &AtomicU64) -> u64 {
    /// The last number assigned. `fork` copies this, unlike the wiped page, so a child continues
    /// counting.
    static LAST: AtomicU64 = AtomicU64::new(0);
    match mark.load(Ordering::Relaxed) {
        0 => {
            let next = LAST.fetch_add(1, Ordering::Relaxed) + 1;
            let marked = mark.compare_exchange(0, next, Ordering::Relaxed, Ordering::Relaxed);
            // If another thread has set the mark first, use its number.
            marked.map_or_else(|other| other, |_| next)
        }
        marked => marked,
    }
}

/// A page that is zero in a forked child; `None` if the kernel does not support that.
fn mark() -> Option<&'static AtomicU64> {
    use rustix::mm::{Advice, MapFlags, ProtFlags, madvise, mmap_anonymous};
    static MARK: OnceLock<Option<&'static AtomicU64>> = OnceLock::new();
    const SIZE: usize = size_of::<AtomicU64>();
    *MARK.get_or_init(|| {
        let access = ProtFlags::READ | ProtFlags::WRITE;
        #[expect(unsafe_code, reason = "no safe crate maps memory that a fork wipes")]
        // SAFETY: the mapping is new, so nothing else is there; it is at least one page, aligned to
        // it and zeroed, which is a valid `AtomicU64`; and it is never unmapped.
        unsafe {
            let page = mmap_anonymous(ptr::null_mut(), SIZE, access, MapFlags::PRIVATE).ok()?;
            madvise(page, SIZE, Advice::LinuxWipeOnFork).ok()?;
            Some(&*page.cast::<AtomicU64>())
        }
    })
}
