//! The command `tenure`: runs commands while holding a lock on Redis or Valkey, or in a store on
//! this host.

mod args;
mod child;
mod client;
#[cfg(feature = "dashboard")]
mod dashboard;
mod duration;
mod events;
mod exit;
mod failure;
#[cfg(test)]
mod fuzz;
mod holder;
mod json;
mod judgement;
mod key_argument;
mod level;
mod list;
mod lock_json;
mod messages;
mod outer;
mod output;
mod run;
mod script;
mod system;
mod waiting;

use std::process::ExitCode;

use self::{args::CommandLine, failure::Failure, system::Standard};

fn main() -> ExitCode {
    if std::env::args_os().next().is_some_and(|name| name == child::witness::NAME) {
        return child::witness::watch();
    }
    system::outlive_file_limits();
    events::end_by_signals();
    let line: Vec<_> = std::env::args_os().collect();
    args::hide_secrets(&line);
    let parsed = args::parse(line);
    let is_help = matches!(parsed, Ok(CommandLine::Text(_) | CommandLine::Empty(_)));
    let unreadable = if is_help { Vec::new() } else { args::unreadable_files() };
    if parsed.is_ok() {
        unreadable.iter().for_each(|file| warn_of_unreadable(file));
    }
    if !is_help && let Some(warning) = args::ignored_config_home() {
        messages::print_message(&warning);
    }
    let outcome = parsed.and_then(|parsed| match parsed {
        CommandLine::Run(wanted) => run::run(&wanted),
        CommandLine::Retire(wanted) => script::retire(&wanted),
        CommandLine::Acquire(wanted) => script::acquire(&wanted),
        CommandLine::Extend(wanted) => script::extend(&wanted),
        CommandLine::Release(wanted) => script::release(&wanted),
        CommandLine::Status(wanted) => script::status(&wanted),
        CommandLine::List(wanted) => list::list(&wanted),
        CommandLine::Wait(wanted) => script::wait(&wanted),
        CommandLine::Steal(wanted) => script::steal(&wanted),
        CommandLine::Leader(wanted) => script::leader(&wanted),
        CommandLine::Ping(wanted, all) => script::ping(&wanted, all),
        CommandLine::Doctor(wanted) => script::doctor(&wanted),
        #[cfg(feature = "dashboard")]
        CommandLine::Dashboard(wanted) => dashboard::dashboard(&wanted),
        CommandLine::Init(wanted) => script::init(&wanted),
        CommandLine::Text(text) => output::show(&text).map(|()| 0),
        CommandLine::Empty(summary) => {
            // Fails if standard error is closed, and the exit code says enough then.
            _ = Standard::Error.write_all(summary.as_bytes());
            Ok(exit::USAGE)
        }
    });
    let report = |failure| blame_files(failure, &unreadable).report();
    let code = outcome.map_or_else(report, ExitCode::from);
    messages::flush();
    code
}

fn warn_of_unreadable(file: &str) {
    messages::print_message(&format!(
        "this user cannot read the configuration {file}, so its settings are ignored; make it \
         readable, with the password in a password-file, or set TENURE_CONFIG=\"\" to use no file"
    ));
}

/// Adds the unreadable configuration files to an error message, if a missing setting could have
/// caused the error, as with a refused login.
fn blame_files(failure: Failure, unreadable: &[String]) -> Failure {
    if unreadable.is_empty() || !matches!(failure.code, exit::USAGE | exit::UNKNOWN) {
        return failure;
    }
    let files = unreadable.join(" and ");
    if failure.message.as_ref().is_some_and(|message| message.contains(&files)) {
        return failure;
    }
    failure.hint(&format!("a setting may be missing, since this user cannot read {files}"))
}
