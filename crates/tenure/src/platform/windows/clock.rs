//! The lease clock.

use tenure_core::Timestamp;
use windows_sys::Win32::System::Performance::{QueryPerformanceCounter, QueryPerformanceFrequency};

/// The current time on the performance counter, which also counts standby and hibernation.
///
/// `Instant` reads the same counter today, but makes no promise about suspended time.
pub(crate) fn lease_time() -> Timestamp {
    let mut ticks = 0;
    let mut per_second = 0;
    #[expect(unsafe_code, reason = "no safe crate promises a clock that counts suspended time")]
    // SAFETY: each call writes one integer through a valid pointer. Neither can fail since
    // Windows XP, and the frequency is never zero.
    unsafe {
        QueryPerformanceCounter(&raw mut ticks);
        QueryPerformanceFrequency(&raw mut per_second);
    }
    let nanos = i128::from(ticks) * 1_000_000_000 / i128::from(per_second);
    u64::try_from(nanos).map_or(Timestamp::MAX, Timestamp::from_nanos)
}
