//! A backup of the masters' state, from which `cairn master restore` makes a master when all are lost.

use crate::openapi::Schemas;
use crate::operation::{Answer, Body, Parameter, Response, Route, operations};
use crate::{AdminError, Operation};
use bytes::Bytes;
use cairn_client::{Client, Error};
use cairn_common::ids::Stamp;
use cairn_common::limits::HOLD_MAX_MS;
use futures::{StreamExt as _, stream};
use http::{HeaderValue, header};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};
use std::time::Duration;

operations![Backup];

/// Download the masters' state as a backup file for cairn master restore.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Backup {
    /// How long the bytes of files that are deleted after the backup are kept. Default: seven days.
    #[serde(rename = "hold_seconds", default = "a_week", deserialize_with = "read_seconds")]
    #[schemars(with = "String", pattern("^[0-9]{1,8}$"))]
    pub hold: Duration,
}

impl Operation for Backup {
    const ROUTE: Route = Route::post("backup").query(&[Parameter::Text("hold_seconds")]).without_dry_run();
    type Output = BegunBackup;

    async fn run(self, client: &Client) -> Result<BegunBackup, AdminError> {
        if self.hold > Duration::from_millis(HOLD_MAX_MS) {
            let days = HOLD_MAX_MS / (24 * 60 * 60_000);
            return Err(AdminError::invalid(format!("the data of a backup is held for at most {days} days")));
        }
        let backup = client.begin_backup().await.map_err(AdminError::blocked)?;
        let hold = PendingHold { client: client.clone(), stamp: backup.header().stamp, time: self.hold };
        Ok(BegunBackup { backup, hold })
    }
}

/// A backup whose bytes are still to be fetched.
pub struct BegunBackup {
    /// Its header and its bytes.
    pub backup: cairn_client::Backup,
    /// To be confirmed once all bytes are safe.
    pub hold: PendingHold,
}

/// Keeps the data of a backup's files. If it is neither confirmed nor released, it expires after some hours.
#[must_use]
pub struct PendingHold {
    client: Client,
    stamp: Stamp,
    time: Duration,
}

impl PendingHold {
    /// Keeps the data for the requested time from now. `purpose` is shown to administrators.
    pub async fn confirm(self, purpose: &str) -> Result<(), Error> {
        self.client.hold(self.stamp, self.time, purpose).await
    }

    /// Frees the data, because the backup was not stored.
    pub async fn release(self) -> Result<(), Error> {
        self.client.hold(self.stamp, Duration::ZERO, "").await
    }
}

impl Answer for BegunBackup {
    fn responses(_schemas: &mut Schemas) -> Value {
        let description = "The backup file. It holds every secret of the cluster. If the connection breaks, the file \
                           is not a valid backup.";
        let commit = json!({ "description": "The newest change in the backup.", "schema": { "type": "string" } });
        let content = json!({ "application/octet-stream": {} });
        json!({ "200": { "description": description, "headers": { "X-Commit": commit }, "content": content } })
    }

    async fn respond(self, _client: &Client) -> Result<Response, AdminError> {
        let BegunBackup { backup, hold } = self;
        let commit = HeaderValue::from(hold.stamp.0);
        // An error ends the body, so only a complete backup gets here.
        let confirm = stream::once(async move { hold.confirm("backup over HTTP").await.map(|()| Bytes::new()) });
        let mut response = Response::new(Body::Stream(backup.into_pieces().chain(confirm).boxed()));
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        headers.insert("x-commit", commit);
        Ok(response)
    }
}

fn a_week() -> Duration {
    Duration::from_secs(7 * 24 * 60 * 60)
}

fn read_seconds<'de, D: Deserializer<'de>>(value: D) -> Result<Duration, D::Error> {
    let seconds = String::deserialize(value)?.parse().map_err(|_| D::Error::custom("a number of seconds is required"));
    seconds.map(Duration::from_secs)
}
