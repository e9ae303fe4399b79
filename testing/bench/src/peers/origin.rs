//! With which release, and on which host, a row was measured.

use std::process::Command;
use std::{fs, thread};

use serde::{Deserialize, Serialize};

use super::language::Language;
use crate::Trouble;

/// Each row has its own, since a release measures only the rows that it can have changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin {
    release: String,
    date: String,
    processor: String,
    processors: usize,
    system: String,
}

impl Origin {
    /// This build on this host, today. Call it on a thread that may use all processors.
    pub(super) fn here() -> Result<Self, Trouble> {
        let processors = fs::read_to_string("/proc/cpuinfo")?;
        let model = processors.lines().find_map(|line| line.strip_prefix("model name"));
        let kernel = output("uname", "-r")?;
        Ok(Self {
            release: env!("CARGO_PKG_VERSION").to_owned(),
            date: output("date", "+%F")?,
            processor: model.unwrap_or("?").trim_start_matches([' ', '\t', ':']).to_owned(),
            processors: thread::available_parallelism()?.get(),
            system: format!("Linux {}", kernel.split('-').next().unwrap_or_default()),
        })
    }

    pub(super) fn sentence(&self, language: Language) -> String {
        let Self { release, processor, processors, .. } = self;
        let processor = processor.replace("(R)", "").replace(" Processor", "");
        match language {
            Language::English => {
                format!("Measured with tenure {release} on {processors} cores ({processor}).")
            }
            Language::Chinese => {
                format!("用 tenure {release} 在 {processors} 核主机（{processor}）上测得。")
            }
        }
    }
}

fn output(program: &str, argument: &str) -> Result<String, Trouble> {
    let output = Command::new(program).arg(argument).output()?;
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}
