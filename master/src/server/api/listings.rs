//! The listings that S3 has, with the details that a gateway may want of their entries.

use super::request::Request;
use crate::query::{self, QueryError, Shown};
use crate::server::MasterServer;
use crate::store::MetaView;
use cairn_common::name::BucketName;
use cairn_common::wire::master::{ListingDetails, ListingPage, MasterError, MasterReply, MasterRequest};

impl MasterServer {
    /// Answers a request for files, versions, uploads or parts.
    pub(super) async fn listing(&self, request: &Request<'_>, body: MasterRequest) -> Result<MasterReply, MasterError> {
        let (shown, detailed) = (request.shown, request.call.options.listing_details);
        let reply = self.read_on_pool(move |view| page(view, body, shown, detailed)).await?;
        reply.ok_or_else(|| MasterError::Bug("a request was taken for a listing".to_owned()))
    }
}

/// `None`: the request is for no listing.
fn page(
    view: &dyn MetaView,
    request: MasterRequest,
    shown: Shown,
    detailed: bool,
) -> Result<Option<MasterReply>, QueryError> {
    let reply = |page: ListingPage, details: Option<ListingDetails>| match details {
        Some(details) => MasterReply::Detailed(Box::new((page, details))),
        None => page.into(),
    };
    let of_bucket = |bucket: &BucketName, page: ListingPage, detailed: bool| {
        let details = detailed.then(|| query::page_details(view, bucket, &page)).transpose()?;
        Ok(Some(reply(page, details)))
    };
    match request {
        MasterRequest::List(request) => {
            let page = ListingPage::Files(query::list(view, &request, shown)?);
            of_bucket(&request.bucket, page, detailed && request.at.is_none())
        }
        MasterRequest::ListVersions(request) => {
            of_bucket(&request.bucket, ListingPage::Versions(query::versions(view, &request, shown)?), detailed)
        }
        MasterRequest::Uploads { bucket, prefix, delimiter, after, limit } => {
            let page = query::uploads(view, &bucket, &prefix, shown, delimiter.as_deref(), after.as_ref(), limit)?;
            of_bucket(&bucket, ListingPage::Uploads(page), detailed)
        }
        MasterRequest::Parts { path, upload, after, limit } => {
            let page = ListingPage::Parts(Box::new(query::parts(view, &path, upload, after, limit)?));
            let details = detailed.then(|| query::upload_details(view, (&path.bucket, &path.key), upload));
            Ok(Some(reply(page, details.transpose()?)))
        }
        _ => Ok(None),
    }
}
