//! The identity of this process: kept in its data directory, obtained by a join, or created with a new cluster.

use super::modes;
use anyhow::{Context as _, bail};
use cairn_common::auth::{ClusterKey, NodeKey, Secret};
use cairn_common::ids::{ClusterId, Generation, NodeId};
use cairn_common::seam::{Clock, Disk, OpenMode};
use cairn_common::text::shell_path;
use serde::{Deserialize, Serialize};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Identity of a node.
#[derive(Clone, Debug)]
pub(super) struct Identity {
    pub(super) cluster: ClusterId,
    pub(super) generation: Generation,
    pub(super) node: NodeId,
    pub(super) key: NodeKey,
    /// The key that follows it, while the cluster's key is being replaced.
    pub(super) next_key: Option<NodeKey>,
}

impl Identity {
    /// The identity that masters with `key` give to a node.
    pub(super) fn derive(key: &ClusterKey, cluster: ClusterId, generation: Generation, node: NodeId) -> Identity {
        Identity { cluster, generation, node, key: key.node_key(generation, node), next_key: None }
    }
}

/// The identity as it is stored, in `node.json`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct IdentityFile {
    format: u8,
    cluster: String,
    generation: u32,
    node: u32,
    key: String,
    /// Only in format 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    next_key: Option<String>,
}

/// An identity with one key, and one with two.
const FORMAT: u8 = 1;
const FORMAT_OF_TWO: u8 = 2;

/// Files of a data directory that hold secrets.
const SECRETS: [&str; 3] = ["node.json", "cluster.key", "admin.key"];

/// Checks whether another process has released a directory, and the pause between them: ten seconds in all.
const LOOKS: u32 = 50;
const PAUSE: Duration = Duration::from_millis(200);

fn in_use(path: &Path) -> String {
    format!(
        "{} is in use by another cairn process; stop that one first, or use another directory. If even `kill -9` leaves it, it waits for a disk that hangs: thaw that, or restart the machine",
        path.display()
    )
}

/// Refuses a file with a secret that any user of the machine may have read. What only its group could read is narrowed with the rest of the
/// directory: volumes of containers are given to a group at each start.
fn refuse_exposed(path: &Path) -> anyhow::Result<()> {
    let shown = path.display();
    match std::fs::metadata(path) {
        Ok(found) if found.mode() & 0o007 != 0 => {
            bail!("{shown} holds a secret, and others may read it: chmod 600 {}", shell_path(path))
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error).context(format!("cannot look at {shown}")),
        _ => Ok(()),
    }
}

/// The data directory of a process, locked against every other process while this lives.
pub(super) struct DataFolder {
    path: PathBuf,
    _lock: Box<dyn cairn_common::seam::DiskFile>,
}

impl DataFolder {
    /// Creates the directory if it is missing, and locks it. Refused if others may read its secrets.
    pub(super) fn open(disk: &dyn Disk, path: &Path) -> anyhow::Result<DataFolder> {
        DataFolder::take(disk, path)?.with_context(|| in_use(path))
    }

    /// The same, and waits for another process that is about to end: one that was killed may take seconds to release a slow disk.
    pub(super) async fn wait_for(disk: &dyn Disk, path: &Path, clock: &dyn Clock) -> anyhow::Result<DataFolder> {
        for look in 0..LOOKS {
            if let Some(data) = DataFolder::take(disk, path)? {
                return Ok(data);
            }
            if look == 0 {
                tracing::info!(folder = %path.display(), "waiting for another process to release the directory");
            }
            clock.sleep(PAUSE).await;
        }
        bail!(in_use(path))
    }

    /// `None`: another process has it.
    fn take(disk: &dyn Disk, path: &Path) -> anyhow::Result<Option<DataFolder>> {
        let shown = path.display();
        disk.create_dir_all(path).with_context(|| format!("cannot make {shown}"))?;
        let file = path.join("lock");
        let mode = if disk.exists(&file)? { OpenMode::Write } else { OpenMode::CreateNew };
        let lock = disk.open(&file, mode).with_context(|| format!("cannot open {}", file.display()))?;
        if lock.lock().is_err() {
            return Ok(None);
        }
        // On a file system without modes everything looks exposed, and that cannot be fixed.
        if modes::can_be_narrowed(&file) {
            SECRETS.iter().try_for_each(|name| refuse_exposed(&path.join(name)))?;
        }
        Ok(Some(DataFolder { path: path.to_owned(), _lock: lock }))
    }

