//! Access keys: looked up at the masters, cached for a second, and checked for what they allow.
//!
//! Every look-up is linearizable at the masters, so a removed key is refused everywhere once [`CREDENTIAL_AGE_MS`] have passed.
//! A miss is never cached: a key works as soon as it is created. The masters authorize every call again
//! themselves; checking here first keeps a gateway from receiving a body that will be refused.

use crate::limits::{CREDENTIAL_AGE_MS, CREDENTIALS_MAX};
use cairn_client::Client;
use cairn_common::iam::session_token;
use cairn_common::ids::Stamp;
use cairn_common::policy::{IdentityPolicies, Principal};
use cairn_common::seam::Clock;
use cairn_common::wire::master::{Caller, MasterError};
use cairn_import::signing::signing_key;
use ring::hmac;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

/// Bytes of the texts of policies that are kept read.
const POLICIES_MAX_BYTES: usize = 8 << 20;

/// Finds credentials.
pub(crate) struct Credentials {
    client: Client,
    clock: Arc<dyn Clock>,
    found: Mutex<BTreeMap<String, CachedCredential>>,
    policies: IdentityPolicies,
}

struct CachedCredential {
    credential: Arc<AccessKey>,
    at: Duration,
}

/// Who signs with an access key, and its secret.
pub(crate) struct AccessKey {
    pub(crate) principal: Principal,
    pub(crate) secret: String,
    expires: Option<Stamp>,
    /// The first day and region that it signed for, and the key for these: making one takes four times as long as a signature.
    signing: OnceLock<(String, String, hmac::Key)>,
}

impl AccessKey {
    /// The anonymous key: it allows nothing.
    pub(crate) fn none() -> AccessKey {
        AccessKey {
            principal: Principal::new(Caller::Anonymous),
            secret: String::new(),
            expires: None,
            signing: OnceLock::new(),
        }
    }

    /// Whether an AWS request has the session token that its key needs: that of a temporary key, and none with any other.
    pub(crate) fn check_token(&self, token: Option<&str>) -> Result<(), CredentialError> {
        let is_temporary = self.principal.identity.as_ref().is_some_and(|identity| identity.holder.issued.is_some());
        let is_right = match token.filter(|token| !token.is_empty()) {
            Some(token) => {
                is_temporary
                    && constant_time_eq::constant_time_eq(token.as_bytes(), session_token(&self.secret).as_bytes())
            }
            None => !is_temporary,
        };
        if is_right { Ok(()) } else { Err(CredentialError::WrongToken) }
    }

    /// The key of its signatures of Version 4 on a day, `YYYYMMDD`, for a region.
    pub(crate) fn signing_key(&self, day: &str, region: &str) -> hmac::Key {
        let make = || signing_key(&self.secret, day, region);
        let (kept_day, kept_region, key) = self.signing.get_or_init(|| (day.to_owned(), region.to_owned(), make()));
        if kept_day == day && kept_region == region { key.clone() } else { make() }
    }
}

/// Why there is no credential.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CredentialError {
    /// There is no such key, or it does not work any more.
    #[error("there is no such access key, or it has expired or is disabled")]
    Unknown,
    /// The session token is missing, or is not that of the key.
    #[error("a temporary key needs its session token, and any other key has none")]
    WrongToken,
    /// The secret is not that of the key.
    #[error("the secret is not that of the access key")]
    WrongSecret,
    /// The masters could not say.
    #[error(transparent)]
    Master(#[from] MasterError),
}

impl Credentials {
    pub(crate) fn new(client: Client, clock: Arc<dyn Clock>) -> Credentials {
        Credentials {
            client,
            clock,
            found: Mutex::new(BTreeMap::new()),
            policies: IdentityPolicies::new(POLICIES_MAX_BYTES),
        }
    }

    /// The key with its secret. An absent record is an error, never a credential that equals anything.
    pub(crate) async fn find(&self, access: &str) -> Result<Arc<AccessKey>, CredentialError> {
        let credential = match self.remembered(access) {
            Some(credential) => credential,
            None => {
                let at = self.clock.monotonic();
                let found = Box::pin(self.client.standing_of(access)).await;
                let found = found.map_err(|cairn_client::Error::Master(error)| error)?;
                let (standing, secret) = found.ok_or(CredentialError::Unknown)?;
                let (expires, principal) = (standing.key.expires, standing.principal(&self.policies));
                let credential = Arc::new(AccessKey { principal, secret, expires, signing: OnceLock::new() });
                self.remember(access, &credential, at);
                credential
            }
        };
        let expired = credential.expires.is_some_and(|expires| expires.ms() <= self.clock.wall_ms());
        if expired || credential.secret.is_empty() { Err(CredentialError::Unknown) } else { Ok(credential) }
    }

    /// The key, if `secret` is its secret. Compared in constant time.
    pub(crate) async fn check(&self, access: &str, secret: &str) -> Result<Arc<AccessKey>, CredentialError> {
        let credential = self.find(access).await?;
        // Hashes, so that not even the length of the secret shows in the time this takes.
        let (right, given) = (sha256_of(&credential.secret), sha256_of(secret));
        if constant_time_eq::constant_time_eq_32(&right, &given) {
            Ok(credential)
        } else {
            Err(CredentialError::WrongSecret)
        }
    }

    fn remembered(&self, access: &str) -> Option<Arc<AccessKey>> {
        let now = self.clock.monotonic();
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        found.get(access).filter(|found| is_fresh(found.at, now)).map(|found| Arc::clone(&found.credential))
    }

    fn remember(&self, access: &str, credential: &Arc<AccessKey>, at: Duration) {
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        if found.len() >= CREDENTIALS_MAX {
            found.retain(|_, found| is_fresh(found.at, at));
        }
        if found.len() < CREDENTIALS_MAX {
            found.insert(access.to_owned(), CachedCredential { credential: Arc::clone(credential), at });
        }
    }
}

fn is_fresh(at: Duration, now: Duration) -> bool {
    now.saturating_sub(at) < Duration::from_millis(CREDENTIAL_AGE_MS)
}

fn sha256_of(text: &str) -> [u8; 32] {
    let hash = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    let mut bytes = [0; 32];
    bytes.copy_from_slice(hash.as_ref());
    bytes
}
