//! Which files of a stored tree are known to be damaged. They have the right root, so a comparison takes them for sound.

use crate::address::Remote;
use crate::failure::{Exit, Failure, KEEP_OTHER_COPIES};
use crate::merge::{FileLocation, Pair, TreeFile};
use cairn_client::Client;
use cairn_common::error::ErrorKind;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::wire::damage::{DamagedFile, FindDamage};
use futures::stream::{self, Stream, StreamExt as _};
use std::collections::VecDeque;

/// The failure of an item that is known to be damaged.
pub(super) fn damaged_failure(message: String) -> Failure {
    Failure::new(Exit::Corrupt, message).advise(KEEP_OTHER_COPIES)
}

/// The damaged files below a prefix, fetched as a comparison reaches them. In a sound cluster that is one call.
pub(super) struct DamagedFiles {
    client: Client,
    files: VecDeque<DamagedFile>,
    /// The request for the next page; `None`: there is none.
    next: Option<FindDamage>,
}

impl DamagedFiles {
    pub(super) fn below(root: &Remote, client: &Client) -> DamagedFiles {
        let within = Some((root.bucket.clone(), root.prefix()));
        let next = Some(FindDamage { within, limit: LIST_MAX_KEYS, ..FindDamage::default() });
        DamagedFiles { client: client.clone(), files: VecDeque::new(), next }
    }

    /// The pairs, with `instead` of each whose file on that `side` is damaged. They must come in the order of their names.
    pub(super) fn replace_in(
        self,
        pairs: impl Stream<Item = Result<Pair, Failure>> + Unpin,
        side: for<'a> fn(&'a TreeFile, &'a TreeFile) -> &'a TreeFile,
        instead: impl Fn(TreeFile, TreeFile) -> Pair,
    ) -> impl Stream<Item = Result<Pair, Failure>> {
        stream::unfold((self, pairs, instead), move |(mut damaged, mut pairs, instead)| async move {
            let pair = match pairs.next().await? {
                Ok(Pair::Both(one, other)) => {
                    damaged.has(side(&one, &other)).await.map(|is_damaged| match is_damaged {
                        true => instead(one, other),
                        false => Pair::Both(one, other),
                    })
                }
                other => other,
            };
            Some((pair, (damaged, pairs, instead)))
        })
    }

    /// Files must be asked about in the order of their names. Not cancel-safe.
    pub(super) async fn has(&mut self, stored: &TreeFile) -> Result<bool, Failure> {
        let FileLocation::Remote(path, _) = &stored.place else { return Ok(false) };
        loop {
            let passed = self.files.partition_point(|file| file.path.key.as_str() < path.key.as_str());
            self.files.drain(..passed);
            if let Some(file) = self.files.front() {
                return Ok(file.path == *path);
            }
            // A page that fails is reported once, with this file.
            let Some(request) = self.next.take() else { return Ok(false) };
            let page = match self.client.find_damage(request.clone()).await {
                // A policy may allow a listing only with conditions that this request does not meet.
                Err(error) if error.kind() == ErrorKind::Denied => None,
                page => page?,
            };
            let page = page.unwrap_or_default();
            self.next = page.next.map(|from| FindDamage { from: Some(from), ..request });
            self.files = page.files.into();
        }
    }
}
