//! The metrics of all threads.

use std::sync::Mutex;

use napi_derive::napi;
use tenure_bridge::{locked, metrics};

use crate::host::prepare_process;

#[napi(object, object_from_js = false)]
pub struct Metric {
    pub name: String,
    pub labels: Vec<Vec<String>>,
    pub values: Vec<Vec<f64>>,
}

/// The number of JavaScript threads that have a metrics hook.
static HOOKS: Mutex<usize> = Mutex::new(0);

/// Records that a thread has set or removed its metrics hook. Metrics are counted while any thread
/// has a hook.
#[napi]
pub fn set_metrics_enabled(is_enabled: bool) {
    prepare_process();
    let mut hooks = locked(&HOOKS);
    *hooks = if is_enabled { *hooks + 1 } else { hooks.saturating_sub(1) };
    metrics::set_enabled(*hooks > 0);
}

#[napi]
pub fn take_metrics() -> Vec<Metric> {
    let metric = |(name, labels, values): metrics::Entry| Metric {
        name,
        labels: labels.into_iter().map(|(name, value)| vec![name, value]).collect(),
        values: values.into_iter().map(|(value, times)| vec![value, times as f64]).collect(),
    };
    metrics::take().into_iter().map(metric).collect()
}
