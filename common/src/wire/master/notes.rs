//! What masters say beside a reply whose type is closed. Only callers of level 4 get it; others get the reply in its released form.

use super::{ChunkLocationsPage, FilesPage, ManifestPage, MasterReply, Opened, ReadOutcome};
use crate::auth::ReadToken;
use crate::coding::Coding;
use crate::file::FileInfo;
use crate::ids::NodeId;
use crate::membership::Membership;
use crate::name::FilePath;
use crate::system_attributes::SystemAttributes;
use crate::wire::Extensible;
use crate::wire::coding::PageStripes;
use crate::wire::command::CommandOutput;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The notes. They follow the rules of [`Extensible`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ReplyNotes {
    /// Those of the version that the reply describes; `None`: it is described in the released form.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub system: Option<SystemAttributes>,
    /// Files that were renamed or restored without their grants, which may not be given there.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub made_private: Vec<FilePath>,
    /// With the outcome of a command: the budget of inline bodies is used up, and small files should be stored as chunks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub inline_full: bool,
    /// With the membership: the cluster's coding, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub coding: Option<Arc<Coding>>,
    /// With entries of a manifest: the stripes of their chunks.
    #[serde(skip_serializing_if = "PageStripes::is_empty")]
    pub stripes: PageStripes,
    /// With a page of files: the user metadata that was asked for, in the order of the files.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub metadata: Vec<ListedMetadata>,
}

/// What a listing shows of a file's user metadata. `None` says nothing: the caller may not read the file, it is encrypted, or the values
/// are longer than [`LISTED_METADATA_MAX_BYTES`](crate::limits::LISTED_METADATA_MAX_BYTES).
pub type ListedMetadata = Option<BTreeMap<String, String>>;

impl ReplyNotes {
    /// The feature level that brought them.
    pub const LEVEL: u16 = 4;
}

/// The replies that can have notes. As any [`MasterReply`], one could be nested in another without end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NotedReply {
    /// [`MasterReply::Done`].
    Done(CommandOutput),
    /// [`MasterReply::File`].
    File(Box<ReadOutcome<FileInfo>>),
    /// [`MasterReply::Opened`].
    Opened(Box<ReadOutcome<Opened>>),
    /// [`MasterReply::Membership`].
    Membership(Option<Box<Membership>>),
    /// [`MasterReply::Page`].
    Page(ManifestPage),
    /// [`MasterReply::ReadTokens`].
    ReadTokens(Vec<(NodeId, ReadToken)>),
    /// [`MasterReply::ChunkLocations`].
    ChunkLocations(Box<ChunkLocationsPage>),
    /// [`MasterReply::Listed`].
    Listed(FilesPage),
}

impl MasterReply {
    /// The same with notes. A reply that cannot have any comes back in its released form.
    pub fn with_notes(self, notes: ReplyNotes) -> MasterReply {
        let reply = match self {
            MasterReply::Done(output) => NotedReply::Done(output),
            MasterReply::File(found) => NotedReply::File(found),
            MasterReply::Opened(opened) => NotedReply::Opened(opened),
            MasterReply::Membership(membership) => NotedReply::Membership(membership),
            MasterReply::Page(page) => NotedReply::Page(page),
            MasterReply::ReadTokens(tokens) => NotedReply::ReadTokens(tokens),
            MasterReply::ChunkLocations(page) => NotedReply::ChunkLocations(Box::new(page)),
            MasterReply::Listed(page) => NotedReply::Listed(page),
            other => return other.with_released(&notes),
        };
        MasterReply::Noted(Box::new((reply, Extensible(notes))))
    }

    /// The reply itself, and its notes if it has any.
    pub fn without_notes(self) -> (MasterReply, Option<Box<ReplyNotes>>) {
        let MasterReply::Noted(noted) = self else { return (self, None) };
        let (reply, Extensible(notes)) = *noted;
        let reply = match reply {
            NotedReply::Done(output) => MasterReply::Done(output),
            NotedReply::File(found) => MasterReply::File(found),
            NotedReply::Opened(opened) => MasterReply::Opened(opened),
            NotedReply::Membership(membership) => MasterReply::Membership(membership),
            NotedReply::Page(page) => MasterReply::Page(page),
            NotedReply::ReadTokens(tokens) => MasterReply::ReadTokens(tokens),
            NotedReply::ChunkLocations(page) => MasterReply::ChunkLocations(*page),
            NotedReply::Listed(page) => MasterReply::Listed(page),
        };
        (reply, Some(Box::new(notes)))
    }

    /// The reply as 0.2.0 has it.
    pub fn into_released(self) -> MasterReply {
        match self.without_notes() {
            (reply, Some(notes)) => reply.with_released(&notes),
            (reply, None) => reply,
        }
    }

    /// The same, of a reply whose notes are apart.
    pub fn with_released(mut self, notes: &ReplyNotes) -> MasterReply {
        if let (Some(system), Some(info)) = (&notes.system, self.version_mut()) {
            system.put_released(&mut info.attributes);
        }
        self
    }

    /// The version that a reply without notes describes.
    pub fn version_mut(&mut self) -> Option<&mut FileInfo> {
        match self {
            MasterReply::File(found) => Some(match &mut **found {
                ReadOutcome::Here(info) => info,
                ReadOutcome::NotModified(info) => info,
            }),
            MasterReply::Opened(found) => Some(match &mut **found {
                ReadOutcome::Here(opened) => &mut opened.info,
                ReadOutcome::NotModified(info) => info,
            }),
            MasterReply::ChunkLocations(page) => Some(&mut page.info),
            MasterReply::FileParts(page) => Some(&mut page.info),
            _ => None,
        }
    }
}
