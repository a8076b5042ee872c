//! Copies of files: by reference, whatever the size. The bytes are read and stored again only where a copy cannot share them: for a
//! checksum that was not computed yet, under another key, or for another tenant.

use crate::checksum::Algorithm;
use crate::made_private::MadePrivate;
use crate::sse::{
    self, CustomerKey, EncryptionRequest, KeyError, Keyring, NewObjectKey, OpenError, OpenOutcome, must_encrypt,
};
use crate::upload::{BodyInspector, ExpectedChecksum, ExpectedDigests};
use cairn_client::{Client, Error, GetError, GetOptions, PutError, PutOptions, StreamSource};
use cairn_common::bucket::{SettingsError, Tags};
use cairn_common::chunk::Chunking;
use cairn_common::encryption::{Encryption, GatewayKey, KeyHolder};
use cairn_common::error::ErrorKind;
use cairn_common::file::{Attributes, Checksum, Condition, ConditionOutcome, ETagCondition, FileInfo};
use cairn_common::name::FilePath;
use cairn_common::policy::Action;
use cairn_common::system_attributes::{ObjectInfo, SystemAttributes};
use cairn_common::version::{Lock, VersionId, VersionSelector};
use cairn_common::wire::command::{Committed, CopyFile, Refusal};
use cairn_common::wire::master::{GetRange, MasterError, ReadOutcome};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How often a copy is restarted because what it was based on has changed.
const TRIES: usize = 5;

/// A copy to be made.
pub(crate) struct ObjectCopy {
    pub(crate) from: FilePath,
    /// Which version of the source.
    pub(crate) version: VersionSelector,
    pub(crate) from_condition: Condition,
    pub(crate) to: FilePath,
    pub(crate) condition: Condition,
    /// What the copy asks to be kept by; that of its source does not count.
    pub(crate) lock: Lock,
    /// What the copy gets instead of what its source has, but for its tags.
    pub(crate) attributes: Option<Attributes>,
    /// Its system attributes; `None`: what a copy inherits, or onto its own key all that the source has.
    pub(crate) system: Option<SystemAttributes>,
    /// Whether that lost its ACL.
    pub(crate) made_private: MadePrivate,
    /// The tags that the copy gets instead of those of its source.
    pub(crate) tags: Option<Tags>,
    /// A checksum that the copy must have.
    pub(crate) algorithm: Option<Algorithm>,
    /// How it is to be encrypted.
    pub(crate) wish: EncryptionRequest,
    /// The customer's key of the source.
    pub(crate) source_key: Option<CustomerKey>,
}

/// A copy that was made.
pub(crate) struct CopyOutcome {
    pub(crate) committed: Committed,
    pub(crate) checksums: BTreeMap<String, Checksum>,
    /// Which version it is a copy of.
    pub(crate) source_version: Option<VersionId>,
    /// How it is encrypted.
    pub(crate) encryption: Option<Encryption>,
}

