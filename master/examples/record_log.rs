//! Applies histories of commands, and records what this release makes of each entry: `record_log LEVEL LOG HISTORY...`.
//!
//! `scripts/compat log` runs it in the checkout of a release, so it uses nothing that 0.1.0 lacks. `src/state/tests/replay.rs` writes the
//! histories and replays the logs.

// A tool for developers, which works on ordinary files.
#![allow(clippy::disallowed_methods)]

use cairn_common::ids::Stamp;
use cairn_common::wire::command::{Command, Envelope};
use cairn_common::wire::{decode, encode};
use cairn_master::raft::Batch;
use cairn_master::state::Machine;
use cairn_master::store::{MemoryStore, MetaStore as _};
use std::error::Error;
use std::path::Path;

/// A log entry, the outcomes of its commands, and the first bytes of the state's digest after it.
type Step = (Vec<u8>, Vec<u8>, [u8; 8]);

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [level, log, histories @ ..] = arguments.as_slice() else {
        return Err("usage: record_log LEVEL LOG HISTORY...".into());
    };
    let mut recorded = Vec::new();
    for history in histories {
        let name = Path::new(history).file_name().unwrap_or_default().to_string_lossy().into_owned();
        recorded.push((name, record(&decode::<Vec<Vec<u8>>>(&std::fs::read(history)?)?, level.parse()?)?));
    }
    Ok(std::fs::write(log, encode(&recorded))?)
}

/// Applies a history to a new cluster of this feature level, without the entries that its leader would not propose.
fn record(history: &[Vec<u8>], level: u16) -> Result<Vec<Step>, Box<dyn Error>> {
    let mut entries: Vec<Batch> = history.iter().filter_map(|entry| Batch::decode(entry).ok()).collect();
    entries.retain(|entry| entry.commands.iter().all(|envelope| envelope.level() <= level));
    // As in a real cluster, the level is set after the first command. That one moves back, so that all others keep their stamps.
    let set_level = Envelope { session: None, command: Command::SetLevel { level }, judged: None };
    entries.insert(1, Batch::new(entries[0].base, vec![set_level]));
    entries[0].base = Stamp(entries[0].base.0 - 1);

    let (store, mut machine, mut steps) = (MemoryStore::new(), Machine::new(), Vec::new());
    for (index, entry) in (1..).zip(entries) {
        let applied = machine.apply_entry(&store, entry.base, &entry.commands)?;
        let position = store.applied()?.after(index, 1, applied.stamp, &applied.batch);
        store.write(&applied.batch, &position)?;
        steps.push((entry.encode().to_vec(), encode(&applied.outcomes), position.digest[..8].try_into()?));
    }
    Ok(steps)
}
