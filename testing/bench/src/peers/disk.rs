//! A simulated disk, since the speed of a real one changes from run to run.

use std::fs;
use std::process::Command;
use std::time::Duration;

use tenure_testkit::{Builder, Server, TempDir, workspace_dir};

use super::row::NEWEST_VALKEY;
use crate::Trouble;

#[derive(Debug)]
pub(super) struct Disk {
    fsync_time: Duration,
    /// Not in memory, where many systems refuse to run code.
    library: TempDir,
    /// In memory, so that counting never waits for a real disk.
    counter: TempDir,
}

impl Disk {
    /// Compiles the library that simulates it. The time must be below a second.
    pub(super) fn new(fsync_time: Duration) -> Result<Self, Trouble> {
        let disk = Self { fsync_time, library: TempDir::on_disk(), counter: TempDir::new() };
        let mut cc = Command::new("cc");
        cc.args(["-shared", "-fPIC", "-O1", "-Wall", "-o"]);
        cc.args([disk.library.path().join(LIBRARY), workspace_dir().join(SOURCE)]);
        let status = cc.status().map_err(|e| format!("a sale needs a C compiler named cc: {e}"))?;
        if !status.success() {
            return Err(format!("cannot compile {SOURCE}").into());
        }
        fs::write(disk.counter.path().join(COUNTER), 0_u64.to_ne_bytes())?;
        Ok(disk)
    }

    /// A server that syncs each write to this disk.
    pub(super) fn server(&self) -> Builder {
        Server::builder(NEWEST_VALKEY)
            .tcp()
            .durable()
            // A rewrite would slow whichever side has its turn.
            .args(["--auto-aof-rewrite-percentage", "0"])
            .env("LD_PRELOAD", self.library.path().join(LIBRARY))
            .env("DISK_COUNTER", self.counter.path().join(COUNTER))
            .env("DISK_FSYNC_NS", self.fsync_time.as_nanos().to_string())
    }

    /// The fsyncs of its servers so far.
    pub(super) fn fsyncs(&self) -> Result<u64, Trouble> {
        let bytes = fs::read(self.counter.path().join(COUNTER))?;
        Ok(u64::from_ne_bytes(bytes.as_slice().try_into()?))
    }
}

const SOURCE: &str = "testing/bench/shim/disk.c";
const LIBRARY: &str = "disk.so";
const COUNTER: &str = "fsyncs";
