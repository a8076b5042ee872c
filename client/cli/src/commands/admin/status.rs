//! `admin status`: cluster totals, its nodes and their disks.

use super::overview;
use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::{moment, printable, size};
use cairn_admin::Operation as _;
use cairn_admin::cluster::{ClusterRecord, GetCluster, KeptRecord};
use cairn_common::wire::feature_level;
use serde::Serialize;

impl OutputRecord for ClusterRecord {
    const KIND: &'static str = "cluster";
    const COLUMNS: &'static str = "\
        HEALTH, CLUSTER, >COPIES, >EPOCH, >BUCKETS, >FILES, >SIZE, >PENDING, >RELEASING, >MISPLACED, LEADER, >TERM, \
        >APPLIED, >LAG, TIME, FEATURE LEVEL";

    fn cells(&self, exact: bool) -> Vec<String> {
        let copies = if self.replicas_rise && self.replicas < 3 {
            format!("{} (rises to 3)", self.replicas)
        } else {
            self.replicas.to_string()
        };
        let copies = self.coding.as_ref().and_then(|coding| coding.code.clone()).unwrap_or(copies);
        vec![
            self.health.clone(),
            self.cluster.clone(),
            copies,
            self.epoch.to_string(),
            self.buckets.to_string(),
            self.files.to_string(),
            size(self.bytes, exact),
            size(self.pending_bytes, exact),
            self.releasing.to_string(),
            self.misplaced.to_string(),
            self.leader.clone().unwrap_or_else(|| "-".to_owned()),
            self.term.to_string(),
            self.applied.to_string(),
            self.lag.to_string(),
            moment(cairn_common::ids::Stamp(self.stamp).ms()),
            level(self.feature_level, feature_level()),
        ]
    }
}

/// The totals that the sentences on a terminal leave out.
#[derive(Serialize)]
struct Details<'a>(&'a ClusterRecord);

impl OutputRecord for Details<'_> {
    const KIND: &'static str = ClusterRecord::KIND;
    const COLUMNS: &'static str =
        "CLUSTER, COPIES, EPOCH, PENDING, RELEASING, MISPLACED, LEADER, TERM, APPLIED, LAG, TIME, FEATURE LEVEL";

    fn cells(&self, exact: bool) -> Vec<String> {
        let all = ClusterRecord::COLUMNS.split(", ").zip(self.0.cells(exact));
        let is_shown = |title: &str| Self::COLUMNS.split(", ").any(|shown| shown == title.trim_start_matches('>'));
        all.filter(|(title, _)| is_shown(title)).map(|(_, cell)| cell).collect()
    }
}

/// The level that all masters have, and why it is not the one that this program knows.
fn level(common: u16, known: u16) -> String {
    match common < known {
        true => {
            format!("{common} of {known}: an upgrade is not finished, see `cairn admin upgrade status`")
        }
        false => common.to_string(),
    }
}

/// A problem that needs an operator.
#[derive(Serialize)]
struct AlarmRecord {
    alarm: String,
}

impl OutputRecord for AlarmRecord {
    const KIND: &'static str = "alarm";
    const COLUMNS: &'static str = "ATTENTION";

    fn cells(&self, _: bool) -> Vec<String> {
        vec![printable(&self.alarm)]
    }
}

impl OutputRecord for KeptRecord {
    const KIND: &'static str = "kept";
    const COLUMNS: &'static str = "KEPT, >SIZE, WHAT, UNTIL";

    fn cells(&self, exact: bool) -> Vec<String> {
        let bytes = self.bytes.map_or_else(|| "-".to_owned(), |bytes| size(bytes, exact));
        vec![self.kept.to_owned(), bytes, printable(&self.why), self.until.clone()]
    }
}

/// Runs `admin status`.
pub(super) async fn run(session: &CommandContext) -> Result<Tally, Failure> {
    let status = GetCluster.run(&session.clients.current().await?).await?;
    let tally = Tally::one(status.cluster.bytes);
    if session.out.is_terminal() {
        overview::sentences(session, &status)?;
        if !session.out.is_verbose() {
            return overview::nodes(session, &status).map(|()| tally);
        }
        session.out.facts(&Details(&status.cluster))?;
    } else {
        session.out.facts(&status.cluster)?;
        list(session, status.alarms.into_iter().map(|alarm| AlarmRecord { alarm }))?;
        session.out.flush()?;
    }
    list(session, status.nodes)?;
    session.out.flush()?;
    list(session, status.disks)?;
    session.out.flush()?;
    list(session, status.kept)?;
    Ok(tally)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_feature_level_that_is_held_back_comes_with_the_reason() {
        assert_eq!((level(3, 3), level(4, 3)), ("3".to_owned(), "4".to_owned()));
        assert!(level(2, 3).starts_with("2 of 3: an upgrade is not finished"));
    }
}
