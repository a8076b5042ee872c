//! A chunkserver's background tasks.

mod heartbeat;
mod missed_writes;
mod probe;
mod signals;

pub(crate) use heartbeat::Heartbeats;
pub(crate) use probe::Probe;
pub(crate) use signals::Signals;
