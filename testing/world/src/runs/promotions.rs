//! Which failovers must lose nothing: those to a replica that each client has seen, and has not
//! given up since.
//!
//! The judgement uses only what the servers have told a client, and what that client has logged.

use std::time::Duration;

use tenure_core::info;

use super::{
    claims::Promotion,
    stage::{Caller, Stage},
};
use crate::{Logged, server::ServerId};

/// The number of promotions so far that must have lost nothing, or `None` if any may have.
pub(super) fn protected(stage: &Stage) -> Option<usize> {
    let claims = stage.claims.borrow();
    let promotions = &claims.promotions;
    // A client with `?replicas=0` sees nothing, and gets no excuse, so that tests can show a loss.
    if promotions.is_empty() || stage.plan.maintenance.as_ref()?.ignores_replicas {
        return Some(promotions.len());
    }
    let records: Vec<_> = stage.clients.iter().map(|client| Record::of(stage, client)).collect();
    let mut reign_began = Duration::ZERO;
    for promotion in promotions {
        if !records.iter().all(|record| record.has_counted(promotion, reign_began)) {
            return None;
        }
        reign_began = promotion.at;
    }
    Some(promotions.len())
}

/// What one client was told about replicas, and what it has said about them.
struct Record {
    /// In the order of time.
    looks: Vec<Look>,
    warnings: Vec<Logged>,
}

/// A reply to `INFO`.
struct Look {
    at: Duration,
    server: ServerId,
    text: String,
}

impl Record {
    fn of(stage: &Stage, client: &Caller) -> Self {
        let host = &client.process.host;
        let network = stage.world.state.network.borrow();
        let mut looks = Vec::new();
        for server in stage.world.servers() {
            for command in &server.state().journal {
                let is_own = network.connections[command.connection].from == host.peer();
                if let Some(reply) = command.reply.bytes().filter(|_| command.command == "info")
                    && is_own
                {
                    let text = String::from_utf8_lossy(reply).into_owned();
                    looks.push(Look { at: command.at, server: server.id, text });
                }
            }
        }
        looks.sort_by_key(|look| look.at);
        let mut warnings = stage.world.logs();
        warnings.retain(|it| it.client == host.name && it.message.contains("without a replica"));
        Self { looks, warnings }
    }

    /// Whether the client has seen the replica level with its primary, and again a second later,
    /// when the calls that had begun before were over.
    fn has_counted(&self, promotion: &Promotion, reign_began: Duration) -> bool {
        let span = reign_began.max(self.may_count_from(promotion))..promotion.at;
        let mut sightings = self.looks.iter().filter(|look| {
            span.contains(&look.at)
                && look.server == promotion.former
                && look.shows_level(&promotion.replica)
        });
        let Some(first) = sightings.next() else { return false };
        sightings.any(|look| look.at >= first.at + Duration::from_secs(1))
    }

    /// When the client may count the replica again, after the last time that it gave that one up.
    fn may_count_from(&self, Promotion { at, former, replica }: &Promotion) -> Duration {
        let names_it = |it: &&Logged| it.fields["words"].contains(replica);
        let mut from = Duration::ZERO;
        for warning in self.warnings.iter().filter(names_it) {
            let mut earlier = self.looks.iter().rev().filter(|look| look.at <= warning.at);
            let Some(look) = earlier.next() else { continue };
            // Failures that began before the promotion may end in giving up just after it.
            if warning.at < *at || warning.at < *at + PATIENCE && look.server == *former {
                let mut recent = earlier.take_while(|it| it.at + PATIENCE / 3 > warning.at);
                let was_listed =
                    look.entry(replica).is_some() || recent.any(|it| it.entry(replica).is_some());
                from = from.max(warning.at + if was_listed { HELD_OFF } else { Duration::ZERO });
            }
        }
        from
    }
}

impl Look {
    /// What follows the address in the line about a replica.
    fn entry(&self, replica: &str) -> Option<&str> {
        let address = format!(":ip={},", replica.replace(':', ",port="));
        self.text.lines().find_map(|line| Some(line.split_once(&address)?.1))
    }

    /// Whether the replica has all writes, and has just been heard.
    fn shows_level(&self, replica: &str) -> bool {
        let offset = info::field(&self.text, "master_repl_offset").unwrap_or_default();
        let level = format!("state=online,offset={offset},lag=");
        matches!(self.entry(replica).and_then(|it| it.strip_prefix(&level)), Some("0" | "1"))
    }
}

/// How long a replica must fail before a client may give it up.
const PATIENCE: Duration = Duration::from_secs(3);

/// How long a client ignores a replica that it has given up while that one was listed.
const HELD_OFF: Duration = Duration::from_secs(60);
