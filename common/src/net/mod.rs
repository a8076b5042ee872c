//! Framed connections: many small calls in flight over one persistent stream, between authenticated peers.
//!
//! [`FrameClient`] keeps one connection to one address and makes a new one when it breaks; [`serve`] answers on the other
//! side; the [handshake] comes first on both. [`RemoteMaster`] and [`RemoteChunkserver`] are the masters and a
//! chunkserver seen through such connections.

mod client;
mod congestion;
pub mod handshake;
mod leader_search;
mod liveness;
mod pipe;
mod remote_chunk;
mod remote_master;
mod server;
#[cfg(test)]
mod testing;

pub use client::FrameClient;
pub use congestion::{CongestionWindow, Downlink, Pace, Uplink, WindowBounds, WindowTurn};
pub use liveness::Liveness;
pub use remote_chunk::{RemoteChunkserver, token_from_header, token_to_header};
pub use remote_master::RemoteMaster;
pub use server::{FrameHandler, Peer, serve};
