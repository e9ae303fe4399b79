//! The operations through the command, with a process for each.

use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Instant;

use super::feature::Operation;
use super::order::{Done, Order};
use crate::Trouble;

/// Does what a library's program does for this order, with a thread for each caller.
pub(super) fn obey(order: &Order, tenure: &Path, url: &str) -> Result<Done, Trouble> {
    let end = Instant::now() + order.time;
    let repeat = |caller: u32| -> Result<Done, Trouble> {
        let mut done = Done::default();
        while done.operations == 0 || Instant::now() < end {
            let mut command = Command::new(tenure);
            command.env("TENURE_SERVERS", url).env("TENURE_CONFIG", "");
            add_arguments(&mut command, order, caller, done.operations)?;
            done.results += results(&mut command, order.operation, caller)?;
            done.operations += 1;
        }
        Ok(done)
    };
    thread::scope(|scope| {
        let start = |caller| scope.spawn(move || repeat(caller));
        let mut sum = Done::default();
        for caller in (0..order.callers).map(start).collect::<Vec<_>>() {
            let done = caller.join().map_err(|_| "a caller panicked")??;
            sum.operations += done.operations;
            sum.results += done.results;
        }
        Ok(sum)
    })
}

/// The work prints a line for each result: a fencing token, a slot, or the leader's value.
fn add_arguments(
    command: &mut Command,
    order: &Order,
    caller: u32,
    nth: u32,
) -> Result<(), Trouble> {
    let caller = caller.to_string();
    let key = order.key.replace('#', &caller);
    let print_token = [&key, "--", "printenv", "TENURE_FENCE"];
    match order.operation {
        Operation::Lock => command.arg("run").args(print_token),
        Operation::ReadLock => command.args(["run", "--shared"]).args(print_token),
        Operation::Permit => {
            command.args(["run", "--limit", "4", &key, "--", "printenv", "TENURE_SLOT"])
        }
        Operation::MultiLock => {
            let others = 2..=order.size;
            command.arg("run").args(others.clone().map(|nth| format!("--also={key}-{nth}")));
            command.args(print_token).args(others.map(|nth| format!("TENURE_FENCE_{nth}")))
        }
        Operation::Election => {
            let tenure = command.get_program().to_owned();
            command.args(["elect", "--value", &caller, &key, "--"]);
            command.arg(tenure).args(["leader", &key])
        }
        Operation::Job => command.args(["once", "--period", &nth.to_string()]).args(print_token),
        Operation::DoneJob => {
            command.args(["once", "--period", "0", "--conflict-exit-code", "0"]).args(print_token)
        }
        Operation::List => command.args(["list", "--json"]),
        lacking => return Err(format!("the command has no {}", lacking.word()).into()),
    };
    Ok(())
}

fn results(command: &mut Command, operation: Operation, caller: u32) -> Result<u32, Trouble> {
    let output = command.stdin(Stdio::null()).output()?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(format!("the command ended with {}: {}", output.status, said.trim()).into());
    }
    let printed = String::from_utf8(output.stdout)?;
    if operation == Operation::Election {
        return Ok((printed.trim() == caller.to_string()).into());
    }
    Ok(printed.lines().count().try_into()?)
}
