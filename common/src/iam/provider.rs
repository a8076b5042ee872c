//! Identity providers: issuers of OpenID Connect tokens and LDAP directories, and the rules that give their people groups.

use super::{SecretText, check_name};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// What a provider says of somebody: each claim with its values.
pub type Claims = BTreeMap<String, Vec<String>>;

/// A provider's settings together, in bytes of JSON.
const SETTINGS_MAX_BYTES: usize = 128 << 10;
/// How deep claims are looked for in a token.
const CLAIM_DEPTH_MAX: usize = 4;

/// A provider, as it is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Provider {
    /// Whether an administrator of the cluster has registered it. No other is ever contacted or believed.
    pub approved: bool,
    /// Where it is, and what its word is good for.
    pub settings: ProviderSettings,
    /// The secret of the OpenID client, or the password for searching the directory. Only gateways get to see it.
    pub secret: Option<SecretText>,
}

/// See [`Provider`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProviderSettings {
    /// How it is asked.
    pub protocol: Protocol,
    /// Certificates to trust for it, in PEM, in place of the system's.
    pub ca: Option<String>,
    /// Who may sign in, and into which groups. Whom no rule matches gets no user.
    pub rules: Vec<GroupRule>,
}

/// See [`ProviderSettings`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Protocol {
    /// OpenID Connect.
    OpenId(OpenId),
    /// LDAP, which Active Directory speaks too.
    Ldap(Ldap),
}

/// An issuer of tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpenId {
    /// The `iss` of its tokens. A slash at its end does not matter.
    pub issuer: String,
    /// The `aud` of tokens that can be exchanged for a role.
    pub audiences: Vec<String>,
    /// Kept for IAM's API, and never used: certificates are verified.
    pub thumbprints: Vec<String>,
    /// The URL of its discovery document, if gateways do not reach it below the issuer.
    pub discovery: Option<String>,
    /// Its signing keys as a JSON Web Key Set, in place of those that it publishes.
    pub keys: Option<String>,
    /// The client as which people sign in; `None`: nobody does.
    pub client_id: Option<String>,
    /// The address of the HTTP API as browsers know it, to which the issuer sends them back. It is never taken from a request.
    pub public_url: Option<String>,
    /// Scopes to ask for beside `openid`.
    pub scopes: Vec<String>,
    /// The claim that names a new user; `None`: `preferred_username`, or else `email`.
    pub name_claim: Option<String>,
}

/// A directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Ldap {
    /// `ldaps://HOST[:PORT]` or `ldap://HOST[:PORT]`.
    pub url: String,
    /// Whether an `ldap://` connection is upgraded to TLS. Only one to this machine may do without.
    pub start_tls: bool,
    /// As whom the directory is searched.
    pub bind_dn: String,
    /// Below which people are searched.
    pub user_base: String,
    /// Which entries there are people who may sign in; `None`: all.
    pub user_filter: Option<String>,
    /// The attribute that people type as their name: `uid`, `sAMAccountName`.
    pub name_attribute: String,
    /// Below which groups are searched.
    pub group_base: String,
}

/// Gives a group to those of whom a provider says something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GroupRule {
    /// The claim, with dots for one inside another. A directory has `groups`: the DNs of all groups of a person.
    pub claim: String,
    /// One of its values; `*`: any.
    pub value: String,
    /// The name of a group of the provider's account.
    pub group: String,
}

impl Default for Protocol {
    fn default() -> Protocol {
        Protocol::OpenId(OpenId::default())
    }
}

impl ProviderSettings {
    /// If it is an issuer.
    pub fn open_id(&self) -> Option<&OpenId> {
        if let Protocol::OpenId(open_id) = &self.protocol { Some(open_id) } else { None }
    }

    /// See [`issuer_name`].
    pub fn issuer_name(&self) -> Option<&str> {
        self.open_id().map(|open_id| issuer_name(&open_id.issuer))
    }

    /// Whether people can sign in through it.
    pub fn signs_in(&self) -> bool {
        self.open_id().is_none_or(|open_id| open_id.client_id.is_some())
    }

