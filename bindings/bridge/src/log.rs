//! Keeps the library's log events until the host takes them.

use std::{
    fmt::{self, Write as _},
    mem,
    sync::{
        Arc, LazyLock, Mutex, Weak,
        atomic::{AtomicU8, Ordering},
    },
};

use tracing::{
    Dispatch, Event, Level, Metadata, Subscriber,
    field::{Field, Visit},
    span,
    subscriber::Interest,
};

use crate::{
    process::{PerProcess, locked},
    service::Service,
    value::Value,
};

/// An event: its level from 10 (debug) to 40 (error), its text, and a record of its fields.
pub type Entry = (u8, String, Value);

/// A buffer of log events, either for one client or for all clients without a log of their own.
#[derive(Debug)]
pub struct Log {
    buffer: PerProcess<Mutex<Buffer>>,
    /// The lowest level to keep. Events below it are not even formatted.
    lowest: AtomicU8,
}

#[derive(Debug, Default)]
struct Buffer {
    entries: Vec<Entry>,
    dropped: u64,
    service: Weak<Service>,
}

impl Log {
    pub fn new(lowest: u8) -> Arc<Self> {
        Arc::new(Self { buffer: PerProcess::new(), lowest: AtomicU8::new(lowest) })
    }

    /// Returns the log of all clients that have no subscriber of their own. It keeps no events
    /// until `set_level` is called.
    pub fn global() -> &'static Arc<Self> {
        static GLOBAL: LazyLock<Arc<Log>> = LazyLock::new(|| {
            let log = Log::new(u8::MAX);
            // Each binding has its own copy of `tracing`, so nothing else can have set a global
            // subscriber.
            _ = tracing::dispatcher::set_global_default(log.subscriber());
            log
        });
        &GLOBAL
    }

    pub fn subscriber(self: &Arc<Self>) -> Dispatch {
        Dispatch::new(Keeper(Arc::clone(self)))
    }

    pub fn set_level(&self, lowest: u8) {
        self.lowest.store(lowest, Ordering::Relaxed);
    }

    /// The service that takes the events in this process.
    pub(crate) fn service(&self) -> Arc<Service> {
        let mut buffer = locked(self.buffer.get());
        let service = buffer.service.upgrade().unwrap_or_else(|| Service::new(None));
        buffer.service = Arc::downgrade(&service);
        // Announce any buffered events. `keep` announces only the first event in the buffer, and
        // the service may not have existed then.
        if !buffer.entries.is_empty() {
            service.announce_work();
        }
        service
    }

    pub fn take(&self) -> Vec<Entry> {
        let mut buffer = locked(self.buffer.get());
        let mut entries = mem::take(&mut buffer.entries);
        let dropped = mem::take(&mut buffer.dropped);
        if dropped > 0 {
            let text = format!("{dropped} events were dropped, since nothing took them");
            let fields = vec![("event", "events were dropped".to_owned().into())];
            entries.push((WARNING, text, Value::Record(fields)));
        }
        entries
    }

    fn keep(&self, entry: Entry) {
        let mut buffer = locked(self.buffer.get());
        if buffer.entries.len() >= MAX_ENTRIES {
            buffer.dropped += 1;
            return;
        }
        buffer.entries.push(entry);
        if buffer.entries.len() == 1
            && let Some(service) = buffer.service.upgrade()
        {
            service.announce_work();
        }
    }
}

fn level_of(metadata: &Metadata<'_>) -> u8 {
    match *metadata.level() {
        Level::ERROR => 40,
        Level::WARN => WARNING,
        Level::INFO => 20,
        _ => 10,
    }
}

/// A `tracing` subscriber that stores events in a `Log`, and ignores spans.
struct Keeper(Arc<Log>);

impl Subscriber for Keeper {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if metadata.is_event() { Interest::sometimes() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && level_of(metadata) >= self.0.lowest.load(Ordering::Relaxed)
    }

    fn event(&self, event: &Event<'_>) {
        let mut text = Text::default();
        event.record(&mut text);
        text.values.push(("event", text.message.clone().into()));
        let level = level_of(event.metadata());
        self.0.keep((level, text.message + &text.fields, Value::Record(text.values)));
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

#[derive(Default)]
struct Text {
    message: String,
    fields: String,
    values: Vec<(&'static str, Value)>,
}

impl Text {
    fn add(&mut self, field: &Field, shown: &dyn fmt::Debug, value: Value) {
        // Writing into a string cannot fail.
        _ = match field.name() {
            "message" => write!(self.message, "{shown:?}"),
            name => {
                self.values.push((name, value));
                write!(self.fields, " {name}={shown:?}")
            }
        };
    }
}

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.add(field, value, format!("{value:?}").into());
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field, &value, value.to_owned().into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add(field, &value, value.into());
    }
}

const WARNING: u8 = 30;

/// The most events that a log buffers. They take a few megabytes, and cover the debug events of a
/// few thousand holds while the host is blocked.
const MAX_ENTRIES: usize = 8_192;

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use super::{Log, MAX_ENTRIES, WARNING};
    use crate::{bell::Bell, service::Service};

    fn warn(log: &Arc<Log>) {
        tracing::dispatcher::with_default(&log.subscriber(), || tracing::warn!("kept"));
    }

    fn wakes_a_new_thread(service: &Service) -> bool {
        let (ring, rings) = mpsc::channel();
        service.assign(Some(Bell::new(move || _ = ring.send(()))));
        rings.try_recv().is_ok()
    }

    #[test]
    fn a_new_thread_is_woken_only_for_events_that_came_before_it() {
        let log = Log::new(WARNING);
        assert!(!wakes_a_new_thread(&log.service()));

        let service = log.service();
        warn(&log);
        assert!(wakes_a_new_thread(&service));

        drop(service);
        assert!(wakes_a_new_thread(&log.service()), "the event is older than this service");
    }

    #[test]
    fn events_that_the_host_does_not_take_are_dropped_and_counted() {
        let log = Log::new(WARNING);
        tracing::dispatcher::with_default(&log.subscriber(), || {
            for _ in 0..MAX_ENTRIES + 3 {
                tracing::warn!("kept");
            }
        });
        let mut texts: Vec<_> = log.take().into_iter().map(|(_, text, _)| text).collect();
        assert_eq!(texts.pop().as_deref(), Some("3 events were dropped, since nothing took them"));
        assert_eq!(texts, vec!["kept"; MAX_ENTRIES]);
        assert!(log.take().is_empty());
    }
}
