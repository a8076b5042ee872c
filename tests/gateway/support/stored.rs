//! Buckets and files as the master has them, reached without the gateway.

use super::TestGateway;
use cairn_client::GetOptions;
use cairn_common::file::{Condition, FileInfo};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{ListAfter, ListRequest, MasterError, ReadOutcome};
use futures::TryStreamExt as _;
use std::collections::BTreeMap;

pub(crate) fn bucket(name: &str) -> BucketName {
    BucketName::new(name).unwrap()
}

impl TestGateway {
    /// Makes a bucket of the first tenant. Other tenants make theirs by a request.
    pub(crate) async fn make_bucket(&self, name: &str) {
        self.admin.create_bucket(&bucket(name), None).await.unwrap();
    }

    /// The file under a key of `bucket`, if there is one.
    pub(crate) async fn stored(&self, key: &str) -> Option<FileInfo> {
        self.stored_in("bucket", key).await
    }

    /// The same in any bucket of the first tenant.
    pub(crate) async fn stored_in(&self, bucket: &str, key: &str) -> Option<FileInfo> {
        match self.admin.stat(&FilePath::new(bucket, key).unwrap(), Condition::default()).await {
            Ok(ReadOutcome::Here(info)) => Some(info),
            Err(cairn_client::Error::Master(MasterError::Refused(Refusal::NoSuchFile(_)))) => None,
            other => panic!("{bucket}/{key}: {other:?}"),
        }
    }

    /// The text of all files of a bucket, by their keys.
    pub(crate) async fn texts(&self, name: &str) -> BTreeMap<String, String> {
        let (prefix, after) = (String::new(), ListAfter::Start);
        let request = ListRequest { bucket: bucket(name), prefix, delimiter: None, after, limit: 1000, at: None };
        let pages: Vec<_> = self.admin.list_pages(request).try_collect().await.unwrap();
        let mut texts = BTreeMap::new();
        for file in pages.into_iter().flat_map(|page| page.files) {
            let path = FilePath { bucket: bucket(name), key: file.key };
            let reader = self.admin.get(&path, GetOptions::default()).await.unwrap().into_file().unwrap();
            let pieces: Vec<_> = reader.try_collect().await.unwrap();
            texts.insert(path.key.as_str().to_owned(), String::from_utf8(pieces.concat()).unwrap());
        }
        texts
    }
}
