//! Both ends of an import that a gateway runs: the bucket of the old store, and the bucket here, behind the gateway's own S3 API.

use crate::context::GatewayContext;
use axum::body::Body;
use axum::{Extension, Router};
use cairn_common::iam::session_token;
use cairn_common::name::BucketName;
use cairn_common::old_store::OldStore;
use cairn_common::seam::{BodyStream, CallError, TlsTrust};
use cairn_import::S3Bucket;
use cairn_import::s3_client::{Endpoint, InvalidStore, S3Body, S3Client, Signer};
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use http::{Request, Response, header};
use std::sync::Arc;
use std::time::Duration;
use tower::ServiceExt as _;

/// Marks requests of a gateway to itself that store what was fetched. Nothing that comes over a connection has it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fetched;

/// Why an object of the old store cannot be stored here.
#[derive(Clone, Debug, thiserror::Error)]
#[error("what was fetched from the old store cannot be stored: {0}")]
pub(crate) struct NotStored(pub(crate) String);

/// The S3 API of this gateway. It is a layer above, so whoever puts the gateway together hands it down.
pub(crate) struct OwnS3 {
    context: Arc<GatewayContext>,
    router: Box<dyn Fn() -> Option<Router> + Send + Sync>,
}

impl OwnS3 {
    /// `router` returns `None` once the gateway is dropped.
    pub(crate) fn new(
        context: Arc<GatewayContext>,
        router: impl Fn() -> Option<Router> + Send + Sync + 'static,
    ) -> OwnS3 {
        OwnS3 { context, router: Box::new(router) }
    }

    /// Its router; `None` once the gateway is dropped.
    pub(crate) fn router(&self) -> Option<Router> {
        (self.router)()
    }

    /// A bucket behind it, accessed on behalf of the key that named its old store.
    pub(crate) async fn bucket(&self, name: &BucketName, store: &OldStore) -> Result<Arc<S3Bucket>, NotStored> {
        let writer = &store.writer;
        let key = self.context.credentials.find(writer).await;
        let key = key.map_err(|problem| NotStored(format!("the access key {writer}: {problem}")))?;
        let region = self.context.options.region().to_owned();
        let token = key.check_token(None).is_err().then(|| session_token(&key.secret));
        let signer = Signer { access: writer.clone(), secret: key.secret.clone(), region, token };
        let router = self.router().ok_or_else(|| NotStored("the gateway is shutting down".to_owned()))?;
        let router = if store.is_switched() { router.layer(Extension(Fetched)) } else { router };
        let client =
            Arc::new(S3Client::own(Arc::new(move |request| ask(router.clone(), request).map(Ok).boxed()), signer));
        Ok(Arc::new(S3Bucket { client, name: name.to_string(), address: format!("cairn://{name}") }))
    }
}

async fn ask(router: Router, mut request: Request<S3Body>) -> Response<BodyStream> {
    let length = request.body().length();
    request.headers_mut().insert(header::CONTENT_LENGTH, length.into());
    let request = request.map(|body| match body {
        S3Body::Whole(bytes) => Body::from(bytes),
        S3Body::Stream(stream, _) => Body::from_stream(stream),
    });
    let Ok(answer) = router.oneshot(request).await;
    let lost = |error: axum::Error| CallError::Lost { address: "Cairn".to_owned(), reason: error.to_string() };
    answer.map(|body| body.into_data_stream().map_err(lost).boxed())
}

/// The bucket of an old store. `patience`: its response timeout, if not the default.
pub(crate) fn source_bucket(store: &OldStore, patience: Option<Duration>) -> Result<Arc<S3Bucket>, InvalidStore> {
    let trust = match store.certificates.as_str() {
        "" => TlsTrust::System,
        pem => TlsTrust::Pem(pem.as_bytes().to_vec()),
    };
    let signer = (!store.access.is_empty()).then(|| Signer {
        access: store.access.clone(),
        secret: String::from_utf8_lossy(&store.secret).into_owned(),
        region: store.region.clone(),
        token: None,
    });
    let client = S3Client::foreign(&trust, Endpoint::parse(&store.endpoint)?, signer, "the old store")?;
    let client = Arc::new(patience.into_iter().fold(client, S3Client::with_patience));
    Ok(Arc::new(S3Bucket { client, name: store.bucket.clone(), address: store.to_string() }))
}
