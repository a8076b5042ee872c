//! What an import comes to: what it would move, and whether both sides are the same at its end.

use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::s3_client::{S3Failure, S3FailureAt as _};
use crate::units::{printable, size};
use cairn_common::import::ImportReport;
use cairn_common::seam::{Clock as _, OsRandom, Random as _, SystemClock};
use cairn_import::{Importer, StoredVersion};
use futures::{StreamExt as _, TryStreamExt as _};
use serde::Serialize;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

/// Where a failure of either listing is.
pub(super) const COMPARING: &str = "comparing both stores";
/// How long a dry run reads from the old store, to see how fast it is.
const MEASURED: Duration = Duration::from_secs(5);
/// Versions that it reads at most: enough small ones that making connections does not count.
const MEASURED_MAX: usize = 4096;

/// Both sides of an import.
#[derive(Debug, Serialize)]
pub(super) struct ImportRecord {
    source: String,
    target: String,
    #[serde(flatten)]
    report: ImportReport,
    /// Of a dry run: about how long listing and reading take, in seconds. It writes nothing, so it cannot measure that.
    seconds: Option<u64>,
}

impl OutputRecord for ImportRecord {
    const KIND: &'static str = "import_report";
    const COLUMNS: &'static str =
        "FROM, TO, THE SAME, MISSING HERE, READING TAKES, NEWER HERE, ONLY HERE, READ IN FULL, STATE";

    fn cells(&self, exact: bool) -> Vec<String> {
        let report = &self.report;
        let objects = |count: u64, bytes| format!("{count}, {}", size(bytes, exact));
        let state = match (report.read_different, report.missing, report.versions_left_out) {
            (0, 0, 0) => "complete".to_owned(),
            (0, 0, left) => format!("complete, but for {left} noncurrent versions of keys that had later ones here"),
            (0, 1, _) if self.seconds.is_some() => "1 object to copy".to_owned(),
            (0, missing, _) if self.seconds.is_some() => format!("{missing} objects to copy"),
            (0, ..) => "not complete: repeat it".to_owned(),
            (different, ..) => format!("{different} objects have other bytes here"),
        };
        vec![
            self.source.clone(),
            self.target.clone(),
            objects(report.same, report.same_bytes),
            objects(report.missing, report.missing_bytes),
            self.seconds.map_or_else(|| "-".to_owned(), duration),
            report.newer_here.to_string(),
            report.only_here.to_string(),
            report.read.to_string(),
            state,
        ]
    }
}

impl ImportRecord {
    pub(super) fn new(source: impl Display, target: impl Display, report: ImportReport) -> ImportRecord {
        ImportRecord { source: source.to_string(), target: target.to_string(), report, seconds: None }
    }

    /// Prints it below the settings.
    pub(super) fn print(&self, session: &CommandContext) -> Result<(), Failure> {
        session.out.flush()?;
        session.out.facts(self)
    }
}

/// Something that did not come along with a bucket or an object.
#[derive(Serialize)]
struct RemarkRecord<'a> {
    path: &'a str,
    remark: &'a str,
}

impl OutputRecord for RemarkRecord<'_> {
    const KIND: &'static str = "import_remark";
    const COLUMNS: &'static str = "PATH, REMARK";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![printable(self.path), printable(self.remark)]
    }
}

/// Says what did not come along, to people and to scripts. It is no failure.
pub(super) fn remark(session: &CommandContext, path: &str, remark: &str) -> Result<(), Failure> {
    session.out.note(&format!("{path}: {remark}"));
    session.out.action(&RemarkRecord { path, remark }, false)
}

/// For display: `3 h`, `12 min`.
pub(super) fn duration(seconds: u64) -> String {
    match seconds {
        0..=90 => format!("{seconds} s"),
        91..=5400 => format!("{} min", seconds.div_ceil(60)),
        5401..=172_800 => format!("{} h", seconds.div_ceil(3600)),
        _ => format!("{} days", seconds.div_ceil(86_400)),
    }
}

/// What an import would move, and how long it takes to read that. `exists`: whether the bucket here does.
pub(super) async fn expected(
    session: &CommandContext,
    importer: &Importer,
    exists: bool,
) -> Result<ImportRecord, Failure> {
    let listing = SystemClock::new();
    let mut comparison = if exists { importer.compare() } else { importer.compare().without_target() };
    let (mut report, mut sample, mut versions) = (ImportReport::default(), Vec::new(), 0);
    while let Some(difference) = comparison.next().await.map_err(|failure| failure.at(COMPARING))? {
        difference.count(&mut report);
        for version in difference.missing.into_iter().filter(|version| !version.is_marker) {
            // Each of those seen so far is in the sample with the same chance, and at any place in it.
            versions += 1;
            sample.push((difference.key.clone(), version));
            let last = sample.len() - 1;
            sample.swap(last.min((OsRandom.number() % versions) as usize), last);
            sample.truncate(MEASURED_MAX);
        }
    }
    // Both sides are listed for the copy, and again for the report.
    let (listings, clock) = (listing.monotonic() * 2, SystemClock::new());
    let (source, clock) = (&*importer.source, &clock);
    let read = |(key, version): (String, StoredVersion)| async move {
        let (bytes, remarks) = match read(importer, &key, &version, clock).await {
            Ok((bytes, left_out)) => (Some(bytes), left_out),
            Err(failure) => (None, BTreeSet::from([format!("it will not come along: {failure}")])),
        };
        remarks.iter().try_for_each(|text| remark(session, &format!("{source}/{key}"), text)).map(|()| bytes)
    };
    let in_time = futures::stream::iter(sample).take_while(|_| std::future::ready(clock.monotonic() < MEASURED));
    let read: Vec<Option<u64>> = in_time.map(read).buffer_unordered(session.jobs.count()).try_collect().await?;
    // Every request costs as much as some bytes do.
    let weight = |bytes: u64, requests: u64| bytes as f64 + requests as f64 * 100_000.0;
    let measured = weight(read.iter().flatten().sum(), read.len().max(1) as u64);
    let reading = clock.monotonic().as_secs_f64() * weight(report.missing_bytes, versions) / measured;
    let least = session.pace.bytes_per_second().map_or(0, |limit| report.missing_bytes / limit);
    let seconds = Some(least.max((listings.as_secs_f64() + reading).ceil() as u64));
    Ok(ImportRecord { seconds, ..ImportRecord::new(source, &importer.target, report) })
}

/// Reads a version until its end, or that of the measurement; returns how many bytes that were, and what a copy would leave out.
async fn read(
    importer: &Importer,
    key: &str,
    version: &StoredVersion,
    clock: &SystemClock,
) -> Result<(u64, BTreeSet<String>), S3Failure> {
    let ((mut body, left_out), mut bytes) = (importer.read(key, version).await?, 0);
    while clock.monotonic() < MEASURED
        && let Some(piece) = body.try_next().await?
    {
        bytes += piece.len() as u64;
    }
    Ok((bytes, left_out))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_is_complete_when_nothing_is_missing_and_bytes_agree() {
        let state = |report| ImportRecord::new("", "", report).cells(false).pop().unwrap();
        assert_eq!(state(ImportReport { same: 1, newer_here: 1, ..ImportReport::default() }), "complete");
        assert_eq!(state(ImportReport { missing: 1, ..ImportReport::default() }), "not complete: repeat it");
        assert!(state(ImportReport { read_different: 2, ..ImportReport::default() }).contains("other bytes"));
    }

    #[test]
    fn durations_are_for_people() {
        assert_eq!([60, 3000, 20_000, 400_000].map(duration), ["60 s", "50 min", "6 h", "5 days"]);
    }
}
