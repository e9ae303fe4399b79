//! `tenure list`.

mod entry;
mod progress;
mod second_look;
mod table;

use std::io::{self, IsTerminal as _};

use tenure::{blocking::Client, error::ListError, list::ListedLock};

use self::{progress::ProgressLine, second_look::SecondLook, table::Table};
use crate::{
    args::ListArgs,
    client::{connect, require_stores},
    exit,
    failure::{Failure, chain, indeterminate},
    judgement::{Judgement, SECOND_LOOK},
    messages::print_message,
    output::not_shown,
};

/// Prints the locks, until the list ends or the pipe of standard output is closed.
///
/// # Errors
///
/// A [`Failure`] if the pattern is invalid, if the list is incomplete, or if the output cannot be
/// written.
pub(crate) fn list(wanted: &ListArgs) -> Result<u8, Failure> {
    require_stores(&wanted.server)?;
    let client = connect(&wanted.server)?.with_unchecked_prefix(wanted.selection.prefix.as_str());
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

/// Prints the locks and returns their number. If the servers fail midway, the locks found so far
/// are still printed. The outer error is for writing the output, and the inner one for the listing.
fn print(client: &Client, wanted: &ListArgs) -> io::Result<Result<u64, ListError>> {
    let listing = client.list(wanted.selection.list_options().granted_within(SECOND_LOOK));
    let progress = ProgressLine::start(listing.progress());
    let mut table = Table::new(entry::HEADINGS);
    let mut count = 0;
    let mut show = |lock: &ListedLock, judgement: &Judgement| -> io::Result<()> {
        let Some(name) = wanted.selection.name_of(&lock.key) else { return Ok(()) };
        if !judgement.is_in_use(&lock.inspection) {
            return Ok(());
        }
        count += 1;
        if wanted.json {
            progress.print(&entry::json(name, &wanted.selection.prefix, lock, judgement).line())?;
        } else if let Some(part) = table.push(entry::row(name, lock, judgement)) {
            progress.print(&part)?;
        }
        Ok(())
    };
    let mut second_look = SecondLook::default();
    let mut failure = None;
    for found in listing {
        let lock = match found {
            Ok(lock) => lock,
            Err(error) => {
                failure = Some(error);
                break;
            }
        };
        if let Some(lock) = second_look.defer(lock) {
            show(&lock, &Judgement::of_listed(&lock))?;
        }
    }
    for (lock, judgement) in second_look.finish(client) {
        show(&lock, &judgement)?;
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
