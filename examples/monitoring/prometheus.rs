//! Exports tenure's metrics to Prometheus. It needs tenure's feature `metrics`, and the crate
//! metrics-exporter-prometheus.

use metrics_exporter_prometheus::{Matcher, PrometheusBuilder};

/// The same in all languages, so that their histograms can be added.
const BUCKETS: [f64; 15] =
    [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 300.0];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let exporter = PrometheusBuilder::new()
        .set_buckets_for_metric(Matcher::Prefix("tenure_".into()), &BUCKETS)?
        .install_recorder()?;

    let client = tenure::blocking::Client::connect("memory://")?;
    client.lock("order:7").class("orders").acquire()?.release()?;

    // A service answers each request for /metrics with this text.
    print!("{}", exporter.render());
    Ok(())
}
