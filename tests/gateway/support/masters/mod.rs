//! Masters that keep their state in memory: faithful in what a gateway can see (names, versions, conditions, listings, multipart
//! uploads), and without what it cannot (the log, quorums, leases, collection).

mod old_store;
mod rights;
mod uploads;

use super::chunks::MemoryChunks;
use async_trait::async_trait;
use bytes::Bytes;
use cairn_common::auth::{Mac, OpenTicket, ReadToken, WriteToken};
use cairn_common::bucket::{BucketSettings, ExpectedSettings};
use cairn_common::chunk::{ChunkId, Chunking};
use cairn_common::encryption::GatewayKey;
use cairn_common::file::{Attributes, Condition, ConditionOutcome, ETags, FileInfo};
use cairn_common::ids::{
    BootCount, BucketId, ClusterId, Domain, Epoch, Generation, KeyId, ManifestId, NodeId, SessionId, Stamp, TenantId,
    UploadId, WindowId,
};
use cairn_common::logging::{BucketLogging, LoggedBucket};
use cairn_common::manifest::{Entry, Extent, ManifestHead};
use cairn_common::membership::{Membership, Node, NodeState, Roles};
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::old_store::OldStore;
use cairn_common::ring::{Member, RingSpec};
use cairn_common::version::VersionId;
use cairn_common::wire::command::{
    Command, CommandOutput, CommitFile, Committed, DeleteOutcome, Grant, MultipartRef, NewContent, Refusal, Rights,
};
use cairn_common::wire::master::{
    Actor, BucketInfo, Caller, ChunkLocationsPage, Credential, FileContent, FilePartsPage, FilesPage, GetRange,
    KeyInfo, ListAfter, ListRequest, ListVersions, ListedFile, ManifestPage, Master, MasterCall, MasterError,
    MasterReply, MasterRequest, Opened, PartInfo, PartsInRange, PartsPage, PlacedEntry, ReadOutcome, Status, Usage,
    Version, VersionsPage,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// Far beyond the clock's reach, so that nothing ends.
const NEVER_MS: u64 = u64::MAX >> 1;

/// See the module.
pub(crate) struct MemoryMasters {
    state: Mutex<MastersState>,
    /// What every call answers instead, while it is set.
    failing: Mutex<Option<MasterError>>,
    /// Whose the bucket must be, as the last request said that came with such words.
    owner: Mutex<Option<TenantId>>,
    /// How often what was asked, by the name of the request.
    asked: Mutex<BTreeMap<&'static str, usize>>,
}

#[derive(Default)]
struct MastersState {
    last: u64,
    buckets: BTreeMap<BucketName, Bucket>,
    keys: BTreeMap<String, Credential>,
    staged: BTreeMap<UploadId, Vec<Entry>>,
    manifests: BTreeMap<ManifestId, Vec<Entry>>,
    finished: BTreeMap<UploadId, Committed>,
    /// Where access logs go.
    logging: BTreeMap<BucketName, BucketLogging>,
    /// Whether buckets take them.
    takes_logs: bool,
    /// What buckets go on with.
    old_stores: BTreeMap<BucketName, OldStore>,
    /// What applications have changed in them since.
    changed: BTreeSet<FilePath>,
    /// Lengths of the parts that files were made of, by their tags.
    parts: BTreeMap<String, Vec<u64>>,
    /// Where small parts are put when they become parts of a large file.
    chunks: Option<Arc<MemoryChunks>>,
}

#[derive(Clone)]
struct Bucket {
    id: BucketId,
    created: Stamp,
    settings: BucketSettings,
    files: BTreeMap<Key, File>,
    uploads: BTreeMap<(Key, UploadId), Upload>,
}

#[derive(Clone)]
struct File {
    info: FileInfo,
    body: StoredBody,
}

#[derive(Clone)]
enum StoredBody {
    /// Bytes, and the hash they had when they came.
    Inline(Bytes, [u8; 32]),
    Chunks(Vec<Entry>),
}

#[derive(Clone)]
struct Upload {
    begun: Stamp,
    attributes: Attributes,
    checksum: Option<(String, bool)>,
    length: Option<u64>,
    condition: Condition,
    parts: BTreeMap<u32, (PartInfo, StoredBody)>,
}

impl MemoryMasters {
    /// An empty cluster with one key that may do everything.
    pub(crate) fn new(access: &str, secret: &str, chunks: Arc<MemoryChunks>) -> MemoryMasters {
        let state = Mutex::new(MastersState { chunks: Some(Arc::clone(&chunks)), ..MastersState::default() });
        let masters =
            MemoryMasters { state, failing: Mutex::default(), owner: Mutex::default(), asked: Mutex::default() };
        masters.add_key(access, secret, true, vec![Grant { bucket: None, prefix: String::new(), rights: Rights::ALL }]);
        masters
    }

    /// Adds a key.
    pub(crate) fn add_key(&self, access: &str, secret: &str, cluster_admin: bool, grants: Vec<Grant>) {
        let key = KeyInfo {
            access: access.to_owned(),
            name: access.to_owned(),
            tenant: TenantId::FIRST,
            cluster_admin,
            grants,
            created: Stamp(1),
            expires: None,
        };
        let credential = Credential { key, secret: secret.to_owned() };
        self.state.lock().unwrap().keys.insert(access.to_owned(), credential);
    }

    /// Has all buckets take access logs, or none.
    pub(crate) fn take_logs(&self, takes: bool) {
        self.state.lock().unwrap().takes_logs = takes;
    }

    /// The text of all files of a bucket, by their keys. They are small.
    pub(crate) fn texts(&self, bucket: &str) -> BTreeMap<String, String> {
        let state = self.state.lock().unwrap();
        let text = |file: &File| match &file.body {
            StoredBody::Inline(bytes, _) => String::from_utf8(bytes.to_vec()).unwrap(),
            StoredBody::Chunks(_) => panic!("not inline"),
        };
        let files = &state.buckets[&BucketName::new(bucket).unwrap()].files;
        files.iter().map(|(key, file)| (key.as_str().to_owned(), text(file))).collect()
    }

    /// A key whose time is over.
    pub(crate) fn end_key(&self, access: &str) {
        let mut state = self.state.lock().unwrap();
        state.keys.get_mut(access).unwrap().key.expires = Some(Stamp::from_ms(1));
    }

    /// Gives a key to another tenant than that of all buckets.
    pub(crate) fn move_key(&self, access: &str, tenant: TenantId) {
        self.state.lock().unwrap().keys.get_mut(access).unwrap().key.tenant = tenant;
    }

    /// Removes a key.
    pub(crate) fn remove_key(&self, access: &str) {
        self.state.lock().unwrap().keys.remove(access);
    }

    /// Makes a bucket.
    pub(crate) fn make_bucket(&self, name: &str) {
        self.state.lock().unwrap().create_bucket(&BucketName::new(name).unwrap()).unwrap();
    }

    /// Has a bucket encrypt what is stored in it from now on, without telling the gateway.
    pub(crate) fn encrypt(&self, name: &str) {
        self.state.lock().unwrap().bucket(&BucketName::new(name).unwrap()).unwrap().settings.encrypts =
            Some(GatewayKey::Cluster);
    }

    /// Answers every call but those for membership with this.
    pub(crate) fn fail_with(&self, error: Option<MasterError>) {
        *self.failing.lock().unwrap() = error;
    }

    /// A file, if there is one.
    pub(crate) fn file(&self, bucket: &str, key: &str) -> Option<FileInfo> {
        let state = self.state.lock().unwrap();
        let bucket = state.buckets.get(&BucketName::new(bucket).unwrap())?;
        bucket.files.get(&Key::new(key).unwrap()).map(|file| file.info.clone())
    }

    /// Changes the bytes of an inline file without telling its hash.
    pub(crate) fn damage_inline(&self, bucket: &str, key: &str) {
        let mut state = self.state.lock().unwrap();
        let bucket = state.buckets.get_mut(&BucketName::new(bucket).unwrap()).unwrap();
        let file = bucket.files.get_mut(&Key::new(key).unwrap()).unwrap();
        let StoredBody::Inline(bytes, _) = &mut file.body else { panic!("not inline") };
        let mut bad = bytes.to_vec();
        bad[0] ^= 1;
        *bytes = bad.into();
    }

    /// How often a request of this name was made.
    pub(crate) fn asked(&self, name: &str) -> usize {
        self.asked.lock().unwrap().get(name).copied().unwrap_or_default()
    }

    /// How often anything was asked but for credentials, membership and access logs: what a refused request must not lead to.
    pub(crate) fn asked_for_real(&self) -> usize {
        let asked = self.asked.lock().unwrap();
        asked
            .iter()
            .filter(|(name, _)| !matches!(**name, "Credential" | "Membership" | "Logging" | "OldStore"))
            .map(|(_, count)| count)
            .sum()
    }

    /// Whose the bucket was said to be by the last request that said it.
    pub(crate) fn expected_owner(&self) -> Option<TenantId> {
        *self.owner.lock().unwrap()
    }

    /// Parts that open uploads hold.
    pub(crate) fn parts(&self) -> usize {
        let state = self.state.lock().unwrap();
        state.buckets.values().flat_map(|bucket| bucket.uploads.values()).map(|upload| upload.parts.len()).sum()
    }
}

#[async_trait]
impl Master for MemoryMasters {
    async fn call(&self, _: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        let name = name_of(&call.request);
        *self.asked.lock().unwrap().entry(name).or_default() += 1;
        if let MasterRequest::Membership { revision } = call.request {
            return Ok(MasterReply::Membership((revision < 1).then(|| Box::new(membership()))));
        }
        if let Some(error) = self.failing.lock().unwrap().clone() {
            return Err(error);
        }
        if let Some(Actor::Asking(asking)) = &call.actor
            && asking.owner.is_some()
        {
            *self.owner.lock().unwrap() = asking.owner;
            // All buckets are those of one tenant.
            if asking.owner != Some(TenantId::FIRST) {
                return Err(MasterError::Denied);
            }
        }
        let mut state = self.state.lock().unwrap();
        let allowed = match &call.actor {
            None => true,
            Some(Actor::Anonymous) => false,
            Some(Actor::LogDelivery(_)) => state.takes_logs,
            Some(Actor::Asking(asking)) => asking
                .access
                .as_ref()
                .is_some_and(|access| state.keys.contains_key(access) && state.may(access, &call.request)),
            Some(Actor::Key(access)) => state.keys.contains_key(access) && state.may(access, &call.request),
        };
        let by_ticket = matches!(call.request, MasterRequest::Page { .. } | MasterRequest::ReadTokens { .. });
        if !allowed && !by_ticket && !state.is_public(&call.request) {
            return Err(MasterError::Denied);
        }
        state.answer(call.request)
    }
}

fn name_of(request: &MasterRequest) -> &'static str {
    match request {
        MasterRequest::Write { command: Command::CommitFile(_), .. } => "CommitFile",
        MasterRequest::Write { .. } => "Write",
        MasterRequest::Membership { .. } => "Membership",
        MasterRequest::Credential { .. } => "Credential",
        MasterRequest::Stat { .. } => "Stat",
        MasterRequest::Open { .. } => "Open",
        MasterRequest::FileParts { .. } => "FileParts",
        MasterRequest::Bucket { .. } => "Bucket",
        MasterRequest::List(_) => "List",
        MasterRequest::Logging { .. } => "Logging",
        MasterRequest::OldStore { .. } => "OldStore",
        _ => "other",
    }
}

