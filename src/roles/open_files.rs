//! How many files a server may have open: as many as the system lets it, and not what a shell happens to allow.

use cairn_common::seam::raise_open_files;

/// Below this many a busy server refuses connections that it could serve.
const ENOUGH: usize = 4096;

/// Allows this process what it may have, and says if that is little.
pub(super) fn raise_limit() {
    match raise_open_files() {
        Ok(files) if files >= ENOUGH => {}
        Ok(files) => tracing::warn!(
            files,
            "this process may have few files and connections open, and serves few clients at a time: raise the hard limit \
             (`ulimit -Hn`, LimitNOFILE= in its systemd unit)"
        ),
        Err(error) => tracing::warn!(%error, "the limit of open files was not raised"),
    }
}
