//! A report as lines for people.

use std::fmt;

use super::{Finding, Report, Server, Setup, Verdict};

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let setup = match self.setup {
            Setup::Server => "one server",
            Setup::Quorum => "a quorum",
            Setup::Cluster => "a cluster",
            Setup::Sentinel => "a primary with sentinels",
            Setup::Store => "the embedded store",
            Setup::Memory => "a table in memory",
        };
        writeln!(f, "setup:      {setup}")?;
        for server in &self.servers {
            writeln!(f, "            {}", described(server))?;
        }
        writeln!(f, "exclusion:  {}", self.guarantee.exclusion())?;
        writeln!(f, "fencing:    tokens are {}", self.guarantee.numbers())?;
        write_findings(f, &self.findings)?;
        write_findings(f, &self.unknowns)?;
        let verdict = match self.verdict() {
            Verdict::Sound => "sound: no findings",
            Verdict::Incomplete => "no findings, but not everything could be checked",
            Verdict::Threatened => "locks can be acquired, but see the findings above",
            Verdict::Unavailable => "no lock can be acquired now",
        };
        write!(f, "\nverdict:    {verdict}")
    }
}

fn described(server: &Server) -> String {
    let replicas = server.replicas.filter(|count| *count > 0);
    let details = [
        server.version.clone(),
        server.level.map(|level| format!("level {level}")),
        replicas.map(|count| counted(count, "replica")),
    ];
    let details: Vec<_> = details.into_iter().flatten().collect();
    if details.is_empty() {
        return server.name.clone();
    }
    format!("{} ({})", server.name, details.join(", "))
}

/// Servers that are set up alike share one entry.
fn write_findings(f: &mut fmt::Formatter<'_>, findings: &[Finding]) -> fmt::Result {
    let mut entries: Vec<(&Finding, Vec<&str>)> = Vec::new();
    for finding in findings {
        let server = finding.server.as_deref();
        match entries.iter_mut().find(|(first, _)| first.meaning == finding.meaning) {
            Some((_, servers)) => servers.extend(server),
            None => entries.push((finding, server.into_iter().collect())),
        }
    }
    for (finding, servers) in entries {
        let severity = format!("{}:", finding.severity.id());
        let at = if servers.is_empty() { "" } else { " at " };
        writeln!(f, "\n{severity:<12}{}{at}{}", finding.id, servers.join(", "))?;
        writeln!(f, "            {}", finding.meaning)?;
        writeln!(f, "  to do:    {}", finding.remedy)?;
    }
    Ok(())
}

/// A number with its noun, such as "1 day" or "2 days".
pub(super) fn counted(count: u64, noun: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{count} {noun}{plural}")
}
