//! `mc quota`: how many bytes a bucket may hold.

use super::call::{Answer, Call, done, plain};
use super::error::AdminError;
use crate::s3::error;
use cairn_common::bucket::BucketChange;
use cairn_common::name::BucketName;
use serde::Deserialize;
use serde_json::json;

/// 0 is no limit.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Quota {
    size: u64,
    /// The older name of `size`.
    quota: u64,
    rate: u64,
    requests: u64,
    quotatype: String,
}

pub(super) async fn set(call: &Call<'_>) -> Answer {
    let Quota { size, quota, rate, requests, quotatype } = call.document()?;
    if rate > 0 || requests > 0 || !matches!(quotatype.as_str(), "" | "hard") {
        return Err(AdminError::unsupported("Any quota but a hard one on the size"));
    }
    let bytes = [size, quota].into_iter().find(|bytes| *bytes > 0);
    call.client
        .set_bucket(&bucket(call)?, BucketChange { quota_bytes: Some(bytes), ..BucketChange::default() })
        .await?;
    done()
}

pub(super) async fn show(call: &Call<'_>) -> Answer {
    plain(match call.client.bucket(&bucket(call)?).await?.settings.quota.bytes {
        Some(bytes) => json!({ "size": bytes, "quota": bytes, "quotatype": "hard" }),
        None => json!({ "size": 0, "quota": 0 }),
    })
}

fn bucket(call: &Call<'_>) -> Result<BucketName, AdminError> {
    BucketName::new(call.required("bucket")?).map_err(|problem| error::name(&problem).into())
}
