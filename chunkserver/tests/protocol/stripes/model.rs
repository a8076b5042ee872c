//! Fragments and forms as a state machine. Messages are lost, repeated and late as [with replicas](crate::model).

use super::rules::{Bounds, Rule, VOLUMES};
use super::state::{Form, Held, StripesState};
use crate::state::{Small, Window};
use stateright::{Model, Property};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Open,
    Close,
    /// Volume and fragment, as below. A write arrives, in its window's time or after, for the first time or again.
    Put(usize, usize),
    /// Of a form, as the next three.
    Commit(usize),
    Convert(usize),
    Release(usize),
    /// A reader is told of the form.
    Read(usize),
    EndRead,
    /// The last reference to the chunk goes, when its readers have.
    Remove,
    ChangeRing,
    /// A volume hears of a later ring.
    Learn(usize, Small),
    /// The masters answer where a fragment belongs; whatever the volume was about to do with it is forgotten.
    Ask(usize, usize),
    Step(usize, usize),
    /// A volume is replaced by an empty one; its receipts count no more.
    Lose(usize),
    Rot(usize, usize),
    /// The scrub or a reader finds a bad fragment, which is set aside.
    Scrub(usize, usize),
}

/// The protocol within bounds, complete or with rules left out.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stripes {
    pub(super) bounds: Bounds,
    pub(super) without: &'static [Rule],
}

/// Each form in the chunk's row, and the one that is being read, has k good fragments; and a file that was committed with its true bytes has a
/// listed form that gives them.
pub(super) const DECODES: &str = "what is referred to can be decoded";

/// P1, C6: until a volume has failed, any may.
pub(super) const OUTLASTS: &str = "every stripe outlasts the loss of a volume";

/// C3: a conversion leaves a form with all its fragments.
pub(super) const CONVERTED_WHOLE: &str = "a form is retired only for a whole one";

/// C1: no more fragments are bad than have rotted.
pub(super) const NOTHING_FALSE: &str = "repair stores no bad fragment";

/// From everywhere, once writers and faults are over, each fragment of a listed form comes to lie with its owner, and nothing else anywhere.
pub(super) const NOTHING_LEAKED: &str = "all comes to rest where it belongs";

impl Stripes {
    pub(super) fn lacks(&self, rule: Rule) -> bool {
        self.without.contains(&rule)
    }

    /// Every volume with every fragment.
    pub(super) fn places(&self) -> impl Iterator<Item = (usize, usize)> {
        (0..VOLUMES).flat_map(|volume| self.bounds.fragments().map(move |fragment| (volume, fragment)))
    }

    fn apply(&self, state: &mut StripesState, action: Action) -> Option<()> {
        match action {
            Action::Open => (state.window, state.windows) = (Window::Open(state.now), state.windows + 1),
            Action::Close => state.window = state.window.closed(),
            Action::Put(volume, fragment) => self.put(state, volume, fragment)?,
            Action::Commit(form) => self.commit(state, form)?,
            Action::Convert(form) => self.convert(state, form)?,
            Action::Release(form) => self.release(state, form)?,
            Action::Read(form) => state.reading = Some(state.forms[form].is_listed().then_some(form as Small)?),
            Action::EndRead => state.reading = None,
            Action::Remove => (state.forms, state.has_honest_file, state.reading) = Default::default(),
            Action::ChangeRing => state.epoch += 1,
            Action::Learn(volume, epoch) => state.epochs[volume] = epoch,
            Action::Ask(volume, fragment) => {
                state.places[volume][fragment].task = Some(self.task(state, volume, fragment)?)
            }
            Action::Step(volume, fragment) => self.step(state, volume, fragment)?,
            Action::Lose(volume) => {
                state.places[volume] = Default::default();
                state.receipts = state.receipts.map(|holder| holder.filter(|holder| usize::from(*holder) != volume));
                state.failures += 1;
            }
            Action::Rot(volume, fragment) => {
                state.places[volume][fragment].held.as_mut()?.good = false;
                state.failures += 1;
            }
            Action::Scrub(volume, fragment) => state.places[volume][fragment].held = None,
        }
        Some(())
    }

