//! TLS certificates for nodes, by the cluster's own authority.
//!
//! Any master answers: all derive the same authority from the cluster's key. A node chooses its names itself, as it does its address, so a name
//! could be that of another party, which it could then impersonate to clients. Without approval, masters issue certificates for loopback, for the
//! address that the node calls from, for the host that it joined as, and, if it is a gateway, for the names that its clients use; but for no host
//! of another node. Everything else waits for an administrator, and the node gets a certificate for the rest.

use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use cairn_common::ids::NodeId;
use cairn_common::limits::CERTIFICATE_NAMES_MAX;
use cairn_common::listen::IssueError;
use cairn_common::membership::{Membership, NodeState};
use cairn_common::policy::ConditionKey;
use cairn_common::wire::command::{CertificateName, Command, Refusal, SecretChange};
use cairn_common::wire::master::{Caller, MasterError, MasterReply};
use std::net::IpAddr;

impl MasterServer {
    /// A certificate for those of `names` that the node may have one for.
    pub(super) async fn certificate(
        &self,
        request: &Request<'_>,
        names: &[String],
        public_key: &[u8],
    ) -> Result<MasterReply, MasterError> {
        let Caller::Node(node) = request.caller else { return Err(MasterError::Denied) };
        let bad = |error: IssueError| MasterError::BadRequest(error.to_string());
        if names.len() > CERTIFICATE_NAMES_MAX {
            return Err(bad(IssueError::Names(names.len())));
        }
        let source = request.context.facts.iter().find(|(fact, _)| *fact == ConditionKey::SourceIp);
        let source = source.and_then(|(_, address)| address.parse::<IpAddr>().ok());
        let names = names.iter().map(|name| name.to_ascii_lowercase());
        let (mut good, wanted): (Vec<_>, Vec<_>) =
            names.partition(|name| is_everyones(name) || is_address(name, source));
        let judged = self.judge_names(*node, wanted).await?;
        let (approved, waiting): (Vec<_>, Vec<_>) = judged.into_iter().partition(|name| name.approved);
        good.extend(approved.into_iter().map(|name| name.name));
        let authority = self.keyring.authority();
        let certificate =
            authority.issue(&good, public_key, self.clock.wall_ms(), self.random.as_ref()).map_err(bad)?;
        match waiting.is_empty() {
            true => tracing::info!(node = self.called(*node), names = ?good, "a certificate was made"),
            // It asks again every minute.
            false => {
                tracing::debug!(node = self.called(*node), names = ?good, ?waiting, "a certificate was made for some of the names")
            }
        }
        Ok(MasterReply::Certificate { authority: self.keyring.authorities_pem().map_err(bad)?, certificate })
    }

    /// Which of these names the node may have. What it wants is kept, for an administrator to approve.
    async fn judge_names(&self, node: NodeId, wanted: Vec<String>) -> Result<Vec<CertificateName>, MasterError> {
        let (members, known) = (self.members()?, self.read(|view| query::certificate_names_of(view, node))?);
        let (is_first, known) = (known.is_none(), known.unwrap_or_default());
        let names: Vec<CertificateName> = wanted
            .into_iter()
            .map(|name| {
                let was_approved = known.iter().any(|known| known.approved && known.name == name);
                let approved = was_approved || is_own(&members.membership, node, &name, is_first);
                CertificateName { name, approved }
            })
            .collect();
        if is_first || names != known {
            let request = SecretChange::RequestCertificateNames { node, names: names.clone() };
            let command = Command::ChangeSecret(Box::new(request));
            // Masters of the release before cannot keep it. They look at the node's address of today.
            if self.check_level(&command).is_ok() {
                self.execute(command).await?;
            }
        }
        Ok(names)
    }

    pub(super) fn certificate_names(&self) -> Result<MasterReply, MasterError> {
        Ok(MasterReply::CertificateNames(self.read(query::certificate_names)?))
    }

    pub(super) async fn approve_certificate_names(
        &self,
        request: &Request<'_>,
        node: NodeId,
        names: &[String],
    ) -> Result<MasterReply, MasterError> {
        let known = self.members()?.membership.nodes.get(&node).map(|node| node.state);
        if known.is_none_or(|state| state == NodeState::Removed) {
            return Err(Refusal::NoSuchNode(node).into());
        }
        let names = names.iter().map(|name| name.to_ascii_lowercase()).collect();
        let approve = SecretChange::ApproveCertificateNames { node, names };
        self.execute_for(request, Command::ChangeSecret(Box::new(approve))).await.map(MasterReply::Done)
    }
}

