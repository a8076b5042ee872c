//! `where`: which nodes should hold the chunks of a file, and what they say themselves.

use super::reading::folder_hint;
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::{ItemOutcome, Tally, each};
use crate::units::{moment, printable, size};
use cairn_client::Client;
use cairn_common::ids::NodeId;
use cairn_common::manifest::Extent;
use cairn_common::membership::Membership;
use cairn_common::stripe::Code;
use cairn_common::wire::chunk::{ChunkError, ChunkStat};
use cairn_common::wire::coding::PageStripes;
use cairn_common::wire::master::{ChunkLocation, ChunkLocationsPage};
use clap::Args;
use futures::stream::{self, StreamExt as _};
use serde::Serialize;
use std::collections::BTreeSet;

/// Chunks whose nodes are queried concurrently.
const CHUNKS_AT_ONCE: usize = 32;

/// Arguments of `where`.
#[derive(Args, Debug)]
pub(crate) struct LocateArgs {
    /// Files
    #[arg(required = true, value_name = "ADDRESS")]
    addresses: Vec<String>,
    /// Show what would be left of each file if this node, with all of its disks, were lost
    #[arg(long, value_name = "lose:NODE", value_parser = parse_loss)]
    what_if: Option<Loss>,
}

/// A node that is thought away.
#[derive(Clone, Debug)]
struct Loss {
    node: String,
}

fn parse_loss(text: &str) -> Result<Loss, String> {
    match text.split_once(':') {
        Some(("lose", node)) if !node.is_empty() => Ok(Loss { node: node.to_owned() }),
        _ => Err("write lose: and the name of a node".to_owned()),
    }
}

/// What would be left of a file.
#[derive(Serialize)]
struct LossRecord {
    path: String,
    /// The node that would be lost.
    lost: String,
    chunks: u64,
    /// Chunks of which one more would have to be made.
    short: u64,
    /// Chunks of which no copy would be left.
    gone: u64,
    /// Replicas that would be left of the chunk with the fewest, where k fragments count as one and each further one as another; absent: the masters keep the bytes.
    fewest_copies: Option<usize>,
    readable: bool,
    /// Other nodes that did not answer. What they hold is not counted as left.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    unanswered: BTreeSet<String>,
    /// Whether a chunk would be gone whatever those hold.
    #[serde(skip)]
    is_lost: bool,
}

impl OutputRecord for LossRecord {
    const KIND: &'static str = "what_if";
    const COLUMNS: &'static str = "WITHOUT, >CHUNKS, >SHORT, >GONE, >FEWEST COPIES, FILE, PATH";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![
            printable(&self.lost),
            self.chunks.to_string(),
            self.short.to_string(),
            self.gone.to_string(),
            self.fewest_copies.map_or_else(|| "-".to_owned(), |copies| copies.to_string()),
            match (self.readable, self.is_lost) {
                (true, _) => "readable",
                (false, false) => "unknown",
                (false, true) => "LOST",
            }
            .to_owned(),
            printable(&self.path),
        ]
    }
}

impl LossRecord {
    fn new(path: &Remote, lost: &str) -> LossRecord {
        let (path, lost) = (path.to_string(), lost.to_owned());
        LossRecord {
            path,
            lost,
            chunks: 0,
            short: 0,
            gone: 0,
            fewest_copies: None,
            readable: true,
            unanswered: BTreeSet::new(),
            is_lost: false,
        }
    }

    /// Counts a chunk by the replicas that its nodes report.
    fn count(&mut self, chunk: &ChunkRecord) {
        let stays = |copy: &CopyRecord| copy.node != self.lost;
        let left = chunk.copies_among(|copy| stays(copy) && copy.is_present());
        self.is_lost |= chunk.copies_among(|copy| stays(copy) && (copy.is_present() || copy.is_unknown())) == 0;
        let unanswered = chunk.answers().filter(|copy| stays(copy) && copy.is_unknown());
        self.unanswered.extend(unanswered.map(|copy| copy.node.clone()));
        self.chunks += 1;
        // The node in question is often one that is down.
        self.short += u64::from(left < chunk.copies_among(CopyRecord::is_present) || chunk.is_presumed_on(&self.lost));
        self.gone += u64::from(left == 0);
        self.fewest_copies = Some(self.fewest_copies.map_or(left, |fewest| fewest.min(left)));
        self.readable &= left > 0;
    }
}

