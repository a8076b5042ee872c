//! Identity providers: issuers of [OpenID Connect](openid) tokens and [LDAP](ldap) directories.
//!
//! A gateway finds out what a provider says of somebody, and passes that on. What it is worth, the masters decide: they hold the trust policies
//! and the provider's rules. Providers are read from them for every request, so a change holds at once.

mod ldap;
mod openid;
mod probe;
mod throttle;

#[cfg(any(test, feature = "fuzzing"))]
pub(crate) use self::openid::fuzz_token;
pub(crate) use self::openid::{Callback, CodeFlow, Goal};

use self::openid::{Issuers, SpentFlows};
use self::probe::Probes;
use self::throttle::Throttle;
use crate::context::GatewayContext;
use crate::limits::{
    DIRECTORY_CONNECTIONS_MAX, GUESSES_BY_ADDRESS, GUESSES_BY_NAME, LOGIN_KEY_S, PROVIDER_PATIENCE_MS, QUOTED_MAX_CHARS,
};
use crate::shares::Shares;
use cairn_common::iam::{Claims, Entity, GatewayRequest, IamId, IssuedKey, Provider, SessionTerms, SignIn, SignInFor};
use cairn_common::seam::{Clock, TlsTrust};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use std::sync::Arc;
use std::time::Duration;

/// What a gateway keeps of providers.
pub(crate) struct Federation {
    context: Arc<GatewayContext>,
    issuers: Issuers,
    probes: Probes,
    spent_flows: SpentFlows,
    guesses_by_name: Throttle,
    guesses_by_address: Throttle,
    /// One permit for each password that is being checked.
    directory_connections: Arc<Shares>,
}

/// Why somebody gets no key. No text has a token, a password or a secret in it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FederationError {
    /// The token or the request is wrong.
    #[error("{0}")]
    Invalid(String),
    /// The token was right once.
    #[error("{0}")]
    Expired(String),
    /// The provider gave no usable answer.
    #[error("{0}")]
    Unreachable(String),
    /// One answer for both, so as not to reveal who exists.
    #[error("the name or the password is wrong")]
    WrongPassword,
    /// The directory was not asked.
    #[error("there were too many attempts to sign in; wait a minute")]
    Throttled,
    /// The masters refuse, or cannot say.
    #[error(transparent)]
    Master(#[from] MasterError),
}

impl From<cairn_client::Error> for FederationError {
    fn from(cairn_client::Error::Master(error): cairn_client::Error) -> FederationError {
        error.into()
    }
}

impl Federation {
    pub(crate) fn new(context: Arc<GatewayContext>) -> Federation {
        Federation {
            issuers: Issuers::new(Arc::clone(&context.clock)),
            probes: Probes::default(),
            spent_flows: SpentFlows::default(),
            guesses_by_name: Throttle::new(GUESSES_BY_NAME, &*context.random),
            guesses_by_address: Throttle::new(GUESSES_BY_ADDRESS, &*context.random),
            directory_connections: Shares::new(DIRECTORY_CONNECTIONS_MAX),
            context,
        }
    }

    /// The providers that people sign in through, of all accounts.
    pub(crate) async fn providers(&self) -> Result<Vec<Entity>, FederationError> {
        let mut all = self.registered().await?;
        all.retain(|entity| entity.provider().is_some_and(|provider| provider.settings.signs_in()));
        Ok(all)
    }

    /// Those, and the issuers of workloads.
    async fn registered(&self) -> Result<Vec<Entity>, FederationError> {
        match self.context.own_client().providers(None).await {
            // Masters of an earlier release have none.
            Err(cairn_client::Error::Master(MasterError::Refused(Refusal::Unsupported(_)))) => Ok(Vec::new()),
            providers => Ok(providers?),
        }
    }

    /// The one of them that has this id, as IAM writes it.
    pub(crate) async fn provider(&self, public_id: &str) -> Result<Entity, FederationError> {
        let found = self.providers().await?.into_iter().find(|provider| provider.name.public_id() == public_id);
        found.ok_or_else(|| invalid(format!("nobody signs in through a provider with the id {}", quoted(public_id))))
    }

    /// Passes on what a provider has said, for a key.
    async fn vouch(&self, request: GatewayRequest) -> Result<IssuedKey, FederationError> {
        Ok(self.context.own_client().vouch(request).await?.ok_or_else(MasterError::wrong_reply)?)
    }

    /// Brings the user of a subject up to date, if there is one. Without claims its keys stop.
    async fn update_user(&self, provider: IamId, subject: String, claims: Claims) -> Result<(), FederationError> {
        let update =
            SignIn { provider, subject, name: String::new(), claims, purpose: SignInFor::Nothing, address: None };
        self.context.own_client().vouch(GatewayRequest::SignIn(update)).await?;
        Ok(())
    }
}

/// What `cairn login` signs in for.
pub(crate) fn for_login() -> SignInFor {
    SignInFor::Key(SessionTerms { seconds: Some(LOGIN_KEY_S), ..SessionTerms::default() })
}

fn invalid(reason: impl Into<String>) -> FederationError {
    FederationError::Invalid(reason.into())
}

/// The error for a provider that fails, logged: who signs in cannot repair it.
fn provider_failed(name: &str, reason: &str) -> FederationError {
    tracing::warn!(provider = name, reason, "an identity provider cannot be asked");
    FederationError::Unreachable(format!("the provider {name:?} cannot be asked: {reason}"))
}

/// Untrusted text, fit for a message.
fn quoted(text: &str) -> String {
    format!("{:?}", text.chars().take(QUOTED_MAX_CHARS).collect::<String>())
}

fn trust_of(provider: &Provider) -> TlsTrust {
    provider.settings.ca.clone().map_or(TlsTrust::System, |pem| TlsTrust::Pem(pem.into_bytes()))
}

/// What a provider answers, unless it takes too long.
async fn in_time<T>(clock: &dyn Clock, answer: impl Future<Output = T>) -> Result<T, String> {
    tokio::select! {
        biased;
        answer = answer => Ok(answer),
        () = clock.sleep(Duration::from_millis(PROVIDER_PATIENCE_MS)) => {
            Err(format!("no answer within {} seconds", PROVIDER_PATIENCE_MS / 1000))
        }
    }
}
