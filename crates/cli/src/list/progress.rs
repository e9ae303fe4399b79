//! Shows on a terminal how far a slow search has come.

use std::{
    io::{self, IsTerminal as _},
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    thread,
    time::Duration,
};

use rustix::fs::{FileType, fstat};
use tenure::list::ListProgress;

use crate::system::{Standard, block_terminal_stops};

/// A line on standard error that a thread keeps up to date, and that is erased at the drop.
#[derive(Debug)]
pub(super) struct ProgressLine {
    screen: Arc<Mutex<Screen>>,
    /// Whether standard output may end up on the terminal, directly or through a pipe.
    shares_terminal: bool,
}

impl ProgressLine {
    /// Starts showing the progress, if standard error is a terminal.
    pub(super) fn start(progress: ListProgress) -> Self {
        let screen = Arc::default();
        if io::stderr().is_terminal() {
            let screen = Arc::downgrade(&screen);
            let thread = thread::Builder::new().name("tenure-progress".into());
            // Ignore a failure to start the thread, since the list does not depend on it.
            _ = thread.spawn(move || keep_up_to_date(&screen, &progress));
        }
        let output = fstat(io::stdout()).map(|stat| FileType::from_raw_mode(stat.st_mode));
        Self { screen, shares_terminal: output != Ok(FileType::RegularFile) }
    }

    /// Writes to standard output, and keeps the progress out of the way until that is done.
    ///
    /// # Errors
    ///
    /// Those of [`Standard::write_all`].
    pub(super) fn print(&self, text: &str) -> io::Result<()> {
        let mut screen = locked(&self.screen);
        if self.shares_terminal {
            screen.show("");
        }
        Standard::Output.write_all(text.as_bytes())
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        let mut screen = locked(&self.screen);
        screen.show("");
        screen.is_closed = true;
    }
}

/// The line of the terminal that has the cursor.
#[derive(Debug, Default)]
struct Screen {
    /// The length of the text on the line.
    width: usize,
    is_closed: bool,
}

impl Screen {
    /// Replaces the text on the line. The old text is overwritten with spaces, since not every
    /// terminal supports escape sequences.
    fn show(&mut self, text: &str) {
        if self.is_closed || (text.is_empty() && self.width == 0) {
            return;
        }
        let line = format!("\r{}\r{text}", " ".repeat(self.width));
        // Fails if the terminal is gone.
        _ = Standard::Error.write_all(line.as_bytes());
        self.width = text.len();
    }
}

fn locked(screen: &Mutex<Screen>) -> MutexGuard<'_, Screen> {
    screen.lock().unwrap_or_else(PoisonError::into_inner)
}

fn keep_up_to_date(screen: &Weak<Mutex<Screen>>, progress: &ListProgress) {
    block_terminal_stops();
    loop {
        thread::sleep(INTERVAL);
        let Some(screen) = screen.upgrade() else { return };
        locked(&screen).show(&words(progress));
    }
}

fn words(progress: &ListProgress) -> String {
    let scanned = progress.keys_scanned();
    match progress.keys_total() {
        Some(total) => format!("tenure: searched {} of about {total} keys", scanned.min(total)),
        None => format!("tenure: searched {scanned} keys"),
    }
}

/// The time between updates. A search that ends sooner shows no progress.
const INTERVAL: Duration = Duration::from_millis(500);
