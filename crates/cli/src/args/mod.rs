//! Parses the command line.

mod completions;
mod config_file;
#[cfg_attr(not(feature = "dashboard"), expect(dead_code, reason = "only its help is needed"))]
mod dashboard;
mod defaults;
mod doctor;
mod election;
mod examples;
mod force;
mod heading;
#[cfg(test)]
mod help_tests;
mod inherited_servers;
mod list;
#[cfg(test)]
mod manual;
mod names;
mod once;
mod options;
mod ping;
mod policy;
mod prefix;
mod redirection;
mod run;
#[cfg(feature = "cron")]
mod schedule;
mod script;
mod secrets;
mod selection;
mod settings;
mod share;

use std::ffi::OsString;

use clap::{
    Arg, ArgMatches, Command,
    error::{ContextKind, ContextValue, ErrorKind},
};

use self::defaults::Defaults;
#[cfg(feature = "dashboard")]
pub(crate) use self::{dashboard::DashboardArgs, options::hex_bytes, selection::Selection};
pub(crate) use self::{
    defaults::{ignored_config_home, unreadable_files},
    doctor::DoctorArgs,
    election::LeaderArgs,
    force::ForceArgs,
    list::ListArgs,
    options::ServerArgs,
    ping::{PingArgs, WaitForAll},
    prefix::Prefix,
    run::{JobArgs, PeriodKind, RESERVE, ReportTarget, RunArgs, Timing},
    script::{
        AcquireArgs, DEFAULT_MAX_TTL, ExtendArgs, InitArgs, LockArgs, ReleaseArgs, StatusArgs,
        StealArgs, TOKEN, WaitArgs,
    },
    secrets::hide_secrets,
    settings::AcquireSettings,
};
use crate::{exit, failure::Failure};

/// The parsed command line.
#[derive(Debug)]
pub(crate) enum CommandLine {
    /// `tenure run`, `tenure once` or `tenure elect`.
    Run(Box<RunArgs>),
    /// `tenure retire`.
    Retire(LockArgs),
    /// `tenure acquire`.
    Acquire(AcquireArgs),
    /// `tenure extend`.
    Extend(ExtendArgs),
    /// `tenure release`.
    Release(ReleaseArgs),
    /// `tenure status`.
    Status(StatusArgs),
    /// `tenure list`.
    List(ListArgs),
    /// `tenure wait`.
    Wait(WaitArgs),
    /// `tenure steal`.
    Steal(StealArgs),
    /// `tenure leader`.
    Leader(LeaderArgs),
    /// `tenure ping`.
    Ping(PingArgs, Option<WaitForAll>),
    /// `tenure doctor`.
    Doctor(DoctorArgs),
    /// `tenure dashboard`.
    #[cfg(feature = "dashboard")]
    Dashboard(DashboardArgs),
    /// `tenure init`.
    Init(InitArgs),
    /// The help or the version, to be printed.
    Text(String),
    /// No arguments were given, which is a usage error. The text is the summary of the commands to
    /// print.
    Empty(String),
}

/// Parses the command line and the environment.
///
/// # Errors
///
/// Bad usage, found before anything is sent.
pub(crate) fn parse(line: impl IntoIterator<Item = OsString>) -> Result<CommandLine, Failure> {
    let line = with_help_as_option(line.into_iter().collect());
    if line.len() <= 1 {
        return Ok(CommandLine::Empty(tenure().render_help().to_string()));
    }
    match Defaults::read() {
        Ok(defaults) => parse_with(&defaults, &line),
        // The configuration is faulty. Parse without it, so that a request for help still works.
        Err(failure) => match parse_with(&Defaults::default(), &line) {
            Ok(CommandLine::Text(text)) => Ok(CommandLine::Text(text)),
            _ => Err(failure),
        },
    }
}

