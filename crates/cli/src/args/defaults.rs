//! Defaults of options from variables and from configuration files.

use std::{
    env::{self, VarError},
    io,
    path::{Path, PathBuf},
};

use clap::{
    Command,
    error::{ContextKind, ContextValue},
};
use toml::{Table, Value};

use super::{VERBS, config_file, inherited_servers};
use crate::{
    exit,
    failure::{Failure, quoted},
};

/// The default values of options, in order of rising precedence.
#[derive(Debug, Default)]
pub(super) struct Defaults(Vec<OptionDefault>);

#[derive(Clone, Debug)]
struct OptionDefault {
    /// The subcommand to which the default applies, or `None` for all that have the option.
    verb: Option<String>,
    /// The long name of the option.
    option: String,
    values: Vec<String>,
    /// The file or variable that the default comes from, for error messages.
    source: String,
}

impl Defaults {
    /// Reads the files and the variables.
    ///
    /// # Errors
    ///
    /// A [`Failure`] that names the file, and what is wrong with it.
    pub(super) fn read() -> Result<Self, Failure> {
        let mut defaults = Self::default();
        for (path, must_exist) in files() {
            let shown = quoted(path.as_os_str().as_encoded_bytes());
            let bad = |error: &dyn ToString| {
                let what = format!("cannot use the configuration {shown}: {}", error.to_string());
                Failure::new(exit::USAGE, what.trim().replace('\n', " "))
            };
            match config_file::read(&path) {
                Ok(text) => {
                    let table =
                        text.parse::<Table>().map_err(|error| bad(&place(&error, &text)))?;
                    let mut of_file = Self::default();
                    of_file.add(&table, &shown).map_err(|what| bad(&what))?;
                    defaults.0.extend(of_file.0.into_iter().map(|one| one.in_file(&path)));
                }
                // Skip an optional file. `unreadable_files` lists the skipped files that deserve a
                // warning.
                Err(error) if !must_exist && IGNORED.contains(&error.kind()) => {}
                Err(error) => return Err(bad(&error)),
            }
        }
        for option in OPTIONS {
            let name = format!("TENURE_{}", option.to_uppercase().replace('-', "_"));
            let value = match env::var(&name) {
                Ok(value) => value,
                Err(VarError::NotPresent) => continue,
                Err(VarError::NotUnicode(_)) => {
                    return Err(Failure::new(exit::USAGE, format!("{name} is not valid UTF-8")));
                }
            };
            // Ignore empty variables, except `TENURE_PREFIX`. An outer `tenure run` whose prefix is
            // turned off passes that variable on empty, so that it overrides the prefix in a file.
            if !value.is_empty() || option == "prefix" {
                let option = option.to_owned();
                let values = vec![value];
                defaults.0.push(OptionDefault { verb: None, option, values, source: name });
            }
        }
        Ok(defaults)
    }

    fn add(&mut self, table: &Table, source: &str) -> Result<(), String> {
        let is_table = |value: &Value| value.is_table();
        for (name, value) in table.iter().filter(|(_, value)| !is_table(value)) {
            self.push(None, name, value, source)?;
        }
        for (name, options) in table.iter().filter_map(|(name, v)| Some((name, v.as_table()?))) {
            let Some((_, command)) = VERBS.into_iter().find(|(verb, _)| verb == name) else {
                return Err(unknown("command", name, VERBS.into_iter().map(|(verb, _)| verb)));
            };
            let verb = command();
            for (name, value) in options {
                self.push(Some(&verb), name, value, source)?;
            }
        }
        Ok(())
    }

