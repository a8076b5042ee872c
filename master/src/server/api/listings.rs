//! The listings that S3 has, with the details that a gateway may want of their entries, and the user metadata that `sync` compares.

use super::access::Demand;
use super::policy::{AccessQuery, Grounds};
use super::request::Request;
use crate::query::{self, QueryError, Shown};
use crate::server::MasterServer;
use crate::store::MetaView;
use cairn_common::file::Condition;
use cairn_common::ids::Stamp;
use cairn_common::limits::LISTED_METADATA_NAMES_MAX;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::seam::FastMap;
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::{
    ListRequest, ListedFile, ListingPage, MasterError, MasterReply, MasterRequest, ReplyNotes,
};

impl MasterServer {
    /// Answers a request for files, versions, uploads or parts.
    pub(super) async fn listing(&self, request: &Request<'_>, body: MasterRequest) -> Result<MasterReply, MasterError> {
        let (shown, detailed) = (request.shown, request.call.options.listing_details);
        let wants_metadata =
            !request.call.options.listed_metadata.is_empty() && request.call.level >= ReplyNotes::LEVEL;
        let body = match body {
            MasterRequest::List(list) if wants_metadata && !detailed && list.at.is_none() => {
                return Box::pin(self.list_with_metadata(request, list)).await;
            }
            body => body,
        };
        let reply = self.read_on_pool(move |view| page(view, body, shown, detailed)).await?;
        reply.ok_or_else(|| MasterError::Bug("a request was taken for a listing".to_owned()))
    }

    /// A page of current files. The right to list does not cover their metadata: each file is judged as if it were looked at alone.
    async fn list_with_metadata(&self, request: &Request<'_>, list: ListRequest) -> Result<MasterReply, MasterError> {
        let names = &request.call.options.listed_metadata;
        if names.len() > LISTED_METADATA_NAMES_MAX {
            return Err(MasterError::BadRequest("too many names of metadata in one listing".to_owned()));
        }
        let (names, shown, asked) = (names.clone(), request.shown, list.clone());
        let judged = self.read_on_pool(move |view| query::list(view, &asked, shown)).await?;
        let readable = self.readable_of(request, &list.bucket, judged.files).await?;
        // Tags and ACLs were those of the moment. They were those of a version only if it is current before and after.
        let read = move |view: &dyn MetaView| {
            let (page, mut notes) = (query::list(view, &list, shown)?, ReplyNotes::default());
            notes.metadata = query::listed_metadata(view, &list.bucket, &page.files, &names)?;
            for (file, metadata) in page.files.iter().zip(&mut notes.metadata) {
                metadata.take_if(|_| readable.get(&file.key) != Some(&file.stamp));
            }
            Ok(MasterReply::Listed(page).with_notes(notes))
        };
        self.read_on_pool(read).await
    }

    /// Those of `files` that the caller may read, with their stamps.
    async fn readable_of(
        &self,
        request: &Request<'_>,
        bucket: &BucketName,
        files: Vec<ListedFile>,
    ) -> Result<FastMap<Key, Stamp>, MasterError> {
        let (rules, version, mut readable) = (self.rules(bucket)?, VersionSelector::Current, FastMap::default());
        for file in files {
            let path = FilePath { bucket: bucket.clone(), key: file.key };
            let stat = MasterRequest::Stat { path: path.clone(), version, condition: Condition::default() };
            let question =
                AccessQuery { who: request.principal, asking: request.context, call: request.call, request: &stat };
            let (read, known) = (Demand::read(&path, version), Some((bucket, rules.as_ref())));
            if self.decide_all(question, [&read], known, &mut Grounds::default())?.is_allowed() {
                readable.insert(path.key, file.stamp);
            }
            // Policies and ACLs may take a lookup for each file.
            tokio::task::consume_budget().await;
        }
        Ok(readable)
    }
}

/// `None`: the request is for no listing.
fn page(
    view: &dyn MetaView,
    request: MasterRequest,
    shown: Shown,
    detailed: bool,
) -> Result<Option<MasterReply>, QueryError> {
    let (page, details) = match request {
        MasterRequest::List(request) if detailed && request.at.is_none() => {
            let (page, details) = query::list_with_details(view, &request, shown)?;
            (ListingPage::Files(page), Some(details))
        }
        MasterRequest::List(request) => (ListingPage::Files(query::list(view, &request, shown)?), None),
        MasterRequest::ListVersions(request) => {
            let page = query::versions(view, &request, shown)?;
            let details = detailed.then(|| query::version_details(view, &request.bucket, &page.versions));
            (ListingPage::Versions(page), details.transpose()?)
        }
        MasterRequest::Uploads { bucket, prefix, delimiter, after, limit } => {
            let page = query::uploads(view, &bucket, &prefix, shown, delimiter.as_deref(), after.as_ref(), limit)?;
            let uploads = page.uploads.iter().map(|info| (&info.key, info.upload));
            let details = detailed.then(|| query::upload_details(view, &bucket, uploads));
            (ListingPage::Uploads(page), details.transpose()?)
        }
        MasterRequest::Parts { path, upload, after, limit } => {
            let page = query::parts(view, &path, upload, after, limit)?;
            let details = detailed.then(|| query::upload_details(view, &path.bucket, [(&path.key, upload)]));
            (ListingPage::Parts(Box::new(page)), details.transpose()?)
        }
        _ => return Ok(None),
    };
    Ok(Some(match details {
        Some(details) => MasterReply::Detailed(Box::new((page, details))),
        None => page.into(),
    }))
}
