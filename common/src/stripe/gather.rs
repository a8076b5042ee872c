//! Which nodes to ask for which fragments, until there are enough. Readers and repair both use it, each with its own way to ask.

use super::Code;
use crate::ids::NodeId;
use crate::wire::chunk::ChunkError;
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use std::collections::{BTreeMap, BTreeSet};

/// Bodies of fragments, or the same columns of each, by number.
pub type Bodies = BTreeMap<u8, Bytes>;

/// What nodes said instead of doing what they were asked.
pub type Failures = Vec<(NodeId, ChunkError)>;

/// Asks `candidates` (a fragment's number and a node) in their order, no more at a time than would be enough, until it has the fragment
/// `wanted` or any k. Each time that `patience` ends before an answer, the oldest question counts no longer, and more are asked beside it.
/// A node that does not answer is not asked again. Cancel-safe if `ask` is.
pub async fn gather<T, Answer, Patience>(
    code: Code,
    wanted: Option<u8>,
    mut candidates: Vec<(u8, NodeId)>,
    ask: impl Fn(u8, NodeId) -> Answer,
    patience: impl Fn(NodeId) -> Patience,
) -> Result<BTreeMap<u8, T>, Failures>
where
    Answer: Future<Output = Result<T, ChunkError>>,
    Patience: Future<Output = ()>,
{
    let is_enough = |numbers: &BTreeSet<u8>| {
        wanted.is_some_and(|it| numbers.contains(&it)) || numbers.len() >= usize::from(code.data())
    };
    let (mut found, mut failures) = (BTreeMap::new(), Vec::new());
    let (mut running, mut counted) = (FuturesUnordered::new(), Vec::<(u8, NodeId)>::new());
    loop {
        let mut expected: BTreeSet<u8> = found.keys().copied().collect();
        if is_enough(&expected) {
            return Ok(found);
        }
        expected.extend(counted.iter().map(|(number, _)| number));
        while !is_enough(&expected)
            && let Some(next) = candidates.iter().position(|(number, _)| !expected.contains(number))
        {
            let (number, node) = candidates.remove(next);
            let answer = ask(number, node);
            running.push(async move { (number, node, answer.await) });
            counted.push((number, node));
            expected.insert(number);
        }
        let oldest = counted.first().filter(|_| !candidates.is_empty()).map(|(_, node)| *node);
        let too_slow = async {
            match oldest {
                Some(node) => patience(node).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            answer = running.next() => {
                let Some((number, node, answer)) = answer else { return Err(failures) };
                counted.retain(|asked| *asked != (number, node));
                match answer {
                    Ok(fragment) => drop(found.insert(number, fragment)),
                    Err(error) => {
                        if matches!(error, ChunkError::Unavailable(_) | ChunkError::Unknown(_) | ChunkError::Token(_)) {
                            candidates.retain(|(_, other)| *other != node);
                        }
                        failures.push((node, error));
                    }
                }
            }
            () = too_slow => {
                counted.remove(0);
            }
        }
    }
}
