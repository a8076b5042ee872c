//! Access to the cluster: access keys, join tokens, names in certificates, and the key that all of them derive from.

use super::{no_content, not_found, refused, secret};
use crate::admin::{CertificateRecord, ClusterKeyRecord, KeyRecord, NewKeyRecord, find_node, parse_grant};
use crate::native::list::limit;
use crate::native::problem::{Outcome, Problem, bad_request};
use crate::native::resource::encode;
use crate::native::{Call, json};
use crate::upload::IncomingBody;
use axum::response::Response;
use cairn_client::{Error, NewAccessKey};
use cairn_common::ids::TenantId;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::membership::Roles;
use cairn_common::wire::master::MasterError;
use http::{HeaderValue, StatusCode, header};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

#[derive(Serialize)]
struct KeysDocument {
    keys: Vec<KeyRecord>,
    /// To continue with: `?cursor=`.
    cursor: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewKeyDocument {
    name: String,
    /// Leaving it out must never mean everything.
    grants: Vec<String>,
    #[serde(default)]
    cluster_admin: bool,
    tenant: Option<u32>,
    expires: Option<String>,
    access_key: Option<String>,
    secret_key: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct NewJoinToken {
    roles: Option<Vec<Role>>,
}

/// What a node does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Role {
    Master,
    Chunkserver,
    Gateway,
}

/// Makes a token for a node that takes the place of one that is gone.
pub(super) async fn replace_node(call: &Call, name: &str) -> Outcome<Response> {
    let status = call.client.status().await?;
    let node = find_node(&status, name).ok_or_else(|| not_found(format_args!("node {name:?}"), "nodes"))?.id;
    let token = call.client.replace_node(node).await.map_err(refused)?;
    if call.is_dry_run() { Ok(no_content()) } else { Ok(secret(&JoinTokenDocument { token })) }
}

#[derive(Serialize)]
struct JoinTokenDocument {
    token: String,
}

#[derive(Serialize)]
struct CertificatesDocument {
    certificates: Vec<CertificateRecord>,
}

#[derive(Serialize)]
struct ClusterKeyDocument {
    #[serde(flatten)]
    key: ClusterKeyRecord,
    /// Certificates for clients to trust, in PEM.
    authority: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RetireDocument {
    now: bool,
}

/// The keys, by id, a page of them.
pub(super) async fn keys(call: &Call) -> Outcome<Response> {
    let limit = call.query.get("limit").map_or(Ok(LIST_MAX_KEYS), limit)?;
    let mut keys: Vec<KeyRecord> = call.client.keys().await?.into_iter().map(KeyRecord::from).collect();
    keys.sort_by(|one, other| one.access_key.cmp(&other.access_key));
    if let Some(cursor) = call.query.get("cursor") {
        keys.retain(|key| key.access_key.as_str() > cursor);
    }
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let cursor = keys.get(limit).and(keys.get(limit - 1)).map(|last| last.access_key.clone());
    keys.truncate(limit);
    Ok(json::answer(StatusCode::OK, &KeysDocument { keys, cursor }))
}

async fn find_key(call: &Call, access: &str) -> Outcome<KeyRecord> {
    let found = call.client.keys().await?.into_iter().find(|key| key.access == access);
    Ok(found.ok_or_else(|| not_found(format_args!("access key {access:?}"), "keys"))?.into())
}

pub(super) async fn key(call: &Call, access: &str) -> Outcome<Response> {
    Ok(json::answer(StatusCode::OK, &find_key(call, access).await?))
}

/// Makes a key. Its secret is in this answer, and in no other.
pub(super) async fn create_key(call: &Call, body: IncomingBody) -> Outcome<Response> {
    let document: Option<NewKeyDocument> = json::read(body).await?;
    let document = document.ok_or_else(|| {
        bad_request(
            "Send the name of the key, and what it may do: {\"name\": \"web\", \"grants\": [\"photos=read,list\"]}.",
        )
    })?;
    let name = document.name.clone();
    let new = document.into_key()?;
    let created = call.client.create_key_for(new).await;
    let (access_key, secret_key) = created.map_err(|error| match error {
        Error::Master(MasterError::BadRequest(reason)) => bad_request(format!("{reason}.")),
        error => error.into(),
    })?;
    if call.is_dry_run() {
        return Ok(no_content());
    }
    let location = HeaderValue::from_str(&format!("/v1/admin/keys/{}", encode(&access_key)));
    let mut response = secret(&NewKeyRecord { access_key, secret_key: Some(secret_key), name });
    response.headers_mut().extend(location.map(|location| (header::LOCATION, location)));
    Ok(response)
}

impl NewKeyDocument {
    fn into_key(self) -> Outcome<NewAccessKey> {
        let grants = self.grants.iter().map(|grant| {
            parse_grant(grant)
                .map_err(|reason| bad_request(format!("The grant {grant:?} is not understood: {reason}.")))
        });
        let given = match (self.access_key, self.secret_key) {
            (None, None) => None,
            (Some(access), Some(secret)) => Some((access, secret)),
            _ => return Err(bad_request("A key that you bring has both access_key and secret_key.")),
        };
        Ok(NewAccessKey {
            name: self.name,
            given,
            cluster_admin: self.cluster_admin,
            grants: grants.collect::<Outcome<_>>()?,
            tenant: self.tenant.map(TenantId),
            expires_ms: self.expires.as_deref().map(read_time).transpose()?,
        })
    }
}

/// A time as RFC 3339, in milliseconds since 1970.
fn read_time(text: &str) -> Outcome<u64> {
    let time = OffsetDateTime::parse(text, &Rfc3339).ok();
    let ms = time.and_then(|time| u64::try_from(time.unix_timestamp_nanos() / 1_000_000).ok());
    ms.ok_or_else(|| bad_request("expires is a time such as 2030-12-31T23:59:59Z."))
}

pub(super) async fn delete_key(call: &Call, access: &str) -> Outcome<Response> {
    call.client.delete_key(access).await?;
    Ok(no_content())
}

/// Makes a token with which one node can join within a day.
pub(super) async fn create_join_token(call: &Call, body: IncomingBody) -> Outcome<Response> {
    let NewJoinToken { roles } = json::read(body).await?.unwrap_or_default();
    if roles.as_ref().is_some_and(Vec::is_empty) {
        return Err(bad_request("roles names at least one of master, chunkserver, gateway."));
    }
    let token = match roles {
        None => call.client.create_join_token().await?,
        Some(roles) => {
            let has = |role| roles.contains(&role);
            let (master, chunkserver, gateway) = (has(Role::Master), has(Role::Chunkserver), has(Role::Gateway));
            call.client.create_join_token_for(Roles { master, chunkserver, gateway }).await?
        }
    };
    Ok(if call.is_dry_run() { no_content() } else { secret(&JoinTokenDocument { token }) })
}

async fn wanted_certificates(call: &Call) -> Outcome<Vec<CertificateRecord>> {
    let (status, wanted) = (call.client.status().await?, call.client.certificate_names().await?);
    Ok(CertificateRecord::all(&status.membership, wanted))
}

pub(super) async fn certificates(call: &Call) -> Outcome<Response> {
    Ok(json::answer(StatusCode::OK, &CertificatesDocument { certificates: wanted_certificates(call).await? }))
}

/// Lets a node have a certificate for a name that it wants one for.
pub(super) async fn approve_certificate(call: &Call, node: &str, name: &str) -> Outcome<Response> {
    let missing = || -> Problem {
        not_found(format_args!("name {name:?} that node {node:?} wants a certificate for"), "certificates")
    };
    let wanted = wanted_certificates(call).await?;
    let wanted = wanted.into_iter().find(|wanted| wanted.node == node && wanted.name.eq_ignore_ascii_case(name));
    let wanted = wanted.ok_or_else(missing)?;
    if !wanted.approved {
        let id = find_node(&call.client.status().await?, node).ok_or_else(missing)?.id;
        call.client.approve_certificate_names(id, vec![wanted.name.clone()]).await?;
    }
    if call.is_dry_run() {
        return Ok(no_content());
    }
    Ok(json::answer(StatusCode::OK, &CertificateRecord { approved: true, ..wanted }))
}

/// How the replacement of the cluster's key goes, and whom clients are to trust.
pub(super) async fn cluster_key(call: &Call) -> Outcome<Response> {
    let (key, cluster) = (call.client.cluster_key_status().await?, call.client.status().await?);
    let document =
        ClusterKeyDocument { key: ClusterKeyRecord::new(&cluster.membership, &key), authority: key.authorities };
    Ok(json::answer(StatusCode::OK, &document))
}

/// Begins to replace it.
pub(super) async fn rotate_cluster_key(call: &Call) -> Outcome<Response> {
    call.client.rotate_cluster_key().await.map_err(refused)?;
    if call.is_dry_run() { Ok(no_content()) } else { cluster_key(call).await }
}

/// Ends that: the old key is no longer valid.
pub(super) async fn retire_cluster_key(call: &Call, body: IncomingBody) -> Outcome<Response> {
    let RetireDocument { now } = json::read(body).await?.unwrap_or_default();
    call.client.retire_cluster_key(now).await.map_err(refused)?;
    if call.is_dry_run() { Ok(no_content()) } else { cluster_key(call).await }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(document: &str) -> Outcome<NewAccessKey> {
        serde_json::from_str::<NewKeyDocument>(document).unwrap().into_key()
    }

    #[test]
    fn a_key_is_made_as_its_document_says() {
        let new = key(r#"{"name": "a", "grants": ["photos=read"], "tenant": 2, "expires": "1970-01-01T00:00:01.5Z"}"#);
        let new = new.unwrap();
        assert_eq!((new.tenant, new.expires_ms, new.grants.len()), (Some(TenantId(2)), Some(1_500), 1));
        assert!(!new.cluster_admin && new.given.is_none());
        for wrong in
            [r#""grants": ["photos"]"#, r#""grants": [], "expires": "soon""#, r#""grants": [], "access_key": "AK""#]
        {
            let problem = key(&format!("{{\"name\": \"a\", {wrong}}}")).err().unwrap();
            assert_eq!(problem.status(), StatusCode::BAD_REQUEST, "{wrong}");
        }
        let silent = serde_json::from_str::<NewKeyDocument>(r#"{"name": "a"}"#);
        assert!(silent.is_err(), "a key may do everything because nobody said what");
    }
}
