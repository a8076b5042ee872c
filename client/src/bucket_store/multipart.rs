//! Multipart uploads: any number of parts concurrently, in any order, then one commit.

use super::{BucketStore, body, convert};
use crate::options::PutOptions;
use ::object_store::multipart::{MultipartStore, PartId};
use ::object_store::path::Path;
use ::object_store::{MultipartId, MultipartUpload, PutMultipartOptions, PutPayload, PutResult, Result, UploadPart};
use async_trait::async_trait;
use cairn_common::file::Condition;
use cairn_common::ids::UploadId;
use cairn_common::wire::command::MultipartRef;
use convert::{generic, refused, stored_attributes};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

impl BucketStore {
    fn upload(&self, path: &Path, id: &MultipartId) -> Result<MultipartRef> {
        let upload = u64::from_str_radix(id, 16).map_err(|_| generic(format!("{id:?} is no upload")))?;
        Ok(MultipartRef { path: self.file(path)?, upload: UploadId(upload) })
    }
}

#[async_trait]
impl MultipartStore for BucketStore {
    async fn create_multipart(&self, path: &Path) -> Result<MultipartId> {
        self.create_multipart_opts(path, PutMultipartOptions::default()).await
    }

    async fn create_multipart_opts(&self, path: &Path, options: PutMultipartOptions) -> Result<MultipartId> {
        let (file, attributes) = (self.file(path)?, stored_attributes(options.attributes, &options.tags)?);
        let begun = self.client.begin_multipart(&file, attributes, None).await;
        Ok(format!("{:016x}", begun.map_err(|error| refused(&file, error))?.0))
    }

    async fn put_part(&self, path: &Path, id: &MultipartId, index: usize, payload: PutPayload) -> Result<PartId> {
        let upload = self.upload(path, id)?;
        let number = u32::try_from(index).ok().and_then(|index| index.checked_add(1));
        let number = number.ok_or_else(|| generic("there are too many parts"))?;
        let (body, length) = body(payload);
        let options = PutOptions { length: Some(length), ..PutOptions::default() };
        let part = self.client.put_part(&upload, number, body, options).await;
        let part = part.map_err(|error| refused(&upload.path, error))?;
        Ok(PartId { content_id: hex::encode(part.md5) })
    }

    async fn complete_multipart(&self, path: &Path, id: &MultipartId, mut parts: Vec<PartId>) -> Result<PutResult> {
        let upload = self.upload(path, id)?;
        if parts.is_empty() {
            // A file has one part at least, if only an empty one.
            parts.push(self.put_part(path, id, 0, PutPayload::default()).await?);
        }
        let parts = (1..).zip(parts).map(|(number, part)| (number, part.content_id)).collect();
        let completed = self.client.complete_multipart(&upload, parts, Condition::default(), BTreeMap::new()).await;
        Ok(convert::put_result(&completed.map_err(|error| refused(&upload.path, error))?))
    }

    async fn abort_multipart(&self, path: &Path, id: &MultipartId) -> Result<()> {
        let upload = self.upload(path, id)?;
        self.client.abort_multipart(&upload).await.map_err(|error| refused(&upload.path, error))
    }
}

/// An upload whose parts are numbered as they come.
#[derive(Debug)]
pub(super) struct Upload {
    store: BucketStore,
    path: Path,
    id: MultipartId,
    /// How many parts were begun.
    begun: usize,
    /// Those that are stored, by their place.
    stored: Arc<Mutex<BTreeMap<usize, PartId>>>,
}

impl Upload {
    pub(super) fn new(store: BucketStore, path: Path, id: MultipartId) -> Upload {
        Upload { store, path, id, begun: 0, stored: Arc::default() }
    }
}

#[async_trait]
impl MultipartUpload for Upload {
    fn put_part(&mut self, payload: PutPayload) -> UploadPart {
        let index = self.begun;
        self.begun += 1;
        let (store, path, id, stored) =
            (self.store.clone(), self.path.clone(), self.id.clone(), Arc::clone(&self.stored));
        Box::pin(async move {
            let part = store.put_part(&path, &id, index, payload).await?;
            stored.lock().unwrap_or_else(PoisonError::into_inner).insert(index, part);
            Ok(())
        })
    }

    async fn complete(&mut self) -> Result<PutResult> {
        let stored = self.stored.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if stored.len() < self.begun {
            let missing = self.begun - stored.len();
            return Err(generic(format!(
                "{missing} of {} parts are not stored: wait for all of them first",
                self.begun
            )));
        }
        self.store.complete_multipart(&self.path, &self.id, stored.into_values().collect()).await
    }

    async fn abort(&mut self) -> Result<()> {
        self.store.abort_multipart(&self.path, &self.id).await
    }
}
