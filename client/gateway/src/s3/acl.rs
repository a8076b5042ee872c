//! Access control lists: as requests give them, and as responses show them. The masters evaluate them ([`Acl`]).
//!
//! In most buckets they are disabled (`BucketOwnerEnforced`): the owner of the bucket owns all that is in it. Saying so is right there and
//! changes nothing; anything else is refused, never ignored. ("Controlling ownership of objects and disabling ACLs for your bucket",
//! Amazon S3 User Guide.)

use super::buckets::look;
use super::dto;
use super::error::{self, denied, error};
use super::service::{Answer, Caller};
use crate::ownership::{Ownerships, owner_id};
use cairn_common::ids::TenantId;
use cairn_common::limits::ACL_GRANTS_MAX;
use cairn_common::name::BucketName;
use cairn_common::policy::{
    Acl, AclGrant, AclPermission, Action, CANNED_ACL_HEADER, CannedAcl, GRANT_HEADERS, GROUP_URIS, Grantee,
    ObjectOwnership,
};
use cairn_common::wire::command::AclChange;
use cairn_common::wire::master::{BucketAccess, MasterError};
use http::HeaderMap;
use s3s::dto::{
    self as s3, AccessControlPolicy, GetBucketAclInput, GetBucketAclOutput, GetObjectAclInput, GetObjectAclOutput,
    Permission, PutBucketAclInput, PutBucketAclOutput, PutObjectAclInput, PutObjectAclOutput, Type,
};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};

const PERMISSIONS: [(&str, AclPermission); 5] = [
    (Permission::READ, AclPermission::Read),
    (Permission::WRITE, AclPermission::Write),
    (Permission::READ_ACP, AclPermission::ReadAcp),
    (Permission::WRITE_ACP, AclPermission::WriteAcp),
    (Permission::FULL_CONTROL, AclPermission::FullControl),
];

/// What the headers of a request say of access control lists.
#[derive(Clone, Debug, PartialEq, Eq)]
enum RequestedAcl {
    Nothing,
    Canned(CannedAcl),
    Grants(Vec<AclGrant>),
}

impl RequestedAcl {
    fn of(headers: &HeaderMap) -> S3Result<RequestedAcl> {
        let mut grants = Vec::new();
        let mut is_granted = false;
        for (name, permission) in GRANT_HEADERS {
            for value in headers.get_all(name).iter().filter(|value| !value.is_empty()) {
                is_granted = true;
                let grantees = value.to_str().map_err(|_| invalid_grant(name))?;
                for grantee in grantees.split(',') {
                    let (kind, value) = grantee.split_once('=').ok_or_else(|| invalid_grant(name))?;
                    let value = value.trim().trim_matches('"');
                    let grantee = match kind.trim().to_ascii_lowercase().as_str() {
                        "id" => named(Some(value), None, None),
                        "uri" => named(None, Some(value), None),
                        "emailaddress" => named(None, None, Some(value)),
                        _ => Err(invalid_grant(name)),
                    };
                    grants.push(AclGrant { grantee: grantee?, permission });
                }
            }
        }
        if grants.len() > ACL_GRANTS_MAX {
            let message = format!("An access control list has at most {ACL_GRANTS_MAX} grants");
            return Err(error(S3ErrorCode::InvalidArgument, message));
        }
        let canned = headers.get(CANNED_ACL_HEADER).filter(|acl| !acl.is_empty());
        match canned {
            Some(_) if is_granted => {
                let message = "Specifying both Canned ACLs and Header Grants is not allowed";
                Err(error(S3ErrorCode::InvalidRequest, message))
            }
            Some(acl) => {
                let unknown = || error(S3ErrorCode::InvalidArgument, "There is no such canned ACL");
                CannedAcl::named(acl.as_bytes()).map(RequestedAcl::Canned).ok_or_else(unknown)
            }
            None if is_granted => Ok(RequestedAcl::Grants(grants)),
            None => Ok(RequestedAcl::Nothing),
        }
    }

