//! A stored file: what it is, and its bytes from the beginning. They come directly from the chunkservers, or through a gateway where only
//! gateways can decrypt them.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::gateway_client::FileBody;
use cairn_client::{Client, GetError, GetOptions};
use cairn_common::file::{Condition, FileInfo};
use cairn_common::name::FilePath;
use cairn_common::system_attributes::ObjectInfo;
use cairn_common::text::shell_word;
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::ReadOutcome;
use futures::TryStreamExt as _;
use futures::stream::{self, StreamExt as _};

/// The current version of a file.
pub(super) async fn current(client: &Client, path: &FilePath) -> Result<FileInfo, Failure> {
    match client.stat(path, Condition::default()).await? {
        ReadOutcome::Here(info) => Ok(info),
        // Only an answer to a condition.
        ReadOutcome::NotModified(info) => Ok(*info),
    }
}

/// A directory is not a file: advises how to view it.
pub(super) fn folder_hint(failure: Failure, remote: &Remote) -> Failure {
    let failure = failure.at(remote);
    match failure.exit {
        Exit::NotFound if remote.slash => {
            failure.advise(format!("for what is below it: cairn ls {}", shell_word(&remote.to_string())))
        }
        _ => failure,
    }
}

/// Opens the current version of a file. `profile`: under which its cluster is named.
pub(super) async fn read(
    session: &CommandContext,
    client: &Client,
    profile: Option<&str>,
    path: &FilePath,
) -> Result<(ObjectInfo, FileBody), Failure> {
    match read_directly(client, path).await? {
        Some(opened) => Ok(opened),
        None => decrypted(session, client, profile, path).await,
    }
}

/// The same if the client can read it. `None`: only a gateway decrypts it.
pub(super) async fn read_directly(client: &Client, path: &FilePath) -> Result<Option<(ObjectInfo, FileBody)>, Failure> {
    match client.get(path, GetOptions::default()).await.and_then(|outcome| outcome.into_file()) {
        Ok(file) => Ok(Some((file.object(), file.map_err(Failure::from).boxed()))),
        Err(GetError::Encrypted { .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// The same of a file that is encrypted. Its manifest has the hashes of what is stored, so the gateway is believed.
pub(super) async fn decrypted(
    session: &CommandContext,
    client: &Client,
    profile: Option<&str>,
    path: &FilePath,
) -> Result<(ObjectInfo, FileBody), Failure> {
    let Some(relay) = session.through_gateway(profile).await? else {
        return Err(GetError::Encrypted { path: path.clone() }.into());
    };
    let info = client.object(path, VersionSelector::Current).await?;
    if info.length == 0 {
        return Ok((info, stream::empty().boxed()));
    }
    let body = relay.get(client, path, 0..info.length, &info.tags.native()).await?;
    Ok((info, body))
}
