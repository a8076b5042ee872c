//! Reads and writes of the simulated disk that block their thread until a test lets them go on.

use super::{DiskOp, SimDisk};
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

/// Apart from the disk's state, so that calls to other paths go on.
#[derive(Debug, Default)]
pub(super) struct Hangs {
    state: Mutex<HangsState>,
    ended: Condvar,
}

#[derive(Debug, Default)]
struct HangsState {
    rules: Vec<(DiskOp, String)>,
    waiting: usize,
}

impl Hangs {
    /// Blocks while such a call hangs.
    pub(super) fn pass(&self, op: DiskOp, path: &Path) {
        let hangs = |state: &mut HangsState| {
            state.rules.iter().any(|(hanging, part)| *hanging == op && path.to_string_lossy().contains(part))
        };
        let mut state = self.lock();
        state.waiting += 1;
        self.ended.wait_while(state, hangs).unwrap_or_else(PoisonError::into_inner).waiting -= 1;
    }

    fn lock(&self) -> MutexGuard<'_, HangsState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Calls hang until this is dropped.
#[derive(Debug)]
pub struct HangingCalls {
    hangs: Arc<Hangs>,
    rule: (DiskOp, String),
}

impl HangingCalls {
    /// Threads that wait for the disk now, by any rule.
    pub fn waiting(&self) -> usize {
        self.hangs.lock().waiting
    }
}

impl Drop for HangingCalls {
    fn drop(&mut self) {
        self.hangs.lock().rules.retain(|rule| *rule != self.rule);
        self.hangs.ended.notify_all();
    }
}

impl SimDisk {
    /// Has reads or writes hang on paths that contain `path`.
    ///
    /// # Panics
    /// For any other kind of operation.
    pub fn hang(&self, op: DiskOp, path: &str) -> HangingCalls {
        assert!(matches!(op, DiskOp::Read | DiskOp::Write), "{op:?} cannot hang");
        let rule = (op, path.to_owned());
        self.hangs.lock().rules.push(rule.clone());
        HangingCalls { hangs: Arc::clone(&self.hangs), rule }
    }
}
