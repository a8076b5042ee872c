//! Which cluster a process belongs to: the one in its data directory, the one it is told to join, or a new one.
//!
//! An empty data directory may be one that is not mounted. A cluster made there would answer in place of the old one, with nothing in it.
//! So an empty directory means a new cluster only while nothing speaks against that: no disk that knows a cluster, no token to join one,
//! and no `--require-data`.

use super::first::First;
use super::identity::{DataFolder, Identity};
use super::join;
use super::lost_state;
use super::server::Shared;
use super::settings::RoleSettings;
use anyhow::{Context as _, bail};
use cairn_chunkserver::owner_of;
use cairn_client::settings::variable;
use cairn_common::auth::{ClusterKey, Secret};
use cairn_common::ids::{ClusterId, Generation, NodeId};
use cairn_common::membership::{Membership, NodeState};
use cairn_common::remedy::NodeRemedy;
use cairn_common::seam::{Disk as _, RealDisk, seeded_bug};
use cairn_common::text::shell_path;
use cairn_common::wire;
use cairn_master::{Bootstrap, MasterServer, has_key_share};
use std::path::{Path, PathBuf};

/// The identity of this node. A directory that has none gets one, and keeps it.
pub(super) async fn identity(shared: &Shared, data: &DataFolder) -> anyhow::Result<Identity> {
    if let Some(identity) = data.identity(&RealDisk)? {
        return Ok(identity);
    }
    let settings = &shared.settings;
    if let Some(identity) = lost_state::recover_identity(settings, data)? {
        return Ok(identity);
    }
    let identity = match &settings.join {
        Some(join) => {
            let joined = join::join(shared, join).await?;
            if let Some(key) = &joined.cluster_key {
                write_key(data, key.expose())?;
            }
            // Before the identity: a node that has one and not this would make a cluster of its own.
            write_joined(data, &joined.membership)?;
            joined.identity
        }
        None if settings.roles.master => new_cluster(shared, data)?,
        None => bail!(
            "{} is empty and --join is not given. If it is on a disk that is not mounted, mount it and start again. A new chunkserver or \
             gateway joins a cluster: give --join URL of a master and --join-token FILE with a token from `cairn admin join-token create`",
            settings.data.display()
        ),
    };
    data.store_identity(&RealDisk, &identity)?;
    Ok(identity)
}

/// Refuses a data directory without an identity if there must be one. Nothing is created there.
pub(super) fn check_required(settings: &RoleSettings) -> anyhow::Result<()> {
    let data = &settings.data;
    if settings.require_data && !RealDisk.exists(&data.join("node.json")).with_context(|| data.display().to_string())? {
        bail!(
            "{} holds no data of a node, and --require-data says that it must. If it is on a disk that is not mounted, mount it and \
             start again. To begin with an empty directory, start once without --require-data",
            data.display()
        );
    }
    Ok(())
}

/// Refuses to create or join a cluster if there are signs that this node already has data, which is not in its data directory.
pub(super) fn check_first_start(settings: &RoleSettings, data: &DataFolder) -> anyhow::Result<()> {
    if RealDisk.exists(&data.file("node.json"))? {
        return Ok(());
    }
    let shown = settings.data.display();
    let is_known = lost_state::identity_from_disks(settings, data).is_some();
    for disk in settings.disks.iter().filter(|_| !is_known && !seeded_bug("found-beside-old-disks")) {
        let owner = owner_of(&RealDisk, disk);
        if let Some(cluster) = owner.with_context(|| format!("cannot see whether {} is a new disk", disk.display()))? {
            bail!(
                "the disk {} belongs to {cluster}, and the data directory {shown}, which should say which node of it this is, does not. If \
                 {shown} is on a disk that is not mounted, mount it and start again. If it is lost and other masters vote, put a copy of cluster.key into it, and \
                 give --join URL of one of them. {}. For a new cluster, name other disks",
                disk.display(),
                how_to_restore(settings)
            );
        }
    }
    for name in ["master/state.current", "master/log"] {
        if RealDisk.exists(&data.file(name))? {
            bail!(
                "{shown}/master holds the state of a master, and {shown} does not say of which node (node.json). If {shown} is on a disk \
                 that is not mounted, mount it and start again; if a restore was cut off, move {shown}/master away and repeat it"
            );
        }
    }
    if settings.join.is_none() && settings.join_token.is_some() {
        bail!(
            "--join-token is given without --join, and {shown} is empty: to join a cluster, say which by --join URL of one of its \
             masters; to make a new one, leave --join-token out"
        );
    }
    if settings.join.is_none() && settings.roles.master {
        // What is wrong with it is said before there is a cluster with another key.
        First::read(variable)?;
    }
    Ok(())
}

/// What brings back a master whose state is gone: the whole command, if its disks are all that it needs.
fn how_to_restore(settings: &RoleSettings) -> String {
    let (data, mut disks) = (&settings.data, settings.disks.clone());
    disks.retain(|disk| matches!(owner_of(&RealDisk, disk), Ok(Some(_))));
    if !disks.iter().any(|disk| has_key_share(&RealDisk, disk)) {
        return NodeRemedy::RestoreMasters { data }.to_string();
    }
    let disks = String::from_iter(disks.iter().map(|disk| format!(" --disk {}", shell_path(disk))));
    format!(
        "If it is lost and this was the only master, its disks bring it back: type `cairn master restore --data {}{disks}`, with a --disk \
         for every other disk that it had, and start again",
        shell_path(data)
    )
}

