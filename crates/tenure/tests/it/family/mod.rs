//! Sets, leaders and shares, as far as no time passes. Their ordinary promises are in
//! [`contract`](crate::contract), and `tenure-world` has them under cancellation and faults.

mod lead;
mod same_names;
mod set;
mod tokens;
mod traits;

use smol::Timer;

use crate::LIMIT;

/// Awaits a future that must end. The timer needs no runtime.
async fn in_time<T>(future: impl Future<Output = T>) -> T {
    let limit = async {
        Timer::after(LIMIT).await;
        panic!("it did not end within {LIMIT:?}");
    };
    smol::future::or(future, limit).await
}
