//! Uploads by form: a POST of `multipart/form-data` with one file, in the field `file`.

use super::Call;
use super::auth::may;
use super::files::{self, NewBody};
use super::problem::{Outcome, bad_request};
use super::representation;
use crate::upload::{ExpectedDigests, Form, IncomingBody, UploadBody};
use axum::response::Response;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::Action;
use http::{HeaderMap, header};

/// The `Content-Type` of a request whose body is a form.
pub(super) fn form_type(headers: &HeaderMap) -> Option<&str> {
    headers.get(header::CONTENT_TYPE)?.to_str().ok().filter(|text| multer::parse_boundary(text).is_ok())
}

/// Stores the file of a form at `key`; below it under its own name if `key` is empty or ends with a slash, unless a link has fixed the name.
pub(super) async fn post(mut call: Call, body: IncomingBody, bucket: BucketName, key: &str) -> Outcome<Response> {
    let Some(form_type) = form_type(&call.headers) else {
        return Err(bad_request("POST to a file needs ?copy or ?move; to store a file, use PUT."));
    };
    let ExpectedDigests { md5, checksums, .. } = representation::expected(&call.headers)?;
    if md5.is_some() || !checksums.is_empty() {
        return Err(bad_request("The digest of a form is not checked. Send the file itself with PUT."));
    }
    let Form { file_name, file_type, file, .. } = Form::read(form_type, body).await?;
    // Browsers send an empty name, and no bytes, if no file was chosen.
    if file_name.as_deref() == Some("") {
        return Err(bad_request("The form has no file: none was chosen."));
    }
    let key = if call.link.is_none() && (key.is_empty() || key.ends_with('/')) {
        let name = file_name.ok_or_else(|| bad_request("The form's file has no name. Put one into the address."))?;
        format!("{key}{name}")
    } else {
        key.to_owned()
    };
    let path = FilePath { bucket, key: Key::new(key)? };
    may(&call.features.context, &call.identity, &path, Action::PutObject).await?;
    if call.headers.keys().any(|name| name.as_str().starts_with("if-")) {
        call.features.old_stores.settle(&call.client, Action::PutObject, &path).await?;
    }
    // Senders say this of whatever they do not know.
    let file_type = file_type.filter(|stated| stated != "application/octet-stream");
    call.headers.remove(header::CONTENT_TYPE);
    let file_type = file_type.and_then(|stated| http::HeaderValue::from_bytes(stated.as_bytes()).ok());
    call.headers.extend(file_type.map(|stated| (header::CONTENT_TYPE, stated)));
    let file = file.of_length(0, call.max_bytes().unwrap_or(u64::MAX)).alone();
    files::store(call, NewBody { bytes: UploadBody::form(file), length: None, posted: true }, path).await
}
