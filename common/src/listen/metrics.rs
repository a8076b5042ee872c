//! The metrics of this process: the recorder that counts them, and their text.

use crate::seam::{Clock as _, SystemClock, begin_counting, process_usage, share_of_open_files};
use crate::telemetry::{DURATION_BUCKETS, Exposition, METRICS, Metric, MetricKind, REQUEST_DURATION};
use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};
use std::time::Duration;

/// How often samples of histograms are added up.
const UPKEEP: Duration = Duration::from_secs(5);

/// What this process has counted since it started. Cheap to clone.
#[derive(Clone)]
pub struct ProcessMetrics {
    recorder: PrometheusHandle,
    started_ms: u64,
}

impl std::fmt::Debug for ProcessMetrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProcessMetrics").field("started_ms", &self.started_ms).finish_non_exhaustive()
    }
}

/// Starts recording the process's metrics. Once per process, within a runtime.
pub fn install_metrics() -> Result<ProcessMetrics, String> {
    let recorder = builder().install_recorder().map_err(|error| error.to_string())?;
    describe();
    begin_counting();
    tokio::spawn(keep_up(recorder.clone(), UPKEEP));
    Ok(ProcessMetrics { recorder, started_ms: SystemClock::new().wall_ms() })
}

fn builder() -> PrometheusBuilder {
    let histogram = Matcher::Full(REQUEST_DURATION.to_owned());
    let builder = PrometheusBuilder::new().set_buckets_for_metric(histogram, DURATION_BUCKETS);
    builder.expect("there is a bucket")
}

/// Describes each metric to the recorder of this thread, or of the process.
fn describe() {
    for Metric { name, kind, help, .. } in METRICS {
        match kind {
            MetricKind::Counter => metrics::describe_counter!(*name, *help),
            MetricKind::Gauge => metrics::describe_gauge!(*name, *help),
            MetricKind::Summary | MetricKind::Histogram => metrics::describe_histogram!(*name, *help),
        }
    }
}

impl ProcessMetrics {
    /// All of it in the Prometheus text format, with `more` metrics that are known only now.
    pub fn render(&self, mut more: Exposition) -> String {
        let usage = process_usage();
        more.set("process_start_time_seconds", &[], self.started_ms as f64 / 1000.0);
        more.set("process_cpu_seconds_total", &[], usage.cpu_seconds);
        more.set("process_resident_memory_bytes", &[], usage.resident_bytes as f64);
        more.set("process_open_fds", &[], usage.open_files as f64);
        more.set("process_max_fds", &[], share_of_open_files(1, usize::MAX) as f64);
        self.recorder.render() + &more.render()
    }
}

/// The recorder keeps each sample of a histogram until this aggregates it, or the metrics are read.
async fn keep_up(handle: PrometheusHandle, pause: Duration) {
    loop {
        tokio::time::sleep(pause).await;
        handle.run_upkeep();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Memory is that of the whole process, so the test runs again in one that it shares with no other.
    #[tokio::test]
    async fn samples_do_not_pile_up_while_nobody_reads_them() {
        const ALONE: &str = "CAIRN_TEST_ALONE";
        if std::env::var_os(ALONE).is_some() {
            return record_without_reading().await;
        }
        let mut command = std::process::Command::new(std::env::current_exe().unwrap());
        let output = command.arg("samples_do_not_pile_up").env(ALONE, "1").output().unwrap();
        let told = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success() && told.contains(" 1 passed"), "{told}");
    }

    async fn record_without_reading() {
        let recorder = PrometheusBuilder::new().build_recorder();
        let pause = Duration::from_millis(1);
        tokio::spawn(keep_up(recorder.handle(), pause));
        let histogram = metrics::with_local_recorder(&recorder, || metrics::histogram!("seconds"));
        let mut before = None;
        for _ in 0..50 {
            (0..100_000).for_each(|sample| histogram.record(f64::from(sample)));
            tokio::time::sleep(pause * 10).await;
            before.get_or_insert_with(|| process_usage().resident_bytes);
        }
        let grown = process_usage().resident_bytes.saturating_sub(before.unwrap());
        assert!(grown < 20 << 20, "{grown} bytes for 4,900,000 samples of 8 bytes");
    }

    #[test]
    fn each_metric_has_its_help_and_durations_of_processes_can_be_added_up() {
        let recorder = builder().build_recorder();
        metrics::with_local_recorder(&recorder, || {
            describe();
            metrics::counter!("cairn_chunks_put_total").increment(1);
            metrics::histogram!("cairn_gateway_request_seconds").record(0.003);
            metrics::histogram!(REQUEST_DURATION, "class" => "read").record(0.003);
        });
        let process = ProcessMetrics { recorder: recorder.handle(), started_ms: 1500 };
        let text = process.render(Exposition::default());
        for line in [
            "# HELP cairn_chunks_put_total Chunks stored",
            "# TYPE cairn_gateway_request_seconds summary",
            "# TYPE cairn_gateway_request_duration_seconds histogram",
            "cairn_gateway_request_duration_seconds_bucket{class=\"read\",le=\"0.0025\"} 0",
            "cairn_gateway_request_duration_seconds_bucket{class=\"read\",le=\"0.005\"} 1",
            "process_start_time_seconds 1.5",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is not in {text}");
        }
        let named = |start: &str| text.lines().filter(|line| line.starts_with(start)).count();
        assert_eq!(named("# HELP"), named("# TYPE"));
    }
}