    fn writer_actions(&self, state: &StripesState, actions: &mut Vec<Action>) {
        if state.window.open().is_some() {
            actions.push(Action::Close);
            actions.extend(self.bounds.forms().map(Action::Commit));
        } else if state.windows < self.bounds.windows {
            actions.push(Action::Open);
        }
        if state.window != Window::None {
            actions.extend(self.places().map(|(volume, fragment)| Action::Put(volume, fragment)));
        }
        actions.extend((self.bounds.removals && state.is_referenced()).then_some(Action::Remove));
        if self.bounds.codes.len() > 1 {
            actions.extend(self.bounds.forms().flat_map(|form| [Action::Convert(form), Action::Release(form)]));
            // One reader of the older form stands for all: the forms are treated alike.
            actions.push(if state.reading.is_some() { Action::EndRead } else { Action::Read(0) });
        }
    }

    fn volume_actions(&self, state: &StripesState, actions: &mut Vec<Action>) {
        let may_fail = state.failures < self.bounds.failures;
        for volume in 0..VOLUMES {
            actions.extend((state.epochs[volume] + 1..=state.epoch).map(|epoch| Action::Learn(volume, epoch)));
            actions.extend(may_fail.then_some(Action::Lose(volume)));
        }
        for (volume, fragment) in self.places() {
            let place = state.places[volume][fragment];
            actions.extend(self.task(state, volume, fragment).map(|_| Action::Ask(volume, fragment)));
            actions.extend(place.task.map(|_| Action::Step(volume, fragment)));
            actions.extend((may_fail && place.is_good()).then_some(Action::Rot(volume, fragment)));
            actions.extend(place.held.filter(|held| !held.good).map(|_| Action::Scrub(volume, fragment)));
        }
    }

    /// The forms that the masters or a reader count on.
    fn needed(&self, state: &StripesState) -> impl Iterator<Item = usize> {
        self.bounds.forms().filter(|form| state.forms[*form] != Form::Absent || state.reading == Some(*form as Small))
    }

    fn decodes(&self, state: &StripesState) -> bool {
        let is_true = |form: usize| state.forms[form].is_listed() && self.bounds.false_form != Some(form);
        self.needed(state).all(|form| state.decodes(&self.bounds, form, None))
            && (!state.has_honest_file || self.bounds.forms().any(is_true))
    }

    fn outlasts(&self, state: &StripesState) -> bool {
        let outlasts = |form| (0..VOLUMES).all(|lost| state.decodes(&self.bounds, form, Some(lost)));
        state.failures > 0 || self.needed(state).all(outlasts)
    }

    fn is_converted_whole(&self, state: &StripesState) -> bool {
        let is_there = |fragment: usize| state.places.iter().any(|places| places[fragment].is_good());
        let is_whole = |form: usize| state.forms[form].is_listed() && self.bounds.fragments_of(form).all(is_there);
        state.failures > 0 || !state.forms.contains(&Form::Retired) || self.bounds.forms().any(is_whole)
    }
}

impl Model for Stripes {
    type State = StripesState;
    type Action = Action;

    fn init_states(&self) -> Vec<StripesState> {
        let mut state = StripesState::default();
        if self.bounds.stored {
            (state.forms[0], state.has_honest_file) = (Form::Listed, true);
            for fragment in self.bounds.fragments_of(0) {
                state.places[self.bounds.owner(0, fragment)][fragment].held = Some(Held { touched: 0, good: true });
            }
        }
        vec![state]
    }

    fn actions(&self, state: &StripesState, actions: &mut Vec<Action>) {
        self.writer_actions(state, actions);
        self.volume_actions(state, actions);
        actions.extend((usize::from(state.epoch) + 1 < self.bounds.tables.len()).then_some(Action::ChangeRing));
    }

    fn next_state(&self, before: &StripesState, action: Action) -> Option<StripesState> {
        let mut state = before.clone();
        // Every command has a later stamp than all before; what is no command may as well find that one went by.
        state.now += 1;
        self.apply(&mut state, action)?;
        self.canonical(&mut state);
        (state != *before).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(DECODES, Stripes::decodes),
            Property::always(OUTLASTS, Stripes::outlasts),
            Property::always(CONVERTED_WHOLE, Stripes::is_converted_whole),
            Property::always(NOTHING_FALSE, |_, state: &StripesState| {
                let bad = state.places.iter().flatten().filter(|place| place.held.is_some() && !place.is_good());
                bad.count() <= usize::from(state.failures)
            }),
            Property::always(NOTHING_LEAKED, Stripes::comes_to_rest),
        ]
    }
}
