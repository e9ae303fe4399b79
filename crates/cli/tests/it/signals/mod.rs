//! Signals, terminals and process 1: which process gets which signal, and how often.

mod draining;
mod forwarded;
mod inherited;
mod job_control;
mod killed;
mod namespace;
mod pid_1;
mod stops;
mod terminal;
