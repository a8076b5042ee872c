//! An open upload as the masters have it, and its steps: a part, its length, its end.

use super::super::problem::{Outcome, Problem, bad_request};
use super::headers::{self, UploadProgress};
use crate::sse::{self, BEGUN_PLAIN, Keyring, ObjectKey};
use cairn_client::{ByteSource, Client, Error, PutError, PutOptions};
use cairn_common::encryption::Encryption;
use cairn_common::file::{Attributes, Condition};
use cairn_common::limits::{APPENDED_MAX_BYTES, APPENDED_PARTS_MAX, GROWING_PARTS_MAX};
use cairn_common::wire::appended::AppendedChange;
use cairn_common::wire::command::{Committed, MultipartRef, Refusal};
use cairn_common::wire::master::{MasterError, PartInfo, PartsPage};
use http::{HeaderMap, StatusCode};
use std::collections::BTreeMap;

/// An open upload.
pub(super) struct UploadState {
    pub(super) named: MultipartRef,
    /// Bytes of the whole; `None`: they are declared later.
    pub(super) length: Option<u64>,
    /// Bytes that are durable.
    pub(super) offset: u64,
    pub(super) encryption: Option<Encryption>,
    attributes: Attributes,
    parts: Vec<PartInfo>,
}

impl UploadState {
    pub(super) async fn of(client: &Client, named: &MultipartRef) -> Outcome<UploadState> {
        let PartsPage { parts, appended, encryption, .. } = client.parts(named, 0, 0).await?;
        // An upload of S3 is none of these: its parts come in any order.
        let (bound, attributes) = appended.ok_or(MasterError::Refused(Refusal::NoSuchUpload(named.upload)))?;
        let mut length = Some(bound);
        // An upload whose length is deferred was begun with the greatest.
        if bound == APPENDED_MAX_BYTES {
            match client.appended(named).await {
                Err(Error::Master(error)) if error.is_unknown_request() => {}
                info => length = info?.length,
            }
        }
        let offset = parts.iter().map(|part| part.length).sum();
        Ok(UploadState { named: named.clone(), length, offset, encryption, attributes, parts })
    }

    /// Bytes that it still takes.
    pub(super) fn room(&self) -> u64 {
        self.length.unwrap_or(APPENDED_MAX_BYTES).saturating_sub(self.offset)
    }

    /// Whether it has all of its bytes.
    pub(super) fn is_whole(&self) -> bool {
        self.length.is_some_and(|length| self.offset >= length)
    }

    /// Whether appends make its last part longer by now. Those need bytes.
    pub(super) fn grows(&self) -> bool {
        self.parts.len() >= APPENDED_PARTS_MAX as usize
    }

    pub(super) fn headers(&self) -> HeaderMap {
        let (upload, attributes) = (self.named.upload, (!self.is_whole()).then_some(&self.attributes));
        headers::of_progress(&UploadProgress { upload, offset: self.offset, length: self.length, attributes })
    }

    /// Declares a deferred length, durably. Clients may repeat one that is known.
    pub(super) async fn declare(&mut self, client: &Client, length: u64) -> Outcome<()> {
        match self.length {
            None => client.change_appended(&self.named, AppendedChange::DeclareLength(length)).await?,
            Some(known) if known == length => {}
            Some(known) => return Err(bad_request(format!("The upload's length is {known}, and cannot be changed."))),
        }
        self.length = Some(length);
        Ok(())
    }

    /// The number of the part that the next bytes go into, and the options that encrypt them.
    pub(super) async fn next_part(
        &self,
        (client, keyring): (&Client, &Keyring),
        key: Option<&ObjectKey>,
    ) -> Outcome<(u32, PutOptions)> {
        let growing = self.parts.last().filter(|last| last.number > APPENDED_PARTS_MAX);
        if let Some(last) = growing {
            let Some(ObjectKey(key)) = key else { return Ok((last.number, PutOptions::default())) };
            // The salt is read first: the reservation then shows that it was still the last part's.
            let salt = client.appended(&self.named).await?.salt;
            match client.change_appended(&self.named, AppendedChange::ReserveStream(self.offset)).await {
                Ok(()) => {
                    let sealer = salt.map(|salt| key.encryptor(salt, last.length));
                    return Ok((last.number, PutOptions { sealer, ..PutOptions::default() }));
                }
                Err(Error::Master(MasterError::Refused(Refusal::InvalidPartOrder(_)))) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let number = self.parts.len() as u32 + 1;
        if number > APPENDED_PARTS_MAX + GROWING_PARTS_MAX {
            let detail =
                format!("More than {GROWING_PARTS_MAX} appends to this encrypted upload have failed. Begin it again.");
            return Err(Problem::new(
                StatusCode::CONFLICT,
                "too-many-parts",
                "The upload is in too many pieces",
                detail,
            ));
        }
        Ok((number, PutOptions { sealer: sse::part_sealer(keyring, key), ..PutOptions::default() }))
    }

    /// Stores bytes where [`UploadState::next_part`] has said. `Ok`: they are durable.
    pub(super) async fn put(
        &mut self,
        client: &Client,
        (number, options): (u32, PutOptions),
        body: impl ByteSource,
    ) -> Result<(), PutError> {
        let part = if self.grows() {
            client.append_part(&self.named, (number, self.offset), body, options).await?
        } else {
            client.put_part(&self.named, number, body, options).await?
        };
        let before = self.parts.pop_if(|last| last.number == number);
        self.offset += part.length - before.map_or(0, |before| before.length);
        self.parts.push(part);
        Ok(())
    }

    /// Makes the file, on the conditions that the upload was begun with.
    pub(super) async fn complete(&mut self, client: &Client, keyring: &Keyring) -> Outcome<Committed> {
        if self.parts.is_empty() {
            // A file has one part at least.
            let key = ObjectKey::of(keyring, self.encryption.as_ref(), None).await?;
            let next = self.next_part((client, keyring), key.as_ref()).await?;
            self.put(client, next, &b""[..]).await?;
        }
        let parts = self.parts.iter().map(|part| (part.number, hex::encode(part.md5))).collect();
        let complete = client.complete_multipart(&self.named, parts, Condition::default(), BTreeMap::new());
        complete.await.map_err(|problem| match problem {
            Error::Master(error) if sse::was_begun_plain(&error) => begun_plain(),
            problem => problem.into(),
        })
    }
}

/// The upload can never become a file.
pub(super) fn begun_plain() -> Problem {
    Problem::new(StatusCode::CONFLICT, "begun-plain", "The upload is not encrypted", format!("{BEGUN_PLAIN}."))
}
