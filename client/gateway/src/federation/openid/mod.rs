//! OpenID Connect: a workload exchanges a [`token`] for a role, and a person signs in by the [`code_flow`].
//!
//! A token only selects among the registered issuers. No address in it (`iss`, `jku`, `x5u`) is ever contacted, and no key in it (`jwk`) is used.

mod code_flow;
mod discovery;
mod flow_state;
mod issuer;
mod keys;
mod token;

pub(crate) use self::code_flow::Callback;
pub(super) use self::flow_state::SpentFlows;
pub(crate) use self::flow_state::{CodeFlow, Goal};
pub(super) use self::issuer::Issuers;

use self::token::Token;
use super::{Federation, FederationError, invalid, quoted};
use cairn_common::iam::{Assume, Claims, Entity, GatewayRequest, IamFault, IssuedKey, OpenId};
use cairn_common::policy::ConditionKey;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;

/// Why a token has no groups, and what to do.
const GROUP_OVERFLOW: &str = "the token has no groups, because its holder is in more than the issuer puts into one (200 at Entra ID); \
                              have the issuer send only the groups that are assigned to the application, or use its app roles";

impl Federation {
    /// A temporary key of a role for the holder of a token, and the token's claims. `facts`: of the holder's connection.
    pub(crate) async fn assume_with_token(
        &self,
        token: &str,
        assume: Assume,
        facts: Vec<(ConditionKey, String)>,
    ) -> Result<(IssuedKey, Claims), FederationError> {
        let token = Token::parse(token.trim())?;
        let tenant = assume.tenant.ok_or_else(|| invalid("the ARN of the role must name its account"))?;
        let providers = self.context.own_client().providers(Some(tenant)).await?;
        let (provider, open_id) = issuer_of(&token, &providers)?;
        let claims = self.issuers.of(provider)?.verify(&token, &open_id.audiences).await?;
        let request =
            GatewayRequest::AssumeWithToken { provider: provider.name.id, claims: claims.clone(), assume, facts };
        match self.vouch(request).await {
            Err(FederationError::Master(MasterError::Refused(Refusal::Iam(IamFault::AccessDenied, reason))))
                if has_group_overflow(&claims) =>
            {
                Err(denied(format!("{reason}; {GROUP_OVERFLOW}")))
            }
            key => Ok((key?, claims)),
        }
    }

    /// Fails unless an issuer publishes what a token or a sign-in needs of it.
    pub(super) async fn probe_issuer(&self, entity: &Entity) -> Result<(), FederationError> {
        let issuer = self.issuers.of(entity)?;
        let is_contacted = issuer.settings.keys.is_none() || issuer.settings.client_id.is_some();
        if is_contacted { issuer.refresh().await.map(drop) } else { Ok(()) }
    }
}

/// The provider that a token claims to be from. Of several with one issuer, the one with its audience.
fn issuer_of<'a>(token: &Token<'_>, providers: &'a [Entity]) -> Result<(&'a Entity, &'a OpenId), FederationError> {
    let issuers = providers.iter().filter_map(|entity| Some((entity, entity.provider()?.settings.open_id()?)));
    let named = issuers.filter(|(_, open_id)| is_same_issuer(&open_id.issuer, token.issuer()));
    named.min_by_key(|(_, open_id)| !token.is_for(&open_id.audiences)).ok_or_else(|| {
        invalid(format!(
            "the token's issuer {} is no provider of the role's account, or is disabled, or no administrator of the cluster has approved it",
            quoted(token.issuer())
        ))
    })
}

fn is_same_issuer(one: &str, other: &str) -> bool {
    one.trim_end_matches('/') == other.trim_end_matches('/')
}

/// Whether the issuer has put a marker in the place of the groups.
fn has_group_overflow(claims: &Claims) -> bool {
    !claims.contains_key("groups") && ["_claim_names.groups", "hasgroups"].iter().any(|name| claims.contains_key(*name))
}

fn denied(reason: impl Into<String>) -> FederationError {
    MasterError::from(IamFault::AccessDenied.because(reason)).into()
}

/// A token, and after a line break a set of keys.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz_token(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let (token, key_set) = text.split_once('\n').unwrap_or((&*text, ""));
    let keys = keys::KeySet::parse(key_set.as_bytes());
    let Ok(token) = Token::parse(token) else { return };
    if let Ok(keys) = keys {
        let _ = keys.verify(&token);
    }
    if let Ok(claims) = token.claims("https://issuer.example", &["cairn".to_owned()], 1_800_000_000_000) {
        assert!(["iss", "aud", "exp", "sub"].iter().all(|name| claims.contains_key(*name)), "{claims:?}");
    }
}