/// Whether a name stands for whatever machine uses it.
fn is_everyones(name: &str) -> bool {
    name == "localhost" || name.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

fn is_address(name: &str, address: Option<IpAddr>) -> bool {
    name.parse::<IpAddr>().is_ok_and(|name| address.is_some_and(|address| address.to_canonical() == name))
}

/// Whether a node gets a certificate for `name` without approval. `is_first`: it has not had any, so its address is the one that it joined with.
fn is_own(membership: &Membership, node: NodeId, name: &str, is_first: bool) -> bool {
    let members = membership.nodes.values().filter(|member| member.state != NodeState::Removed);
    let named = members.filter(|member| host(&member.address).is_some_and(|host| covers(name, &host)));
    let (own, others): (Vec<_>, Vec<_>) = named.partition(|member| member.id == node);
    let is_gateway = membership.nodes.get(&node).is_some_and(|member| member.roles.gateway);
    others.is_empty() && (is_gateway || (is_first && !own.is_empty()))
}

/// The host of a base URL, in lower case, without the brackets of an IPv6 address.
fn host(url: &str) -> Option<String> {
    let uri: http::Uri = url.parse().ok()?;
    Some(uri.host()?.trim_start_matches('[').trim_end_matches(']').to_ascii_lowercase())
}

/// Whether a certificate for `name` is one for `host` (RFC 6125, 6.4.3: a wildcard stands for one label).
fn covers(name: &str, host: &str) -> bool {
    match name.strip_prefix("*.") {
        Some(parent) => host.split_once('.').is_some_and(|(_, rest)| rest == parent),
        None => name == host,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::{BootCount, ClusterId, Generation};
    use cairn_common::membership::{Node, Roles};
    use std::collections::BTreeMap;

    fn member(id: u32, address: &str) -> (NodeId, Node) {
        let node = Node {
            id: NodeId(id),
            name: format!("n{id}"),
            zone: "z".to_owned(),
            weight: 1,
            address: address.to_owned(),
            roles: Roles::default(),
            state: NodeState::Live,
            boot: BootCount(1),
            volumes: BTreeMap::new(),
        };
        (NodeId(id), node)
    }

    #[test]
    fn a_node_gets_no_certificate_by_itself_for_what_may_be_anothers() {
        let addresses =
            ["https://a.example:1", "https://b.example:1", "https://host.example:1", "https://host.example:2"];
        let mut nodes: BTreeMap<_, _> = (1..).zip(addresses).map(|(id, address)| member(id, address)).collect();
        nodes.get_mut(&NodeId(2)).unwrap().roles.gateway = true;
        let membership = Membership {
            cluster: ClusterId([0; 16]),
            generation: Generation(1),
            revision: 1,
            nodes,
            rings: Vec::new(),
            replicas: 1,
            replicas_rise: false,
            voters: cairn_common::limits::VOTERS_DEFAULT,
        };
        let may = |node: u32, name: &str, is_first| is_own(&membership, NodeId(node), name, is_first);
        assert!(may(1, "a.example", true) && !may(1, "a.example", false), "only the address that it joined with");
        for other in ["b.example", "*.example", "s3.company.example"] {
            assert!(!may(1, other, true), "{other}");
        }
        assert!(may(2, "s3.company.example", false), "gateways have names for their clients");
        assert!(!may(2, "a.example", true) && !may(2, "*.example", true));
        assert!(!may(3, "host.example", true) && !may(4, "host.example", true), "which of them is it?");
    }

    #[test]
    fn an_address_is_that_of_who_calls_from_it() {
        let source = "::ffff:10.0.0.1".parse().ok();
        assert!(is_address("10.0.0.1", source) && !is_address("10.0.0.2", source) && !is_address("10.0.0.1", None));
        assert!(is_everyones("localhost") && is_everyones("127.0.0.9") && is_everyones("::1"));
        assert!(!is_everyones("10.0.0.1") && !is_everyones("a.example"));
    }

    #[test]
    fn a_wildcard_stands_for_one_label() {
        assert!(covers("*.example.org", "a.example.org") && covers("a.example.org", "a.example.org"));
        assert!(!covers("*.example.org", "a.b.example.org") && !covers("*.example.org", "example.org"));
    }

    #[test]
    fn hosts_are_compared_without_port_brackets_and_case() {
        assert_eq!(host("https://[::1]:7070").as_deref(), Some("::1"));
        assert_eq!(host("https://Node-1.Example:7070").as_deref(), Some("node-1.example"));
        assert_eq!(host(""), None);
    }
}
