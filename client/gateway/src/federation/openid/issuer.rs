//! Registered issuers, with what each publishes: fetched when first needed, and cached.
//!
//! A token that the cached keys do not verify may be signed with a new one, so it causes a fetch, but no more than one in
//! [`ISSUER_PAUSE_MS`]. While an issuer is down, its last keys count for [`ISSUER_STALE_MS`].

use super::discovery::Discovery;
use super::keys::KeySet;
use super::token::Token;
use crate::federation::{FederationError, in_time, invalid, provider_failed, quoted, trust_of};
use crate::limits::{ISSUER_ANSWER_MAX_BYTES, ISSUER_FRESH_MS, ISSUER_PAUSE_MS, ISSUER_STALE_MS, ISSUERS_MAX};
use bytes::Bytes;
use cairn_common::iam::{Claims, Entity, IamId, OpenId};
use cairn_common::seam::{Clock, HttpTransport, Transport};
use futures::StreamExt as _;
use http::{HeaderValue, Request, StatusCode, Uri, header};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The issuers that were needed.
pub(in crate::federation) struct Issuers {
    clock: Arc<dyn Clock>,
    known: Mutex<BTreeMap<IamId, Arc<Issuer>>>,
}

/// An issuer under one version of its settings.
pub(super) struct Issuer {
    name: String,
    pub(super) settings: OpenId,
    ca: Option<String>,
    clock: Arc<dyn Clock>,
    transport: Box<dyn Transport>,
    /// They take the place of those that it publishes.
    pasted_keys: Option<Arc<KeySet>>,
    published: Mutex<Option<Arc<Published>>>,
    /// Held during a fetch. When the last one ended, and how.
    last_fetch: tokio::sync::Mutex<Option<(Duration, Fetched)>>,
}

type Fetched = Result<Arc<Published>, FederationError>;

/// What one fetch has brought.
pub(super) struct Published {
    pub(super) discovery: Discovery,
    keys: Arc<KeySet>,
    at: Duration,
}

impl Issuers {
    pub(in crate::federation) fn new(clock: Arc<dyn Clock>) -> Issuers {
        Issuers { clock, known: Mutex::default() }
    }

    /// The issuer of a provider. Nothing that was fetched under other settings is used.
    pub(super) fn of(&self, entity: &Entity) -> Result<Arc<Issuer>, FederationError> {
        let (id, name) = (entity.name.id, &entity.name.name);
        let both = entity.provider().and_then(|provider| Some((provider, provider.settings.open_id()?)));
        let (provider, settings) =
            both.ok_or_else(|| invalid(format!("the provider {name:?} takes a name and a password")))?;
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(issuer) = known.get(&id).filter(|it| it.settings == *settings && it.ca == provider.settings.ca) {
            return Ok(Arc::clone(issuer));
        }
        let failed = |reason: String| provider_failed(name, &reason);
        let pasted_keys = settings.keys.as_ref().map(|json| KeySet::parse(json.as_bytes())).transpose();
        let issuer = Arc::new(Issuer {
            name: name.clone(),
            settings: settings.clone(),
            ca: provider.settings.ca.clone(),
            clock: Arc::clone(&self.clock),
            transport: Box::new(HttpTransport::new(&trust_of(provider)).map_err(failed)?),
            pasted_keys: pasted_keys.map_err(failed)?.map(Arc::new),
            published: Mutex::default(),
            last_fetch: tokio::sync::Mutex::default(),
        });
        if known.len() >= ISSUERS_MAX {
            known.pop_first();
        }
        known.insert(id, Arc::clone(&issuer));
        Ok(issuer)
    }
}

impl Issuer {
    /// The claims of a token that it has signed for one of these audiences, and that is valid now.
    pub(super) async fn verify(&self, token: &Token<'_>, audiences: &[String]) -> Result<Claims, FederationError> {
        match &self.pasted_keys {
            Some(keys) => keys.verify(token)?,
            None if self.published().await?.keys.verify(token).is_ok() => {}
            None => self.refresh().await?.keys.verify(token)?,
        }
        token.claims(&self.settings.issuer, audiences, self.clock.wall_ms())
    }