impl MastersState {
    fn stamp(&mut self) -> Stamp {
        self.last += 1;
        Stamp::from_ms(1_795_000_000_000).next(self.last)
    }

    fn answer(&mut self, request: MasterRequest) -> Result<MasterReply, MasterError> {
        Ok(match request {
            MasterRequest::Write { command, .. } => MasterReply::Done(self.write_noted(command)?),
            MasterRequest::OldStore { bucket } => {
                let store = self.old_stores.get(&bucket).cloned().map(Box::new);
                MasterReply::OldStore { store, any: !self.old_stores.is_empty() }
            }
            MasterRequest::ChangedNames { bucket, names } => MasterReply::ChangedNames(self.changed(&bucket, names)),
            MasterRequest::WriteTokens { window, .. } => {
                let token = WriteToken {
                    key: KeyId(1),
                    domain: Domain(1),
                    window,
                    limit_bytes: u64::MAX,
                    allows_dedup: false,
                    expires_ms: NEVER_MS,
                    mac: Mac([0; 16]),
                };
                MasterReply::WriteTokens { tokens: vec![(NodeId(1), token)] }
            }
            MasterRequest::Bucket { name } => MasterReply::Bucket(self.bucket_info(&name)?),
            MasterRequest::Buckets { after: _ } => {
                let names: Vec<BucketName> = self.buckets.keys().cloned().collect();
                let infos = names.iter().map(|name| self.bucket_info(name));
                MasterReply::Buckets(cairn_common::wire::master::BucketsPage {
                    buckets: infos.collect::<Result<_, Refusal>>()?,
                    next: None,
                })
            }
            MasterRequest::Stat { path, condition, .. } => {
                MasterReply::File(Box::new(match self.read(&path, &condition)? {
                    ReadOutcome::Here(file) => ReadOutcome::Here(file.info),
                    ReadOutcome::NotModified(info) => ReadOutcome::NotModified(info),
                }))
            }
            MasterRequest::FileParts { path, after, limit, .. } => {
                let ReadOutcome::Here(file) = self.read(&path, &Condition::default())? else { unreachable!() };
                let lengths = self.parts.get(&file.info.tags.s3()).cloned().unwrap_or_default();
                let lengths = lengths.into_iter().skip(after as usize).take(limit as usize).collect();
                MasterReply::FileParts(Box::new(FilePartsPage { info: file.info, lengths, sums: None }))
            }
            MasterRequest::Open { path, condition, range, .. } => {
                MasterReply::Opened(Box::new(self.open(&path, &condition, range)?))
            }
            MasterRequest::Page { ticket, offset, end } => {
                let entries = self.manifests.get(&ticket.manifest).ok_or(MasterError::BadTicket)?;
                MasterReply::Page(page(entries, offset, end))
            }
            MasterRequest::ReadTokens { .. } => MasterReply::ReadTokens(vec![(NodeId(1), read_token())]),
            MasterRequest::Encryption { bucket } => {
                let bucket = bucket.and_then(|name| self.buckets.get(&name));
                let always = bucket.and_then(|bucket| bucket.settings.encrypts.clone());
                MasterReply::Encryption(Box::new(cairn_common::wire::master::GatewayEncryption {
                    key: [7; 32],
                    always,
                }))
            }
            MasterRequest::Cors { bucket } => MasterReply::Cors(
                self.buckets.get(&bucket).map(|bucket| bucket.settings.cors.clone()).unwrap_or_default(),
            ),
            MasterRequest::BucketAccess { bucket } => MasterReply::BucketAccess(self.buckets.get(&bucket).map(|_| {
                Box::new(cairn_common::wire::master::BucketAccess {
                    tenant: TenantId::FIRST,
                    ownership: None,
                    acl: cairn_common::policy::Acl::private(),
                    block: None,
                })
            })),
            MasterRequest::Website { bucket } => {
                MasterReply::Website(self.buckets.get(&bucket).and_then(|bucket| bucket.settings.website.clone()))
            }
            MasterRequest::Logging { bucket } => {
                let logging = self.logging.get(&bucket).cloned();
                let logged = logging.map(|logging| Box::new(LoggedBucket { owner: TenantId::FIRST, logging }));
                MasterReply::Logging { logged, any: !self.logging.is_empty() }
            }
            MasterRequest::Lifecycle { bucket } => MasterReply::Lifecycle(
                self.buckets.get(&bucket).map(|bucket| bucket.settings.lifecycle.clone()).unwrap_or_default(),
            ),
            MasterRequest::ListVersions(request) => MasterReply::Versions(self.versions(request)?),
            MasterRequest::List(request) => MasterReply::Listed(self.list(&request)?),
            MasterRequest::Parts { path, upload, after, limit } => {
                let upload = self.upload(&MultipartRef { path, upload })?;
                let limit = if limit == 0 { usize::MAX } else { limit as usize };
                let mut parts = upload.parts.range(after + 1..).map(|(_, (info, _))| info.clone());
                let page = parts.by_ref().take(limit).collect();
                MasterReply::Parts(PartsPage {
                    parts: page,
                    more: parts.next().is_some(),
                    checksum: upload.checksum.clone(),
                    appended: upload.length.map(|length| (length, upload.attributes.clone())),
                    encryption: upload.attributes.encryption.clone(),
                })
            }
            MasterRequest::Uploads { bucket, prefix, delimiter, after, limit } => {
                MasterReply::Uploads(self.uploads(&bucket, &prefix, delimiter.as_deref(), after, limit as usize)?)
            }
            MasterRequest::Credential { access } => MasterReply::Credential(self.keys.get(&access).cloned()),
            MasterRequest::LocateChunks { path, .. } => {
                let ReadOutcome::Here(file) = self.read(&path, &Condition::default())? else { unreachable!() };
                MasterReply::ChunkLocations(ChunkLocationsPage {
                    info: file.info,
                    replicas: 1,
                    entries: Vec::new(),
                    more: false,
                    inline: matches!(file.body, StoredBody::Inline(..)),
                    manifest: None,
                })
            }
            MasterRequest::CheckAccess { .. } => MasterReply::Allowed(Some(TenantId::FIRST)),
            MasterRequest::Status => MasterReply::Status(Box::new(self.status())),
            other => return Err(MasterError::BadRequest(format!("{other:?}"))),
        })
    }

