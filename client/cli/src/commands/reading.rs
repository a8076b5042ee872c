//! A stored file: what it is, and its bytes from the beginning. They come directly from the chunkservers, or through a gateway where only
//! gateways can decrypt them.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use bytes::Bytes;
use cairn_client::{Client, GetError, GetOptions};
use cairn_common::file::{Condition, ETagCondition, FileInfo};
use cairn_common::name::FilePath;
use cairn_common::system_attributes::ObjectInfo;
use cairn_common::text::shell_word;
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::{GetRange, ReadOutcome};
use futures::stream::{self, BoxStream, StreamExt as _};
use futures::{TryStreamExt as _, future};

/// How much a gateway may have sent or buffered beyond what arrived, when it breaks off.
const UNDELIVERED_MAX_BYTES: u64 = 32 << 20;

/// The bytes of a version in order. An error before the last means that the rest is missing.
pub(super) type FileBody = BoxStream<'static, Result<Bytes, Failure>>;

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
    let etag = info.tags.native();
    let body = relay.get(client, path, 0, &etag).await?;
    let start = (body, 0, (client.clone(), path.clone(), etag));
    let body = stream::try_unfold(start, |(mut body, at, version)| async move {
        match body.try_next().await {
            Ok(None) => Ok(None),
            Ok(Some(piece)) => {
                let at = at + piece.len() as u64;
                Ok(Some((piece, (body, at, version))))
            }
            Err(error) => {
                let damage = Box::pin(damage_after(version, at)).await;
                Err(damage.unwrap_or_else(|| Failure::new(Exit::Network, error.to_string())))
            }
        }
    });
    Ok((info, body.boxed()))
}

/// A gateway that meets damage can only break its answer off, as the network would. The stored bytes from `at` on tell which it was, if the
/// chunkservers can be reached.
async fn damage_after((client, path, etag): (Client, FilePath, String), at: u64) -> Option<Failure> {
    let condition = Condition { if_match: Some(ETagCondition::OneOf(vec![etag])), ..Condition::default() };
    let range = GetRange::FromTo(at, at + UNDELIVERED_MAX_BYTES);
    let stored = client.get(&path, GetOptions { range, condition, sealed: true, ..GetOptions::default() }).await;
    let error = stored.ok()?.into_file().ok()?.try_for_each(|_| future::ok(())).await.err()?;
    Some(Failure::from(error)).filter(|failure| failure.exit == Exit::Corrupt)
}
