use tenure::job::{Calendar, Period, PeriodRun};

async fn report_nightly(
    client: &tenure::Client,
    stopping: impl Future,
    send_report: impl AsyncFn(&PeriodRun) -> bool,
) -> Result<(), Box<dyn std::error::Error>> {
    let hour = std::time::Duration::from_secs(3600);
    let lock = client.lock("nightly-report").max_hold(hour).class("job");
    let period = Period::cron(Calendar::new("0 3 * * *", "UTC")?).retries(1);
    let mut runs = lock.scheduled_runs(&period)?;
    tokio::pin!(stopping);
    while let Some(next) = tokio::select! {
        biased;
        _ = &mut stopping => None,
        next = runs.next() => next,
    } {
        let Ok(run) = next.inspect_err(|error| eprintln!("{error}")) else {
            continue;
        };
        let recorded = if send_report(&run).await {
            run.succeed().await
        } else {
            run.fail(None).await
        };
        recorded.unwrap_or_else(|error| eprintln!("{error}"));
    }
    Ok(())
}
