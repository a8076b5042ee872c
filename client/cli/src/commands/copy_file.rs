//! Copies one file within Cairn. Within one cluster by reference, whatever the size; between two, and where a plain file enters an
//! encrypting bucket, streamed through this machine.

use super::reading::{decrypted, read_directly};
use super::records::ActionRecord;
use crate::context::CommandContext;
use crate::failure::Failure;
use crate::gateway_client::{GatewayClient, NewFile, StoredFile};
use crate::route::must_encrypt;
use crate::transfer::ItemOutcome;
use bytes::Bytes;
use cairn_client::{Client, PutError, PutOptions, StreamSource};
use cairn_common::file::{Attributes, Condition, ETagCondition, FileInfo};
use cairn_common::name::FilePath;
use cairn_common::system_attributes::ObjectInfo;
use cairn_common::version::{Lock, VersionSelector};
use cairn_common::wire::command::Committed;
use futures::stream::{BoxStream, StreamExt as _, TryStreamExt as _};
use tokio::sync::SemaphorePermit;

/// Source and destination of a copy.
pub(super) struct CopyEndpoints {
    pub(super) source: Client,
    pub(super) target: Client,
    /// Under which profiles both are named.
    pub(super) profiles: (Option<String>, Option<String>),
    /// Whether nothing is to be replaced.
    pub(super) only_new: bool,
    /// The ETag of the only version that may be replaced. Not passed to a gateway that encrypts the copy.
    pub(super) replaces: Option<String>,
}

impl CopyEndpoints {
    /// Whether both are the same cluster under the same key.
    pub(super) fn stays(&self) -> bool {
        self.profiles.0 == self.profiles.1
    }

    /// On the version that is replaced.
    pub(super) fn condition(&self) -> Condition {
        Condition {
            if_none_match: self.only_new.then_some(ETagCondition::Any),
            if_match: self.replaces.clone().map(|tag| ETagCondition::OneOf(vec![tag])),
            ..Condition::default()
        }
    }
}

/// What became of a file.
pub(super) struct CopyOutcome {
    length: u64,
    receipt: StoredFile,
}

impl From<Committed> for CopyOutcome {
    fn from(committed: Committed) -> CopyOutcome {
        CopyOutcome { length: committed.length, receipt: (&committed).into() }
    }
}

impl CopyOutcome {
    /// Prints it.
    pub(super) fn tell(self, session: &CommandContext, record: ActionRecord) -> Result<ItemOutcome, Failure> {
        let CopyOutcome { length, receipt } = self;
        record.stored(length, receipt).print(session)?;
        Ok(ItemOutcome::Done(length))
    }
}

/// Copies one file.
pub(super) async fn copy(
    session: &CommandContext,
    way: &CopyEndpoints,
    from: &FilePath,
    to: &FilePath,
) -> Result<CopyOutcome, Failure> {
    let by_reference = match way.stays() {
        true => {
            Some(way.source.copy(from, Condition::default(), to, way.condition(), None).await.map_err(PutError::from))
        }
        false => None,
    };
    let committed = match by_reference
        .filter(|copied| !(way.target.encrypts() && copied.as_ref().is_err_and(must_encrypt)))
    {
        Some(copied) => copied,
        None if session.dry_run => return would_store(session, way, from, to).await,
        None => {
            let mut turn = None;
            let (info, body) = opened(session, way, from, &mut turn).await?;
            let (condition, length) = (way.condition(), Some(info.length));
            let options = PutOptions { attributes: info.file.attributes, condition, length, ..PutOptions::default() };
            let body = StreamSource(body.map_err(|failure| failure.message));
            way.target.with_system_attributes(info.system).put(to, body, options).await
        }
    };
    match committed {
        Err(error) if must_encrypt(&error) => match session.through_gateway(way.profiles.1.as_deref()).await? {
            Some(_) if session.dry_run => would_store(session, way, from, to).await,
            Some(relay) => encrypt(session, way, &relay, from, to).await,
            None => Err(error.into()),
        },
        committed => Ok(committed?.into()),
    }
}