    fn write(&mut self, command: Command) -> Result<CommandOutput, Refusal> {
        let expires = Stamp::from_ms(NEVER_MS >> Stamp::COUNTER_BITS);
        Ok(match command {
            Command::OpenSession { .. } => CommandOutput::Session { session: SessionId(self.stamp().0), expires },
            Command::OpenWindow => CommandOutput::Window { window: WindowId(self.stamp().0), expires },
            Command::RenewSession { .. } | Command::EndSession { .. } | Command::CloseWindow { .. } => {
                CommandOutput::Nothing
            }
            Command::CreateBucket { name, .. } => CommandOutput::Bucket { bucket: self.create_bucket(&name)? },
            Command::DeleteBucket { name } => {
                let bucket = self.bucket(&name)?;
                if !bucket.files.is_empty() || !bucket.uploads.is_empty() {
                    return Err(Refusal::BucketNotEmpty(name));
                }
                self.buckets.remove(&name);
                CommandOutput::Nothing
            }
            Command::CommitFile(commit) => CommandOutput::Committed(self.commit_file(*commit)?),
            Command::DeleteFiles { bucket, files } => CommandOutput::Deleted(self.delete(&bucket, files)?),
            Command::CopyFile(copy) => {
                let source = self.source(&copy.from, &copy.from_condition)?;
                let attributes = copy.attributes.unwrap_or(source.info.attributes);
                self.must_be_right(&copy.to, &attributes)?;
                CommandOutput::Committed(self.place(
                    &copy.to,
                    &copy.condition,
                    source.info.tags,
                    attributes,
                    source.body,
                )?)
            }
            Command::AtomicBatch { bucket, changes } => {
                let (before, mut each) = (self.buckets.clone(), Vec::new());
                for (index, change) in (0..).zip(&changes) {
                    let done = self.write(change.to_command(&bucket));
                    each.push(done.map_err(|reason| {
                        self.buckets = before.clone();
                        Refusal::OneOfSeveral { index, reason: Box::new(reason) }
                    })?);
                }
                CommandOutput::Together { stamp: self.stamp(), each }
            }
            Command::RenameFile { from, to, from_condition, condition } => {
                let source = self.source(&from, &from_condition)?;
                let target = FilePath { bucket: from.bucket.clone(), key: to };
                let File { info, body } = source;
                let committed = self.place(&target, &condition, info.tags, info.attributes, body)?;
                if target.key != from.key {
                    self.bucket(&from.bucket)?.files.remove(&from.key);
                }
                CommandOutput::Committed(committed)
            }
            Command::BeginStaging { .. } => {
                let id = UploadId(self.stamp().0);
                self.staged.insert(id, Vec::new());
                CommandOutput::Upload(id)
            }
            Command::AppendSegment { staging, entries, .. } => {
                self.staged.get_mut(&staging).ok_or(Refusal::NoSuchUpload(staging))?.extend(entries);
                CommandOutput::Appended { segments: 0 }
            }
            Command::BeginMultipart { path, attributes, checksum, length, condition } => {
                let begun = self.stamp();
                let id = UploadId(begun.0);
                let upload =
                    Upload { begun, attributes, checksum, length, condition: *condition, parts: BTreeMap::new() };
                self.bucket(&path.bucket)?.uploads.insert((path.key, id), upload);
                CommandOutput::Upload(id)
            }
            Command::CommitPart(commit) => self.commit_part(*commit)?,
            Command::CopyPart { upload, number, from, from_condition, range, .. } => {
                self.copy_part(&upload, number, &from, &from_condition, range)?
            }
            Command::CompleteMultipart(complete) => CommandOutput::Committed(self.complete(*complete)?),
            Command::AbortMultipart { upload } => {
                self.upload(&upload)?;
                let MultipartRef { path, upload } = upload;
                self.bucket(&path.bucket)?.uploads.remove(&(path.key, upload));
                CommandOutput::Nothing
            }
            Command::SetBucket { name, change } => {
                change.check()?;
                let BucketSettings {
                    quota,
                    public,
                    tags,
                    lifecycle,
                    cors,
                    website,
                    encrypts,
                    history_ms,
                    notifications,
                    ..
                } = &mut self.bucket(&name)?.settings;
                let found = ExpectedSettings {
                    quota: *quota,
                    public: public.clone(),
                    tags: tags.clone(),
                    history_ms: *history_ms,
                };
                if change.seen.as_ref().is_some_and(|seen| **seen != found) {
                    return Err(Refusal::BucketChanged(name));
                }
                *history_ms = change.history_ms.unwrap_or(*history_ms);
                *quota = change.quota(*quota);
                *encrypts = change.encrypts.unwrap_or_else(|| encrypts.clone());
                *public = change.public.unwrap_or_else(|| public.clone());
                *tags = change.tags.unwrap_or_else(|| tags.clone());
                *cors = change.cors.unwrap_or_else(|| cors.clone());
                *notifications = change.notifications.unwrap_or_else(|| notifications.clone());
                *website = change.website.unwrap_or_else(|| website.clone());
                *lifecycle = change.lifecycle.unwrap_or_else(|| lifecycle.clone());
                CommandOutput::Nothing
            }
            Command::SetLogging { bucket, logging } => {
                self.logging.retain(|other, _| *other != bucket);
                self.logging.extend(logging.map(|logging| (bucket, logging)));
                CommandOutput::Nothing
            }
            Command::SetTags { path, tags, .. } => {
                let found = self.bucket(&path.bucket)?.files.get_mut(&path.key);
                found.ok_or(Refusal::NoSuchFile(path))?.info.attributes.tags = tags;
                CommandOutput::Nothing
            }
            other => return Err(Refusal::Invalid(format!("{other:?}"))),
        })
    }

