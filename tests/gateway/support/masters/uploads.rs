//! Uploads in parts.

use super::{MastersState, StoredBody, Upload, cut, fold};
use cairn_common::file::{Attributes, Checksum, Condition, ETags, S3ETag};
use cairn_common::ids::UploadId;
use cairn_common::limits::PART_MIN_BYTES;
use cairn_common::manifest::{Root, RootHasher};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::command::{CommandOutput, CommitPart, Committed, CompleteMultipart, MultipartRef, Refusal};
use cairn_common::wire::master::{PartInfo, UploadInfo, UploadsPage};
use s3s::crypto::{Checksum as _, Md5};
use std::collections::BTreeMap;

impl MastersState {
    pub(super) fn upload(&mut self, named: &MultipartRef) -> Result<&mut Upload, Refusal> {
        let key = (named.path.key.clone(), named.upload);
        let bucket = self.bucket(&named.path.bucket)?;
        bucket.uploads.get_mut(&key).ok_or(Refusal::NoSuchUpload(named.upload))
    }

    pub(super) fn uploads(
        &mut self,
        name: &BucketName,
        prefix: &str,
        delimiter: Option<&str>,
        after: Option<(String, Option<UploadId>)>,
        limit: usize,
    ) -> Result<UploadsPage, Refusal> {
        let bucket = self.bucket(name)?;
        let mut page = UploadsPage { uploads: Vec::new(), prefixes: Vec::new(), next: None };
        let mut last = None;
        for ((key, id), upload) in &bucket.uploads {
            let Some(rest) = key.as_str().strip_prefix(prefix) else { continue };
            let folded = fold(prefix, rest, delimiter);
            let passed = after.as_ref().is_some_and(|(after, upload)| match upload {
                Some(upload) => (key.as_str(), *id) <= (after.as_str(), *upload),
                None => key.as_str() <= after.as_str() || folded.as_ref() == Some(after),
            });
            if passed || folded.as_ref().is_some_and(|folded| page.prefixes.last() == Some(folded)) {
                continue;
            }
            if page.uploads.len() + page.prefixes.len() == limit {
                page.next = last;
                break;
            }
            match folded {
                Some(folded) => {
                    last = Some((folded.clone(), None));
                    page.prefixes.push(folded);
                }
                None => {
                    last = Some((key.as_str().to_owned(), Some(*id)));
                    page.uploads.push(UploadInfo { key: key.clone(), upload: *id, begun: upload.begun });
                }
            }
        }
        Ok(page)
    }

    pub(super) fn commit_part(&mut self, commit: CommitPart) -> Result<CommandOutput, Refusal> {
        let body = self.body(commit.content)?;
        self.add_part(&commit.upload, commit.number, commit.md5, commit.checksums, body)
    }

    fn add_part(
        &mut self,
        upload: &MultipartRef,
        number: u32,
        md5: [u8; 16],
        checksums: BTreeMap<String, Checksum>,
        body: StoredBody,
    ) -> Result<CommandOutput, Refusal> {
        let (stamp, length) = (self.stamp(), body.length());
        let info = PartInfo { number, stamp, length, md5, checksums };
        let upload = self.upload(upload)?;
        if upload.length.is_some() && number as usize != upload.parts.len() + 1 {
            return Err(Refusal::InvalidPartOrder(number));
        }
        let there: u64 = upload.parts.values().map(|(info, _)| info.length).sum();
        if upload.length.is_some_and(|whole| there + length > whole) {
            return Err(Refusal::Invalid("the upload would become too long".to_owned()));
        }
        upload.parts.insert(number, (info, body));
        Ok(CommandOutput::Part { md5, length, stamp })
    }

    /// Real masters refer to the source's manifest; here it is enough to take its entries. The tag is made up of its root.
    /// Like them, it refers to nothing that has no manifest.
    pub(super) fn copy_part(
        &mut self,
        upload: &MultipartRef,
        number: u32,
        from: &FilePath,
        condition: &Condition,
        range: Option<(u64, u64)>,
    ) -> Result<CommandOutput, Refusal> {
        let source = self.source(from, condition)?;
        let length = source.info.length;
        let (start, end) = range.unwrap_or((0, length));
        if end > length || start >= end {
            return Err(Refusal::InvalidRange { length });
        }
        let body = match source.body {
            StoredBody::Inline(..) => return Err(Refusal::SourceInline(from.clone())),
            StoredBody::Chunks(entries) => StoredBody::Chunks(cut(&entries, start, end)),
        };
        let mut md5 = [0; 16];
        md5.copy_from_slice(&source.info.tags.root.0[..16]);
        self.add_part(upload, number, md5, BTreeMap::new(), body)
    }

    pub(super) fn complete(&mut self, complete: CompleteMultipart) -> Result<Committed, Refusal> {
        let CompleteMultipart { upload: named, parts, condition, checksums } = complete;
        if let Some(committed) = self.finished.get(&named.upload) {
            return Ok(committed.clone());
        }
        let upload = self.upload(&named)?;
        let condition = if condition.is_empty() { upload.condition.clone() } else { condition };
        let mut bodies = Vec::new();
        let mut md5s = Vec::new();
        let count = parts.len();
        if let Some(pair) = parts.windows(2).find(|pair| pair[0].0 >= pair[1].0) {
            return Err(Refusal::InvalidPartOrder(pair[1].0));
        }
        for (index, (number, tag)) in parts.iter().enumerate() {
            let found = upload.parts.get(number).filter(|(info, _)| hex::encode(info.md5) == *tag);
            let (info, body) = found.ok_or(Refusal::InvalidPart(*number))?;
            if upload.length.is_none() && index + 1 < count && info.length < PART_MIN_BYTES {
                return Err(Refusal::PartTooSmall { number: *number, length: info.length });
            }
            md5s.extend_from_slice(&info.md5);
            bodies.push(body.clone());
        }
        let (attributes, whole) = (Attributes { checksums, ..upload.attributes.clone() }, upload.length);
        self.must_be_right(&named.path, &attributes)?;
        let lengths: Vec<u64> = bodies.iter().map(StoredBody::length).collect();
        let length: u64 = lengths.iter().sum();
        if whole.is_some_and(|whole| whole != length) {
            return Err(Refusal::Invalid("the upload is not whole".to_owned()));
        }
        let body = self.join(bodies);
        let root = match &body {
            StoredBody::Inline(_, hash) => Root(*hash),
            StoredBody::Chunks(entries) => RootHasher::of(entries),
        };
        let tags = ETags { root, s3: S3ETag::Multipart(Md5::checksum(&md5s), count as u32) };
        self.parts.insert(tags.s3(), lengths);
        let committed = self.place(&named.path, &condition, tags, attributes, body)?;
        self.bucket(&named.path.bucket)?.uploads.remove(&(named.path.key, named.upload));
        self.finished.insert(named.upload, committed.clone());
        Ok(committed)
    }

    fn join(&self, bodies: Vec<StoredBody>) -> StoredBody {
        if bodies.len() == 1 {
            return bodies.into_iter().next().unwrap();
        }
        let chunks = self.chunks.as_ref().unwrap();
        let entries = bodies.into_iter().flat_map(|body| match body {
            StoredBody::Inline(bytes, _) => vec![chunks.keep(bytes)],
            StoredBody::Chunks(entries) => entries,
        });
        StoredBody::Chunks(entries.collect())
    }
}
