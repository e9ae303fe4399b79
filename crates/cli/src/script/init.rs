//! `tenure init`.

use tenure::{blocking::Client, error::InspectError, inspect::NodeReport};

use super::{node, trouble_of};
use crate::{
    args::InitArgs,
    client::connect,
    exit,
    failure::{Failure, indeterminate, of_config},
    json::Object,
    output::show,
};

/// Declares that the servers have lost no held lock, so that they may grant locks at once. Prints
/// the result for each server.
///
/// # Errors
///
/// A [`Failure`] if a server is still closed.
pub(crate) fn init(wanted: &InitArgs) -> Result<u8, Failure> {
    let client = Client::from(connect(&wanted.server)?);
    let reports =
        if wanted.reopen { client.reopen(wanted.max_ttl) } else { client.open_new(wanted.max_ttl) };
    let reports = reports.map_err(|error| match error {
        InspectError::Config { error, .. } => of_config(&error),
        error => indeterminate("cannot open the servers", &error),
    })?;
    show(&if wanted.json {
        let json = |report| node::json(report).with("opened", report.is_opened);
        Object::new().objects("nodes", reports.iter().map(json)).line()
    } else {
        reports.iter().map(line).collect()
    })?;
    let closed = reports.iter().filter(|report| report.trouble.is_some()).count();
    match closed {
        0 => Ok(0),
        _ => {
            let error_text = format!("{closed} of {} servers were not opened", reports.len());
            Err(Failure::new(exit::UNKNOWN, error_text))
        }
    }
}

fn line(report: &NodeReport) -> String {
    let NodeReport { node, is_opened, trouble, .. } = report;
    match trouble {
        None if *is_opened => format!("{node} opened\n"),
        None => format!("{node} was already open\n"),
        Some(error) => {
            let why = trouble_of(error);
            let why = why.strip_prefix(node).map_or_else(|| why.clone(), |why| format!("it{why}"));
            format!("{node} not opened: {why}\n")
        }
    }
}
