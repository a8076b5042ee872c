//! Temporary keys for callers that have no key: they show the token of an issuer, or their password in a directory.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::sts;
use crate::federation::FederationError;
use crate::request_facts::of_request;
use cairn_common::iam::{IamFault, SignInFor};
use http::StatusCode;

/// For MinIO's clients, which name no session.
const SESSION_DEFAULT: &str = "web-identity";

pub(super) async fn assume_with_token(call: &Call<'_>) -> Answer {
    let given = &call.parameters;
    let session = given.optional("RoleSessionName").unwrap_or(SESSION_DEFAULT);
    let (token, mut assume) =
        (given.required("WebIdentityToken")?, sts::assume(call, given.required("RoleArn")?, session)?);
    // MinIO's clients ask for as long as their token lasts.
    assume.terms.may_be_shorter = true;
    let vouched = call.features.federation.assume_with_token(token, assume, of_request(call.parts)).await;
    let (key, claims) = vouched.map_err(|error| fault(error, "InvalidIdentityToken"))?;
    let claim = |name: &str| claims.get(name).and_then(|values| values.first());
    let result = sts::assumed(&key, session).optional("SubjectFromWebIdentityToken", claim("sub"));
    Ok(result.optional("Provider", claim("iss")).optional("Audience", claim("aud")))
}

/// MinIO's operation: a temporary key of the person's user. `ConfigName` is the name of the directory, if there are several.
pub(super) async fn sign_in(call: &Call<'_>) -> Answer {
    let (given, federation) = (&call.parameters, &call.features.federation);
    let (name, password) = (given.required("LDAPUsername")?, given.required("LDAPPassword")?);
    let purpose = SignInFor::Key(sts::terms_of_minio(call)?);
    let refuse = |error| fault(error, "InvalidParameterValue");
    let directory = match given.optional("ConfigName").filter(|wanted| !wanted.is_empty()) {
        None => None,
        Some(wanted) => {
            let mut all = federation.providers().await.map_err(refuse)?;
            let has_id = all.iter().any(|provider| provider.name.public_id() == wanted);
            all.retain(|it| if has_id { it.name.public_id() == wanted } else { it.name.name == wanted });
            // Accounts choose their names, and a password must not go to another's directory.
            let [only] = all.as_slice() else {
                return Err(Fault::invalid("ConfigName must be the id of a directory, or a name that only one has"));
            };
            Some(only.name.id)
        }
    };
    let peer = call.parts.extensions.get().copied();
    let key = federation.sign_in_with_password(directory, name, password, purpose, peer).await.map_err(refuse)?;
    Ok(sts::credentials(&key))
}

/// `invalid`: the operation's code for a request that is wrong.
fn fault(error: FederationError, invalid: &'static str) -> Fault {
    let message = error.to_string();
    match error {
        FederationError::Invalid(_) => Fault::new(StatusCode::BAD_REQUEST, invalid, message),
        FederationError::Expired(_) => Fault::new(StatusCode::BAD_REQUEST, "ExpiredTokenException", message),
        FederationError::Unreachable(_) => Fault::new(StatusCode::BAD_REQUEST, "IDPCommunicationError", message),
        FederationError::WrongPassword => Fault::of(IamFault::AccessDenied, message),
        FederationError::Throttled => Fault::of(IamFault::Throttling, message),
        FederationError::Master(error) => cairn_client::Error::from(error).into(),
    }
}
