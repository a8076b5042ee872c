//! `cat` and `head`: files to standard output, one after the other. Of a long file `head` fetches only the beginning.

use super::reading::{folder_hint, read};
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::stdout_failure;
use crate::time_spec::AtArgs;
use crate::transfer::{ItemOutcome, Tally};
use crate::units::parse_size;
use cairn_client::Client;
use clap::Args;
use futures::TryStreamExt as _;
use std::io::{self, Write as _};

/// Arguments of `cat`.
#[derive(Args, Debug)]
pub(crate) struct CatArgs {
    /// Files
    #[arg(required = true, value_name = "ADDRESS")]
    addresses: Vec<String>,
    #[command(flatten)]
    at: AtArgs,
}

/// Arguments of `head`.
#[derive(Args, Debug)]
pub(crate) struct HeadArgs {
    /// Files
    #[arg(required = true, value_name = "ADDRESS")]
    addresses: Vec<String>,
    /// Number of lines
    #[arg(short = 'l', long, value_name = "N", default_value_t = 10, conflicts_with = "size")]
    lines: u64,
    /// Number of bytes, such as 4KiB, instead of lines
    #[arg(short = 'c', long, value_name = "SIZE", value_parser = parse_size)]
    size: Option<u64>,
    #[command(flatten)]
    at: AtArgs,
}

/// How much is still to be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Left {
    All,
    Lines(u64),
    Bytes(u64),
}

impl Left {
    /// How many bytes of a piece belong to it, and what is left after them.
    fn take(self, piece: &[u8]) -> (usize, Left) {
        match self {
            Left::All => (piece.len(), Left::All),
            Left::Bytes(left) => {
                let taken = usize::try_from(left).map_or(piece.len(), |left| left.min(piece.len()));
                (taken, Left::Bytes(left - taken as u64))
            }
            Left::Lines(left) => {
                let ends = piece.iter().enumerate().filter(|(_, byte)| **byte == b'\n').map(|(at, _)| at + 1);
                let ends: Vec<usize> = ends.take(usize::try_from(left).unwrap_or(usize::MAX)).collect();
                let left = left - ends.len() as u64;
                let taken = if left == 0 { ends.last().copied().unwrap_or(0) } else { piece.len() };
                (taken, Left::Lines(left))
            }
        }
    }

    /// Whether all of it is written.
    fn is_none(self) -> bool {
        matches!(self, Left::Lines(0) | Left::Bytes(0))
    }
}

/// Runs `cat`.
pub(crate) async fn run(session: &CommandContext, args: CatArgs) -> Result<Tally, Failure> {
    each_to_stdout(session, args.addresses, &args.at, Left::All).await
}

/// Runs `head`.
pub(crate) async fn head(session: &CommandContext, args: HeadArgs) -> Result<Tally, Failure> {
    let most = args.size.map_or(Left::Lines(args.lines), Left::Bytes);
    each_to_stdout(session, args.addresses, &args.at, most).await
}

/// Writes files to standard output, or how they begin: `most` of each.
async fn each_to_stdout(
    session: &CommandContext,
    addresses: Vec<String>,
    at: &AtArgs,
    most: Left,
) -> Result<Tally, Failure> {
    let mut tally = Tally::default();
    for text in addresses {
        match one(session, &text, at, most).await {
            Ok(bytes) => tally.count(session, ItemOutcome::Done(bytes)),
            Err(failure) => tally.tell(session, failure)?,
        }
    }
    Ok(tally)
}

async fn one(session: &CommandContext, text: &str, at: &AtArgs, most: Left) -> Result<u64, Failure> {
    let remote = Remote::parse(text)?;
    let client = at.client(session, &remote).await?;
    to_stdout(session, &client, &remote, most).await.map_err(|failure| folder_hint(failure, &remote))
}

/// Streams a file to standard output, or `left` of it. An error in the middle means that what was written before is right and the
/// rest missing.
pub(super) async fn to_stdout(
    session: &CommandContext,
    client: &Client,
    from: &Remote,
    mut left: Left,
) -> Result<u64, Failure> {
    let (_, mut body) = read(session, client, from.profile.as_deref(), &from.file()?).await?;
    let mut bytes = 0;
    while !left.is_none()
        && let Some(piece) = body.try_next().await?
    {
        let (taken, rest) = left.take(&piece);
        left = rest;
        bytes += taken as u64;
        session.pace.flow(taken).await;
        // Not by tokio's handle, which copies every byte.
        let write = move || io::stdout().write_all(&piece[..taken]).and_then(|()| io::stdout().flush());
        session.pool.run(write).await.map_err(|error| stdout_failure(&error))?;
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_and_bytes_end_where_they_should() {
        assert_eq!(Left::Lines(2).take(b"a\nb\nc"), (4, Left::Lines(0)));
        assert_eq!(Left::Lines(3).take(b"a\nb\nc"), (5, Left::Lines(1)));
        assert_eq!(Left::Lines(1).take(b"no end"), (6, Left::Lines(1)));
        assert_eq!(Left::Bytes(3).take(b"abcd"), (3, Left::Bytes(0)));
        assert_eq!(Left::Bytes(9).take(b"abcd"), (4, Left::Bytes(5)));
        assert_eq!(Left::All.take(b"abcd"), (4, Left::All));
        assert!(Left::Lines(0).is_none() && !Left::Bytes(1).is_none() && !Left::All.is_none());
    }
}
