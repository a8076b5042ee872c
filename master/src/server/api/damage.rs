//! Lists damaged files, and keeps commands from passing them on.
//!
//! What the nodes report only narrows the search: each names a bounded number of lost chunks, and only after a round. Whether a chunk is lost
//! is asked of the nodes now. So the list is whole however much was lost, and a file leaves it as soon as it is healed.

use super::request::Request;
use crate::query::{self, Reuse, ReusedSuspects, Search, Shown, SuspectPage, Suspects, Unreported};
use crate::server::MasterServer;
use crate::store::MetaView;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::NodeId;
use cairn_common::limits::{LOST_NAMED_MAX, NODES_MAX, READ_TOKEN_TTL_MS};
use cairn_common::net::RemoteChunkserver;
use cairn_common::net::handshake::PeerCredential;
use cairn_common::stripe::gather;
use cairn_common::wire::chunk::{ChunkError, ChunkService as _, StatChunk};
use cairn_common::wire::coding::PlacedStripe;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::damage::{self, DamagePage, DamagedFile, FindDamage};
use cairn_common::wire::master::MasterError;
use futures::StreamExt as _;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Chunks of a page.
const CHUNKS_MAX: usize = 1_000;
/// Chunks that a page looks for on every node, times the nodes. A page must be answered within seconds.
const QUESTIONS_MAX: usize = 10_000;
const _: () = assert!(QUESTIONS_MAX >= NODES_MAX);
/// Chunks that are asked about at the same time.
const ASKED_AT_ONCE: usize = 32;
/// A node that takes longer to answer is not asked again for this page.
const PATIENCE: Duration = Duration::from_secs(2);

/// What the nodes say of a chunk, the best first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Presence {
    Held,
    /// Those that answer deny it.
    Unknown,
    /// Every node that was asked denies it.
    Lost,
}

impl Presence {
    /// `is_reported`: a node has called the chunk lost, and none has it now.
    fn is_lost(self, is_reported: bool) -> bool {
        self == Presence::Lost || (self == Presence::Unknown && is_reported)
    }
}

/// The questions of one page or command.
struct Inquiry<'a> {
    server: &'a MasterServer,
    links: BTreeMap<NodeId, RemoteChunkserver>,
    silent: Mutex<BTreeSet<NodeId>>,
}

impl MasterServer {
    pub(super) async fn find_damage(&self, request: FindDamage, shown: Shown) -> Result<DamagePage, MasterError> {
        self.must_lead()?;
        let down: BTreeSet<NodeId> = self.orders()?.down.into_iter().collect();
        let (reported, mut doubtful) = self.reported_lost()?;
        doubtful.extend(self.unconfirmed_nodes()?);
        let mut page = DamagePage { partial: !down.is_empty(), ..DamagePage::default() };
        // While a node is down, no other chunk can be shown to be lost.
        let unreported = match doubtful.is_empty() || page.partial {
            // Nodes are given up by this answer, so it rests on no report.
            _ if request.unavailable => Unreported::All,
            true if reported.is_empty() => return Ok(page),
            true => Unreported::None,
            false => Unreported::OwnedBy(doubtful, self.members()?),
        };
        let suspects = Suspects { reported: reported.clone(), unreported, found: BTreeSet::new() };
        let inquiry = Inquiry::new(self, down)?;
        let (SuspectPage { files, next, ends_inside }, chunks) = inquiry.page(&request, shown, suspects).await?;
        let mut unreadable = BTreeMap::new();
        for (address, presence) in inquiry.of_chunks(chunks, Search::Everywhere).await? {
            page.partial |= presence == Presence::Unknown;
            let presence = match presence {
                // Even if it was reported as lost: repair does not wait for a node that has left the ring.
                Presence::Unknown if request.unavailable => presence,
                _ if presence.is_lost(reported.contains(&address)) => Presence::Lost,
                _ => continue,
            };
            unreadable.insert(address, presence);
        }
        let worst =
            |chunks: &[ChunkAddress]| chunks.iter().filter_map(|address| unreadable.get(address).copied()).max();
        page.next = next;
        if let Some(next) = &mut page.next
            && ends_inside
            && files.last().is_some_and(|(_, chunks)| worst(chunks).is_some())
        {
            // It is listed once.
            next.offset = u64::MAX;
        }
        let listed = |(file, chunks): (DamagedFile, Vec<ChunkAddress>)| {
            Some(DamagedFile { unavailable: worst(&chunks)? == Presence::Unknown, ..file })
        };
        page.files = files.into_iter().filter_map(listed).collect();
        Ok(page)
    }

