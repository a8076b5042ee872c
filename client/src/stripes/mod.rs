//! Chunks as stripes: writing their fragments, and reading any range from whichever are there.

mod hand_off;
mod read;
mod write;

pub(crate) use read::{read, token_for};
pub(crate) use write::StripeWrite;
