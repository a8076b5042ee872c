//! The flags of identity providers. Secrets come only from files, since other users see a command line.

use super::flags::{Flags, given};
use crate::commands::bucket::{read_file, read_json};
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use cairn_admin::iam::Changes;
use cairn_admin::iam::provider::{GROUPS_CLAIM, GroupRule, Ldap, OpenId, Settings};
use clap::Args;
use std::path::PathBuf;

/// The settings of a provider.
#[derive(Args, Debug)]
pub(crate) struct ProviderFlags {
    /// Admit those whose CLAIM (groups, if omitted) has VALUE, and put them into GROUP; VALUE is * for any, and for LDAP the DN
    /// of a group; a colon in CLAIM is written \: (may be repeated; replaces all rules)
    #[arg(long, value_name = "[CLAIM:]VALUE=GROUP", value_parser = parse_rule)]
    rule: Vec<GroupRule>,
    /// Remove all rules, so that nobody signs in
    #[arg(long, conflicts_with = "rule")]
    no_rule: bool,
    /// File with the secret of the OpenID client, or the password for searching the directory; - is standard input
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// File with the certificates to trust for the provider, in PEM, in place of the system's
    #[arg(long, value_name = "FILE")]
    provider_ca: Option<PathBuf>,
    #[command(flatten)]
    openid: OpenIdFlags,
    #[command(flatten)]
    ldap: LdapFlags,
}

#[derive(Args, Debug, Default, PartialEq)]
#[command(next_help_heading = "OpenID Connect")]
struct OpenIdFlags {
    /// The issuer, as the iss of its tokens has it
    #[arg(long, value_name = "URL")]
    issuer: Option<String>,
    /// An aud of tokens that can be exchanged for a role (may be repeated; replaces all)
    #[arg(long, value_name = "AUD")]
    audience: Vec<String>,
    /// The client as which people sign in; without one, nobody does
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// Address of the HTTP API as browsers know it, to which the issuer sends them back
    #[arg(long, value_name = "URL")]
    public_url: Option<String>,
    /// A scope to ask for beside openid (may be repeated; replaces all)
    #[arg(long, value_name = "SCOPE")]
    scope: Vec<String>,
    /// The claim that names a new user; without one, preferred_username or else email
    #[arg(long, value_name = "CLAIM")]
    name_claim: Option<String>,
    /// Address of the discovery document, if gateways do not reach it below the issuer
    #[arg(long, value_name = "URL")]
    discovery: Option<String>,
    /// File with the issuer's signing keys as a JSON Web Key Set, in place of those that it publishes
    #[arg(long, value_name = "FILE")]
    keys_file: Option<PathBuf>,
}

#[derive(Args, Debug, Default, PartialEq)]
#[command(next_help_heading = "LDAP")]
struct LdapFlags {
    /// Address of the directory: ldaps://HOST[:PORT], or ldap://HOST[:PORT]
    #[arg(long, value_name = "URL")]
    ldap: Option<String>,
    /// Upgrade the connection to ldap:// to TLS; with set, --ldap without it turns that off
    #[arg(long)]
    start_tls: bool,
    /// As whom the directory is searched
    #[arg(long, value_name = "DN")]
    bind_dn: Option<String>,
    /// Below which people are searched
    #[arg(long, value_name = "DN")]
    user_base: Option<String>,
    /// Which entries there may sign in; without one, all
    #[arg(long, value_name = "FILTER")]
    user_filter: Option<String>,
    /// The attribute that people type as their name; a new provider has uid, and Active Directory needs sAMAccountName
    #[arg(long, value_name = "NAME")]
    name_attribute: Option<String>,
    /// Below which groups are searched
    #[arg(long, value_name = "DN")]
    group_base: Option<String>,
}

/// For `set`.
#[derive(Args, Debug)]
pub(crate) struct Approve {
    /// Register a provider that its account has made; only administrators of the cluster do
    #[arg(long)]
    approve: bool,
}

impl Flags for Approve {
    async fn fill(self, _session: &CommandContext, changes: &mut Changes) -> Result<(), Failure> {
        changes.approve = self.approve.then_some(true);
        Ok(())
    }
}

