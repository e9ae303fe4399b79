//! `tenure completions`: completion scripts for shells.

use clap::{Arg, ArgMatches, Command, value_parser};
use clap_complete::Shell;

use super::options;

pub(super) fn command() -> Command {
    Command::new("completions")
        .about("Print a completion script for a shell")
        .after_long_help(PLACES)
        .disable_help_flag(true)
        .arg(
            Arg::new("shell")
                .value_name("SHELL")
                .required(true)
                .value_parser(value_parser!(Shell))
                .help("Shell that will read the script"),
        )
        .arg(options::help())
}

/// The script for the shell on this command line.
pub(super) fn script(matches: &ArgMatches) -> String {
    let mut script = Vec::new();
    if let Some(shell) = matches.get_one::<Shell>("shell") {
        clap_complete::generate(*shell, &mut super::tenure(), "tenure", &mut script);
    }
    String::from_utf8(script).unwrap_or_default()
}

/// Where shells look for such scripts.
const PLACES: &str = "\
To install the script:
  bash: tenure completions bash > ~/.local/share/bash-completion/completions/tenure
  zsh:  tenure completions zsh > \"${fpath[1]}/_tenure\"
  fish: tenure completions fish > ~/.config/fish/completions/tenure.fish
";
