//! The forms of replies and messages in the random sequences, and proof that each occurs often.

use std::collections::BTreeMap;

use tenure_core::{
    Closure, Confirmation, Eligibility, FenceFault, Held, Holder, Inspection, MarkerCause, Next,
    Notification, Op, PollAnswer, Release, Released, RenewalAnswer, Reply, TtlLeft,
};
use tenure_testkit::ServerKind;

use crate::node::Calls;

/// How often each form of reply and of message occurred.
#[derive(Debug, Default)]
pub(crate) struct Forms(BTreeMap<String, usize>);

impl Forms {
    /// Counts a reply and its messages.
    pub(crate) fn count(&mut self, op: &Op, reply: &Reply, notifications: &[Notification]) {
        for notification in notifications {
            self.add(match notification {
                Notification::Grant { .. } => "woken: granted",
                Notification::SuccessorWatch { .. } => "woken: becomes the successor watch",
                Notification::Free { .. } => "woken: it is free",
            });
        }
        match reply {
            Reply::Voted { reply, last_fencing_token, .. } => {
                self.add(if last_fencing_token.is_some() { "voted" } else { "voted: no number" });
                self.count(op, reply, &[]);
            }
            Reply::Confirmed { answer, .. } => self.add(match answer {
                Confirmation::Ours(_) => "confirmed",
                Confirmation::Gone => "not confirmed: gone",
                Confirmation::Other(_) => "not confirmed: another's",
                // This form is rare here. The tables cover it.
                Confirmation::Faulty(_) => "not confirmed: fault",
            }),
            Reply::Clock { .. } => self.add("clock"),
            Reply::Checked { eligibility, reply } => {
                self.add(match eligibility {
                    Eligibility::Eligible => "eligible",
                    Eligibility::Opened => "opened by hand",
                    Eligibility::Closed(Closure::Forgetful(MarkerCause::New, _)) => "closed: new",
                    Eligibility::Closed(Closure::Forgetful(..)) => "closed: changed",
                    Eligibility::Closed(_) => "closed: unusable",
                });
                self.count(op.unchecked(), reply, &[]);
            }
            Reply::Granted(_) => self.add("granted"),
            Reply::Shared { slots, .. } => self.add(match slots[..] {
                [0] => "shared: the first slot",
                [_] => "shared: a later slot",
                _ => "shared: several slots",
            }),
            Reply::Held(held) => self.held(held),
            Reply::Queued { held, position, spread, .. } => {
                self.held(held);
                if spread.is_some() {
                    self.add("queued: overloaded");
                }
                self.add(if *position == 0 { "queued: the first" } else { "queued: behind" });
            }
            Reply::Cancelled => self.add("cancelled"),
            Reply::More => self.add(match op {
                Op::Acquire { waiter_info: None, .. } => "more, to one that does not wait",
                _ => "more",
            }),
            Reply::Free => self.add("not resumed: free"),
            Reply::Faulty(fault) => self.add(match fault {
                FenceFault::Type => "fault: type",
                FenceFault::Value => "fault: value",
                FenceFault::Queue => "fault: queue",
                _ => "fault: exhausted",
            }),
            Reply::Renewed(answers) => answers.iter().for_each(|answer| {
                self.add(match answer {
                    RenewalAnswer::Renewed => "renewed",
                    RenewalAnswer::Gone => "gone",
                    RenewalAnswer::Other(_) => "not renewed: another's",
                    RenewalAnswer::Refused(_) => "refused",
                });
            }),
            Reply::Polled(answers) => answers.iter().for_each(|answer| match answer {
                PollAnswer::Go => self.add("looked: go"),
                PollAnswer::Waits { held, position } => {
                    self.held(held);
                    let waits = ["looked: waits, the first", "looked: waits behind"];
                    self.add(waits[usize::from(*position > 0)]);
                }
            }),
            // Records and receipts have keys and tests of their own.
            Reply::Record(_) | Reply::Recorded(_) | Reply::Touched { .. } => {}
            Reply::Released(Released { release, next }) => self.add(released(release, *next)),
            Reply::Inspected(Inspection {
                held,
                last_number: last_fencing_token,
                waiters,
                shares,
                ..
            }) => {
                if shares.as_ref().is_some_and(|shares| shares.count > 1) {
                    self.add("inspected: shares");
                }
                self.add(match (held, last_fencing_token) {
                    (None, _) => "inspected: free",
                    (_, None) => "inspected: no number",
                    _ => "inspected",
                });
                if !waiters.is_empty() {
                    self.add("inspected: waiters");
                }
            }
        }
    }