fn parse_with(defaults: &Defaults, line: &[OsString]) -> Result<CommandLine, Failure> {
    let parse = |defaults: &Defaults| defaults.apply(tenure_for(line)).try_get_matches_from(line);
    let mut parsed = parse(defaults);
    if let Some((_, matches)) = parsed.as_ref().ok().and_then(ArgMatches::subcommand) {
        let ignored: Vec<_> = options::ignored_defaults(matches).collect();
        if !ignored.is_empty() {
            parsed = parse(&defaults.without(&ignored)?);
        }
    }
    let matches = match parsed {
        Ok(matches) => matches,
        Err(error) => {
            let source = defaults.source_of(&error);
            let parsed = unparsed(&error, line);
            return parsed.map_err(|failure| match source {
                Some(source) => failure.hint(&format!("the value is from {source}")),
                None => failure,
            });
        }
    };
    if let Some((verb, matches)) = matches.subcommand() {
        names::check(verb, matches)?;
    }
    match matches.subcommand() {
        Some(("run", matches)) => RunArgs::read(matches, line).map(Box::new).map(CommandLine::Run),
        Some(("once", matches)) => once::read(matches, line).map(Box::new).map(CommandLine::Run),
        Some(("elect", matches)) => {
            election::read_elect(matches, line).map(Box::new).map(CommandLine::Run)
        }
        Some(("retire", matches)) => LockArgs::read(matches).map(CommandLine::Retire),
        Some(("leader", matches)) => LeaderArgs::read(matches).map(CommandLine::Leader),
        Some(("acquire", matches)) => AcquireArgs::read(matches).map(CommandLine::Acquire),
        Some(("extend", matches)) => ExtendArgs::read(matches).map(CommandLine::Extend),
        Some(("release", matches)) => ReleaseArgs::read(matches).map(CommandLine::Release),
        Some(("status", matches)) => StatusArgs::read(matches).map(CommandLine::Status),
        Some(("list", matches)) => ListArgs::read(matches).map(CommandLine::List),
        Some(("wait", matches)) => WaitArgs::read(matches).map(CommandLine::Wait),
        Some(("steal", matches)) => StealArgs::read(matches).map(CommandLine::Steal),
        Some(("ping", matches)) => {
            PingArgs::read(matches).map(|args| CommandLine::Ping(args, WaitForAll::read(matches)))
        }
        Some(("doctor", matches)) => DoctorArgs::read(matches).map(CommandLine::Doctor),
        #[cfg(feature = "dashboard")]
        Some(("dashboard", matches)) => DashboardArgs::read(matches).map(CommandLine::Dashboard),
        #[cfg(not(feature = "dashboard"))]
        Some(("dashboard", _)) => {
            let what = "this tenure was built without the cargo feature `dashboard`";
            Err(Failure::new(exit::USAGE, what).hint("build it with that, or use `tenure list`"))
        }
        Some(("completions", matches)) => Ok(CommandLine::Text(completions::script(matches))),
        Some(("init", matches)) => InitArgs::read(matches).map(CommandLine::Init),
        _ => Err(Failure::new(exit::USAGE, "no such command")),
    }
}

/// Replaces `tenure help VERB` by `tenure VERB --help`.
fn with_help_as_option(mut line: Vec<OsString>) -> Vec<OsString> {
    if line.get(1).is_some_and(|word| word == "help") {
        line.remove(1);
        line.truncate(2);
        line.push("--help".into());
    }
    line
}

/// Converts clap's error into the help or version text that was requested, or into a one-line usage
/// error with a suggestion.
fn unparsed(error: &clap::Error, line: &[OsString]) -> Result<CommandLine, Failure> {
    let text = error.render().to_string();
    if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        return Ok(CommandLine::Text(text));
    }
    let error_text = match error.kind() {
        ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand | ErrorKind::MissingSubcommand => {
            "no command is given".to_owned()
        }
        _ => {
            let lines = text.lines().map(str::trim).take_while(|line| !line.is_empty());
            lines.collect::<Vec<_>>().join(" ").trim_start_matches("error: ").to_owned()
        }
    };
    let failure = Failure::new(exit::USAGE, without_secrets(error, error_text));
    let failure = match suggested(error).or_else(|| with_one_dash(line)) {
        _ if is_needless_option_of_flock(error) => {
            failure.hint("leave this option of flock out: the command does not inherit the lock")
        }
        Some(meant) => failure.hint(&format!("is {meant} meant?")),
        None => failure,
    };
    let help = verb_on(line).map_or_else(String::new, |(name, _)| format!(" {name}"));
    Err(failure.hint(&format!("see `tenure{help} --help`")))
}