    /// Where lists are disabled: whether it says what is the case. `enforced`: that was said of the bucket, and then S3 takes only one of both.
    fn is_the_case(&self, enforced: bool) -> bool {
        match self {
            RequestedAcl::Nothing | RequestedAcl::Canned(CannedAcl::BucketOwnerFullControl) => true,
            RequestedAcl::Canned(CannedAcl::Private) => !enforced,
            RequestedAcl::Canned(_) | RequestedAcl::Grants(_) => false,
        }
    }

    fn grants(self, bucket_owner: TenantId) -> Vec<AclGrant> {
        match self {
            RequestedAcl::Nothing => Acl::private().grants,
            RequestedAcl::Canned(canned) => canned.grants(bucket_owner),
            RequestedAcl::Grants(grants) => grants,
        }
    }
}

/// The access control list that an object gets which is about to be stored, refused where its bucket has none. `writer`: whose key the request was
/// signed with; `None`: anonymous. The masters decide again, and exactly; those of 0.2.0 take the owner from here.
pub(crate) async fn of_new(
    ownerships: &Ownerships,
    headers: &HeaderMap,
    writer: Option<TenantId>,
    bucket: &BucketName,
) -> S3Result<Acl> {
    let requested = RequestedAcl::of(headers)?;
    // The masters report a missing bucket.
    let Some(access) = ownerships.bucket_access(bucket).await.map_err(error::operation)? else {
        return Ok(Acl::private());
    };
    if !access.has_acls() {
        let is_the_case = requested.is_the_case(access.ownership.is_some());
        return if is_the_case { Ok(Acl::private()) } else { Err(not_supported(bucket)) };
    }
    let is_given = requested == RequestedAcl::Canned(CannedAcl::BucketOwnerFullControl)
        && access.ownership == Some(ObjectOwnership::BucketOwnerPreferred);
    let owner = writer.filter(|writer| *writer != access.tenant && !is_given);
    let requested = if owner.is_none() && is_given { RequestedAcl::Nothing } else { requested };
    allowed(Acl { owner, grants: requested.grants(access.tenant) }, &access)
}

/// A list that the bucket's block of public access lets be given.
fn allowed(acl: Acl, access: &BucketAccess) -> S3Result<Acl> {
    if acl.is_public() && access.block.is_some_and(|block| block.block_acls) { Err(denied()) } else { Ok(acl) }
}

/// The list of a bucket.
pub(crate) async fn get_bucket(caller: &Caller, input: GetBucketAclInput) -> Answer<GetBucketAclOutput> {
    let info = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
    let access = access_now(caller, &info.name).await?;
    let acl = if access.has_acls() { access.acl } else { Acl::private() };
    let (grants, owner) = (Some(shown(&acl, info.tenant)), Some(dto::owner(info.tenant)));
    Ok(S3Response::new(GetBucketAclOutput { grants, owner }))
}

/// The ACL of an object. Where ACLs are disabled, the bucket owner has full control, and there are no other grants.
pub(crate) async fn get_object(caller: &Caller, input: GetObjectAclInput) -> Answer<GetObjectAclOutput> {
    let path = dto::path(&input.bucket, &input.key)?;
    let info = caller.stat_version(&path, dto::version(input.version_id.as_deref())?).await?;
    let access = access_now(caller, &path.bucket).await?;
    let acl = info.system.acl().filter(|_| access.has_acls()).unwrap_or_else(Acl::private);
    let owner = acl.owner.unwrap_or(access.tenant);
    let (grants, owner) = (Some(shown(&acl, owner)), Some(dto::owner(owner)));
    Ok(S3Response::new(GetObjectAclOutput { grants, owner, ..GetObjectAclOutput::default() }))
}

