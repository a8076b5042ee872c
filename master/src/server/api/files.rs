//! Answers about files: the state's answer, and tokens to read with.

use super::described::Described;
use super::request::Request;
use super::stripes::StripeNotes;
use crate::query::{self, ExtentPage, FileBytes, FileExtent, FileLocations, OpenedFile, PageLimits};
use crate::server::MasterServer;
use crate::state::MembershipIndex;
use crate::store::MetaView;
use cairn_common::auth::{OpenTicket, ReadToken};
use cairn_common::file::Condition;
use cairn_common::ids::NodeId;
use cairn_common::limits::{LIKELY_NODES_MAX, OPEN_TICKET_TTL_MS, PAGE_ENTRIES_MAX, PAGE_NODES_MAX, READ_TOKEN_TTL_MS};
use cairn_common::manifest::Extent;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::policy::{Decision, LIST_ALL_BUCKETS, authorize_other};
use cairn_common::ring::PLACES;
use cairn_common::version::{VersionId, VersionSelector};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{
    BucketInfo, BucketsPage, ChunkLocation, ChunkLocationsPage, FileContent, GatewayEncryption, GetRange, ManifestPage,
    MasterError, MasterReply, Opened, PlacedEntry, ReadOutcome,
};

/// Entries of an answer about where a file is.
const WHERE_ENTRIES_MAX: usize = 1000;
/// A place beyond the settled ones takes a draw for every node, so it is left to the search.
const PAGE: PageLimits = PageLimits { entries: PAGE_ENTRIES_MAX, nodes: PAGE_NODES_MAX, places: PLACES };

/// In a larger cluster, `where` asks only the likely nodes: each node takes a token for each chunk of a page.
const LOCATED_NODES_MAX: usize = 16;

fn locates_everywhere(members: &MembershipIndex) -> bool {
    members.chunkservers().nth(LOCATED_NODES_MAX).is_none()
}

impl MasterServer {
    pub(super) async fn stat(
        &self,
        request: &Request<'_>,
        file: (&FilePath, VersionSelector),
        condition: Condition,
    ) -> Result<MasterReply, MasterError> {
        let stat = move |view: &dyn MetaView, (path, version): (&FilePath, VersionSelector)| {
            let reply = MasterReply::File(Box::new(query::stat(view, path, version, &condition)?));
            Described::new(view, (path, version), reply)
        };
        // Looking for lost chunks takes its time, and there are seldom any.
        let found = match self.read(|view| query::lost(view)?.is_empty().then(|| stat(view, file)).transpose())? {
            Some(found) => found,
            None => {
                let (path, version) = (file.0.clone(), file.1);
                Box::pin(self.read_on_pool(move |view| stat(view, (&path, version)))).await?
            }
        };
        self.show(request, file, found)
    }

    pub(super) fn open(
        &self,
        request: &Request<'_>,
        file: (&FilePath, VersionSelector),
        condition: &Condition,
        range: GetRange,
    ) -> Result<MasterReply, MasterError> {
        let members = self.members()?;
        let open = |view: &dyn MetaView| query::open(view, &members, file, condition, range, PAGE);
        let mut stripes = StripeNotes::new(request);
        let found = self.read(|view| Described::new(view, file, self.opened(open(view)?, &mut stripes)?))?;
        self.show_with(request, file, found, stripes.into_notes())
    }

    pub(super) fn file_parts(
        &self,
        request: &Request<'_>,
        (path, version): (&FilePath, Option<VersionId>),
        after: u32,
        limit: u32,
    ) -> Result<MasterReply, MasterError> {
        let file = (path, version.into());
        let found = self.read(|view| {
            let page = query::file_parts(view, path, version, after, limit)?;
            Described::new(view, file, MasterReply::FileParts(Box::new(page)))
        })?;
        self.show(request, file, found)
    }

    fn opened(&self, found: ReadOutcome<OpenedFile>, stripes: &mut StripeNotes) -> Result<MasterReply, Refusal> {
        let opened = match found {
            ReadOutcome::NotModified(info) => return Ok(MasterReply::Opened(Box::new(ReadOutcome::NotModified(info)))),
            ReadOutcome::Here(opened) => opened,
        };
        let OpenedFile { info, range, parts, bytes } = opened;
        let content = match bytes {
            FileBytes::Inline { bytes, hash } => FileContent::Inline { bytes, hash },
            FileBytes::Unsatisfiable => FileContent::Unsatisfiable,
            FileBytes::Chunks { manifest, domain, head, page } => {
                let expires_ms = self.clock.wall_ms() + OPEN_TICKET_TTL_MS;
                let ticket = self.keyring.ticket(manifest, domain, expires_ms);
                FileContent::Chunks { ticket, head, page: self.with_tokens(page, stripes, None)? }
            }
        };
        Ok(MasterReply::Opened(Box::new(ReadOutcome::Here(Opened { info, range, parts, content }))))
    }

    pub(super) fn page(
        &self,
        request: &Request<'_>,
        ticket: &OpenTicket,
        offset: u64,
        end: u64,
    ) -> Result<MasterReply, MasterError> {
        self.check_ticket(ticket)?;
        let members = self.members()?;
        let page = self.read(|view| query::page(view, &members, ticket.manifest, offset, end, PAGE))?;
        let mut stripes = StripeNotes::new(request);
        let page = self.with_tokens(page, &mut stripes, None)?;
        Ok(stripes.beside(MasterReply::Page(page)))
    }

