//! Writing a stripe, and what the masters do with the forms of a chunk: `master/src/state/forms.rs`, a command at a time.

use super::model::Stripes;
use super::rules::{Rule, VOLUMES};
use super::state::{Form, StripesState};
use crate::state::{Small, Window};

/// Each returns `None` where it is refused, or beyond the bounds.
impl Stripes {
    /// The writer may know any ring so far. C5: a volume that has another fragment of the stripe refuses.
    pub(super) fn put(&self, state: &mut StripesState, volume: usize, fragment: usize) -> Option<()> {
        let (Window::Open(start) | Window::Closed(start)) = state.window else { return None };
        let is_new = state.places[volume][fragment].held.is_none();
        let is_hand_off = is_new && (0..=state.epoch).all(|epoch| self.bounds.owner(epoch, fragment) != volume);
        state.hand_offs += Small::from(is_hand_off);
        if state.hand_offs > self.bounds.hand_offs || (is_new && state.has_other(&self.bounds, volume, fragment)) {
            return None;
        }
        state.places[volume][fragment].put(start, true);
        state.receipts[fragment] = Some(volume as Small);
        Some(())
    }

    /// How many receipts for a form the writer has, if they are a quorum: `Coding::outlasts`.
    fn durable(&self, state: &StripesState, form: usize) -> Option<usize> {
        state.window.open()?;
        let receipts = || state.receipts[self.bounds.fragments_of(form)].iter().flatten();
        let on = |volume| receipts().filter(|holder| usize::from(**holder) == volume).count();
        let lost = if self.lacks(Rule::Quorum) { 0 } else { (0..VOLUMES).map(on).max()? };
        Some(receipts().count()).filter(|count| count - lost >= self.bounds.data(form))
    }

    pub(super) fn commit(&self, state: &mut StripesState, form: usize) -> Option<()> {
        self.durable(state, form)?;
        self.list(state, form);
        state.has_honest_file |= self.bounds.false_form != Some(form);
        if self.lacks(Rule::OtherFormsStay) {
            retire_others(state, form);
        }
        Some(())
    }

    pub(super) fn convert(&self, state: &mut StripesState, form: usize) -> Option<()> {
        let is_whole =
            self.durable(state, form)? == self.bounds.fragments_of(form).len() || self.lacks(Rule::AllFragments);
        let is_its_chunk = self.bounds.false_form != Some(form) || self.lacks(Rule::ReadBack);
        (state.is_referenced() && is_whole && is_its_chunk).then(|| {
            self.list(state, form);
            retire_others(state, form);
        })
    }

    fn list(&self, state: &mut StripesState, form: usize) {
        let stays_due = matches!(state.forms[form], Form::Retired | Form::Due) && self.lacks(Rule::ListedAgain);
        state.forms[form] = if stays_due { Form::Due } else { Form::Listed };
    }

    pub(super) fn release(&self, state: &mut StripesState, form: usize) -> Option<()> {
        let is_read = state.reading == Some(form as Small) && !self.lacks(Rule::Grace);
        (matches!(state.forms[form], Form::Retired | Form::Due) && !is_read).then(|| state.forms[form] = Form::Absent)
    }
}

fn retire_others(state: &mut StripesState, kept: usize) {
    for (_, form) in state.forms.iter_mut().enumerate().filter(|(other, form)| *other != kept && form.is_listed()) {
        *form = Form::Retired;
    }
}
