//! Copies an object part by part, with its original boundaries, and resumes from the parts that an interrupted copy has left.
//!
//! A label distinguishes uploads of imports from those of applications: one more part, with the highest number, whose bytes are a hash of what is being
//! copied. The end of the upload does not name that part, which removes it.

use super::cut::{Cut, CutETag, etag_of_parts};
use super::object::Transfer;
use super::{Importer, origin, patiently};
use crate::s3_client::{Element, Headers, S3Body, S3Failure, etag_of, length_of, part_sizes};
use bytes::Bytes;
use cairn_common::limits::PARTS_MAX;
use cairn_common::seam::BodyStream;
use futures::{StreamExt as _, TryStreamExt as _};
use md5::{Digest as _, Md5};
use std::collections::BTreeMap;

/// Parts of one object that are copied concurrently.
const PARTS_AT_ONCE: usize = 4;
/// The number of the part that is the label.
const LABEL: u64 = PARTS_MAX as u64;
/// Its length: one that no program would give a last part by design.
const LABEL_BYTES: u64 = 13;

/// A part that is stored here.
#[derive(Clone, Copy)]
struct Part {
    md5: [u8; 16],
    bytes: u64,
}

impl Part {
    fn new(etag: &str, bytes: u64) -> Option<Part> {
        Some(Part { md5: hex::decode(etag.trim_matches('"')).ok()?.try_into().ok()?, bytes })
    }
}

/// An open upload here.
struct Upload {
    id: String,
    /// What it had when it was found, by number.
    parts: BTreeMap<u64, Part>,
}

impl Importer {
    /// `false`: it was here before it was complete.
    pub(crate) async fn copy_parts(&self, transfer: &Transfer<'_>) -> Result<bool, S3Failure> {
        let Transfer { key, version, .. } = transfer;
        let about = self.source.ask("HEAD", key, &version.query(), &[]).await?.into_parts().0.headers;
        transfer.check(&about)?;
        if length_of(&about)? != version.size {
            return Err(S3Failure::other_length(version.size, length_of(&about)?));
        }
        let (cut, headers) = (self.cut(transfer, true).await?, self.described(transfer, &about).await?);
        match self.copy_cut(transfer, cut, headers.clone()).await {
            // MinIO has no part for a number that the upload skipped, and none that is empty.
            Err(failure)
                if matches!(cut, Cut::AsItWas(_)) && (failure.status == 416 || failure.code == "InvalidPartNumber") =>
            {
                self.copy_cut(transfer, self.cut(transfer, false).await?, headers).await
            }
            copied => copied,
        }
    }

    async fn copy_cut(&self, transfer: &Transfer<'_>, cut: Cut, headers: Headers) -> Result<bool, S3Failure> {
        let upload = self.open_upload(transfer, cut, headers).await?;
        let copied = self.fill_upload(transfer, cut, &upload).await;
        // After a transient failure, the next pass resumes it.
        if copied.as_ref().map_or_else(|failure| !failure.passes(), |is_stored| !is_stored) {
            self.abort(transfer.key, &upload.id).await?;
        }
        copied
    }

    /// Finds the part boundaries of an object. If its store does not report them and several sizes are possible, it is read again: its ETag decides.
    /// `by_number`: whether its store may be asked for parts.
    async fn cut(&self, transfer: &Transfer<'_>, by_number: bool) -> Result<Cut, S3Failure> {
        let Transfer { key, version, .. } = transfer;
        let sizes = part_sizes(version.size, version.parts());
        let Some(count) = version.parts().filter(|count| *count > 1) else {
            return Ok(Cut::Every { bytes: sizes[0], count: version.size.div_ceil(sizes[0]).max(1) });
        };
        let first = [version.query(), vec![("partNumber", "1")]].concat();
        if by_number
            && let Ok(first) = self.source.ask("HEAD", key, &first, &[]).await
            && first.headers().get("x-amz-mp-parts-count").is_some_and(|told| *told == count.to_string())
        {
            return Ok(Cut::AsItWas(count));
        }
        let try_sizes = || async {
            let mut etags: Vec<CutETag> = sizes.iter().copied().map(CutETag::new).collect();
            let (mut body, _) = self.read_part(transfer, Cut::Every { bytes: version.size, count: 1 }, 1).await?;
            while let Some(piece) = body.try_next().await? {
                etags.iter_mut().for_each(|etag| etag.update(&piece));
            }
            Ok(etags.into_iter().position(|etag| etag.finish() == version.etag))
        };
        let found = if sizes.len() > 1 { patiently(try_sizes).await? } else { None };
        Ok(Cut::Every { bytes: sizes[found.unwrap_or(0)], count })
    }

