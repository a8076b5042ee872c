//! Calls to a webhook: events of one file in order, of different files in parallel.

use bytes::Bytes;
use cairn_common::limits::{DELIVERIES_MAX, WEBHOOK_ANSWER_MS};
use cairn_common::seam::{Clock, Transport};
use futures::StreamExt as _;
use futures::stream;
use http::{HeaderValue, Method, Request, Uri, header};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Bytes of an answer that are read, so that its connection can be used again.
const ANSWER_MAX_BYTES: usize = 64 << 10;

/// A webhook, ready to be called.
pub(super) struct WebhookClient {
    transport: Arc<dyn Transport>,
    clock: Arc<dyn Clock>,
    /// Scheme and host.
    address: String,
    /// Path and query.
    path: Uri,
    authorization: Option<HeaderValue>,
}

/// An event to be sent: of which key, and what is said.
pub(super) type Message = (String, Bytes);

/// How many events arrived, from the first on, and why not all did.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SendOutcome {
    pub(super) arrived: usize,
    pub(super) problem: Option<String>,
}

impl WebhookClient {
    /// `None`: the address is none, which is checked when it is given.
    pub(super) fn new(
        transport: Arc<dyn Transport>,
        clock: Arc<dyn Clock>,
        url: &str,
        token: Option<&str>,
    ) -> Option<WebhookClient> {
        let url: Uri = url.parse().ok()?;
        let address = format!("{}://{}", url.scheme_str()?, url.authority()?);
        let path = url.path_and_query().map_or("/", |path| path.as_str()).parse().ok()?;
        let authorization = match token {
            None => None,
            Some(token) => {
                let mut value = HeaderValue::from_bytes(format!("Bearer {token}").as_bytes()).ok()?;
                value.set_sensitive(true);
                Some(value)
            }
        };
        Some(WebhookClient { transport, clock, address, path, authorization })
    }

    /// Sends events. Ends at the first failure: some later events may have arrived, and will again.
    pub(super) async fn send(self: &Arc<Self>, messages: Vec<Message>) -> SendOutcome {
        let count = messages.len();
        let mut by_key: BTreeMap<String, Vec<(usize, Bytes)>> = BTreeMap::new();
        for (number, (key, message)) in messages.into_iter().enumerate() {
            by_key.entry(key).or_default().push((number, message));
        }
        // In the order of their first events, so that what arrived has few gaps.
        let mut files: Vec<Vec<(usize, Bytes)>> = by_key.into_values().collect();
        files.sort_by_key(|events| events.first().map(|(number, _)| *number));
        let calls: Vec<_> = files.into_iter().map(|events| Arc::clone(self).send_in_order(events)).collect();
        let mut calls = stream::iter(calls).buffer_unordered(DELIVERIES_MAX);
        let (mut missing, mut problem) = (BTreeSet::from_iter(0..count), None);
        while problem.is_none()
            && let Some((arrived, failure)) = calls.next().await
        {
            missing.retain(|number| !arrived.contains(number));
            problem = failure;
        }
        SendOutcome { arrived: missing.first().copied().unwrap_or(count), problem }
    }

    /// Numbers of the events that arrived, and what became of the next one.
    async fn send_in_order(self: Arc<Self>, events: Vec<(usize, Bytes)>) -> (Vec<usize>, Option<String>) {
        let mut arrived = Vec::new();
        for (number, message) in events {
            if let Err(problem) = self.call(message).await {
                return (arrived, Some(problem));
            }
            arrived.push(number);
        }
        (arrived, None)
    }

    async fn call(&self, message: Bytes) -> Result<(), String> {
        tokio::select! {
            biased;
            answer = self.ask(message) => answer,
            () = self.clock.sleep(Duration::from_millis(WEBHOOK_ANSWER_MS)) => {
                Err(format!("no answer within {} s", WEBHOOK_ANSWER_MS / 1000))
            }
        }
    }

