//! Requests about identities, and their replies.

use super::IamFault::ValidationError;
use super::change::check_policy;
use super::{
    Account, Claims, Entity, EntityKind, EntityName, IamChange, IamId, KeyDetails, NewKey, SecretText, Standing,
    Target, check_name,
};
use crate::ids::{Stamp, TenantId};
use crate::limits::TEMPORARY_KEY_S;
use crate::policy::{ConditionKey, Finding, PolicyKind};
use crate::wire::command::Refusal;
use serde::{Deserialize, Serialize};

/// A request. Its `Option<TenantId>` is the account; `None`: the caller's. Only administrators of the cluster name another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum IamRequest {
    /// Reply: `Entity` with what was made or edited, as far as the request said it; else `Done`.
    Change(Option<TenantId>, IamChange),
    /// Reply: `Key`.
    CreateKey(Option<TenantId>, NewKey),
    /// Reply: `Entity`, with these aspects.
    Get(Option<TenantId>, Target, Vec<Aspect>),
    /// The entities of a kind whose path begins so, by name. Reply: `Entities`, with [`Aspect::Itself`].
    List(Option<TenantId>, EntityKind, String, Page),
    /// The members of a group, or what a policy is attached to. Reply: `Names`.
    Related(Option<TenantId>, Target, Page),
    /// Access keys by id, without temporary ones. Reply: `Keys`.
    Keys(Option<TenantId>, KeyFilter, Page),
    /// The account's name, or with `true` its counts too. Reply: `Accounts`.
    Account(Option<TenantId>, bool),
    /// For administrators of the cluster: all that have a name or identities. Reply: `Accounts`.
    Accounts,
    /// For the same: names a tenant that has no keys or buckets yet. Reply: `Accounts`.
    CreateAccount(String),
    /// Reply: `Caller`.
    Caller,
    /// The user of the caller's key, with [`Aspect::Attached`] and [`Aspect::Groups`]. It takes no right. Reply: `Entity`.
    OwnUser,
    /// A temporary key with the caller's rights on buckets. Reply: `Key`.
    Session(SessionTerms),
    /// A temporary key with those of a role. Reply: `Key`.
    Assume(Assume),
    /// Reply: `Explanation`.
    Explain(Option<TenantId>, Explain),
    /// What only gateways ask.
    Gateway(GatewayRequest),
}

/// A request of a gateway for itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum GatewayRequest {
    /// The access key of this id, if it works. Reply: `Credential`.
    Credential(String),
    /// Registered providers that are not disabled, with their secrets: those of an account, or of all.
    /// Reply: `Entities`.
    Providers(Option<TenantId>),
    /// A role for the holder of a token of this provider, which the gateway has verified. Reply: `Key`.
    AssumeWithToken {
        /// Which provider.
        provider: IamId,
        /// Of the token.
        claims: Claims,
        /// Which role.
        assume: Assume,
        /// What is known of the holder's connection.
        facts: Vec<(ConditionKey, String)>,
    },
    /// Reply: `Key`, or for [`SignInFor::Nothing`] `Done`.
    SignIn(SignIn),
    /// What a provider knows its users by. Reply: `Subjects`.
    Subjects(IamId, Page),
}

/// What a provider has said of a person, as a gateway has verified it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignIn {
    /// Which provider.
    pub provider: IamId,
    /// What that knows the person by for good.
    pub subject: String,
    /// The name of its user, if that is new. It is refused if another user has it.
    pub name: String,
    /// What the provider's rules look at. None: the person is gone.
    pub claims: Claims,
    /// What the person gets.
    pub purpose: SignInFor,
    /// The person's address, for the audit log.
    pub address: Option<String>,
}

/// See [`SignIn`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SignInFor {
    /// The id of the user's [`KeyKind::Console`](super::KeyKind::Console) key, without a secret: the gateway makes a delegation of it.
    Console,
    /// A temporary key.
    Key(SessionTerms),
    /// Nobody signs in: the user, if there is one, is brought up to date.
    Nothing,
}

/// What is asked of a temporary key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SessionTerms {
    /// Its life in seconds; `None`: an hour for a role, else twelve. It ends no later than the key that asks.
    pub seconds: Option<u32>,
    /// Whether a life that is too long means the longest that is possible, and not an error.
    pub may_be_shorter: bool,
    /// The text of a policy that must allow what it does.
    pub limit: Option<String>,
}

/// A role that is asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Assume {
    /// Its account; `None`: the caller's.
    pub tenant: Option<TenantId>,
    /// Its name.
    pub role: String,
    /// The name of the session, for the audit log.
    pub session: String,
    /// `sts:ExternalId`.
    pub external_id: Option<String>,
    /// Of its key.
    pub terms: SessionTerms,
}

/// A part of an entity. Each takes an action of its own to see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Aspect {
    /// Its description, tags, status, trust policy and settings.
    Itself,
    /// Its tags.
    Tags,
    /// The names of its inline policies, or the numbers of its versions.
    Documents,
    /// Those with their texts.
    Texts,
    /// Its managed policies.
    Attached,
    /// The groups of a user.
    Groups,
}

/// Which access keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyFilter {
    /// Those of the user of this name.
    User(String),
    /// Those of the caller's user; for a caller without one, those of the account that have none.
    Own,
    /// The one of this id.
    One(String),
    /// Those of the account.
    Account,
    /// For administrators of the cluster: those of all accounts.
    Cluster,
}

/// A part of a list. One may be short, or empty, and not be the last.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Page {
    /// What the reply before gave as the place to go on from.
    pub after: Option<String>,
    /// At most this many, up to 1,000.
    pub limit: u32,
}