    /// The upload that an earlier copy of the same has left, or a new one. Those of other copies to the key are aborted.
    async fn open_upload(&self, transfer: &Transfer<'_>, cut: Cut, mut headers: Headers) -> Result<Upload, S3Failure> {
        let Transfer { key, version, .. } = transfer;
        headers.sort();
        let label = Md5::digest(format!("{} {version:?} {cut:?} {headers:?}", self.source.name));
        let label = Bytes::copy_from_slice(&label[..LABEL_BYTES as usize]);
        let query = [("uploads", ""), ("prefix", *key), ("encoding-type", "url"), ("max-uploads", "10")];
        let page = self.target.xml("", &query).await?;
        let is_of_key = |open: &&Element| page.listed_name(open.text_of("Key").unwrap_or_default()) == *key;
        let ids: Vec<&str> = page.all("Upload").filter(is_of_key).filter_map(|open| open.text_of("UploadId")).collect();
        for id in ids {
            let parts = self.list_parts(key, id).await?;
            match parts.get(&LABEL) {
                Some(found) if found.md5[..] == Md5::digest(&label)[..] => {
                    return Ok(Upload { id: id.to_owned(), parts });
                }
                Some(found) if found.bytes == LABEL_BYTES && !parts.contains_key(&(LABEL - 1)) => {
                    self.abort(key, id).await?
                }
                _ => {}
            }
        }
        let begin = self.target.call("POST", key, &[("uploads", "")], &headers);
        let begun = patiently(|| self.target.client.xml(&begin, S3Body::none())).await?;
        let id = begun.text_of("UploadId").ok_or_else(|| S3Failure::local("the upload has no id"))?.to_owned();
        if cut.count() < LABEL {
            self.target.put(key, &[("partNumber", &LABEL.to_string()), ("uploadId", &id)], label).await?;
        }
        Ok(Upload { id, parts: BTreeMap::new() })
    }

    async fn list_parts(&self, key: &str, upload: &str) -> Result<BTreeMap<u64, Part>, S3Failure> {
        let mut parts = BTreeMap::new();
        loop {
            let (before, after) = (parts.len(), parts.keys().next_back().unwrap_or(&0_u64).to_string());
            let page = self.target.xml(key, &[("uploadId", upload), ("part-number-marker", &after)]).await?;
            parts.extend(page.all("Part").filter_map(|part| {
                let number = |name| part.text_of(name)?.parse::<u64>().ok();
                Some((number("PartNumber")?, Part::new(part.text_of("ETag")?, number("Size")?)?))
            }));
            if page.text_of("IsTruncated") != Some("true") || parts.len() == before {
                return Ok(parts);
            }
        }
    }

    async fn abort(&self, key: &str, upload: &str) -> Result<(), S3Failure> {
        match self.target.ask("DELETE", key, &[("uploadId", upload)], &[]).await {
            Err(failure) if failure.status != 404 => Err(failure),
            _ => Ok(()),
        }
    }

