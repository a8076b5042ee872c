//! What a sync does about files that are known to be damaged.

use crate::commands::damaged_files::{DamagedFiles, damaged_failure};
use crate::commands::trees::Tree;
use crate::failure::Failure;
use crate::merge::{FileLocation, Pair, TreeFile};
use futures::stream::{BoxStream, StreamExt as _};

type Pairs = BoxStream<'static, Result<Pair, Failure>>;

/// The pairs, as if the destination lacked its damaged files, so that they are sent again. A copy within a cluster reads nothing and shares
/// its chunks: it heals nothing, and must not put a damaged file in the place of a sound one.
pub(super) fn heed(pairs: Pairs, source: &Tree, destination: &Tree) -> Pairs {
    match (source, destination) {
        (Tree::Remote(from, client), Tree::Remote(to, _)) if from.profile == to.profile => {
            let (source, destination) = (source.clone(), destination.clone());
            let refuse = move |damaged: TreeFile, stored: TreeFile| match (&damaged.place, &stored.place) {
                (FileLocation::Remote(_, one), FileLocation::Remote(_, other)) if one.root != other.root => {
                    let message = format!("it is damaged, and does not replace {}", destination.shown(&stored));
                    Pair::Unread(stored.name, damaged_failure(message).at(source.shown(&damaged)))
                }
                _ => Pair::Both(damaged, stored),
            };
            DamagedFiles::below(from, client).replace_in(pairs, |source, _| source, refuse).boxed()
        }
        (_, Tree::Remote(root, client)) => {
            let send = |source, _| Pair::Left(source);
            DamagedFiles::below(root, client).replace_in(pairs, |_, stored| stored, send).boxed()
        }
        (_, Tree::Local(_)) => pairs,
    }
}
