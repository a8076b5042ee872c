//! `admin backup`: the masters' state as a file, from which `cairn master restore` makes a master when all are lost.

use crate::attributes::LocalAttributes;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::local::{Partial, write_file};
use crate::output::OutputRecord;
use crate::sink::{is_sink, is_standard_output, write_into};
use crate::transfer::Tally;
use crate::units::{moment, parse_age, printable, size};
use cairn_admin::Operation as _;
use cairn_admin::backup::{self, BegunBackup, PendingHold};
use cairn_client::{Backup, Client};
use cairn_common::limits::BACKUP_BEGUN_HOLD_MS;
use clap::Args;
use futures::{StreamExt as _, TryStreamExt as _};
use serde::Serialize;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Times that a backup is begun when the leader changes under it.
const TRIES: u32 = 5;
/// How long the masters hold the data of a backup that is not confirmed.
const BEGUN_HOLD_HOURS: u64 = BACKUP_BEGUN_HOLD_MS / (60 * 60_000);

/// Arguments of `admin backup`.
#[derive(Args, Debug)]
pub(crate) struct BackupArgs {
    /// File to write. It holds every secret of the cluster: keep it as safe as the masters themselves
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// How long to keep the data of files removed after the backup, so that it can restore them;
    /// `cairn admin collect release` ends the hold early
    #[arg(long, value_name = "TIME", value_parser = parse_age, default_value = "7d")]
    hold: Duration,
}

#[derive(Serialize)]
struct BackupRecord {
    file: String,
    bytes: u64,
    /// The newest command in it.
    stamp: u64,
    made: String,
    /// For how long the bytes of its files are kept, in seconds.
    hold_seconds: u64,
    generation: u32,
    cluster: String,
}

impl OutputRecord for BackupRecord {
    const KIND: &'static str = "backup";
    const COLUMNS: &'static str = "MADE, >SIZE, >STAMP, FILE";

    fn cells(&self, exact: bool) -> Vec<String> {
        vec![self.made.clone(), size(self.bytes, exact), self.stamp.to_string(), self.file.clone()]
    }
}

/// Runs `admin backup`.
pub(super) async fn run(session: &CommandContext, args: BackupArgs) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    if args.file.is_dir() {
        return Err(Failure::new(Exit::Usage, "it is a directory").at(args.file.display()));
    }
    if is_standard_output(&args.file) && args.file != Path::new("/dev/null") {
        let failure = Failure::new(Exit::Usage, "standard output is for the backup's stamp").at(args.file.display());
        return Err(failure.advise("name a file or another pipe, such as >(gzip > backup.gz)"));
    }
    // A pipe cannot take back what it has got.
    let mut tries = if is_sink(&args.file) { TRIES } else { 0 };
    let (record, hold) = loop {
        match fetch(session, &client, &args).await {
            Err(failure) if failure.exit == Exit::Network && tries < TRIES => {
                tries += 1;
                session.out.note(&format!("{}; trying again, {tries} of {TRIES}", printable(&failure.message)));
            }
            Err(failure) if failure.exit == Exit::Network => {
                return Err(failure.advise(format!(
                    "there is no new backup; look at cairn admin status, and try again. These tries may keep the data of removed files for {BEGUN_HOLD_HOURS} hours: \
                     cairn admin collect status lists such holds"
                )));
            }
            result => break result?,
        }
    };
    let name = args.file.file_name().map(|name| printable(&name.to_string_lossy())).unwrap_or_default();
    let purpose: String = format!("backup {name}").chars().take(60).collect();
    hold.confirm(&purpose).await.map_err(|error| {
        Failure::from(error).advise(format!(
            "the backup is written, but the data of files that are removed after it may be kept for only {BEGUN_HOLD_HOURS} hours; \
             make another one"
        ))
    })?;
    let bytes = record.bytes;
    session.out.record(&record)?;
    session.out.flush()?;
    Ok(Tally::one(bytes))
}

async fn fetch(
    session: &CommandContext,
    client: &Client,
    args: &BackupArgs,
) -> Result<(BackupRecord, PendingHold), Failure> {
    let BegunBackup { backup, hold } = backup::Backup { hold: args.hold }.run(client).await?;
    let header = backup.header().clone();
    let file = args.file.as_path();
    let bytes = match store(session, backup, file).await {
        Ok(bytes) => bytes,
        Err(failure) => {
            // If no master can be reached, the hold expires.
            let _ = hold.release().await;
            return Err(failure);
        }
    };
    let record = BackupRecord {
        file: file.display().to_string(),
        bytes,
        stamp: header.stamp.0,
        made: moment(header.made_ms),
        hold_seconds: args.hold.as_secs(),
        generation: header.generation.0,
        cluster: header.cluster.to_string(),
    };
    Ok((record, hold))
}

/// Writes a backup into a file; how many bytes it has.
async fn store(session: &CommandContext, backup: Backup, file: &Path) -> Result<u64, Failure> {
    let pieces = backup.into_pieces().map_err(Failure::from).boxed();
    if is_sink(file) {
        return write_into(&session.pool, file, pieces).await;
    }
    let place = file.to_owned();
    let disk = session.disk.clone();
    // A partial file left by another backup is of another point in time.
    let partial = session.pool.run(move || Partial::alone(&place, &disk)).await;
    let partial = partial.map_err(|error| Failure::local(file, "write beside it", &error))?;
    let attributes = LocalAttributes { is_secret: true, ..LocalAttributes::default() };
    write_file(&session.pool, (partial, 0), pieces, attributes).await
}