    /// Copies the parts that an upload lacks, verifies all, and completes it.
    async fn fill_upload(&self, transfer: &Transfer<'_>, cut: Cut, upload: &Upload) -> Result<bool, S3Failure> {
        let numbers = || futures::stream::iter(1..=cut.count());
        let copy = |number: u64| async move {
            match upload.parts.get(&number) {
                Some(part) => Ok(*part),
                None => patiently(|| self.copy_part(transfer, cut, &upload.id, number)).await,
            }
        };
        let parts: Vec<Part> = numbers().map(copy).buffered(PARTS_AT_ONCE).try_collect().await?;
        let bytes = parts.iter().map(|part| part.bytes).sum();
        if bytes != transfer.version.size {
            return Err(S3Failure::other_length(transfer.version.size, bytes));
        }
        let digests: Vec<[u8; 16]> = parts.iter().map(|part| part.md5).collect();
        if etag_of_parts(&digests) != transfer.version.etag {
            // It was cut elsewhere, or is encrypted there. It gets that ETag all the same, so its bytes are verified by reading them again.
            let digests = &digests;
            let verify =
                |number: u64| patiently(move || self.verify_part(transfer, cut, number, digests[number as usize - 1]));
            numbers().map(verify).buffered(PARTS_AT_ONCE).try_collect::<()>().await?;
        }
        let part = |(md5, number): ([u8; 16], u64)| {
            format!("<Part><PartNumber>{number}</PartNumber><ETag>\"{}\"</ETag></Part>", hex::encode(md5))
        };
        let named: String = digests.into_iter().zip(1..).map(part).collect();
        let document = Bytes::from(format!("<CompleteMultipartUpload>{named}</CompleteMultipartUpload>"));
        let (query, headers) = ([("uploadId", upload.id.as_str())], [transfer.origin()]);
        let end = self.target.call("POST", transfer.key, &query, &headers);
        origin::unless_overtaken(patiently(|| self.target.client.xml(&end, S3Body::Whole(document.clone()))).await)
    }

    async fn copy_part(&self, transfer: &Transfer<'_>, cut: Cut, upload: &str, number: u64) -> Result<Part, S3Failure> {
        let (body, length) = self.read_part(transfer, cut, number).await?;
        let number = number.to_string();
        let query = [("partNumber", number.as_str()), ("uploadId", upload)];
        let call = self.target.call("PUT", transfer.key, &query, &[]);
        let stored = self.target.client.send(&call, S3Body::Stream(body, length)).await?;
        Part::new(etag_of(stored.headers()), length).ok_or_else(|| S3Failure::local("a part has no ETag"))
    }

    /// Reads a part again, where the ETag does not tell whether it came whole.
    pub(crate) async fn verify_part(
        &self,
        transfer: &Transfer<'_>,
        cut: Cut,
        number: u64,
        md5: [u8; 16],
    ) -> Result<(), S3Failure> {
        let (mut body, _) = self.read_part(transfer, cut, number).await?;
        let mut found = Md5::new();
        while let Some(piece) = body.try_next().await? {
            found.update(piece);
        }
        if found.finalize()[..] == md5 { Ok(()) } else { Err(S3Failure::damaged()) }
    }

    /// A part out of the old store, and its length.
    async fn read_part(&self, transfer: &Transfer<'_>, cut: Cut, number: u64) -> Result<(BodyStream, u64), S3Failure> {
        let Transfer { key, version, .. } = transfer;
        let text = number.to_string();
        let (mut query, mut headers) = (version.query(), vec![version.if_match()]);
        match cut {
            Cut::AsItWas(_) => query.push(("partNumber", text.as_str())),
            Cut::Every { bytes, .. } => {
                let (start, end) = ((number - 1) * bytes, (number * bytes).min(version.size));
                if start >= end {
                    return Ok((futures::stream::empty().boxed(), 0));
                }
                headers.push(("range".to_owned(), format!("bytes={start}-{}", end - 1)));
            }
        }
        let answer = self.source.client.send(&self.source.call("GET", key, &query, &headers), S3Body::none()).await?;
        transfer.check(answer.headers())?;
        let length = length_of(answer.headers())?;
        Ok((self.flowing(answer.into_body()), length))
    }
}
