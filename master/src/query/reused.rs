//! The suspect chunks that a copy, a rename, a restore or the end of an upload in parts would pass on. None of them reads a byte, so none
//! would notice a lost chunk.

use super::damage::Suspects;
use super::page::FlatManifestWalk;
use super::{QueryError, file, upload_attributes};
use crate::store::MetaView;
use crate::store::key::{BodyLocation, CurrentRow, ManifestKey, PartKey};
use cairn_common::chunk::ChunkAddress;
use cairn_common::file::{Condition, ConditionOutcome};
use cairn_common::manifest::Extent;
use cairn_common::name::FilePath;
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{Command, CompleteMultipart, ImportedChange, MultipartRef, Refusal};
use cairn_common::wire::master::ReadOutcome;
use std::collections::BTreeMap;
use std::ops::Range;

/// Entries of manifests that are read for one command: terabytes of files. Chunks beyond them are not checked.
const ENTRIES_MAX: usize = 1 << 22;

/// Stored bytes that a command uses again.
#[derive(Clone, Debug)]
pub enum Reuse {
    /// Those of a version, with the place of the change if it is in a batch.
    Version(Box<VersionReuse>, Option<u32>),
    /// Those of the parts with these numbers become a file.
    Parts(MultipartRef, Vec<u32>),
}

/// The bytes of a version get a further name, another one, or a place in an upload.
#[derive(Clone, Debug)]
pub struct VersionReuse {
    from: FilePath,
    version: VersionSelector,
    from_condition: Condition,
    bytes: Range<u64>,
    /// With the condition on the version that is replaced; `None`: they become a part.
    to: Option<(FilePath, Condition)>,
    /// Whether a second file gets them. A rename or a restore makes no such promise.
    is_copy: bool,
}

/// Bytes that must be sound, and what to say if they are not.
struct Source {
    body: BodyLocation,
    bytes: Range<u64>,
    refusal: Refusal,
}

impl Reuse {
    /// Those of a command, in order.
    pub fn of(command: &Command) -> Vec<Reuse> {
        let of_version =
            |command: &Command, index| VersionReuse::of(command).map(|reuse| Reuse::Version(Box::new(reuse), index));
        let of_parts = |complete: &CompleteMultipart| {
            vec![Reuse::Parts(complete.upload.clone(), complete.parts.iter().map(|(number, _)| *number).collect())]
        };
        match command {
            Command::CompleteMultipart(complete) => of_parts(complete),
            Command::ImportFile(import) => match &import.change {
                ImportedChange::Complete(complete) => of_parts(complete),
                ImportedChange::Commit(_) | ImportedChange::Delete { .. } => Vec::new(),
            },
            // Each change finds what was there before the batch.
            Command::AtomicBatch { bucket, changes } => {
                let numbered = (0..).zip(changes);
                numbered.filter_map(|(index, change)| of_version(&change.to_command(bucket), Some(index))).collect()
            }
            command => Vec::from_iter(of_version(command, None)),
        }
    }

    fn sources(&self, view: &dyn MetaView) -> Result<Vec<Source>, QueryError> {
        let mut sources = Vec::new();
        match self {
            Reuse::Version(reuse, index) => sources.extend(reuse.source(view)?.map(|source| match *index {
                Some(index) => {
                    Source { refusal: Refusal::OneOfSeveral { index, reason: Box::new(source.refusal) }, ..source }
                }
                None => source,
            })),
            Reuse::Parts(named, _) if upload_attributes(view, &named.path, named.upload)?.is_none() => {}
            Reuse::Parts(named, numbers) => {
                for &number in numbers {
                    let Some(part) = view.row(&PartKey { upload: named.upload, number })? else { continue };
                    sources.push(Source {
                        body: part.body,
                        bytes: 0..part.length,
                        refusal: Refusal::DamagedPart(number),
                    });
                }
            }
        }
        Ok(sources)
    }
}

