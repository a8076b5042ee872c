//! Parts of a multipart upload: sent, or copied by reference.

use super::{find, parts};
use crate::state::body::{self, StoredBody};
use crate::state::bucket::{self, UsageChange, signed};
use crate::state::manifest::{self, Composite};
use crate::state::noncurrent;
use crate::state::staging;
use crate::state::tx::{ApplyResult, Tx};
use crate::store::StoreError;
use crate::store::key::{BodyLocation, BucketRow, CurrentRow, ManifestKey, PartKey, PartRow};
use cairn_common::file::{Attributes, Checksum, Condition, S3ETag};
use cairn_common::ids::{ManifestId, UploadId};
use cairn_common::limits::{APPENDED_PARTS_MAX, PART_CHECKSUMS_MAX_BYTES, PART_MAX_BYTES, PARTS_MAX};
use cairn_common::manifest::RootHasher;
use cairn_common::name::FilePath;
use cairn_common::version::VersionId;
use cairn_common::wire::command::{CommandOutput, CommitPart, MultipartRef, Refusal};
use std::collections::BTreeMap;

pub(in crate::state) fn commit_part(tx: &mut Tx<'_>, part: &CommitPart) -> ApplyResult<CommandOutput> {
    let (bucket, begun) = check_place(tx, &part.upload, part.number)?;
    let stored = store(tx, (&bucket, begun.encrypted), part)?;
    let row = PartRow {
        body: stored.body,
        composite: false,
        root: stored.root,
        length: stored.length,
        md5: part.md5,
        copies: stored.copies,
        stamp: tx.stamp(),
        checksums: part.checksums.clone(),
        salt: part.salt,
    };
    put(tx, (&bucket, begun.length), &part.upload, part.number, row)
}

/// Makes a manifest of the chunks of a part, held once.
pub(super) fn store(
    tx: &mut Tx<'_>,
    (bucket, is_encrypted): (&BucketRow, bool),
    part: &CommitPart,
) -> ApplyResult<StoredBody> {
    if is_encrypted != part.salt.is_some() {
        return Err(Refusal::Invalid("a part is encrypted if its upload is, and only then".to_owned()).into());
    }
    check_length(part.length)?;
    let Some(chunks) = part.content.chunks() else {
        // A file is inline as a whole or not at all: manifests refer to chunks only.
        return Err(Refusal::Unsupported("parts are kept in chunks".to_owned()).into());
    };
    staging::close(tx, bucket, chunks, part.root, part.length)
}

/// Whose bytes a part is made of.
pub(in crate::state) struct Source<'a> {
    pub(in crate::state) path: &'a FilePath,
    /// `None`: the current version.
    pub(in crate::state) version: Option<VersionId>,
    pub(in crate::state) condition: &'a Condition,
}

pub(in crate::state) fn copy_part(
    tx: &mut Tx<'_>,
    upload: &MultipartRef,
    number: u32,
    from: &Source<'_>,
    range: Option<(u64, u64)>,
) -> ApplyResult<CommandOutput> {
    let (bucket, begun) = check_place(tx, upload, number)?;
    let (from_bucket, found) = noncurrent::find(tx, from.path, from.version, from.condition)?;
    let source = found.row;
    if begun.encrypted || found.attributes.given.encryption.is_some() {
        // Each part is a stream of its own, under the key of its own upload.
        return Err(Refusal::Encrypted(from.path.clone()).into());
    }
    if from_bucket.tenant.domain() != bucket.tenant.domain() {
        return Err(Refusal::WrongDomain.into());
    }
    let (start, end) = range.unwrap_or((0, source.length));
    if end > source.length || (start >= end && range.is_some()) {
        return Err(Refusal::InvalidRange { length: source.length }.into());
    }
    check_length(end - start)?;
    let whole = (start, end) == (0, source.length);
    let row = match source.body {
        BodyLocation::Inline(_) => return Err(Refusal::SourceInline(from.path.clone()).into()),
        BodyLocation::Empty => empty(tx),
        BodyLocation::Manifest(id) if whole => whole_of(tx, id, &source, found.attributes.given)?,
        BodyLocation::Manifest(id) => range_of(tx, &bucket, id, start, end)?,
    };
    put(tx, (&bucket, begun.length), upload, number, row)
}

/// What an upload was begun as.
struct BegunUpload {
    /// The length that it is to have, if it is appended to.
    length: Option<u64>,
    encrypted: bool,
}

/// The bucket of an open upload, if `number` can be a part of it, and what it was begun as.
fn check_place(tx: &Tx<'_>, upload: &MultipartRef, number: u32) -> ApplyResult<(BucketRow, BegunUpload)> {
    let (bucket, _, row) = find(tx, upload)?;
    let Some(row) = row else { return Err(Refusal::NoSuchUpload(upload.upload).into()) };
    let in_range = match row.length {
        None => (1..=PARTS_MAX).contains(&number),
        Some(_) => (1..=APPENDED_PARTS_MAX).contains(&number) && is_next(tx, upload.upload, number)?,
    };
    let begun = BegunUpload { length: row.length, encrypted: row.attributes.given.encryption.is_some() };
    if in_range { Ok((bucket, begun)) } else { Err(Refusal::InvalidPartOrder(number).into()) }
}

