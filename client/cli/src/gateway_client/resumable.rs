//! Uploads in pieces (tus 1.0), which outlast a gateway that restarts.

use super::retries::Retries;
use super::{GatewayClient, MAY_BE_STORED, NewFile, PIECE_BYTES, StoredFile, named, receipt, sha256, target};
use crate::failure::{Exit, Failure};
use bytes::Bytes;
use http::header::ETAG;
use http::{HeaderMap, Method};

/// Pieces that one upload may have, by the API's limit less a margin.
const PIECES_MAX: u64 = cairn_common::limits::APPENDED_PARTS_MAX as u64 * 9 / 10;

/// How far an upload in pieces is.
pub(crate) enum UploadProgress {
    /// This many bytes are stored.
    At(u64),
    /// It is a file.
    Done(StoredFile),
}

/// The bytes of one request.
pub(crate) struct Piece {
    /// Bytes of the upload before these.
    pub(crate) offset: u64,
    pub(crate) bytes: Bytes,
    /// Whether the upload ends with these.
    pub(crate) is_last: bool,
}

impl Piece {
    /// Bytes of the upload with these.
    pub(crate) fn end(&self) -> u64 {
        self.offset + self.bytes.len() as u64
    }
}

/// Bytes in each piece of a file of `length` bytes. Fails if a piece would take too much memory.
pub(crate) fn piece_bytes(file: &NewFile, length: Option<u64>) -> Result<u64, Failure> {
    let piece = length.unwrap_or(0).div_ceil(PIECES_MAX).max(PIECE_BYTES);
    if piece > 16 * PIECE_BYTES {
        let failure = Failure::new(Exit::Unsupported, "it is too large to go through the HTTP API");
        let failure = failure.advise("store it from a machine that reaches the chunkservers, or over S3");
        return Err(failure.at(&file.path));
    }
    Ok(piece)
}

impl GatewayClient {
    /// Begins an upload of `length` bytes, and returns where to send its pieces. `None`: the last piece tells the length.
    pub(crate) async fn begin(&self, file: &NewFile, length: Option<u64>) -> Result<String, Failure> {
        let length = match length {
            Some(length) => ("upload-length", length.to_string()),
            None => ("upload-defer-length", "1".to_owned()),
        };
        let mut headers = named([tus(), length]);
        headers.extend(file.metadata()?.map(|metadata| ("upload-metadata".to_owned(), metadata)));
        headers.extend(file.common_headers());
        let answer = self.call(Method::POST, &target("uploads", &file.path), &headers, Bytes::new()).await?;
        let place = answer.headers().get(http::header::LOCATION).and_then(|place| place.to_str().ok());
        let place =
            place.ok_or_else(|| Failure::new(Exit::Other, "the gateway did not return the upload's location"))?;
        let place = place.strip_prefix(self.endpoint.as_str()).unwrap_or(place);
        match place.starts_with('/') {
            true => Ok(place.to_owned()),
            false => Err(Failure::new(Exit::Other, format!("the gateway sends the upload elsewhere: {place}"))),
        }
    }

    /// Makes a piece durable. The last one makes the file, on the conditions that the upload was begun with, and only its receipt says
    /// anything. While the gateway is gone or busy, it is [repeated](Retries). If the future is dropped, the piece may be stored.
    pub(crate) async fn append(&self, place: &str, piece: &Piece) -> Result<StoredFile, Failure> {
        let mut retries = Retries::default();
        loop {
            let failure = match self.send(place, piece).await {
                // An earlier request with this piece, also of a run that was killed, may have been stored only now.
                Err(failure) if matches!(failure.exit, Exit::Network | Exit::Conflict | Exit::NotFound) => failure,
                receipt => return receipt,
            };
            let failure = match failure.exit {
                Exit::Network if piece.is_last => failure.advise(MAY_BE_STORED),
                Exit::NotFound => failure.advise("the upload was aborted, or has expired: repeat the command"),
                _ => failure,
            };
            match self.progress(place).await {
                Ok(Some(UploadProgress::Done(receipt))) if piece.is_last => return Ok(receipt),
                Ok(Some(UploadProgress::At(offset))) if offset == piece.end() && !piece.is_last => {
                    return Ok(StoredFile::default());
                }
                _ if failure.exit != Exit::Network => return Err(failure),
                Ok(Some(UploadProgress::At(offset))) if offset == piece.offset => retries.pause(self, failure).await?,
                Ok(_) | Err(Failure { exit: Exit::Network, .. }) => return Err(failure),
                Err(refusal) => return Err(refusal),
            }
        }
    }

