//! What is remembered between the start of a sign-in and the browser's return.
//!
//! The browser keeps it, so any gateway can finish what another began, and a stranger's start costs no memory. State, nonce and PKCE verifier are
//! hashes of all of it: without the cookie they cannot be computed, and a cookie that was altered matches none of them.

use crate::limits::{CODE_FLOW_MS, SPENT_FLOWS_MAX};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cairn_common::iam::IamId;
use cairn_common::seam::Random;
use ring::digest::{SHA256, digest};
use ring::hmac;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// What a person signs in for.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Goal {
    /// The console, at this fragment.
    Console(String),
    /// A temporary key for `cairn login`.
    CommandLine,
}

/// A sign-in that has begun.
#[derive(Serialize, Deserialize)]
pub(crate) struct CodeFlow {
    pub(crate) goal: Goal,
    /// Whether browsers come back over TLS.
    pub(crate) is_secure: bool,
    pub(super) provider: IamId,
    pub(super) expires_ms: u64,
    secret: String,
}

impl CodeFlow {
    pub(super) fn new(provider: IamId, goal: Goal, is_secure: bool, now_ms: u64, random: &dyn Random) -> CodeFlow {
        let mut secret = [0; 32];
        random.fill(&mut secret);
        CodeFlow { goal, is_secure, provider, expires_ms: now_ms + CODE_FLOW_MS, secret: hex::encode(secret) }
    }

    /// As the value of a cookie. It is a secret.
    pub(crate) fn encode(&self) -> String {
        URL_SAFE_NO_PAD.encode(serde_json::to_vec(self).expect("it is made of texts and numbers"))
    }

    /// The flow in a cookie, if `state` is its state.
    pub(crate) fn decode(cookie: &str, state: &str) -> Option<CodeFlow> {
        let flow: CodeFlow = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(cookie).ok()?).ok()?;
        constant_time_eq::constant_time_eq(flow.state().as_bytes(), state.as_bytes()).then_some(flow)
    }

    pub(super) fn state(&self) -> String {
        self.derive("state")
    }

    pub(super) fn nonce(&self) -> String {
        self.derive("nonce")
    }

    pub(super) fn verifier(&self) -> String {
        self.derive("verifier")
    }

    /// Of the method S256 (RFC 7636).
    pub(super) fn challenge(&self) -> String {
        URL_SAFE_NO_PAD.encode(digest(&SHA256, self.verifier().as_bytes()))
    }

    fn derive(&self, purpose: &str) -> String {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.encode().as_bytes());
        URL_SAFE_NO_PAD.encode(hmac::sign(&key, purpose.as_bytes()))
    }
}

/// The flows that this gateway has finished, by expiry. A browser forgets its cookie then, and an issuer takes a code once; this refuses a copy of
/// the cookie even if the issuer does not.
#[derive(Default)]
pub(in crate::federation) struct SpentFlows(Mutex<BTreeSet<(u64, String)>>);

impl SpentFlows {
    /// Returns whether this is its first use.
    pub(super) fn spend(&self, flow: &CodeFlow) -> bool {
        let mut spent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = spent.insert((flow.expires_ms, flow.state()));
        if spent.len() > SPENT_FLOWS_MAX {
            spent.pop_first();
        }
        is_new
    }
}
