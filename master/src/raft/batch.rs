//! A log entry: commands, and the stamp of the first.

use bytes::Bytes;
use cairn_common::ids::Stamp;
use cairn_common::wire::command::Envelope;
use cairn_common::wire::{self, DecodeError, feature_level};
use serde::{Deserialize, Serialize};

/// Commands that are applied together. Command `i` has stamp `base + i`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    level: u16,
    /// Stamp of the first command.
    pub base: Stamp,
    /// The commands in order.
    pub commands: Vec<Envelope>,
}

/// An entry that cannot be applied.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// A newer release wrote it.
    #[error(
        "log entry of feature level {found}; this release knows up to {known}. Start the newer release on this node"
    )]
    Level {
        /// The entry's.
        found: u16,
        /// This process's.
        known: u16,
    },
    /// It cannot be read.
    #[error("log entry cannot be read: {0}")]
    Decode(#[from] DecodeError),
}

impl Batch {
    /// A batch of the level that its commands need: the release before can take part as long as nothing new is used.
    pub fn new(base: Stamp, commands: Vec<Envelope>) -> Batch {
        let level = commands.iter().map(Envelope::level).max().unwrap_or(1);
        Batch { level, base, commands }
    }

    /// The feature level that a master needs to apply it.
    pub(super) fn level(&self) -> u16 {
        self.level
    }

    /// The bytes of the log entry.
    pub fn encode(&self) -> Bytes {
        let commands: Vec<Vec<u8>> = self.commands.iter().map(encode_command).collect();
        Batch::assemble(self.level, self.base, &commands)
    }

    /// The bytes of the log entry of this level with these commands, each encoded by [`encode_command`]: the proposer encodes it, and the
    /// one thread that drives the log only joins them.
    pub fn assemble(level: u16, base: Stamp, commands: &[Vec<u8>]) -> Bytes {
        let bytes: usize = commands.iter().map(Vec::len).sum();
        let mut entry = Vec::with_capacity(bytes + 32);
        entry.push(wire::FORMAT);
        // The fields of the struct in order, as postcard writes them; a list is its length and its elements.
        let head = (level, base, commands.len() as u64);
        postcard::to_extend(&head, &mut entry).expect("numbers can be encoded");
        commands.iter().for_each(|command| entry.extend_from_slice(command));
        entry.into()
    }

    /// Reverse of [`Batch::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Batch, BatchError> {
        // The level comes first, so that it can be read where the rest cannot.
        if let [wire::FORMAT, rest @ ..] = bytes
            && let Ok((level, _)) = postcard::take_from_bytes::<u16>(rest)
            && level > feature_level()
        {
            return Err(BatchError::Level { found: level, known: feature_level() });
        }
        Ok(wire::decode(bytes)?)
    }
}

/// A command as encoded in a log entry.
pub fn encode_command(command: &Envelope) -> Vec<u8> {
    // Counting costs less than growing, which copies an inline body again.
    let mut encoded = Vec::with_capacity(postcard::serialized_size(command).unwrap_or_default());
    postcard::to_extend(command, &mut encoded).expect("commands have no unsized or failing parts");
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::seam::with_seeded_bug;
    use cairn_common::wire::command::Command;
    use cairn_common::wire::level::FEATURE_LEVEL;

    fn batch(level: u16) -> Batch {
        Batch {
            level,
            ..Batch::new(Stamp(77), vec![Envelope { session: None, command: Command::RunReleaseQueue, judged: None }])
        }
    }

    #[test]
    fn batches_survive_encoding() {
        assert_eq!(Batch::decode(&batch(1).encode()), Ok(batch(1)));
        assert_eq!(batch(1).encode(), wire::encode(&batch(1)));
        assert!(matches!(Batch::decode(&batch(1).encode()[..5]), Err(BatchError::Decode(_))));
    }

    #[test]
    fn a_batch_of_a_newer_release_is_named_as_such() {
        let (known, next) = (FEATURE_LEVEL, FEATURE_LEVEL + 1);
        assert_eq!(Batch::decode(&wire::encode(&batch(next))), Err(BatchError::Level { found: next, known }));
        let mut unreadable = wire::encode(&batch(700));
        unreadable.truncate(4);
        assert_eq!(Batch::decode(&unreadable), Err(BatchError::Level { found: 700, known }));
    }

    #[test]
    fn a_batch_is_of_the_level_that_its_commands_need() {
        let one = |command| Envelope { session: None, command, judged: None };
        let (old, new) = (one(Command::RunReleaseQueue), one(Command::SetLevel { level: FEATURE_LEVEL }));
        let both = Batch::new(Stamp(1), vec![old.clone(), new]);
        assert_eq!((Batch::new(Stamp(1), vec![old]).level, both.level), (1, FEATURE_LEVEL));
        let older = |batch: &Batch| with_seeded_bug("older-release", || Batch::decode(&batch.encode()));
        assert_eq!(older(&both), Err(BatchError::Level { found: FEATURE_LEVEL, known: FEATURE_LEVEL - 1 }));
        assert_eq!(older(&batch(1)), Ok(batch(1)));
    }
}
