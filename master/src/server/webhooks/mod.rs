//! The leader delivers bucket events to the webhooks that the buckets' notifications name.
//!
//! Each webhook is served independently, bucket after bucket, so that one that is down holds up no other. Events are read from the history of
//! the bucket, sent, and only then recorded as delivered: the next leader repeats what was not recorded, and leaves nothing out. A webhook
//! that fails is retried after a second, then after two, up to a minute. Events that are older than the history are lost, which is reported
//! to administrators.

mod backoff;
mod call;
mod message;
mod requests;

pub(crate) use requests::Requester;

use crate::query::{self, QueryError, Undelivered};
use crate::server::MasterServer;
use crate::store::MetaView;
use crate::store::key::{DeliveryKey, DeliveryRow};
use backoff::WebhookBackoff;
use cairn_common::event::EventPosition;
use cairn_common::ids::Stamp;
use cairn_common::limits::LOST_EVENTS_TOLD_MS;
use cairn_common::name::{BucketName, FilePath, WebhookName};
use cairn_common::notify::Webhook;
use cairn_common::seam::Transport;
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::Command;
use cairn_common::wire::master::{FileEvent, MasterError};
use call::{SendOutcome, WebhookClient};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use message::Circumstances;
use requests::Requests;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

/// Pause between two checks for events.
const PAUSE: Duration = Duration::from_millis(250);
/// How long new rules of a bucket wait for earlier events to be delivered, and between checks.
const FINISH_PATIENCE: Duration = Duration::from_secs(2);
const FINISH_PAUSE: Duration = Duration::from_millis(20);
/// Events that a webhook does not need are recorded as passed after this long, not immediately: each record is a command.
const PASSED_MS: u64 = 10_000;

/// How this leader gets along with webhooks.
pub(crate) struct Webhooks {
    transport: Arc<dyn Transport>,
    /// Those that fail: since when, in milliseconds since 1970, and how.
    failing: Mutex<BTreeMap<WebhookName, (u64, String)>>,
    /// The callers that caused the events.
    pub(crate) requests: Requests,
}

impl Webhooks {
    /// `transport` leads to the outside: it trusts whom the system trusts.
    pub(crate) fn new(transport: Arc<dyn Transport>) -> Webhooks {
        Webhooks { transport, failing: Mutex::default(), requests: Requests::default() }
    }

    fn failing(&self) -> MutexGuard<'_, BTreeMap<WebhookName, (u64, String)>> {
        self.failing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the outcome of a delivery.
    fn note(&self, webhook: &WebhookName, now_ms: u64, problem: Option<String>) {
        let name = webhook.to_string();
        match problem {
            Some(problem) => {
                metrics::counter!("cairn_master_webhook_failures_total", "webhook" => name).increment(1);
                let mut failing = self.failing();
                if !failing.contains_key(webhook) {
                    tracing::warn!(%webhook, problem, "a webhook does not take events; they wait for it");
                }
                failing.entry(webhook.clone()).or_insert((now_ms, String::new())).1 = problem;
            }
            None => {
                if self.failing().remove(webhook).is_some() {
                    tracing::info!(%webhook, "a webhook takes events again");
                }
            }
        }
    }
}

/// Runs until the master stops.
pub(crate) async fn run(server: Weak<MasterServer>) {
    let mut served = BTreeSet::new();
    let mut services = FuturesUnordered::new();
    loop {
        let Some(pause) = server.upgrade().map(|server| server.clock.sleep(PAUSE)) else { return };
        tokio::select! {
            biased;
            Some(webhook) = services.next() => {
                served.remove(&webhook);
                continue;
            }
            () = pause => {}
        }
        let Some(strong) = server.upgrade() else { return };
        if !strong.status().leading {
            // The new leader repeats what was under way.
            services.clear();
            served.clear();
            strong.webhooks.failing().clear();
            continue;
        }
        for webhook in strong.read(query::webhooks).unwrap_or_default() {
            if served.insert(webhook.name.clone()) {
                services.push(serve(Weak::clone(&server), webhook.name));
            }
        }
    }
}

