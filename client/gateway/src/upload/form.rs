//! Bodies of browser forms (`multipart/form-data`, RFC 7578): fields, then one file.
//!
//! `multer` parses them. It reads for as long as there is input, so it is given a piece only when it cannot
//! continue without one: a form holds one piece of the connection's buffer, plus its fields.

use super::{BodyError, IncomingBody};
use crate::limits::{FORM_FIELDS_MAX, FORM_FIELDS_MAX_BYTES};
use bytes::Bytes;
use futures::Stream;
use multer::{Constraints, Field, Multipart, SizeLimit};
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll};

/// What is wrong with a form.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FormError {
    /// It is none.
    #[error("the body is not a form of multipart/form-data: {0}")]
    Malformed(String),
    /// There is no file in it.
    #[error("a form needs exactly one file, in a field named 'file'")]
    NoFile,
    /// One of its fields comes twice.
    #[error("the field '{0}' must not come twice")]
    Twice(String),
    /// The fields before the file are too much.
    #[error(
        "the fields before the file have more than {FORM_FIELDS_MAX_BYTES} bytes, or are more than {FORM_FIELDS_MAX}"
    )]
    Fields,
    /// The file is smaller than its policy wants.
    #[error("the file has {found} bytes; the policy wants at least {min}")]
    TooSmall {
        /// In bytes.
        found: u64,
        /// In bytes.
        min: u64,
    },
    /// The file is larger than may be.
    #[error("the file has more than {max} bytes, which are allowed")]
    TooLarge {
        /// In bytes.
        max: u64,
    },
}

/// A form up to the first byte of its file. Anything after the file is ignored, as in S3.
pub(crate) struct Form {
    /// The fields before the file: names in lower case.
    pub(crate) fields: BTreeMap<String, String>,
    /// The browser's file name, without directories.
    pub(crate) file_name: Option<String>,
    /// The type that the file's part states.
    pub(crate) file_type: Option<String>,
    pub(crate) file: FormFile,
}

impl Form {
    /// Reads the fields. `content_type`: the header of the request.
    pub(crate) async fn read(content_type: &str, body: IncomingBody) -> Result<Form, BodyError> {
        let boundary = multer::parse_boundary(content_type).map_err(of_parser)?;
        let (wanted, left) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(FORM_FIELDS_MAX_BYTES)));
        let pieces = Pieces { body, wanted: Arc::clone(&wanted), left: Arc::clone(&left) };
        let size = SizeLimit::new().per_field(u64::MAX).whole_stream(u64::MAX);
        let mut parts = Multipart::with_constraints(pieces, boundary, Constraints::new().size_limit(size));
        let mut fields = BTreeMap::new();
        loop {
            let Some(field) = sparingly(&wanted, parts.next_field()).await.map_err(of_parser)? else {
                return Err(FormError::NoFile.into());
            };
            let unnamed = || FormError::Malformed("a field has no name".to_owned());
            let name = field.name().ok_or_else(unnamed)?.to_ascii_lowercase();
            if name == "file" {
                left.store(usize::MAX, Ordering::Relaxed);
                let file_name = field.file_name().map(without_folders).map(str::to_owned);
                let file_type = field.content_type().map(ToString::to_string);
                let (field, is_alone) = (Some(field), false);
                let file = FormFile { field, parts, wanted, left, is_alone, found: 0, min: 0, max: u64::MAX };
                return Ok(Form { fields, file_name, file_type, file });
            }
            let value = sparingly(&wanted, field.bytes()).await.map_err(of_parser)?;
            let text = || FormError::Malformed(format!("the field '{name}' is not UTF-8"));
            let value = String::from_utf8(value.to_vec()).map_err(|_| text())?;
            if fields.len() == FORM_FIELDS_MAX {
                return Err(FormError::Fields.into());
            }
            if fields.insert(name.clone(), value).is_some() {
                return Err(FormError::Twice(name).into());
            }
        }
    }
}

/// Runs a step of the parser, which gets another piece of the body only when it cannot continue without one.
async fn sparingly<F: Future>(wanted: &AtomicBool, step: F) -> F::Output {
    let mut step = std::pin::pin!(step);
    let poll = |context: &mut Context<'_>| {
        let mut outcome = step.as_mut().poll(context);
        while outcome.is_pending() {
            wanted.store(true, Ordering::Relaxed);
            outcome = step.as_mut().poll(context);
            // Nothing was given: the body wakes the task when there is more.
            if wanted.swap(false, Ordering::Relaxed) {
                break;
            }
        }
        outcome
    };
    std::future::poll_fn(poll).await
}

