//! The command that runs under the lock: its start, its environment, its end.

mod codes;
mod command;
mod flock;
mod nested;
mod redirection;
mod shell_code;
mod shortage;
mod skipped;
