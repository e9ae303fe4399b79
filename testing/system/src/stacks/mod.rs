//! `fence` through real ORMs and drivers. `testing/stacks/README.md` describes the programs.
#![expect(clippy::expect_used, reason = "a panic fails its case, as in a test")]

mod database;
mod hosts;
mod manual;

use std::collections::BTreeMap;
use std::env;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex};

use tenure_testkit::{Process, Server, ServerKind, workspace_dir};

use self::database::{Database, DatabaseKind};
use crate::runs::wait_until;
use crate::{Trouble, cases, installed};

/// Takes `[--rust] [WORD…]`. The words select databases, `hosts` and languages. Prints the table of stacks.
///
/// # Errors
/// For an unknown word, and if a line of the manual is in none of the programs.
#[expect(clippy::missing_panics_doc, reason = "only a case can panic, and fails by that")]
pub fn run(args: &[String]) -> Result<bool, Trouble> {
    manual::ensure_lines_are_run()?;
    let mut words: Vec<_> = args.iter().map(String::as_str).collect();
    let has_rust = words.contains(&"--rust");
    words.retain(|word| *word != "--rust");
    let places = [&DatabaseKind::ALL.map(DatabaseKind::name)[..], &[HOSTS]].concat();
    let known = [&LANGUAGES[..], &places].concat();
    if let Some(unknown) = words.iter().find(|word| !known.contains(word)) {
        return Err(format!("{unknown:?} is none of {}", known.join(", ")).into());
    }
    let mut languages = selected(&LANGUAGES, &words);
    languages.retain(|language| has_rust || *language != "rust");
    let passed = Arc::new(Mutex::new(BTreeMap::<_, Vec<_>>::new()));
    let places = selected(&places, &words);
    let mut kinds = DatabaseKind::ALL.to_vec();
    kinds.retain(|kind| places.contains(&kind.name()));
    kinds.retain(|kind| languages.iter().any(|language| has_driver(language, *kind)));
    let trials = kinds.into_iter().map(|kind| {
        let languages = languages.clone();
        let passed = Arc::clone(&passed);
        cases::new(format!("stacks::{}", kind.name()), move || {
            let database = Database::start(kind);
            let locks = Server::builder(ServerKind::any()).tcp().start();
            for language in languages.into_iter().filter(|it| has_driver(it, kind)) {
                for name in Counter::open(language, &locks, &database)?.check_all()? {
                    let mut passed = passed.lock().expect("no case panics here");
                    passed.entry(format!("{language} | {name}")).or_default().push(kind.name());
                }
            }
            Ok(())
        })
    });
    let mut trials: Vec<_> = trials.collect();
    if places.contains(&HOSTS) {
        trials.extend(hosts::trials(&languages));
    }
    let have_passed = cases::run(trials, "", 1)?;
    println!("| language | stack | passed on |\n|---|---|---|");
    for (stack, kinds) in passed.lock().expect("no case panics here").iter_mut() {
        kinds.sort_unstable();
        println!("| {stack} | {} |", kinds.join(", "));
    }
    Ok(have_passed)
}

const LANGUAGES: [&str; 4] = ["python", "node", "go", "rust"];

const HOSTS: &str = "hosts";

