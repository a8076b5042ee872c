//! Storing what has no length before it is read: standard input, a pipe, a device.

use super::put::{Sent, options};
use super::records::ActionRecord;
use super::store_args::StoreArgs;
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Exit, Failure};
use crate::gateway_client::{GatewayClient, NewFile};
use crate::profile::Direct;
use crate::stdin;
use crate::transfer::ItemOutcome;
use bytes::Bytes;
use cairn_client::{ByteSource, Client};
use cairn_common::seam::{Clock as _, SystemClock};
use futures::{Stream, TryStreamExt as _};
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncRead;

/// How much sooner than this process a signal to a whole pipeline may end the writer.
const SIGNAL_SKEW: Duration = Duration::from_millis(20);

/// A stream whose end counts only once a signal that has caused it would have stopped the command.
struct Pipe(Box<dyn AsyncRead + Send + Unpin>);

impl ByteSource for Pipe {
    async fn next(&mut self) -> std::io::Result<Option<Bytes>> {
        let piece = ByteSource::next(&mut self.0).await?;
        if piece.is_none() {
            SystemClock::new().sleep(SIGNAL_SKEW).await;
        }
        Ok(piece)
    }
}

/// Stores the stream at `from`; `None`: standard input.
pub(super) async fn store(
    session: &CommandContext,
    sending: &StoreArgs,
    client: &Client,
    from: Option<&Path>,
    to: Remote,
) -> Result<ItemOutcome, Failure> {
    if from.is_none() {
        stdin::check()?;
    }
    let (file, shown) = (to.file()?, from.map_or_else(|| "-".to_owned(), |path| path.display().to_string()));
    let record = ActionRecord::from("put", shown, &to, None);
    let (options, sent): (_, Arc<Sent>) = options(session, sending, &to, None);
    if session.dry_run {
        // Opening a pipe would let its writer begin.
        session.would_store(client, (to.profile.as_deref(), &file), options).await.at(&to)?;
        record.print(session)?;
        return Ok(ItemOutcome::Done(0));
    }
    // What was read cannot be read again, so the way is chosen first.
    let gateway = gateway_for(session, client, &to).await?;
    let stream: Box<dyn AsyncRead + Send + Unpin> = match from {
        None => Box::new(tokio::io::stdin()),
        Some(path) => {
            Box::new(tokio::fs::File::open(path).await.map_err(|error| Failure::local(path, "read it", &error))?)
        }
    };
    let source = session.pace.source(Pipe(stream));
    let (length, record) = match gateway {
        Some(gateway) => {
            let (attributes, only_new) = (options.attributes, sending.no_clobber);
            let new = NewFile { path: file, attributes, system: Default::default(), only_new };
            let pieces = pin!(pieces_of(source).inspect_ok(|piece| session.out.bar().inc(piece.len() as u64)));
            let (length, receipt) = gateway.store(&new, None, pieces).await.at(&to)?;
            (length, record.stored(length, receipt))
        }
        None => {
            let committed = client.put(&file, source, options).await.at(&to)?;
            (committed.length, ActionRecord { found: Some(sent.found()), ..record }.committed(&committed))
        }
    };
    record.print(session)?;
    Ok(ItemOutcome::Done(length))
}

fn pieces_of(source: impl ByteSource) -> impl Stream<Item = Result<Bytes, Failure>> {
    futures::stream::try_unfold(source, async |mut source| {
        let piece = source.next().await.map_err(|error| Failure::new(Exit::Other, format!("cannot read: {error}")))?;
        Ok(piece.map(|piece| (piece, source)))
    })
}

/// The gateway that a stream has to go through; `None`: it goes to the chunkservers.
async fn gateway_for(
    session: &CommandContext,
    client: &Client,
    to: &Remote,
) -> Result<Option<Arc<GatewayClient>>, Failure> {
    if !client.encrypts() && client.bucket(&to.bucket).await.at(to)?.settings.encrypts.is_some() {
        return session.through_gateway(to.profile.as_deref()).await;
    }
    match session.clients.flags().direct {
        Direct::Always => Ok(None),
        Direct::Auto | Direct::Never => session.route(to, client).await,
    }
}
