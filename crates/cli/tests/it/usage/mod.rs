//! The command line: arguments, durations and help.

mod addresses;
mod arguments;
mod defaults;
mod documents;
mod durations;
mod password_files;
mod policy;
mod schedules;
mod secrets;
mod stray_characters;
mod unreadable;