/// The file as a whole.
#[derive(Serialize)]
struct LocationRecord {
    path: String,
    size: u64,
    etag: String,
    /// Replica count of its bucket.
    replicas: u8,
    /// The erasure code of its first chunk; absent: that has whole replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<String>,
    /// Whether the masters keep the bytes themselves.
    inline: bool,
    manifest: Option<u64>,
    epoch: u64,
}

impl OutputRecord for LocationRecord {
    const KIND: &'static str = "location";
    const COLUMNS: &'static str = ">SIZE, >COPIES, KEPT BY, >EPOCH, ETAG, PATH";

    fn cells(&self, exact: bool) -> Vec<String> {
        let kept = if self.inline { "masters" } else { "chunkservers" };
        vec![
            size(self.size, exact),
            self.code.clone().unwrap_or_else(|| self.replicas.to_string()),
            kept.to_owned(),
            self.epoch.to_string(),
            self.etag.clone(),
            printable(&self.path),
        ]
    }
}

/// A chunk of it.
#[derive(Serialize)]
struct ChunkRecord {
    path: String,
    offset: u64,
    length: u64,
    chunk: String,
    slot: u16,
    /// Owners in the newest ring, in order of preference.
    owners: Vec<String>,
    owner_ids: Vec<u32>,
    /// Nodes off the ring that are known to hold a copy.
    misplaced: Vec<String>,
    copies: Vec<CopyRecord>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stripes: Vec<StripeRecord>,
}

/// A stripe of a chunk.
#[derive(Serialize)]
struct StripeRecord {
    #[serde(serialize_with = "as_text")]
    code: Code,
    /// Bytes of each fragment.
    fragment_length: u32,
    fragments: Vec<FragmentRecord>,
}

fn as_text<S: serde::Serializer>(code: &Code, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(code)
}

/// What one node says about a fragment.
#[derive(Serialize)]
struct FragmentRecord {
    number: u8,
    /// The name of its disk, if it is present.
    disk: Option<String>,
    #[serde(flatten)]
    copy: CopyRecord,
}

/// What one node says about its copy.
#[derive(Serialize)]
struct CopyRecord {
    node: String,
    node_id: u32,
    zone: Option<String>,
    /// `present`, `absent`, `damaged`, or `unknown` if the node did not answer.
    state: &'static str,
    volume: Option<u64>,
    /// When its bytes were last read from disk and hashed; absent: not since they were written.
    verified: Option<String>,
    /// When the scrub of that disk last verified the chunk's whole slot; absent: never.
    slot_scrubbed: Option<String>,
    reason: Option<String>,
}

impl CopyRecord {
    fn is_present(&self) -> bool {
        self.state == "present"
    }

    fn is_unknown(&self) -> bool {
        self.state == "unknown"
    }
}

impl OutputRecord for ChunkRecord {
    const KIND: &'static str = "chunk";
    const COLUMNS: &'static str = ">OFFSET, >LENGTH, CHUNK, READ BACK, COPIES";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let copy = |copy: &CopyRecord| match copy.state {
            "present" => copy.node.clone(),
            state => format!("{}({state})", copy.node),
        };
        let mut copies: Vec<String> = self.copies.iter().map(copy).collect();
        for stripe in &self.stripes {
            copies.push(format!("{}:", stripe.code));
            copies.extend(stripe.fragments.iter().map(|fragment| match &fragment.disk {
                Some(disk) => format!("{}/{}", fragment.copy.node, printable(disk)),
                None => copy(&fragment.copy),
            }));
        }
        let (offset, length) = (self.offset.to_string(), self.length.to_string());
        vec![offset, length, self.chunk.clone(), self.read_back().unwrap_or("-").to_owned(), copies.join(" ")]
    }
}

impl ChunkRecord {
    /// What nodes say about its replicas and fragments.
    fn answers(&self) -> impl Iterator<Item = &CopyRecord> {
        let fragments = self.stripes.iter().flat_map(|stripe| &stripe.fragments).map(|fragment| &fragment.copy);
        self.copies.iter().chain(fragments)
    }

    /// Whether a node that does not answer should have a replica or a fragment. Other nodes are asked for replicas too.
    fn is_presumed_on(&self, node: &str) -> bool {
        let should_have = self.copies.is_empty() || self.owners.iter().chain(&self.misplaced).any(|name| name == node);
        should_have && self.answers().any(|copy| copy.node == node && copy.is_unknown())
    }

    /// The oldest verification time among the replicas; `None`: one was not verified since it was written.
    fn read_back(&self) -> Option<&str> {
        self.answers().filter(|copy| copy.is_present()).map(|copy| copy.verified.as_deref()).min().flatten()
    }