    fn push(
        &mut self,
        verb: Option<&Command>,
        name: &str,
        value: &Value,
        source: &str,
    ) -> Result<(), String> {
        // Some settings have an equivalent environment variable, which takes precedence over files.
        let (option, variable) = match name {
            "servers" => ("server", Some("TENURE_SERVERS")),
            "password-file" => (name, Some("TENURE_PASSWORD_FILE")),
            "tz" => (name, Some("CRON_TZ")),
            _ if OPTIONS.contains(&name) => (name, None),
            _ => {
                let all = OPTIONS.into_iter().chain(["servers", "password-file"]);
                return Err(unknown("setting", name, all));
            }
        };
        let has_it =
            |verb: &Command| verb.get_arguments().any(|arg| arg.get_long() == Some(option));
        if let Some(verb) = verb.filter(|verb| !has_it(verb)) {
            return Err(format!("tenure {} has no option --{option}", verb.get_name()));
        }
        let values = match value {
            Value::Array(values) if option == "server" => values.iter().map(text).collect(),
            value => text(value).map(|value| vec![value]),
        };
        let values: Vec<_> =
            values.ok_or_else(|| format!("{name} has a value of the wrong type"))?;
        if values.is_empty() || values.iter().any(|value| value.trim().is_empty()) {
            return Err(format!("{name} is empty"));
        }
        if let Some(overriding) = variable.and_then(env::var_os).filter(|value| !value.is_empty())
            && !inherited_servers::are_copy_of(&overriding, &values)
        {
            return Ok(());
        }
        let verb = verb.map(|verb| verb.get_name().to_owned());
        let option = option.to_owned();
        self.0.push(OptionDefault { verb, option, values, source: source.to_owned() });
        Ok(())
    }

    /// Returns a copy without the defaults of these options.
    ///
    /// # Errors
    ///
    /// A [`Failure`] if one of these options cannot have a default.
    pub(super) fn without(&self, options: &[&str]) -> Result<Self, Failure> {
        let all = || OPTIONS.into_iter().chain(["password-file"]);
        if let Some(name) = options.iter().find(|name| !all().any(|option| option == **name)) {
            let what = format!("--no-default: {}", unknown("default", name, all()));
            return Err(Failure::new(exit::USAGE, what));
        }
        let kept = self.0.iter().filter(|default| !options.contains(&&*default.option));
        Ok(Self(kept.cloned().collect()))
    }

    /// Sets these defaults in clap's definition of the command line.
    pub(super) fn apply(&self, mut tenure: Command) -> Command {
        for default in &self.0 {
            let verbs: Vec<String> =
                tenure.get_subcommands().map(|verb| verb.get_name().to_owned()).collect();
            for verb in verbs.iter().filter(|verb| default.is_for(verb)) {
                tenure = tenure.mut_subcommand(verb, |command| default.apply(command));
            }
        }
        tenure
    }

    /// If clap refused a default value, returns the file or variable that the value came from.
    pub(super) fn source_of(&self, error: &clap::Error) -> Option<&str> {
        let Some(ContextValue::String(option)) = error.get(ContextKind::InvalidArg) else {
            return None;
        };
        let Some(ContextValue::String(value)) = error.get(ContextKind::InvalidValue) else {
            return None;
        };
        let is_it = |default: &&OptionDefault| {
            let option = option.trim_start_matches('-').split([' ', '=']).next();
            option == Some(&*default.option) && default.values.contains(value)
        };
        self.0.iter().rfind(is_it).map(|default| &*default.source)
    }
}

impl OptionDefault {
    /// Resolves the value as a path in this configuration file, if the option takes a path.
    fn in_file(mut self, configuration: &Path) -> Self {
        if self.option == "password-file" {
            for path in &mut self.values {
                *path = config_file::resolve(configuration, path);
            }
        }
        self
    }

    fn is_for(&self, verb: &str) -> bool {
        match &self.verb {
            Some(own) => own == verb,
            // `once` ignores a default for `--wait` that is meant for all subcommands, since
            // crontabs rely on `once` giving up immediately.
            None => !(verb == "once" && self.option == "wait"),
        }
    }

    fn apply(&self, command: Command) -> Command {
        let named = command.get_arguments().find(|arg| arg.get_long() == Some(&*self.option));
        let Some(id) = named.map(|arg| arg.get_id().clone()) else { return command };
        command.mut_arg(id, |arg| {
            let is_flag = !arg.get_action().takes_values();
            let values = self.values.iter().map(|value| match &*value.to_ascii_lowercase() {
                "1" | "yes" | "true" if is_flag => "true".to_owned(),
                "0" | "no" | "false" if is_flag => "false".to_owned(),
                _ => value.clone(),
            });
            arg.required(false).hide_default_value(!is_flag).default_values(values)
        })
    }
}

