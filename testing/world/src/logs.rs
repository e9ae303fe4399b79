//! Collects what the library logs, for the story and for scenarios that check it.

use std::{collections::BTreeMap, fmt, sync::Once, time::Duration};

use tracing::{
    Event, Level, Metadata, Subscriber,
    field::{Field, Visit},
    span,
};

/// An event that a client has logged.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Logged {
    /// The name of the client.
    pub client: String,
    /// When it was logged, by [`World::now`](crate::World::now).
    pub at: Duration,
    /// How serious it is.
    pub level: Level,
    /// Its message.
    pub message: String,
    /// Its other fields, by name.
    pub fields: BTreeMap<&'static str, String>,
}

impl Logged {
    pub(crate) fn of(client: String, at: Duration, event: &Event<'_>) -> Self {
        let level = *event.metadata().level();
        let mut logged =
            Self { client, at, level, message: String::new(), fields: BTreeMap::new() };
        event.record(&mut logged);
        logged
    }
}

impl fmt::Display for Logged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} logs {}: {}", self.client, self.level, self.message)?;
        self.fields.iter().try_for_each(|(name, value)| write!(f, " {name}={value}"))
    }
}

impl Visit for Logged {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "message" {
            value.clone_into(&mut self.message);
        } else {
            self.fields.insert(field.name(), value.to_owned());
        }
    }
}

/// Sends the events of all threads to `record`.
///
/// The subscriber is global, since `tracing` remembers for all threads whether anybody wants the
/// events of a line of code.
pub(crate) fn collect(record: fn(&Event<'_>)) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        tracing::subscriber::set_global_default(Forward(record)).expect("no other subscriber");
    });
}

struct Forward(fn(&Event<'_>));

impl Subscriber for Forward {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event()
    }

    fn event(&self, event: &Event<'_>) {
        self.0(event);
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}