/// Sends a webhook its events for as long as it exists; returns its name.
async fn serve(server: Weak<MasterServer>, webhook: WebhookName) -> WebhookName {
    let (mut rests, mut known) = (WebhookBackoff::default(), None);
    while let Some(strong) = server.upgrade() {
        match strong.read(|view| query::webhook(view, &webhook)) {
            Ok(None) => {
                strong.webhooks.failing().remove(&webhook);
                break;
            }
            Ok(Some(found)) => {
                if known.as_ref() != Some(&found) {
                    // It may have been fixed.
                    rests = WebhookBackoff::default();
                }
                let told = strong.tell(&found, &mut rests).await;
                known = Some(found);
                match told {
                    Ok(true) => continue,
                    Ok(false) => {}
                    Err(error) => tracing::debug!(%webhook, %error, "events wait"),
                }
            }
            Err(error) => tracing::debug!(%webhook, %error, "events wait"),
        }
        let pause = strong.clock.sleep(PAUSE);
        drop(strong);
        pause.await;
    }
    webhook
}

/// What the state knows about events beside what happened: whose the bucket is, and what was stored with its files.
fn circumstances(
    view: &dyn MetaView,
    bucket: &BucketName,
    events: &[(String, FileEvent)],
) -> Result<Vec<Circumstances>, QueryError> {
    let owner = query::rules(view, bucket)?.map(|rules| rules.tenant).unwrap_or_default();
    let of = |(_, change): &(String, FileEvent)| {
        let path = FilePath { bucket: bucket.clone(), key: change.key.clone() };
        // It may be forgotten already.
        let found =
            change.after.and_then(|_| query::attributes(view, &path, VersionSelector::AsOf(change.stamp)).ok()?);
        let attributes = found.map(|found| found.split().0);
        Circumstances { owner, attributes, ..Circumstances::default() }
    };
    Ok(events.iter().map(of).collect())
}

/// The result of delivering a batch of events.
struct DeliveryOutcome {
    /// Whether more may be ready to send.
    more: bool,
    /// Events that arrived.
    arrived: usize,
    /// Whether others did not.
    failed: bool,
}

impl MasterServer {
    /// Sends a webhook one batch of each bucket's events; returns whether more may be ready.
    async fn tell(&self, webhook: &Webhook, rests: &mut WebhookBackoff) -> Result<bool, MasterError> {
        let token = match &webhook.sealed_token {
            Some(sealed) => self.keyring.open_webhook_token(&webhook.name, sealed),
            None => None,
        };
        let (transport, clock) = (Arc::clone(&self.webhooks.transport), Arc::clone(&self.clock));
        let Some(target) = WebhookClient::new(transport, clock, &webhook.url, token.as_deref()) else {
            return Ok(false);
        };
        let (target, name) = (Arc::new(target), webhook.name.clone());
        let deliveries = self.read_on_pool(move |view| query::deliveries(view, &name)).await?;
        let buckets = deliveries.iter().map(|(_, row)| row.bucket.clone()).collect();
        self.webhooks.requests.watch(&webhook.name, buckets);
        rests.keep(|bucket| deliveries.iter().any(|(key, _)| key.bucket == bucket));
        if deliveries.is_empty() {
            self.webhooks.failing().remove(&webhook.name);
        }
        let mut any_more = false;
        for (key, row) in deliveries {
            if rests.is_resting(key.bucket, self.clock.monotonic()) {
                continue;
            }
            match self.deliver(&target, &key, row).await {
                Ok(DeliveryOutcome { more, arrived, failed }) => {
                    rests.note(key.bucket, self.clock.monotonic(), failed, arrived > 0);
                    any_more |= more && !failed;
                }
                // It may have been removed meanwhile, which is no matter of the others.
                Err(error) => tracing::debug!(webhook = %webhook.name, %error, "events of a bucket wait"),
            }
        }
        Ok(any_more)
    }