impl Flags for ProviderFlags {
    async fn fill(self, session: &CommandContext, changes: &mut Changes) -> Result<(), Failure> {
        let Settings { openid, ldap, ca, rules } = changes.settings.get_or_insert_default();
        if self.openid != OpenIdFlags::default() {
            self.openid.fill(session, openid.get_or_insert_default()).await?;
        }
        if self.ldap != LdapFlags::default() {
            self.ldap.fill(ldap.get_or_insert_with(|| Ldap { name_attribute: "uid".to_owned(), ..Ldap::default() }));
        }
        if openid.is_some() == ldap.is_some() {
            let reason =
                "a provider has either --issuer and the options of OpenID Connect, or --ldap and those of LDAP";
            return Err(Failure::new(Exit::Usage, reason));
        }
        replace(rules, if self.no_rule { Some(Vec::new()) } else { given(self.rule) });
        if let Some(path) = &self.provider_ca {
            replace_optional(ca, Some(read_file(session, path, "read the certificates").await?));
        }
        if let Some(path) = &self.secret_file {
            let secret = read_file(session, path, "read the secret").await?;
            changes.secret = Some(secret.trim_end_matches(['\r', '\n']).to_owned());
        }
        Ok(())
    }
}

impl OpenIdFlags {
    async fn fill(self, session: &CommandContext, issuer: &mut OpenId) -> Result<(), Failure> {
        replace(&mut issuer.issuer, self.issuer);
        replace(&mut issuer.audiences, given(self.audience));
        replace(&mut issuer.scopes, given(self.scope));
        replace_optional(&mut issuer.client_id, self.client_id);
        replace_optional(&mut issuer.public_url, self.public_url);
        replace_optional(&mut issuer.name_claim, self.name_claim);
        replace_optional(&mut issuer.discovery, self.discovery);
        if let Some(path) = &self.keys_file {
            replace_optional(&mut issuer.keys, Some(read_json(session, path, "read the signing keys").await?));
        }
        Ok(())
    }
}

impl LdapFlags {
    fn fill(self, directory: &mut Ldap) {
        directory.start_tls = self.start_tls || (directory.start_tls && self.ldap.is_none());
        replace(&mut directory.url, self.ldap);
        replace(&mut directory.bind_dn, self.bind_dn);
        replace(&mut directory.user_base, self.user_base);
        replace(&mut directory.name_attribute, self.name_attribute);
        replace(&mut directory.group_base, self.group_base);
        replace_optional(&mut directory.user_filter, self.user_filter);
    }
}

fn replace<T>(setting: &mut T, flag: Option<T>) {
    if let Some(value) = flag {
        *setting = value;
    }
}

/// An empty value removes the setting.
fn replace_optional(setting: &mut Option<String>, flag: Option<String>) {
    replace(setting, flag.map(|value| Some(value).filter(|value| !value.is_empty())));
}

/// Reads `[CLAIM:]VALUE=GROUP`. A value may have colons and equals signs; a DN is told from a claim by its own equals sign.
fn parse_rule(text: &str) -> Result<GroupRule, String> {
    let wrong =
        || "write [CLAIM:]VALUE=GROUP, such as developers=dev or cn=developers,dc=example,dc=com=dev".to_owned();
    let (condition, group) = text.rsplit_once('=').ok_or_else(wrong)?;
    let colon = condition.match_indices(':').map(|(at, _)| at).find(|at| !condition[..*at].ends_with('\\'));
    let (claim, value) = match colon.filter(|at| !condition[..*at].contains('=')) {
        Some(at) => (condition[..at].replace("\\:", ":"), &condition[at + 1..]),
        None => (GROUPS_CLAIM.to_owned(), condition),
    };
    let is_cut_dn = value.rsplit_once(',').is_some_and(|(start, end)| start.contains('=') && !end.contains('='));
    if claim.is_empty() || value.is_empty() || group.is_empty() || is_cut_dn {
        return Err(wrong());
    }
    Ok(GroupRule { claim, value: value.to_owned(), group: group.to_owned() })
}

/// Reverse of [`parse_rule`].
pub(super) fn rule_text(GroupRule { claim, value, group }: &GroupRule) -> String {
    format!("{}:{value}={group}", claim.replace(':', "\\:"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_may_have_a_dn_a_nested_claim_and_colons() {
        for (text, claim, value) in [
            ("developers=dev", "groups", "developers"),
            ("realm_access.roles:*=dev", "realm_access.roles", "*"),
            ("cn=a:b,dc=example,dc=com=dev", "groups", "cn=a:b,dc=example,dc=com"),
            ("groups:system:masters=dev", "groups", "system:masters"),
            (r"https\://example.com/teams:a=dev", "https://example.com/teams", "a"),
        ] {
            let rule = parse_rule(text).unwrap();
            assert_eq!((&*rule.claim, &*rule.value, &*rule.group), (claim, value, "dev"));
            assert_eq!(parse_rule(&rule_text(&rule)), Ok(rule));
        }
        for wrong in ["dev", "=dev", "a=", ":a=dev", "groups:=dev", "cn=a,dc=example,dc=com"] {
            assert!(parse_rule(wrong).is_err(), "{wrong}");
        }
    }
}