    fn create_bucket(&mut self, name: &BucketName) -> Result<BucketId, Refusal> {
        if self.buckets.contains_key(name) {
            return Err(Refusal::BucketExists { name: name.clone(), same_tenant: true });
        }
        let created = self.stamp();
        let bucket = Bucket {
            id: BucketId(created.0),
            created,
            settings: BucketSettings::default(),
            files: BTreeMap::new(),
            uploads: BTreeMap::new(),
        };
        let id = bucket.id;
        self.buckets.insert(name.clone(), bucket);
        Ok(id)
    }

    fn bucket(&mut self, name: &BucketName) -> Result<&mut Bucket, Refusal> {
        self.buckets.get_mut(name).ok_or_else(|| Refusal::NoSuchBucket(name.clone()))
    }

    fn bucket_info(&mut self, name: &BucketName) -> Result<BucketInfo, Refusal> {
        let bucket = self.bucket(name)?;
        let usage = Usage {
            files: bucket.files.len() as u64,
            bytes: bucket.files.values().map(|file| file.info.length).sum(),
            uploads: bucket.uploads.len() as u64,
            pending_bytes: 0,
            ..Usage::default()
        };
        let (id, created, settings) = (bucket.id, bucket.created, bucket.settings.clone());
        Ok(BucketInfo {
            name: name.clone(),
            id,
            tenant: TenantId::FIRST,
            created,
            replicas: 1,
            replicas_follow: true,
            usage,
            settings,
        })
    }

