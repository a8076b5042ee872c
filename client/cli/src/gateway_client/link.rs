//! Presigned URLs of the HTTP API, for clusters whose S3 port is not known.

use super::{GatewayClient, read_short};
use crate::failure::{Exit, Failure};
use cairn_common::name::FilePath;
use http::Method;
use serde::Deserialize;

#[derive(Deserialize)]
struct Made {
    path: String,
    expires: String,
}

impl GatewayClient {
    /// A URL that allows `method` on a file for so many seconds, and the time at which it ends. `filename`: what browsers save it as.
    pub(crate) async fn presign(
        &self,
        (method, file): (&str, &FilePath),
        seconds: u64,
        filename: Option<&str>,
    ) -> Result<(String, String), Failure> {
        let order =
            serde_json::json!({"method": method, "file": file.to_string(), "expires_s": seconds, "filename": filename});
        let answer = self.call(Method::POST, "/v1/presign", &Vec::new(), order.to_string().into()).await?;
        let text = read_short(answer).await;
        let unreadable =
            |error| Failure::new(Exit::Network, format!("the answer of the HTTP API cannot be read: {error}"));
        let Made { path, expires } = serde_json::from_slice(&text).map_err(unreadable)?;
        Ok((format!("{}{path}", self.endpoint), expires))
    }
}