    /// Refuses to copy a damaged version, to put it in the place of another file, or to make a file of a damaged part. While no chunk is
    /// reported as lost, that reads one row and asks no node.
    pub(super) async fn check_reused(&self, request: &Request<'_>, command: &Command) -> Result<(), MasterError> {
        let reuses = Reuse::of(command);
        if reuses.is_empty() || self.reported_lost()?.0.is_empty() {
            return Ok(());
        }
        // Boxed, or its size would be that of the future of every command.
        match Box::pin(self.first_damaged(reuses)).await? {
            None => Ok(()),
            // Earlier clients cannot read the refusal.
            Some(refusal) if request.call.level < damage::LEVEL => Err(Refusal::Invalid(refusal.to_string()).into()),
            Some(refusal) => Err(refusal.into()),
        }
    }

    /// Fails with `Unavailable` if only nodes that do not answer may have a suspect chunk.
    async fn first_damaged(&self, reuses: Vec<Reuse>) -> Result<Option<Refusal>, MasterError> {
        self.must_lead()?;
        let down: BTreeSet<NodeId> = self.orders()?.down.into_iter().collect();
        let (reported, doubtful) = self.reported_lost()?;
        let unreported = match doubtful.is_empty() {
            true => Unreported::None,
            false => Unreported::OwnedBy(doubtful, self.members()?),
        };
        let suspects = Suspects { reported: reported.clone(), unreported, found: BTreeSet::new() };
        let inquiry = Inquiry::new(self, down)?;
        let chunks_max = inquiry.searched_max()?.min(CHUNKS_MAX);
        let ReusedSuspects { chunks, refusals } =
            self.read_on_pool(move |view| query::reused_suspects(view, &reuses, &suspects, chunks_max)).await?;
        let answers = inquiry.of_chunks(chunks.keys().copied().collect(), Search::Everywhere).await?;
        let lost = answers.iter().filter(|(address, presence)| presence.is_lost(reported.contains(address)));
        match lost.filter_map(|(address, _)| chunks.get(address).copied()).min() {
            Some(first) => Ok(refusals.into_iter().nth(first)),
            None if answers.iter().all(|(_, presence)| *presence == Presence::Held) => Ok(None),
            None => Err(MasterError::Unavailable(
                "files are damaged, and only nodes that do not answer can say whether this is one of them".to_owned(),
            )),
        }
    }

    /// The chunks that nodes have reported as lost, and the nodes that have lost more than they name.
    fn reported_lost(&self) -> Result<(BTreeSet<ChunkAddress>, BTreeSet<NodeId>), MasterError> {
        let mut doubtful = BTreeSet::new();
        let mut lost: BTreeSet<ChunkAddress> = self.read(query::lost)?.into_iter().collect();
        for (node, (_, heartbeat)) in self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            lost.extend(&heartbeat.upkeep.lost);
            doubtful.extend((heartbeat.upkeep.lost.len() >= LOST_NAMED_MAX).then_some(*node));
        }
        Ok((lost, doubtful))
    }
}