    /// The path of a file in this directory.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// The identity that is stored here, if there is one.
    pub(super) fn identity(&self, disk: &dyn Disk) -> anyhow::Result<Option<Identity>> {
        let path = self.file("node.json");
        if !disk.exists(&path)? {
            return Ok(None);
        }
        let help = || format!("{} cannot be read; restore it from a copy", path.display());
        let stored: IdentityFile = serde_json::from_slice(&disk.read(&path).with_context(help)?).with_context(help)?;
        if ![FORMAT, FORMAT_OF_TWO].contains(&stored.format) {
            bail!("{} has format {}; this release knows up to {FORMAT_OF_TWO}", path.display(), stored.format);
        }
        let read = |text: &String| {
            let mut key = [0; 32];
            hex::decode_to_slice(text, &mut key).map(|()| NodeKey::new(Secret::new(key)))
        };
        Ok(Some(Identity {
            cluster: stored.cluster.parse().with_context(help)?,
            generation: Generation(stored.generation),
            node: NodeId(stored.node),
            key: read(&stored.key).with_context(help)?,
            next_key: stored.next_key.as_ref().map(read).transpose().with_context(help)?,
        }))
    }

    /// Stores an identity. Durable on return.
    pub(super) fn store_identity(&self, disk: &dyn Disk, identity: &Identity) -> anyhow::Result<()> {
        let stored = IdentityFile {
            format: if identity.next_key.is_some() { FORMAT_OF_TWO } else { FORMAT },
            cluster: identity.cluster.to_string(),
            generation: identity.generation.0,
            node: identity.node.0,
            key: hex::encode(identity.key.expose()),
            next_key: identity.next_key.as_ref().map(|key| hex::encode(key.expose())),
        };
        let path = self.file("node.json");
        disk.replace(&path, &serde_json::to_vec_pretty(&stored)?)
            .with_context(|| format!("cannot write {}", path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::seam::{RealDisk, SystemClock};
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn an_identity_survives_and_its_folder_is_held() {
        let folder = tempfile::tempdir().unwrap();
        let data = DataFolder::open(&RealDisk, folder.path()).unwrap();
        assert!(data.identity(&RealDisk).unwrap().is_none());
        let key = |byte| NodeKey::new(Secret::new([byte; 32]));
        for (next_key, format) in [(None, 1), (Some(key(8)), 2)] {
            let (cluster, generation, node) = (ClusterId([3; 16]), Generation(1), NodeId(7));
            let identity = Identity { cluster, generation, node, key: key(9), next_key };
            data.store_identity(&RealDisk, &identity).unwrap();
            let read = data.identity(&RealDisk).unwrap().unwrap();
            assert_eq!((read.cluster, read.node), (cluster, node));
            assert_eq!(read.key.expose(), identity.key.expose());
            assert_eq!(read.next_key.map(|key| *key.expose()), identity.next_key.map(|key| *key.expose()));
            let text = std::fs::read_to_string(data.file("node.json")).unwrap();
            assert!(text.contains(&format!("\"format\": {format},")), "{text}");
        }
        assert!(DataFolder::open(&RealDisk, folder.path()).err().unwrap().to_string().contains("in use"));
        drop(data);
        DataFolder::open(&RealDisk, folder.path()).unwrap();
    }

    #[tokio::test]
    async fn a_process_that_is_about_to_end_is_waited_for() {
        let folder = tempfile::tempdir().unwrap();
        let data = DataFolder::open(&RealDisk, folder.path()).unwrap();
        let clock = SystemClock::new();
        let next = DataFolder::wait_for(&RealDisk, folder.path(), &clock);
        let ends = async { drop(data) };
        // The first look comes too early.
        let (next, ()) = tokio::join!(biased; next, ends);
        next.unwrap();
    }

    #[test]
    fn secrets_that_others_may_read_are_refused_with_what_to_do() {
        let folder = tempfile::tempdir().unwrap();
        for name in SECRETS {
            let path = folder.path().join(name);
            std::fs::write(&path, "secret").unwrap();
            let mode = |mode| std::fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
            for exposed in [0o644, 0o604] {
                mode(exposed);
                let told = DataFolder::open(&RealDisk, folder.path()).err().unwrap().to_string();
                assert!(told.ends_with(&format!("chmod 600 {}", path.display())), "{told}");
            }
            mode(0o600);
            DataFolder::open(&RealDisk, folder.path()).unwrap();
        }
    }

    #[test]
    fn a_damaged_identity_is_an_error_and_not_a_new_node() {
        let folder = tempfile::tempdir().unwrap();
        let data = DataFolder::open(&RealDisk, folder.path()).unwrap();
        RealDisk.replace(&data.file("node.json"), b"{\"format\":1").unwrap();
        assert!(data.identity(&RealDisk).is_err());
    }
}