/// The dry run of a copy that shares no bytes with its source.
async fn would_store(
    session: &CommandContext,
    way: &CopyEndpoints,
    from: &FilePath,
    to: &FilePath,
) -> Result<CopyOutcome, Failure> {
    let ObjectInfo { file: info, system } = copied(way.source.object(from, VersionSelector::Current).await?);
    let length = info.length;
    let receipt = StoredFile { etag: info.tags.native(), version: None, replicas_durable: None };
    let options = PutOptions {
        attributes: info.attributes,
        condition: way.condition(),
        length: Some(length),
        ..PutOptions::default()
    };
    session.would_store(&way.target.with_system_attributes(system), (way.profiles.1.as_deref(), to), options).await?;
    Ok(CopyOutcome { length, receipt })
}

/// Copies a file into an encrypting bucket, through a gateway.
async fn encrypt(
    session: &CommandContext,
    way: &CopyEndpoints,
    relay: &GatewayClient,
    from: &FilePath,
    to: &FilePath,
) -> Result<CopyOutcome, Failure> {
    let mut turn = Some(session.jobs.admit_copy_to_gateways().await);
    let (ObjectInfo { file: info, system }, body) = opened(session, way, from, &mut turn).await?;
    let file = NewFile { path: to.clone(), attributes: info.attributes, system, only_new: way.only_new };
    let (length, receipt) = relay.store(&file, Some(info.length), body).await?;
    Ok(CopyOutcome { length, receipt })
}

/// The metadata and the rate-limited bytes for a copy that shares no bytes with its source. If they need a gateway, the copy gets
/// its `turn`, unless it has one.
async fn opened<'a>(
    session: &'a CommandContext,
    way: &CopyEndpoints,
    from: &FilePath,
    turn: &mut Option<SemaphorePermit<'a>>,
) -> Result<(ObjectInfo, BoxStream<'a, Result<Bytes, Failure>>), Failure> {
    let (info, body) = match read_directly(&way.source, from).await? {
        Some(opened) => opened,
        None => {
            if turn.is_none() {
                *turn = Some(session.jobs.admit_copy_to_gateways().await);
            }
            decrypted(session, &way.source, way.profiles.0.as_deref(), from).await?
        }
    };
    let body = body.and_then(async |piece| {
        session.pace.flow(piece.len()).await;
        Ok(piece)
    });
    Ok((copied(info), body.boxed()))
}

/// What a copy that shares no bytes with its source has beside them. Like every copy it is private, and was never held.
fn copied(ObjectInfo { file, system }: ObjectInfo) -> ObjectInfo {
    let attributes = Attributes { lock: Lock::default(), encryption: None, ..file.attributes };
    ObjectInfo { file: FileInfo { attributes, ..file }, system: system.of_copy() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::file::{ETags, S3ETag};
    use cairn_common::ids::Stamp;
    use cairn_common::manifest::Root;
    use cairn_common::system_attributes::SystemAttributes;

    #[test]
    fn a_copy_has_the_metadata_and_the_class_of_its_source_and_neither_its_acl_nor_its_hold() {
        let attributes = Attributes { user: [("by".to_owned(), "ada".to_owned())].into(), ..Attributes::default() };
        let tags = ETags { root: Root([1; 32]), s3: S3ETag::Root };
        let file = FileInfo { stamp: Stamp(1), version: None, length: 3, tags, attributes, damaged: false };
        let plain =
            ObjectInfo { file, system: SystemAttributes::requested(Some("ONEZONE_IA".to_owned()), None).unwrap() };
        let mut source = plain.clone();
        source.system.set_acl("of:7 *=read".parse().unwrap());
        source.system.hold_lifted = true;
        source.file.attributes.lock.legal_hold = true;
        assert_eq!(copied(source), plain);
    }
}