    async fn ask(&self, message: Bytes) -> Result<(), String> {
        let mut request = Request::new(message);
        (*request.method_mut(), *request.uri_mut()) = (Method::POST, self.path.clone());
        let headers = request.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.insert(header::USER_AGENT, HeaderValue::from_static("cairn"));
        headers.extend(self.authorization.clone().map(|value| (header::AUTHORIZATION, value)));
        let answer = self.transport.http(&self.address, request).await.map_err(|error| error.to_string())?;
        let status = answer.status();
        let (mut body, mut length) = (answer.into_body(), 0);
        while length < ANSWER_MAX_BYTES
            && let Some(Ok(piece)) = body.next().await
        {
            length += piece.len();
        }
        // A redirect is not followed: it could lead to a destination that was never configured.
        if status.is_success() { Ok(()) } else { Err(format!("it answers with status {status}")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use async_trait::async_trait;
    use cairn_common::seam::{BodyStream, BoxedIo, CallError, SystemClock};
    use std::sync::{Mutex, PoisonError};

    /// Takes requests but those whose body is `bad`, and keeps what it took.
    #[derive(Default)]
    struct Network(Mutex<Vec<(String, String)>>);

    #[async_trait]
    impl Transport for Network {
        async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
            Err(CallError::Unreachable { address: address.to_owned(), reason: "no frames here".to_owned() })
        }

        async fn http(&self, address: &str, request: Request<Bytes>) -> Result<http::Response<BodyStream>, CallError> {
            let body = String::from_utf8(request.body().to_vec()).unwrap();
            assert_eq!(request.headers()[header::AUTHORIZATION], "Bearer token");
            let status = if body == "bad" { 302 } else { 200 };
            if status == 200 {
                let mut taken = self.0.lock().unwrap_or_else(PoisonError::into_inner);
                taken.push((format!("{address}{}", request.uri()), body));
            }
            Ok(http::Response::builder().status(status).body(stream::empty().boxed()).unwrap())
        }
    }

    async fn send(messages: &[(&str, &'static str)]) -> (SendOutcome, Vec<String>) {
        let network = Arc::new(Network::default());
        let clock = Arc::new(SystemClock::new());
        let target =
            WebhookClient::new(Arc::clone(&network) as Arc<_>, clock, "http://a:1/b?c=d#tenants=2", Some("token"))
                .unwrap();
        let messages = messages.iter().map(|(key, text)| ((*key).to_owned(), Bytes::from(*text)));
        let sent = Arc::new(target).send(messages.collect()).await;
        let taken = network.0.lock().unwrap_or_else(PoisonError::into_inner).clone();
        assert!(taken.iter().all(|(url, _)| url == "http://a:1/b?c=d"), "{taken:?}");
        (sent, taken.into_iter().map(|(_, body)| body).collect())
    }

    #[tokio::test]
    async fn events_of_a_file_keep_their_order_and_none_is_sent_behind_one_that_failed() {
        let (sent, taken) = send(&[("a", "1"), ("b", "2"), ("a", "3"), ("a", "4")]).await;
        assert_eq!(sent, SendOutcome { arrived: 4, problem: None });
        let of_a: Vec<&str> = taken.iter().map(String::as_str).filter(|body| *body != "2").collect();
        assert_eq!(of_a, ["1", "3", "4"]);
        let (sent, taken) = send(&[("a", "1"), ("a", "bad"), ("b", "2"), ("a", "3")]).await;
        // A redirect is a failure: its destination was not configured.
        assert!(sent.arrived == 1 && sent.problem.unwrap().contains("302"));
        assert!(!taken.contains(&"3".to_owned()), "{taken:?}");
    }

    #[test]
    fn an_address_without_a_path_is_called_at_its_root() {
        let network = Arc::new(Network::default());
        let target = WebhookClient::new(network, Arc::new(SystemClock::new()), "https://a", None).unwrap();
        assert_eq!((target.address.as_str(), target.path.to_string().as_str()), ("https://a", "/"));
    }
}
