//! The erasure code of the cluster, and what it makes of the stored bytes.

use crate::openapi::Schemas;
use crate::operation::{Answer, Needs, Response, Route, json_response, operations};
use crate::{AdminError, Operation, backed_up};
use cairn_client::Client;
use cairn_common::wire::coding::{CodeStatus, SetCode};
use http::StatusCode;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

operations![GetCode, PutCode];

/// Get the erasure code, the space that it takes, and the progress of conversion.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetCode;

impl Operation for GetCode {
    const ROUTE: Route = Route::get("code").needs(Needs::Monitor);
    type Output = CodeRecord;

    async fn run(self, client: &Client) -> Result<CodeRecord, AdminError> {
        Ok(CodeRecord::from(&client.code_status(None).await?))
    }
}

/// Choose the erasure code. Existing chunks are converted in the background.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "setting": "auto" }))]
pub struct PutCode {
    /// `auto`, `replicas`, or a code such as `4+2`.
    pub setting: String,
    /// Whether to compress. Left out: as before, and at first yes. Whole replicas are never compressed.
    pub compress: Option<bool>,
}

impl Operation for PutCode {
    const ROUTE: Route = Route::put("code").body();
    type Output = CodeChange;

    async fn run(self, client: &Client) -> Result<CodeChange, AdminError> {
        let set = SetCode { setting: self.setting.parse().map_err(AdminError::invalid)?, compresses: self.compress };
        let before = client.code_status(None).await?;
        client.set_code(set).await?;
        let after = client.code_status(client.is_dry_run().then_some(set)).await?;
        backed_up::wait(client).await;
        Ok(CodeChange(CodeChangeRecord { before: CodeRecord::from(&before), after: CodeRecord::from(&after) }))
    }
}

/// A change of the code. A dry run answers with the same.
#[derive(Debug)]
pub struct CodeChange(pub CodeChangeRecord);

impl Answer for CodeChange {
    fn responses(schemas: &mut Schemas) -> Value {
        json!({ "200": schemas.response::<CodeChangeRecord>() })
    }

    async fn respond(self, _client: &Client) -> Result<Response, AdminError> {
        Ok(json_response(StatusCode::OK, &self.0))
    }

    async fn respond_to_dry_run(self, client: &Client) -> Result<Response, AdminError> {
        self.respond(client).await
    }
}

/// The code before a change and after it; with dry_run, as it would be.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct CodeChangeRecord {
    /// Before.
    pub before: CodeRecord,
    /// Just after, with nothing converted yet.
    pub after: CodeRecord,
}

/// How chunks are stored. Files of up to 16 KiB, which the masters keep, and the masters' backups are not counted.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct CodeRecord {
    /// What was chosen: `auto`, `replicas`, or a code.
    pub setting: String,
    /// The code that is written, such as `4+2`. `null`: whole replicas.
    pub code: Option<String>,
    /// Whether chunks are compressed.
    pub compress: bool,
    /// How many disks may fail at once without the loss of a chunk that is stored so, while all are in service.
    pub survives_disks: u8,
    /// The same for nodes. The masters may survive fewer.
    pub survives_nodes: u8,
    /// The same for zones.
    pub survives_zones: u8,
    /// Different chunks: those of files, versions, history and unfinished uploads, each once.
    pub chunks: u64,
    /// Their bytes.
    pub plain_bytes: u64,
    /// Their bytes after compression.
    pub compressed_bytes: u64,
    /// Their bytes on all disks, with parity and copies.
    pub stored_bytes: u64,
    /// Bytes on all disks of forms that were replaced. They are released after the grace for readers, once no backup needs them.
    pub retired_bytes: u64,
    /// Chunks that are still to be converted.
    pub chunks_to_convert: u64,
    /// Their plain bytes.
    pub bytes_to_convert: u64,
    /// An estimate of `stored_bytes` after the conversion, if nothing more can be compressed.
    pub converted_bytes: u64,
    /// What the disks can still take. `null`: not every node has reported.
    pub free_bytes: Option<u64>,
    /// Minimum time that the conversion takes, at the limit of its rate. `null`: there is nothing to convert, or no gateway.
    pub eta_seconds: Option<u64>,
    /// Why some or all chunks are not converted now, and what to do.
    pub waits_for: Option<String>,
}

impl From<&CodeStatus> for CodeRecord {
    fn from(status: &CodeStatus) -> CodeRecord {
        let CodeStatus { survival, to_convert, bytes_per_second, .. } = *status;
        CodeRecord {
            setting: status.setting.to_string(),
            code: status.code.map(|code| code.to_string()),
            compress: status.compresses,
            survives_disks: survival.disks,
            survives_nodes: survival.nodes,
            survives_zones: survival.zones,
            chunks: status.chunks.chunks,
            plain_bytes: status.chunks.bytes,
            compressed_bytes: status.compressed_bytes,
            stored_bytes: status.stored_bytes,
            retired_bytes: status.retired_bytes,
            chunks_to_convert: to_convert.chunks,
            bytes_to_convert: to_convert.bytes,
            converted_bytes: status.converted_bytes,
            free_bytes: status.free_bytes,
            eta_seconds: (to_convert.chunks > 0 && bytes_per_second > 0)
                .then(|| to_convert.bytes.div_ceil(bytes_per_second)),
            waits_for: status.waits_for.clone(),
        }
    }
}
