//! One state for all that behave alike, as [with replicas](crate::canonical).

use super::model::Stripes;
use super::rules::{Rule, VOLUMES};
use super::state::{StripesState, Task};
use crate::state::{Stamp, Window};

impl Stripes {
    /// Brings a state into the form that stands for all like it.
    pub(super) fn canonical(&self, state: &mut StripesState) {
        if state.window.open().is_none() {
            state.receipts = Default::default();
        }
        for volume in 0..VOLUMES {
            for place in &mut state.places[volume] {
                let can_go = |horizon| place.held.is_some_and(|held| held.touched < horizon);
                let alive = match place.task {
                    Some(Task::Collect { horizon }) => can_go(horizon) || self.lacks(Rule::Horizon),
                    Some(Task::Drop { epoch, horizon, .. }) => {
                        (can_go(horizon) || self.lacks(Rule::WindowAtDrop)) && state.epochs[volume] == epoch
                    }
                    Some(Task::Store { .. }) | None => true,
                };
                place.task = place.task.filter(|_| alive);
            }
        }
        rank(state);
    }
}

/// Replaces each stamp by the number of horizons that it has reached: a touch is compared with nothing else, and every later horizon is the start
/// of the open window, or newer than all stamps.
fn rank(state: &mut StripesState) {
    let tasks = state.places.iter().flatten().filter_map(|place| match place.task? {
        Task::Collect { horizon } | Task::Drop { horizon, .. } => Some(horizon),
        Task::Store { .. } => None,
    });
    let horizons = tasks.chain(state.window.open()).fold(0u64, |all, horizon| all | 1 << horizon);
    let rank = |stamp: &mut Stamp| *stamp = (horizons & ((2 << *stamp) - 1)).count_ones() as Stamp;
    rank(&mut state.now);
    if let Window::Open(start) | Window::Closed(start) = &mut state.window {
        rank(start);
    }
    for place in state.places.iter_mut().flatten() {
        place.held.iter_mut().for_each(|held| rank(&mut held.touched));
        match &mut place.task {
            Some(Task::Collect { horizon }) => rank(horizon),
            Some(Task::Drop { horizon, stamp, .. }) => [horizon, stamp].into_iter().for_each(rank),
            Some(Task::Store { .. }) | None => {}
        }
    }
}
