//! Measures how long a change of members stops the masters' writes: making the next ring, and the tables of the code 4+2.

use cairn_common::coding::{CodeMember, CodeTable};
use cairn_common::ids::{Epoch, NodeId};
use cairn_common::ring::{Member, RingSpec};
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::stripe::{Code, CodeError};
use std::hint::black_box;

/// Weights differ by up to a factor of five.
fn members(count: u32, zones: u32) -> Vec<Member> {
    let member = |id: u32| Member { node: NodeId(id), zone: format!("z{}", id % zones), weight: 50 + id * 79 % 200 };
    (1..=count).map(member).collect()
}

fn with_disks(members: &[Member]) -> Vec<CodeMember> {
    members.iter().cloned().map(|Member { node, zone, weight }| CodeMember { node, zone, weight, disks: 12 }).collect()
}

fn main() -> Result<(), CodeError> {
    let (clock, code) = (SystemClock::new(), Code::new(4, 2)?);
    println!("| nodes | zones | one more | one fewer | a tenth more | one in a new zone |\n|---|---|---|---|---|---|");
    for (count, zones) in [(9, 3), (100, 5), (1000, 1), (1000, 3), (1000, 5), (1000, 1000)] {
        let before = members(count, zones);
        let ring = RingSpec::new(Epoch(1), before.clone());
        let tables = [code, code.mirror()].map(|code| CodeTable::new(code, &with_disks(&before)));
        let mut rezoned = before.clone();
        rezoned[0].zone = "new".to_owned();
        let resized = [count + 1, count - 1, count + count.div_ceil(10)].map(|count| members(count, zones));
        print!("| {count} | {zones} |");
        for after in resized.into_iter().chain([rezoned]) {
            let (coded, begun) = (with_disks(&after), clock.monotonic());
            black_box(ring.followed_by(Epoch(2), after));
            let between = clock.monotonic();
            black_box(tables.each_ref().map(|table| table.followed_by(&coded, true)));
            print!(" {} + {} |", (between - begun).as_millis(), (clock.monotonic() - between).as_millis());
        }
        println!();
    }
    Ok(())
}
