//! The names that nodes request certificates for from the cluster's own authority.

use crate::nodes::{find_node, node_name};
use crate::operation::{Route, operations};
use crate::{AdminError, Missing, Operation};
use cairn_client::Client;
use cairn_common::ids::NodeId;
use cairn_common::membership::{Membership, NodeState};
use cairn_common::wire::command::CertificateName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![ListCertificates, ApproveCertificate];

/// List the names that nodes request certificates for.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListCertificates;

impl Operation for ListCertificates {
    const ROUTE: Route = Route::get("certificates");
    type Output = Certificates;

    async fn run(self, client: &Client) -> Result<Certificates, AdminError> {
        let (status, requested) = (client.status().await?, client.certificate_names().await?);
        Ok(Certificates { certificates: CertificateRecord::all(&status.membership, requested) })
    }
}

/// Approve a node's certificate for a name.
///
/// The node fetches the certificate within a minute.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ApproveCertificate {
    /// Name of the node.
    pub node: String,
    /// Host name or address.
    pub name: String,
}

impl Operation for ApproveCertificate {
    const ROUTE: Route = Route::put("certificates/{node}/{name}");
    type Output = CertificateRecord;

    async fn run(self, client: &Client) -> Result<CertificateRecord, AdminError> {
        let ApproveCertificate { node, name } = self;
        let mut all = ListCertificates.run(client).await?.certificates.into_iter();
        let requested = all.find(|requested| requested.node == node && requested.name.eq_ignore_ascii_case(&name));
        let requested = requested.ok_or(Missing::CertificateName { node, name })?;
        if !requested.approved {
            approve_names(client, &requested.node, vec![requested.name.clone()]).await?;
        }
        Ok(CertificateRecord { approved: true, ..requested })
    }
}

/// Approves several names of a node, all or none. The masters refuse one that the node has not requested.
pub async fn approve_names(client: &Client, node: &str, names: Vec<String>) -> Result<(), AdminError> {
    let node = find_node(&client.status().await?, node)?.id;
    Ok(client.approve_certificate_names(node, names).await?)
}

/// The names that nodes request certificates for.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Certificates {
    /// The complete list.
    pub certificates: Vec<CertificateRecord>,
}

/// A name that a node wants a certificate for.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Certificate")]
pub struct CertificateRecord {
    /// Name of the node.
    pub node: String,
    /// Host name or address.
    pub name: String,
    /// Whether the node gets a certificate for the name.
    pub approved: bool,
}

impl CertificateRecord {
    /// What nodes want, but for those that were removed.
    fn all(membership: &Membership, wanted: Vec<(NodeId, Vec<CertificateName>)>) -> Vec<CertificateRecord> {
        let there = |node: &NodeId| membership.nodes.get(node).is_some_and(|node| node.state != NodeState::Removed);
        let of_node = |(node, names): (NodeId, Vec<CertificateName>)| {
            let node = node_name(membership, node);
            let record =
                move |CertificateName { name, approved }| CertificateRecord { node: node.clone(), name, approved };
            names.into_iter().map(record)
        };
        wanted.into_iter().filter(|(node, _)| there(node)).flat_map(of_node).collect()
    }
}
