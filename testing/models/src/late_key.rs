//! The release of a lease on a quorum, by a client whose requests take different connections. The
//! rule is that of `claim.go` and `release.go` in `go/internal/quorum`. It treats each server on its
//! own, so the model has one.
//!
//! The client asks for the key any number of times: first for a vote, then for repairs. It may
//! resend a request or stop waiting, and the earlier copy then arrives at any time, or never. A
//! script may fail after it has set the key. The key may vanish, and a rival may take its place. Once
//! the release has run, or was found needless, the server must never have the key.
//!
//! Renewals, confirmations and further copies of the release set no key, so they are left out. Not
//! modelled either are the end of a tombstone, and a client that gives its release up.

use crate::{
    Kind, Limits, Report, Violation, print::print_fields, search::search_world, world::World,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The rule of the Go client: the release follows the request that is under way, wherever the
    /// key may exist, with a tombstone if a copy may still arrive. The others differ in one point.
    InTurn,
    WithoutWaiting,
    NoTombstoneAfterTimeout,
    NoTombstoneAfterResend,
    OnlyWhereGranted,
    /// An error reply is taken to show that the script has set no key.
    NotWhereFailed,
    /// An answered request is taken to settle the earlier ones too.
    ByLastRequest,
    /// A late answer to a renewal may still start a repair.
    RepairsAfterRelease,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Key {
    #[default]
    Missing,
    Ours,
    Rivals,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Answer {
    Granted,
    Taken,
    Failed,
}

#[derive(Clone, Copy, Debug, Default, Hash)]
struct Request {
    was_resent: bool,
    /// `None` until the latest copy arrives.
    answer: Option<Answer>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Release {
    #[default]
    NotBegun,
    Waiting,
    Sent {
        with_tombstone: bool,
    },
    Over,
}

#[derive(Clone, Copy, Debug, Default, Hash)]
struct State {
    key: Key,
    has_tombstone: bool,
    /// Copies on their way whose answers nobody will read.
    strays: u8,
    request: Option<Request>,
    may_exist: bool,
    may_arrive: bool,
    release: Release,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Ask,
    Resend,
    TimeOut,
    RequestArrives { fails: bool },
    StrayArrives,
    AnswerArrives(Answer),
    Release,
    ReleaseArrives { with_tombstone: bool },
    LoseKey,
    RivalTakes,
}

/// One can arrive before the release, and one after it. Further copies are lost.
const MAX_STRAYS: u8 = 2;

impl State {
    fn set_key(&mut self) -> Answer {
        if self.has_tombstone {
            return Answer::Failed;
        }
        if self.key == Key::Rivals {
            return Answer::Taken;
        }
        self.key = Key::Ours;
        Answer::Granted
    }

    fn take_request(&mut self) -> Request {
        let request = self.request.take().expect("a request");
        if request.answer.is_none() {
            self.strays = MAX_STRAYS.min(self.strays + 1);
        }
        request
    }
}

impl Rule {
    /// A timeout has no answer.
    fn end_request(self, state: &mut State, answer: Option<Answer>) {
        let request = state.take_request();
        if self == Self::ByLastRequest {
            state.may_arrive = false;
        }
        state.may_arrive |= answer.is_none() && self != Self::NoTombstoneAfterTimeout;
        state.may_arrive |= request.was_resent && self != Self::NoTombstoneAfterResend;
        state.may_exist |= match self {
            Self::OnlyWhereGranted => answer == Some(Answer::Granted),
            Self::NotWhereFailed => state.may_arrive || answer == Some(Answer::Granted),
            _ => state.may_arrive || answer != Some(Answer::Taken),
        };
    }

    fn send_release(self, state: &mut State) {
        let is_busy = state.request.is_some();
        if is_busy && self != Self::WithoutWaiting {
            return;
        }
        state.release = if state.may_exist || is_busy {
            Release::Sent { with_tombstone: state.may_arrive }
        } else {
            Release::Over
        };
    }
}

impl World for Rule {
    type State = State;
    type Step = Step;

    fn first(&self) -> State {
        State::default()
    }

    fn steps(&self, state: &State, steps: &mut Vec<Step>) {
        steps.clear();
        steps.push(if state.key == Key::Missing { Step::RivalTakes } else { Step::LoseKey });
        if let Some(request) = state.request {
            steps.extend([Step::Resend, Step::TimeOut]);
            match request.answer {
                Some(answer) => steps.push(Step::AnswerArrives(answer)),
                None => steps.extend([false, true].map(|fails| Step::RequestArrives { fails })),
            }
        } else if state.release == Release::NotBegun || *self == Self::RepairsAfterRelease {
            steps.push(Step::Ask);
        }
        if state.strays > 0 {
            steps.push(Step::StrayArrives);
        }
        match state.release {
            Release::NotBegun => steps.push(Step::Release),
            Release::Sent { with_tombstone } => steps.push(Step::ReleaseArrives { with_tombstone }),
            Release::Waiting | Release::Over => {}
        }
    }

    fn take(&self, state: &mut State, step: Step) -> Result<(), Violation> {
        match step {
            Step::Ask => state.request = Some(Request::default()),
            Step::Resend => {
                state.take_request();
                state.request = Some(Request { was_resent: true, answer: None });
            }
            Step::TimeOut => self.end_request(state, None),
            Step::RequestArrives { fails } => {
                let answer = state.set_key();
                let request = state.request.as_mut().expect("a request");
                request.answer = Some(if fails { Answer::Failed } else { answer });
            }
            Step::StrayArrives => {
                state.strays -= 1;
                state.set_key();
            }
            Step::AnswerArrives(answer) => self.end_request(state, Some(answer)),
            Step::Release => state.release = Release::Waiting,
            Step::ReleaseArrives { with_tombstone } => {
                state.release = Release::Over;
                state.has_tombstone = with_tombstone;
                if state.key == Key::Ours {
                    state.key = Key::Missing;
                }
            }
            Step::LoseKey => state.key = Key::Missing,
            Step::RivalTakes => state.key = Key::Rivals,
        }
        if state.release == Release::Waiting {
            self.send_release(state);
        }
        if state.release == Release::Over && state.key == Key::Ours {
            return Err(Violation::new(Kind::LateHolder, "a key outlived its release".to_owned()));
        }
        Ok(())
    }

    fn in_words(_before: &State, step: Step, after: &State) -> String {
        format!("{step:?}  [{after:?}]")
    }
}

fn search(rule: Rule) -> Report {
    search_world(&rule, Limits { liveness_every: 0, ..Limits::default() }, print_fields)
}

#[test]
fn no_repair_or_late_grant_outlives_the_release() {
    search(Rule::InTurn).assert_sound_in_all_states(&[
        "Ask",
        "Resend",
        "TimeOut",
        "RequestArrives",
        "StrayArrives",
        "AnswerArrives",
        "Release",
        "ReleaseArrives",
        "LoseKey",
        "RivalTakes",
    ]);
}

#[test]
fn simpler_ways_to_release_leave_a_key() {
    for rule in [
        Rule::WithoutWaiting,
        Rule::NoTombstoneAfterTimeout,
        Rule::NoTombstoneAfterResend,
        Rule::OnlyWhereGranted,
        Rule::NotWhereFailed,
        Rule::ByLastRequest,
        Rule::RepairsAfterRelease,
    ] {
        let report = search(rule);
        assert!(report.found.is_some(), "{rule:?}: {report}");
    }
}
