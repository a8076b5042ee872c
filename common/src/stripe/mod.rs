//! Stripes: a chunk, compressed, cut into k runs of equal length, with m more of parity. Any k of these *fragments* give the chunk back.
//!
//! Every fragment comes with the stripe's [head](StripeHead), which has the hashes of all of them and which the stripe's [id](StripeId)
//! is a hash of. So a chunkserver verifies a fragment by itself, parity too, and never decompresses. Whether a stripe is really its chunk
//! shows only when it is decoded: readers check every byte against the chunk's id.
//!
//! Copies are the code 1+m. The bytes are specified in docs/formats.md. Nothing here does I/O.

mod code;
mod compress;
mod decode;
mod encode;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod gather;
mod head;
mod id;
mod parity;
#[cfg(test)]
mod tests;

pub use code::{Code, CodeError};
pub use decode::{Columns, StripeMismatch};
pub use encode::{PackedChunk, Stripe};
pub use gather::{Bodies, Failures, gather};
pub use head::{HEAD_MAX_BYTES, StripeHead};
pub use id::{StripeId, StripeName};
pub use parity::is_parity_right;
