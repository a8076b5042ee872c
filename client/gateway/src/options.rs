//! Gateway options.

use crate::limits::REQUESTS_MAX;
use crate::named_keys::NamedKeys;
use async_trait::async_trait;
use cairn_common::listen::Health;
use cairn_common::policy::ObjectOwnership;
use http::StatusCode;
use std::sync::Arc;

/// Metrics of the gateway's process, for callers that may see them. It authorizes them itself, so that they can be read while no
/// master answers.
#[async_trait]
pub trait MetricsSource: Send + Sync {
    /// All of them in the text format of Prometheus. `credential`: access key and secret. `scope`: which ones.
    async fn metrics(
        &self,
        credential: Option<(String, String)>,
        scope: Option<&str>,
    ) -> Result<String, MetricsRefusal>;
}

/// Why there are no metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricsRefusal {
    /// 400, 401, 403 or 503.
    pub status: StatusCode,
    /// What happened, and what to do next.
    pub detail: &'static str,
}

/// What of S3 may be signed by Signature Version 2. It has no region, covers no bodies, and rests on SHA-1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SignatureVersion2 {
    /// Nothing.
    Off,
    /// URLs and forms: that is what SDKs still sign with it by themselves.
    #[default]
    Presigned,
    /// Those, and requests in their `Authorization` header.
    All,
}

/// The region of buckets, if no other is set.
const REGION: &str = "us-east-1";

/// Settings of a gateway.
#[derive(Clone)]
pub struct GatewayOptions {
    /// The region that clients must sign for; `None`: any, and buckets are in `us-east-1`.
    pub region: Option<String>,
    /// What may be signed by Signature Version 2.
    pub signature_version_2: SignatureVersion2,
    /// Whose objects are in buckets that are made through S3, unless the request says.
    pub new_bucket_ownership: ObjectOwnership,
    /// Host names under which buckets are addressed as `BUCKET.NAME`. Without any, only path-style addresses work; requests to
    /// other hosts are always path-style.
    pub base_domains: Vec<String>,
    /// Below it hosts name websites by their first part alone, and elsewhere as a whole; `None`: by either. Masters need the same.
    pub website_domain: Option<String>,
    /// Refuse S3 bodies that no signature covers (`UNSIGNED-PAYLOAD` and its relatives).
    pub require_signed_payload: bool,
    /// Keys that objects can be encrypted under by name (SSE-KMS). Every gateway needs the same.
    pub named_keys: NamedKeys,
    /// Requests that are served at a time, both APIs together.
    pub requests_max: usize,
    /// What `/readyz` says.
    pub health: Health,
    /// What `/metrics` says; `None`: nothing.
    pub metrics: Option<Arc<dyn MetricsSource>>,
}

impl Default for GatewayOptions {
    fn default() -> GatewayOptions {
        GatewayOptions {
            region: None,
            signature_version_2: SignatureVersion2::default(),
            new_bucket_ownership: ObjectOwnership::default(),
            base_domains: Vec::new(),
            website_domain: None,
            require_signed_payload: false,
            named_keys: NamedKeys::default(),
            requests_max: REQUESTS_MAX,
            health: Health::new(),
            metrics: None,
        }
    }
}

impl GatewayOptions {
    /// The region that buckets are in.
    pub(crate) fn region(&self) -> &str {
        self.region.as_deref().unwrap_or(REGION)
    }

    /// Whether a signature for this region is taken. One that no region could be called is not.
    pub(crate) fn takes_region(&self, signed: &str) -> bool {
        let is_of_name = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        self.region.as_ref().map_or_else(|| signed.bytes().all(is_of_name), |region| region == signed)
    }
}

impl std::fmt::Debug for GatewayOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GatewayOptions")
            .field("region", &self.region)
            .field("signature_version_2", &self.signature_version_2)
            .field("new_bucket_ownership", &self.new_bucket_ownership)
            .field("base_domains", &self.base_domains)
            .field("website_domain", &self.website_domain)
            .field("require_signed_payload", &self.require_signed_payload)
            .field("named_keys", &self.named_keys)
            .field("requests_max", &self.requests_max)
            .finish_non_exhaustive()
    }
}
