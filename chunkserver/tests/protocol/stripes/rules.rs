//! How much of the world a search with fragments looks at, and which rule it leaves out.

use std::ops::Range;

/// Nodes, one volume each: what outlasts the loss of a volume outlasts that of a node.
pub(super) const VOLUMES: usize = 4;
/// Fragments of all forms of the chunk together, at most. They are numbered through, form after form.
pub(super) const FRAGMENTS: usize = 5;
/// Forms of the chunk, at most.
pub(super) const FORMS: usize = 2;

/// What can happen at most in one history. Searches are exhaustive within it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// Of each form, as (k, m).
    pub(super) codes: &'static [(usize, usize)],
    /// For each ring in turn, the owner of each fragment.
    pub(super) tables: &'static [&'static [usize]],
    /// Whether the first form is listed and with its owners at the beginning.
    pub(super) stored: bool,
    /// Windows that the writer opens one after the other.
    pub(super) windows: u8,
    /// Writes to a volume that has never owned the fragment.
    pub(super) hand_offs: u8,
    /// Whether the file is removed.
    pub(super) removals: bool,
    /// Volumes that are lost and replaced, or fragments that rot.
    pub(super) failures: u8,
    /// A form whose fragments match their head, and do not give the chunk.
    pub(super) false_form: Option<usize>,
}

impl Bounds {
    pub(super) fn forms(&self) -> Range<usize> {
        0..self.codes.len()
    }

    pub(super) fn fragments(&self) -> Range<usize> {
        0..self.tables[0].len()
    }

    pub(super) fn fragments_of(&self, form: usize) -> Range<usize> {
        let width = |(data, parity): &(usize, usize)| data + parity;
        let first = self.codes[..form].iter().map(width).sum();
        first..first + width(&self.codes[form])
    }

    pub(super) fn form_of(&self, fragment: usize) -> usize {
        usize::from(fragment >= self.fragments_of(0).end)
    }

    /// The other fragments of its stripe.
    pub(super) fn others(&self, fragment: usize) -> impl Iterator<Item = usize> + use<> {
        self.fragments_of(self.form_of(fragment)).filter(move |other| *other != fragment)
    }

    /// So many fragments give the chunk.
    pub(super) fn data(&self, form: usize) -> usize {
        self.codes[form].0
    }

    pub(super) fn owner(&self, epoch: u8, fragment: usize) -> usize {
        self.tables[usize::from(epoch)][fragment]
    }
}

/// The rules that can be left out, to see that the search notices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    /// A stripe is listed only with receipts for k fragments beside those of any one volume.
    Quorum,
    /// Collection looks at touches.
    Horizon,
    /// A fragment that an open window counts on is not dropped.
    WindowAtDrop,
    /// C1: what repair reads, and what it makes of it, is checked against the head.
    VerifiedRebuild,
    /// Repair makes a fragment of k others where no volume has it.
    Rebuild,
    /// C2: a writer removes no other form.
    OtherFormsStay,
    /// C3: a conversion decodes its stripe before the others are retired.
    ReadBack,
    /// C3: a conversion has receipts for all fragments.
    AllFragments,
    /// C3: listing a form again cancels its release.
    ListedAgain,
    /// C4: a retired form stays for those who still read it.
    Grace,
    /// C5: repair may put a fragment beside one that is about to leave.
    Beside,
    /// C6: a fragment is dropped only when its owner has confirmed it.
    Confirmation,
    /// The owner's confirmation touches the fragment.
    TouchAtConfirmation,
    /// C6: and only when the owners of all other fragments have theirs.
    OthersAtHome,
    /// Those answer only at the ring that they are asked about, and touch their fragments.
    OthersConfirm,
}
