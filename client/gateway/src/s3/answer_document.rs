//! Documents of answers that repeat text of users. Keys, tags and rules may have control characters, and `s3s` answers with an internal error
//! where it meets one, after the operation was done. So these documents go around it, and [`super::render`] puts them into its answer.

use super::service::Answer;
use s3s::xml::{Serialize, Serializer};
use s3s::{S3Error, S3Response};

/// In the extensions of an answer: its document, in place of the empty one of `s3s`.
#[derive(Clone)]
pub(super) struct AnswerDocument(pub(super) String);

/// Writes the document of an answer. `keep_headers` moves the fields that are headers from the whole output to the one that `s3s` gets.
pub(super) fn write<T: Serialize + Default>(mut answer: S3Response<T>, keep_headers: fn(T, &mut T)) -> Answer<T> {
    let whole = std::mem::take(&mut answer.output);
    let mut document = Vec::with_capacity(256);
    let mut serializer = Serializer::new(&mut document);
    serializer.decl().and_then(|()| whole.serialize(&mut serializer)).map_err(S3Error::internal_error)?;
    answer.extensions.insert(AnswerDocument(String::from_utf8(document).map_err(S3Error::internal_error)?));
    keep_headers(whole, &mut answer.output);
    Ok(answer)
}
