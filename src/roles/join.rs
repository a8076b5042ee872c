//! Becoming part of a cluster, with a token.

use super::identity::{DataFolder, Identity};
use super::server::Shared;
use super::settings::RoleSettings;
use super::tls;
use anyhow::{Context as _, bail};
use cairn_common::auth::{JoinToken, NodeKey, Secret};
use cairn_common::membership::Membership;
use cairn_common::net::RemoteMaster;
use cairn_common::net::handshake::PeerCredential;
use cairn_common::seam::{Disk as _, RealDisk};
use cairn_common::text::{read_text, shell_word};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{Call as _, Caller, JoinResponse, MasterError, call};
use std::path::Path;
use std::sync::Arc;

/// What a node gets when it joins.
pub(super) struct Admission {
    pub(super) identity: Identity,
    /// For a master.
    pub(super) cluster_key: Option<Secret>,
    pub(super) membership: Membership,
}

/// Keeps the certificates that the token's file carries: they say whom to trust from the first connection on.
pub(super) fn trust_as_the_token_says(settings: &RoleSettings, data: &DataFolder) -> anyhow::Result<()> {
    let Some(path) = settings.join.as_ref().and(settings.join_token.as_ref()) else { return Ok(()) };
    let known = data.file("tls/ca.pem");
    // A join says what is wrong with the path.
    if RealDisk.exists(&known)? || !RealDisk.exists(path).unwrap_or(false) {
        return Ok(());
    }
    let text = read_text(path).with_context(|| format!("cannot read {}", path.display()))?;
    match tls::of_token(&text) {
        Some(pem) => tls::store_authority(data, pem),
        None => Ok(()),
    }
}

/// Asks the masters for an identity. The token is used up.
pub(super) async fn join(shared: &Shared, masters: &[String]) -> anyhow::Result<Admission> {
    let path = shared.settings.join_token.as_ref().context("--join-token FILE is needed to join a cluster")?;
    super::settings::check_secret_path("--join-token", path)?;
    let text = read_text(path).with_context(|| format!("cannot read {}", path.display()))?;
    let first = text.lines().map(str::trim).find(|line| !line.is_empty()).unwrap_or_default();
    let token: JoinToken = first.parse().with_context(|| format!("in {}", path.display()))?;
    let master = RemoteMaster::new(
        masters.to_vec(),
        Arc::clone(&shared.transport),
        Arc::clone(&shared.clock),
        Arc::clone(&shared.random),
        PeerCredential { identity: Caller::Joiner(token.id.clone()), secret: token.secret() },
        None,
    );
    let settings = &shared.settings;
    let request = call::Join {
        name: settings.name.clone(),
        zone: settings.zone.clone(),
        weight: if settings.roles.chunkserver { settings.weight()? } else { 0 },
        address: shared.address.clone(),
        roles: settings.roles,
    };
    match request.send(&master, &Caller::Anonymous).await {
        Ok(joined) => admitted(&token, joined),
        Err(MasterError::Denied | MasterError::Refused(Refusal::BadJoinToken)) => bail!(
            "the masters at {} do not accept this token: another machine has joined with it, it is older than 24 hours, or it is of another \
             cluster. Each new node needs a token of its own: make one with `cairn admin join-token create`, or `cairn admin node replace` if this \
             one takes the place of a lost node. If this node was in the cluster before, its data is not in {}: mount it",
            masters.join(", "),
            settings.data.display()
        ),
        Err(MasterError::Refused(Refusal::NodeExists(name))) => bail!(
            "there is a node named {name}. If it is gone and this one takes its place, run `cairn admin node replace {}` and use the \
             token that it prints; otherwise give this one another --name",
            shell_word(&name)
        ),
        Err(error) => {
            let advice = untrusted(&error.to_string(), path);
            Err(error).context(advice.unwrap_or_else(|| "cannot join".to_owned()))
        }
    }
}

/// Advice if the masters were not reached because their certificates are not trusted. A token is often copied without those after it.
fn untrusted(reason: &str, token: &Path) -> Option<String> {
    reason.contains("certificate").then(|| {
        format!(
            "cannot join: this node does not trust the certificates of the masters. Copy the whole output of `cairn admin join-token create` to \
             {}, not only its first line: the certificates to trust are in it. Or name them with --ca-file, for instance a copy of tls/ca.pem in \
             a master's data directory",
            token.display()
        )
    })
}

fn admitted(token: &JoinToken, joined: JoinResponse) -> anyhow::Result<Admission> {
    let open = |sealed: &[u8]| -> anyhow::Result<Secret> {
        let key =
            token.secret().open(&joined.node.0.to_be_bytes(), sealed).context("the masters' answer does not open")?;
        Ok(Secret::new(key.try_into().ok().context("the masters' answer is malformed")?))
    };
    let identity = Identity {
        cluster: joined.cluster,
        generation: joined.generation,
        node: joined.node,
        key: NodeKey::new(open(&joined.sealed_key)?),
        next_key: None,
    };
    let cluster_key = joined.sealed_cluster_key.as_deref().map(open).transpose()?;
    Ok(Admission { identity, cluster_key, membership: *joined.membership })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_does_not_trust_the_masters_is_told_where_their_certificates_are() {
        let advice = |reason| untrusted(reason, Path::new("/token"));
        let told = advice("https://a:1: invalid peer certificate: UnknownIssuer").unwrap();
        assert!(told.contains("/token") && told.contains("--ca-file"), "{told}");
        assert_eq!(advice("http://a:1: connection refused"), None);
    }
}
