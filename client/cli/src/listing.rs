//! The files below a prefix, page after page.

use crate::failure::Failure;
use crate::read_ahead::read_ahead;
use cairn_client::Client;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::BucketName;
use cairn_common::wire::master::{FilesPage, ListAfter, ListRequest, ListedFile, ListedMetadata};
use futures::{Stream, TryStreamExt as _};

/// All pages of a listing. Memory: one page.
pub(crate) fn pages(
    client: Client,
    bucket: BucketName,
    prefix: String,
    delimiter: Option<String>,
) -> impl Stream<Item = Result<FilesPage, Failure>> {
    client.list_pages(first_page(bucket, prefix, delimiter)).map_err(Failure::from)
}

fn first_page(bucket: BucketName, prefix: String, delimiter: Option<String>) -> ListRequest {
    ListRequest { bucket, prefix, delimiter, after: ListAfter::Start, limit: LIST_MAX_KEYS, at: None }
}

/// All files whose keys start with `prefix`, in the order of their keys.
pub(crate) fn files(
    client: Client,
    bucket: BucketName,
    prefix: String,
) -> impl Stream<Item = Result<ListedFile, Failure>> {
    files_up_to(client, bucket, prefix, None)
}

/// The same, each with its user metadata of these `names` if the listing shows it. The next page is fetched while one is used.
pub(crate) fn files_with_metadata(
    client: &Client,
    bucket: BucketName,
    prefix: String,
    names: &[&str],
) -> impl Stream<Item = Result<(ListedFile, ListedMetadata), Failure>> + use<> {
    read_ahead(client.list_pages_with_metadata(first_page(bucket, prefix, None), names), 1)
        .map_err(Failure::from)
        .map_ok(|(page, metadata)| futures::stream::iter(page.files.into_iter().zip(metadata).map(Ok)))
        .try_flatten()
}

/// Of those, the ones that have no `delimiter` after the prefix. Keys below one are not even listed.
pub(crate) fn files_up_to(
    client: Client,
    bucket: BucketName,
    prefix: String,
    delimiter: Option<String>,
) -> impl Stream<Item = Result<ListedFile, Failure>> {
    pages(client, bucket, prefix, delimiter)
        .map_ok(|page| futures::stream::iter(page.files.into_iter().map(Ok)))
        .try_flatten()
}