/// Gives a bucket another list.
pub(crate) async fn put_bucket(caller: &Caller, input: PutBucketAclInput) -> Answer<PutBucketAclOutput> {
    // Also authorizes the caller, even if there is nothing to change.
    let bucket = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?.name;
    let access = access_now(caller, &bucket).await?;
    let wanted = wanted(&caller.headers, input.access_control_policy.as_ref(), &access, access.tenant, &bucket)?;
    if let Some(grants) = wanted {
        let acl = allowed(Acl { owner: None, grants }, &access)?;
        let changed = caller.client.set_acl(&bucket, AclChange::Bucket(acl)).await;
        caller.features.forget(&bucket);
        changed.map_err(error::operation)?;
    }
    Ok(S3Response::new(PutBucketAclOutput::default()))
}

/// Gives a version of an object another list.
pub(crate) async fn put_object(caller: &Caller, input: PutObjectAclInput) -> Answer<PutObjectAclOutput> {
    let path = dto::path(&input.bucket, &input.key)?;
    let version = dto::version(input.version_id.as_deref())?;
    let access = access_now(caller, &path.bucket).await?;
    let owner = match caller.client.object(&path, version).await {
        Ok(found) => found.system.owner.filter(|_| access.has_acls()),
        // It may change the list and not read the object.
        Err(cairn_client::Error::Master(MasterError::Denied)) => None,
        Err(problem) => return Err(error::operation(problem)),
    };
    let owner = owner.unwrap_or(access.tenant);
    if !access.has_acls() {
        // A caller who may not change ACLs does not learn that there are none.
        caller.owner_of(&path, Action::PutObjectAcl).await?;
    }
    if let Some(grants) = wanted(&caller.headers, input.access_control_policy.as_ref(), &access, owner, &path.bucket)? {
        allowed(Acl { owner: None, grants: grants.clone() }, &access)?;
        let change = AclChange::Object { key: path.key, version, grants };
        caller.client.set_acl(&path.bucket, change).await.map_err(error::operation)?;
    }
    Ok(S3Response::new(PutObjectAclOutput::default()))
}

/// What a request makes of a list, by its document or its headers; `None`: lists are disabled, and it says what is the case.
fn wanted(
    headers: &HeaderMap,
    document: Option<&AccessControlPolicy>,
    access: &BucketAccess,
    owner: TenantId,
    bucket: &BucketName,
) -> S3Result<Option<Vec<AclGrant>>> {
    let requested = RequestedAcl::of(headers)?;
    let given = match document {
        None if requested == RequestedAcl::Nothing => {
            return Err(error(S3ErrorCode::MissingSecurityHeader, "Your request was missing a required header"));
        }
        None => None,
        Some(_) if requested != RequestedAcl::Nothing => {
            let message = "This request does not support content: the access control list is given in its headers";
            return Err(error(S3ErrorCode::UnexpectedContent, message));
        }
        Some(document) => Some(of_document(document, owner)?),
    };
    if access.has_acls() {
        return Ok(Some(given.unwrap_or_else(|| requested.grants(access.tenant))));
    }
    let is_the_case = match &given {
        Some(grants) => *grants == Acl::private().grants,
        None => requested.is_the_case(access.ownership.is_some()),
    };
    if is_the_case { Ok(None) } else { Err(not_supported(bucket)) }
}

/// The grants of a document that names the owner as it is.
fn of_document(document: &AccessControlPolicy, owner: TenantId) -> S3Result<Vec<AclGrant>> {
    let stated = document.owner.as_ref().and_then(|owner| owner.id.as_deref()).filter(|id| !id.is_empty());
    if stated.is_some_and(|stated| stated != owner_id(owner)) {
        return Err(denied());
    }
    let malformed = || error(S3ErrorCode::MalformedACLError, "A grant has a grantee and a permission of S3");
    let grants = document.grants.iter().flatten().map(|grant| {
        let name = grant.permission.as_ref().map_or("", Permission::as_str);
        let permission = PERMISSIONS.iter().find(|(known, _)| *known == name).ok_or_else(malformed)?.1;
        let grantee = grant.grantee.as_ref().ok_or_else(malformed)?;
        let grantee = named(grantee.id.as_deref(), grantee.uri.as_deref(), grantee.email_address.as_deref())?;
        Ok(AclGrant { grantee: if grantee == Grantee::Tenant(owner) { Grantee::Owner } else { grantee }, permission })
    });
    grants.collect()
}

