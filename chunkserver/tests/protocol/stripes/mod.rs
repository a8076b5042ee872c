//! The protocol with fragments and forms: the quorum of a stripe, hand-offs, rebuilding, the drop rule, collection and conversion.
//!
//! One chunk is enough here for the same reason as with replicas. Crashes and a second writer are left to that search: runs, touches and
//! windows do not know what they protect.

mod canonical;
mod forms;
mod model;
mod rules;
mod state;
mod upkeep;

use crate::is_campaign;
use model::{CONVERTED_WHOLE, DECODES, NOTHING_FALSE, NOTHING_LEAKED, OUTLASTS, Stripes};
use rules::{Bounds, Rule, VOLUMES};
use stateright::{Checker, HasDiscoveries, Model};

/// 2+1 on three of the four volumes, and nothing happens.
const STORED: Bounds = Bounds {
    codes: &[(2, 1)],
    tables: &[&[0, 1, 2]],
    stored: true,
    windows: 0,
    hand_offs: 0,
    removals: false,
    failures: 0,
    false_form: None,
};
/// It is written, with a hand-off, and removed.
const WRITTEN: Bounds = Bounds { stored: false, windows: 1, hand_offs: 1, removals: true, ..STORED };
/// The same twice.
const REWRITTEN: Bounds = Bounds { windows: 2, ..WRITTEN };
/// 2+2, of which three fragments are a quorum.
const WIDE: Bounds = Bounds { codes: &[(2, 2)], tables: &[&[0, 1, 2, 3]], hand_offs: 0, ..WRITTEN };
/// A fragment moves to a volume whose own moves on.
const SHIFTED: Bounds = Bounds { tables: &[&[0, 1, 2], &[1, 3, 2]], ..STORED };
/// Two volumes swap their fragments.
const SWAPPED: Bounds = Bounds { tables: &[&[0, 1, 2], &[1, 0, 2]], ..STORED };
/// A fragment moves to the fourth volume, and back.
const RETURNED: Bounds = Bounds { tables: &[&[0, 1, 2], &[3, 1, 2], &[0, 1, 2]], ..STORED };
/// The same, and the fourth volume gets another fragment for it.
const EXCHANGED: Bounds = Bounds { tables: &[&[0, 1, 2], &[3, 1, 2], &[0, 3, 2]], ..STORED };
/// The chunk may get two copies as a second form, and either may replace the other.
const CONVERTED: Bounds = Bounds { codes: &[(2, 1), (1, 1)], tables: &[&[0, 1, 2, 2, 3]], windows: 1, ..STORED };
/// From two copies to three, of which two are a quorum.
const WIDENED: Bounds = Bounds { codes: &[(1, 1), (1, 2)], tables: &[&[0, 1, 1, 2, 3]], ..CONVERTED };

/// Searches all that can happen, more than `at_least` states: no promise is broken.
fn all_is_well(bounds: Bounds, at_least: usize) {
    let checker = Stripes { bounds, without: &[] }.checker().threads(2).spawn_bfs().join();
    let states = checker.unique_state_count();
    println!("{bounds:?}: {states} states, {} deep", checker.max_depth());
    if let Some((promise, path)) = checker.discoveries().into_iter().next() {
        panic!("{bounds:?}: {promise}: {:?}", path.into_actions());
    }
    assert!(states > at_least, "{states} states are too few to mean anything");
}

/// With a rule left out of what is built, the search finds how a promise is broken, and says so in steps.
fn is_noticed(rule: Rule, broken: &'static str, bounds: Bounds) {
    let (without, found) = (vec![rule].leak(), HasDiscoveries::AnyOf([broken].into()));
    let checker = Stripes { bounds, without }.checker().finish_when(found).spawn_bfs().join();
    let path = checker.discovery(broken).unwrap_or_else(|| panic!("without {rule:?}: not noticed: {bounds:?}"));
    println!("without {rule:?}: {broken}: broken in {} steps", path.into_actions().len());
}