    fn find(&mut self, path: &FilePath) -> Result<Option<File>, Refusal> {
        Ok(self.bucket(&path.bucket)?.files.get(&path.key).cloned())
    }

    fn read(&mut self, path: &FilePath, condition: &Condition) -> Result<ReadOutcome<File>, Refusal> {
        let found = self.find(path)?.ok_or_else(|| Refusal::NoSuchFile(path.clone()))?;
        match condition.evaluate(Some(found.info.facts())) {
            ConditionOutcome::Holds => Ok(ReadOutcome::Here(found)),
            ConditionOutcome::Failed => Err(Refusal::ConditionFailed { path: path.clone() }),
            ConditionOutcome::NotModified => Ok(ReadOutcome::NotModified(Box::new(found.info))),
        }
    }

    fn source(&mut self, path: &FilePath, condition: &Condition) -> Result<File, Refusal> {
        match self.read(path, condition)? {
            ReadOutcome::Here(file) => Ok(file),
            ReadOutcome::NotModified(_) => Err(Refusal::ConditionFailed { path: path.clone() }),
        }
    }

    /// The fake keeps no history: every file is its only version.
    fn versions(&mut self, request: ListVersions) -> Result<VersionsPage, Refusal> {
        let ListVersions { bucket, prefix, delimiter, after, limit } = request;
        let after = after.map_or(ListAfter::Start, |(key, _)| ListAfter::Token(key));
        let listed = self.list(&ListRequest { bucket, prefix, delimiter, after, limit, at: None })?;
        let version = |file: ListedFile| Version {
            key: file.key,
            id: VersionId::Null,
            stamp: file.stamp,
            latest: true,
            file: Some((file.length, file.tags)),
        };
        Ok(VersionsPage {
            versions: listed.files.into_iter().map(version).collect(),
            prefixes: listed.prefixes,
            next: listed.next.map(|key| (key, Some(VersionId::Null))),
        })
    }

