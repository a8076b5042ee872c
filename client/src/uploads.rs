//! Multipart uploads: parts in any order and in parallel, then one commit.

use crate::client::Client;
use crate::error::{Error, PutError};
use crate::options::PutOptions;
use crate::put::BodyOptions;
use crate::source::ByteSource;
use cairn_common::encryption::StreamSalt;
use cairn_common::file::{Attributes, Checksum, Condition};
use cairn_common::ids::UploadId;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::seam::{OsRandom, Random as _};
use cairn_common::version::VersionId;
use cairn_common::wire::Extensible;
use cairn_common::wire::appended::{AppendAt, AppendedChange, AppendedInfo, ChangeAppended, GetAppended};
use cairn_common::wire::command::{
    Command, CommandOutput, CommitPart, Committed, CompleteMultipart, MultipartRef, Refusal,
};
use cairn_common::wire::master::{MasterError, PartInfo, PartsPage, UploadsPage, call};
use cairn_common::wire::relay::KeyCall;
use std::collections::BTreeMap;

impl Client {
    /// Begins a multipart upload. `checksum`: the algorithm asked for, as S3 spells it, and whether of the full object.
    pub async fn begin_multipart(
        &self,
        path: &FilePath,
        attributes: Attributes,
        checksum: Option<(String, bool)>,
    ) -> Result<UploadId, Error> {
        self.begin(path, attributes, checksum, (None, Condition::default())).await
    }

    /// Begins an upload of `length` bytes that is appended to: each part follows the one before, whatever its size, and never replaces one. `condition`: on the version that it
    /// replaces when it is completed. It expires after [`APPENDED_UPLOAD_MS`](cairn_common::limits::APPENDED_UPLOAD_MS).
    pub async fn begin_resumable(
        &self,
        path: &FilePath,
        attributes: Attributes,
        length: u64,
        condition: Condition,
    ) -> Result<UploadId, Error> {
        self.begin(path, attributes, None, (Some(length), condition)).await
    }

    async fn begin(
        &self,
        path: &FilePath,
        attributes: Attributes,
        checksum: Option<(String, bool)>,
        (length, condition): (Option<u64>, Condition),
    ) -> Result<UploadId, Error> {
        let begin = |attributes| {
            let (path, checksum, condition) = (path.clone(), checksum.clone(), Box::new(condition.clone()));
            Command::BeginMultipart { path, attributes, checksum, length, condition }
        };
        let begun = match self.write(begin(attributes.clone())).await {
            Err(refused @ MasterError::Refused(Refusal::MustEncrypt(_))) => {
                let (_, encryption) = Box::pin(self.file_key(KeyCall::New(path.clone()))).await?.ok_or(refused)?;
                self.through_key_gateway().write(begin(Attributes { encryption: Some(encryption), ..attributes })).await
            }
            begun => begun,
        };
        Ok(begun?.try_into()?)
    }

    /// Stores a part, or replaces the one of that number. Durable when it returns. Of `options`, those that concern the body
    /// count; its MD5 is always computed.
    pub async fn put_part(
        &self,
        upload: &MultipartRef,
        number: u32,
        body: impl ByteSource,
        mut options: PutOptions,
    ) -> Result<PartInfo, PutError> {
        let mut relayed = None;
        if self.encrypts()
            && options.sealer.is_none()
            && self.bucket(&upload.path.bucket).await?.settings.encrypts.is_some()
        {
            let key = Box::pin(self.file_key(KeyCall::OfUpload(upload.clone()))).await?;
            let mut salt = StreamSalt([0; 16]);
            OsRandom.fill(&mut salt.0);
            options.sealer = key.map(|(key, _)| key.encryptor(salt, 0));
            relayed = Some(self.through_key_gateway());
        }
        relayed.as_ref().unwrap_or(self).store_part((upload, number), body, options, Command::CommitPart).await
    }

    /// Appends to an upload of [`Client::begin_resumable`] that has `offset` bytes in [`APPENDED_PARTS_MAX`](cairn_common::limits::APPENDED_PARTS_MAX) parts or
    /// more: makes its last part longer if that is `number`, or else begins the next. Returns that whole part. Otherwise as [`Client::put_part`].
    pub async fn append_part(
        &self,
        upload: &MultipartRef,
        (number, offset): (u32, u64),
        body: impl ByteSource,
        options: PutOptions,
    ) -> Result<PartInfo, PutError> {
        let command = |part| Command::AppendPart(part, Extensible(AppendAt { offset }));
        self.store_part((upload, number), body, options, command).await
    }

