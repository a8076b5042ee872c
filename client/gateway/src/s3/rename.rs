//! RenameObject: an object gets another key in its bucket, in one step, whatever its size.

use super::dto;
use super::error::{self, error};
use super::service::Caller;
use crate::bucket_log::OtherObject;
use crate::conditions::ConditionHeaders;
use crate::made_private::MadePrivate;
use cairn_common::name::FilePath;
use cairn_common::policy::Action;
use percent_encoding::percent_decode;
use s3s::{HttpResponse, S3ErrorCode, S3Result};

/// Where the old key stands, percent-encoded.
const SOURCE: &str = "x-amz-rename-source";

/// Gives an object another key. The masters ask for the rights to read and to remove what had it.
pub(crate) async fn rename_object(caller: &Caller, to: FilePath) -> S3Result<HttpResponse> {
    let headers = &caller.headers;
    let key = headers.get(SOURCE).and_then(|value| percent_decode(value.as_bytes()).decode_utf8().ok());
    let key = key.ok_or_else(|| error(S3ErrorCode::InvalidArgument, "x-amz-rename-source is not a key in UTF-8"))?;
    let from = dto::path(to.bucket.as_str(), &key)?;
    if let Some(notes) = caller.notes() {
        notes.add([OtherObject::source(&from, None)]);
    }
    let from_condition = ConditionHeaders::RENAME_SOURCE.of_read(headers).map_err(error::tags)?;
    let condition = ConditionHeaders::S3.of_read(headers).map_err(error::tags)?;
    caller.settle(Action::GetObject, &from).await?;
    let made_private = MadePrivate::default();
    let client = made_private.noting(&caller.client);
    client.rename(&from, from_condition, &to.key, condition).await.map_err(error::operation)?;
    let mut response = HttpResponse::default();
    *response.headers_mut() = made_private.headers();
    Ok(response)
}
