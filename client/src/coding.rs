//! The cluster's erasure code, and where the fragments of a file are.

use crate::client::Client;
use crate::error::Error;
use crate::stripes::token_for;
use cairn_common::ids::NodeId;
use cairn_common::name::FilePath;
use cairn_common::version::VersionSelector;
use cairn_common::wire::Extensible;
use cairn_common::wire::chunk::{ChunkError, ChunkStat, StatChunk};
use cairn_common::wire::coding::{CodeStatus, GetCodeStatus, PageStripes, PlacedStripe, SetCode};
use cairn_common::wire::command::Command;
use cairn_common::wire::master::{ChunkLocationsPage, call};
use futures::future::join_all;

impl Client {
    /// How chunks are stored, and how far their conversion is; with `what_if`, as it would be just after that choice. Read-only.
    pub async fn code_status(&self, what_if: Option<SetCode>) -> Result<CodeStatus, Error> {
        Ok(self.call(call::CodeStatus(Extensible(GetCodeStatus { what_if }))).await?)
    }

    /// Chooses how chunks are stored from now on. Those that exist are converted in the background. Refused, as `Invalid`, if the cluster has
    /// too few disks for the code. Durable on return; dropping the future leaves it open whether it was set.
    pub async fn set_code(&self, set: SetCode) -> Result<(), Error> {
        self.write(Command::SetCode(Extensible(set))).await?;
        // The choice stands also if this client hears of it only later.
        let _ = self.inner.refresh().await;
        Ok(())
    }

    /// As [`Client::locate`], with the stripes of the chunks that have any.
    pub async fn locate_stripes(
        &self,
        path: &FilePath,
        offset: u64,
    ) -> Result<(ChunkLocationsPage, PageStripes), Error> {
        let request = call::LocateChunks { path: path.clone(), version: self.wanted(VersionSelector::Current), offset };
        let (mut page, notes) = self.inner.call_noted(&self.asker, request).await?;
        let Some(notes) = notes else { return Ok((page, PageStripes::new())) };
        notes.system.iter().for_each(|system| system.put_released(&mut page.info.attributes));
        Ok((page, notes.stripes))
    }

    /// What the owners of a stripe's fragments, and then their earlier owners, report about them: the number, the node, and its answer. A node
    /// that does not answer is an error of kind `Unavailable` or `Unknown`. Then follow other nodes with a token that hold a fragment which those lack.
    pub async fn fragments(&self, stripe: &PlacedStripe) -> Vec<(u8, NodeId, Result<ChunkStat, ChunkError>)> {
        let stat = |number, node| async move {
            let request = StatChunk { address: stripe.id.fragment(number), token: token_for(stripe, node)? };
            self.inner.chunkserver(node).await?.stat(request).await
        };
        let ask = |&(number, node): &(u8, NodeId)| async move { (number, node, stat(number, node).await) };
        let mut said = join_all(stripe.owners.iter().chain(&stripe.earlier).map(ask)).await;
        let mut others = stripe.candidates().split_off(said.len());
        others.retain(|(number, _)| !said.iter().any(|(known, _, answer)| known == number && answer.is_ok()));
        said.extend(join_all(others.iter().map(ask)).await.into_iter().filter(|(.., answer)| answer.is_ok()));
        said
    }
}
