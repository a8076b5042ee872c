//! A folder as one ZIP archive, streamed without compression.
//!
//! The folder is listed first, at one point of its history where it has one, so that a folder that is too large is an error and no broken download.
//! Each file is then opened with the caller's rights. If one cannot be read, the connection breaks before the archive's directory is sent, without
//! which no program opens it.

mod names;

use self::names::EntryNames;
use super::problem::{Outcome, Problem, bad_request, busy, conflict, internal};
use super::{Call, snapshots};
use crate::limits::{ARCHIVE_FILES_MAX, ARCHIVE_NAMES_MAX_BYTES, PIECE_BYTES};
use crate::shares::{SharePermit, Sharer};
use crate::sse::{self, OpenOutcome};
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use cairn_client::{Client, FileReader, GetOptions};
use cairn_common::content_type::attachment;
use cairn_common::file::{Condition, ETagCondition};
use cairn_common::ids::Stamp;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::delegation::is_folder;
use cairn_common::wire::master::{ListAfter, ListRequest, ListedFile};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::{StatusCode, header};
use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use time::OffsetDateTime;
use zip::write::{FullFileOptions, StreamWriter};
use zip::{CompressionMethod, DateTime, ZipWriter};

/// Files from this length on get the fields of ZIP64.
const LARGE_FILE_BYTES: u64 = 2 << 30;

/// `GET /v1/buckets/{bucket}/archive`.
pub(super) async fn get(call: Call, bucket: BucketName) -> Outcome<Response> {
    let prefix = call.query.get("prefix").unwrap_or_default().to_owned();
    if !is_folder(&prefix) {
        return Err(bad_request("The prefix of a folder ends with a slash; without one it is the whole bucket."));
    }
    let sharer = call.identity.sharer();
    of_folder(snapshots::view(call, &bucket).await?, sharer, bucket, prefix).await
}

/// The archive of all files below a prefix, as the client of `call` sees them.
pub(super) async fn of_folder(call: Call, sharer: Sharer, bucket: BucketName, prefix: String) -> Outcome<Response> {
    if call.features.old_stores.of(&bucket).await?.is_some() {
        return Err(conflict("The bucket still has files in its old store. Finish its import first."));
    }
    let permit = call.features.archives.try_acquire(sharer).ok_or_else(busy)?;
    let (past, files) = list_at_one_time(&call.client, &bucket, &prefix).await?;
    let folder = prefix.trim_end_matches('/').rsplit('/').next().filter(|name| !name.is_empty());
    let saved_as = attachment(&format!("{}.zip", folder.unwrap_or(bucket.as_str())));
    let output = Output::default();
    let names = EntryNames::below(prefix, files.iter().map(|file| file.key.as_str()));
    let zip = Some(ZipWriter::new_stream(output.clone()));
    let mut archive =
        Archive { call, past, bucket, files: files.into_iter(), names, reader: None, zip, output, _permit: permit };
    // So that a caller who may list and not read gets an error.
    let first = archive.next().await?;
    let rest = stream::try_unfold(archive, async |mut archive| match archive.next().await {
        Ok(piece) => Ok(piece.map(|piece| (piece, archive))),
        Err(problem) => Err(io::Error::other(format!("a file of an archive cannot be read: {}", problem.status()))),
    });
    let headers = [(header::CONTENT_TYPE, "application/zip".to_owned()), (header::CONTENT_DISPOSITION, saved_as)];
    Ok((headers, Body::from_stream(stream::iter(first.map(Ok)).chain(rest))).into_response())
}

/// The files, and a client that reads them as they were listed, unless `client` does or the caller has no history to read.
async fn list_at_one_time(
    client: &Client,
    bucket: &BucketName,
    prefix: &str,
) -> Outcome<(Option<Client>, Vec<ListedFile>)> {
    if client.as_of_stamp().is_none()
        && let Ok(events) = client.events(bucket, prefix, None, 1).await
    {
        let past = client.as_of(Stamp(events.next.stamp.0.saturating_sub(1)));
        match list(&past, bucket, prefix).await {
            Err(problem) if problem.status() == StatusCode::NOT_FOUND => {}
            files => return Ok((Some(past), files?)),
        }
    }
    Ok((None, list(client, bucket, prefix).await?))
}