    fn held(&mut self, Held { holder, ttl_left, .. }: &Held) {
        self.add(match holder {
            Holder::Tenure(_) => "held",
            Holder::ForeignType(_) => "held by a type",
            _ => "held by another library",
        });
        if *ttl_left == TtlLeft::Never {
            self.add("held for ever");
        }
    }

    pub(crate) fn add(&mut self, form: &str) {
        *self.0.entry(form.to_owned()).or_default() += 1;
    }

    /// Counts a batch that was granted as a whole, from the commands of its script.
    pub(crate) fn count_batch(&mut self, calls: &Calls) {
        if calls.of("set") > 0 && calls.of("getrange") == 0 {
            // A batch that takes its locks one by one reads each with GETRANGE.
            self.add(FREE_BATCH);
        }
    }

    /// Proof that the sequences reach the important states: every form occurred, and occurred
    /// often.
    pub(crate) fn assert_often(&self, forms: &[&str], kind: ServerKind) {
        for form in forms {
            let seen = self.0.get(*form).copied().unwrap_or_default();
            assert!(seen > 20, "{kind}: only {seen} times {form:?}: {self:#?}");
        }
    }
}

fn released(release: &Release, next: Next) -> &'static str {
    match (release, next) {
        (Release::Released(_), Next::Nobody) => "released: nobody waits",
        (Release::Released(_), Next::Waiter) => "released: handed over",
        (Release::Released(_), Next::Others) => "released: others",
        (Release::Released(_), Next::More) => "released: more",
        (Release::Free, Next::Nobody) => "already free: nobody waits",
        (Release::Free, Next::Waiter) => "already free: handed over",
        (Release::Free, Next::Others) => "already free: others",
        (Release::Free, Next::More) => "already free: more",
        (Release::Other(_), _) => "not released: another's",
        (Release::AlreadyReleased, Next::Nobody) => "already released: nobody waits",
        // This form is rare here. The tables cover it.
        (Release::AlreadyReleased, Next::Waiter) => "already released: handed over",
        (Release::AlreadyReleased, Next::Others) => "already released: others",
        (Release::AlreadyReleased, Next::More) => "already released: more",
    }
}

pub(crate) const FREE_BATCH: &str = "a batch of free locks";

/// The forms that the sequences with reports of timeouts must reach.
pub(crate) const FORMS_OF_OVERLOAD: [&str; 4] = [
    "queued: overloaded",
    "released: handed over",
    "not released: another's",
    "inspected: waiters",
];

/// The forms that the sequences with shares must reach.
pub(crate) const FORMS_OF_SHARES: [&str; 16] = [
    "shared: the first slot",
    "shared: a later slot",
    "shared: several slots",
    "woken: granted",
    "woken: becomes the successor watch",
    "held",
    "queued: the first",
    "queued: behind",
    "cancelled",
    "more",
    "renewed",
    "gone",
    "not resumed: free",
    "released: nobody waits",
    "released: handed over",
    "inspected: shares",
];

/// All forms of replies in the sequences without shares.
pub(crate) const FORMS: [&str; 49] = [
    "eligible",
    "opened by hand",
    "closed: new",
    "closed: changed",
    "closed: unusable",
    "woken: granted",
    "woken: becomes the successor watch",
    "woken: it is free",
    "voted",
    "voted: no number",
    "confirmed",
    "not confirmed: gone",
    "not confirmed: another's",
    "clock",
    "granted",
    "held",
    "held by a type",
    "held by another library",
    "held for ever",
    "queued: the first",
    "queued: behind",
    "cancelled",
    "more",
    "more, to one that does not wait",
    "not resumed: free",
    "fault: type",
    "fault: value",
    "fault: exhausted",
    "fault: queue",
    "renewed",
    "gone",
    "not renewed: another's",
    "released: nobody waits",
    "released: handed over",
    "released: others",
    "released: more",
    "already free: nobody waits",
    "already free: handed over",
    "already free: others",
    "already free: more",
    "not released: another's",
    "already released: nobody waits",
    "inspected: free",
    "inspected: no number",
    "inspected",
    "inspected: waiters",
    "looked: go",
    "looked: waits, the first",
    "looked: waits behind",
];
