//! `admin certificate`: names for which a node gets a certificate only after approval, because they may be another node's.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Failure};
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::certificates::{CertificateRecord, ListCertificates, approve_names};
use clap::{Args, Subcommand};

/// Verbs of `admin certificate`.
#[derive(Subcommand, Debug)]
pub(crate) enum CertificateVerb {
    /// List the names that nodes request certificates for, and whether they are granted
    Ls,
    /// Approve pending names for a node's certificate; the node fetches it within a minute
    Approve(ApproveArgs),
}

/// Arguments of `admin certificate approve`.
#[derive(Args, Debug)]
pub(crate) struct ApproveArgs {
    /// Name of the node
    node: String,
    /// Host names or addresses, as `admin certificate ls` shows them
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

impl OutputRecord for CertificateRecord {
    const KIND: &'static str = "certificate";
    const COLUMNS: &'static str = "NODE, APPROVED, NAME";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let approved = if self.approved { "yes" } else { "no" };
        vec![printable(&self.node), approved.to_owned(), printable(&self.name)]
    }
}

/// Runs a verb of `admin certificate`.
pub(super) async fn run(session: &CommandContext, verb: CertificateVerb) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    match verb {
        CertificateVerb::Ls => list(session, ListCertificates.run(&client).await?.certificates),
        CertificateVerb::Approve(ApproveArgs { node, names, .. }) => {
            approve_names(&client, &node, names).await.at(&node)?;
            done(session, "certificate_approve", &node)
        }
    }
}