async fn list(client: &Client, bucket: &BucketName, prefix: &str) -> Outcome<Vec<ListedFile>> {
    let (bucket, prefix) = (bucket.clone(), prefix.to_owned());
    let request =
        ListRequest { bucket, prefix, delimiter: None, after: ListAfter::Start, limit: LIST_MAX_KEYS, at: None };
    let (mut pages, mut files, mut name_bytes) = (Box::pin(client.list_pages(request)), Vec::new(), 0);
    while let Some(page) = pages.try_next().await? {
        name_bytes += page.files.iter().map(|file| file.key.as_str().len()).sum::<usize>();
        files.extend(page.files);
        if files.len() > ARCHIVE_FILES_MAX || name_bytes > ARCHIVE_NAMES_MAX_BYTES {
            let detail = format!(
                "An archive has at most {ARCHIVE_FILES_MAX} files, and {} MiB of names. Take the folders in it one by one, or use `cairn get -r`.",
                ARCHIVE_NAMES_MAX_BYTES >> 20
            );
            return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", "The folder is too large", detail));
        }
    }
    Ok(files)
}

/// What the writer of the archive has written, and the connection has not taken yet.
#[derive(Clone, Default)]
struct Output(Arc<Mutex<Vec<u8>>>);

impl Output {
    fn lock(&self) -> MutexGuard<'_, Vec<u8>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An archive on its way out. Its writer adds the directory also when it is dropped; nothing reads the output then.
struct Archive {
    call: Call,
    past: Option<Client>,
    bucket: BucketName,
    files: std::vec::IntoIter<ListedFile>,
    names: EntryNames,
    /// Of the entry that is being written.
    reader: Option<FileReader>,
    /// `None`: it is finished.
    zip: Option<ZipWriter<StreamWriter<Output>>>,
    output: Output,
    _permit: SharePermit,
}

impl Archive {
    /// The next piece; `None` at the end.
    async fn next(&mut self) -> Outcome<Option<Bytes>> {
        while self.zip.is_some() && self.output.lock().len() < PIECE_BYTES {
            self.write_more().await?;
        }
        let piece = std::mem::take(&mut *self.output.lock());
        Ok((!piece.is_empty()).then(|| piece.into()))
    }

    async fn write_more(&mut self) -> Outcome<()> {
        let Some(zip) = &mut self.zip else { return Ok(()) };
        if let Some(reader) = &mut self.reader {
            match reader.try_next().await? {
                Some(piece) => zip.write_all(&piece).map_err(failed)?,
                None => self.reader = None,
            }
            return Ok(());
        }
        let Some(file) = self.files.next() else {
            return self.zip.take().map_or(Ok(()), |zip| zip.finish().map(drop).map_err(failed));
        };
        let Some(name) = self.names.of(file.key.as_str(), file.length) else { return Ok(()) };
        let options = FullFileOptions::default()
            .compression_method(CompressionMethod::Stored)
            .large_file(file.length >= LARGE_FILE_BYTES)
            .last_modified_time(zip_time(file.stamp).unwrap_or_default())
            .with_extended_timestamp(Some(u32::try_from(file.stamp.ms() / 1000).unwrap_or(u32::MAX)), None, None)
            .map_err(failed)?;
        if name.ends_with('/') {
            return zip.add_directory(name, options).map_err(failed);
        }
        zip.start_file(name, options).map_err(failed)?;
        let path = FilePath { bucket: self.bucket.clone(), key: file.key.clone() };
        // Reading the past takes a right of its own, so it is only for files that have changed since they were listed.
        self.reader = Some(match (open(&self.call, &self.call.client, &path, &file).await, &self.past) {
            (Err(problem), Some(past)) if matches!(problem.status().as_u16(), 404 | 412) => {
                open(&self.call, past, &path, &file).await?
            }
            (opened, _) => opened?,
        });
        Ok(())
    }
}

/// Opens the file only if it is the one that was listed.
async fn open(call: &Call, client: &Client, path: &FilePath, listed: &ListedFile) -> Outcome<FileReader> {
    let condition =
        Condition { if_match: Some(ETagCondition::OneOf(vec![listed.tags.native()])), ..Condition::default() };
    let options = GetOptions { condition, ..GetOptions::default() };
    match sse::open(&call.features.keyring, client, path, options, None).await? {
        OpenOutcome::File(reader) => Ok(reader),
        OpenOutcome::NotModified(_) => Err(internal()),
    }
}

fn failed(error: impl std::fmt::Display) -> Problem {
    tracing::error!(%error, "an archive cannot be written");
    internal()
}

/// In UTC. It has no zone, so programs prefer the extended timestamp.
fn zip_time(stamp: Stamp) -> Option<DateTime> {
    let time = OffsetDateTime::from_unix_timestamp(i64::try_from(stamp.ms() / 1000).ok()?).ok()?;
    let (hour, minute, second) = time.to_hms();
    DateTime::from_date_and_time(time.year().try_into().ok()?, time.month().into(), time.day(), hour, minute, second)
        .ok()
}