/// Whether a part directly follows all existing ones. Those have no gaps: each was the next when it arrived.
fn is_next(tx: &Tx<'_>, upload: UploadId, number: u32) -> Result<bool, StoreError> {
    let there = |number| Ok::<bool, StoreError>(tx.get(&PartKey { upload, number })?.is_some());
    Ok(!there(number)? && (number == 1 || there(number - 1)?))
}

/// An upload that is appended to must not exceed its declared length: it could no longer be completed.
fn check_room(tx: &Tx<'_>, upload: UploadId, whole: u64, more: u64) -> ApplyResult<()> {
    let there: u64 = parts(tx, upload)?.iter().map(|(_, part)| part.length).sum();
    let room = whole.saturating_sub(there);
    if more <= room {
        return Ok(());
    }
    Err(Refusal::Invalid(format!("the upload has room for {room} more bytes; this part has {more}")).into())
}

fn check_length(length: u64) -> Result<(), Refusal> {
    if length <= PART_MAX_BYTES {
        Ok(())
    } else {
        Err(Refusal::Invalid(format!("a part has at most {PART_MAX_BYTES} bytes; this one has {length}")))
    }
}

/// A part that is a whole file: it refers to the same manifest.
fn whole_of(tx: &mut Tx<'_>, id: ManifestId, source: &CurrentRow, attributes: Attributes) -> ApplyResult<PartRow> {
    let manifest = manifest::hold(tx, id)?;
    let md5 = match source.tags.s3 {
        S3ETag::Md5(md5) => md5,
        S3ETag::Multipart(..) | S3ETag::Root => tag_of_root(&manifest.root.0),
    };
    // A checksum that is composed of parts is not one of the bytes.
    let of_bytes = |(_, checksum): &(String, Checksum)| checksum.parts.is_none();
    let mut checksums: BTreeMap<String, Checksum> = attributes.checksums.into_iter().filter(of_bytes).collect();
    if check_checksums(&checksums).is_err() {
        // A file may have more checksums than a part; the client did not request them here.
        checksums.clear();
    }
    let stored = body::of_manifest(id, &manifest);
    Ok(part_row(tx, stored, manifest.composite, md5, checksums))
}

/// A part that is a range of a file: a manifest of its own, of ranges of those that the file has.
fn range_of(tx: &mut Tx<'_>, bucket: &BucketRow, id: ManifestId, start: u64, end: u64) -> ApplyResult<PartRow> {
    let copies = tx.expect(&ManifestKey(id))?.copies;
    let entries = manifest::ranges(tx, id, start, end)?;
    let own = ManifestId(tx.stamp().0);
    let composite = Composite { domain: bucket.tenant.domain(), replicas: bucket.replicas, copies };
    let row = manifest::compose(tx, own, composite, entries);
    let stored = body::of_manifest(own, &row);
    Ok(part_row(tx, stored, true, tag_of_root(&row.root.0), BTreeMap::new()))
}

fn empty(tx: &Tx<'_>) -> PartRow {
    let root = RootHasher::of(&[]);
    let stored = StoredBody { body: BodyLocation::Empty, root, length: 0, copies: tx.members().log_copies() };
    part_row(tx, stored, false, tag_of_root(&root.0), BTreeMap::new())
}

/// The ETag of a part without an MD5: it was copied by reference, so its bytes passed through no gateway. Clients send
/// it back to complete the upload, and use it for nothing else.
fn tag_of_root(root: &[u8; 32]) -> [u8; 16] {
    let (first, _) = root.split_first_chunk().expect("a root has 32 bytes");
    *first
}

fn part_row(
    tx: &Tx<'_>,
    stored: StoredBody,
    composite: bool,
    md5: [u8; 16],
    checksums: BTreeMap<String, Checksum>,
) -> PartRow {
    let StoredBody { body, root, length, copies } = stored;
    PartRow { body, composite, root, length, md5, copies, stamp: tx.stamp(), checksums, salt: None }
}

/// Limits a part's checksums: those of 10,000 parts end up in one row.
fn check_checksums(checksums: &BTreeMap<String, Checksum>) -> Result<(), Refusal> {
    let bytes: usize = checksums.iter().map(|(name, sum)| name.len() + sum.value.len()).sum();
    if bytes <= PART_CHECKSUMS_MAX_BYTES {
        return Ok(());
    }
    Err(Refusal::Invalid(format!(
        "the checksums of a part have {bytes} bytes; at most {PART_CHECKSUMS_MAX_BYTES} are kept"
    )))
}

/// Makes or replaces a part whose bytes are held.
fn put(
    tx: &mut Tx<'_>,
    (bucket, whole): (&BucketRow, Option<u64>),
    upload: &MultipartRef,
    number: u32,
    row: PartRow,
) -> ApplyResult<CommandOutput> {
    check_checksums(&row.checksums)?;
    if let Some(whole) = whole {
        check_room(tx, upload.upload, whole, row.length)?;
    }
    let key = PartKey { upload: upload.upload, number };
    let replaced = tx.get(&key)?;
    let mut pending_bytes = signed(row.length);
    if let Some(old) = replaced {
        body::drop_ref(tx, old.body, old.length)?;
        pending_bytes -= signed(old.length);
    }
    bucket::grow(tx, bucket.id, UsageChange { pending_bytes, ..UsageChange::default() })?;
    let done = CommandOutput::Part { md5: row.md5, length: row.length, stamp: row.stamp };
    tx.put(&key, &row);
    Ok(done)
}