/// The membership that this node joined; `None` if it made its cluster.
pub(super) fn joined(data: &DataFolder) -> anyhow::Result<Option<Membership>> {
    let path = data.file("joined");
    if !RealDisk.exists(&path)? {
        return Ok(None);
    }
    let help = || format!("{} cannot be read; copy that of another node that has joined in its place", path.display());
    Ok(Some(wire::decode(&RealDisk.read(&path).with_context(help)?).with_context(help)?))
}

/// The masters that were given, and the others that were there when this node joined.
pub(super) fn other_masters(
    settings: &RoleSettings,
    data: &DataFolder,
    identity: &Identity,
) -> anyhow::Result<Vec<String>> {
    let joined = joined(data)?.into_iter().flat_map(|joined| joined.nodes.into_values());
    // A restore leaves a removed master without an address, which only keeps its number from being used.
    let joined = joined.filter(|node| node.state != NodeState::Removed);
    let others = joined.filter(|node| node.roles.master && node.id != identity.node).map(|node| node.address);
    Ok(settings.join.iter().flatten().cloned().chain(others).collect())
}

/// Keeps the membership that this node joins. Durable on return.
pub(super) fn write_joined(data: &DataFolder, membership: &Membership) -> anyhow::Result<()> {
    RealDisk.replace(&data.file("joined"), &wire::encode(membership)).context("cannot write `joined`")
}

/// Keys and identity of a new cluster. Its state is made when its first master has started.
fn new_cluster(shared: &Shared, data: &DataFolder) -> anyhow::Result<Identity> {
    let secret = Secret::random(shared.random.as_ref());
    write_key(data, secret.expose())?;
    let mut id = [0; 16];
    shared.random.fill(&mut id);
    Ok(Identity::derive(&ClusterKey::new(secret), ClusterId(id), Generation(1), NodeId(1)))
}

/// Keeps the cluster's key. Durable on return.
pub(super) fn write_key(data: &DataFolder, key: &[u8; 32]) -> anyhow::Result<()> {
    RealDisk.replace(&data.file("cluster.key"), hex::encode(key).as_bytes()).context("cannot write cluster.key")
}

/// Keeps an administrator's access key, and returns where. Durable on return.
pub(super) fn write_admin_key(data: &DataFolder, access: &str, secret: &str) -> anyhow::Result<PathBuf> {
    let path = data.file("admin.key");
    RealDisk.replace(&path, format!("{access}\n{secret}\n").as_bytes()).context("cannot write admin.key")?;
    Ok(path)
}

/// The cluster's key, which every master keeps.
pub(super) fn read_key(data: &DataFolder) -> anyhow::Result<ClusterKey> {
    let path = data.file("cluster.key");
    let help = || {
        format!("{}: the cluster's key, without which this master cannot work; restore it from a copy", path.display())
    };
    parse_key(&path).with_context(help)
}

/// A cluster's key, from a file that [`write_key`] made.
pub(super) fn parse_key(path: &Path) -> anyhow::Result<ClusterKey> {
    let text = RealDisk.read(path)?;
    let mut key = [0; 32];
    hex::decode_to_slice(text.trim_ascii(), &mut key).context("it is no cluster.key")?;
    Ok(ClusterKey::new(Secret::new(key)))
}

/// Makes the state of a new cluster, and its first access key. A crash in between is repaired at the next start: the key is
/// written before the state that knows it.
pub(super) async fn make_if_new(shared: &Shared, data: &DataFolder, own: &MasterServer) -> anyhow::Result<()> {
    if joined(data)?.is_some() || !own.is_new().await? {
        return Ok(());
    }
    let settings = &shared.settings;
    for disk in settings.disks.iter().filter(|_| !seeded_bug("found-beside-old-disks")) {
        // Disks get their identity from a master that has its state.
        if let Some(cluster) = owner_of(&RealDisk, disk)? {
            let shown = settings.data.display();
            bail!(
                "the disk {} belongs to {cluster}, and the state of its master is gone from {shown}/master. If that is on a disk that is not \
                 mounted, mount it and start again. {}",
                disk.display(),
                how_to_restore(settings)
            );
        }
    }
    let First { key, buckets } = First::read(variable)?;
    let (access, secret) = key.unwrap_or_else(|| own.new_key_pair());
    let path = write_admin_key(data, &access, &secret)?;
    let bootstrap = Bootstrap {
        replicas: settings.replicas,
        code: settings.code_of_new_cluster(),
        name: settings.name.clone(),
        zone: settings.zone.clone(),
        weight: if settings.roles.chunkserver { settings.weight()? } else { 0 },
        address: shared.node_url.clone().unwrap_or_default(),
        roles: settings.roles,
        admin: (access, secret),
        buckets,
    };
    own.bootstrap(bootstrap).await?;
    tracing::info!(key = %path.display(), "a new cluster; its first access key is in this file");
    Ok(())
}
