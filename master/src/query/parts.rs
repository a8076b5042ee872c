//! The parts that a file was made of.

use super::QueryError;
use super::file::find;
use crate::store::MetaView;
use crate::store::key::{BodyLocation, CurrentRow, FilePartsKey, FilePartsRow};
use cairn_common::encryption::StreamSalt;
use cairn_common::file::{Condition, FileInfo, PartChecksums, S3ETag};
use cairn_common::limits::{LIST_MAX_KEYS, PARTS_MAX};
use cairn_common::name::FilePath;
use cairn_common::version::VersionId;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{FilePartsPage, GetRange, PartsInRange, ReadOutcome};

/// Lengths and checksums of the parts of a version (`None`: the current one) with numbers above `after`, at most `limit`. None of a file whose
/// parts were not kept.
pub fn file_parts(
    view: &dyn MetaView,
    path: &FilePath,
    version: Option<VersionId>,
    after: u32,
    limit: u32,
) -> Result<FilePartsPage, QueryError> {
    let (info, row) = match find(view, path, version.into(), &Condition::default())? {
        ReadOutcome::Here(found) => found,
        ReadOutcome::NotModified(_) => unreachable!("nothing was asked that could come out so"),
    };
    let parts = match parts(view, &row) {
        Ok(parts) => parts.unwrap_or_else(nothing),
        Err(QueryError::Refused(_)) => nothing(),
        Err(error) => return Err(error),
    };
    let (after, limit) = (after as usize, limit.min(LIST_MAX_KEYS) as usize);
    let sums = match parts.sums {
        Some(sums) => Some(sums.page(parts.lengths.len(), after, limit)),
        None => of_the_only_one(&info).filter(|_| after == 0 && limit > 0),
    };
    Ok(FilePartsPage { info, lengths: parts.lengths.into_iter().skip(after).take(limit).collect(), sums })
}

fn nothing() -> FilePartsRow {
    FilePartsRow { lengths: Vec::new(), sums: None, salts: Vec::new() }
}

/// The checksum of a file that is one part, where it is one of its bytes.
fn of_the_only_one(info: &FileInfo) -> Option<PartChecksums> {
    let S3ETag::Multipart(_, 1) = info.tags.s3 else { return None };
    let (algorithm, sum) = info.attributes.checksums.iter().find(|(_, sum)| sum.parts.is_none())?;
    Some(PartChecksums { algorithm: algorithm.clone(), values: sum.value.clone() })
}

/// First byte of a range of a version, one past its last, and what is needed of the parts that it overlaps.
pub(super) type Touched = ((u64, u64), PartsInRange);

/// The bytes that are asked for of a version, and what is needed of its parts to read them; `None`: there are no such bytes.
pub(super) fn touched(
    view: &dyn MetaView,
    info: &FileInfo,
    row: &CurrentRow,
    wanted: GetRange,
) -> Result<Option<Touched>, QueryError> {
    let number = if let GetRange::Part(number) = wanted { Some(number) } else { None };
    let is_sealed = info.attributes.encryption.is_some();
    let parts = if is_sealed || number.is_some() { parts(view, row)? } else { None };
    let range = match (number, &parts) {
        (None, _) => wanted.of(info.length),
        (Some(number), Some(parts)) => range_of(parts, number),
        // A file that was not made of parts is its own first.
        (Some(number), None) => (number == 1).then_some((0, info.length)),
    };
    let Some(range) = range else { return Ok(None) };
    let Some(parts) = parts else { return Ok(Some((range, PartsInRange::default()))) };
    let sums = number.and_then(|number| match &parts.sums {
        Some(sums) => Some(sums.page(parts.lengths.len(), number.saturating_sub(1) as usize, 1)),
        None => of_the_only_one(info),
    });
    Ok(Some((range, PartsInRange { streams: streams(&parts, range), sums })))
}

/// Where the streams of a file that overlap a range begin, and their salts: at most 10,000, and few beside the bytes
/// unless the file was appended to in small pieces.
fn streams(parts: &FilePartsRow, (start, end): (u64, u64)) -> Vec<(u64, StreamSalt)> {
    let mut next = 0;
    let begins = parts.lengths.iter().map(|length| {
        let at = next;
        next += length;
        (at, next)
    });
    let touched = |((from, to), salt): ((u64, u64), &StreamSalt)| (from < end && to > start).then_some((from, *salt));
    begins.zip(&parts.salts).filter_map(touched).collect()
}

/// First byte of a part and one past its last; `None`: there is no such part.
fn range_of(parts: &FilePartsRow, number: u32) -> Option<(u64, u64)> {
    let index = number.checked_sub(1)? as usize;
    let before: u64 = parts.lengths.iter().take(index).sum();
    parts.lengths.get(index).map(|length| (before, before + length))
}

/// `None`: the file was not made of parts.
fn parts(view: &dyn MetaView, row: &CurrentRow) -> Result<Option<FilePartsRow>, QueryError> {
    let S3ETag::Multipart(_, count) = row.tags.s3 else { return Ok(None) };
    let without_sums = |lengths| FilePartsRow { lengths, sums: None, salts: Vec::new() };
    let parts = match row.body {
        _ if count == 1 => without_sums(vec![row.length]),
        BodyLocation::Empty => without_sums(vec![0; count.min(PARTS_MAX) as usize]),
        // All parts but the last are too large to be inline.
        BodyLocation::Inline(_) => return Err(unknown().into()),
        BodyLocation::Manifest(id) => match view.row(&FilePartsKey(id))? {
            Some(parts) => parts,
            None => return Err(unknown().into()),
        },
    };
    if parts.lengths.len() == count as usize { Ok(Some(parts)) } else { Err(unknown().into()) }
}

fn unknown() -> Refusal {
    Refusal::Unsupported("where the parts of this file begin was not kept when it was made".to_owned())
}