    /// Changes an upload of [`Client::begin_resumable`]. Durable when it returns; dropped before, it may or may not have happened.
    pub async fn change_appended(&self, upload: &MultipartRef, change: AppendedChange) -> Result<(), Error> {
        self.write(Command::ChangeAppended(Extensible(ChangeAppended { upload: upload.clone(), change }))).await?;
        Ok(())
    }

    /// What [`Client::parts`] does not say of such an upload. Masters of 0.2.0 refuse it. Cancel-safe.
    pub async fn appended(&self, upload: &MultipartRef) -> Result<AppendedInfo, Error> {
        Ok(self.call(call::Appended(Extensible(GetAppended { upload: upload.clone() }))).await?)
    }

    async fn store_part(
        &self,
        (upload, number): (&MultipartRef, u32),
        body: impl ByteSource,
        options: PutOptions,
        command: impl Fn(Box<CommitPart>) -> Command,
    ) -> Result<PartInfo, PutError> {
        let PutOptions { chunking, length, inspector, progress, sealer, .. } = options;
        let salt = sealer.as_ref().map(|sealer| sealer.salt());
        let bucket = &upload.path.bucket;
        let stored = self
            .store(
                bucket,
                body,
                BodyOptions { replaces: None, chunking, length, md5: true, inspector, progress, sealer },
            )
            .await?;
        let md5 = stored.md5.ok_or_else(MasterError::wrong_reply)?;
        let (root, length, checksums) = (stored.root, stored.length, stored.checksums.clone());
        let commit = |content| {
            let (upload, checksums) = (upload.clone(), checksums.clone());
            command(Box::new(CommitPart { upload, number, content, root, length, md5, checksums, salt }))
        };
        match self.commit_stored(bucket, stored, commit).await? {
            CommandOutput::Part { md5, length, stamp } => Ok(PartInfo { number, stamp, length, md5, checksums }),
            _ => Err(MasterError::wrong_reply().into()),
        }
    }

    /// Makes a part of bytes of a version of another file (`None`: the current one), without moving any. `range`: first byte and one past the last; `None`: all.
    pub async fn copy_part(
        &self,
        upload: &MultipartRef,
        number: u32,
        (from, from_version): (&FilePath, Option<VersionId>),
        from_condition: Condition,
        range: Option<(u64, u64)>,
    ) -> Result<PartInfo, Error> {
        let (upload, from) = (upload.clone(), from.clone());
        match self.write(Command::CopyPart { upload, number, from, from_version, from_condition, range }).await? {
            CommandOutput::Part { md5, length, stamp } => {
                Ok(PartInfo { number, stamp, length, md5, checksums: BTreeMap::new() })
            }
            _ => Err(MasterError::wrong_reply().into()),
        }
    }

    /// Makes the file. Repeating it within 24 hours gives the first answer again.
    pub async fn complete_multipart(
        &self,
        upload: &MultipartRef,
        parts: Vec<(u32, String)>,
        condition: Condition,
        checksums: BTreeMap<String, Checksum>,
    ) -> Result<Committed, Error> {
        let complete = CompleteMultipart { upload: upload.clone(), parts, condition, checksums };
        Ok(self.write(Command::CompleteMultipart(Box::new(complete))).await?.try_into()?)
    }

    /// Aborts an upload and releases its parts.
    pub async fn abort_multipart(&self, upload: &MultipartRef) -> Result<(), Error> {
        self.write(Command::AbortMultipart { upload: upload.clone() }).await?;
        Ok(())
    }

    /// Parts of an upload after number `after`, at most `limit` (0: all).
    pub async fn parts(&self, upload: &MultipartRef, after: u32, limit: u32) -> Result<PartsPage, Error> {
        let request = call::Parts { path: upload.path.clone(), upload: upload.upload, after, limit };
        Ok(self.call(request).await?)
    }

    /// Open multipart uploads of a bucket.
    pub async fn uploads(
        &self,
        bucket: &BucketName,
        prefix: &str,
        delimiter: Option<String>,
        after: Option<(String, Option<UploadId>)>,
        limit: u32,
    ) -> Result<UploadsPage, Error> {
        let (bucket, prefix) = (bucket.clone(), prefix.to_owned());
        Ok(self.call(call::Uploads { bucket, prefix, delimiter, after, limit }).await?)
    }
}
