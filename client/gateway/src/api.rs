//! The APIs of a gateway, as logs and metrics tell them apart.

use http::HeaderName;

/// Which API a request came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Api {
    S3,
    Native,
    Website,
}

impl Api {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Api::S3 => "s3",
            Api::Native => "native",
            Api::Website => "website",
        }
    }

    /// The response header that carries the id of a request.
    pub(crate) fn id_header(self) -> HeaderName {
        match self {
            Api::S3 => HeaderName::from_static("x-amz-request-id"),
            Api::Native | Api::Website => HeaderName::from_static("x-request-id"),
        }
    }
}