/// Every way to give three fragments a volume each.
fn all_tables() -> impl Iterator<Item = &'static [usize]> {
    let all = (0..VOLUMES.pow(3)).map(|number| [number % VOLUMES, number / VOLUMES % VOLUMES, number / VOLUMES.pow(2)]);
    all.filter(|[a, b, c]| a != b && b != c && a != c).map(|table| &*table.to_vec().leak())
}

#[test]
fn writes_with_hand_offs_lose_and_leak_nothing() {
    all_is_well(REWRITTEN, 10_000);
    all_is_well(Bounds { windows: 2, ..WIDE }, 1_000);
    all_is_well(Bounds { hand_offs: 1, ..WIDE }, 1_000);
    all_is_well(Bounds { tables: SHIFTED.tables, hand_offs: 0, removals: false, ..WRITTEN }, 5_000);
}

#[test]
fn no_change_of_the_table_lowers_what_is_survived() {
    for table in all_tables() {
        all_is_well(
            Bounds { tables: vec![STORED.tables[0], table].leak(), failures: is_campaign().into(), ..STORED },
            10,
        );
    }
}

#[test]
fn what_is_lost_or_rots_is_rebuilt() {
    for bounds in [SHIFTED, SWAPPED, RETURNED, WRITTEN, WIDE] {
        all_is_well(Bounds { failures: 1, ..bounds }, 1_000);
    }
}

#[test]
fn a_conversion_and_its_reversal_lose_and_leak_nothing() {
    for bounds in [CONVERTED, WIDENED, Bounds { false_form: Some(1), ..CONVERTED }] {
        all_is_well(Bounds { windows: 1 + u8::from(is_campaign()), removals: true, ..bounds }, 1_000);
    }
    all_is_well(Bounds { windows: 2, ..CONVERTED }, 1_000);
    all_is_well(Bounds { failures: 1, ..CONVERTED }, 1_000);
    all_is_well(Bounds { tables: &[&[0, 1, 2, 2, 3], &[3, 1, 2, 2, 3]], ..CONVERTED }, 1_000);
}

/// An owner of another fragment that only looked into its index might be about to drop or collect it, on an older decision.
#[test]
fn no_fragment_is_dropped_on_an_outdated_report() {
    let moved_and_removed = Bounds { tables: SHIFTED.tables, hand_offs: 0, ..WRITTEN };
    let handed_off_twice = is_campaign().then_some(Bounds { stored: true, hand_offs: 2, ..WRITTEN });
    for bounds in [EXCHANGED, moved_and_removed].into_iter().chain(handed_off_twice) {
        is_noticed(Rule::OthersConfirm, OUTLASTS, bounds);
        all_is_well(bounds, 1_000);
    }
}

#[test]
fn every_rule_for_fragments_that_is_left_out_is_noticed() {
    is_noticed(Rule::Quorum, OUTLASTS, WRITTEN);
    is_noticed(Rule::Horizon, DECODES, WRITTEN);
    is_noticed(Rule::WindowAtDrop, OUTLASTS, REWRITTEN);
    is_noticed(Rule::VerifiedRebuild, NOTHING_FALSE, Bounds { failures: 1, ..SHIFTED });
    is_noticed(Rule::Rebuild, NOTHING_LEAKED, WIDE);
    is_noticed(Rule::Beside, NOTHING_LEAKED, SWAPPED);
    is_noticed(Rule::Confirmation, OUTLASTS, RETURNED);
    is_noticed(Rule::TouchAtConfirmation, OUTLASTS, REWRITTEN);
    is_noticed(Rule::OthersAtHome, OUTLASTS, SHIFTED);
}

#[test]
fn every_rule_for_forms_that_is_left_out_is_noticed() {
    let with_false_form = Bounds { false_form: Some(1), ..CONVERTED };
    is_noticed(Rule::OtherFormsStay, DECODES, with_false_form);
    is_noticed(Rule::ReadBack, DECODES, with_false_form);
    is_noticed(Rule::AllFragments, CONVERTED_WHOLE, WIDENED);
    is_noticed(Rule::ListedAgain, DECODES, CONVERTED);
    is_noticed(Rule::Grace, DECODES, CONVERTED);
}
