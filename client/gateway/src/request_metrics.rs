//! Request metrics. Each kind of request looks up its metric handles once: a lookup by name costs more than counting.

use crate::api::Api;
use cairn_common::telemetry::REQUEST_DURATION;
use cairn_common::wire::figures::Traffic;
use metrics::{Counter, Histogram};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Access keys that are counted by themselves, the first since the start. All others share one count, so that no number of keys is too much
/// for who keeps the metrics.
const KEYS_MAX: usize = 100;
/// The count that they share. No access key has such letters.
const OTHER_KEYS: &str = "(others)";
/// Requests without a key, or with one that was not accepted.
const NO_KEY: &str = "(none)";

/// The metrics of all requests of a gateway.
#[derive(Default)]
pub(crate) struct RequestMetrics {
    kinds: Mutex<BTreeMap<RequestKind, KindMetrics>>,
    keys: Mutex<BTreeMap<String, KeyMetrics>>,
}

/// Api, operation and status: out of bounded sets.
type RequestKind = (Api, &'static str, u16);

struct KindMetrics {
    requests: Counter,
    /// How long they took, for this process and to be added up.
    seconds: [Histogram; 2],
    bytes_in: Counter,
    bytes_out: Counter,
    /// The same for the figures of the last hour: the handles cannot be read.
    traffic: Traffic,
}

struct KeyMetrics {
    requests: Counter,
    bytes: Counter,
}

impl KindMetrics {
    fn find((api, operation, status): RequestKind) -> KindMetrics {
        let api = api.name();
        let of_operation = [("api", api), ("operation", operation)];
        let of_class = [("api", api), ("class", class(operation))];
        let labels = [("api", api.to_owned()), ("operation", operation.to_owned()), ("status", status.to_string())];
        KindMetrics {
            requests: metrics::counter!("cairn_gateway_requests_total", &labels),
            seconds: [
                metrics::histogram!("cairn_gateway_request_seconds", &of_operation),
                metrics::histogram!(REQUEST_DURATION, &of_class),
            ],
            bytes_in: metrics::counter!("cairn_gateway_bytes_in_total", "api" => api),
            bytes_out: metrics::counter!("cairn_gateway_bytes_out_total", "api" => api),
            traffic: Traffic::default(),
        }
    }
}

impl KeyMetrics {
    fn find(key: &str) -> KeyMetrics {
        KeyMetrics {
            requests: metrics::counter!("cairn_gateway_key_requests_total", "key" => key.to_owned()),
            bytes: metrics::counter!("cairn_gateway_key_bytes_total", "key" => key.to_owned()),
        }
    }
}

/// What an operation of either API is to its caller. Of reads and writes the time depends on the length of the file, of the others it does not.
pub(crate) fn class(operation: &str) -> &'static str {
    match operation {
        "GetObject" | "HeadObject" | "GetFile" | "HeadFile" | "GetArchive" | "GetShared" | "Visit" => "read",
        "PutObject"
        | "PostObject"
        | "CopyObject"
        | "RenameObject"
        | "CreateMultipartUpload"
        | "UploadPart"
        | "UploadPartCopy"
        | "CompleteMultipartUpload"
        | "PutFile"
        | "CopyFile"
        | "MoveFile"
        | "Commit"
        | "CreateUpload"
        | "AppendUpload" => "write",
        "DeleteObject" | "DeleteObjects" | "DeleteFile" => "delete",
        // Waits for events, as long as the caller specifies.
        "ListEvents" => "other",
        name if name.starts_with("List") => "list",
        _ => "other",
    }
}

impl RequestMetrics {
    /// Nothing is counted yet. Durations exist before the first request: a rate needs a first value.
    pub(crate) fn new() -> RequestMetrics {
        for api in [Api::S3, Api::Native] {
            for class in ["read", "write", "list", "delete", "other"] {
                let _ = metrics::histogram!(REQUEST_DURATION, &[("api", api.name()), ("class", class)]);
            }
        }
        RequestMetrics::default()
    }

    /// The sum of all requests for files.
    pub(crate) fn traffic(&self) -> Traffic {
        let kinds = self.kinds.lock().unwrap_or_else(PoisonError::into_inner);
        let is_of_files = |operation: &str| class(operation) != "other" || operation.starts_with("Relay");
        let of_files = kinds.iter().filter(|((_, operation, _), _)| is_of_files(operation));
        of_files.fold(Traffic::default(), |sum, (_, kind)| sum.combine(kind.traffic, u64::wrapping_add))
    }

    /// Counts a finished request. `key`: the access key that it came with, if that was accepted.
    pub(crate) fn count(
        &self,
        kind: RequestKind,
        key: Option<&str>,
        took: Duration,
        (bytes_in, bytes_out): (u64, u64),
    ) {
        let mut kinds = self.kinds.lock().unwrap_or_else(PoisonError::into_inner);
        let of_kind = kinds.entry(kind).or_insert_with(|| KindMetrics::find(kind));
        of_kind.requests.increment(1);
        of_kind.seconds.iter().for_each(|seconds| seconds.record(took.as_secs_f64()));
        of_kind.bytes_in.increment(bytes_in);
        of_kind.bytes_out.increment(bytes_out);
        let traffic = Traffic { requests: 1, errors: u64::from(kind.2 >= 500), bytes_in, bytes_out };
        of_kind.traffic = of_kind.traffic.combine(traffic, u64::wrapping_add);
        drop(kinds);

        let key = key.unwrap_or(NO_KEY);
        let count = |of_key: &KeyMetrics| {
            of_key.requests.increment(1);
            of_key.bytes.increment(bytes_in + bytes_out);
        };
        let mut keys = self.keys.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(of_key) = keys.get(key) {
            return count(of_key);
        }
        let key = if keys.len() < KEYS_MAX { key } else { OTHER_KEYS };
        count(keys.entry(key.to_owned()).or_insert_with(|| KeyMetrics::find(key)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_number_of_keys_has_a_bounded_number_of_counts() {
        let metrics = RequestMetrics::default();
        let count = |key: Option<&str>| metrics.count((Api::S3, "GetObject", 200), key, Duration::ZERO, (1, 2));
        for key in 0..3 * KEYS_MAX {
            count(Some(&format!("CK{key}")));
        }
        count(None);
        count(Some("CK1"));
        let keys = metrics.keys.lock().unwrap();
        assert_eq!(keys.len(), KEYS_MAX + 1);
        assert!(keys.contains_key("CK1") && keys.contains_key(OTHER_KEYS) && !keys.contains_key(NO_KEY));
    }
}