/// A copy was not made.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CopyError {
    /// A condition on the source or on the target does not hold.
    #[error("a condition does not hold")]
    Condition,
    /// The masters say no, or cannot be asked.
    #[error(transparent)]
    Client(#[from] Error),
    /// The source cannot be read.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The copy cannot be stored.
    #[error(transparent)]
    Put(#[from] PutError),
}

impl From<KeyError> for CopyError {
    fn from(problem: KeyError) -> CopyError {
        OpenError::from(problem).into()
    }
}

impl CopyError {
    /// Whether the copy may have been refused for its ACL alone.
    fn may_be_of_acl(&self) -> bool {
        let CopyError::Put(PutError::Master(problem)) = self else { return false };
        matches!(
            problem,
            MasterError::Denied
                | MasterError::Refused(Refusal::NoAcls(_) | Refusal::BadSettings(SettingsError::PublicBlocked))
        )
    }

    /// Whether the source has changed since it was looked at, or the condition on the target does not hold.
    fn is_conflict(&self) -> bool {
        match self {
            CopyError::Open(OpenError::Get(problem)) => problem.kind() == ErrorKind::Conflict,
            CopyError::Put(problem) => problem.kind() == ErrorKind::Conflict,
            CopyError::Condition | CopyError::Client(_) | CopyError::Open(OpenError::Key(_)) => false,
        }
    }
}

/// What a copy does with the bytes of its source.
enum CopyMode {
    ByReference,
    /// They are stored again, encrypted under a key of their own or plain.
    Rewrite(Option<NewObjectKey>),
}

impl ObjectCopy {
    /// A copy with all that its source has.
    pub(crate) fn new(from: FilePath, to: FilePath) -> ObjectCopy {
        ObjectCopy {
            from,
            version: VersionSelector::Current,
            from_condition: Condition::default(),
            to,
            condition: Condition::default(),
            lock: Lock::default(),
            attributes: None,
            system: None,
            made_private: MadePrivate::default(),
            tags: None,
            algorithm: None,
            wish: EncryptionRequest::BucketDefault,
            source_key: None,
        }
    }

    /// Looks at the source, and copies exactly what it saw: attributes and checksums of one version never go with the bytes of
    /// another.
    pub(crate) async fn run(&self, keyring: &Keyring, client: &Client) -> Result<CopyOutcome, CopyError> {
        let mut tries = 1;
        loop {
            let source = match client.describe(&self.from, self.version, self.from_condition.clone()).await? {
                ReadOutcome::Here(info) => info,
                ReadOutcome::NotModified(_) => return Err(CopyError::Condition),
            };
            sse::check(keyring, &source, self.source_key.as_ref()).await?;
            if self.tags.is_none() && !source.attributes.tags.is_empty() {
                let is_current = self.version == VersionSelector::Current;
                let action = if is_current { Action::GetObjectTagging } else { Action::GetObjectVersionTagging };
                client.check_access(&self.from.bucket, Some(self.from.key.as_str()), action.right(), action).await?;
            }
            let problem = match self.make(keyring, client, &source).await {
                Ok(copied) => return Ok(copied),
                Err(problem) => problem,
            };
            let plain = matches!(&problem, CopyError::Put(problem) if must_encrypt(keyring, &self.to, problem));
            if tries == TRIES || !(plain || problem.is_conflict()) {
                return Err(problem);
            }
            tries += 1;
            if self.target_fails(client).await? {
                return Err(CopyError::Condition);
            }
        }
    }

    async fn make(&self, keyring: &Keyring, client: &Client, source: &ObjectInfo) -> Result<CopyOutcome, CopyError> {
        match self.bytes(keyring, source).await? {
            CopyMode::ByReference => match self.refer(client, source).await {
                // Two tenants never share stored bytes, even if one lets the other read.
                Err(PutError::Master(MasterError::Refused(Refusal::WrongDomain))) => {
                    let sealing = self.seal(keyring, source).await?;
                    self.rewrite(keyring, client, source, sealing).await
                }
                outcome => Ok(outcome?),
            },
            CopyMode::Rewrite(sealing) => self.rewrite(keyring, client, source, sealing).await,
        }
    }

    /// The key of the gateways that the copy is to be encrypted under, if any: the one that is asked for, that of its bucket, or the cluster's
    /// if its source is encrypted.
    async fn gateway_key(&self, keyring: &Keyring, source: &FileInfo) -> Result<Option<GatewayKey>, KeyError> {
        let is_sealed = source.attributes.encryption.is_some();
        Ok(match &self.wish {
            EncryptionRequest::Customer(_) => None,
            EncryptionRequest::Gateways(key) => Some(key.clone()),
            EncryptionRequest::BucketDefault => {
                let of_bucket = keyring.encrypts_under(&self.to.bucket).await?;
                of_bucket.or_else(|| is_sealed.then_some(GatewayKey::Cluster))
            }
        })
    }

    /// A new key for the copy, if it is to be encrypted.
    async fn seal(&self, keyring: &Keyring, source: &FileInfo) -> Result<Option<NewObjectKey>, KeyError> {
        match self.gateway_key(keyring, source).await? {
            Some(key) => NewObjectKey::of(keyring, &self.to.bucket, &EncryptionRequest::Gateways(key)).await,
            None => NewObjectKey::of(keyring, &self.to.bucket, &self.wish).await,
        }
    }

    /// The copy shares the bytes of its source if both are plain, or both are encrypted under the same key of the gateways, and no new
    /// checksum of them is wanted. A customer's key seals one file alone.
    async fn bytes(&self, keyring: &Keyring, source: &FileInfo) -> Result<CopyMode, KeyError> {
        let is_summed = self.algorithm.is_none_or(|algorithm| has_full(source, algorithm));
        let sealed = source.attributes.encryption.as_ref().map(|encryption| &encryption.holder);
        let wanted = self.gateway_key(keyring, source).await?.map(KeyHolder::Gateways);
        if is_summed && wanted.is_some() && wanted.as_ref() == sealed {
            return Ok(CopyMode::ByReference);
        }
        Ok(match self.seal(keyring, source).await? {
            None if is_summed => CopyMode::ByReference,
            sealing => CopyMode::Rewrite(sealing),
        })
    }

    /// What is stored with the copy, but for its checksums and its encryption.
    fn attributes_of(&self, source: &FileInfo) -> Attributes {
        let attributes = self.attributes.as_ref().unwrap_or(&source.attributes).clone();
        let tags = self.tags.as_ref().unwrap_or(&source.attributes.tags).clone();
        Attributes { tags, lock: self.lock, ..attributes }
    }

    async fn refer(&self, client: &Client, source: &ObjectInfo) -> Result<CopyOutcome, PutError> {
        let Attributes { checksums, encryption, .. } = source.attributes.clone();
        let inherited = source.system.of_copy();
        let is_kept = self.system.as_ref().is_none_or(|system| *system == inherited && source.system == inherited);
        let changed = self.attributes.is_some() || !is_kept || self.tags.is_some() || self.lock != Lock::default();
        let attributes = changed.then(|| Attributes {
            checksums: checksums.clone(),
            encryption: encryption.clone(),
            ..self.attributes_of(source)
        });
        let copy = CopyFile {
            from: self.from.clone(),
            from_version: self.version,
            from_condition: pinned(source),
            to: self.to.clone(),
            condition: self.condition.clone(),
            attributes,
        };
        let client = self.made_private.noting(client).with_system_attributes(self.system.clone().unwrap_or(inherited));
        let copied = client.copy_version(copy).await;
        let committed = copied.map_err(|Error::Master(problem)| PutError::Master(problem))?;
        Ok(CopyOutcome { committed, checksums, source_version: source.version, encryption })
    }

    /// Makes a copy that shares no bytes. To the masters a restore of that kind is a new file, so they refuse an ACL that they would
    /// otherwise drop.
    async fn rewrite(
        &self,
        keyring: &Keyring,
        client: &Client,
        source: &ObjectInfo,
        sealing: Option<NewObjectKey>,
    ) -> Result<CopyOutcome, CopyError> {
        let is_restore = self.system.is_none() && self.from == self.to;
        let inherited = || if is_restore { source.system.clone() } else { source.system.of_copy() };
        let mut system = self.system.clone().unwrap_or_else(inherited);
        let stored = self.store(keyring, &client.with_system_attributes(system.clone()), source, sealing).await;
        if !(is_restore && system.grants.take().is_some() && stored.as_ref().is_err_and(CopyError::may_be_of_acl)) {
            return stored;
        }
        let sealing = self.seal(keyring, source).await?;
        let stored = self.store(keyring, &client.with_system_attributes(system), source, sealing).await?;
        self.made_private.add(self.to.key.clone());
        Ok(stored)
    }

    /// Reads the source, and stores what it reads.
    async fn store(
        &self,
        keyring: &Keyring,
        client: &Client,
        source: &FileInfo,
        sealing: Option<NewObjectKey>,
    ) -> Result<CopyOutcome, CopyError> {
        let (range, version) = (GetRange::All, self.version);
        let options = GetOptions { range, version, condition: pinned(source), sealed: true };
        let reader = match sse::open(keyring, client, &self.from, options, self.source_key.as_ref()).await? {
            OpenOutcome::File(reader) => reader,
            OpenOutcome::NotModified(_) => return Err(CopyError::Condition),
        };
        let algorithm = self.algorithm.unwrap_or(Algorithm::Crc64Nvme);
        let expected = ExpectedDigests {
            checksums: BTreeMap::from([(algorithm, ExpectedChecksum::Unstated)]),
            ..ExpectedDigests::default()
        };
        let inspector = BodyInspector::new(expected, Arc::default());
        let computed = inspector.computed();
        let encryption = sealing.as_ref().map(|sealing| sealing.encryption.clone());
        let (attributes, checksums) = (self.attributes_of(source), BTreeMap::new());
        let options = PutOptions {
            attributes: Attributes { checksums, encryption: encryption.clone(), ..attributes },
            condition: self.condition.clone(),
            chunking: Some(Chunking::FIXED),
            length: Some(source.length),
            md5: true,
            inspector: Some(Box::new(inspector)),
            sealer: sealing.map(|sealing| sealing.sealer()),
            ..PutOptions::default()
        };
        let committed = client.put(&self.to, StreamSource(reader), options).await.map_err(of_source)?;
        let checksums = computed.get().cloned().unwrap_or_default();
        Ok(CopyOutcome { committed, checksums, source_version: source.version, encryption })
    }

    /// Whether it is the condition on the target that does not hold.
    async fn target_fails(&self, client: &Client) -> Result<bool, Error> {
        if self.condition.is_empty() {
            return Ok(false);
        }
        let found = match client.stat(&self.to, Condition::default()).await {
            Ok(ReadOutcome::Here(info)) => Some(info),
            Ok(ReadOutcome::NotModified(info)) => Some(*info),
            Err(problem) if problem.kind() == ErrorKind::NotFound => None,
            Err(problem) => return Err(problem),
        };
        Ok(self.condition.evaluate(found.as_ref().map(FileInfo::facts)) != ConditionOutcome::Holds)
    }
}

/// A body that could not be read is a source that could not be.
fn of_source(problem: PutError) -> CopyError {
    match problem {
        PutError::Source(problem) => match problem.downcast::<GetError>() {
            Ok(problem) => OpenError::from(problem).into(),
            Err(problem) => PutError::Source(problem).into(),
        },
        problem => problem.into(),
    }
}

/// The condition that the source is still what was looked at.
fn pinned(source: &FileInfo) -> Condition {
    let tag = ETagCondition::OneOf(vec![source.tags.native()]);
    Condition { if_match: Some(tag), ..Condition::default() }
}

fn has_full(source: &FileInfo, algorithm: Algorithm) -> bool {
    source.attributes.checksums.get(algorithm.name()).is_some_and(|checksum| checksum.parts.is_none())
}