    async fn send(&self, place: &str, piece: &Piece) -> Result<StoredFile, Failure> {
        let mut headers = named([
            tus(),
            ("upload-offset", piece.offset.to_string()),
            ("content-type", "application/offset+octet-stream".to_owned()),
        ]);
        // An empty body with a checksum would become a part.
        if !piece.bytes.is_empty() {
            headers.extend(named([("upload-checksum", format!("sha256 {}", sha256(&piece.bytes)))]));
        }
        if piece.is_last {
            headers.extend(named([("upload-length", piece.end().to_string())]));
        }
        let answer = self.call(Method::PATCH, place, &headers, piece.bytes.clone()).await?;
        // A gateway of 0.2.0 does not take a length from a piece: it stores the bytes, and waits for more.
        if offset_of(answer.headers()) != Some(piece.end()) || (piece.is_last && !answer.headers().contains_key(ETAG)) {
            let failure = Failure::new(Exit::Other, "the gateway's answer does not confirm what was sent");
            return Err(failure.advise(
                "a gateway may be of an older release: see cairn admin status. Look for the file with cairn stat",
            ));
        }
        Ok(receipt(answer.headers()))
    }

    /// How far an upload is; `None`: it has ended. One that has all bytes becomes the file, as far as its conditions allow.
    pub(crate) async fn progress(&self, place: &str) -> Result<Option<UploadProgress>, Failure> {
        let headers = named([tus()]);
        let answer = match self.call(Method::HEAD, place, &headers, Bytes::new()).await {
            Err(failure) if failure.exit == Exit::NotFound => return Ok(None),
            answer => answer?,
        };
        if answer.headers().contains_key(ETAG) {
            return Ok(Some(UploadProgress::Done(receipt(answer.headers()))));
        }
        offset_of(answer.headers()).map(|offset| Some(UploadProgress::At(offset))).ok_or_else(|| {
            Failure::new(Exit::Other, "the gateway did not say how far the upload is").advise("check --endpoint")
        })
    }

    /// Aborts an upload. Returns whether it is gone; otherwise it expires.
    pub(crate) async fn give_up(&self, place: &str) -> bool {
        let Err(failure) = self.call(Method::DELETE, place, &named([tus()]), Bytes::new()).await else { return true };
        tracing::debug!(reason = failure.message, "an upload cannot be aborted");
        failure.exit == Exit::NotFound
    }
}

/// A failure that leaves the upload of `file` open.
pub(crate) fn leaving_pieces(failure: Failure, file: &NewFile) -> Failure {
    let left = format!(
        "pieces may take space for seven days: cairn uploads ls {} lists them, and cairn uploads abort removes them",
        file.path.bucket
    );
    if failure.is_about_key {
        // Its advice is added when it is printed, unless it has one.
        return Failure { message: format!("{}; {left}", failure.message), ..failure };
    }
    let advice = failure.advice.as_ref().map_or_else(|| left.clone(), |advice| format!("{advice}. Also, {left}"));
    failure.advise(advice)
}

fn offset_of(headers: &HeaderMap) -> Option<u64> {
    headers.get("upload-offset")?.to_str().ok()?.parse().ok()
}

/// The protocol of resumable uploads.
fn tus() -> (&'static str, String) {
    ("tus-resumable", "1.0.0".to_owned())
}
