//! What the releases have stored, from `testing/fixtures`. Its README describes the files.

use std::fs;
use std::path::PathBuf;

use serde_json::Value;

use crate::{Builder, Clock, Server, workspace_dir};

/// The data that one release has stored.
#[derive(Clone, Debug)]
pub struct Fixture {
    release: String,
    facts: Value,
}

impl Fixture {
    /// The fixture of the release with this commit.
    fn of(release: &str) -> Self {
        let mut fixture = Self { release: release.to_owned(), facts: Value::Null };
        fixture.facts = serde_json::from_str(&fixture.read("facts.json")).expect("JSON");
        fixture
    }

    /// All fixtures that cover a part, such as `jobs`.
    ///
    /// # Panics
    /// If none does, since a loop over them would test nothing.
    #[must_use]
    pub fn all_with(part: &str) -> Vec<Self> {
        let entries = fs::read_dir(directory()).expect("list testing/fixtures").flatten();
        let releases = entries.filter(|entry| entry.path().join("facts.json").exists());
        let fixtures = releases.map(|entry| Self::of(&entry.file_name().to_string_lossy()));
        let mut fixtures: Vec<_> = fixtures.filter(|fixture| fixture.has(part)).collect();
        fixtures.sort_by(|one, other| one.release.cmp(&other.release));
        assert!(!fixtures.is_empty(), "no fixture has the part {part}");
        fixtures
    }

    /// The commit of its release.
    #[must_use]
    pub fn release(&self) -> &str {
        &self.release
    }

    /// Whether it covers a part.
    #[must_use]
    pub fn has(&self, part: &str) -> bool {
        self.fact("/parts").as_array().expect("a list").iter().any(|name| name == part)
    }

    /// The member of its `facts.json` at a JSON pointer, such as `/server/order:7/token`.
    #[must_use]
    #[track_caller]
    pub fn fact(&self, pointer: &str) -> &Value {
        let fact = self.facts.pointer(pointer);
        fact.unwrap_or_else(|| panic!("the fixture of {} has no {pointer}", self.release))
    }

    /// The path of one of its files.
    #[must_use]
    pub fn path(&self, file: &str) -> PathBuf {
        directory().join(&self.release).join(file)
    }

    /// The text of one of its files.
    #[must_use]
    pub fn read(&self, file: &str) -> String {
        let path = self.path(file);
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// A new clock that stands at the time of the capture.
    #[must_use]
    pub fn clock(&self) -> Clock {
        let clock = Clock::new();
        clock.freeze_at_us(self.fact("/now_us").as_i64().expect("a time"));
        clock
    }

    /// Starts a server that has the keys of `server.jsonl`, and a clock that stands at the time of
    /// the capture.
    #[must_use]
    pub fn start_server(&self, builder: Builder) -> Server {
        let server = builder.clock(self.clock()).start();
        self.restore("server.jsonl", &server);
        server
    }

    /// Sends the commands of one of its files to a server.
    pub fn restore(&self, file: &str, server: &Server) {
        let mut connection = server.raw();
        for line in self.read(file).lines() {
            let command: Vec<String> = serde_json::from_str(line).expect("a list of words");
            let reply = connection.cmd(&command);
            assert!(reply.error().is_none(), "{line}: {reply:?}");
        }
    }
}

fn directory() -> PathBuf {
    workspace_dir().join("testing/fixtures")
}
