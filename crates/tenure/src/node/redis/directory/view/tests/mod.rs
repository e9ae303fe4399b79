//! Feeds the view answers and times.

mod cluster;
mod sentinels;

use std::time::Duration;

use tenure_core::{Timestamp, topology::HostPort};

use super::{Action, Ask, Event, Finding, Question, Reply, Source, View};
use crate::error::{NodeError, NodeErrorKind};

/// Stands in for the driver. Each server is a host name.
struct Bench {
    view: View,
    now: Timestamp,
    is_in_use: bool,
    /// The questions that the test has not answered yet.
    open: Vec<(String, Ask)>,
    reports: Vec<Result<Finding, NodeError>>,
}

impl Bench {
    fn start(view: impl FnOnce(Timestamp) -> View) -> Self {
        let now = Timestamp::default() + Duration::from_secs(1_000);
        let mut bench =
            Self { view: view(now), now, is_in_use: true, open: Vec::new(), reports: Vec::new() };
        bench.advance();
        bench
    }

    fn advance(&mut self) {
        for action in self.view.advance(self.now, self.is_in_use) {
            match action {
                Action::Ask(source, ask) => {
                    assert!(!self.asked().contains(&host_of(&source)), "two questions at once");
                    self.open.push((host_of(&source).to_owned(), ask));
                }
                Action::Close(source) => self.open.retain(|(host, _)| host != host_of(&source)),
                Action::Report(report) => self.reports.push(report),
            }
        }
        assert!(self.view.next_deadline() > self.now, "the driver would spin");
    }

    fn pass_ms(&mut self, ms: u64) {
        let end = self.now + Duration::from_millis(ms);
        while self.now < end {
            self.now = self.view.next_deadline().min(end);
            self.advance();
        }
    }

    /// Whether a request may leave at once.
    fn request(&mut self) -> bool {
        self.view.note_request(self.now);
        let is_admitted = !self.view.holds_requests();
        self.advance();
        is_admitted
    }

    fn asked(&self) -> Vec<&str> {
        self.open.iter().map(|(host, _)| host.as_str()).collect()
    }

    fn questions(&self) -> Vec<Question> {
        self.open.iter().map(|(_, ask)| ask.question).collect()
    }

    #[track_caller]
    fn answer(&mut self, host: &str, reply: Reply) {
        self.end_question(host, Event::Answered(reply));
    }

    #[track_caller]
    fn fail(&mut self, host: &str, kind: NodeErrorKind) {
        self.end_question(host, Event::Failed(NodeError::new(&host.into(), kind)));
    }

    #[track_caller]
    fn end_question(&mut self, host: &str, event: Event) {
        let index = self.asked().iter().position(|asked| *asked == host);
        self.open.remove(index.expect("the view has asked this host"));
        self.tell(host, event);
    }

    fn tell(&mut self, host: &str, event: Event) {
        self.view.handle(self.now, &Source::At(at(host)), event);
        self.advance();
    }

    /// The reports since the last call: the host that has the locks, or "error".
    fn take_reports(&mut self) -> Vec<String> {
        let owner = |report| match report {
            Ok(Finding::Primary { primary, .. }) => primary.host().to_owned(),
            Ok(Finding::Slots { map, .. }) => map.nodes()[0].host().to_owned(),
            Err(_) => "error".to_owned(),
        };
        self.reports.drain(..).map(owner).collect()
    }
}

const NOTHING: [&str; 0] = [];

fn at(host: &str) -> HostPort {
    HostPort::new(host, 1).unwrap()
}

fn host_of(source: &Source) -> &str {
    let Source::At(server) = source else { panic!("the tests list all their servers") };
    server.host()
}
