//! Access logs of buckets: where the lines about requests for a bucket are stored. ("Logging requests with server access logging", Amazon S3
//! User Guide.)
//!
//! Gateways write them as the service that policies call [`SERVICE`]. What a policy can test about a delivery is in [`facts`].

use crate::ids::TenantId;
use crate::limits::LOG_PREFIX_MAX_BYTES;
use crate::name::BucketName;
use crate::policy::ConditionKey;
use serde::{Deserialize, Serialize};

/// The service principal that stores the logs, as policies name it.
pub const SERVICE: &str = "logging.s3.amazonaws.com";

/// Where the lines about requests for a bucket go.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketLogging {
    /// The bucket that they are stored in, of the same tenant.
    pub target: BucketName,
    /// What their keys begin with; at most [`LOG_PREFIX_MAX_BYTES`].
    pub prefix: String,
    /// What follows in their keys; `None`: as [`LogKeyFormat::Simple`], and nothing was said of it.
    pub format: Option<LogKeyFormat>,
}

/// What follows the prefix in the key of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogKeyFormat {
    /// The time of the delivery.
    Simple,
    /// Account, region, bucket and date as directories, then the time.
    Partitioned(PartitionDate),
}

/// Of what the date in a key is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartitionDate {
    /// Of the requests in the log, which are of one day. The time is midnight.
    Event,
    /// Of the delivery.
    Delivery,
}

/// A bucket whose requests are logged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedBucket {
    /// Whose it is.
    pub owner: TenantId,
    /// Where the lines go.
    pub logging: BucketLogging,
}

impl BucketLogging {
    /// Whether keys with such a prefix can be.
    pub fn is_valid(&self) -> bool {
        self.prefix.len() <= LOG_PREFIX_MAX_BYTES
    }
}

/// What policies can test about the delivery of a log about `source`, a bucket of `owner`.
pub fn facts(source: &BucketName, owner: TenantId) -> Vec<(ConditionKey, String)> {
    vec![(ConditionKey::SourceArn, format!("arn:aws:s3:::{source}")), (ConditionKey::SourceAccount, account(owner))]
}

/// The number of a tenant as that of an account: 12 digits.
pub fn account(tenant: TenantId) -> String {
    format!("{:012}", tenant.0)
}
