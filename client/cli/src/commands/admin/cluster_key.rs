//! `admin cluster-key`: replacing the key that every other secret of the cluster follows from, while the cluster serves.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::Tally;
use cairn_admin::Operation as _;
use cairn_admin::cluster_key::{ClusterKeyRecord, GetClusterKey, RetireClusterKey, RotateClusterKey};
use clap::Subcommand;
use serde::Serialize;

/// Verbs of `admin cluster-key`.
#[derive(Subcommand, Debug)]
pub(crate) enum ClusterKeyVerb {
    /// Show the progress of the key rotation
    Status,
    /// Start a key rotation. The old key keeps working until it is retired
    Rotate(DryRun),
    /// Finish the rotation: clients and nodes with only the old key, or certificates derived from it, are locked out
    Retire {
        /// Retire even within a day of `rotate`: downloads and uploads that began before the rotation fail
        #[arg(long)]
        now: bool,
        #[command(flatten)]
        dry: DryRun,
    },
    /// Print the CA certificates for clients to trust, in clusters with --tls-self-signed
    Ca,
}

impl OutputRecord for ClusterKeyRecord {
    const KIND: &'static str = "cluster_key";
    const COLUMNS: &'static str = "CLUSTER KEY, SINCE, MISSING ON, >REPLACED";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let state = if self.rotating { "rotating" } else { "stable" };
        let missing = if self.missing.is_empty() { "-".to_owned() } else { self.missing.join(", ") };
        let since = self.since.clone().unwrap_or_else(|| "-".to_owned());
        vec![state.to_owned(), since, missing, self.replaced.to_string()]
    }
}

#[derive(Serialize)]
struct AuthorityRecord {
    /// Certificates to trust, in PEM.
    authority: String,
}

impl OutputRecord for AuthorityRecord {
    const KIND: &'static str = "authority";
    const COLUMNS: &'static str = "AUTHORITY";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![self.authority.trim_end().to_owned()]
    }
}

/// Runs a verb of `admin cluster-key`.
pub(super) async fn run(session: &CommandContext, verb: ClusterKeyVerb) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let name = if matches!(verb, ClusterKeyVerb::Rotate(_)) { "cluster_key_rotate" } else { "cluster_key_retire" };
    let note = match verb {
        ClusterKeyVerb::Status => {
            session.out.facts(&GetClusterKey.run(&client).await?.key)?;
            return Ok(Tally::one(0));
        }
        ClusterKeyVerb::Ca => {
            session.out.line(&AuthorityRecord { authority: GetClusterKey.run(&client).await?.authority })?;
            return Ok(Tally::one(0));
        }
        ClusterKeyVerb::Rotate(_) => {
            RotateClusterKey.run(&client).await?;
            "every node fetches the next key within seconds; see `cairn admin cluster-key status`. Give clients the certificates of \
             `cairn admin cluster-key ca`, and when they have them, and a day has passed, type `cairn admin cluster-key retire`"
        }
        ClusterKeyVerb::Retire { now, .. } => {
            RetireClusterKey { now }.run(&client).await?;
            "the old key is no longer valid. Each master writes the new cluster.key within seconds: wait until that file differs from \
             the copy that you keep for `cairn master restore`, then replace the copy. Make a new backup if you keep your own: older ones \
             know the old key only"
        }
    };
    if !session.dry_run {
        session.out.note(note);
    }
    done(session, name, "cluster")
}