/// A grantee: an account by its id, or a group by its name.
fn named(id: Option<&str>, uri: Option<&str>, email: Option<&str>) -> S3Result<Grantee> {
    if email.is_some() {
        let message = "The e-mail address you provided does not match any account on record";
        return Err(error(S3ErrorCode::UnresolvableGrantByEmailAddress, message));
    }
    if let Some(uri) = uri {
        let group = GROUP_URIS.iter().find(|(name, _)| *name == uri).map(|(_, group)| *group);
        return group.ok_or_else(|| error(S3ErrorCode::InvalidArgument, "Invalid group uri"));
    }
    let tenant = id.map(dto::tenant_of).filter(|tenant| id == Some(owner_id(*tenant).as_str()));
    let tenant = tenant.filter(|tenant| *tenant != TenantId::MASTERS);
    tenant.map(Grantee::Tenant).ok_or_else(|| error(S3ErrorCode::InvalidArgument, "Invalid id"))
}

fn invalid_grant(name: &str) -> S3Error {
    let message = format!("{name} is a list of id=\"…\" and uri=\"…\", with commas between them");
    error(S3ErrorCode::InvalidArgument, message)
}

/// Whose a bucket and its objects are now.
pub(crate) async fn access_now(caller: &Caller, bucket: &BucketName) -> S3Result<BucketAccess> {
    let access = caller.features.ownerships.bucket_access_now(bucket).await.map_err(error::operation)?;
    access.ok_or_else(|| error(S3ErrorCode::NoSuchBucket, format!("There is no bucket {bucket}")))
}

fn not_supported(bucket: &BucketName) -> S3Error {
    let message = format!("The bucket does not allow ACLs; `cairn bucket set {bucket} --acls on` lets it have some");
    error(S3ErrorCode::AccessControlListNotSupported, message)
}

/// Whose objects are in a new bucket, and its list, by the headers of the request that makes it.
pub(crate) fn of_new_bucket(caller: &Caller, ownership: Option<&str>) -> S3Result<(Option<ObjectOwnership>, Acl)> {
    let stated = ownership.map(super::public_access::ownership).transpose()?;
    let ownership = stated
        .or(Some(caller.features.context.options.new_bucket_ownership).filter(|it| *it != ObjectOwnership::default()));
    let requested = RequestedAcl::of(&caller.headers)?;
    if ownership.unwrap_or_default() != ObjectOwnership::BucketOwnerEnforced {
        return Ok((ownership, Acl { owner: None, grants: requested.grants(caller.tenant()) }));
    }
    if requested.is_the_case(false) {
        return Ok((ownership, Acl::private()));
    }
    Err(super::public_access::contradicts_acl("create it with x-amz-object-ownership: BucketOwnerPreferred"))
}

