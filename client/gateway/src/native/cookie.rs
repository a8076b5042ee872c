//! The cookies of a sign-in. Scripts cannot read them, and over TLS no other host can set them.

use crate::context::GatewayContext;
use cairn_common::listen::Peer;
use http::request::Parts;
use http::{HeaderValue, header};

/// Browsers take a cookie of such a name only from its very host, over TLS.
const SECURE_PREFIX: &str = "__Host-";

/// A cookie, by its name.
pub(super) struct Cookie(String);

impl Cookie {
    /// The one with the token of a sign-in. Clusters on two ports of one host must not sign each other out.
    pub(super) fn of_sign_in(context: &GatewayContext) -> Cookie {
        Cookie(format!("cairn-{}", hex::encode(&context.own_client().view().membership().cluster.0[..4])))
    }

    /// The one that a browser has while it is at an issuer.
    pub(super) fn of_code_flow(context: &GatewayContext) -> Cookie {
        Cookie(format!("{}-flow", Cookie::of_sign_in(context).0))
    }

    /// Its value in a request.
    pub(super) fn read<'a>(&self, parts: &'a Parts) -> Option<&'a str> {
        let value = |prefix: &str| {
            // Cookies of other applications on the host need not be ASCII.
            let lines = parts.headers.get_all(header::COOKIE).iter();
            let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
            let mut pairs = pairs.filter_map(|pair| std::str::from_utf8(pair).ok());
            pairs.find_map(|pair| pair.trim().strip_prefix(prefix)?.strip_prefix(self.0.as_str())?.strip_prefix('='))
        };
        // A neighbour in the domain can set one without the prefix.
        value(SECURE_PREFIX).or_else(|| value("").filter(|_| !is_tls(parts)))
    }

    /// The `Set-Cookie` for the answer to a request. `is_secure`: the browser uses TLS, even if the request does not show it.
    pub(super) fn set(&self, value: &str, lifetime_ms: u64, parts: &Parts, is_secure: bool) -> HeaderValue {
        let (prefix, secure) = if is_secure || is_tls(parts) { (SECURE_PREFIX, "; Secure") } else { ("", "") };
        let (name, seconds) = (&self.0, lifetime_ms / 1000);
        let line = format!("{prefix}{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
        HeaderValue::try_from(line).expect("values are hex or base64url")
    }
}

fn is_tls(parts: &Parts) -> bool {
    parts.extensions.get::<Peer>().is_some_and(|peer| peer.tls)
}