/// The error for a name that does not exist, with the closest one that does.
fn unknown<'a>(kind: &str, name: &str, all: impl Iterator<Item = &'a str>) -> String {
    let what = format!("there is no {kind} {}", quoted(name.as_bytes()));
    match all.map(|other| (strsim::damerau_levenshtein(name, other), other)).min() {
        Some((..=MAX_TYPOS, meant)) => format!("{what}; is `{meant}` meant?"),
        _ => what,
    }
}

/// The largest edit distance at which a name is suggested as the one that was meant.
const MAX_TYPOS: usize = 2;

/// Formats a TOML error with its line number. The line itself is left out, since it may hold a
/// password.
fn place(error: &toml::de::Error, text: &str) -> String {
    let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
    format!("line {}: {}", before.matches('\n').count() + 1, error.message())
}

/// A scalar as it would be on the command line.
fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Integer(number) => Some(number.to_string()),
        Value::Float(number) => Some(number.to_string()),
        Value::Boolean(flag) => Some(flag.to_string()),
        _ => None,
    }
}

/// Returns the quoted names of the configuration files that exist, but are skipped for lack of
/// permission. A file in a home directory that the user cannot search, as after `sudo`, is not
/// listed.
pub(crate) fn unreadable_files() -> Vec<String> {
    let is_refused = |path: &Path| {
        path.symlink_metadata().is_ok()
            && config_file::read(path).is_err_and(|it| it.kind() == io::ErrorKind::PermissionDenied)
    };
    let skipped = files().into_iter().filter(|(path, must_exist)| !must_exist && is_refused(path));
    skipped.map(|(path, _)| quoted(path.as_os_str().as_encoded_bytes())).collect()
}

/// Returns the paths of the configuration files, each with whether it must exist.
fn files() -> Vec<(PathBuf, bool)> {
    match env::var_os("TENURE_CONFIG") {
        Some(path) if path.is_empty() => Vec::new(),
        Some(path) => vec![(path.into(), true)],
        None => [Some(PathBuf::from("/etc/tenure.toml")), own_file()]
            .into_iter()
            .flatten()
            .map(|path| (path, false))
            .collect(),
    }
}

/// Returns the path of the user's own configuration file. An empty or relative `XDG_CONFIG_HOME`
/// counts as unset, as the XDG Base Directory Specification demands.
fn own_file() -> Option<PathBuf> {
    let absolute = |name| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let directory = absolute(CONFIG_HOME).or_else(|| Some(absolute("HOME")?.join(".config")))?;
    Some(directory.join("tenure.toml"))
}

/// Returns a warning if the file in `~/.config` applies although `XDG_CONFIG_HOME` is set. Whoever
/// has set that variable may not expect the file's prefix or servers, which select other locks.
pub(crate) fn ignored_config_home() -> Option<String> {
    let ignored = env::var_os(CONFIG_HOME).filter(|value| Path::new(value).is_relative())?;
    if env::var_os("TENURE_CONFIG").is_some() {
        return None;
    }
    let file = own_file().filter(|file| file.is_file())?;
    Some(format!(
        "{CONFIG_HOME} is {}, which is no absolute path, so the configuration {} applies, with \
         any prefix and servers in it; unset the variable, or name another file in TENURE_CONFIG",
        quoted(ignored.as_encoded_bytes()),
        quoted(file.as_os_str().as_encoded_bytes())
    ))
}

/// The variable that replaces `~/.config`.
const CONFIG_HOME: &str = "XDG_CONFIG_HOME";

/// The errors for which a configuration file is skipped, unless `TENURE_CONFIG` names that file.
const IGNORED: [io::ErrorKind; 3] =
    [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory, io::ErrorKind::PermissionDenied];

/// The options that can have a default, by their long names.
const OPTIONS: [&str; 22] = [
    "conflict-exit-code",
    "fence-retention",
    "jitter",
    "keep",
    "kill-after",
    "label",
    "max-hold",
    "max-ttl",
    "min-hold",
    "no-env",
    "node-limit",
    "other-libraries",
    "prefix",
    "quiet",
    "retry",
    "shell",
    "single-child",
    "ttl",
    "tz",
    "verbose",
    "wait",
    "wait-group",
];
