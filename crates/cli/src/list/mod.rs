//! `tenure list`.

mod entry;
mod progress;
mod table;

use std::io::{self, IsTerminal as _};

use tenure::{ListError, blocking::Client};

use self::{progress::ProgressLine, table::Table};
use crate::{
    args::ListArgs,
    client::{connect, require_stores},
    exit,
    failure::{Failure, chain, indeterminate},
    messages::print_message,
    output::not_shown,
};

/// Prints the locks, until the list ends or nobody reads.
///
/// # Errors
///
/// A [`Failure`] if the pattern is invalid, if the list is incomplete, or if the output cannot be
/// written.
pub(crate) fn list(wanted: &ListArgs) -> Result<u8, Failure> {
    require_stores(&wanted.server)?;
    let client = connect(&wanted.server)?.with_prefix(wanted.selection.prefix.as_str());
    match print(&Client::from(client), wanted) {
        Ok(Ok(0)) if !wanted.json && io::stdout().is_terminal() => {
            print_message("no locks were found");
            Ok(0)
        }
        Ok(Ok(_)) => Ok(0),
        Ok(Err(error)) => Err(not_listed(&error)),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(0),
        Err(error) => Err(not_shown(&error)),
    }
}

/// Prints all locks that are found, even before an error of the servers, and counts them. The outer
/// error is that of the output.
fn print(client: &Client, wanted: &ListArgs) -> io::Result<Result<u64, ListError>> {
    let listing = client.list(wanted.selection.list_options());
    let progress = ProgressLine::start(listing.progress());
    let mut table = Table::new(entry::HEADINGS);
    let mut count = 0;
    let mut failure = None;
    for found in listing {
        let lock = match found {
            Ok(lock) => lock,
            Err(error) => {
                failure = Some(error);
                break;
            }
        };
        let Some(name) = wanted.selection.name_of(&lock.key) else { continue };
        count += 1;
        if wanted.json {
            progress.print(&entry::json(name, &wanted.selection.prefix, &lock).line())?;
        } else if let Some(part) = table.push(entry::row(name, &lock)) {
            progress.print(&part)?;
        }
    }
    progress.print(&table.flush())?;
    Ok(failure.map_or(Ok(count), Err))
}

fn not_listed(error: &ListError) -> Failure {
    match error {
        ListError::InvalidPattern { .. } => Failure::new(exit::USAGE, chain(error)),
        _ => indeterminate("could not list all locks", error),
    }
}