    fn open(
        &mut self,
        path: &FilePath,
        condition: &Condition,
        range: GetRange,
    ) -> Result<ReadOutcome<Opened>, Refusal> {
        let file = match self.read(path, condition)? {
            ReadOutcome::Here(file) => file,
            ReadOutcome::NotModified(info) => return Ok(ReadOutcome::NotModified(info)),
        };
        let info = file.info;
        let range = match (range, self.parts.get(&info.tags.s3())) {
            (GetRange::Part(number), Some(lengths)) => {
                let before = lengths.iter().take(number as usize - 1).sum::<u64>();
                lengths.get(number as usize - 1).map(|length| (before, before + length))
            }
            (range, _) => range.of(info.length),
        };
        let parts = PartsInRange::default();
        let Some((start, end)) = range else {
            return Ok(ReadOutcome::Here(Opened { info, range: (0, 0), parts, content: FileContent::Unsatisfiable }));
        };
        let content = match file.body {
            // The hash of what was stored, not of what is there now.
            StoredBody::Inline(bytes, hash) => FileContent::Inline { bytes, hash },
            StoredBody::Chunks(entries) => {
                let manifest = ManifestId(self.stamp().0);
                let page = page(&entries, start, end);
                let head = ManifestHead {
                    root: info.tags.root,
                    length: info.length,
                    entries: entries.len() as u64,
                    chunking: Some(Chunking::FIXED),
                };
                self.manifests.insert(manifest, entries);
                let ticket = OpenTicket { manifest, domain: Domain(1), expires_ms: NEVER_MS, mac: Mac([0; 16]) };
                FileContent::Chunks { ticket, head, page }
            }
        };
        Ok(ReadOutcome::Here(Opened { info, range: (start, end), parts, content }))
    }