/// The error message without an argument that may be a secret: a token, or an address.
fn without_secrets(error: &clap::Error, error_text: String) -> String {
    error.context().fold(error_text, |error_text, (_, value)| match value {
        ContextValue::String(given) if options::may_be_secret(given) => {
            error_text.replace(given, "\u{2026}")
        }
        _ => error_text,
    })
}

fn is_needless_option_of_flock(error: &clap::Error) -> bool {
    let Some(ContextValue::String(given)) = error.get(ContextKind::InvalidArg) else {
        return false;
    };
    ["-o", "--close", "-F", "--no-fork"].contains(&given.as_str())
}

/// The parser's suggestion for an unknown argument.
fn suggested(error: &clap::Error) -> Option<String> {
    let kinds = [ContextKind::SuggestedArg, ContextKind::SuggestedSubcommand];
    let meant = kinds.into_iter().find_map(|kind| match error.get(kind)? {
        ContextValue::String(meant) => Some(meant.clone()),
        ContextValue::Strings(meant) => meant.last().cloned(),
        _ => None,
    });
    meant.map(|meant| format!("`{meant}`"))
}

/// Finds a long option that was written with a single dash, and returns its correct spelling.
fn with_one_dash(line: &[OsString]) -> Option<String> {
    let (_, command) = verb_on(line)?;
    let command = command();
    let longs: Vec<&str> = command.get_arguments().filter_map(|arg| arg.get_long()).collect();
    line.iter().find_map(|word| {
        let name = word.to_str()?.strip_prefix('-')?;
        let name = name.split_once('=').map_or(name, |(name, _)| name);
        longs.contains(&name).then(|| format!("`--{name}`"))
    })
}

/// The name of a subcommand, and the function that defines it.
type Verb = (&'static str, fn() -> Command);

const VERBS: [Verb; 17] = [
    ("run", run::command),
    ("once", once::command),
    ("retire", once::retire),
    ("elect", election::elect),
    ("leader", election::leader),
    ("acquire", script::acquire),
    ("extend", script::extend),
    ("release", script::release),
    ("status", script::status),
    ("list", list::command),
    ("wait", script::wait),
    ("steal", script::steal),
    ("ping", ping::command),
    ("doctor", doctor::command),
    ("dashboard", dashboard::command),
    ("init", script::init),
    ("completions", completions::command),
];

/// The definition of the whole command line, for the manual and for completions.
fn tenure() -> Command {
    with_verbs(&VERBS)
}

/// Returns clap's definition for parsing this command line. If the line names a subcommand, the
/// other subcommands are left out, since defining them would take a quarter of a millisecond at
/// each start.
fn tenure_for(line: &[OsString]) -> Command {
    let Some(verb @ (name, _)) = verb_on(line) else { return tenure() };
    let tenure = with_verbs(&[verb]);
    if line.iter().any(|word| word.as_encoded_bytes().starts_with(b"--key-hex")) {
        return tenure.mut_subcommand(name, run::with_optional_words);
    }
    tenure
}

/// The subcommand that the line names.
fn verb_on(line: &[OsString]) -> Option<Verb> {
    VERBS.into_iter().find(|(name, _)| line.get(1).is_some_and(|word| word == name))
}

fn with_verbs(verbs: &[Verb]) -> Command {
    Command::new("tenure")
        .about("Run commands and scripts under a lock on Redis or Valkey, or on this host")
        .version(env!("TENURE_BUILD_VERSION"))
        .subcommand_required(true)
        .disable_help_subcommand(true)
        .disable_help_flag(true)
        .disable_version_flag(true)
        .arg(options::help().help("Print help").long_help(None))
        .arg(options::version())
        .after_help(format!(
            "{}\nSee `tenure <COMMAND> --help` for a command's options, examples and exit codes.",
            examples::FIRST_STEPS
        ))
        .subcommands(verbs.iter().map(|(_, command)| completed(command())))
}

/// Adds what all subcommands have: the general options, which come last, and examples.
fn completed(command: Command) -> Command {
    let command = options::with_no_default(command);
    let last = |help: Arg| help.help_heading(heading::GENERAL).display_order(usize::MAX);
    examples::add(command.mut_arg("help", last))
}

#[cfg(test)]
mod tests;
