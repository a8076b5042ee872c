//! The sign-in of a person: the authorization code flow (OpenID Connect Core, section 3.1), with PKCE and a nonce.

use super::flow_state::{CodeFlow, Goal};
use super::issuer::Issuer;
use super::token::{Token, without_unverified_email};
use super::{GROUP_OVERFLOW, denied, has_group_overflow, is_same_issuer};
use crate::federation::{Federation, FederationError, for_login, invalid, quoted};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::iam::{
    Claims, Entity, GatewayRequest, IssuedKey, OpenId, Provider, SecretText, SignIn, SignInFor, flatten_claims,
};
use cairn_common::listen::Peer;
use http::{Request, StatusCode, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

/// What is escaped in a form.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// What an issuer sends a browser back with.
pub(crate) struct Callback<'a> {
    pub(crate) code: &'a str,
    /// RFC 9207.
    pub(crate) issuer: Option<&'a str>,
}

impl Callback<'_> {
    /// Where it arrives, below a provider's public address.
    pub(crate) const PATH: &'static str = "/v1/sign-in/callback";
}

impl Federation {
    /// A new flow, and the address at the issuer to which the browser goes.
    pub(crate) async fn begin_code_flow(
        &self,
        provider: &Entity,
        goal: Goal,
    ) -> Result<(CodeFlow, String), FederationError> {
        let issuer = self.issuers.of(provider)?;
        let (settings, published) = (&issuer.settings, issuer.published().await?);
        let endpoint = published.discovery.authorization_endpoint.as_deref();
        let endpoint =
            endpoint.ok_or_else(|| issuer.failed("it has no authorization endpoint, so nobody can sign in"))?;
        let (redirect_uri, now_ms) = (redirect_uri(settings), self.context.clock.wall_ms());
        let is_secure = redirect_uri.starts_with("https:");
        let flow = CodeFlow::new(provider.name.id, goal, is_secure, now_ms, &*self.context.random);
        let more_scopes = settings.scopes.iter().map(String::as_str).filter(|scope| *scope != "openid");
        let scopes: Vec<&str> = ["openid"].into_iter().chain(more_scopes).collect();
        let query = form(&[
            ("response_type", "code"),
            ("client_id", client_id(settings)),
            ("redirect_uri", &redirect_uri),
            ("scope", &scopes.join(" ")),
            ("state", &flow.state()),
            ("nonce", &flow.nonce()),
            ("code_challenge", &flow.challenge()),
            ("code_challenge_method", "S256"),
        ]);
        Ok((flow, format!("{endpoint}{}{query}", if endpoint.contains('?') { '&' } else { '?' })))
    }

    /// Exchanges the code, and signs in the person whom its token names.
    pub(crate) async fn finish_code_flow(
        &self,
        flow: &CodeFlow,
        callback: Callback<'_>,
        peer: Option<Peer>,
    ) -> Result<IssuedKey, FederationError> {
        if self.context.clock.wall_ms() >= flow.expires_ms {
            return Err(FederationError::Expired("the sign-in took too long; begin again".to_owned()));
        }
        let gone = || invalid("the provider has been removed or disabled");
        let entity = self.providers().await?.into_iter().find(|it| it.name.id == flow.provider).ok_or_else(gone)?;
        let (provider, issuer) = (entity.provider().ok_or_else(gone)?, self.issuers.of(&entity)?);
        let tokens = exchange(&issuer, provider, flow, callback).await?;
        let mut claims = identify(&issuer, &tokens, flow).await?;
        if !self.spent_flows.spend(flow) {
            return Err(invalid("this sign-in was finished already; begin again"));
        }
        let subject = first(&claims, "sub").unwrap_or_default().to_owned();
        let rules = &provider.settings.rules;
        // Some of the missing groups may deny, so the other rules do not count either.
        if has_group_overflow(&claims) && rules.iter().any(|rule| rule.claim == "groups") {
            self.update_user(flow.provider, subject, Claims::new()).await?;
            return Err(denied(GROUP_OVERFLOW));
        }
        if name_in(&claims, &issuer.settings).is_err() || rules.iter().any(|rule| !claims.contains_key(&rule.claim)) {
            let more = user_info(&issuer, &tokens, &subject).await?;
            claims = without_unverified_email(more.into_iter().chain(claims).collect());
        }
        let purpose = match flow.goal {
            Goal::Console(_) => SignInFor::Console,
            Goal::CommandLine => for_login(),
        };
        let (name, address) = (name_in(&claims, &issuer.settings)?, peer.map(|peer| peer.address.to_string()));
        let sign_in = SignIn { provider: flow.provider, subject, name, claims, purpose, address };
        self.vouch(GatewayRequest::SignIn(sign_in)).await
    }
}

