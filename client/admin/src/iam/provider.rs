//! The settings of identity providers as JSON. They are apart from the stored types, whose fields are all required and whose
//! names are no interface.

use super::{ACCOUNT, Changes, EntityRecord, Named};
use crate::operation::{Route, operations};
use crate::{AdminError, Operation};
use cairn_client::Client;
use cairn_common::iam::{self, EntityKind, Protocol, ProviderSettings};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![PutProvider];

/// The claim that a rule looks at unless it names another. A directory has no other.
pub const GROUPS_CLAIM: &str = "groups";

/// Create an identity provider or replace its settings, and approve it.
///
/// It needs admin rights on the cluster.
#[derive(Deserialize, JsonSchema)]
#[schemars(extend("example" = { "settings": { "openid": { "issuer": "https://issuer.example", "audiences": ["cairn"] } } }))]
pub struct PutProvider {
    /// Name or number of the account. Default: the caller's.
    pub account: Option<String>,
    /// Name of the provider.
    pub name: String,
    /// All its settings.
    pub settings: Settings,
    /// The secret of the OpenID client, or the password for searching the directory. It is never returned. Empty: it has none.
    /// If omitted, it stays.
    pub secret: Option<String>,
    /// A description for people. If omitted, it stays.
    pub description: Option<String>,
}

impl Operation for PutProvider {
    const ROUTE: Route = Route::put("providers/{name}").about_identities().query(ACCOUNT).body();
    type Output = EntityRecord;

    async fn run(self, client: &Client) -> Result<EntityRecord, AdminError> {
        let PutProvider { account, name, settings, secret, description } = self;
        let changes =
            Changes { settings: Some(settings), secret, description, approve: Some(true), ..Changes::default() };
        Named { account, target: EntityKind::Provider.named(name) }.put(client, changes).await
    }
}

/// The settings of an identity provider. It has either openid or ldap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "ProviderSettings")]
pub struct Settings {
    /// If it is an issuer of OpenID Connect tokens.
    pub openid: Option<OpenId>,
    /// If it is an LDAP directory.
    pub ldap: Option<Ldap>,
    /// Certificates to trust for it, in PEM, in place of the system's.
    pub ca: Option<String>,
    /// Who may sign in, and into which groups. Whom no rule matches gets no user.
    pub rules: Vec<GroupRule>,
}

/// Declares the JSON form of the stored struct of the same name and fields, and the conversions between the two.
macro_rules! mirror {
    ($(#[$meta:meta])* $name:ident { $($(#[$field_meta:meta])* $field:ident: $type:ty,)* }) => {
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(deny_unknown_fields)]
        $(#[$meta])*
        pub struct $name {
            $($(#[$field_meta])* pub $field: $type,)*
        }

        impl From<iam::$name> for $name {
            fn from(stored: iam::$name) -> $name {
                $name { $($field: stored.$field,)* }
            }
        }

        impl From<$name> for iam::$name {
            fn from(given: $name) -> iam::$name {
                iam::$name { $($field: given.$field,)* }
            }
        }
    };
}

mirror! {
    /// An issuer of OpenID Connect tokens.
    OpenId {
        /// The iss of its tokens.
        issuer: String,
        /// The aud of tokens that can be exchanged for a role.
        #[serde(default)]
        audiences: Vec<String>,
        /// Kept for IAM's API, and never used: certificates are verified.
        #[serde(default)]
        thumbprints: Vec<String>,
        /// The URL of its discovery document, if gateways do not reach it below the issuer.
        discovery: Option<String>,
        /// The text of a JSON Web Key Set with its signing keys, in place of those that it publishes.
        keys: Option<String>,
        /// The client as which people sign in. `null`: nobody does.
        client_id: Option<String>,
        /// The address of the HTTP API as browsers know it, to which the issuer sends them back.
        public_url: Option<String>,
        /// Scopes to ask for beside openid.
        #[serde(default)]
        scopes: Vec<String>,
        /// The claim that names a new user. `null`: preferred_username, or else email.
        name_claim: Option<String>,
    }
}

mirror! {
    /// An LDAP directory, or Active Directory.
    Ldap {
        /// `ldaps://HOST[:PORT]` or `ldap://HOST[:PORT]`.
        url: String,
        /// Whether an `ldap://` connection is upgraded to TLS. Only one to the gateway's own machine may do without.
        #[serde(default)]
        start_tls: bool,
        /// As whom the directory is searched.
        bind_dn: String,
        /// Below which people are searched.
        user_base: String,
        /// Which entries there may sign in. `null`: all.
        user_filter: Option<String>,
        /// The attribute that people type as their name, such as uid or sAMAccountName.
        name_attribute: String,
        /// Below which groups are searched.
        group_base: String,
    }
}

mirror! {
    /// Gives a group to those of whom a provider says something.
    GroupRule {
        /// The claim, with dots for one inside another. A directory has only groups: the DNs of a person's groups.
        claim: String,
        /// One of its values. `*`: any.
        value: String,
        /// The name of a group of the provider's account.
        group: String,
    }
}

impl From<ProviderSettings> for Settings {
    fn from(ProviderSettings { protocol, ca, rules }: ProviderSettings) -> Settings {
        let (openid, ldap) = match protocol {
            Protocol::OpenId(issuer) => (Some(issuer.into()), None),
            Protocol::Ldap(directory) => (None, Some(directory.into())),
        };
        Settings { openid, ldap, ca, rules: rules.into_iter().map(Into::into).collect() }
    }
}

impl TryFrom<Settings> for ProviderSettings {
    type Error = AdminError;

    fn try_from(Settings { openid, ldap, ca, rules }: Settings) -> Result<ProviderSettings, AdminError> {
        let protocol = match (openid, ldap) {
            (Some(issuer), None) => Protocol::OpenId(issuer.into()),
            (None, Some(directory)) => Protocol::Ldap(directory.into()),
            _ => return Err(AdminError::invalid("a provider is either an OpenID issuer or an LDAP directory")),
        };
        Ok(ProviderSettings { protocol, ca, rules: rules.into_iter().map(Into::into).collect() })
    }
}
