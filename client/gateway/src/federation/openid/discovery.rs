//! An issuer's discovery document (OpenID Connect Discovery 1.0): where its keys and endpoints are.
//!
//! Issuers for workloads, such as Kubernetes and GitHub, leave out much that the specification requires, so only the keys are demanded.

use super::is_same_issuer;
use crate::federation::quoted;
use cairn_client::keeps_secrets;
use cairn_common::iam::OpenId;
use serde::Deserialize;

const WELL_KNOWN: &str = "/.well-known/openid-configuration";

/// With the addresses at which a gateway reaches the issuer. Only `authorization_endpoint` is for browsers.
#[derive(Debug, Deserialize)]
pub(super) struct Discovery {
    issuer: String,
    pub(super) jwks_uri: String,
    pub(super) authorization_endpoint: Option<String>,
    pub(super) token_endpoint: Option<String>,
    pub(super) userinfo_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    /// RFC 9207.
    #[serde(default)]
    pub(super) authorization_response_iss_parameter_supported: bool,
}

impl Discovery {
    /// Where the document is.
    pub(super) fn url(settings: &OpenId) -> String {
        settings.discovery.clone().unwrap_or_else(|| format!("{}{WELL_KNOWN}", settings.issuer.trim_end_matches('/')))
    }

    pub(super) fn parse(json: &[u8], settings: &OpenId) -> Result<Discovery, String> {
        let mut document: Discovery =
            serde_json::from_slice(json).map_err(|error| format!("its discovery document cannot be read: {error}"))?;
        if !is_same_issuer(&document.issuer, &settings.issuer) {
            let (named, registered) = (quoted(&document.issuer), &settings.issuer);
            return Err(format!("its discovery document is of the issuer {named}, not of {registered:?}"));
        }
        let Discovery { jwks_uri, token_endpoint, userinfo_endpoint, .. } = &mut document;
        for url in [Some(jwks_uri), token_endpoint.as_mut(), userinfo_endpoint.as_mut()].into_iter().flatten() {
            *url = for_gateways(url, settings)?;
        }
        if document.authorization_endpoint.as_deref().is_some_and(|url| !keeps_secrets(url)) {
            return Err("its authorization endpoint has no TLS".to_owned());
        }
        Ok(document)
    }

    /// Whether the client's secret goes into the body of a request, and not into its header.
    pub(super) fn wants_secret_in_body(&self) -> bool {
        let has = |method: &str| self.token_endpoint_auth_methods_supported.iter().flatten().any(|it| it == method);
        has("client_secret_post") && !has("client_secret_basic")
    }
}

/// What is below the issuer is reached the way its discovery document is. Only an issuer on this machine may name an address without TLS.
fn for_gateways(url: &str, settings: &OpenId) -> Result<String, String> {
    let document = Discovery::url(settings);
    let path = url.strip_prefix(settings.issuer.trim_end_matches('/')).filter(|path| path.starts_with('/'));
    let url = match document.strip_suffix(WELL_KNOWN).zip(path) {
        Some((base, path)) => format!("{base}{path}"),
        None => url.to_owned(),
    };
    if url.starts_with("https://") || (document.starts_with("http://") && keeps_secrets(&url)) {
        Ok(url)
    } else {
        Err(format!("its discovery document names {}, which has no TLS", quoted(&url)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gateways_take_the_internal_way_and_never_leave_tls() {
        let discovery = Some(format!("https://inner:8443/realm{WELL_KNOWN}"));
        let settings = OpenId { issuer: "https://id.example/".to_owned(), discovery, ..OpenId::default() };
        let reached = |url| for_gateways(url, &settings).ok();
        assert_eq!(reached("https://id.example/keys").unwrap(), "https://inner:8443/realm/keys");
        assert_eq!(reached("https://id.example.org/keys").unwrap(), "https://id.example.org/keys");
        assert_eq!([reached("http://id.example/keys"), reached("http://localhost/keys")], [None, None]);
    }
}
