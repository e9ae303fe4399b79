//! Advice about a server's settings, which hosted services do not let `CONFIG` reach.

use crate::doctor::{
    Finding,
    facts::{Config, Readings},
};

/// The advice to change a setting, also beyond the next restart.
pub(super) fn set(readings: &Readings, setting: &str) -> String {
    let save = save(readings, &format!("--{setting}"));
    let commands = format!("run `CONFIG SET {setting}`, then {save}");
    by_config(readings, &commands, &format!("set {setting}"))
}

/// The advice to make changed settings last. `options` are the same settings on a command line.
pub(super) fn save(readings: &Readings, options: &str) -> String {
    if readings.lacks_config_file {
        return format!("put {options} in its startup options, since it has no configuration file");
    }
    "run `CONFIG REWRITE`".to_owned()
}

/// Returns the advice that fits the server's support for `CONFIG`: either `commands`, or `change`,
/// which describes the same change in a hosted service's own settings.
pub(super) fn by_config(readings: &Readings, commands: &str, change: &str) -> String {
    match readings.config {
        Config::Offered => commands.to_owned(),
        // Some services have the command, but permit it to nobody.
        Config::Denied => format!("{commands}. At a hosted service, use its console instead"),
        Config::Missing => format!(
            "{change} in the service's console or parameter group, or in the configuration file \
             of your own server, since this one does not offer CONFIG"
        ),
    }
}

/// The advice to find out that `fact` holds.
pub(super) fn check(readings: &Readings, fact: &str) -> String {
    if readings.config == Config::Missing {
        return format!("check in the settings of the service or server that {fact}");
    }
    format!("permit CONFIG GET, or check yourself that {fact}")
}

/// Adds the figures `config` and `config_file` on which the advice depends, so that a program can
/// phrase the advice itself.
pub(super) fn noted(readings: &Readings, finding: Finding) -> Finding {
    let finding =
        if readings.lacks_config_file { finding.text("config_file", "none") } else { finding };
    match readings.config {
        Config::Offered => finding,
        Config::Denied => finding.text("config", "denied"),
        Config::Missing => finding.text("config", "missing"),
    }
}

/// The alternative that is offered after the advice to change settings. The manual, too, begins
/// with the simpler setup.
pub(super) const OR_A_QUORUM: &str =
    "Or use a quorum, which is slower, has no queue, and refuses guarded reads and commits";
