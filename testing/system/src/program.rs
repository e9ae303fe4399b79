//! A process that obeys the orders of `testing/drivers/README.md`.

use std::process::Command;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use tenure_testkit::{Process, Server, Signal};

use crate::Trouble;

/// A running program, which is killed on drop.
#[derive(Debug)]
pub struct Program {
    name: &'static str,
    process: Process,
}

impl Program {
    /// Starts a program that knows the library by this name, for servers at these ports of
    /// 127.0.0.1.
    ///
    /// # Errors
    /// Those of the operating system.
    pub fn start(
        name: &'static str,
        command: Command,
        ports: &[u16],
        ttl: Duration,
    ) -> Result<Self, Trouble> {
        let addresses: Vec<String> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        Self::start_at(name, command, &addresses.join(","), ttl)
    }

    /// The same for servers as the program's arguments name them, such as by a `redis://` address.
    ///
    /// # Errors
    /// Those of the operating system.
    pub fn start_at(
        name: &'static str,
        mut command: Command,
        servers: &str,
        ttl: Duration,
    ) -> Result<Self, Trouble> {
        command.args([name, servers, &ttl.as_millis().to_string()]);
        Self::spawn(name, command)
    }

    /// Starts a command that has all its arguments.
    pub(crate) fn spawn(name: &'static str, mut command: Command) -> Result<Self, Trouble> {
        Ok(Self { name, process: Process::try_spawn(&mut command)? })
    }

    /// Gives an order without waiting for its answer.
    ///
    /// # Errors
    /// If the program has ended.
    pub fn order(&mut self, order: &str) -> Result<(), Trouble> {
        self.process.try_send(order).map_err(|e| format!("{}: {order}: {e}", self.name).into())
    }

    /// Waits for the next answer; `None` if there is none within `limit`.
    pub(crate) fn answer_within(&self, limit: Duration) -> Option<(Instant, String)> {
        self.process.receive_within(limit).ok()
    }

    /// Waits for the next answer, and says when it came.
    ///
    /// # Errors
    /// If there is none for a long time.
    pub fn answer(&self) -> Result<(Instant, String), Trouble> {
        self.answer_within(PATIENCE).ok_or_else(|| format!("{} does not answer", self.name).into())
    }

    /// Gives an order, and returns its answer.
    pub(crate) fn ask(&mut self, order: &str) -> Result<String, Trouble> {
        self.order(order)?;
        Ok(self.answer()?.1)
    }

    /// Waits for the answer to a `loop`: the holds of each worker.
    ///
    /// # Errors
    /// If the program reports a failure, or does not answer within `limit`.
    pub fn holds(&self, limit: Duration) -> Result<Vec<Vec<Hold>>, Trouble> {
        let answer = self.answer_within(limit).map(|(_, answer)| answer);
        let holds = answer.ok_or_else(|| "no answer".into()).and_then(|answer| read(&answer));
        holds.map_err(|trouble| format!("{}: {trouble}", self.name).into())
    }

    /// Gives an order that must have this answer.
    ///
    /// # Errors
    /// If it has another.
    pub fn expect(&mut self, order: &str, wanted: &str) -> Result<(), Trouble> {
        let answer = self.ask(order)?;
        if answer == wanted {
            return Ok(());
        }
        Err(format!("{}: {order}: {answer}, not {wanted}", self.name).into())
    }

    /// Waits for the next answer, which must begin with one of these texts. Returns that text.
    pub(crate) fn expect_answer<'a>(&self, wanted: &[&'a str]) -> Result<&'a str, Trouble> {
        let (_, answer) = self.answer()?;
        let found = wanted.iter().copied().find(|wanted| answer.starts_with(wanted));
        found.ok_or_else(|| format!("{}: {answer}, not {}", self.name, wanted.join(" or ")).into())
    }

    /// The fencing token of its lease on this key.
    pub(crate) fn fencing_token(&mut self, key: &str) -> Result<u64, Trouble> {
        let answer = self.ask(&format!("fence {key}"))?;
        let token = answer.strip_prefix("fence ").and_then(|token| token.parse().ok());
        token.ok_or_else(|| format!("{}: {answer}, not a fencing token", self.name).into())
    }

    /// The id of its process.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        self.process.has_ended()
    }

    /// Sends its process a signal.
    pub(crate) fn signal(&self, signal: Signal) {
        self.process.signal(signal);
    }

    /// Ends its input, and waits until it has ended by itself.
    ///
    /// # Errors
    /// If it does not end in time, or fails.
    pub fn finish(mut self) -> Result<(), Trouble> {
        self.process.close_input();
        if self.process.receive_within(PATIENCE) != Err(RecvTimeoutError::Disconnected) {
            return Err(format!("{} does not end with its input", self.name).into());
        }
        let status = self.process.status_within(PATIENCE).ok_or("a program outlives its output")?;
        if !status.success() {
            return Err(format!("{} ended with {status}", self.name).into());
        }
        Ok(())
    }

    /// Kills the process, as a crash would.
    pub(crate) fn kill(&mut self) {
        self.process.kill();
    }
}

/// The ports at which the servers listen.
pub fn ports(servers: &[Server]) -> Vec<u16> {
    servers.iter().filter_map(Server::port).collect()
}

/// How long a worker waited for the lock, had it, and released it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hold {
    /// From the call to the lock; for a worker's first hold, from the start of the `loop`.
    pub acquire: Duration,
    /// Between both calls.
    pub held: Duration,
    /// From the call to its return.
    pub release: Duration,
}

fn read(answer: &str) -> Result<Vec<Vec<Hold>>, Trouble> {
    let hold = |hold: &str| -> Result<Hold, Trouble> {
        let times: Vec<u64> = hold.split(':').map(str::parse).collect::<Result<_, _>>()?;
        let times = <[u64; 3]>::try_from(times).map_err(|_| "no hold")?;
        let [acquire, held, release] = times.map(Duration::from_nanos);
        Ok(Hold { acquire, held, release })
    };
    let workers = answer.strip_prefix("figures ").ok_or_else(|| answer.to_owned())?;
    workers.split(' ').map(|worker| worker.split(',').map(hold).collect()).collect()
}

/// Long, since workers of redlock on several servers can block each other for many TTLs: each keeps
/// the key that it got on one server. That is a long wait, and no broken promise.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Hold, read};

    #[test]
    fn holds_are_read_for_each_worker_and_failures_as_errors() {
        let [acquire, held, release] = [1_000, 500, 20].map(Duration::from_nanos);
        let hold = Hold { acquire, held, release };
        let answer = "figures 1000:500:20,1000:500:20 1000:500:20";
        assert_eq!(read(answer).unwrap(), [vec![hold; 2], vec![hold]]);
        assert_eq!(read("figures 1000:20").unwrap_err().to_string(), "no hold");
        assert_eq!(read("failed no server").unwrap_err().to_string(), "failed no server");
    }
}
