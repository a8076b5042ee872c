//! `admin code`: the erasure code, what it saves, and what a change of it brings.

use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::Tally;
use crate::units::size;
use cairn_admin::Operation as _;
use cairn_admin::code::{CodeChangeRecord, CodeRecord, GetCode, PutCode};
use cairn_common::coding::CodeSetting;
use clap::{Subcommand, ValueEnum};

/// Verbs of `admin code`.
#[derive(Subcommand, Debug)]
pub(crate) enum CodeVerb {
    /// Show the code, the space that chunks take, and the progress of conversion
    Status,
    /// Choose the code; existing chunks are converted in the background
    ///
    /// With --dry-run it shows what is gained, what is survived before and after, and how long it takes. The command line and the
    /// library of release 0.2 or earlier cannot read coded files: update them first.
    Set {
        /// `auto` follows the disks and machines; `K+M` has K data fragments and survives M disks; `replicas` keeps whole copies
        #[arg(value_name = "CODE")]
        setting: CodeSetting,
        /// Whether chunks are compressed where that gains [default: as before; at first auto]
        #[arg(long, value_name = "WHEN")]
        compress: Option<Compress>,
        #[command(flatten)]
        dry: DryRun,
    },
}

/// Values of `--compress`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Compress {
    Auto,
    Off,
}

/// Such as "4+2 (auto), compressed".
pub(super) fn name(record: &CodeRecord) -> String {
    let Some(code) = &record.code else { return "replicas".to_owned() };
    format!(
        "{code}{}{}",
        if record.setting == "auto" { " (auto)" } else { "" },
        if record.compress { ", compressed" } else { "" }
    )
}

fn survives(record: &CodeRecord) -> String {
    let counted =
        |count: u8, what: &str| (count > 0).then(|| format!("{count} {what}{}", if count == 1 { "" } else { "s" }));
    let all: Vec<String> = [counted(record.survives_disks, "disk"), counted(record.survives_nodes, "node")]
        .into_iter()
        .flatten()
        .collect();
    if all.is_empty() { "nothing".to_owned() } else { all.join(", or ") }
}

fn conversion(record: &CodeRecord, exact: bool) -> String {
    let bytes = size(record.bytes_to_convert, exact);
    match (&record.waits_for, record.eta_seconds) {
        _ if record.chunks_to_convert == 0 => "nothing".to_owned(),
        (Some(reason), _) => format!("{bytes}, which wait: {reason}"),
        (None, Some(seconds @ ..120)) => format!("{bytes}, in {seconds} s at least"),
        (None, Some(seconds @ ..7200)) => format!("{bytes}, in {} min at least", seconds / 60),
        (None, Some(seconds)) => format!("{bytes}, in {} h at least", seconds / 3600),
        (None, None) => bytes,
    }
}

impl OutputRecord for CodeRecord {
    const KIND: &'static str = "code";
    const COLUMNS: &'static str = "CODE, BUILT TO SURVIVE, >AFTER DEDUP, >COMPRESSED, >ON DISKS, >RETIRED, TO CONVERT";

    fn cells(&self, exact: bool) -> Vec<String> {
        let sizes = [self.plain_bytes, self.compressed_bytes, self.stored_bytes, self.retired_bytes]
            .map(|bytes| size(bytes, exact));
        [name(self), survives(self)].into_iter().chain(sizes).chain([conversion(self, exact)]).collect()
    }
}

impl OutputRecord for CodeChangeRecord {
    const KIND: &'static str = "code_change";
    const COLUMNS: &'static str = "CODE, BUILT TO SURVIVE, ON DISKS, TO CONVERT";

    fn cells(&self, exact: bool) -> Vec<String> {
        let CodeChangeRecord { before, after } = self;
        let grows_by = after.converted_bytes.saturating_sub(before.stored_bytes + before.retired_bytes);
        let room = match after.free_bytes.filter(|free| *free < grows_by) {
            Some(free) => format!("; only {} are free, so it may stop before its end", size(free, exact)),
            None if after.compress && after.chunks_to_convert > 0 => ", or less if more of it compresses".to_owned(),
            None => String::new(),
        };
        vec![
            format!("{} -> {}", name(before), name(after)),
            format!("{} -> {}", survives(before), survives(after)),
            format!("{} -> {}{room}", size(before.stored_bytes, exact), size(after.converted_bytes, exact)),
            conversion(after, exact),
        ]
    }
}

pub(super) async fn run(session: &CommandContext, verb: CodeVerb) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    match verb {
        CodeVerb::Status => session.out.facts(&GetCode.run(&client).await?)?,
        CodeVerb::Set { setting, compress, .. } => {
            let put = PutCode { setting: setting.to_string(), compress: compress.map(|when| when == Compress::Auto) };
            session.out.facts(&put.run(&client).await?.0)?;
            return super::done(session, session.verb, "cluster");
        }
    }
    Ok(Tally::one(0))
}
