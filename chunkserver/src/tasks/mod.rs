//! A chunkserver's background tasks.

mod heartbeat;
mod missed_writes;
pub(crate) mod probe;
mod signals;

pub(crate) use heartbeat::Heartbeats;
pub(crate) use signals::Signals;
