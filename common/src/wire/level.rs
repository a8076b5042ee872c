//! Feature levels: which commands, rows and messages a release knows.

use crate::seam::seeded_bug;

/// Level of the newest command kind or meaning that this release knows. An entry of a higher one was written by a newer
/// release; a node that meets it stops, for skipping it would make its state differ from the others'.
pub const FEATURE_LEVEL: u16 = 4;

/// The feature level of release 0.2.0.
pub const LEVEL_OF_0_2_0: u16 = 3;

/// The feature level of this process.
pub fn feature_level() -> u16 {
    if seeded_bug("older-release") { FEATURE_LEVEL - 1 } else { FEATURE_LEVEL }
}