/// Those that a word names, or all if none does.
fn selected(all: &[&'static str], words: &[&str]) -> Vec<&'static str> {
    let named: Vec<_> = all.iter().copied().filter(|name| words.contains(name)).collect();
    if named.is_empty() { all.to_vec() } else { named }
}

/// The drivers of SQLite for Go and Rust are too slow to compile, so those clients' own tests have
/// it. sqlx names its prepared statements, which PgBouncer 1.18 does not support.
fn has_driver(language: &str, kind: DatabaseKind) -> bool {
    match kind {
        DatabaseKind::Sqlite => matches!(language, "python" | "node"),
        DatabaseKind::PgBouncer => language != "rust",
        _ => true,
    }
}

/// Two programs of one language that sell from one stock.
struct Counter<'a> {
    language: &'static str,
    database: &'a Database,
    first: Process,
    second: Process,
}

impl<'a> Counter<'a> {
    fn open(
        language: &'static str,
        locks: &Server,
        database: &'a Database,
    ) -> Result<Self, String> {
        let start = |number: u8| {
            let mut command = program(language).map_err(|trouble| trouble.to_string())?;
            command.arg(format!("{}/{number}", locks.url())).arg("stock");
            command.arg(database.kind().name()).arg(database.url());
            Ok::<_, String>(Process::spawn(&mut command))
        };
        Ok(Self { language, database, first: start(0)?, second: start(1)? })
    }

    /// Returns the names of the stacks, unless one has failed.
    fn check_all(mut self) -> Result<Vec<String>, String> {
        let names: Vec<_> = self.first.receive().split(' ').map(str::to_owned).collect();
        drop(self.second.receive());
        for name in &names {
            self.check(name).map_err(|reason| format!("{}, {name}: {reason}", self.language))?;
        }
        Ok(names)
    }

    fn check(&mut self, name: &str) -> Result<(), String> {
        if name.starts_with("mistake:") {
            hold(&mut self.first, name, "transaction")?;
            return go_on(&mut self.first, "invalid");
        }
        let before = self.database.stock();
        self.refuse_stale_holder(name).map_err(|reason| format!("a stale holder: {reason}"))?;
        self.commit_late(name).map_err(|reason| format!("a late commit: {reason}"))?;
        hold(&mut self.first, name, "autocommit")?;
        go_on(&mut self.first, "invalid").map_err(|reason| format!("autocommit: {reason}"))?;
        let deducted = before - self.database.stock();
        if deducted != 3 {
            return Err(format!("three sales have deducted {deducted}"));
        }
        Ok(())
    }

    fn refuse_stale_holder(&mut self, name: &str) -> Result<(), String> {
        hold(&mut self.first, name, "transaction")?;
        hold(&mut self.second, name, "transaction")?;
        go_on(&mut self.second, "written")?;
        go_on(&mut self.second, "sold")?;
        go_on(&mut self.first, "refused")
    }

    /// Without a fence, the second would read the old stock, and then wait to write.
    fn commit_late(&mut self, name: &str) -> Result<(), String> {
        hold(&mut self.first, name, "transaction")?;
        go_on(&mut self.first, "written")?;
        hold(&mut self.second, name, "transaction")?;
        self.second.send("");
        wait_until("the next holder waits for the commit", || self.database.may_have_waiter());
        go_on(&mut self.first, "sold")?;
        expect(&self.second, "written")?;
        go_on(&mut self.second, "sold")
    }
}

fn hold(program: &mut Process, name: &str, mode: &str) -> Result<(), String> {
    program.send(&format!("{name} {mode}"));
    expect(program, "held")
}

fn go_on(program: &mut Process, event: &str) -> Result<(), String> {
    program.send("");
    expect(program, event)
}

fn expect(program: &Process, event: &str) -> Result<(), String> {
    let line = program.receive();
    if line.split(' ').next() != Some(event) {
        return Err(format!("expected {event}, and got: {line}"));
    }
    Ok(())
}

/// `cargo xtask` builds the programs in a copy of their sources, which `TENURE_STACKS` names.
fn built() -> Result<PathBuf, Trouble> {
    Ok(env::var_os("TENURE_STACKS").ok_or("run this through `cargo xtask stacks`")?.into())
}

fn program(language: &str) -> Result<Command, Trouble> {
    let built = built()?;
    let (program, script) = match language {
        "python" => {
            (installed::python()?, Some(workspace_dir().join("testing/stacks/python/main.py")))
        }
        "node" => ("node".into(), Some(built.join("node/main.js"))),
        "go" => (built.join("go/stacks"), None),
        _ => (workspace_dir().join("target/interop/seller/debug/tenure-stacks"), None),
    };
    let mut command = Command::new(program);
    command.args(script);
    Ok(command)
}
