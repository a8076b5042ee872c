//! Why an operation failed, and what to do about it. The messages name no flag and no route: each interface words the remedy.

use cairn_common::remedy::{self, Remedy, Subject};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;

/// An operation failed. Nothing was changed, unless it is a [`AdminError::Master`] of kind `Unknown`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdminError {
    /// The request is wrong in itself; the text says what is required.
    #[error("{0}")]
    Invalid(String),
    /// The request names something that does not exist.
    #[error(transparent)]
    NotFound(#[from] Missing),
    /// The request is valid, but the cluster is not in the state for it.
    #[error("{reason}")]
    Blocked {
        /// What is in the way.
        reason: String,
        /// How to get past it.
        remedy: Option<Remedy>,
    },
    /// The masters run a release that does not know the request.
    #[error("the leading master runs release {release}, which does not know this")]
    OldMasters {
        /// Their version.
        release: &'static str,
    },
    /// The masters refused, or are unreachable.
    #[error(transparent)]
    Master(#[from] MasterError),
}

/// Something that a request names and the cluster does not have.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Missing {
    /// A node, by name. Removed nodes count as missing.
    #[error("there is no node {0:?}")]
    Node(String),
    /// A disk.
    #[error("node {node:?} has no disk {disk:?} in service")]
    Disk {
        /// Name of the node.
        node: String,
        /// Label of the disk.
        disk: String,
    },
    /// An access key, by id.
    #[error("there is no access key {0:?}")]
    Key(String),
    /// An account, by name.
    #[error("there is no account {0:?}")]
    Account(String),
    /// A share, by id. That of another key counts as missing.
    #[error("there is no share {0:?}; it may have expired")]
    Share(String),
    /// A webhook, by name.
    #[error("there is no webhook {0:?}")]
    Webhook(String),
    /// The hold of a backup, by commit.
    #[error("nothing is kept for a backup {0:?}")]
    Hold(String),
    /// A node's request for a certificate.
    #[error("node {node:?} requests no certificate for {name:?}")]
    CertificateName {
        /// Name of the node.
        node: String,
        /// Host name or address.
        name: String,
    },
}

impl AdminError {
    /// What to do next, if that is known.
    pub fn remedy(&self) -> Option<Remedy> {
        match self {
            AdminError::NotFound(missing) => missing.subject().map(Remedy::Inspect),
            AdminError::Blocked { remedy, .. } => remedy.clone(),
            AdminError::OldMasters { .. } => Some(Remedy::UpgradeMasters),
            AdminError::Master(MasterError::Refused(refusal)) => remedy::explain(refusal).1,
            AdminError::Invalid(_) | AdminError::Master(_) => None,
        }
    }

    pub(crate) fn invalid(reason: impl Into<String>) -> AdminError {
        AdminError::Invalid(reason.into())
    }

    /// For `map_err` of calls where the masters' `Refusal::Invalid` is about the state of the cluster, not about the arguments.
    pub(crate) fn blocked(error: cairn_client::Error) -> AdminError {
        match error.into() {
            AdminError::Master(MasterError::Refused(refusal @ Refusal::Invalid(_))) => {
                let (reason, remedy) = remedy::explain(&refusal);
                AdminError::Blocked { reason, remedy }
            }
            error => error,
        }
    }
}

impl From<cairn_client::Error> for AdminError {
    fn from(cairn_client::Error::Master(error): cairn_client::Error) -> AdminError {
        AdminError::Master(error)
    }
}

impl Missing {
    fn subject(&self) -> Option<Subject> {
        Some(match self {
            Missing::Account(_) | Missing::Share(_) => return None,
            Missing::Node(_) => Subject::Nodes,
            Missing::Disk { .. } => Subject::Disks,
            Missing::Key(_) => Subject::Keys,
            Missing::Webhook(_) => Subject::Webhooks,
            Missing::Hold(_) => Subject::Holds,
            Missing::CertificateName { .. } => Subject::Certificates,
        })
    }
}
