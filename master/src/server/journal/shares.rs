//! The cluster key on the data disks, so that any two of them give it and one alone gives nothing.
//!
//! Each disk has a random secret of its own, and the key sealed under the secret of every *other* disk. Unlike the shares of a polynomial, these
//! can be replaced one disk at a time: a new share also has the key under the secrets that the others have had until now, so any two
//! disks fit together wherever a crash interrupts that. A disk that has left fits with none that was written since.

use cairn_common::auth::{ClusterKey, Secret};
use cairn_common::seam::{Disk, Random};
use cairn_common::wire;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};

const FILE: &str = "key.share";
/// The first bytes of the file, and what the keys are sealed for.
const MAGIC: &[u8] = b"CAIRNKS1";

/// What a disk has.
#[derive(Serialize, Deserialize)]
pub(super) struct KeyShare {
    secret: [u8; 32],
    /// The same keys in each.
    sealed: Vec<Vec<u8>>,
}

impl KeyShare {
    /// The next share of each disk, in the order of what they have `before`.
    pub(super) fn deal(keys: &[[u8; 32]], before: &[Option<KeyShare>], random: &dyn Random) -> Vec<KeyShare> {
        let secrets = Vec::from_iter(before.iter().map(|_| *Secret::random(random).expose()));
        let share = |own: usize| {
            let others = (0..secrets.len()).filter(|other| *other != own);
            let under = others.flat_map(|other| before[other].iter().map(|it| it.secret).chain([secrets[other]]));
            let sealed = under.map(|secret| Secret::new(secret).seal(random, MAGIC, keys.as_flattened())).collect();
            KeyShare { secret: secrets[own], sealed }
        };
        (0..secrets.len()).map(share).collect()
    }

    /// `None`: the disk has none, or a damaged one. Blocks on the disk.
    pub(super) fn read(disk: &dyn Disk, root: &Path) -> io::Result<Option<KeyShare>> {
        match disk.read(&root.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            bytes => Ok(bytes?.strip_prefix(MAGIC).and_then(|message| wire::decode(message).ok())),
        }
    }

    /// Durable on return. Blocks on the disk.
    pub(super) fn write(&self, disk: &dyn Disk, root: &Path) -> io::Result<()> {
        disk.replace(&root.join(FILE), &[MAGIC, &wire::encode(self)].concat())
    }

    /// Blocks on the disk.
    pub(super) fn remove(disk: &dyn Disk, root: &Path) -> io::Result<()> {
        match disk.remove(&root.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| disk.sync_dir(root)),
        }
    }
}

/// All keys that these shares give together.
fn combine(shares: &[KeyShare]) -> Vec<[u8; 32]> {
    let mut keys = Vec::new();
    for share in shares {
        let open = |by: &KeyShare| share.sealed.iter().find_map(|it| Secret::new(by.secret).open(MAGIC, it).ok());
        for key in shares.iter().find_map(open).unwrap_or_default().as_chunks::<32>().0 {
            if !keys.contains(key) {
                keys.push(*key);
            }
        }
    }
    keys
}

/// The cluster keys that the disks in these directories give together: several while the key is being replaced, and none from fewer than two
/// disks. One that cannot be read is left out. Blocks on the disks.
pub fn keys_from_shares(disk: &dyn Disk, roots: &[PathBuf]) -> Vec<ClusterKey> {
    let shares = Vec::from_iter(roots.iter().filter_map(|root| KeyShare::read(disk, root).ok().flatten()));
    combine(&shares).into_iter().map(|key| ClusterKey::new(Secret::new(key))).collect()
}

/// Whether the disk in this directory has a share of a cluster key. Blocks on the disk.
pub fn has_key_share(disk: &dyn Disk, root: &Path) -> bool {
    matches!(KeyShare::read(disk, root), Ok(Some(_)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::seam::OsRandom;

    const OLD: [u8; 32] = [1; 32];
    const NEW: [u8; 32] = [2; 32];

    fn copy(share: &KeyShare) -> KeyShare {
        KeyShare { secret: share.secret, sealed: share.sealed.clone() }
    }

    fn next(keys: &[[u8; 32]], before: &[KeyShare]) -> Vec<KeyShare> {
        KeyShare::deal(keys, &Vec::from_iter(before.iter().map(copy).map(Some)), &OsRandom)
    }

    #[test]
    fn one_disk_gives_nothing_and_any_two_the_key_whichever_writes_a_crash_has_lost() {
        let first = KeyShare::deal(&[OLD], &[None, None, None], &OsRandom);
        let after_crash = |before: &[KeyShare], written: usize| {
            let dealt = next(&[NEW, OLD], before);
            Vec::from_iter((0..3).map(|disk| copy(if written >> disk & 1 == 1 { &dealt[disk] } else { &before[disk] })))
        };
        for (once, twice) in (0..8).flat_map(|once| (0..8).map(move |twice| (once, twice))) {
            let shares = after_crash(&after_crash(&first, once), twice);
            for (one, other) in (0..3).flat_map(|one| (0..3).map(move |other| (one, other))) {
                let keys = combine(&[copy(&shares[one]), copy(&shares[other])]);
                assert_eq!((keys.contains(&OLD), keys.is_empty()), (one != other, one == other), "{once} {twice}");
            }
        }
    }

    #[test]
    fn a_disk_that_has_left_fits_with_none_that_is_written_after() {
        let first = KeyShare::deal(&[OLD], &[None, None, None], &OsRandom);
        for share in next(&[OLD], &first[1..]) {
            assert!(combine(&[copy(&first[0]), share]).is_empty());
        }
    }
}
