//! Remedies in the words of the HTTP API: requests to send.

use cairn_common::remedy::{Remedy, Subject};

/// The `detail` of a problem: what happened, and what to do.
pub(super) fn detail(message: &str, remedy: Option<Remedy>) -> String {
    match remedy {
        Some(remedy) => format!("{message}. {}", sentence(&remedy)),
        None => format!("{message}."),
    }
}

fn sentence(remedy: &Remedy) -> String {
    match remedy {
        Remedy::Inspect(subject) => format!("See GET /v1/admin/{}.", path(*subject)),
        Remedy::ForceRemoval => "If the node will never return, send ?force.".to_owned(),
        Remedy::RetireNow => "To have them fail, send {\"now\": true}.".to_owned(),
        Remedy::AddNode => "Add a node first, with a token of POST /v1/admin/join-tokens.".to_owned(),
        Remedy::CreateJoinToken => "Create another with POST /v1/admin/join-tokens.".to_owned(),
        Remedy::ReplaceNode { node } => format!(
            "If the new node takes its place, send POST /v1/admin/nodes/{}/replace; otherwise give it another name.",
            super::resource::encode(node).replace('/', "%2F")
        ),
        Remedy::UpgradeMasters => {
            "Replace the program of the masters, one after the other, the leading one last: GET /v1/admin/masters."
                .to_owned()
        }
    }
}

fn path(subject: Subject) -> &'static str {
    match subject {
        Subject::Nodes => "nodes",
        Subject::Disks => "status",
        Subject::Keys => "keys",
        Subject::Webhooks => "webhooks",
        Subject::Holds => "collect",
        Subject::Certificates => "certificates",
        Subject::Rebalance => "rebalance",
    }
}
