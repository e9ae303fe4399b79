//! The manual pages in `docs/man`, which are generated from the same definitions as the help.

use std::{fs, path::Path};

use clap_mangen::Man;

use super::examples::FIRST_STEPS;
use crate::exit;

/// Compares the committed pages with the help. If `TENURE_WRITE_MANUAL` is set, writes them first.
#[test]
fn the_manual_matches_the_help() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/man");
    let write = std::env::var_os("TENURE_WRITE_MANUAL").is_some();
    // Only the manual lists the exit codes of all commands. In the help, they would bury the list
    // of commands.
    let notes = format!("{FIRST_STEPS}\n{}", exit::table());
    // Use the version without the commit hash, which a committed page cannot contain.
    let tenure = super::tenure().version(env!("CARGO_PKG_VERSION"));
    let mut tenure = tenure.display_name("tenure").after_long_help(notes);
    // Fills in the full names of the subcommands.
    tenure.build();
    let commands = [&tenure].into_iter().chain(tenure.get_subcommands());
    let pages = commands.map(|command| (command.get_display_name().unwrap(), command.clone()));
    for (name, command) in pages {
        let mut text = Vec::new();
        Man::new(command).source("tenure").render(&mut text).unwrap();
        let file = directory.join(format!("{name}.1"));
        if write {
            fs::create_dir_all(&directory).unwrap();
            fs::write(&file, &text).unwrap();
        }
        let kept = fs::read(&file).unwrap_or_default();
        assert!(
            kept == text,
            "{name}.1 is out of date: TENURE_WRITE_MANUAL=1 cargo test -p tenure-cli"
        );
    }
}
