//! The module `tenure._native`. It only starts, polls and cancels calls.
//!
//! The public API is written in Python, which also does all the waiting, on a socket. So signals,
//! gevent and the end of the interpreter never meet a Rust frame. `tenure/_native.pyi` describes
//! this module, and `bridge` has all that does not depend on Python.

mod bridge;
mod python;