    /// What it publishes. Of those who could do with the cached copy, only one at a time waits for a new one.
    pub(super) async fn published(&self) -> Result<Arc<Published>, FederationError> {
        let cached = self.published.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let Some(cached) = cached.filter(|cached| self.is_within(cached.at, ISSUER_STALE_MS)) else {
            return self.refresh().await;
        };
        if self.is_within(cached.at, ISSUER_FRESH_MS) || self.last_fetch.try_lock().is_err() {
            return Ok(cached);
        }
        Ok(self.refresh().await.unwrap_or(cached))
    }

    /// The result of a new fetch, or of one that has just ended.
    pub(super) async fn refresh(&self) -> Fetched {
        let mut last_fetch = self.last_fetch.lock().await;
        if let Some((_, result)) = last_fetch.as_ref().filter(|(at, _)| self.is_within(*at, ISSUER_PAUSE_MS)) {
            return result.clone();
        }
        // A client that hangs up drops this future, and must not get a fetch each time.
        let interrupted = format!("the keys of the provider {:?} are not fetched yet; try again", self.name);
        *last_fetch = Some((self.clock.monotonic(), Err(FederationError::Unreachable(interrupted))));
        let result = self.fetch().await.map(Arc::new).map_err(|reason| self.failed(&reason));
        if let Ok(published) = &result {
            *self.published.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::clone(published));
        }
        *last_fetch = Some((self.clock.monotonic(), result.clone()));
        result
    }

    async fn fetch(&self) -> Result<Published, String> {
        let discovery = Discovery::parse(&self.get(&Discovery::url(&self.settings), None).await?, &self.settings)?;
        let keys = match &self.pasted_keys {
            Some(keys) => Arc::clone(keys),
            None => Arc::new(KeySet::parse(&self.get(&discovery.jwks_uri, None).await?)?),
        };
        Ok(Published { discovery, keys, at: self.clock.monotonic() })
    }

    /// A document of the issuer's.
    pub(super) async fn get(&self, url: &str, bearer: Option<&str>) -> Result<Vec<u8>, String> {
        let mut request = Request::get(url);
        if let Some(token) = bearer {
            request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
        }
        match self.send(request, Bytes::new()).await? {
            (StatusCode::OK, body) => Ok(body),
            (status, _) => Err(format!("{} answers {status}", quoted(url))),
        }
    }

    /// Sends a request with an absolute URI. The answer is bounded in time and size, and redirects are not followed.
    pub(super) async fn send(
        &self,
        request: http::request::Builder,
        body: Bytes,
    ) -> Result<(StatusCode, Vec<u8>), String> {
        let mut request = request.body(body).map_err(|error| format!("no request can be made of it: {error}"))?;
        let url = std::mem::take(request.uri_mut()).into_parts();
        let (scheme, host) = url.scheme.zip(url.authority).ok_or("it names an address without a host")?;
        let address = format!("{scheme}://{host}");
        *request.uri_mut() = url.path_and_query.map(Uri::from).unwrap_or_default();
        request.headers_mut().insert(header::ACCEPT, HeaderValue::from_static("application/json, */*"));
        request.headers_mut().insert(header::USER_AGENT, HeaderValue::from_static("cairn"));
        let exchange = async {
            let answer = self.transport.http(&address, request).await.map_err(|error| error.to_string())?;
            let (status, mut pieces, mut body) = (answer.status(), answer.into_body(), Vec::new());
            while let Some(piece) = pieces.next().await {
                body.extend_from_slice(&piece.map_err(|error| error.to_string())?);
                if body.len() > ISSUER_ANSWER_MAX_BYTES {
                    return Err(format!("{address} answers with more than {ISSUER_ANSWER_MAX_BYTES} bytes"));
                }
            }
            Ok((status, body))
        };
        in_time(&*self.clock, exchange).await?
    }

    pub(super) fn failed(&self, reason: &str) -> FederationError {
        provider_failed(&self.name, reason)
    }

    fn is_within(&self, at: Duration, ms: u64) -> bool {
        self.clock.monotonic().saturating_sub(at) < Duration::from_millis(ms)
    }
}