    /// Sends a webhook the next events of a bucket, and notes that it has them.
    async fn deliver(
        &self,
        target: &Arc<WebhookClient>,
        key: &DeliveryKey,
        row: DeliveryRow,
    ) -> Result<DeliveryOutcome, MasterError> {
        let (DeliveryKey { webhook, bucket }, name) = (key.clone(), row.bucket.clone());
        let (asked, at) = (key.clone(), row.at.stamp);
        let found = self.read_on_pool(move |view| query::undelivered(view, &asked, &row)).await?;
        let Undelivered { events, next, more, passed, lost } = found;
        if lost {
            tracing::error!(%webhook, bucket = %name, "events were lost: the webhook was down for longer than the bucket's history");
            metrics::counter!("cairn_master_webhook_losses_total", "webhook" => webhook.to_string()).increment(1);
        }
        if events.is_empty() {
            if more || (passed && next.stamp.ms().saturating_sub(at.ms()) > PASSED_MS) {
                self.execute(Command::AckEvents { webhook, bucket, to: next, lost }).await?;
            }
            return Ok(DeliveryOutcome { more, arrived: 0, failed: false });
        }
        let (of, told) = (name.clone(), events.clone());
        let known = self.read_on_pool(move |view| circumstances(view, &of, &told)).await?;
        let messages = events.iter().zip(known).map(|((rule, change), known)| {
            let requester = self.webhooks.requests.find(&name, change.key.as_str(), change.stamp).unwrap_or_default();
            let known = Circumstances { requester, region: self.webhooks.requests.region(), ..known };
            (change.key.to_string(), message::message(&name, rule, change, &known))
        });
        let SendOutcome { arrived, problem } = target.send(messages.collect()).await;
        self.webhooks.note(&webhook, self.clock.wall_ms(), problem.clone());
        metrics::counter!("cairn_master_webhook_events_total", "webhook" => webhook.to_string())
            .increment(arrived as u64);
        let last =
            |(_, change): &(String, FileEvent)| EventPosition { stamp: change.stamp, key: change.key.to_string() };
        let to = if arrived == events.len() { Some(next) } else { arrived.checked_sub(1).map(|n| last(&events[n])) };
        if let Some(to) = to {
            self.execute(Command::AckEvents { webhook, bucket, to, lost }).await?;
        }
        Ok(DeliveryOutcome { more, arrived, failed: problem.is_some() })
    }

    /// Waits until webhooks have the events of a bucket whose rules are about to change, and records their positions, so that the new rules
    /// announce nothing older. One that does not accept its events is not waited for: it gets them under the new rules.
    pub(crate) async fn finish_telling(&self, bucket: &BucketName) -> Result<(), MasterError> {
        let deadline = self.clock.monotonic() + FINISH_PATIENCE;
        loop {
            let name = bucket.clone();
            let deliveries = self.read_on_pool(move |view| query::deliveries_of(view, &name)).await?;
            let mut is_behind = false;
            for (key, row) in deliveries {
                let (asked, webhook) = (key.clone(), key.webhook.clone());
                let Undelivered { events, next, more, lost, .. } =
                    self.read_on_pool(move |view| query::undelivered(view, &asked, &row)).await?;
                if events.is_empty() {
                    self.execute(Command::AckEvents { webhook, bucket: key.bucket, to: next, lost }).await?;
                }
                is_behind |= more || (!events.is_empty() && !self.webhooks.failing().contains_key(&key.webhook));
            }
            if !is_behind || self.clock.monotonic() >= deadline {
                return Ok(());
            }
            self.clock.sleep(FINISH_PAUSE).await;
        }
    }

    /// Alarms about webhooks, for operators.
    pub(crate) fn webhook_alarms(&self) -> Vec<String> {
        let mut alarms = Vec::new();
        for (webhook, (since_ms, problem)) in self.webhooks.failing().iter() {
            let minutes = self.clock.wall_ms().saturating_sub(*since_ms) / 60_000;
            alarms
                .push(format!("webhook {webhook} has taken no events for {minutes} minutes, and they wait: {problem}"));
        }
        let since = Stamp::from_ms(self.clock.wall_ms()).minus_ms(LOST_EVENTS_TOLD_MS);
        for (webhook, bucket) in self.read(|view| query::lost_events(view, since)).unwrap_or_default() {
            alarms.push(format!(
                "webhook {webhook} missed events of bucket {bucket}: it was down for longer than the bucket's history. List \
                 the current files with `cairn ls`"
            ));
        }
        alarms
    }
}
