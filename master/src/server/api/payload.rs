//! What a command brings beside names: all that masters check, or tell policies, before it enters the log.
//!
//! A new command says it here, once, and so gets every check. There is no default: it would let a command pass unchecked.

use cairn_common::bucket::Tags;
use cairn_common::file::Attributes;
use cairn_common::manifest::Entry;
use cairn_common::name::FilePath;
use cairn_common::version::VersionSelector;
use cairn_common::wire::coding::StripeReceipts;
use cairn_common::wire::command::{BatchItem, ChunkReceipts, Command, CommitFile, ImportedChange, NewContent};

/// What a command brings.
#[derive(Default)]
pub(super) struct Payload<'a> {
    /// Of a new version of this file.
    pub(super) attributes: Option<(&'a FilePath, &'a Attributes)>,
    /// The tags that a version gets.
    pub(super) tags: Option<&'a Tags>,
    /// Chunks that it refers to, with their receipts.
    pub(super) receipts: &'a [ChunkReceipts],
    /// The same for those that come as stripes.
    pub(super) stripes: &'a [StripeReceipts],
    /// The entries that name them.
    pub(super) entries: &'a [Entry],
    /// Whether it claims that bytes are encrypted. A copy can only claim what is true of its source.
    pub(super) is_encrypted: bool,
    /// Versions whose bytes get another key or a place in an upload.
    pub(super) sources: Vec<(&'a FilePath, VersionSelector)>,
}

impl<'a> Payload<'a> {
    #[deny(clippy::wildcard_enum_match_arm)]
    pub(super) fn of(command: &'a Command) -> Payload<'a> {
        let none = Payload::default();
        match command {
            Command::CommitFile(commit) => Payload::of_commit(commit),
            Command::ImportFile(import) => match &import.change {
                ImportedChange::Commit(commit) => Payload::of_commit(commit),
                ImportedChange::Complete(_) | ImportedChange::Delete { .. } => none,
            },
            Command::BeginMultipart { path, attributes, .. } => Payload::of_version(path, attributes),
            Command::CommitPart(part) | Command::AppendPart(part, _) => {
                Payload { is_encrypted: part.salt.is_some(), ..none }.with(&part.content)
            }
            Command::AppendSegment { receipts, entries, .. } => Payload { receipts, entries, ..none },
            Command::AppendStripes(it) => {
                Payload { receipts: &it.receipts, stripes: &it.stripes, entries: &it.entries, ..none }
            }
            Command::Recode(recode) => Payload { receipts: &recode.replicas, stripes: &recode.stripes, ..none },
            Command::CopyFile(copy) => {
                let given = copy.attributes.as_ref().map_or(none, |given| Payload::of_version(&copy.to, given));
                // A restore in place is no copy.
                let source = (copy.from != copy.to).then_some((&copy.from, copy.from_version));
                Payload { sources: Vec::from_iter(source), is_encrypted: false, ..given }
            }
            Command::CopyPart { from, from_version, .. } => {
                Payload { sources: vec![(from, (*from_version).into())], ..none }
            }
            Command::AtomicBatch { changes, .. } => {
                let sources = changes.iter().filter_map(|change| match change {
                    BatchItem::Copy { from, .. } => Some((from, VersionSelector::Current)),
                    BatchItem::Rename { .. } | BatchItem::Delete { .. } | BatchItem::SetTags { .. } => None,
                });
                Payload { sources: sources.collect(), ..none }
            }
            Command::SetTags { tags, .. } => Payload { tags: Some(tags), ..none },
            Command::OpenSession { .. }
            | Command::RenewSession { .. }
            | Command::EndSession { .. }
            | Command::ExpireSessions { .. }
            | Command::OpenWindow
            | Command::CloseWindow { .. }
            | Command::CreateBucket { .. }
            | Command::DeleteBucket { .. }
            | Command::DeleteFiles { .. }
            | Command::RenameFile { .. }
            | Command::BeginStaging { .. }
            | Command::AbortStaging { .. }
            | Command::CompleteMultipart(_)
            | Command::AbortMultipart { .. }
            | Command::ChangeAppended(_)
            | Command::RunReleaseQueue
            | Command::AddNode { .. }
            | Command::Boot { .. }
            | Command::ConfirmBoot { .. }
            | Command::TakeIn(_)
            | Command::AdmitDisk(_)
            | Command::ChangeDelegation(_)
            | Command::ChangeIam(_)
            | Command::RetireVolume { .. }
            | Command::SetNode { .. }
            | Command::RetireEpochs { .. }
            | Command::SetReplicas { .. }
            | Command::SetCode(_)
            | Command::CreateKey(_)
            | Command::DeleteKey { .. }
            | Command::CreateJoinToken { .. }
            | Command::Init { .. }
            | Command::SetMaster { .. }
            | Command::SetVoters { .. }
            | Command::SetBucket { .. }
            | Command::SetBucketSetting(_)
            | Command::DrainNode { .. }
            | Command::RemoveNode { .. }
            | Command::ForgetMisplaced { .. }
            | Command::SetCollection { .. }
            | Command::SetRebalance { .. }
            | Command::DeleteVersions { .. }
            | Command::SetLock { .. }
            | Command::Expire { .. }
            | Command::SetPolicy { .. }
            | Command::SetLevel { .. }
            | Command::SetHold { .. }
            | Command::SetLost { .. }
            | Command::DrainVolume { .. }
            | Command::MakeSnapshot { .. }
            | Command::RemoveSnapshot { .. }
            | Command::ForkBucket { .. }
            | Command::SetWebhook(_)
            | Command::RemoveWebhook { .. }
            | Command::AckEvents { .. }
            | Command::ChangeSecret(_)
            | Command::TakeBack(_)
            | Command::SetAcl { .. }
            | Command::SetLogging { .. }
            | Command::Purge { .. }
            | Command::PurgeUnchanged(_)
            | Command::ShortenHistory { .. }
            | Command::ForgetReleased { .. }
            | Command::ReleaseAbandoned(_)
            | Command::ForgetNode { .. }
            | Command::SetOldStore { .. }
            | Command::EndOldStore { .. }
            | Command::UpdateImportJob(_) => none,
        }
    }

    fn of_commit(commit: &'a CommitFile) -> Payload<'a> {
        Payload::of_version(&commit.path, &commit.attributes).with(&commit.content)
    }

    fn with(self, content: &'a NewContent) -> Payload<'a> {
        let Some((chunks, stripes)) = content.chunks() else { return self };
        Payload { receipts: &chunks.receipts, stripes, entries: &chunks.tail, ..self }
    }

    fn of_version(path: &'a FilePath, attributes: &'a Attributes) -> Payload<'a> {
        Payload {
            attributes: Some((path, attributes)),
            tags: Some(&attributes.tags),
            is_encrypted: attributes.encryption.is_some(),
            ..Payload::default()
        }
    }
}
