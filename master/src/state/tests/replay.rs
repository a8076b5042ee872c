//! A stored command that is applied again writes exactly what it wrote then.
//!
//! `tests/compat/logs` has, for each release, the commands of these tests as that release applied them (`examples/record_log.rs`). A
//! difference here stops a master that restarts, or that serves beside the release: what is new needs a feature level.

use crate::raft::Batch;
use crate::state::{Machine, add_deletions_of_0_2_0};
use crate::store::{MemoryStore, MetaStore as _};
use cairn_common::ids::Stamp;
use cairn_common::wire::command::{CommandResult, Envelope};
use cairn_common::wire::{decode, encode};
use serde::Serialize;
use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// A log entry, the outcomes of its commands, and the first bytes of the state's digest after it.
type Step = (Vec<u8>, Vec<u8>, [u8; 8]);

/// The entries that a test has applied. They are written to the directory `CAIRN_HISTORIES`, if that is set.
#[derive(Clone, Default)]
pub(super) struct History(Vec<Vec<u8>>);

impl History {
    pub(super) fn note(&mut self, base: Stamp, commands: &[Envelope]) {
        if History::folder().is_some() {
            self.0.push(Batch::new(base, commands.to_vec()).encode().to_vec());
        }
    }

    fn folder() -> Option<PathBuf> {
        std::env::var_os("CAIRN_HISTORIES").map(PathBuf::from)
    }
}

impl Drop for History {
    fn drop(&mut self) {
        let Some(folder) = History::folder().filter(|_| !self.0.is_empty()) else { return };
        let (thread, bytes) = (std::thread::current(), encode(&self.0));
        let name = format!("{}-{}", thread.name().unwrap_or_default(), &blake3::hash(&bytes).to_hex()[..8]);
        std::fs::write(folder.join(name), bytes).unwrap();
    }
}

fn read_log(name: &str) -> Vec<(String, Vec<Step>)> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../tests/compat/logs/{name}.zst"));
    let mut reader = zstd::Decoder::new(std::fs::File::open(path).unwrap()).unwrap();
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).unwrap();
    decode(&bytes).unwrap()
}

fn variant(value: &impl Serialize) -> u8 {
    encode(value)[1]
}

/// Applies the histories of a log.
#[derive(Default)]
struct Replay {
    /// Whether masters of 0.2.0 are in the group.
    beside_0_2_0: bool,
    /// The numbers of the commands and refusals so far.
    commands: BTreeSet<u8>,
    refusals: BTreeSet<u8>,
    /// The first steps of the last history, and the state after each. Most begin alike, by computing rings, which takes long.
    beginning: Vec<(Step, MemoryStore)>,
}

impl Replay {
    /// An error is the first difference.
    fn history(&mut self, steps: &[Step]) -> Result<(), String> {
        let shared = self.beginning.iter().zip(steps).take_while(|((known, _), step)| known == *step).count();
        self.beginning.truncate(shared);
        let store = self.beginning.last().map_or_else(MemoryStore::new, |(_, store)| store.crash());
        let mut machine = Machine::new();
        for (index, step) in (1..).zip(steps).skip(shared) {
            self.step(&mut machine, &store, index, step).map_err(|difference| format!("entry {index} {difference}"))?;
            if index <= 20 {
                store.flush().unwrap();
                self.beginning.push((step.clone(), store.crash()));
            }
        }
        Ok(())
    }

    fn step(&mut self, machine: &mut Machine, store: &MemoryStore, index: u64, step: &Step) -> Result<(), String> {
        let (entry, outcomes, digest) = step;
        let Batch { base, commands, .. } = Batch::decode(entry).map_err(|error| format!("is refused: {error}"))?;
        if Batch::new(base, commands.clone()).encode() != entry {
            return Err(format!("is encoded differently, or has another level: {commands:?}"));
        }
        let mut applied = machine.apply_entry(store, base, &commands).unwrap();
        if self.beside_0_2_0 {
            add_deletions_of_0_2_0(&mut applied.batch);
        }
        let position = store.applied().unwrap().after(index, 1, applied.stamp, &applied.batch);
        store.write(&applied.batch, &position).unwrap();
        if encode(&applied.outcomes) != *outcomes {
            let then = decode::<Vec<CommandResult>>(outcomes);
            return Err(format!("was answered {then:?}, and is now {:?}: {commands:?}", applied.outcomes));
        }
        if position.digest[..8] != *digest {
            return Err(format!("writes or deletes other rows: {commands:?} -> {:?}", applied.batch));
        }
        self.commands.extend(commands.iter().map(|envelope| variant(&envelope.command)));
        self.refusals.extend(applied.outcomes.iter().filter_map(|outcome| outcome.as_ref().err().map(variant)));
        Ok(())
    }
}

/// Refusals that the state machine never gives: `TooLongAgo` and `EventsForgotten` are answers to reads.
const OF_READS: &[u8] = &[51, 56];

/// Replays a log, and checks that it has the release's first `commands` commands and `refusals` refusals.
fn check(log: &str, mut replay: Replay, commands: u8, refusals: u8) {
    let differ = |(test, steps): (String, Vec<Step>)| Some(format!("{test}: {:.1500}", replay.history(&steps).err()?));
    let differences: Vec<String> = read_log(log).into_iter().filter_map(differ).collect();
    assert!(differences.is_empty(), "{log}:\n{}", differences.join("\n"));
    let missing = |all: u8, seen: &BTreeSet<u8>| Vec::from_iter((0..all).filter(|number| !seen.contains(number)));
    let missing = (missing(commands, &replay.commands), missing(refusals, &replay.refusals));
    assert_eq!(missing, (Vec::new(), OF_READS.to_vec()), "commands and refusals that {log} lacks");
}

#[test]
fn the_log_of_0_1_0_is_applied_as_it_was() {
    check("0.1.0-level-2", Replay::default(), 56, 62);
}

#[test]
fn the_log_of_0_2_0_is_applied_as_it_was() {
    check("0.2.0-level-3", Replay::default(), 68, 63);
}

#[test]
fn the_log_of_0_2_0_during_an_upgrade_from_0_1_0_is_applied_as_it_was_beside_that_release() {
    check("0.2.0-level-2", Replay { beside_0_2_0: true, ..Replay::default() }, 56, 62);
    let mut alone = Replay::default();
    let difference = read_log("0.2.0-level-2").iter().find_map(|(_, steps)| alone.history(steps).err()).unwrap();
    assert!(difference.contains("DeleteBucket"), "{difference}");
}
