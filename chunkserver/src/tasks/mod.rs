//! A chunkserver's background tasks.

mod heartbeat;
mod signals;

pub(crate) use heartbeat::Heartbeats;
pub(crate) use signals::Signals;