/// A request to explain, without making it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Explain {
    /// Who would make it.
    pub who: Explained,
    /// As policies name it: `s3:GetObject`.
    pub action: String,
    /// An ARN, or `BUCKET[/KEY]`.
    pub resource: String,
    /// Condition keys and their values.
    pub context: Vec<(String, String)>,
}

/// See [`Explain`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Explained {
    /// The caller.
    Caller,
    /// A user, or a session of a role.
    Entity(Target),
    /// The holder of an access key.
    Key(String),
    /// The holder of a token with these claims, if its signature is right.
    Token(Claims),
}

/// Why a request would be allowed or refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    /// Which of the two.
    pub allowed: bool,
    /// A sentence without its full stop.
    pub reason: String,
    /// The statements that are about it, each with the policy that it is in.
    pub findings: Vec<(String, Finding)>,
}

/// An entity with the aspects that were asked for. The others look as if they had never been set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct View {
    /// Itself.
    pub entity: Entity,
    /// Its managed policies.
    pub attached: Vec<EntityName>,
    /// The groups of a user.
    pub groups: Vec<EntityName>,
    /// The provider that made a user, if that still exists.
    pub provider: Option<EntityName>,
    /// The members of a group, or the attachments of a policy, counted up to 1,000.
    pub related: u32,
    /// Why the keys of a user do not work; `None`: they do.
    pub stopped: Option<String>,
}

/// A new access key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedKey {
    /// Its id.
    pub access: String,
    /// Its secret, which is shown only this once.
    pub secret: SecretText,
    /// When it was made.
    pub created: Stamp,
    /// When it ends.
    pub expires: Option<Stamp>,
    /// Its user or role.
    pub entity: Option<EntityName>,
}

/// The reply to an [`IamRequest`]. The `Option<String>` of a list is [`Page::after`] for more; `None`: it is at its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the requests describe them")]
pub enum IamReply {
    Done,
    Entity(Box<View>),
    Entities(Vec<View>, Option<String>),
    Names(Vec<EntityName>, Option<String>),
    Keys(Vec<KeyDetails>, Option<String>),
    Subjects(Vec<String>, Option<String>),
    Accounts(Vec<(TenantId, Account)>),
    Key(Box<IssuedKey>),
    Explanation(Explanation),
    /// The caller's key, without the texts of its policies, and the folders that those name.
    Caller(Box<Standing>, Vec<(Option<String>, String)>),
    /// A key with its secret. Policies that are too long to send are left out: a gateway then asks the masters.
    Credential(Option<(Box<Standing>, SecretText)>),
}

impl IamRequest {
    /// Whether it changes something.
    pub fn is_change(&self) -> bool {
        match self {
            IamRequest::Change(..) | IamRequest::CreateKey(..) | IamRequest::CreateAccount(_) => true,
            IamRequest::Session(_) | IamRequest::Assume(_) => true,
            IamRequest::Gateway(GatewayRequest::AssumeWithToken { .. } | GatewayRequest::SignIn(_)) => true,
            IamRequest::Gateway(
                GatewayRequest::Credential(_) | GatewayRequest::Providers(_) | GatewayRequest::Subjects(..),
            ) => false,
            IamRequest::Get(..) | IamRequest::List(..) | IamRequest::Related(..) | IamRequest::Keys(..) => false,
            IamRequest::Account(..) | IamRequest::Accounts | IamRequest::Explain(..) => false,
            IamRequest::Caller | IamRequest::OwnUser => false,
        }
    }

    /// Whether it may be sent again when its reply was lost. A temporary key that nobody got expires.
    pub fn is_idempotent(&self) -> bool {
        !matches!(self, IamRequest::Change(..) | IamRequest::CreateKey(..) | IamRequest::CreateAccount(_))
    }
}

impl Aspect {
    /// All that an entity of a kind has.
    pub fn all_of(kind: EntityKind) -> Vec<Aspect> {
        match kind {
            EntityKind::User => vec![Aspect::Itself, Aspect::Texts, Aspect::Attached, Aspect::Groups],
            EntityKind::Group | EntityKind::Role => vec![Aspect::Itself, Aspect::Texts, Aspect::Attached],
            EntityKind::Policy => vec![Aspect::Itself, Aspect::Texts],
            EntityKind::Provider => vec![Aspect::Itself],
        }
    }
}

impl SessionTerms {
    /// The life in seconds that is asked for, where `usual` is the default and `most` is possible.
    pub fn life_s(&self, usual: u32, most: u32) -> u32 {
        let seconds = self.seconds.unwrap_or(usual);
        if self.may_be_shorter { seconds.min(most) } else { seconds }
    }

    /// The same for a key without a role.
    pub fn own_life_s(&self) -> u32 {
        self.life_s(*TEMPORARY_KEY_S.end(), *TEMPORARY_KEY_S.end())
    }

    /// Refuses a life or a policy that no key can have.
    pub fn check(&self) -> Result<(), Refusal> {
        if !TEMPORARY_KEY_S.contains(&self.own_life_s()) {
            let (least, most) = (TEMPORARY_KEY_S.start(), TEMPORARY_KEY_S.end());
            return Err(ValidationError.because(format!("a temporary key lasts {least} to {most} seconds")));
        }
        self.limit.iter().try_for_each(|text| check_policy(text, PolicyKind::Identity))
    }
}

impl Assume {
    /// As [`SessionTerms::check`].
    pub fn check(&self) -> Result<(), Refusal> {
        check_name(&self.session)
            .map_err(|reason| ValidationError.because(format!("the name of the session: {reason}")))?;
        self.terms.check()
    }
}
