//! Copies a version from one S3 store to another, with everything that is stored with it.

use super::cut::{Cut, etag_of_parts};
use super::listing::{Listing, StoredVersion};
use super::{Applied, Importer, Setting, origin, patiently};
use crate::s3_client::{Headers, S3Body, S3Failure, encoded_query, etag_of, is_tagged, kept, length_of, md5_of};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Bytes, BytesMut};
use cairn_common::limits::PART_MAX_BYTES;
use cairn_common::seam::{BodyStream, Clock as _, SystemClock};
use futures::{StreamExt as _, TryStreamExt as _};
use http::HeaderMap;
use md5::{Digest as _, Md5};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How often an object is fetched anew whose bytes did not match its ETag, or that was changed meanwhile.
const AGAIN_MAX: usize = 2;
/// A time that is at most so many milliseconds in the future is waited for, so that the copy can have it.
const AHEAD_MAX_MS: u64 = 5_000;
/// An object of one part and at most so many bytes is verified in memory, and stored by one request instead of an upload's five.
const ONE_PART_MAX_BYTES: u64 = 1 << 20;
const ENCRYPTION: &str = "x-amz-server-side-encryption";

/// A version on its way.
pub(crate) struct Transfer<'a> {
    pub(crate) key: &'a str,
    pub(crate) version: StoredVersion,
    /// The time that it gets here, in milliseconds since 1970.
    pub(crate) time_ms: u64,
    /// Its canned access control list; `None`: it is private.
    acl: Option<&'static str>,
}

impl Transfer<'_> {
    /// The header that gives it its time and its ETag.
    pub(crate) fn origin(&self) -> (String, String) {
        origin::header(self.time_ms, if self.version.is_marker { "" } else { &self.version.etag })
    }

    /// Whether it is stored by a multipart upload.
    fn needs_upload(&self) -> bool {
        match self.version.parts() {
            None => self.version.size > PART_MAX_BYTES,
            Some(parts) => parts > 1 || self.version.size > ONE_PART_MAX_BYTES,
        }
    }

    /// Refuses an answer that is about other bytes than were listed. Not every store looks at conditions.
    pub(crate) fn check(&self, answer: &HeaderMap) -> Result<(), S3Failure> {
        if etag_of(answer) == self.version.etag { Ok(()) } else { Err(S3Failure::changed()) }
    }
}

impl Importer {
    /// Copies a version, or what has replaced it by now, after one with the time `after_ms`. Returns the time that it got.
    pub(crate) async fn copy(
        &self,
        key: &str,
        version: &StoredVersion,
        after_ms: u64,
        applied: &mut Applied,
    ) -> Result<u64, S3Failure> {
        let (mut version, mut again) = (version.clone(), 0);
        loop {
            let failure = match self.copy_once(key, version.clone(), after_ms, applied).await {
                Err(failure) if failure.code == "BadDigest" || matches!(failure.status, 404 | 412) => failure,
                copied => return copied,
            };
            let listed = Listing::new(&self.source, key, version.id.is_some()).find(key).await?;
            match listed.into_iter().find(|found| found.id == version.id) {
                // It stands for characters that XML cannot hold.
                None if key.contains('\u{fffd}') => {
                    return Err(S3Failure::wrong("the old store cannot say its whole name: copy it by hand"));
                }
                None => return Ok(after_ms),
                Some(found) if again < AGAIN_MAX => (version, again) = (found, again + 1),
                Some(_) if failure.code == "BadDigest" => return Err(S3Failure::damaged()),
                Some(found) if found == version && failure.status == 412 => {
                    return Err(S3Failure::wrong("the old store lists it with another ETag than it sends"));
                }
                Some(_) => return Err(failure),
            }
        }
    }

    async fn copy_once(
        &self,
        key: &str,
        version: StoredVersion,
        after_ms: u64,
        applied: &mut Applied,
    ) -> Result<u64, S3Failure> {
        let clock = SystemClock::new();
        if let ahead_ms @ 1..=AHEAD_MAX_MS = (version.modified_ms + 1).saturating_sub(clock.wall_ms()) {
            clock.sleep(Duration::from_millis(ahead_ms)).await;
        }
        let acl = if version.is_marker { None } else { self.acl_there(key, &version.query(), applied).await? };
        let (acl, time_ms) = (self.acl_to_set(acl, applied).await?, version.time_here(after_ms, clock.wall_ms()));
        let transfer = Transfer { key, time_ms, version, acl };
        let is_stored = if transfer.version.is_marker {
            origin::unless_overtaken(self.target.ask("DELETE", key, &[], &[transfer.origin()]).await)?
        } else if transfer.needs_upload() {
            self.copy_parts(&transfer).await?
        } else {
            patiently(|| self.copy_whole(&transfer)).await?
        };
        *applied.copied.get_or_insert(0) += if is_stored { transfer.version.size } else { 0 };
        Ok(time_ms)
    }

