//! How far the gateways are with the import of a bucket.

use crate::operation::{Route, operations};
use crate::{AdminError, Operation, moment};
use cairn_client::Client;
use cairn_common::name::BucketName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![GetImport];

/// Get the progress of the last import that gateways made into a bucket.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetImport {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
}

impl Operation for GetImport {
    const ROUTE: Route = Route::get("buckets/{bucket}/import").for_users();
    type Output = LastImport;

    async fn run(self, client: &Client) -> Result<LastImport, AdminError> {
        let import = client.import_job(&self.bucket).await?.map(|job| ImportRecord {
            started: moment(job.started.ms()),
            copied_files: job.copied.objects,
            copied_bytes: job.copied.bytes,
            total_bytes: job.to_copy.map(|amount| amount.bytes),
            failed_files: job.failed,
            complete: job.report.map(|report| report.is_complete()),
            source: job.source,
            problem: job.problem,
        });
        Ok(LastImport { import })
    }
}

/// The last import of a bucket.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct LastImport {
    /// `null`: gateways have made none.
    pub import: Option<ImportRecord>,
}

/// An import by the gateways.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Import")]
pub struct ImportRecord {
    /// The old store and its bucket.
    pub source: String,
    /// When it began.
    pub started: String,
    /// Files that were copied.
    pub copied_files: u64,
    /// Their bytes.
    pub copied_bytes: u64,
    /// Bytes to copy. `null`: they are not counted yet.
    pub total_bytes: Option<u64>,
    /// Files that could not be copied.
    pub failed_files: u64,
    /// What holds it up.
    pub problem: Option<String>,
    /// Whether its comparison of both stores found nothing missing. `null`: it has not ended.
    pub complete: Option<bool>,
}