    /// The names of the groups that its rules give for these claims; none: no rule matches.
    pub fn groups_for(&self, claims: &Claims) -> Vec<&str> {
        let same = |value: &String| if self.open_id().is_some() { value.clone() } else { normal_dn(value) };
        let mut known: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        let matching = self.rules.iter().filter(|rule| {
            let values = known
                .entry(&rule.claim)
                .or_insert_with(|| claims.get(&rule.claim).into_iter().flatten().map(same).collect());
            if rule.value == "*" { !values.is_empty() } else { values.contains(&same(&rule.value)) }
        });
        matching.map(|rule| rule.group.as_str()).collect()
    }

    /// Refuses settings that cannot work. `approved`: the provider will be contacted, so its addresses must keep secrets.
    pub fn check(&self, approved: bool) -> Result<(), String> {
        if serde_json::to_vec(self).map_or(usize::MAX, |json| json.len()) > SETTINGS_MAX_BYTES {
            return Err(format!("the settings of a provider have at most {SETTINGS_MAX_BYTES} bytes"));
        }
        self.rules.iter().try_for_each(|rule| check_name(&rule.group))?;
        if self.ca.as_ref().is_some_and(|ca| !ca.contains("-----BEGIN CERTIFICATE-----")) {
            return Err("the CA is no certificate in PEM".to_owned());
        }
        match &self.protocol {
            Protocol::OpenId(open_id) => open_id.check(approved),
            Protocol::Ldap(ldap) => ldap.check(),
        }
    }
}