    async fn copy_whole(&self, transfer: &Transfer<'_>) -> Result<bool, S3Failure> {
        let Transfer { key, version, .. } = transfer;
        let (query, sums) = (version.query(), [("x-amz-checksum-mode".to_owned(), "ENABLED".to_owned())]);
        let answer = self.source.client.send(&self.source.call("GET", key, &query, &sums), S3Body::none()).await?;
        let (answer, body) = answer.into_parts();
        transfer.check(&answer.headers)?;
        let length = length_of(&answer.headers)?;
        if length != version.size {
            return Err(S3Failure::other_length(version.size, length));
        }
        let mut headers = self.described(transfer, &answer.headers).await?;
        headers.push(transfer.origin());
        // That of an object of parts is one of their checksums unless it says otherwise, and not every store ends it with their number.
        let is_of_bytes = answer.headers.get("x-amz-checksum-type").is_some_and(|kind| kind == "FULL_OBJECT");
        headers.extend(checksum(&answer.headers).filter(|_| is_of_bytes || version.parts().is_none()));
        let (body, md5) = match version.parts() {
            None => (self.flowing(body), md5_of(&answer.headers)),
            Some(_) => self.only_part(transfer, body).await.map(|(body, md5)| (body, Some(md5)))?,
        };
        headers.extend(md5.map(|md5| ("content-md5".to_owned(), md5)));
        let body = S3Body::Stream(body, length);
        origin::unless_overtaken(self.target.client.send(&self.target.call("PUT", key, &[], &headers), body).await)
    }

    /// The verified bytes of an object of one part, and their `Content-MD5`. Its ETag does not tell that beforehand.
    async fn only_part(&self, transfer: &Transfer<'_>, body: BodyStream) -> Result<(BodyStream, String), S3Failure> {
        let (mut body, mut bytes, size) = (self.flowing(body), BytesMut::new(), transfer.version.size);
        while bytes.len() as u64 <= size
            && let Some(piece) = body.try_next().await?
        {
            bytes.extend_from_slice(&piece);
        }
        if bytes.len() as u64 != size {
            return Err(S3Failure::other_length(size, bytes.len() as u64));
        }
        let md5: [u8; 16] = Md5::digest(&bytes).into();
        if etag_of_parts(&[md5]) != transfer.version.etag {
            self.verify_part(transfer, Cut::Every { bytes: size, count: 1 }, 1, md5).await?;
        }
        Ok((futures::stream::iter([Ok(bytes.freeze())]).boxed(), STANDARD.encode(md5)))
    }

    /// Asks the old store what a copy of a version would ask, and stores nothing. Returns its bytes while they arrive, and what would be left out.
    pub async fn read(&self, key: &str, version: &StoredVersion) -> Result<(BodyStream, BTreeSet<String>), S3Failure> {
        let (mut applied, query) = (Applied::default(), version.query());
        let acl = self.acl_there(key, &query, &mut applied).await?;
        let acl = self.admitted(acl, &mut applied).await?;
        let (answer, body) = self.source.ask("GET", key, &query, &[]).await?.into_parts();
        let transfer = Transfer { key, version: version.clone(), time_ms: 0, acl };
        self.described(&transfer, &answer.headers).await?;
        Ok((body, applied.left_out))
    }

    /// The headers that store an object as it was, out of those that it was answered with.
    pub(crate) async fn described(&self, transfer: &Transfer<'_>, answer: &HeaderMap) -> Result<Headers, S3Failure> {
        let version = transfer.version.query();
        self.check_locks_are_seen(transfer.key, &version, answer).await?;
        let mut headers = kept(answer, SystemClock::new().wall_ms());
        if is_tagged(answer)
            && let Some(tags) = self.tags_there(transfer.key, &version).await?
        {
            let tags: Vec<_> = tags.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
            headers.push(("x-amz-tagging".to_owned(), encoded_query(&tags)));
        }
        headers.extend(transfer.acl.map(|acl| ("x-amz-acl".to_owned(), acl.to_owned())));
        if self.options.encryption && answer.contains_key(ENCRYPTION) {
            let look = || async { Setting::Encryption.read(&self.target).await.map(|rules| rules.is_some()) };
            if !*self.learnt.encrypts_all.get_or_try_init(look).await? {
                headers.push((ENCRYPTION.to_owned(), "AES256".to_owned()));
            }
        }
        Ok(headers)
    }

    /// A body that is counted as it flows, and no faster than the import may go.
    pub(crate) fn flowing(&self, body: BodyStream) -> BodyStream {
        let flow = Arc::clone(&self.flow);
        let pass = move |piece: Result<Bytes, _>| {
            let passed = flow(piece.as_ref().map_or(0, Bytes::len));
            async move {
                passed.await;
                piece
            }
        };
        body.then(pass).boxed()
    }
}

/// The checksum of the whole object that an answer has, which Cairn verifies and keeps.
fn checksum(answer: &HeaderMap) -> Option<(String, String)> {
    let lengths = [("crc32", 4), ("crc32c", 4), ("crc64nvme", 8), ("sha1", 20), ("sha256", 32)];
    lengths.into_iter().find_map(|(algorithm, bytes)| {
        let name = format!("x-amz-checksum-{algorithm}");
        let value = answer.get(&name)?.to_str().ok()?;
        STANDARD.decode(value).is_ok_and(|sum| sum.len() == bytes).then(|| (name, value.to_owned()))
    })
}
