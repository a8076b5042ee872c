//! Old stores of buckets, and what applications have changed in them since.

use super::{MastersState, MemoryMasters};
use cairn_common::ids::Stamp;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::old_store::OldStore;
use cairn_common::wire::command::{Command, CommandOutput, Refusal};

impl MemoryMasters {
    /// Has a bucket go on with an old store.
    pub(crate) fn go_on_with(&self, bucket: &str, store: OldStore) {
        self.state.lock().unwrap().old_stores.insert(BucketName::new(bucket).unwrap(), store);
    }
}

impl MastersState {
    /// Executes a command, and notes what it has changed, unless that is taken over.
    pub(super) fn write_noted(&mut self, command: Command) -> Result<CommandOutput, Refusal> {
        if let Command::ImportFile(import) = command {
            let path = import.path();
            if self.changed.contains(&path) {
                return Err(Refusal::ConditionFailed { path });
            }
            let done = self.write(import.to_command())?;
            if let Some(file) = self.bucket(&path.bucket)?.files.get_mut(&path.key) {
                file.info.stamp = Stamp::imported(import.origin.modified_ms);
            }
            return Ok(done);
        }
        let path = |bucket: &BucketName, key: &Key| FilePath { bucket: bucket.clone(), key: key.clone() };
        let changed = match &command {
            Command::CommitFile(commit) => vec![commit.path.clone()],
            Command::CompleteMultipart(complete) => vec![complete.upload.path.clone()],
            Command::CopyFile(copy) => vec![copy.to.clone()],
            Command::RenameFile { from, to, .. } => vec![from.clone(), path(&from.bucket, to)],
            Command::DeleteFiles { bucket, files } => files.iter().map(|(key, _)| path(bucket, key)).collect(),
            _ => Vec::new(),
        };
        let done = self.write(command)?;
        self.changed.extend(changed);
        Ok(done)
    }

    pub(super) fn changed(&self, bucket: &BucketName, names: Vec<(String, bool)>) -> Option<Vec<bool>> {
        self.old_stores.get(bucket)?;
        let keys = self.changed.iter().filter(|path| path.bucket == *bucket).map(|path| path.key.as_str());
        let is_changed = |(name, is_prefix): (String, bool)| {
            keys.clone().any(|key| if is_prefix { key.starts_with(&name) } else { key == name })
        };
        Some(names.into_iter().map(is_changed).collect())
    }
}
