//! Which code `auto` means: the cheapest that survives two disks where there are enough, and from three machines on a machine.

use super::CodeMember;
use super::assign::survived;
use crate::stripe::Code;
use std::collections::BTreeSet;

/// Data and parity, in the order in which a growing cluster gets them. Wider codes must be asked for: they rewrite everything.
const LADDER: [(u8, u8); 5] = [(1, 0), (1, 1), (1, 2), (2, 2), (4, 2)];

fn ladder() -> impl DoubleEndedIterator<Item = Code> {
    LADDER.into_iter().filter_map(|(data, parity)| Code::new(data, parity).ok())
}

/// Nodes and zones of which a majority of masters can be left: surviving more of them is of no use while they are down.
pub(super) fn minorities(members: &[CodeMember]) -> (u8, u8) {
    let minority = |count: usize| u8::try_from(count.saturating_sub(1) / 2).unwrap_or(u8::MAX);
    (minority(members.len()), minority(BTreeSet::from_iter(members.iter().map(|member| &member.zone)).len()))
}

/// The last code that fits, and survives so many nodes and zones.
fn last_surviving(members: &[CodeMember], (nodes, zones): (u8, u8)) -> Option<Code> {
    ladder().rfind(|code| survived(*code, members).is_some_and(|survived| survived.0 >= nodes && survived.1 >= zones))
}

/// For a cluster that has had another setting, or none.
pub(super) fn first(members: &[CodeMember]) -> Code {
    let (nodes, zones) = minorities(members);
    let best = last_surviving(members, (nodes.min(1), zones.min(1))).or_else(|| last_surviving(members, (0, 0)));
    best.or_else(|| ladder().next()).expect("the ladder has steps")
}

/// After a change of members. It never steps down, and up only to what survives as much as `code` did before.
pub(super) fn next(code: Code, before: &[CodeMember], members: &[CodeMember]) -> Code {
    let (survived, useful) = (survived(code, before).unwrap_or_default(), minorities(before));
    let (nodes, zones) = minorities(members);
    let wanted = (survived.0.min(useful.0).max(nodes.min(1)), survived.1.min(useful.1).max(zones.min(1)));
    last_surviving(members, wanted).filter(|next| next.width() > code.width()).unwrap_or(code)
}
