//! Queries about features of objects that Cairn does not have: answered as S3 does where they are not configured.
//!
//! The object must exist: these answers say something about it.

use super::dto;
use super::error::error;
use super::service::{Answer, Caller};
use s3s::S3ErrorCode;
use s3s::dto::{GetObjectTorrentInput, GetObjectTorrentOutput};

/// No torrent was made of any object.
pub(crate) async fn torrent(caller: &Caller, input: GetObjectTorrentInput) -> Answer<GetObjectTorrentOutput> {
    caller.stat_version(&dto::path(&input.bucket, &input.key)?, None).await?;
    Err(error(S3ErrorCode::NoSuchKey, "There is no torrent of the object"))
}
