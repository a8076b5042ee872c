//! What a volume does about a fragment: `upkeep/rebuild.rs`, `upkeep/drop_unowned.rs` and `upkeep/collect.rs`, a message at a time. And what
//! that comes to when nothing disturbs it.

use super::model::Stripes;
use super::rules::{Rule, VOLUMES};
use super::state::{Form, StripesState, Task};
use crate::state::{Small, Stamp};

impl Stripes {
    /// What a volume is about to do when the masters have said where a fragment belongs.
    pub(super) fn task(&self, state: &StripesState, volume: usize, fragment: usize) -> Option<Task> {
        let (epoch, horizon, is_held) = (state.epoch, state.horizon(), state.places[volume][fragment].held.is_some());
        if state.forms[self.bounds.form_of(fragment)] == Form::Absent {
            return is_held.then_some(Task::Collect { horizon });
        }
        // Masters answer in the name of their ring; a node at another one begins anew.
        if state.epochs[volume] != epoch {
            return None;
        }
        match (self.bounds.owner(epoch, fragment) == volume, is_held) {
            (true, false) => self.restored(state, fragment).map(|good| Task::Store { good }),
            (false, true) => Some(Task::Drop { epoch, horizon, stamp: state.now, answers: 0 }),
            _ => None,
        }
    }

    /// Whether a copy of the fragment, or else what k others give, is good. `None`: too few can be read.
    fn restored(&self, state: &StripesState, fragment: usize) -> Option<bool> {
        let read = |fragment: usize| {
            let mut copies = state.places.iter().filter_map(|places| places[fragment].held);
            copies.find(|held| held.good || self.lacks(Rule::VerifiedRebuild)).map(|held| held.good)
        };
        let sources = || self.bounds.others(fragment).filter_map(read);
        let data = self.bounds.data(self.bounds.form_of(fragment));
        let can_rebuild = !self.lacks(Rule::Rebuild) && sources().count() >= data;
        read(fragment).or_else(|| can_rebuild.then(|| sources().take(data).all(|good| good)))
    }

    /// The next step of a task: a question that is answered, or its end. `None`: there is none, or the answer is no.
    pub(super) fn step(&self, state: &mut StripesState, volume: usize, fragment: usize) -> Option<()> {
        let is_blocked = self.lacks(Rule::Beside) && state.has_other(&self.bounds, volume, fragment);
        let place = &mut state.places[volume][fragment];
        let unless = |rule: Rule, horizon: Stamp| if self.lacks(rule) { Stamp::MAX } else { horizon };
        match place.task.take()? {
            Task::Collect { horizon } => place.remove_if_older(unless(Rule::Horizon, horizon)),
            Task::Store { .. } if is_blocked => {}
            Task::Store { good } => place.put(0, good),
            Task::Drop { epoch, horizon, stamp, answers } => match self.questions(fragment).nth(answers.into()) {
                Some(asked) => {
                    self.answer(state, asked, asked == fragment, (epoch, stamp))?;
                    let answers = answers + 1;
                    state.places[volume][fragment].task = Some(Task::Drop { epoch, horizon, stamp, answers });
                }
                None if state.epochs[volume] == epoch => place.remove_if_older(unless(Rule::WindowAtDrop, horizon)),
                None => {}
            },
        }
        Some(())
    }

    /// The fragments whose owners are asked before one is dropped, in order.
    fn questions(&self, fragment: usize) -> impl Iterator<Item = usize> {
        let others = self.bounds.others(fragment).filter(|_| !self.lacks(Rule::OthersAtHome));
        others.chain((!self.lacks(Rule::Confirmation)).then_some(fragment))
    }

    /// The owner of a fragment says that it has it. It reads it back only if it `is_dropped` elsewhere.
    fn answer(
        &self,
        state: &mut StripesState,
        fragment: usize,
        is_dropped: bool,
        (epoch, stamp): (Small, Stamp),
    ) -> Option<()> {
        let owner = self.bounds.owner(epoch, fragment);
        let held = state.places[owner][fragment].held.as_mut().filter(|held| held.good || !is_dropped)?;
        if !is_dropped && self.lacks(Rule::OthersConfirm) {
            return Some(());
        }
        if !self.lacks(Rule::TouchAtConfirmation) {
            held.touched = held.touched.max(stamp);
        }
        (state.epochs[owner] == epoch).then_some(())
    }

    /// Whether, once the window is closed, retired forms are released, the scrub has passed and everyone has heard of the newest ring, two
    /// undisturbed rounds of every volume bring each fragment of the listed forms to its owner, good, and leave nothing else anywhere.
    pub(super) fn comes_to_rest(&self, state: &StripesState) -> bool {
        let mut state = state.clone();
        (state.window, state.epochs) = (state.window.closed(), [state.epoch; VOLUMES]);
        state.forms = state.forms.map(|form| if form.is_listed() { Form::Listed } else { Form::Absent });
        for place in state.places.iter_mut().flatten() {
            (place.held, place.task) = (place.held.filter(|held| held.good), None);
        }
        for _round in 0..2 {
            for (volume, fragment) in self.places() {
                state.now += 1;
                state.places[volume][fragment].task = self.task(&state, volume, fragment);
                while self.step(&mut state, volume, fragment).is_some() {}
            }
        }
        self.places().all(|(volume, fragment)| {
            let is_wanted = state.forms[self.bounds.form_of(fragment)] == Form::Listed
                && self.bounds.owner(state.epoch, fragment) == volume;
            state.places[volume][fragment].held.map(|held| held.good) == is_wanted.then_some(true)
        })
    }
}
