//! What can go wrong, by operation.

use crate::options::RefusedBody;
use cairn_common::chunk::ChunkAddress;
use cairn_common::error::ErrorKind;
use cairn_common::ids::NodeId;
use cairn_common::limits::FILE_MAX_BYTES;
use cairn_common::name::FilePath;
use cairn_common::wire::chunk::ChunkError;
use cairn_common::wire::master::MasterError;

/// No client could be made.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The configuration cannot be used.
    #[error("{0}")]
    Config(String),
    /// No master could be reached, or none accepts the access key.
    #[error(transparent)]
    Master(#[from] MasterError),
}

impl ConnectError {
    /// What the caller can do.
    pub fn kind(&self) -> ErrorKind {
        match self {
            ConnectError::Config(_) => ErrorKind::Invalid,
            ConnectError::Master(error) => error.kind(),
        }
    }
}

/// An operation on names, buckets, keys or nodes failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The masters refused, or are unreachable.
    #[error(transparent)]
    Master(#[from] MasterError),
}

impl Error {
    /// What the caller can do.
    pub fn kind(&self) -> ErrorKind {
        let Error::Master(error) = self;
        error.kind()
    }
}

/// A file was not stored, or it is not known whether it was.
#[derive(Debug, thiserror::Error)]
pub enum PutError {
    /// The body could not be read to its end. Nothing is visible.
    #[error("the body could not be read: {0}")]
    Source(std::io::Error),
    /// The body has another length than was stated. Nothing is visible.
    #[error("the body has {found} bytes; {stated} were stated")]
    Length {
        /// As stated, in bytes.
        stated: u64,
        /// As read, in bytes: more than stated, or all there was.
        found: u64,
    },
    /// The body is too large. Nothing is visible.
    #[error("a file has at most {FILE_MAX_BYTES} bytes")]
    TooLarge,
    /// The inspector refused the body. Nothing is visible.
    #[error("{0}")]
    Refused(RefusedBody),
    /// Too few chunkservers took a chunk. Nothing is visible.
    #[error("chunk {address:?} reached {}{}", shortfall(*durable, *wanted), reasons(failures))]
    ShortOfQuorum {
        /// Which chunk.
        address: ChunkAddress,
        /// Replicas that are durable.
        durable: usize,
        /// Replicas that are needed; 0 for a stripe, whose quorum is no count.
        wanted: usize,
        /// The errors of the other nodes.
        failures: Vec<(NodeId, ChunkError)>,
    },
    /// The masters refused, or are unreachable.
    #[error(transparent)]
    Master(#[from] MasterError),
}

impl From<Error> for PutError {
    fn from(Error::Master(error): Error) -> PutError {
        PutError::Master(error)
    }
}

fn shortfall(durable: usize, wanted: usize) -> String {
    match wanted {
        0 => "too few disks or chunkservers to survive one more failure".to_owned(),
        _ => format!("{durable} of the {wanted} chunkservers it needs"),
    }
}

/// Nodes whose errors a message has.
const REASONS_MAX: usize = 12;

fn reasons(failures: &[(NodeId, ChunkError)]) -> String {
    let mut shown = Vec::from_iter(failures);
    let more = shown.len().saturating_sub(REASONS_MAX);
    if more > 0 {
        // In a search, most nodes never had the chunk.
        shown.sort_by_key(|(_, error)| *error == ChunkError::Absent);
    }
    let shown = shown.into_iter().take(REASONS_MAX).map(|(node, error)| format!("; {node}: {error}"));
    shown.chain((more > 0).then(|| format!("; and {more} more"))).collect()
}

impl PutError {
    /// What the caller can do.
    pub fn kind(&self) -> ErrorKind {
        match self {
            PutError::Source(_) | PutError::Length { .. } | PutError::TooLarge | PutError::Refused(_) => {
                ErrorKind::Invalid
            }
            PutError::ShortOfQuorum { failures, .. } => {
                let full = failures.iter().filter(|(_, error)| error.kind() == ErrorKind::NoSpace).count();
                // Nodes that are down come back; nodes that are full do not empty themselves.
                if full > 0 && full * 2 >= failures.len() { ErrorKind::NoSpace } else { ErrorKind::Unavailable }
            }
            PutError::Master(error) => error.kind(),
        }
    }
}

/// A file was not read to its end.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GetError {
    /// The range is outside the file.
    #[error("the range is not within the file of {length} bytes")]
    Unsatisfiable {
        /// Length of the file, in bytes.
        length: u64,
    },
    /// No good replica of a chunk could be read. What was yielded before is right; the rest is missing.
    #[error("{path}: {}{}", unreadable(address, *offset, tried), reasons(tried))]
    ChunkUnreadable {
        /// Which file.
        path: FilePath,
        /// Where in it the chunk starts, in bytes.
        offset: u64,
        /// Which chunk.
        address: ChunkAddress,
        /// The nodes that were tried, and their errors.
        tried: Vec<(NodeId, ChunkError)>,
    },
    /// The inline body does not match its hash.
    #[error("{path}: the body kept by the masters does not match its hash")]
    InlineDamaged {
        /// Which file.
        path: FilePath,
    },
    /// The file is encrypted, and this client has nothing to decrypt it with.
    #[error("{path} is encrypted: fetch it through a gateway")]
    Encrypted {
        /// Which file.
        path: FilePath,
    },
    /// The manifest contradicts itself.
    #[error("{path}: the manifest is damaged at offset {offset}")]
    ManifestDamaged {
        /// Which file.
        path: FilePath,
        /// Where, in bytes.
        offset: u64,
    },
    /// The masters refused, or are unreachable.
    #[error(transparent)]
    Master(#[from] MasterError),
}

/// While a node that may hold a replica does not answer, the chunk is unavailable, not lost.
fn is_lost(tried: &[(NodeId, ChunkError)]) -> bool {
    let gone = |error: &ChunkError| matches!(error.kind(), ErrorKind::Corrupt | ErrorKind::NotFound);
    !tried.is_empty() && tried.iter().all(|(_, error)| gone(error))
}

fn unreadable(address: &ChunkAddress, offset: u64, tried: &[(NodeId, ChunkError)]) -> String {
    let chunk = format!("chunk {address:?} at offset {offset}");
    if is_lost(tried) {
        format!("the file is damaged: no good replica of {chunk} could be read")
    } else {
        format!("{chunk} cannot be read at the moment, and is not known to be lost")
    }
}

impl GetError {
    /// What the caller can do.
    pub fn kind(&self) -> ErrorKind {
        match self {
            GetError::Unsatisfiable { .. } | GetError::Encrypted { .. } => ErrorKind::Invalid,
            GetError::ChunkUnreadable { tried, .. } if is_lost(tried) => ErrorKind::Corrupt,
            GetError::ChunkUnreadable { .. } => ErrorKind::Unavailable,
            GetError::InlineDamaged { .. } | GetError::ManifestDamaged { .. } => ErrorKind::Corrupt,
            GetError::Master(error) => error.kind(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_does_not_answer_is_no_loss_of_data() {
        let address = ChunkAddress::of(cairn_common::ids::Domain(0), b"a");
        let says = |error| unreadable(&address, 0, &[(NodeId(1), ChunkError::Absent), (NodeId(2), error)]);
        assert!(says(ChunkError::Damaged).starts_with("the file is damaged"));
        assert!(says(ChunkError::Unavailable("the connection broke".to_owned())).ends_with("not known to be lost"));
    }

    #[test]
    fn a_search_of_many_nodes_names_the_one_that_matters_first() {
        let mut tried = Vec::from_iter((1..=1000).map(|node| (NodeId(node), ChunkError::Absent)));
        tried[776].1 = ChunkError::Damaged;
        let text = reasons(&tried);
        assert!(text.starts_with(&reasons(&tried[776..777])) && text.ends_with("; and 988 more"), "{text}");
        assert_eq!(text.matches(&ChunkError::Absent.to_string()).count(), REASONS_MAX - 1);
    }
}
