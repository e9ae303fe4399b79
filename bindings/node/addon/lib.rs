//! The addon of the Node.js package. It only starts, polls and cancels calls.
//!
//! The public API is written in TypeScript, which polls the calls on the event loop, so there is no
//! second runtime. `src/native.ts` describes this module, and the crate `tenure-bridge` has all
//! that does not depend on Node.js.

// A test build exports nothing to Node.js, so all of this would be dead code.
#![cfg(not(test))]
#![expect(
    missing_debug_implementations,
    unnameable_types,
    unreachable_pub,
    reason = "napi needs public items, but only JavaScript uses them"
)]

mod call;
mod client;
mod convert;
mod guarded;
mod held;
mod host;
mod job;
mod lock;
mod metrics;
mod outcome;
mod results;
mod servers;
mod terms;
