//! Temporary keys.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::xml::Xml;
use cairn_common::iam::{Assume, EntityKind, EntityName, IssuedKey, SessionTerms, Target, session_token};
use cairn_common::limits::ROLE_SESSION_DEFAULT_S;
use cairn_common::logging::account;
use cairn_import::minio::policy::translate;

/// What begins like this is meant to be a role. A mistake in the rest must not give the caller's own rights in place of the role's.
const IAM_ARN: &str = "arn:aws:iam:";

pub(super) async fn get_session_token(call: &Call<'_>) -> Answer {
    Ok(credentials(&call.client.temporary_key(terms(call)?).await?))
}

/// Without a role, as MinIO has it: a temporary key of the caller. SDKs demand some `RoleArn`, so MinIO's users give one that means nothing.
pub(super) async fn assume_role(call: &Call<'_>) -> Answer {
    if let Some(arn) = call.parameters.optional("RoleArn").filter(|arn| arn.starts_with(IAM_ARN)) {
        let session = call.parameters.required("RoleSessionName")?;
        return Ok(assumed(&call.client.assume_role(assume(call, arn, session)?).await?, session));
    }
    if call.parameters.optional("ExternalId").is_some_and(|id| !id.is_empty()) {
        return Err(Fault::invalid(
            "ExternalId is for the trust policy of a role: name one in RoleArn, or leave it out",
        ));
    }
    Ok(credentials(&call.client.temporary_key(terms_of_minio(call)?).await?))
}

fn terms(call: &Call<'_>) -> Result<SessionTerms, Fault> {
    let (seconds, limit) = (call.parameters.number("DurationSeconds")?, call.parameters.owned("Policy"));
    Ok(SessionTerms { seconds, may_be_shorter: false, limit })
}

/// For the requests that only MinIO has. Its clients ask for days, and renew their keys by the expiration that they are told.
pub(super) fn terms_of_minio(call: &Call<'_>) -> Result<SessionTerms, Fault> {
    let SessionTerms { seconds, limit, .. } = terms(call)?;
    let (seconds, limit) = (seconds.or(Some(ROLE_SESSION_DEFAULT_S)), limit.as_deref().map(translate));
    Ok(SessionTerms { seconds, may_be_shorter: true, limit })
}

pub(super) fn assume(call: &Call<'_>, arn: &str, session: &str) -> Result<Assume, Fault> {
    let (tenant, role) = Target::of_arn(arn)
        .filter(|(_, target)| target.kind == EntityKind::Role)
        .ok_or_else(|| Fault::invalid("RoleArn must be arn:aws:iam::ACCOUNT:role/NAME, with the number of an account here, such as 000000000001"))?;
    let external_id = call.parameters.owned("ExternalId");
    Ok(Assume { tenant, role: role.name, session: session.to_owned(), external_id, terms: terms(call)? })
}

pub(super) fn credentials(key: &IssuedKey) -> Xml {
    let secret = key.secret.plain();
    let shown = Xml::new()
        .text("AccessKeyId", &key.access)
        .text("SecretAccessKey", secret)
        .text("SessionToken", session_token(secret));
    Xml::new().child("Credentials", key.expires.into_iter().fold(shown, |shown, end| shown.time("Expiration", end)))
}

/// The key of a role, and what its session is called.
pub(super) fn assumed(key: &IssuedKey, session: &str) -> Xml {
    key.entity.iter().fold(credentials(key), |shown, role| {
        let (id, arn) = session_of(role, session);
        shown.child("AssumedRoleUser", Xml::new().text("AssumedRoleId", id).text("Arn", arn))
    })
}

/// The id and the ARN of a role's session.
pub(super) fn session_of(role: &EntityName, session: &str) -> (String, String) {
    let arn = format!("arn:aws:sts::{}:assumed-role/{}/{session}", account(role.tenant), role.name);
    (format!("{}:{session}", role.public_id()), arn)
}
