//! Each flag in a release's help still works, also as a variable and as a setting in a file.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use tenure_testkit::{Ran, Server, ServerKind, TempDir, Tool, unique_key};

use super::data::at_home;
use crate::releases::versions::Versions;

/// The exit code for bad usage.
const REFUSED: Option<i32> = Some(64);

/// For each verb, the rest of a valid command line. Each flag must fit one of them.
const CALLS: &[(&str, &[&str])] = &[
    ("run", &["KEY -- true", "KEY", "-- true", "--limit 3 KEY -- true", "-c true KEY"]),
    (
        "once",
        &[
            "--period p KEY -- true",
            "KEY -- true",
            "--period p KEY",
            "--period p -- true",
            "--cron @yearly KEY -- true",
            "--period p -c true KEY",
        ],
    ),
    ("retire", &["KEY", ""]),
    ("elect", &["KEY -- true", "KEY", "-- true", "-c true KEY"]),
    ("leader", &["KEY", ""]),
    ("acquire", &["--ttl 1m KEY", "KEY", "--ttl 1m", "--ttl 1m --limit 3 KEY"]),
    ("extend", &["--ttl 1m KEY", "KEY", "--ttl 1m"]),
    ("release", &["KEY", "", "--yes KEY", "--force KEY", "--force --yes KEY"]),
    ("status", &["KEY", ""]),
    ("wait", &["KEY", ""]),
    ("steal", &["--yes --ttl 1m KEY", "--yes KEY", "--ttl 1m KEY", "--yes --ttl 1m"]),
    ("ping", &["", "--wait-all 0"]),
    ("list", &["KEY"]),
    ("doctor", &[""]),
    ("dashboard", &["KEY"]),
    ("init", &["--server URL --server OTHER_URL", "--server OTHER_URL"]),
    ("completions", &["bash"]),
];

/// Values for each placeholder in the help, or for one flag. Each flag must accept one of them.
const VALUES: &[(&str, &[&str])] = &[
    // The longest first, since a busy host can outlast a short lease.
    ("D", &["1m", "5s", "100ms"]),
    // The command sleeps for up to this long.
    ("--jitter", &["100ms"]),
    ("N", &["3"]),
    ("K", &["2"]),
    ("L", &["ann"]),
    ("T", &[TOKEN]),
    ("URL", &["URL"]),
    ("HEX", &["KEY_HEX"]),
    ("NAME", &["p"]),
    ("--shell", &["bash"]),
    ("STRING", &["true"]),
    ("FILE", &["file"]),
    ("KEY", &["KEY"]),
    ("TEXT", &["p"]),
    ("WORD", &["present"]),
    ("OPTION", &["password-file"]),
    ("EXPR", &["@yearly"]),
    ("ZONE", &["UTC"]),
    ("IP:PORT", &[FREE_PORT]),
];

const FREE_PORT: &str = "127.0.0.1:0";

const TOKEN: &str = "0123456789abcdef0123456789abcdef@ann";

