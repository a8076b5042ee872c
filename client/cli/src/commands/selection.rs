//! Which files `find` and `rm` select by size and age.

use crate::failure::Failure;
use crate::time_spec::cluster_now_ms;
use crate::units::{parse_age, parse_size};
use cairn_client::Client;
use cairn_common::ids::Stamp;
use clap::Args;
use std::time::Duration;

/// Bounds of size and age.
#[derive(Args, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SelectionArgs {
    /// Minimum size, such as 10M
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    larger: Option<u64>,
    /// Maximum size
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    smaller: Option<u64>,
    /// Maximum age, such as 7d or 12h
    #[arg(long, value_name = "AGE", value_parser = parse_age)]
    newer: Option<Duration>,
    /// Minimum age
    #[arg(long, value_name = "AGE", value_parser = parse_age)]
    older: Option<Duration>,
}

/// The same at one moment of a cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct Selection {
    bounds: SelectionArgs,
    now_ms: u64,
}

impl SelectionArgs {
    /// The selection in the cluster of `client`, now. `None`: no bound is given.
    pub(super) async fn resolve(self, client: &Client) -> Result<Option<Selection>, Failure> {
        let has_age = self.newer.is_some() || self.older.is_some();
        let now_ms = if has_age { cluster_now_ms(client).await? } else { 0 };
        Ok((self != SelectionArgs::default()).then_some(Selection { bounds: self, now_ms }))
    }
}

impl Selection {
    /// Whether it has a file of `length` bytes that was stored at `stamp`.
    pub(super) fn takes(&self, length: u64, stamp: Stamp) -> bool {
        let SelectionArgs { larger, smaller, newer, older } = self.bounds;
        let age = Duration::from_millis(self.now_ms.saturating_sub(stamp.ms()));
        larger.is_none_or(|size| length >= size)
            && smaller.is_none_or(|size| length <= size)
            && newer.is_none_or(|within| age <= within)
            && older.is_none_or(|before| age >= before)
    }
}