    /// How many losses it takes to lose the chunk, if only those replicas and fragments are left.
    fn copies_among(&self, is_left: impl Fn(&CopyRecord) -> bool) -> usize {
        let of_stripe = |stripe: &StripeRecord| {
            let numbers: BTreeSet<u8> =
                stripe.fragments.iter().filter(|it| is_left(&it.copy)).map(|it| it.number).collect();
            (numbers.len() + 1).saturating_sub(stripe.code.data().into())
        };
        self.stripes.iter().map(of_stripe).fold(self.copies.iter().filter(|copy| is_left(copy)).count(), usize::max)
    }
}

/// Runs `where`.
pub(crate) async fn run(session: &CommandContext, args: LocateArgs) -> Result<Tally, Failure> {
    let addresses = stream::iter(args.addresses.into_iter().map(|text| Remote::parse(&text)));
    // One file after the other, so that their chunks do not mix.
    let mut tally = Tally::default();
    let mut addresses = std::pin::pin!(addresses);
    while let Some(address) = addresses.next().await {
        let lost = args.what_if.as_ref();
        let one = |remote| async move {
            let located = match lost {
                Some(lost) => without(session, &remote, &lost.node).await,
                None => file(session, &remote).await,
            };
            located.map_err(|failure| folder_hint(failure, &remote))
        };
        tally.add(each(session, stream::iter([address]), one).await?);
    }
    Ok(tally)
}

async fn file(session: &CommandContext, remote: &Remote) -> Result<ItemOutcome, Failure> {
    let client = session.clients.of(remote).await?;
    let path = remote.file()?;
    let (mut page, mut stripes) = client.locate_stripes(&path, 0).await?;
    let length = page.info.length;
    session.out.record(&location(remote, &client, &page, &stripes))?;
    loop {
        let next = page.entries.last().map(|last| last.offset + last.entry.length);
        let records = page.entries.into_iter().map(|entry| chunk(&client, remote, entry, &stripes));
        let mut records = stream::iter(records).buffered(CHUNKS_AT_ONCE);
        while let Some(record) = records.next().await {
            session.out.record(&record)?;
        }
        drop(records);
        match next.filter(|_| page.more) {
            Some(offset) => (page, stripes) = client.locate_stripes(&path, offset).await?,
            None => return Ok(ItemOutcome::Done(length)),
        }
    }
}

/// What would be left of a file without a node.
async fn without(session: &CommandContext, remote: &Remote, lost: &str) -> Result<ItemOutcome, Failure> {
    let client = session.clients.of(remote).await?;
    let path = remote.file()?;
    let (mut page, mut stripes) = client.locate_stripes(&path, 0).await?;
    let known = client.view().membership().nodes.values().any(|node| node.name == lost);
    if !known {
        let failure = Failure::new(Exit::NotFound, "there is no node of this name").at(lost);
        return Err(failure.advise("see: cairn admin node ls"));
    }
    let mut left = LossRecord::new(remote, lost);
    loop {
        let next = page.entries.last().map(|last| last.offset + last.entry.length);
        let whole = page.entries.into_iter().filter(|entry| matches!(entry.entry.extent, Extent::Chunk { .. }));
        let records = whole.map(|entry| chunk(&client, remote, entry, &stripes));
        let mut records = stream::iter(records).buffered(CHUNKS_AT_ONCE);
        while let Some(record) = records.next().await {
            left.count(&record);
        }
        drop(records);
        match next.filter(|_| page.more) {
            Some(offset) => (page, stripes) = client.locate_stripes(&path, offset).await?,
            None => break,
        }
    }
    session.out.record(&left)?;
    let unanswered = printable(&Vec::from_iter(left.unanswered).join(", "));
    if left.is_lost {
        let advice = "this counts what is missing already: cairn where shows that without --what-if, and cairn admin status shows missing disks";
        Err(Failure::new(Exit::Corrupt, "it would be lost").at(remote).advise(advice))
    } else if !left.readable {
        let failure = Failure::new(Exit::Network, format!("it would depend on nodes that do not answer: {unanswered}"));
        Err(failure.at(remote).advise(format!("keep {} until they do; see: cairn admin node ls", printable(lost))))
    } else {
        if !unanswered.is_empty() {
            session.out.note(&format!("{remote}: copies on nodes that do not answer are not counted: {unanswered}"));
        }
        Ok(ItemOutcome::Done(page.info.length))
    }
}

