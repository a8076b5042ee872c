//! Temporary keys: with the caller's own rights, or with those of a role.

use super::ACCOUNT;
use super::accounts::tenant_of;
use crate::operation::{Route, Secret, operations};
use crate::{AdminError, Operation, moment};
use cairn_client::Client;
use cairn_common::iam::{Assume, EntityKind, IssuedKey, SessionTerms, Target, session_token};
use cairn_common::ids::TenantId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![CreateTemporaryKey];

const DEFAULT_SESSION_NAME: &str = "cairn";

/// Create a temporary key.
///
/// Without a role it has the caller's rights on buckets, and none on identities or the cluster. It stops working when the caller's
/// key does.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "seconds": 900 }))]
pub struct CreateTemporaryKey {
    /// Name or number of the role's account. Default: the caller's.
    pub account: Option<String>,
    /// Name or ARN of the role whose rights the key has.
    pub role: Option<String>,
    /// With a role: the name of the session, for the audit log. Default: cairn.
    pub session_name: Option<String>,
    /// With a role: the sts:ExternalId that its trust policy asks for.
    pub external_id: Option<String>,
    /// Its life, from 900 to 43200. Default: an hour with a role, else twelve.
    pub seconds: Option<u32>,
    /// The text of a policy that limits the key.
    pub policy: Option<String>,
}

impl Operation for CreateTemporaryKey {
    const ROUTE: Route = Route::post("temporary-keys").about_identities().query(ACCOUNT).optional_body();
    type Output = Secret<TemporaryKeyRecord>;

    async fn run(self, client: &Client) -> Result<Secret<TemporaryKeyRecord>, AdminError> {
        let CreateTemporaryKey { account, role, session_name, external_id, seconds, policy } = self;
        let terms = SessionTerms { seconds, may_be_shorter: false, limit: policy };
        let key = match role {
            Some(role) => {
                let (tenant, role) = find_role(client, account.as_deref(), role).await?;
                let session = session_name.unwrap_or_else(|| DEFAULT_SESSION_NAME.to_owned());
                client.assume_role(Assume { tenant, role, session, external_id, terms }).await?
            }
            None if account.is_some() || session_name.is_some() || external_id.is_some() => {
                return Err(AdminError::invalid("an account, a session name and an external id need a role"));
            }
            None => client.temporary_key(terms).await?,
        };
        Ok(Secret { record: key.into(), location: None })
    }
}

/// The account and the name of a role that is given by its name or its ARN.
async fn find_role(
    client: &Client,
    account: Option<&str>,
    role: String,
) -> Result<(Option<TenantId>, String), AdminError> {
    match Target::of_arn(&role) {
        None => Ok((tenant_of(client, account).await?, role)),
        Some((tenant, Target { kind: EntityKind::Role, name })) if account.is_none() => Ok((tenant, name)),
        Some(_) => Err(AdminError::invalid("a role is given by its own ARN alone, or by its name and account")),
    }
}

/// A new temporary key. Its secret is returned only this once.
#[derive(Clone, Serialize, JsonSchema)]
#[schemars(rename = "TemporaryKey")]
pub struct TemporaryKeyRecord {
    /// Its id.
    pub access_key: String,
    /// The secret. Absent if it was written to a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub secret_key: Option<String>,
    /// What S3 needs beside the secret.
    pub session_token: String,
    /// When it stops working.
    pub expires: Option<String>,
    /// The ARN of its role or user. `null`: it has neither.
    pub arn: Option<String>,
}

impl From<IssuedKey> for TemporaryKeyRecord {
    fn from(IssuedKey { access, secret, expires, entity, .. }: IssuedKey) -> TemporaryKeyRecord {
        TemporaryKeyRecord {
            access_key: access,
            secret_key: Some(secret.plain().to_owned()),
            session_token: session_token(secret.plain()),
            expires: expires.map(|stamp| moment(stamp.ms())),
            arn: entity.map(|name| name.arn()),
        }
    }
}
