//! The end of a multipart upload: its parts become a file, in steps of one for each part, whatever their size.

use super::{find, finish, finished, parts};
use crate::state::body::{self, StoredBody};
use crate::state::bucket::{self, UsageChange, signed};
use crate::state::file::{self, CommitTarget};
use crate::state::manifest::{self, Composite};
use crate::state::tx::{ApplyResult, Tx};
use crate::store::key::{BodyLocation, BucketRow, FilePartsKey, FilePartsRow, FinishedRow, PartKey, PartRow};
use cairn_common::encryption::BEGUN_PLAIN_REFUSAL;
use cairn_common::event::EventKind;
use cairn_common::file::{PartChecksums, S3ETag};
use cairn_common::ids::ManifestId;
use cairn_common::limits::{FILE_MAX_BYTES, PART_MIN_BYTES, PARTS_MAX, RANGES_MAX};
use cairn_common::manifest::{Entry, ManifestError, RootHasher};
use cairn_common::wire::command::{CommandOutput, CompleteMultipart, Refusal};
use md5::{Digest, Md5};
use std::collections::BTreeMap;

pub(in crate::state) fn complete(tx: &mut Tx<'_>, complete: &CompleteMultipart) -> ApplyResult<CommandOutput> {
    let (bucket, key, row) = find(tx, &complete.upload)?;
    let Some(row) = row else {
        return match finished(tx, &key)? {
            Some(FinishedRow { committed: Some(committed), .. }) => Ok(CommandOutput::Committed(committed)),
            _ => Err(Refusal::NoSuchUpload(key.upload).into()),
        };
    };
    let upload = complete.upload.upload;
    let mut uploaded: BTreeMap<u32, PartRow> =
        parts(tx, upload)?.into_iter().map(|(key, part)| (key.number, part)).collect();
    let numbers: Vec<u32> = uploaded.keys().copied().collect();
    let pending: u64 = uploaded.values().map(|part| part.length).sum();
    // Other stores take smaller parts than S3, and appends are of any size.
    let part_min = if row.length.is_some() || tx.origin().is_some() { 0 } else { PART_MIN_BYTES };
    let chosen = choose(&mut uploaded, &complete.parts, row.length, part_min)?;
    let place = CommitTarget::of(tx, &bucket, &complete.upload.path)?;
    for condition in [&row.condition, &complete.condition] {
        file::judge(condition, place.current.as_ref(), &complete.upload.path)?;
    }
    let mut attributes = row.attributes;
    attributes.given.checksums.extend(complete.checksums.clone());
    attributes.given.check()?;
    // Its parts are stored and can no longer be encrypted, so a retry would not help, as it does elsewhere.
    bucket::check_encryption(&bucket, &complete.upload.path.bucket, &attributes.given)
        .map_err(|_| Refusal::Invalid(BEGUN_PLAIN_REFUSAL.to_owned()))?;

    if let (Some(encryption), [only]) = (&mut attributes.given.encryption, &chosen[..]) {
        // The file is that part's stream. Streams of several are kept with their lengths.
        encryption.salt = only.salt.unwrap_or(encryption.salt);
    }
    let tag = tag(&chosen);
    for part in uploaded.into_values() {
        body::drop_ref(tx, part.body, part.length)?;
    }
    for number in numbers {
        tx.delete(&PartKey { upload, number });
    }
    let stored = join(tx, &bucket, chosen, complete.checksums.keys().next())?;
    // The pending bytes become the file: the quota already counts them.
    bucket::count(tx, bucket.id, UsageChange { pending_bytes: -signed(pending), ..UsageChange::default() })?;
    let committed = place.put(tx, &stored, tag, attributes, EventKind::Multipart)?;
    finish(tx, &key, Some(committed.clone()))?;
    Ok(CommandOutput::Committed(committed))
}

