//! Metrics in the Prometheus text format.

use super::Metric;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Values of metrics, each kept once, which become a text.
#[derive(Clone, Debug, Default)]
pub struct Exposition {
    /// Name of the metric, then its labels as they are written.
    metrics: BTreeMap<&'static str, BTreeMap<String, f64>>,
}

impl Exposition {
    /// Sets the value of a metric of the table, with labels that are names and any text.
    pub fn set(&mut self, name: &'static str, labels: &[(&str, &str)], value: f64) {
        let mut written = String::new();
        for (label, text) in labels {
            let text = text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            let _ = write!(written, "{}{label}=\"{text}\"", if written.is_empty() { '{' } else { ',' });
        }
        if !written.is_empty() {
            written.push('}');
        }
        self.metrics.entry(name).or_default().insert(written, value);
    }

    /// The text, each metric after its description.
    pub fn render(&self) -> String {
        let mut text = String::new();
        for (name, samples) in &self.metrics {
            if let Some(Metric { kind, help, .. }) = Metric::find(name) {
                let _ = write!(text, "# HELP {name} {help}\n# TYPE {name} {kind}\n");
            }
            for (labels, value) in samples {
                let _ = writeln!(text, "{name}{labels} {value}");
            }
            text.push('\n');
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_stands_once_behind_its_help_and_labels_hold_any_text() {
        let mut metrics = Exposition::default();
        metrics.set("cairn_node_up", &[("node", "a\"b\\c\nd")], 0.0);
        metrics.set("cairn_node_up", &[("node", "b")], 0.0);
        metrics.set("cairn_node_up", &[("node", "b")], 1.0);
        metrics.set("cairn_cluster_alarms", &[], 12_345_678_901.0);
        let text = metrics.render();
        let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with("# HELP")).collect();
        let wanted = [
            "# TYPE cairn_cluster_alarms gauge",
            "cairn_cluster_alarms 12345678901",
            "",
            "# TYPE cairn_node_up gauge",
            "cairn_node_up{node=\"a\\\"b\\\\c\\nd\"} 0",
            "cairn_node_up{node=\"b\"} 1",
            "",
        ];
        assert_eq!(lines, wanted);
        assert_eq!(text.matches("# HELP").count(), 2);
    }
}