pub(super) fn all_are_accepted(versions: &Versions) {
    let trial = Trial::new(versions);
    let help = versions.old.run("", "--help").code(0).stdout;
    let mut faults = Vec::new();
    for flag in flags_in(&help) {
        faults.extend(trial.compare(&flag.name, None));
    }
    let verbs = verbs_in(&help);
    assert!(verbs.contains(&"run"), "no verbs in {help}");
    let mut tried_as_default = BTreeSet::new();
    for verb in verbs {
        let flags = flags_in(&versions.old.run("", &format!("{verb} --help")).code(0).stdout);
        assert!(!flags.is_empty(), "no flags in the help of {verb}");
        for flag in flags {
            let Some((value, rest)) = trial.accepted_use(verb, &flag) else {
                panic!("the release refuses {verb} {}: extend CALLS or VALUES", flag.name);
            };
            faults.extend(trial.compare(&format!("{verb} {} {value} {rest}", flag.name), None));
            if let Some(name) = flag.name.strip_prefix("--")
                && tried_as_default.insert(name.to_owned())
            {
                faults.extend(trial.compare_defaults(&format!("{verb} {rest}"), name, value));
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n\n"));
}

/// Another way to give a flag.
#[derive(Clone, Copy, Debug)]
enum Preset<'a> {
    Variable { name: &'a str, value: &'a str },
    File(&'a str),
}

/// Runs command lines with both versions.
struct Trial<'a> {
    versions: &'a Versions,
    servers: [Server; 2],
}

impl<'a> Trial<'a> {
    fn new(versions: &'a Versions) -> Self {
        let server = || Server::start(ServerKind::Redis70);
        Self { versions, servers: [server(), server()] }
    }

    /// A value, and the rest of a command line, with which the release accepts a flag.
    fn accepted_use(&self, verb: &str, flag: &Flag) -> Option<(&'static str, &'static str)> {
        let values_for = |word: &str| VALUES.iter().find(|(name, _)| *name == word);
        let values = match &flag.placeholder {
            Some(placeholder) => values_for(&flag.name).or_else(|| values_for(placeholder))?.1,
            None => &[""],
        };
        let (_, calls) = CALLS.iter().find(|(name, _)| *name == verb)?;
        let mut uses =
            calls.iter().flat_map(|rest| values.iter().map(move |value| (*value, *rest)));
        uses.find(|(value, rest)| {
            let line = format!("{verb} {} {value} {rest}", flag.name);
            self.run(&self.versions.old, &line, None).code != REFUSED
        })
    }

    /// Compares the flag as a setting and as a variable, where the release has those.
    fn compare_defaults(&self, line: &str, flag: &str, value: &str) -> Vec<String> {
        let old = |preset| self.run(&self.versions.old, line, preset).code;
        let value = if value.is_empty() { "true" } else { value };
        let name = format!("TENURE_{}", flag.to_uppercase().replace('-', "_"));
        // A release that refuses this value reads the variable.
        let nonsense = "?".repeat(100);
        let mut presets = Vec::new();
        let refused = Preset::Variable { name: &name, value: &nonsense };
        if old(Some(refused)) == REFUSED && old(None) != REFUSED {
            presets.extend([refused, Preset::Variable { name: &name, value }]);
        }
        let setting = format!("{flag} = {value:?}");
        let reads_files = old(Some(Preset::File(&nonsense))) == REFUSED;
        if reads_files && old(Some(Preset::File(&setting))) != REFUSED {
            presets.push(Preset::File(&setting));
        }
        presets.into_iter().filter_map(|preset| self.compare(line, Some(preset))).collect()
    }

    fn compare(&self, line: &str, preset: Option<Preset<'_>>) -> Option<String> {
        let old = self.run(&self.versions.old, line, preset);
        let today = self.run(&self.versions.today, line, preset);
        let preset = preset.map(|preset| format!(" with {preset:?}")).unwrap_or_default();
        (old.code != today.code)
            .then(|| format!("the exit code has changed{preset}\n{old}\n{today}"))
    }

    fn run(&self, tool: &Tool, line: &str, preset: Option<Preset<'_>>) -> Ran {
        let dir = TempDir::new();
        let write =
            |name: &str, text: &str| fs::write(dir.path().join(name), text).expect("write a file");
        write("file", "a-secret-that-is-long-enough-for-a-token");
        let url = self.servers[0].url();
        let mut command =
            if line.contains("--local") { at_home(tool, &dir, &url) } else { tool.command(&url) };
        command.current_dir(dir.path()).env("TENURE_TOKEN", TOKEN);
        command.args(line.split_whitespace().map(|word| self.expanded(word)));
        if line.starts_with("dashboard ") && !line.contains("--listen") {
            command.args(["--listen", FREE_PORT]);
        }
        match preset {
            Some(Preset::Variable { name, value }) => {
                command.env(name, self.expanded(value));
            }
            Some(Preset::File(text)) => {
                write("settings", text);
                command.env("TENURE_CONFIG", "settings");
            }
            None => {}
        }
        if is_endless(line) {
            return Ran::printing_to(Path::new("/dev/full"), &mut command);
        }
        Ran::of(&mut command)
    }

    fn expanded(&self, word: &str) -> String {
        match word {
            "KEY" => unique_key("flag"),
            "KEY_HEX" => unique_key("flag").bytes().map(|byte| format!("{byte:02x}")).collect(),
            "URL" => self.servers[0].url(),
            "OTHER_URL" => self.servers[1].url(),
            _ => word.to_owned(),
        }
    }
}

/// Whether a command runs until a signal arrives, or until it cannot print.
fn is_endless(line: &str) -> bool {
    ["dashboard ", "leader -f ", "leader --follow "].iter().any(|start| line.starts_with(start))
}

/// One spelling of a flag, short or long.
#[derive(Debug, PartialEq, Eq)]
struct Flag {
    name: String,
    placeholder: Option<String>,
}

/// The flags in a help. Their lines begin with two or six spaces; explanations have more.
fn flags_in(help: &str) -> Vec<Flag> {
    let lines = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
    let mut flags = Vec::new();
    for line in lines {
        let usage = line.trim_start().split("  ").next().unwrap_or_default();
        let placeholder = usage.split_once('<').and_then(|(_, rest)| rest.split(['>', '|']).next());
        let names = usage.split([' ', ',']).filter(|word| word.starts_with('-'));
        flags.extend(names.map(|name| Flag {
            name: name.to_owned(),
            placeholder: placeholder.map(str::to_owned),
        }));
    }
    flags
}

fn verbs_in(help: &str) -> Vec<&str> {
    let section = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let lines = section.take_while(|line| !line.is_empty());
    let first_words = lines.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    first_words.filter(|word| !word.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::{flags_in, verbs_in};

    #[test]
    fn verbs_and_flags_are_read_from_both_layouts_of_a_help() {
        let help = "Commands:\n  run   Runs\n        it.\n  wait  Waits\n\nOptions:\n  \
            -w, --wait <D>  Unlike -n\n      --report <FILE|FD>\n          --not-a-flag\n      --json\n";
        assert_eq!(verbs_in(help), ["run", "wait"]);
        let flags = flags_in(help);
        let flags: Vec<_> =
            flags.iter().map(|flag| (&*flag.name, flag.placeholder.as_deref())).collect();
        assert_eq!(
            flags,
            [
                ("-w", Some("D")),
                ("--wait", Some("D")),
                ("--report", Some("FILE")),
                ("--json", None)
            ]
        );
    }
}
