//! Phrases the advice to change or check a server's settings. The wording varies, since hosted
//! services often do not offer `CONFIG`.

use crate::doctor::{
    Finding,
    facts::{Config, Readings},
};

/// Returns the advice to change a setting, and to keep the change over a restart.
pub(super) fn set(readings: &Readings, setting: &str) -> String {
    let save = save(readings, &format!("--{setting}"));
    let commands = format!("run `CONFIG SET {setting}`, then {save}");
    by_config(readings, &commands, &format!("set {setting}"))
}

/// Returns the advice to keep changed settings over a restart. `options` are those settings as
/// command-line options.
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
        // Some hosted services have `CONFIG` but deny it to every user, so mention their console
        // too.
        Config::Denied => format!("{commands}. At a hosted service, use its console instead"),
        Config::Missing => format!(
            "{change} in the service's console or parameter group, or in the configuration file \
             of your own server, since this one does not offer CONFIG"
        ),
    }
}

/// Returns the advice on how the user can check that `fact` is true.
pub(super) fn check(readings: &Readings, fact: &str) -> String {
    if readings.config == Config::Missing {
        return format!("check in the settings of the service or server that {fact}");
    }
    format!("permit CONFIG GET, or check yourself that {fact}")
}

/// Adds the figures `config` and `config_file` to a finding. They say whether `CONFIG` is
/// unavailable and whether a configuration file is missing, so that a program can phrase its own
/// advice.
pub(super) fn noted(readings: &Readings, finding: Finding) -> Finding {
    let finding =
        if readings.lacks_config_file { finding.text("config_file", "none") } else { finding };
    match readings.config {
        Config::Offered => finding,
        Config::Denied => finding.text("config", "denied"),
        Config::Missing => finding.text("config", "missing"),
    }
}

/// The suggestion of a quorum. It comes after the advice to change settings, since the manual also
/// presents the simpler setup first.
pub(super) const OR_A_QUORUM: &str =
    "Or use a quorum, which is slower, has no queue, and refuses guarded reads and commits";