/// What the token endpoint gives for a code.
async fn exchange(
    issuer: &Issuer,
    provider: &Provider,
    flow: &CodeFlow,
    callback: Callback<'_>,
) -> Result<Value, FederationError> {
    let (settings, published) = (&issuer.settings, issuer.published().await?);
    let discovery = &published.discovery;
    let may_be_unnamed = !discovery.authorization_response_iss_parameter_supported;
    // All issuers send browsers to one address, and the code of one must not go to another.
    if !callback.issuer.map_or(may_be_unnamed, |named| is_same_issuer(named, &settings.issuer)) {
        return Err(invalid("the browser came back from another issuer than it was sent to"));
    }
    let endpoint = discovery.token_endpoint.as_deref().ok_or_else(|| issuer.failed("it has no token endpoint"))?;
    let mut request = Request::post(endpoint).header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
    let (redirect_uri, verifier, client) = (redirect_uri(settings), flow.verifier(), client_id(settings));
    let mut fields = vec![
        ("grant_type", "authorization_code"),
        ("code", callback.code),
        ("redirect_uri", redirect_uri.as_str()),
        ("code_verifier", verifier.as_str()),
    ];
    match provider.secret.as_ref().map(SecretText::plain) {
        None => fields.push(("client_id", client)),
        Some(secret) if discovery.wants_secret_in_body() => {
            fields.extend([("client_id", client), ("client_secret", secret)]);
        }
        Some(secret) => {
            let pair = format!("{}:{}", utf8_percent_encode(client, RESERVED), utf8_percent_encode(secret, RESERVED));
            request = request.header(header::AUTHORIZATION, format!("Basic {}", STANDARD.encode(pair)));
        }
    }
    let (status, body) = issuer.send(request, form(&fields).into()).await.map_err(|reason| issuer.failed(&reason))?;
    let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
    // Its description is left out: some issuers repeat in it what they were sent.
    match (status, answer["error"].as_str().map(str::to_owned).as_deref()) {
        (StatusCode::OK, None) => Ok(answer),
        (_, Some("invalid_grant")) => Err(invalid("the issuer refuses the code as used or expired; begin again")),
        (_, Some(error)) => {
            Err(issuer.failed(&format!("it answers {}; check the client's id and secret", quoted(error))))
        }
        (status, None) => Err(issuer.failed(&format!("its token endpoint answers {status}"))),
    }
}

/// The claims of the ID token, if that was made for this client and this flow.
async fn identify(issuer: &Issuer, tokens: &Value, flow: &CodeFlow) -> Result<Claims, FederationError> {
    let token = tokens["id_token"].as_str().ok_or_else(|| issuer.failed("it gave no ID token"))?;
    let client = client_id(&issuer.settings);
    let claims = issuer.verify(&Token::parse(token)?, &[client.to_owned()]).await?;
    if first(&claims, "azp").is_some_and(|party| party != client) {
        return Err(invalid("the token was issued to another client (azp)"));
    }
    if first(&claims, "nonce") != Some(flow.nonce().as_str()) {
        return Err(invalid("the token is of another sign-in (nonce)"));
    }
    Ok(claims)
}

/// What the UserInfo endpoint says, if there is one: many issuers tell names and groups only there.
async fn user_info(issuer: &Issuer, tokens: &Value, subject: &str) -> Result<Claims, FederationError> {
    let published = issuer.published().await?;
    let Some((endpoint, token)) = published.discovery.userinfo_endpoint.as_deref().zip(tokens["access_token"].as_str())
    else {
        return Ok(Claims::new());
    };
    let body = issuer.get(endpoint, Some(token)).await.map_err(|reason| issuer.failed(&reason))?;
    let info: Value = serde_json::from_slice(&body).unwrap_or_default();
    if info["sub"].as_str() != Some(subject) {
        return Err(issuer.failed("its UserInfo endpoint does not answer with JSON about the token's subject"));
    }
    Ok(without_unverified_email(flatten_claims(&info)))
}

/// The name for a new user.
fn name_in(claims: &Claims, settings: &OpenId) -> Result<String, FederationError> {
    let names = settings.name_claim.as_deref().map_or_else(|| vec!["preferred_username", "email"], |name| vec![name]);
    names.iter().find_map(|name| first(claims, name)).map(str::to_owned).ok_or_else(|| {
        invalid(format!(
            "the issuer tells no {} to name the user by, and an unverified email does not count; give the provider the scopes profile and email, \
             or another name claim",
            names.join(" or ")
        ))
    })
}

fn first<'a>(claims: &'a Claims, name: &str) -> Option<&'a str> {
    claims.get(name)?.first().map(String::as_str)
}

fn client_id(settings: &OpenId) -> &str {
    settings.client_id.as_deref().unwrap_or_default()
}

/// From the settings alone: the `Host` of a request is whatever its sender likes.
fn redirect_uri(settings: &OpenId) -> String {
    format!("{}{}", settings.public_url.as_deref().unwrap_or_default().trim_end_matches('/'), Callback::PATH)
}

fn form(fields: &[(&str, &str)]) -> String {
    let pairs = fields.iter().map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, RESERVED)));
    pairs.collect::<Vec<_>>().join("&")
}