    fn commit_file(&mut self, commit: CommitFile) -> Result<Committed, Refusal> {
        commit.attributes.check()?;
        let CommitFile { path, content, root, length, tag, attributes, condition, posted: _ } = commit;
        self.must_be_right(&path, &attributes)?;
        let body = self.body(content)?;
        assert_eq!(body.length(), length, "the gateway states the right length");
        self.place(&path, &condition, ETags { root, s3: tag }, attributes, body)
    }

    /// Refuses what is plain and must not be.
    fn must_be_right(&mut self, path: &FilePath, attributes: &Attributes) -> Result<(), Refusal> {
        let plain = self.bucket(&path.bucket)?.settings.encrypts.is_some() && attributes.encryption.is_none();
        if plain { Err(Refusal::MustEncrypt(path.bucket.clone())) } else { Ok(()) }
    }

    fn body(&mut self, content: NewContent) -> Result<StoredBody, Refusal> {
        Ok(match content {
            NewContent::Inline(bytes) => StoredBody::inline(bytes),
            NewContent::Chunks(chunks) => {
                let mut entries = match chunks.staging {
                    Some(staging) => self.staged.remove(&staging).ok_or(Refusal::NoSuchUpload(staging))?,
                    None => Vec::new(),
                };
                entries.extend(chunks.tail);
                StoredBody::Chunks(entries)
            }
        })
    }

    fn place(
        &mut self,
        path: &FilePath,
        condition: &Condition,
        tags: ETags,
        attributes: Attributes,
        body: StoredBody,
    ) -> Result<Committed, Refusal> {
        let before = self.find(path)?;
        if condition.evaluate(before.as_ref().map(|file| file.info.facts())) != ConditionOutcome::Holds {
            return Err(Refusal::ConditionFailed { path: path.clone() });
        }
        let stamp = self.stamp();
        let length = body.length();
        let info = FileInfo { stamp, version: None, length, tags, attributes, damaged: false };
        self.bucket(&path.bucket)?.files.insert(path.key.clone(), File { info, body });
        Ok(Committed { stamp, version: None, length, tags, replicas_durable: 1, replaced: before.is_some() })
    }

    fn delete(&mut self, name: &BucketName, files: Vec<(Key, Condition)>) -> Result<Vec<DeleteOutcome>, Refusal> {
        let bucket = self.bucket(name)?;
        let delete = |(key, condition): (Key, Condition)| {
            let found = bucket.files.get(&key).map(|file| file.info.facts());
            let there = found.is_some();
            if condition.evaluate(found) != ConditionOutcome::Holds {
                return DeleteOutcome::ConditionFailed;
            }
            bucket.files.remove(&key);
            if there { DeleteOutcome::Removed } else { DeleteOutcome::Absent }
        };
        Ok(files.into_iter().map(delete).collect())
    }

