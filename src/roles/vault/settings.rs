//! Where Vault is, and how a gateway proves itself there.

use crate::roles::args::RoleArgs;
use anyhow::{Context as _, ensure};
use cairn_client::keeps_secrets;
use cairn_common::seam::TlsTrust;
use cairn_common::text::expand_home;
use http::{HeaderValue, Uri};
use std::path::PathBuf;
use std::time::Duration;

/// Seconds after which keys are unwrapped again, unless another number is set.
const REFRESH_S: u64 = 300;

/// The settings `--vault-*`.
#[derive(Clone, Debug)]
pub(in crate::roles) struct VaultSettings {
    /// Base URL.
    pub(super) address: String,
    /// Below it, the path that decrypts.
    pub(super) path: String,
    pub(super) namespace: Option<HeaderValue>,
    pub(super) token_file: PathBuf,
    pub(super) trust: TlsTrust,
    pub(super) refresh: Duration,
}

impl VaultSettings {
    /// Checks what was given; `None`: no address was.
    pub(in crate::roles) fn new(args: &RoleArgs) -> anyhow::Result<Option<VaultSettings>> {
        let Some(address) = &args.vault_address else { return Ok(None) };
        // It is not repeated: it may have a password in it.
        ensure!(is_base_url(address), "--vault-address must be a URL such as https://vault.example.com:8200");
        ensure!(
            keeps_secrets(address),
            "--vault-address {address}: keys and the token would cross the network unencrypted; use https, or a loopback address"
        );
        let mount = args.vault_mount.as_deref().unwrap_or("transit").trim_matches('/');
        let key = args.vault_key.as_deref().unwrap_or("cairn");
        ensure!(mount.split('/').all(is_name), "--vault-mount {mount}: write a path such as transit or teams/transit");
        ensure!(is_name(key), "--vault-key {key}: a name has letters, digits, and - _ . between them");
        let namespace =
            args.vault_namespace.as_deref().map(|name| HeaderValue::from_bytes(name.as_bytes())).transpose();
        let token_file = args.vault_token_file.clone().context("--vault-address needs --vault-token-file")?;
        Ok(Some(VaultSettings {
            address: address.trim_end_matches('/').to_owned(),
            path: format!("/v1/{mount}/decrypt/{key}"),
            namespace: namespace.context("--vault-namespace")?,
            token_file: expand_home(token_file),
            trust: args.vault_ca_file.clone().map(expand_home).map_or(TlsTrust::System, TlsTrust::File),
            refresh: Duration::from_secs(args.vault_refresh.unwrap_or(REFRESH_S)),
        }))
    }
}

fn is_base_url(text: &str) -> bool {
    let is_http = text.parse::<Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    is_http && !text.contains(['@', '?', '#'])
}

/// Whether a text is one segment of a path, as it stands.
fn is_name(text: &str) -> bool {
    let is_of_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    !text.trim_matches('.').is_empty() && text.bytes().all(is_of_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(address: &str, mount: &str) -> anyhow::Result<Option<VaultSettings>> {
        VaultSettings::new(&RoleArgs {
            vault_address: Some(address.to_owned()),
            vault_mount: Some(mount.to_owned()),
            vault_token_file: Some("/token".into()),
            ..RoleArgs::default()
        })
    }

    #[test]
    fn a_token_goes_only_over_tls_or_loopback() {
        for address in ["https://vault.invalid:8200/", "http://127.0.0.1:8200", "http://[::1]:8200"] {
            assert_eq!(settings(address, "/a/b/").unwrap().unwrap().path, "/v1/a/b/decrypt/cairn");
        }
        for address in ["http://vault.invalid", "localhost:8200", "https://me:hidden@vault.invalid", ""] {
            let error = settings(address, "transit").unwrap_err().to_string();
            assert!(error.contains("--vault-address") && !error.contains("hidden"), "{error}");
        }
        for mount in ["", "a/../b", "a?b", "a b"] {
            assert!(settings("https://vault.invalid", mount).is_err(), "{mount}");
        }
    }
}