impl VersionReuse {
    fn of(command: &Command) -> Option<VersionReuse> {
        let whole = |from: &FilePath, version, from_condition: &Condition, to| VersionReuse {
            from: from.clone(),
            version,
            from_condition: from_condition.clone(),
            bytes: 0..u64::MAX,
            to,
            is_copy: true,
        };
        match command {
            Command::CopyFile(copy) => {
                let to = Some((copy.to.clone(), copy.condition.clone()));
                let reuse = whole(&copy.from, copy.from_version, &copy.from_condition, to);
                Some(VersionReuse { is_copy: copy.from != copy.to, ..reuse })
            }
            Command::RenameFile { from, to, from_condition, condition } => {
                let to = Some((FilePath { bucket: from.bucket.clone(), key: to.clone() }, condition.clone()));
                Some(VersionReuse { is_copy: false, ..whole(from, VersionSelector::Current, from_condition, to) })
            }
            Command::CopyPart { from, from_version, from_condition, range, .. } => {
                let bytes = range.map_or(0..u64::MAX, |(start, end)| start..end);
                Some(VersionReuse { bytes, ..whole(from, (*from_version).into(), from_condition, None) })
            }
            Command::TakeBack(back) => VersionReuse::of(&back.to_command()),
            _ => None,
        }
    }

    /// `None`: damage would do no harm, or the command is refused for another reason.
    fn source(&self, view: &dyn MetaView) -> Result<Option<Source>, QueryError> {
        let Some(source) = existing(view, &self.from, self.version, &self.from_condition)? else { return Ok(None) };
        let mut replaces = None;
        if let Some((to, condition)) = &self.to {
            let replaced = existing(view, to, VersionSelector::Current, &Condition::default())?;
            let holds = condition.evaluate(replaced.as_ref().map(CurrentRow::facts)) == ConditionOutcome::Holds;
            let matters = replaced.map_or(self.is_copy, |replaced| replaced.tags.root != source.tags.root);
            if !(holds && matters) {
                return Ok(None);
            }
            replaces = (!self.is_copy).then(|| to.clone());
        }
        let current = existing(view, &self.from, VersionSelector::Current, &Condition::default())?;
        let is_current = current.is_some_and(|current| current.tags.root == source.tags.root);
        let refusal = Refusal::Damaged { path: self.from.clone(), is_current, replaces };
        Ok(Some(Source { body: source.body, bytes: self.bytes.start..self.bytes.end.min(source.length), refusal }))
    }
}

fn existing(
    view: &dyn MetaView,
    path: &FilePath,
    version: VersionSelector,
    condition: &Condition,
) -> Result<Option<CurrentRow>, QueryError> {
    match file::find(view, path, version, condition) {
        Ok(ReadOutcome::Here((_, row))) => Ok(Some(row)),
        Ok(ReadOutcome::NotModified(_)) | Err(QueryError::Refused(_)) => Ok(None),
        Err(problem) => Err(problem),
    }
}

/// The suspect chunks of a command.
#[derive(Debug, Default)]
pub struct ReusedSuspects {
    /// Each with the place in `refusals` of the first change or part that has it.
    pub chunks: BTreeMap<ChunkAddress, usize>,
    /// In the order of the changes or parts.
    pub refusals: Vec<Refusal>,
}

/// At most `chunks_max` of the suspect chunks of `reuses`, the reported ones before others.
pub fn reused_suspects(
    view: &dyn MetaView,
    reuses: &[Reuse],
    suspects: &Suspects,
    chunks_max: usize,
) -> Result<ReusedSuspects, QueryError> {
    let (mut reported, mut others, mut refusals, mut read) = (BTreeMap::new(), BTreeMap::new(), Vec::new(), 0);
    let sources = reuses.iter().map(|reuse| reuse.sources(view)).collect::<Result<Vec<_>, _>>()?;
    for Source { body, bytes, refusal } in sources.into_iter().flatten().filter(|source| !source.bytes.is_empty()) {
        let BodyLocation::Manifest(manifest) = body else { continue };
        let mut entries = FlatManifestWalk::at(view, manifest, view.expect_row(&ManifestKey(manifest))?, bytes.start)?;
        while let Some((_, entry)) = entries.next()?.filter(|(start, _)| *start < bytes.end && read < ENTRIES_MAX) {
            read += 1;
            let Extent::Chunk { address, .. } = entry.extent else { continue };
            let kept = if suspects.reported.contains(&address) { &mut reported } else { &mut others };
            if kept.len() < chunks_max && suspects.contains(&address) {
                kept.entry(address).or_insert(refusals.len());
            }
        }
        refusals.push(refusal);
    }
    Ok(ReusedSuspects { chunks: reported.into_iter().chain(others).take(chunks_max).collect(), refusals })
}