    fn list(&mut self, request: &ListRequest) -> Result<FilesPage, Refusal> {
        let bucket = self.bucket(&request.bucket)?;
        let mut listed = FilesPage { files: Vec::new(), prefixes: Vec::new(), next: None };
        let mut last: Option<String> = None;
        for (key, file) in &bucket.files {
            let Some(rest) = key.as_str().strip_prefix(request.prefix.as_str()) else { continue };
            let folded = fold(&request.prefix, rest, request.delimiter.as_deref());
            let passed = match &request.after {
                ListAfter::Start => false,
                ListAfter::Name(name) => key.as_str() <= name.as_str(),
                ListAfter::Token(name) => key.as_str() <= name.as_str() || folded.as_ref() == Some(name),
            };
            if passed || folded.as_ref().is_some_and(|folded| listed.prefixes.last() == Some(folded)) {
                continue;
            }
            if listed.files.len() + listed.prefixes.len() == request.limit as usize {
                listed.next = last;
                break;
            }
            last = Some(folded.clone().unwrap_or_else(|| key.as_str().to_owned()));
            match folded {
                Some(folded) => listed.prefixes.push(folded),
                None => listed.files.push(ListedFile {
                    key: key.clone(),
                    stamp: file.info.stamp,
                    length: file.info.length,
                    tags: file.info.tags,
                }),
            }
        }
        Ok(listed)
    }

    fn status(&self) -> Status {
        Status {
            membership: membership(),
            heartbeats: BTreeMap::new(),
            usage: Usage::default(),
            buckets: self.buckets.len() as u64,
            releasing: 0,
            misplaced: 0,
            stamp: Stamp(self.last),
            term: 1,
            applied: self.last,
            leader: Some(NodeId(1)),
            lag: 0,
            alarms: Vec::new(),
            collect: Default::default(),
            holds: Vec::new(),
            rebalance: Default::default(),
            entries: self.last,
            commands: self.last,
            level: 1,
        }
    }
}

impl StoredBody {
    fn inline(bytes: Bytes) -> StoredBody {
        let hash = ChunkId::of(&bytes).0;
        StoredBody::Inline(bytes, hash)
    }

    fn length(&self) -> u64 {
        match self {
            StoredBody::Inline(bytes, _) => bytes.len() as u64,
            StoredBody::Chunks(entries) => entries.iter().map(|entry| entry.length).sum(),
        }
    }
}

/// The stretch of a list of entries from `start` to `end`.
fn cut(entries: &[Entry], start: u64, end: u64) -> Vec<Entry> {
    placed(entries, start, end).into_iter().map(|(_, entry)| entry).collect()
}

/// Entries that lie in `start..end`, each cut to it, with their places.
fn placed(entries: &[Entry], start: u64, end: u64) -> Vec<(u64, Entry)> {
    let mut at = 0;
    let mut found = Vec::new();
    for entry in entries {
        let next = at + entry.length;
        let (from, to) = (at.max(start), next.min(end));
        if from < to {
            let mut entry = entry.clone();
            let Extent::Chunk { offset, .. } = &mut entry.extent else { panic!("only chunks here") };
            *offset += (from - at) as u32;
            entry.length = to - from;
            found.push((from, entry));
        }
        at = next;
    }
    found
}

fn fold(prefix: &str, rest: &str, delimiter: Option<&str>) -> Option<String> {
    let delimiter = delimiter?;
    let at = rest.find(delimiter)?;
    Some(format!("{prefix}{}", &rest[..at + delimiter.len()]))
}

/// A short page, so that long files need several.
fn page(entries: &[Entry], start: u64, end: u64) -> ManifestPage {
    let replicas = vec![(NodeId(1), read_token())];
    let entries = placed(entries, start, end).into_iter().take(5);
    let entries = entries.map(|(offset, entry)| PlacedEntry { offset, entry, replicas: replicas.clone() });
    ManifestPage { entries: entries.collect(), expires_ms: NEVER_MS }
}

fn read_token() -> ReadToken {
    ReadToken { key: KeyId(1), expires_ms: NEVER_MS, mac: Mac([0; 16]) }
}

fn membership() -> Membership {
    let node = Node {
        id: NodeId(1),
        name: "node-1".to_owned(),
        zone: "a".to_owned(),
        weight: 1,
        address: "http://127.0.0.1:1".to_owned(),
        roles: Roles { master: true, chunkserver: true, gateway: true },
        state: NodeState::Live,
        boot: BootCount(1),
        volumes: BTreeMap::new(),
    };
    let member = Member { node: NodeId(1), zone: "a".to_owned(), weight: 1 };
    Membership {
        cluster: ClusterId([1; 16]),
        generation: Generation(1),
        revision: 1,
        nodes: BTreeMap::from([(NodeId(1), node)]),
        rings: vec![RingSpec::new(Epoch(1), vec![member])],
        replicas: 1,
        replicas_rise: false,
        voters: 3,
    }
}
