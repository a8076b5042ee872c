//! Switched buckets: no name is changed before a gateway has fetched it from the old store, with all of its versions.
//!
//! Every command from outside passes here after it was authorized. So no interface can forget it, and nothing is fetched for a caller
//! without rights.

use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use crate::server::fetches::Fetches;
use crate::state::names_of;
use cairn_common::limits::{CHANGED_NAMES_MAX, CHANGES_MAX};
use cairn_common::name::FilePath;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{Caller, MasterError, MasterReply};
use cairn_common::wire::switch::{FETCH_LEVEL, FetchOrders, FetchProgress, GetSwitch, SwitchReply};
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

/// How long a gateway's request for work waits for some.
const POLL: Duration = Duration::from_secs(1);

impl MasterServer {
    /// Refuses a command until the names that it would close to an old store are fetched, and has them fetched.
    pub(super) fn check_fetched(&self, request: &Request<'_>, command: &Command) -> Result<(), MasterError> {
        let open = self.open_names(command)?;
        if open.is_empty() || request.dry_run {
            return Ok(());
        }
        self.must_lead()?;
        let (now, is_earlier) = (self.clock.monotonic(), request.call.level < FETCH_LEVEL);
        // Gateways of 0.2.0 fetch nothing for the masters, and a command that they repeat would stop their session.
        let is_earlier_node = is_earlier && matches!(request.caller, Caller::Node(_));
        if self.level()? < FETCH_LEVEL && (is_earlier_node || !self.fetches().has_gateway(now)) {
            return Ok(());
        }
        let asked = self.fetches().ask(&open, now, || self.random.number());
        let Err((path, failure)) = asked else { return Ok(()) };
        self.fetch_wanted.notify_waiters();
        let refusal = Refusal::NotFetched { path, failure };
        // Earlier clients cannot read the refusal, and repeat this.
        Err(if is_earlier { MasterError::Unavailable(refusal.to_string()) } else { refusal.into() })
    }

    /// The names of a command for which an old store counts.
    fn open_names(&self, command: &Command) -> Result<Vec<FilePath>, MasterError> {
        let (bucket, keys) = match command {
            Command::TakeBack(back) => return self.open_names(&back.to_command()),
            Command::AtomicBatch { bucket, changes } => {
                let keys = changes.iter().take(CHANGES_MAX).flat_map(|change| change.keys(bucket));
                (bucket, keys.map(|(key, _)| key).collect())
            }
            command => match names_of(command) {
                // More of them are refused whatever they are.
                Some((bucket, keys)) if keys.len() <= CHANGED_NAMES_MAX => (bucket, keys),
                _ => return Ok(Vec::new()),
            },
        };
        let open = self.read(|view| query::open_names(view, bucket, keys))?;
        Ok(open.into_iter().map(|key| FilePath { bucket: bucket.clone(), key }).collect())
    }

    pub(super) async fn order_fetches(&self, progress: &FetchProgress) -> Result<MasterReply, MasterError> {
        self.must_lead()?;
        self.fetches().note(progress, self.clock.monotonic());
        let mut orders = FetchOrders { fetches: Vec::new(), any: self.read(query::is_any_with_old_store)? };
        if orders.any && progress.room > 0 {
            let take = || self.fetches().take(progress.room as usize, self.clock.monotonic());
            // Made first, so that it notices a name that is added in between.
            let wanted = self.fetch_wanted.notified();
            orders.fetches = take();
            if orders.fetches.is_empty() {
                tokio::select! {
                    biased;
                    () = wanted => orders.fetches = take(),
                    () = self.clock.sleep(POLL) => {}
                }
            }
        }
        Ok(MasterReply::Fetches(Extensible(orders)))
    }

    pub(super) fn switch(&self, get: &GetSwitch) -> Result<MasterReply, MasterError> {
        if get.keys.len() > CHANGED_NAMES_MAX {
            return Err(MasterError::BadRequest("too many names in one request".to_owned()));
        }
        let names = self.read(|view| query::name_states(view, &get.bucket, &get.keys))?;
        Ok(MasterReply::Switch(Extensible(SwitchReply { names })))
    }

    fn fetches(&self) -> MutexGuard<'_, Fetches> {
        self.fetches.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