/// Takes the parts that the client names out of those that were uploaded. `whole`: the length that they must come to, of an
/// upload that is appended to. `part_min`: bytes that each but the last must have.
fn choose(
    uploaded: &mut BTreeMap<u32, PartRow>,
    named: &[(u32, String)],
    whole: Option<u64>,
    part_min: u64,
) -> ApplyResult<Vec<PartRow>> {
    check_order(named)?;
    let mut chosen = Vec::with_capacity(named.len());
    let mut length = 0;
    for (position, (number, tag)) in named.iter().enumerate() {
        let matches = |part: &PartRow| hex::encode(part.md5).eq_ignore_ascii_case(tag);
        let part = uploaded.remove(number).filter(matches).ok_or(Refusal::InvalidPart(*number))?;
        if part.length < part_min && position + 1 < named.len() {
            return Err(Refusal::PartTooSmall { number: *number, length: part.length }.into());
        }
        length += part.length;
        chosen.push(part);
    }
    if whole.is_some_and(|whole| whole != length) {
        let whole = whole.unwrap_or_default();
        return Err(Refusal::Invalid(format!("the upload has {length} of {whole} bytes")).into());
    }
    if length > FILE_MAX_BYTES { Err(ManifestError::TooLarge.into()) } else { Ok(chosen) }
}

/// Checks that numbers ascend and are in range, which also bounds their count.
fn check_order(named: &[(u32, String)]) -> Result<(), Refusal> {
    let mut before = 0;
    for (number, _) in named {
        if *number <= before || *number > PARTS_MAX {
            return Err(Refusal::InvalidPartOrder(*number));
        }
        before = *number;
    }
    if named.is_empty() { Err(Refusal::InvalidPart(0)) } else { Ok(()) }
}

/// MD5 of the parts' MD5s, and their number.
fn tag(parts: &[PartRow]) -> S3ETag {
    let mut hasher = Md5::new();
    for part in parts {
        hasher.update(part.md5);
    }
    S3ETag::Multipart(hasher.finalize().into(), u32::try_from(parts.len()).expect("there are at most 10,000"))
}

/// Checksums of parts of one algorithm, if each has one.
fn sums(parts: &[PartRow], algorithm: &str) -> Option<PartChecksums> {
    let mut values = Vec::new();
    let mut length = None;
    for part in parts {
        let value = &part.checksums.get(algorithm)?.value;
        // Values of one algorithm have one length; only so can they be told apart again.
        if *length.get_or_insert(value.len()) != value.len() {
            return None;
        }
        values.extend_from_slice(value);
    }
    Some(PartChecksums { algorithm: algorithm.to_owned(), values })
}

/// Joins parts into one body, which takes their references, and records their lengths. `algorithm`: of the checksums to record.
fn join(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    mut parts: Vec<PartRow>,
    algorithm: Option<&String>,
) -> ApplyResult<StoredBody> {
    let copies = parts.iter().map(|part| part.copies).min().unwrap_or(1);
    let lengths: Vec<u64> = parts.iter().map(|part| part.length).collect();
    let sums = algorithm.and_then(|algorithm| sums(&parts, algorithm));
    let salts = parts.iter().filter_map(|part| part.salt).collect();
    parts.retain(|part| part.length > 0);
    if parts.is_empty() {
        return Ok(StoredBody { body: BodyLocation::Empty, root: RootHasher::of(&[]), length: 0, copies });
    }
    if let ([_], [part]) = (&lengths[..], &parts[..]) {
        // One part is the file already. Of several it is not, even if the others are empty: others may hold its manifest,
        // which has not these parts.
        return Ok(StoredBody { body: part.body, root: part.root, length: part.length, copies });
    }
    let mut entries: Vec<Entry> = Vec::with_capacity(parts.len());
    for part in &parts {
        let BodyLocation::Manifest(id) = part.body else { continue };
        if part.composite {
            entries.extend(manifest::ranges(tx, id, 0, part.length)?);
            manifest::drop_one(tx, id, None)?;
        } else {
            entries.push(manifest::range_of(id, part.root, 0, part.length));
        }
        if entries.len() as u64 > RANGES_MAX {
            return Err(manifest::too_many_ranges().into());
        }
    }
    let id = ManifestId(tx.stamp().0);
    let composite = Composite { domain: bucket.tenant.domain(), replicas: bucket.replicas, copies };
    let row = manifest::compose(tx, id, composite, entries);
    tx.put(&FilePartsKey(id), &FilePartsRow { lengths, sums, salts });
    Ok(body::of_manifest(id, &row))
}
