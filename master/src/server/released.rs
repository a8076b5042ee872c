//! Forgets released chunks after a delay: by then every chunkserver has removed them.

use crate::query;
use crate::server::MasterServer;
use crate::server::sweep::{Step, Sweep};
use cairn_common::chunk::ChunkAddress;
use cairn_common::limits::{RELEASED_FORGOTTEN_MAX, RELEASED_KEPT_MS};
use cairn_common::wire::command::Command;
use cairn_common::wire::master::MasterError;
use std::time::Duration;

/// Pause between two walks over all rows.
const PAUSE: Duration = Duration::from_secs(60 * 60);
/// Rows that are looked at together.
const LOOKS: usize = 10_000;

/// A sweep over the rows, one batch at a time.
#[derive(Default)]
pub(super) struct ReleasedSweep {
    after: Option<ChunkAddress>,
    not_before: Duration,
}

impl Sweep for ReleasedSweep {
    const UNDONE: &'static str = "chunks released long ago are not forgotten yet";

    async fn go_on(&mut self, server: &MasterServer) -> Result<Step, MasterError> {
        let now = server.clock.monotonic();
        if now < self.not_before {
            return Ok(Step::Idle);
        }
        let (after, before) = (self.after, server.stamp_now().minus_ms(RELEASED_KEPT_MS));
        let limits = (LOOKS, RELEASED_FORGOTTEN_MAX);
        let (chunks, next) =
            server.read_on_pool(move |view| query::released_before(view, after, before, limits)).await?;
        self.after = next;
        if next.is_none() {
            self.not_before = now + PAUSE;
        }
        if chunks.is_empty() {
            return Ok(Step::Searched);
        }
        server.execute(Command::ForgetReleased { chunks }).await?;
        Ok(Step::Removed)
    }
}
