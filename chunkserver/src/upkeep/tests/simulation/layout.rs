//! The cluster of a run: its machines and disks, the codes that it goes back and forth between, and the chunks of its clients.

use crate::testing::{DOMAIN, chunk};
use cairn_common::chunk::VerifiedChunk;
use cairn_common::coding::CodeSetting;
use cairn_common::seam::Random as _;
use cairn_common::sim::SeededRandom;

/// Chunks that clients have.
const CHUNKS: u32 = 30;
/// Rings that four nodes go back and forth between.
const RINGS: &[&[u32]] = &[&[1, 2, 3], &[2, 3, 4], &[1, 3, 4], &[1, 2, 4], &[1, 2, 3, 4]];
/// A disk on which a few large fragments are enough to be levelled.
const SMALL_DISK_BYTES: u64 = 28 << 20;

/// What is fixed for a run.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    pub(super) nodes: u32,
    /// Of each node, while none is lost.
    pub(super) disks: usize,
    pub(super) disk_bytes: u64,
    /// The first is that of the beginning.
    pub(super) rings: &'static [&'static [u32]],
    pub(super) copies: u8,
    /// How long a window lasts.
    pub(super) window_ms: u64,
    /// What an administrator chooses from; none: the cluster never has a code.
    pub(super) settings: Vec<CodeSetting>,
}

impl Layout {
    pub(super) fn with_replicas(random: &SeededRandom) -> Layout {
        let (disk_bytes, copies) = (super::DISKS_BYTES / 2, 2 + random.below(2) as u8);
        Layout { nodes: 4, disks: 2, disk_bytes, rings: RINGS, copies, window_ms: 45_000, settings: Vec::new() }
    }

    /// One machine, or four. With two disks each, three of them have no disk to spare for 4+2.
    pub(super) fn with_code(random: &SeededRandom) -> Layout {
        let four = Layout::with_replicas(random);
        let (layout, settings): (Layout, &[&str]) = match random.below(4) {
            0 => (Layout { nodes: 1, disks: 7, rings: &[&[1]], copies: 1, ..four }, &["4+2", "2+2", "3+1", "auto"]),
            1 => (Layout { disks: 3, ..four }, &["4+2", "3+2", "2+1", "replicas"]),
            2 => (four, &["2+1", "2+2", "auto", "replicas"]),
            _ => (four, &["4+2"]),
        };
        Layout {
            disk_bytes: if layout.disks > 2 && random.below(2) == 0 { SMALL_DISK_BYTES } else { 64 << 20 },
            // Nothing that a window has touched moves or goes before its end.
            window_ms: [8_000, 20_000][random.below(2) as usize],
            settings: settings.iter().map(|setting| setting.parse().unwrap()).collect(),
            ..layout
        }
    }

    pub(super) fn has_code(&self) -> bool {
        !self.settings.is_empty()
    }

    /// With a code most are long enough to be cut, some are stored as copies, and some compress.
    pub(super) fn chunks(&self) -> Vec<VerifiedChunk> {
        let one = |number: u32| match (self.has_code(), number % 5, number as usize) {
            (false, ..) if number.is_multiple_of(8) => chunk(number, 150_000),
            (false, _, more) | (true, 0, more) => chunk(number, 1_500 + 100 * more),
            (true, 1, more) if self.disk_bytes == SMALL_DISK_BYTES => chunk(number, 1_300_000 + more),
            (true, 2, more) => half_blank(&chunk(number, 200_000 + more)),
            (true, _, more) => chunk(number, 132_000 + more),
        };
        (0..CHUNKS).map(one).collect()
    }
}

/// The same with zeros in its second half, so that only some of its groups compress.
fn half_blank(noise: &VerifiedChunk) -> VerifiedChunk {
    let mut bytes = noise.data().to_vec();
    bytes[noise.data().len() / 2..].fill(0);
    VerifiedChunk::hash(DOMAIN, bytes.into(), |_| ())
}
