//! Commands that list a switched bucket: they see only what was fetched from its old store.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Exit, Failure};
use cairn_client::Client;
use cairn_common::error::ErrorKind;

const PARTIAL: &str = "its import is not finished, and this command does not see what is still in the old store";

/// Says so, if the bucket is switched.
pub(super) async fn note(session: &CommandContext, client: &Client, remote: &Remote) -> Result<(), Failure> {
    if is_switched(client, remote).await? {
        session.out.note(&format!("{remote}: {PARTIAL}"));
    }
    Ok(())
}

/// Refuses to take what a switched bucket lacks for deleted.
pub(super) async fn refuse_as_source(client: &Client, remote: &Remote) -> Result<(), Failure> {
    if !is_switched(client, remote).await? {
        return Ok(());
    }
    let advice = format!("leave --delete out, use an S3 program, or first: cairn import finish {}", remote.bucket);
    Err(Failure::new(Exit::Conflict, PARTIAL).at(remote).advise(advice))
}

async fn is_switched(client: &Client, remote: &Remote) -> Result<bool, Failure> {
    match client.is_switched(&remote.bucket).await {
        // The listing is refused next, and says why.
        Err(error) if error.kind() == ErrorKind::Denied => Ok(false),
        is_switched => is_switched.at(remote),
    }
}