    pub(super) fn read_tokens(
        &self,
        request: &Request<'_>,
        ticket: &OpenTicket,
        offset: u64,
    ) -> Result<MasterReply, MasterError> {
        self.check_ticket(ticket)?;
        let members = self.members()?;
        let every = PageLimits { entries: 1, nodes: usize::MAX, places: usize::MAX };
        let page = self.read(|view| query::page(view, &members, ticket.manifest, offset, offset + 1, every))?;
        let mut stripes = StripeNotes::new(request);
        let entry = self.with_tokens(page, &mut stripes, Some(&members))?.entries.pop();
        Ok(stripes.beside(MasterReply::ReadTokens(entry.map(|entry| entry.replicas).unwrap_or_default())))
    }

    pub(super) fn chunk_locations(
        &self,
        request: &Request<'_>,
        file: (&FilePath, VersionSelector),
        offset: u64,
    ) -> Result<MasterReply, MasterError> {
        let members = self.members()?;
        let places = if locates_everywhere(&members) { usize::MAX } else { LIKELY_NODES_MAX };
        let limits = PageLimits { entries: WHERE_ENTRIES_MAX, nodes: usize::MAX, places };
        let locate = |view: &dyn MetaView| query::chunk_locations(view, &members, file, offset, limits);
        let mut stripes = StripeNotes::new(request);
        let found = self.read(|view| Described::new(view, file, self.located(locate(view)?, &mut stripes)?))?;
        self.show_with(request, file, found, stripes.into_notes())
    }

    fn located(&self, file: FileLocations, notes: &mut StripeNotes) -> Result<MasterReply, Refusal> {
        let expires_ms = self.clock.wall_ms() + READ_TOKEN_TTL_MS;
        // A fragment that was handed off may be on any node.
        let members = self.members().ok().filter(|members| locates_everywhere(members));
        let entries = file.stretches.into_iter().map(|stretch| {
            notes.add(stretch.offset, self.readable(stretch.stripes, members.as_deref()), !stretch.nodes.is_empty())?;
            Ok(ChunkLocation {
                offset: stretch.offset,
                tokens: self.tokens(&stretch.entry.extent, stretch.nodes, expires_ms),
                entry: stretch.entry,
                owners: stretch.owners,
                misplaced: stretch.misplaced,
            })
        });
        Ok(MasterReply::ChunkLocations(ChunkLocationsPage {
            info: file.info,
            replicas: file.replicas,
            entries: entries.collect::<Result<_, Refusal>>()?,
            more: file.more,
            inline: file.manifest.is_none(),
            manifest: file.manifest,
        }))
    }

    /// Buckets of the caller's tenant in which the caller has any right, or all if a policy lets it list them.
    pub(super) fn buckets(
        &self,
        request: &Request<'_>,
        after: Option<&BucketName>,
    ) -> Result<MasterReply, MasterError> {
        let Some(tenant) = request.principal.tenant else {
            // A monitoring-only caller has no buckets, but may list them.
            let none = BucketsPage { buckets: Vec::new(), next: None };
            return if request.principal.monitors { Ok(MasterReply::Buckets(none)) } else { Err(MasterError::Denied) };
        };
        let members = self.members()?;
        let BucketsPage { buckets, next } = self.read(|view| query::buckets(view, &members, tenant, after))?;
        let (principal, context) = (request.principal, self.context_of(request));
        let sees_all = match authorize_other(principal, LIST_ALL_BUCKETS, "arn:aws:s3:::*", &context) {
            _ if !principal.has_policies() => false,
            Decision::Deny => return Err(MasterError::Denied),
            Decision::NoMatch if principal.is_entity() && !principal.uses_buckets() && !principal.monitors => {
                return Err(MasterError::Denied);
            }
            decision => decision.is_allowed(),
        };
        let reaches = |info: &BucketInfo| sees_all || principal.uses(&info.name, &context);
        let buckets = buckets.into_iter().filter(reaches).map(|info| self.visible(request, info));
        Ok(MasterReply::Buckets(BucketsPage { buckets: buckets.collect::<Result<_, _>>()?, next }))
    }

    pub(super) fn encryption(&self, bucket: Option<&BucketName>) -> Result<MasterReply, MasterError> {
        let always = match bucket {
            Some(bucket) => self.read(|view| query::encrypts(view, bucket))?,
            None => None,
        };
        Ok(MasterReply::Encryption(Box::new(GatewayEncryption { key: *self.keyring.encryption().expose(), always })))
    }

    fn check_ticket(&self, ticket: &OpenTicket) -> Result<(), MasterError> {
        self.keyring.check_ticket(ticket, self.clock.wall_ms()).map_err(|_| MasterError::BadTicket)
    }

    fn with_tokens(
        &self,
        page: ExtentPage,
        notes: &mut StripeNotes,
        everywhere: Option<&MembershipIndex>,
    ) -> Result<ManifestPage, Refusal> {
        let expires_ms = self.clock.wall_ms() + READ_TOKEN_TTL_MS;
        let entries = page.stretches.into_iter().map(|FileExtent { offset, entry, nodes, stripes }| {
            notes.add(offset, self.readable(stripes, everywhere), !nodes.is_empty())?;
            Ok(PlacedEntry { offset, replicas: self.tokens(&entry.extent, nodes, expires_ms), entry })
        });
        Ok(ManifestPage { entries: entries.collect::<Result<_, Refusal>>()?, expires_ms })
    }

    fn tokens(&self, extent: &Extent, nodes: Vec<NodeId>, expires_ms: u64) -> Vec<(NodeId, ReadToken)> {
        let Extent::Chunk { address, .. } = extent else { return Vec::new() };
        nodes.into_iter().map(|node| (node, self.keyring.read_token(node, address, expires_ms))).collect()
    }
}
