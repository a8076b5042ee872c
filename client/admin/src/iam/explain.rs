//! Why a request would be allowed or refused. The masters answer, with the code that judges real requests.

use super::ACCOUNT;
use super::accounts::iam_of;
use crate::operation::{Route, operations};
use crate::{AdminError, Operation};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cairn_client::Client;
use cairn_common::iam::{self, Claims, EntityKind, Explained, flatten_claims};
use cairn_common::policy::Finding;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

operations![Explain];

const UNVERIFIED: &str = "the token's signature was not checked";

/// Explain why a request would be allowed or refused, without making it.
///
/// It is the caller's request, unless one of user, role, key and token is given.
#[derive(Deserialize, JsonSchema)]
#[schemars(extend("example" = { "action": "s3:GetObject", "resource": "photos/2026/summit.jpg" }))]
pub struct Explain {
    /// Name or number of the account. Default: the caller's.
    pub account: Option<String>,
    /// The action, as policies name it.
    pub action: String,
    /// An ARN, or `BUCKET[/KEY]`.
    pub resource: String,
    /// Name of the user that makes the request.
    pub user: Option<String>,
    /// Name of the role in whose session it is made.
    pub role: Option<String>,
    /// Id of the access key that it is made with.
    pub key: Option<String>,
    /// An OpenID Connect token that it is made with. Its claims are read, and its signature is not checked.
    pub token: Option<String>,
    /// Condition keys of the request, each with its values.
    #[serde(default)]
    pub context: BTreeMap<String, Vec<String>>,
}

impl Operation for Explain {
    const ROUTE: Route = Route::post("explain").about_identities().query(ACCOUNT).body().without_dry_run();
    type Output = Explanation;

    async fn run(self, client: &Client) -> Result<Explanation, AdminError> {
        let Explain { account, action, resource, user, role, key, token, context } = self;
        let caveat = token.is_some().then_some(UNVERIFIED);
        let who = match (user, role, key, token) {
            (None, None, None, None) => Explained::Caller,
            (Some(user), None, None, None) => Explained::Entity(EntityKind::User.named(user)),
            (None, Some(role), None, None) => Explained::Entity(EntityKind::Role.named(role)),
            (None, None, Some(key), None) => Explained::Key(key),
            (None, None, None, Some(token)) => Explained::Token(unverified_claims(&token)?),
            _ => return Err(AdminError::invalid("a request is made by one user, role, key or token")),
        };
        let pairs = |(name, values): (String, Vec<String>)| values.into_iter().map(move |value| (name.clone(), value));
        let question = iam::Explain { who, action, resource, context: context.into_iter().flat_map(pairs).collect() };
        let answer = iam_of(client, account.as_deref()).await?.explain(question).await?;
        let statements = answer.findings.into_iter().map(StatementRecord::from).collect();
        Ok(Explanation { allowed: answer.allowed, reason: answer.reason, statements, caveat })
    }
}

/// The claims of a JSON Web Token. The error has nothing of the token.
fn unverified_claims(token: &str) -> Result<Claims, AdminError> {
    let payload = match token.trim().split('.').collect::<Vec<_>>()[..] {
        [_header, payload, _signature] => URL_SAFE_NO_PAD.decode(payload).ok(),
        _ => None,
    };
    let claims = payload.and_then(|json| serde_json::from_slice::<Value>(&json).ok()).filter(Value::is_object);
    let wrong = || AdminError::invalid("the token is no JSON Web Token: three parts in Base64, with dots between them");
    claims.as_ref().map(flatten_claims).ok_or_else(wrong)
}

/// Why a request would be allowed or refused.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Explanation {
    /// Which of the two.
    pub allowed: bool,
    /// What decides it.
    pub reason: String,
    /// The statements whose principal, action and resource are those of the request.
    pub statements: Vec<StatementRecord>,
    /// What was not looked at. `null`: nothing.
    pub caveat: Option<&'static str>,
}

/// A statement that is about a request.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Statement")]
pub struct StatementRecord {
    /// The policy that it is in.
    pub policy: String,
    /// Which of that policy's statements it is, from 1.
    pub number: usize,
    /// Its Sid. `null`: it has none.
    pub sid: Option<String>,
    /// Its effect.
    #[schemars(extend("enum" = ["Allow", "Deny"]))]
    pub effect: &'static str,
    /// Whether its conditions hold.
    pub applies: bool,
}

impl From<(String, Finding)> for StatementRecord {
    fn from((policy, Finding { statement, sid, denies, applies }): (String, Finding)) -> StatementRecord {
        StatementRecord { policy, number: statement, sid, effect: if denies { "Deny" } else { "Allow" }, applies }
    }
}
