//! Phrases the advice to change or check a server's settings. The wording varies, since hosted
//! services often do not offer `CONFIG`.

use crate::{
    doctor::{
        Finding,
        facts::{Config, Readings},
    },
    phrase::{Phrase, phrase, verbatim},
};

/// Returns the advice to change a setting, and to keep the change over a restart.
pub(super) fn set(readings: &Readings, setting: &str) -> Phrase {
    let save = save(readings, &format!("--{setting}"));
    let commands = phrase!(
        "set_and_save",
        "run `CONFIG SET {setting}`, then {save}",
        setting = verbatim(setting),
        save
    );
    by_config(readings, commands, phrase!("set", "set {setting}", setting = verbatim(setting)))
}

/// Returns the advice to keep changed settings over a restart. `options` are those settings as
/// command-line options.
pub(super) fn save(readings: &Readings, options: &str) -> Phrase {
    if readings.lacks_config_file {
        return phrase!(
            "save_as_options",
            "put {options} in its startup options, since it has no configuration file",
            options = verbatim(options)
        );
    }
    phrase!("save_by_rewrite", "run `CONFIG REWRITE`")
}

/// Returns the advice that fits the server's support for `CONFIG`: either `commands`, or `change`,
/// which describes the same change in a hosted service's own settings.
pub(super) fn by_config(readings: &Readings, commands: Phrase, change: Phrase) -> Phrase {
    match readings.config {
        Config::Offered => commands,
        // Some hosted services have `CONFIG` but deny it to every user, so mention their console
        // too.
        Config::Denied => phrase!(
            "or_in_console",
            "{commands}. At a hosted service, use its console instead",
            commands
        ),
        Config::Missing => phrase!(
            "in_console",
            "{change} in the service's console or parameter group, or in the configuration file of \
             your own server, since this one does not offer CONFIG",
            change
        ),
    }
}

/// Returns the advice on how the user can check that `fact` is true.
pub(super) fn check(readings: &Readings, fact: Phrase) -> Phrase {
    if readings.config == Config::Missing {
        return phrase!(
            "check_in_settings",
            "check in the settings of the service or server that {fact}",
            fact
        );
    }
    phrase!("permit_or_check", "permit CONFIG GET, or check yourself that {fact}", fact)
}

/// Words the fact that a setting has this value.
pub(super) fn is(setting: &str, value: &str) -> Phrase {
    phrase!(
        "setting_is",
        "{setting} is {value}",
        setting = verbatim(setting),
        value = verbatim(value)
    )
}

/// Returns the advice to let this user run a command.
pub(super) fn permit(command: &str) -> Phrase {
    phrase!("permit", "permit {command}", command = verbatim(command))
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
pub(super) fn or_a_quorum() -> Phrase {
    phrase!(
        "or_a_quorum",
        "Or use a quorum, which is slower, has no queue, and refuses guarded reads and commits"
    )
}
