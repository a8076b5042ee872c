//! Conversion, as a gateway does it: a chunk is read, and written in the wanted form. And readers that still know only the form before.

use super::super::masters::FORM_GRACE_MS;
use super::super::record::Event;
use super::{Client, LOOKS, Look};
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::Stamp;

/// Chunks that are converted at the same time.
const AT_ONCE: usize = 3;

impl Client {
    /// Goes on until the run wants no more.
    pub(in super::super) async fn convert_chunks(mut self) {
        while !self.plane.is_over() {
            self.plane.timeline.sleep_ms(200 + self.below(2_000)).await;
            let mut chunks = self.plane.masters.lock().to_convert();
            if chunks.is_empty() || !self.to_masters().await {
                continue;
            }
            self.refresh();
            let (window, first) = (self.plane.masters.open_window(), self.below(chunks.len() as u64) as usize);
            chunks.rotate_left(first);
            let converting = chunks.iter().take(AT_ONCE).map(|address| self.convert(self.plane.chunk(address), window));
            futures::future::join_all(converting).await;
        }
    }

    async fn convert(&self, chunk: &VerifiedChunk, window: Stamp) {
        if self.look_for(chunk).await != Look::Read {
            return;
        }
        let written = self.store(chunk, window).await;
        if !self.to_masters().await {
            return;
        }
        let mut retired = self.plane.masters.lock().listed(chunk.address());
        let Some(counted) = self.plane.masters.recode(window, chunk, &written) else { return };
        self.plane.record.note(Event::Converted, &[u64::from(chunk.address().slot().0)]);
        self.plane.committed(&counted);
        retired.retain(|form| *form != counted[0].0.form());
        for form in retired {
            let since = (self.plane.masters.now(), self.plane.timeline.now_ms());
            tokio::spawn(Client::new(&self.plane, 0).read_retired(chunk.clone(), form, since));
        }
    }

    /// C4: a form that was retired at `stamp` can be read during the grace, unless all files of its chunk go.
    async fn read_retired(self, chunk: VerifiedChunk, form: ChunkAddress, (stamp, retired_ms): (Stamp, u64)) {
        self.plane.timeline.sleep_ms(self.below(FORM_GRACE_MS)).await;
        for _ in 0..LOOKS {
            if self.look_for_form(&chunk, form).await != Look::Nowhere {
                return;
            }
            self.plane.timeline.sleep_ms(700).await;
        }
        let masters = self.plane.masters.lock();
        let has_stayed = masters.listed(chunk.address()).iter().any(|listed| masters.referred_since[listed] <= stamp);
        if has_stayed && self.plane.timeline.now_ms() < retired_ms + FORM_GRACE_MS {
            self.plane.record.broken(format!("{form} is gone before its readers are"));
        }
    }
}
