//! `admin audit`: whether every chunk of every file is with all of its owners.

use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::Tally;
use crate::units::{printable, size};
use cairn_admin::audit::{AuditRecord, Auditor, Cursor, FindingRecord, UnreferencedRecord};
use cairn_common::ids::Slot;
use cairn_common::ring::SLOTS;
use cairn_common::wire::master::AuditCursor;
use clap::Args;

/// Arguments of `admin audit`.
#[derive(Args, Debug)]
pub(crate) struct AuditArgs {
    /// Read every replica from its disk and verify its hash
    #[arg(long)]
    deep: bool,
    /// Also list unreferenced replicas: after a restore, those of files written after the backup
    #[arg(long)]
    unreferenced: bool,
    /// Start at this slot; an interrupted audit reports where it stopped
    #[arg(long, value_name = "SLOT", default_value_t = 0, value_parser = clap::value_parser!(u16).range(..SLOTS as i64))]
    from: u16,
}

impl OutputRecord for FindingRecord {
    const KIND: &'static str = "finding";
    const COLUMNS: &'static str = "FINDING, CHUNK, >WANTED, HOLDERS, WITHOUT, DETAIL";

    fn cells(&self, _: bool) -> Vec<String> {
        let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        let list = |names: &[String]| if names.is_empty() { "-".to_owned() } else { printable(&names.join(",")) };
        vec![
            self.finding.to_owned(),
            or_dash(self.chunk.clone()),
            or_dash(self.wanted.map(|wanted| wanted.to_string())),
            list(&self.holders),
            list(&self.without),
            or_dash(self.detail.as_deref().map(printable)),
        ]
    }
}

impl OutputRecord for UnreferencedRecord {
    const KIND: &'static str = "unreferenced";
    const COLUMNS: &'static str = "UNREFERENCED, NODE, >BYTES, WRITTEN OR FOUND";

    fn cells(&self, exact: bool) -> Vec<String> {
        vec![self.chunk.clone(), printable(&self.node), size(self.bytes.into(), exact), self.touched.clone()]
    }
}

impl OutputRecord for AuditRecord {
    const KIND: &'static str = "audit";
    const COLUMNS: &'static str = ">CHUNKS, >BYTES, >COPIES, >FINDINGS, >UNREFERENCED < 1 H, >< 1 DAY, >OLDER";

    fn cells(&self, exact: bool) -> Vec<String> {
        vec![
            self.chunks.to_string(),
            size(self.bytes, exact),
            self.copies.to_string(),
            self.findings.to_string(),
            size(self.unreferenced_hour_bytes, exact),
            size(self.unreferenced_day_bytes, exact),
            size(self.unreferenced_older_bytes, exact),
        ]
    }
}

/// Runs `admin audit`. Any finding is exit code 9, however many there are.
pub(super) async fn run(session: &CommandContext, args: AuditArgs) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let mut auditor = Auditor::begin(&client, args.deep, args.unreferenced).await?;
    let mut cursor = Cursor(AuditCursor { slot: Slot(args.from), ..AuditCursor::default() });
    let mut has_lost = false;
    let failed = loop {
        let batch = match auditor.check(cursor).await {
            Ok(batch) => batch,
            Err(error) => break Some(error),
        };
        for finding in &batch.findings {
            has_lost |= finding.finding == "lost";
            session.out.record(finding)?;
        }
        for replica in &batch.unreferenced {
            session.out.record(replica)?;
        }
        match batch.cursor {
            Some(next) => cursor = next,
            None => break None,
        }
    };
    let slot = cursor.0.slot.0;
    let total = AuditRecord { ended_at: failed.is_some().then_some(slot), ..auditor.total };
    session.out.flush()?;
    session.out.facts(&total)?;
    let findings = format!("{} findings", total.findings);
    match failed {
        None if total.findings == 0 => Ok(Tally::one(total.bytes)),
        None if has_lost => Err(Failure::new(Exit::Corrupt, findings).advise(
            "lost chunks may be on a node or disk that `cairn admin status` names as away: bring that back first. \
                     `cairn admin damaged --unavailable` lists their files; while data moves, audit again when it has",
        )),
        None => Err(Failure::new(Exit::Corrupt, findings)
            .advise("see `cairn admin status`; while data moves, audit again when it has")),
        // What was found so far was shown, and is not looked for again.
        Some(error) => {
            let mut failure = Failure::from(error);
            failure.message = format!("the audit ended at slot {slot} with {findings}: {}", failure.message);
            Err(failure.advise(format!("continue with `--from {slot}`")))
        }
    }
}
