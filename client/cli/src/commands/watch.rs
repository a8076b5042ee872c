//! `watch`: what happens in a bucket, as it happens.
//!
//! It polls from its position, so leader changes lose nothing, and each poll costs the masters one read. Changes are missed only if it
//! was away for longer than the bucket's history reaches; then it reports that and ends.

use super::log::ChangeRecord;
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Exit, Failure};
use crate::time_spec::TimeSpec;
use crate::transfer::{ItemOutcome, Tally};
use cairn_client::Client;
use cairn_common::event::EventPosition;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{FileEvent, MasterError};
use clap::Args;
use std::time::Duration;

/// Pause between two looks when there was nothing new.
const PAUSE: Duration = Duration::from_millis(500);

/// Arguments of `watch`.
#[derive(Args, Debug)]
pub(crate) struct WatchArgs {
    /// A bucket, a directory or a file
    #[arg(value_name = "ADDRESS")]
    address: String,
    /// First show all changes since a time (2026-12-24T18:00:00Z), an age (2d, 90m) or a snapshot, or after the change
    /// with this `version`, as log and watch show it with --json
    #[arg(long, value_name = "TIME|AGE|VERSION|SNAPSHOT")]
    since: Option<TimeSpec>,
}

/// Runs `watch`, until it is interrupted.
pub(crate) async fn run(session: &CommandContext, args: WatchArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse(&args.address)?;
    let client = session.clients.of(&remote).await?;
    let after = match &args.since {
        Some(when) => Some(when.stamp(&client, &remote.bucket).await.at(&remote)?),
        None => None,
    };
    let mut tally = Tally::default();
    tokio::select! {
        biased;
        // First: only then is the signal caught before anything is printed.
        _ = tokio::signal::ctrl_c() => Ok(tally),
        failure = follow(session, &client, &remote, after.map(EventPosition::after), &mut tally) => Err(failure),
    }
}

/// Shows the changes after a position for as long as it can.
async fn follow(
    session: &CommandContext,
    client: &Client,
    remote: &Remote,
    mut after: Option<EventPosition>,
    tally: &mut Tally,
) -> Failure {
    let mut is_away = false;
    loop {
        let page = match client.events(&remote.bucket, &remote.key, after.clone(), LIST_MAX_KEYS).await {
            Ok(page) => page,
            // The outage is temporary: changes in between are shown afterwards.
            Err(error) if after.is_some() && error.kind().is_retryable() => {
                if !is_away {
                    session.out.note(&format!("{error}; what happens is shown when there is an answer"));
                }
                is_away = true;
                client.sleep(PAUSE).await;
                continue;
            }
            Err(error) => return explained(error).at(remote),
        };
        is_away = false;
        let (next, more) = (page.next, page.more);
        if let Err(failure) = show(session, remote, page.changes, tally) {
            return failure;
        }
        after = Some(next);
        if !more {
            client.sleep(PAUSE).await;
        }
    }
}

fn show(session: &CommandContext, remote: &Remote, changes: Vec<FileEvent>, tally: &mut Tally) -> Result<(), Failure> {
    let below = remote.prefix();
    for change in changes {
        if change.key.as_str() == remote.key || change.key.as_str().starts_with(&below) {
            session.out.record(&ChangeRecord::new(remote, change))?;
            tally.count(session, ItemOutcome::Done(0));
        }
    }
    session.out.flush()
}

fn explained(error: cairn_client::Error) -> Failure {
    let cairn_client::Error::Master(master) = &error;
    match master {
        MasterError::Refused(Refusal::EventsForgotten(bucket)) => Failure::new(Exit::NotFound, error.to_string())
            .advise(format!("cairn ls -r cairn://{bucket} shows what there is, cairn log what is still known")),
        MasterError::Refused(Refusal::NoHistory(_)) => Failure::new(Exit::Conflict, error.to_string()),
        _ => error.into(),
    }
}
