//! The callers behind the changes that webhooks get. A bucket's history records what happened but not the caller, so the leader remembers that for
//! the requests it serves, while their events are pending. Events of requests that another leader served, or that were served long ago, name no
//! caller.

use cairn_common::ids::Stamp;
use cairn_common::limits::REQUESTS_REMEMBERED_MAX;
use cairn_common::name::{BucketName, WebhookName};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The caller of a request, as far as it is known.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct Requester {
    /// The access key.
    pub(crate) access: Option<String>,
    /// Where the request came from.
    pub(crate) address: Option<String>,
    /// The id that a gateway gave it.
    pub(crate) request: Option<String>,
}

/// Of which file.
type Place = (BucketName, String);

/// Requests that changed files.
#[derive(Default)]
pub(crate) struct Requests(Mutex<Remembered>);

#[derive(Default)]
struct Remembered {
    /// Buckets whose events are sent to a webhook.
    buckets: BTreeMap<WebhookName, BTreeSet<BucketName>>,
    /// Those that got rules here, of which it may not have been seen yet.
    expected: BTreeSet<BucketName>,
    /// Of each file, the oldest first: the last stamp before the request, and its caller.
    requests: BTreeMap<Place, VecDeque<(Stamp, Requester)>>,
    /// In which order they came.
    order: VecDeque<Place>,
    region: Option<String>,
}

impl Requests {
    fn remembered(&self) -> MutexGuard<'_, Remembered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the buckets whose events a webhook gets.
    pub(crate) fn watch(&self, webhook: &WebhookName, buckets: BTreeSet<BucketName>) {
        self.remembered().buckets.insert(webhook.clone(), buckets);
    }

    /// Records that a webhook may soon get a bucket's events.
    pub(crate) fn expect(&self, bucket: &BucketName) {
        self.remembered().expected.insert(bucket.clone());
    }

    /// Whether any webhook gets a bucket's events.
    pub(crate) fn are_wanted(&self, bucket: &BucketName) -> bool {
        let remembered = self.remembered();
        remembered.expected.contains(bucket) || remembered.buckets.values().any(|buckets| buckets.contains(bucket))
    }

    /// Remembers the caller that changes a file. `seen`: the last stamp before it.
    pub(crate) fn remember(&self, bucket: &BucketName, key: &str, seen: Stamp, requester: Requester) {
        let mut remembered = self.remembered();
        let place = (bucket.clone(), key.to_owned());
        remembered.requests.entry(place.clone()).or_default().push_back((seen, requester));
        remembered.order.push_back(place);
        if remembered.order.len() > REQUESTS_REMEMBERED_MAX
            && let Some(oldest) = remembered.order.pop_front()
            && let Some(requests) = remembered.requests.get_mut(&oldest)
        {
            requests.pop_front();
            if requests.is_empty() {
                remembered.requests.remove(&oldest);
            }
        }
    }

    /// The caller that caused a file's change at a stamp.
    pub(crate) fn find(&self, bucket: &BucketName, key: &str, stamp: Stamp) -> Option<Requester> {
        let remembered = self.remembered();
        let requests = remembered.requests.get(&(bucket.clone(), key.to_owned()))?;
        requests.iter().rev().find(|(seen, _)| *seen < stamp).map(|(_, requester)| requester.clone())
    }

    /// The cluster's region, as gateways report it.
    pub(crate) fn region(&self) -> String {
        self.remembered().region.clone().unwrap_or_default()
    }

    /// Records the region that a gateway reports.
    pub(crate) fn set_region(&self, region: &str) {
        let mut remembered = self.remembered();
        if remembered.region.as_deref() != Some(region) {
            remembered.region = Some(region.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn by(access: &str) -> Requester {
        Requester { access: Some(access.to_owned()), ..Requester::default() }
    }

    #[test]
    fn each_change_of_a_file_is_told_with_the_request_that_asked_for_it() {
        let (requests, bucket) = (Requests::default(), BucketName::new("one").unwrap());
        requests.remember(&bucket, "k", Stamp(10), by("a"));
        requests.remember(&bucket, "k", Stamp(20), by("b"));
        let of = |key, stamp| requests.find(&bucket, key, Stamp(stamp));
        assert_eq!((of("k", 10), of("k", 11), of("k", 25)), (None, Some(by("a")), Some(by("b"))));
        assert_eq!(of("other", 25), None);
    }

    #[test]
    fn no_more_is_remembered_than_there_is_room_for() {
        let (requests, bucket) = (Requests::default(), BucketName::new("one").unwrap());
        for number in 0..=REQUESTS_REMEMBERED_MAX {
            requests.remember(&bucket, &number.to_string(), Stamp(1), by("a"));
        }
        assert_eq!(requests.find(&bucket, "0", Stamp(2)), None);
        assert!(requests.find(&bucket, "1", Stamp(2)).is_some());
    }
}