/// A list as documents have it.
fn shown(acl: &Acl, owner: TenantId) -> Vec<s3::Grant> {
    let grant = |grant: &AclGrant| {
        let tenant = match grant.grantee {
            Grantee::Owner => Some(owner),
            Grantee::Tenant(tenant) => Some(tenant),
            _ => None,
        };
        let group = GROUP_URIS.iter().find(|(_, group)| *group == grant.grantee);
        let person = tenant.map(dto::owner).unwrap_or_default();
        let grantee = s3::Grantee {
            display_name: person.display_name,
            email_address: None,
            id: person.id,
            type_: Type::from_static(if tenant.is_some() { Type::CANONICAL_USER } else { Type::GROUP }),
            uri: group.map(|(name, _)| (*name).to_owned()),
        };
        let permission = PERMISSIONS.iter().find(|(_, permission)| *permission == grant.permission);
        let permission = permission.map(|(name, _)| Permission::from_static(name));
        s3::Grant { grantee: Some(grantee), permission }
    };
    // Groups come first, as in Ceph: programs that look for the public grant look at the beginning.
    let (groups, accounts): (Vec<_>, Vec<_>) =
        acl.grants.iter().partition(|grant| GROUP_URIS.iter().any(|(_, group)| *group == grant.grantee));
    groups.into_iter().chain(accounts).map(grant).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderName, HeaderValue};

    fn headers(name: &'static str, value: &str) -> HeaderMap {
        HeaderMap::from_iter([(HeaderName::from_static(name), HeaderValue::from_str(value).unwrap())])
    }

    fn access(ownership: Option<ObjectOwnership>) -> BucketAccess {
        BucketAccess { tenant: TenantId(7), ownership, acl: Acl::private(), block: None }
    }

    fn bucket() -> BucketName {
        BucketName::new("bucket").unwrap()
    }

    #[test]
    fn where_lists_are_disabled_only_what_is_the_case_can_be_said() {
        let code = |name: &'static str, value: &str, ownership| {
            let wanted = wanted(&headers(name, value), None, &access(ownership), TenantId(7), &bucket());
            wanted.map_err(|problem| problem.code().as_str().to_owned())
        };
        let disabled = Err("AccessControlListNotSupported".to_owned());
        let enforced = Some(ObjectOwnership::BucketOwnerEnforced);
        assert_eq!(code("x-amz-acl", "private", None), Ok(None));
        assert_eq!(code("x-amz-acl", "private", enforced), disabled);
        assert_eq!(code("x-amz-acl", "bucket-owner-full-control", enforced), Ok(None));
        assert_eq!(code("x-amz-acl", "public-read", None), disabled);
        assert_eq!(code("x-amz-acl", "nonsense", None), Err("InvalidArgument".to_owned()));
        assert_eq!(code("x-amz-grant-read", &format!("id={}", owner_id(TenantId(8))), None), disabled);
        assert_eq!(code("x-other", "", None), Err("MissingSecurityHeader".to_owned()));
    }

    #[test]
    fn a_list_is_shown_as_it_was_given() {
        let everybody = GROUP_URIS[0].0;
        let eight = owner_id(TenantId(8));
        let value = format!("uri=\"{everybody}\", id=\"{eight}\"");
        let RequestedAcl::Grants(grants) = RequestedAcl::of(&headers("x-amz-grant-read", &value)).unwrap() else {
            panic!("grants are grants");
        };
        let acl = Acl { owner: None, grants };
        assert_eq!(acl.to_string(), "*=read 8=read");
        let document =
            AccessControlPolicy { grants: Some(shown(&acl, TenantId(7))), owner: Some(dto::owner(TenantId(7))) };
        assert_eq!(of_document(&document, TenantId(7)).unwrap(), acl.grants);
        assert_eq!(of_document(&document, TenantId(9)).unwrap_err().code().as_str(), "AccessDenied");
        let own = AccessControlPolicy { grants: Some(shown(&Acl::private(), TenantId(7))), owner: None };
        assert_eq!(of_document(&own, TenantId(7)).unwrap(), Acl::private().grants);
    }

    #[test]
    fn nobody_is_named_by_what_is_no_account() {
        let code = |id: Option<&str>, uri: Option<&str>, email: Option<&str>| {
            named(id, uri, email).unwrap_err().code().as_str().to_owned()
        };
        let none = "f".repeat(64);
        for id in ["_foo", "7", none.as_str(), &owner_id(TenantId::MASTERS)] {
            assert_eq!(code(Some(id), None, None), "InvalidArgument", "{id}");
        }
        assert_eq!(code(None, Some("http://example.com"), None), "InvalidArgument");
        assert_eq!(code(None, None, Some("nobody@example.com")), "UnresolvableGrantByEmailAddress");
    }
}