impl OpenId {
    fn check(&self, approved: bool) -> Result<(), String> {
        let is_fetched = approved && self.discovery.is_none() && (self.keys.is_none() || self.client_id.is_some());
        check_url("the issuer", &self.issuer, ("https", "http"), is_fetched)?;
        self.discovery
            .iter()
            .try_for_each(|url| check_url("the discovery address", url, ("https", "http"), approved))?;
        self.public_url.iter().try_for_each(|url| check_url("the public address", url, ("https", "http"), true))?;
        if self.client_id.is_some() && self.public_url.is_none() {
            return Err("a sign-in needs the public address of the HTTP API, to which browsers come back".to_owned());
        }
        let is_key_set = |text: &String| serde_json::from_str::<Value>(text).is_ok_and(|set| set["keys"].is_array());
        if !self.keys.iter().all(is_key_set) {
            return Err(r#"the signing keys are no JSON Web Key Set: {"keys": […]}"#.to_owned());
        }
        Ok(())
    }
}

impl Ldap {
    fn check(&self) -> Result<(), String> {
        check_url("the address of the directory", &self.url, ("ldaps", "ldap"), !self.start_tls)?;
        if self.start_tls && self.url.starts_with("ldaps:") {
            return Err("StartTLS is for ldap://; ldaps:// has TLS from the start".to_owned());
        }
        let is_attribute = self.name_attribute.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        let needed = [&self.bind_dn, &self.user_base, &self.group_base, &self.name_attribute];
        if !is_attribute || needed.iter().any(|text| text.is_empty()) {
            return Err(
                "a directory needs a bind DN, a user base, a group base and the name of an attribute such as uid"
                    .to_owned(),
            );
        }
        Ok(())
    }
}

/// `must_keep_secrets`: the plain scheme is only for this machine.
fn check_url(what: &str, url: &str, (secure, plain): (&str, &str), must_keep_secrets: bool) -> Result<(), String> {
    let uri = url.parse::<http::Uri>().ok().filter(|_| url.len() <= 255 && !url.contains(['@', '#']));
    let known = uri.as_ref().and_then(|uri| uri.scheme_str().zip(uri.host()));
    let Some((scheme, host)) = known.filter(|(scheme, _)| [secure, plain].contains(scheme)) else {
        return Err(format!("{what} is no URL: write {secure}://HOST"));
    };
    let is_here = host == "localhost"
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if must_keep_secrets && scheme == plain && !is_here {
        return Err(format!("{what} has no TLS, so others could read and forge what it says: use {secure}://"));
    }
    Ok(())
}

/// An issuer as ARNs and condition keys have it: without its scheme, and without a slash at its end.
pub fn issuer_name(issuer: &str) -> &str {
    issuer.split_once("://").map_or(issuer, |(_, rest)| rest).trim_end_matches('/')
}

/// Whether the key of a role keeps this claim, `ISSUER:CLAIM`, of the token that it was got with. Only trust policies see the others.
pub fn is_kept_claim(key: &str) -> bool {
    key.ends_with(":sub") || key.ends_with(":aud")
}

/// The claims of a token as texts. One inside another is named `OUTER.INNER`.
pub fn flatten_claims(payload: &Value) -> Claims {
    fn collect(name: &str, value: &Value, depth: usize, claims: &mut Claims) {
        match value {
            Value::Object(members) if depth < CLAIM_DEPTH_MAX => {
                let full = |inner: &str| if depth == 0 { inner.to_owned() } else { format!("{name}.{inner}") };
                members.iter().for_each(|(inner, value)| collect(&full(inner), value, depth + 1, claims));
            }
            Value::Array(values) => {
                values.iter().filter(|value| !value.is_array()).for_each(|value| collect(name, value, depth, claims));
            }
            Value::String(text) => claims.entry(name.to_owned()).or_default().push(text.clone()),
            Value::Bool(_) | Value::Number(_) => claims.entry(name.to_owned()).or_default().push(value.to_string()),
            Value::Object(_) | Value::Null => {}
        }
    }
    let mut claims = Claims::new();
    collect("", payload, 0, &mut claims);
    claims
}

/// One spelling for all of a distinguished name (RFC 4514): in small letters, without spaces around its parts, and with escapes resolved.
fn normal_dn(dn: &str) -> String {
    let (mut parts, mut part, mut rest) = (Vec::new(), Vec::new(), dn.as_bytes());
    let is_name = |parts: &Vec<Vec<u8>>| parts.len().is_multiple_of(2);
    while let [byte, after @ ..] = rest {
        rest = after;
        match (byte, after) {
            (b'\\', [escaped, ..]) => {
                let in_hex = after.get(..2).and_then(|digits| hex::decode(digits).ok());
                rest = &after[if in_hex.is_some() { 2 } else { 1 }..];
                part.extend(in_hex.unwrap_or_else(|| vec![*escaped]));
            }
            (b'=', _) if is_name(&parts) => parts.push(std::mem::take(&mut part)),
            (b',', _) if !is_name(&parts) => parts.push(std::mem::take(&mut part)),
            _ => part.push(*byte),
        }
    }
    parts.push(part);
    let texts: Vec<_> = parts.iter().map(|part| String::from_utf8_lossy(part).trim().to_lowercase()).collect();
    format!("{texts:?}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_distinguished_name_are_one() {
        let one = normal_dn(r"cn=Équipe\, R&D,ou=groups");
        for same in [r"CN = équipe\2C r&d , OU=Groups", r"cn=\C3\89quipe\2c R&D,ou=groups"] {
            assert_eq!(normal_dn(same), one, "{same}");
        }
        assert_ne!(normal_dn(r"cn=a\,ou=groups"), normal_dn("cn=a,ou=groups"));
        assert_ne!(normal_dn("cn=a\\"), normal_dn("cn=a"));
    }
    use serde_json::json;

    #[test]
    fn groups_are_found_in_a_text_a_list_and_a_nested_claim() {
        let rule = |claim: &str, value: &str, group: &str| GroupRule {
            claim: claim.into(),
            value: value.into(),
            group: group.into(),
        };
        let rules = vec![rule("groups", "g499", "a"), rule("realm_access.roles", "dev", "b"), rule("hd", "*", "c")];
        let settings = ProviderSettings { rules, ..ProviderSettings::default() };
        let groups = |payload| settings.groups_for(&flatten_claims(&payload)).join(" ");
        assert_eq!(groups(json!({ "groups": "g499" })), "a");
        assert_eq!(groups(json!({ "groups": (0..500).map(|n| format!("g{n}")).collect::<Vec<_>>() })), "a");
        assert_eq!(groups(json!({ "realm_access": { "roles": ["x", "dev"] }, "hd": "example.com" })), "b c");
        assert_eq!(groups(json!({ "groups": ["*", "G499"], "hd": null })), "");
    }
}