impl<'a> Inquiry<'a> {
    /// It asks no node that is `down`.
    fn new(server: &'a MasterServer, down: BTreeSet<NodeId>) -> Result<Inquiry<'a>, MasterError> {
        let members = server.members()?;
        let nodes = members.membership.nodes.values().filter(|node| node.roles.chunkserver);
        let links = nodes.map(|node| (node.id, server.chunkserver_at(&node.address, PeerCredential::anonymous())));
        Ok(Inquiry { server, links: links.collect(), silent: Mutex::new(down) })
    }

    /// How many chunks may be looked for on every node.
    fn searched_max(&self) -> Result<usize, MasterError> {
        Ok(QUESTIONS_MAX / self.server.members()?.chunkservers().count().max(1))
    }

    /// A page of files, and those of its chunks that must be looked for everywhere. If those are too many for a cluster of this size, their
    /// likely nodes are asked first; and if too many are left, the page ends earlier.
    async fn page(
        &self,
        request: &FindDamage,
        shown: Shown,
        suspects: Suspects,
    ) -> Result<(SuspectPage, BTreeSet<ChunkAddress>), MasterError> {
        let read = |suspects: Suspects, chunks_max| {
            let request = request.clone();
            self.server.read_on_pool(move |view| query::suspect_files(view, &request, shown, &suspects, chunks_max))
        };
        let searched_max = self.searched_max()?;
        let (mut page, mut held) = (read(suspects.clone(), CHUNKS_MAX).await?, BTreeSet::new());
        let mut chunks = page.chunks();
        if chunks.len() > searched_max {
            let answers = self.of_chunks(chunks.clone(), Search::Likely).await?;
            held.extend(answers.into_iter().filter(|(_, it)| *it == Presence::Held).map(|(address, _)| address));
            chunks = &chunks - &held;
        }
        if chunks.len() > searched_max {
            page = read(Suspects { found: held, ..suspects }, searched_max).await?;
            chunks = page.chunks();
        }
        Ok((page, chunks))
    }

    /// Asks about those of `chunks` that are still referenced.
    async fn of_chunks(
        &self,
        chunks: BTreeSet<ChunkAddress>,
        search: Search,
    ) -> Result<Vec<(ChunkAddress, Presence)>, MasterError> {
        let (members, asked) = (self.server.members()?, chunks.clone());
        let forms = move |view: &dyn MetaView| {
            asked.into_iter().map(|chunk| query::all_forms(view, &members, chunk, search)).collect()
        };
        let (placed, members): (Vec<_>, _) = (self.server.read_on_pool(forms).await?, self.server.members()?);
        let questions = chunks.into_iter().zip(placed).filter_map(|(address, placed)| {
            let (nodes, stripes) = placed?;
            let stripes = self.server.readable(stripes, (search == Search::Everywhere).then_some(&*members));
            Some(async move { (address, self.of_any_form(address, nodes, stripes).await) })
        });
        Ok(futures::stream::iter(questions.collect::<Vec<_>>()).buffer_unordered(ASKED_AT_ONCE).collect().await)
    }

    async fn of_any_form(&self, address: ChunkAddress, nodes: Vec<NodeId>, stripes: Vec<PlacedStripe>) -> Presence {
        let mut presence = self.presence(address, nodes).await;
        for stripe in stripes {
            if presence != Presence::Held {
                presence = presence.min(self.of_stripe(&stripe).await);
            }
        }
        presence
    }

    async fn of_stripe(&self, stripe: &PlacedStripe) -> Presence {
        let ask = |number, node| async move {
            match self.presence(stripe.id.fragment(number), vec![node]).await {
                Presence::Held => Ok(()),
                Presence::Lost => Err(ChunkError::Absent),
                Presence::Unknown => Err(ChunkError::Unavailable(String::new())),
            }
        };
        match gather(stripe.id.code(), None, stripe.candidates(), ask, |_| std::future::pending()).await {
            Ok(_) => Presence::Held,
            Err(failures) if failures.iter().all(|(_, error)| *error == ChunkError::Absent) => Presence::Lost,
            Err(_) => Presence::Unknown,
        }
    }

    async fn presence(&self, address: ChunkAddress, mut nodes: Vec<NodeId>) -> Presence {
        // The first owner once more: the chunk may have moved there from a node that was asked later.
        nodes.extend(nodes.first().copied().filter(|_| nodes.len() > 1));
        let mut presence = Presence::Lost;
        for node in nodes {
            match self.holds(node, address).await {
                Some(true) => return Presence::Held,
                Some(false) => {}
                None => {
                    self.silent().insert(node);
                    presence = Presence::Unknown;
                }
            }
        }
        presence
    }

    /// `None`: it does not say.
    async fn holds(&self, node: NodeId, address: ChunkAddress) -> Option<bool> {
        let link = self.links.get(&node).filter(|_| !self.silent().contains(&node))?;
        let clock = &self.server.clock;
        let token = self.server.keyring.read_token(node, &address, clock.wall_ms() + READ_TOKEN_TTL_MS);
        tokio::select! {
            biased;
            stat = link.stat(StatChunk { address, token }) => match stat {
                Ok(_) => Some(true),
                Err(ChunkError::Absent | ChunkError::Damaged) => Some(false),
                Err(_) => None,
            },
            () = clock.sleep(PATIENCE) => None,
        }
    }

    fn silent(&self) -> MutexGuard<'_, BTreeSet<NodeId>> {
        self.silent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