fn location(remote: &Remote, client: &Client, page: &ChunkLocationsPage, stripes: &PageStripes) -> LocationRecord {
    LocationRecord {
        path: remote.to_string(),
        size: page.info.length,
        etag: page.info.tags.native(),
        replicas: page.replicas,
        code: stripes.get(&0).and_then(|stripes| stripes.first()).map(|stripe| stripe.id.code().to_string()),
        inline: page.inline,
        manifest: page.manifest.map(|manifest| manifest.0),
        epoch: client.view().epoch().0,
    }
}

async fn chunk(client: &Client, remote: &Remote, entry: ChunkLocation, stripes: &PageStripes) -> ChunkRecord {
    let copies = client.copies(&entry).await;
    let view = client.view();
    let membership = view.membership();
    let names = |nodes: &[NodeId]| nodes.iter().map(|node| name(membership, *node)).collect();
    let (chunk, slot) = match &entry.entry.extent {
        Extent::Chunk { address, .. } => (address.id.to_string(), address.slot().0),
        Extent::Range { .. } | Extent::Hole => ("-".to_owned(), 0),
    };
    let mut records = Vec::new();
    for stripe in stripes.get(&entry.offset).into_iter().flatten() {
        let fragments = client.fragments(stripe).await.into_iter();
        let fragments = fragments
            .map(|(number, node, said)| {
                let volume = said.as_ref().ok().and_then(|stat| membership.nodes.get(&node)?.volumes.get(&stat.volume));
                FragmentRecord { number, disk: volume.map(|it| it.label.clone()), copy: copy(membership, node, said) }
            })
            .collect();
        records.push(StripeRecord { code: stripe.id.code(), fragment_length: stripe.fragment_length, fragments });
    }
    ChunkRecord {
        stripes: records,
        path: remote.to_string(),
        offset: entry.offset,
        length: entry.entry.length,
        chunk,
        slot,
        owners: names(&entry.owners),
        owner_ids: entry.owners.iter().map(|node| node.0).collect(),
        misplaced: names(&entry.misplaced),
        copies: copies.into_iter().map(|(node, said)| copy(membership, node, said)).collect(),
    }
}

fn copy(membership: &Membership, node: NodeId, said: Result<ChunkStat, ChunkError>) -> CopyRecord {
    let (state, stat, reason) = match said {
        Ok(stat) => ("present", Some(stat), None),
        Err(ChunkError::Absent) => ("absent", None, None),
        Err(ChunkError::Damaged) => ("damaged", None, None),
        Err(error) => ("unknown", None, Some(error.to_string())),
    };
    CopyRecord {
        node: name(membership, node),
        node_id: node.0,
        zone: membership.nodes.get(&node).map(|node| node.zone.clone()),
        state,
        volume: stat.map(|stat| stat.volume.0),
        verified: stat.and_then(|stat| known_moment(stat.verified_ms)),
        slot_scrubbed: stat.and_then(|stat| known_moment(stat.slot_scrubbed_ms)),
        reason,
    }
}

fn known_moment(ms: u64) -> Option<String> {
    (ms > 0).then(|| moment(ms))
}

/// A node's name; its id if it is no longer known.
fn name(membership: &Membership, node: NodeId) -> String {
    membership.nodes.get(&node).map_or_else(|| node.to_string(), |node| node.name.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunk_shows_when_the_copy_was_read_back_that_has_waited_longest() {
        let copy = |node: &str, state, verified_ms| CopyRecord {
            node: node.to_owned(),
            node_id: 1,
            zone: None,
            state,
            volume: None,
            verified: known_moment(verified_ms),
            slot_scrubbed: None,
            reason: None,
        };
        let cells = |copies| {
            let (path, chunk) = ("cairn://b/k".to_owned(), "c0ffee".to_owned());
            let (owners, owner_ids, misplaced) = (Vec::new(), Vec::new(), Vec::new());
            let record = ChunkRecord {
                path,
                offset: 0,
                length: 5,
                chunk,
                slot: 1,
                owners,
                owner_ids,
                misplaced,
                copies,
                stripes: Vec::new(),
            };
            record.cells(false)[3..].to_vec()
        };
        let copies = vec![copy("a", "present", 9_000), copy("b", "present", 7_000), copy("c", "absent", 0)];
        assert_eq!(cells(copies), ["1970-01-01T00:00:07Z", "a b c(absent)"]);
        assert_eq!(cells(vec![copy("a", "present", 9_000), copy("b", "present", 0)]), ["-", "a b"]);
    }
}
