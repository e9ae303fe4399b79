//! Sums up the library's metrics until the host takes them.
//!
//! No measurement is dropped, however long the host waits to take them. Memory is still bounded,
//! since a histogram merges times that agree in two significant digits.

use std::{
    collections::{BTreeMap, HashMap},
    mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use metrics::{
    Counter, CounterFn, Gauge, Histogram, HistogramFn, Key, KeyName, Metadata, Recorder,
    SharedString, Unit,
};
pub use tenure::set_metrics_enabled as set_enabled;

use crate::{
    bell::Bell,
    process::{PerProcess, locked},
};

/// A metric's name, its labels, and its values as pairs of a value and how often to report it. A
/// counter has one pair: its increase, and 1. A histogram's values are times in seconds.
pub type Entry = (String, Vec<(String, String)>, Vec<(f64, u64)>);

/// The metrics of this process. A forked child begins with an empty table, so it does not repeat
/// its parent's counts.
static TABLE: PerProcess<Mutex<Table>> = PerProcess::new();

/// Whether the bell has rung since the last [`take`].
static IS_ANNOUNCED: AtomicBool = AtomicBool::new(false);

#[derive(Debug, Default)]
struct Table {
    series: HashMap<Key, Arc<Series>>,
    bell: Option<Arc<Bell>>,
}

/// Installs the global metrics recorder. Nothing is counted until [`set_enabled`] turns counting
/// on.
pub fn start() {
    set_enabled(false);
    // This fails only if the module is imported a second time, since each binding has its own copy
    // of `metrics`. The recorder is then installed already.
    _ = metrics::set_global_recorder(Keeper);
}

/// Creates this process's metrics table before an engine starts. If the engine's thread created it,
/// the host could fork while the table is half initialized.
pub(crate) fn prepare() {
    TABLE.get();
}

/// Sets the bell that tells the host of new metrics. It rings at the first measurement after each
/// [`take`]. It also rings at once if this process has recorded any metric.
pub fn announce_to(bell: Arc<Bell>) {
    let mut table = locked(TABLE.get());
    // Reset the flag, since a forked child inherits it from its parent, but starts with an empty
    // table.
    IS_ANNOUNCED.store(false, Ordering::SeqCst);
    if !table.series.is_empty() {
        bell.ring(None);
    }
    table.bell = Some(bell);
}

fn announce() {
    if !IS_ANNOUNCED.swap(true, Ordering::SeqCst)
        && let Some(bell) = &locked(TABLE.get()).bell
    {
        bell.ring(None);
    }
}

/// Removes and returns all that was counted since the last call.
pub fn take() -> Vec<Entry> {
    IS_ANNOUNCED.store(false, Ordering::SeqCst);
    // Copy the table, so that its mutex does not block the engine while the values are collected.
    let table: Vec<_> = locked(TABLE.get()).series.clone().into_iter().collect();
    let entries = table.iter().filter_map(|(key, series)| {
        let values = series.take();
        let labels = key.labels().map(|label| (label.key().to_owned(), label.value().to_owned()));
        (!values.is_empty()).then(|| (key.name().to_owned(), labels.collect(), values))
    });
    entries.collect()
}

/// One metric with one set of labels.
#[derive(Debug, Default)]
struct Series {
    /// A counter's increase since the last `take`; `None` if nothing was counted. An increase of
    /// zero makes the host create the series.
    increase: Mutex<Option<u64>>,
    /// A histogram's observations, grouped by their time in nanoseconds, [`rounded_up`].
    times: Mutex<BTreeMap<u128, Times>>,
}

#[derive(Debug, Default)]
struct Times {
    count: u64,
    sum: Duration,
}

impl Series {
    fn of(key: &Key) -> Arc<Self> {
        let mut table = locked(TABLE.get());
        if let Some(series) = table.series.get(key) {
            return Arc::clone(series);
        }
        Arc::clone(table.series.entry(key.clone()).or_default())
    }

    /// Removes and returns the values, each with its number of repetitions. Similar times are
    /// replaced by their mean, which preserves their count and their sum.
    fn take(&self) -> Vec<(f64, u64)> {
        if let Some(increase) = locked(&self.increase).take() {
            return vec![(increase as f64, 1)];
        }
        let times = mem::take(&mut *locked(&self.times));
        let mean = |Times { count, sum }| (sum.as_secs_f64() / count as f64, count);
        times.into_values().map(mean).collect()
    }
}

impl CounterFn for Series {
    fn increment(&self, value: u64) {
        *locked(&self.increase).get_or_insert(0) += value;
        announce();
    }

    /// Does nothing, since the library only increments counters.
    fn absolute(&self, _: u64) {}
}

impl HistogramFn for Series {
    fn record(&self, seconds: f64) {
        let time = Duration::try_from_secs_f64(seconds).unwrap_or_default();
        let mut all = locked(&self.times);
        let similar = all.entry(rounded_up(time.as_nanos())).or_default();
        similar.count += 1;
        similar.sum = similar.sum.saturating_add(time);
        drop(all);
        announce();
    }
}

/// Rounds up to two significant digits. So times that are rounded to the same value lie on the same
/// side of a histogram bucket's bound, such as 0.025 s.
fn rounded_up(nanos: u128) -> u128 {
    let digits = nanos.checked_ilog10().unwrap_or_default();
    nanos.next_multiple_of(10_u128.pow(digits.saturating_sub(1)))
}

/// The metrics recorder, which stores counters and histograms in `TABLE`. The library has no gauges
/// and no descriptions.
struct Keeper;

impl Recorder for Keeper {
    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        Counter::from_arc(Series::of(key))
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::from_arc(Series::of(key))
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
}
