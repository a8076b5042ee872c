//! `cairn no-data`: how nodes that are all started alike find out that none of them has a cluster yet.
//!
//! A node that does not answer may have the cluster's data, so silence must not lead to a new one. Instead a node without data says so on its node
//! port while it waits, and the first node asks the others. Only `cairn-member` of the image calls it, so `cairn --help` does not name it.

use cairn_cli::tell;
use cairn_common::seam::{Clock as _, SystemClock};
use futures::future::join_all;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::parent_id;
use std::process::ExitCode;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// The first argument that asks for it.
pub(crate) const NAME: &str = "no-data";

/// Always in the clear: a server with TLS answers something else, which is all that matters.
const QUESTION: &[u8] = b"GET /no-data HTTP/1.0\r\n\r\n";
const ANSWER: &[u8] = b"HTTP/1.0 200 OK\r\n\r\nthis node has no data\n";
/// How long the other side may take.
const PATIENCE: Duration = Duration::from_secs(2);

/// What is known of a node, as an exit code. Of several nodes the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Found {
    NoData = 0,
    Silent = 3,
    Server = 4,
}

/// `say ADDRESS` answers there until it is ended, or its parent has; `ask URL,URL` exits with what it has [`Found`].
pub(crate) fn main(arguments: &[OsString]) -> ExitCode {
    let arguments: Vec<&str> = arguments.iter().filter_map(|argument| argument.to_str()).collect();
    let ended = tokio::runtime::Builder::new_current_thread().enable_all().build().and_then(|runtime| {
        runtime.block_on(async {
            match arguments[..] {
                ["say", address] => say(TcpListener::bind(address).await?).await.map(|()| 0),
                ["ask", urls] => {
                    Ok(join_all(urls.split(',').map(ask)).await.into_iter().max().unwrap_or(Found::Silent) as u8)
                }
                _ => Err(io::Error::other("usage: say ADDRESS, or ask URL,URL")),
            }
        })
    });
    ExitCode::from(ended.unwrap_or_else(|error| {
        tell!("cairn {NAME}: {error}");
        1
    }))
}

async fn say(listener: TcpListener) -> io::Result<()> {
    let parent = parent_id();
    while parent_id() == parent {
        let Some(accepted) = in_time(listener.accept()).await else { continue };
        let (mut stream, _) = accepted?;
        // Any other caller is hung up on, and takes this node for one that does not run.
        tokio::spawn(in_time(async move {
            let mut asked = [0; QUESTION.len()];
            if stream.read_exact(&mut asked).await.is_ok() && asked == QUESTION {
                let _ = stream.write_all(ANSWER).await;
            }
        }));
    }
    Ok(())
}

async fn ask(url: &str) -> Found {
    let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
    let host = rest.trim_end_matches('/');
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let address =
        if has_port { host.to_owned() } else { format!("{host}:{}", if scheme == "https" { 443 } else { 80 }) };
    let Some(Ok(mut stream)) = in_time(TcpStream::connect(address)).await else { return Found::Silent };
    let mut answer = [0; ANSWER.len()];
    let exchange = async {
        stream.write_all(QUESTION).await?;
        stream.read_exact(&mut answer).await
    };
    if matches!(in_time(exchange).await, Some(Ok(_))) && answer == ANSWER { Found::NoData } else { Found::Server }
}

async fn in_time<T>(step: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        done = step => Some(done),
        () = SystemClock::new().sleep(PATIENCE) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_node_that_says_so_has_no_data() {
        let bind = async || {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            (format!("https://{}", listener.local_addr().unwrap()), listener)
        };
        let ((empty, listener), (other, server)) = (bind().await, bind().await);
        tokio::spawn(say(listener));
        assert_eq!(ask(&empty).await, Found::NoData);
        let (found, _) = tokio::join!(ask(&other), async { drop(server.accept().await) });
        assert_eq!(found, Found::Server);
        drop(server);
        assert_eq!(ask(&other).await, Found::Silent);
    }
}
