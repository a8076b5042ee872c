//! The forms of one chunk, its writer and its reader, and what each volume has of each fragment.

use super::rules::{Bounds, FORMS, FRAGMENTS, VOLUMES};
use crate::state::{Small, Stamp, Window};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct StripesState {
    /// The newest stamp.
    pub(super) now: Stamp,
    /// The newest ring.
    pub(super) epoch: Small,
    pub(super) forms: [Form; FORMS],
    /// Whether a file was committed with a form that is its chunk.
    pub(super) has_honest_file: bool,
    /// The form that a reader was told of, until the read grace ends.
    pub(super) reading: Option<Small>,
    /// The writer's newest; it also converts.
    pub(super) window: Window,
    /// For each fragment the volume whose receipt of that window it has.
    pub(super) receipts: [Option<Small>; FRAGMENTS],
    /// The ring that each volume knows.
    pub(super) epochs: [Small; VOLUMES],
    pub(super) places: [[Place; FRAGMENTS]; VOLUMES],
    pub(super) windows: Small,
    pub(super) hand_offs: Small,
    pub(super) failures: Small,
}

/// What the chunk's row says of a form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Form {
    #[default]
    Absent,
    Listed,
    Retired,
    /// Listed again, and still to be released.
    Due,
}

/// One fragment on one volume. A volume works on all its fragments at the same time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Place {
    pub(super) held: Option<Held>,
    pub(super) task: Option<Task>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Held {
    pub(super) touched: Stamp,
    pub(super) good: bool,
}

/// What a volume is about to do on an answer of the masters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Task {
    /// The chunk's row does not have the form.
    Collect { horizon: Stamp },
    /// Another owns it. `answers`: so many have been given, by the owners of the other fragments in turn, and then by its own.
    Drop { epoch: Small, horizon: Stamp, stamp: Stamp, answers: Small },
    /// It owns the fragment and lacked it; the bytes are in its hands.
    Store { good: bool },
}

impl Form {
    pub(super) fn is_listed(self) -> bool {
        matches!(self, Form::Listed | Form::Due)
    }
}

impl Place {
    pub(super) fn is_good(&self) -> bool {
        self.held.is_some_and(|held| held.good)
    }

    /// A write arrives. A bad fragment is replaced.
    pub(super) fn put(&mut self, touched: Stamp, good: bool) {
        self.held = Some(match self.held {
            Some(held) if held.good => Held { touched: held.touched.max(touched), ..held },
            _ => Held { touched, good },
        });
    }

    /// Removes a fragment that was last touched before `horizon`.
    pub(super) fn remove_if_older(&mut self, horizon: Stamp) {
        self.held = self.held.filter(|held| held.touched >= horizon);
    }
}

impl StripesState {
    pub(super) fn is_referenced(&self) -> bool {
        self.forms.iter().any(|form| form.is_listed())
    }

    /// The start of the open window, or now.
    pub(super) fn horizon(&self) -> Stamp {
        self.window.open().unwrap_or(self.now)
    }

    /// Whether k different fragments of a form are good on volumes other than `lost`.
    pub(super) fn decodes(&self, bounds: &Bounds, form: usize, lost: Option<usize>) -> bool {
        let is_left =
            |fragment: &usize| (0..VOLUMES).any(|at| Some(at) != lost && self.places[at][*fragment].is_good());
        bounds.fragments_of(form).filter(is_left).count() >= bounds.data(form)
    }

    /// Whether a volume has another fragment of the same stripe.
    pub(super) fn has_other(&self, bounds: &Bounds, volume: usize, fragment: usize) -> bool {
        bounds.others(fragment).any(|other| self.places[volume][other].held.is_some())
    }
}
