//! `cargo xtask ci` runs the suites of [`table`] side by side, and `cargo xtask SUITE` runs one.

mod changes;
mod cost;
mod pages;
mod runner;
mod schedule;
mod selection;
mod slowest;
mod suite;
mod summary;
mod table;

use self::suite::Suite;
use crate::command::CommandFailure;
use crate::install::InstallOptions;
use crate::invocation::Invocation;

/// Takes `[--full] [--budgets] [--since COMMIT] [--list] [--install] [SUITE…]`.
pub(crate) fn run(args: &[String]) -> Result<(), CommandFailure> {
    let request = Request::parse(args)?;
    let paths = request.since.map(changes::since).transpose()?.unwrap_or_default();
    let mut suites = match request.names.as_slice() {
        [] if request.is_full => selection::full(),
        [] => selection::ordinary(changes::since_release().as_deref(), &paths),
        names => selection::named(names)?,
    };
    let mut deferred = Vec::new();
    if request.since.is_some() {
        if let Some(path) = selection::unclaimed(&paths) {
            eprintln!("no suite claims {path}, so the change may affect all of them");
        }
        deferred = selection::retain_affected(&mut suites, &paths);
        eprintln!("changed files: {}; affected suites: {}", paths.len(), suites.len());
    }
    let result = if request.only_lists {
        suites.iter().for_each(|suite| println!("{}", suite.name));
        Ok(())
    } else {
        runner::run(&selection::with_needs(&suites), &request.budgeted(&suites), request.options)
    };
    if !deferred.is_empty() {
        let names = deferred.join(" ");
        eprintln!("also affected, but left to the whole run before a merge: {names}");
    }
    result
}

/// Whether a suite or a group has this name.
pub(crate) fn has_suite(name: &str) -> bool {
    selection::is_known(name)
}

/// Takes `[--no-build] [--install] [ARGS]`. Runs a suite or a group in this process, after the
/// suites that it needs, and stops at the first failure.
pub(crate) fn run_suite(name: &str, args: &[String]) -> Result<(), CommandFailure> {
    let (mut options, _) = InstallOptions::leading(&[]);
    let mut builds = true;
    let mut args = args;
    while let Some((first, rest)) = args.split_first() {
        match first.as_str() {
            "--install" => options.install = true,
            "--no-build" => builds = false,
            _ => break,
        }
        args = rest;
    }
    let wanted = selection::named(&[name])?;
    let args = arguments_for(&wanted, name, args)?;
    let suites = if builds { selection::with_needs(&wanted) } else { wanted };
    for suite in &suites {
        if suites.len() > 1 {
            println!("=== {}", suite.name);
        }
        let args = if suite.answers_to(name) { args } else { &[] };
        (suite.run)(Invocation { options, args }).map_err(|failure| failure.within(suite.name))?;
    }
    Ok(())
}

/// Checks the arguments for the suites of this name, and removes a leading `--`.
fn arguments_for<'a>(
    suites: &[&Suite],
    name: &str,
    args: &'a [String],
) -> Result<&'a [String], CommandFailure> {
    let Some((first, rest)) = args.split_first() else { return Ok(args) };
    let mut takers: Vec<_> = suites.iter().map(|suite| suite.name).collect();
    takers.retain(|taker| selection::takes_arguments(taker));
    if takers.is_empty() {
        return Err(CommandFailure::new(format!("{name} takes no arguments, but got {first:?}")));
    }
    if suites.len() > 1 {
        let advice = format!("give them to one of its suites: {}", takers.join(", "));
        return Err(CommandFailure::new(format!("the group {name} takes no arguments; {advice}")));
    }
    if first == "--" {
        return Ok(rest);
    }
    if first.starts_with('-') {
        let advice = "options for the tests follow --, and `cargo xtask help` has the others";
        return Err(CommandFailure::new(format!("unknown option {first}; {advice}")));
    }
    Ok(args)
}

/// The command line of `cargo xtask ci`.
struct Request<'a> {
    names: Vec<&'a str>,
    since: Option<&'a str>,
    is_full: bool,
    checks_budgets: bool,
    only_lists: bool,
    options: InstallOptions,
}

impl<'a> Request<'a> {
    fn parse(args: &'a [String]) -> Result<Self, CommandFailure> {
        let (options, _) = InstallOptions::leading(&[]);
        let mut request = Self {
            names: Vec::new(),
            since: None,
            is_full: false,
            checks_budgets: false,
            only_lists: false,
            options,
        };
        let mut args = args.iter().map(String::as_str);
        while let Some(arg) = args.next() {
            match arg {
                "--budgets" => request.checks_budgets = true,
                "--full" => request.is_full = true,
                "--install" => request.options.install = true,
                "--list" => request.only_lists = true,
                "--since" => {
                    let missing = || CommandFailure::new("--since needs a commit, such as HEAD");
                    request.since = Some(args.next().ok_or_else(missing)?);
                }
                option if option.starts_with('-') => {
                    return Err(CommandFailure::new(format!("unknown option {option}\n{USAGE}")));
                }
                name => request.names.push(name),
            }
        }
        Ok(request)
    }

    /// The suites that must keep to their budgets in a run of the `selected` ones.
    fn budgeted(&self, selected: &[&'static Suite]) -> Vec<&'static Suite> {
        if !(self.checks_budgets || self.is_full || self.names.contains(&"gate")) {
            return Vec::new();
        }
        if self.names.is_empty() && self.since.is_none() {
            return selection::with_needs(selected);
        }
        // In a part of a run, a build also pays for what it would otherwise share with others.
        selected.to_vec()
    }
}

const USAGE: &str =
    "usage: cargo xtask ci [--full] [--budgets] [--since COMMIT] [--list] [--install] [SUITE...]";

#[cfg(test)]
mod tests {
    use super::{Request, arguments_for, selection};

    fn arguments(name: &str, line: &str) -> Result<String, String> {
        let words: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
        let taken = arguments_for(&selection::named(&[name]).unwrap(), name, &words);
        taken.map(|words| words.join(" ")).map_err(|failure| failure.to_string())
    }

    fn budgeted(line: &str) -> Vec<&'static str> {
        let words: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
        let selected = selection::named(&["go:crowds"]).unwrap();
        let budgeted = Request::parse(&words).unwrap().budgeted(&selected);
        budgeted.iter().map(|suite| suite.name).collect()
    }

    #[test]
    fn the_gate_checks_the_budgets_and_a_whole_run_also_those_of_its_builds() {
        assert_eq!(budgeted(""), [""; 0]);
        assert_eq!(budgeted("--full"), ["build:race", "go:crowds"]);
        assert_eq!(budgeted("--budgets"), ["build:race", "go:crowds"]);
        assert_eq!(budgeted("gate"), ["go:crowds"]);
        assert_eq!(budgeted("--budgets go:crowds"), ["go:crowds"]);
    }

    #[test]
    fn tests_get_their_filters_and_options() {
        assert_eq!(arguments("faults", "go:: sentinel").unwrap(), "go:: sentinel");
        assert_eq!(arguments("python:test", "-- -k fork").unwrap(), "-k fork");
        assert_eq!(arguments("check", "").unwrap(), "");
    }

    #[test]
    fn no_argument_is_ignored() {
        assert!(arguments("test", "--all").unwrap_err().starts_with("unknown option --all"));
        assert!(arguments("check:fmt", "-- a").unwrap_err().contains("takes no arguments"));
        assert!(
            arguments("go", "-- -run Close")
                .unwrap_err()
                .ends_with("its suites: go:long, go:test, go:race, go:loops, go:crowds, go:plans")
        );
    }
}
