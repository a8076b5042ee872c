//! A gateway's part in imports, which [`cairn_import`] does: the stores at both ends, and the worker for passes that run in the cluster.

mod stores;
pub(crate) mod worker;

pub(crate) use stores::{Fetched, NotStored, OwnS3, source_bucket};