/// Some browsers send the whole path.
fn without_folders(name: &str) -> &str {
    name.rsplit(['/', '\\']).next().unwrap_or_default()
}

fn of_parser(problem: multer::Error) -> BodyError {
    match problem {
        multer::Error::StreamReadFailed(inner) => match inner.downcast::<BodyError>() {
            Ok(problem) => *problem,
            Err(problem) => FormError::Malformed(problem.to_string()).into(),
        },
        problem => FormError::Malformed(problem.to_string()).into(),
    }
}

/// The file of a form.
pub(crate) struct FormFile {
    /// `None`: it has ended.
    field: Option<Field<'static>>,
    parts: Multipart<'static>,
    wanted: Arc<AtomicBool>,
    left: Arc<AtomicUsize>,
    /// Whether a further file is an error.
    is_alone: bool,
    found: u64,
    min: u64,
    max: u64,
}

impl FormFile {
    /// The same file, which is refused unless it has from `min` to `max` bytes.
    pub(crate) fn of_length(self, min: u64, max: u64) -> FormFile {
        FormFile { min, max, ..self }
    }

    /// The same file, which is refused if another one follows it: that would be lost.
    pub(crate) fn alone(self) -> FormFile {
        FormFile { is_alone: true, ..self }
    }

    /// The next piece, not empty; `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, BodyError> {
        while let Some(field) = &mut self.field {
            let Some(piece) = sparingly(&self.wanted, field.chunk()).await.map_err(of_parser)? else {
                self.field = None;
                self.left.store(FORM_FIELDS_MAX_BYTES, Ordering::Relaxed);
                break;
            };
            self.found += piece.len() as u64;
            if self.found > self.max {
                return Err(FormError::TooLarge { max: self.max }.into());
            }
            if !piece.is_empty() {
                return Ok(Some(piece));
            }
        }
        if self.found < self.min {
            return Err(FormError::TooSmall { found: self.found, min: self.min }.into());
        }
        while self.is_alone {
            match sparingly(&self.wanted, self.parts.next_field()).await.map_err(of_parser)? {
                Some(field) if field.file_name().is_some_and(|name| !name.is_empty()) => {
                    return Err(FormError::NoFile.into());
                }
                Some(_) => {}
                None => self.is_alone = false,
            }
        }
        Ok(None)
    }
}

/// A body, one piece each time one is wanted, and bounded outside the file.
struct Pieces {
    body: IncomingBody,
    /// Another piece may be given.
    wanted: Arc<AtomicBool>,
    /// Bytes that may still come before the file, or after it. A piece more than that may come.
    left: Arc<AtomicUsize>,
}

impl Stream for Pieces {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if !self.wanted.load(Ordering::Relaxed) {
            return Poll::Pending;
        }
        let left = self.left.load(Ordering::Relaxed);
        if left == 0 {
            return Poll::Ready(Some(Err(FormError::Fields.into())));
        }
        loop {
            return match http_body::Body::poll_frame(Pin::new(&mut self.body), context) {
                Poll::Pending => Poll::Pending,
                Poll::Ready(None) => Poll::Ready(None),
                Poll::Ready(Some(Err(problem))) => Poll::Ready(Some(Err(problem))),
                Poll::Ready(Some(Ok(frame))) => match frame.into_data() {
                    Ok(data) => {
                        self.wanted.store(false, Ordering::Relaxed);
                        self.left.store(left.saturating_sub(data.len()), Ordering::Relaxed);
                        Poll::Ready(Some(Ok(data)))
                    }
                    // HTTP trailers mean nothing here.
                    Err(_) => continue,
                },
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Drain;
    use super::*;
    use cairn_common::seam::SystemClock;

    #[tokio::test]
    async fn fields_are_found_in_a_first_piece_of_any_length() {
        let part = |name: &str, value: &str| {
            format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
        };
        let file = "x".repeat(4 * FORM_FIELDS_MAX_BYTES);
        let body = part("key", "k") + &part("acl", "private") + &part("file", &file) + "--b--\r\n";
        let drain = Arc::new(Drain::new(Arc::new(SystemClock::new())));
        let body = IncomingBody::new(axum::body::Body::from(body), false, Arc::default(), drain);
        let Ok(mut form) = Form::read("multipart/form-data; boundary=b", body).await else { panic!("refused") };
        assert_eq!(form.fields.len(), 2);
        let mut found = 0;
        while let Some(piece) = form.file.next().await.unwrap() {
            found += piece.len();
        }
        assert_eq!(found, file.len());
    }
}
