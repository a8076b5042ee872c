//! The calls that are served: one row each.

use super::call::{Answer, Call};
use super::error::AdminError;
use super::{access_keys, attachments, groups, info, policies, quota, users};
use futures::future::BoxFuture;
use http::Method;

/// A call of MinIO's administration API.
pub(super) struct Route {
    method: &'static str,
    /// Below the version.
    path: &'static str,
    /// As the access log and the metrics name it.
    pub(super) operation: &'static str,
    /// The code by which clients know that what the call names does not exist.
    pub(super) missing: &'static str,
    pub(super) answer: for<'a> fn(&'a Call<'a>) -> BoxFuture<'a, Answer>,
}

const USER: &str = "XMinioAdminNoSuchUser";
const GROUP: &str = "XMinioAdminNoSuchGroup";
const POLICY: &str = "XMinioAdminNoSuchPolicy";
const KEY: &str = "XMinioAdminServiceAccountNotFound";
/// For calls that name things of several kinds.
const ANY: &str = "NoSuchEntity";

macro_rules! routes {
    ($($method:ident $path:literal $operation:ident $missing:ident $answer:path;)*) => {
        &[$(Route {
            method: stringify!($method),
            path: $path,
            operation: concat!("Minio", stringify!($operation)),
            missing: $missing,
            answer: |call| Box::pin($answer(call)),
        }),*]
    };
}

const ROUTES: &[Route] = routes! {
    PUT    "add-user"                    AddUser              USER   users::add;
    DELETE "remove-user"                 RemoveUser           USER   users::remove;
    PUT    "set-user-status"             SetUserStatus        USER   users::set_status;
    GET    "user-info"                   UserInfo             USER   users::show;
    GET    "list-users"                  ListUsers            USER   users::list;
    PUT    "update-group-members"        UpdateGroupMembers   ANY    groups::update;
    PUT    "set-group-status"            SetGroupStatus       GROUP  groups::set_status;
    GET    "group"                       GroupInfo            GROUP  groups::show;
    GET    "groups"                      ListGroups           GROUP  groups::list;
    PUT    "add-canned-policy"           AddPolicy            POLICY policies::put;
    DELETE "remove-canned-policy"        RemovePolicy         POLICY policies::remove;
    GET    "info-canned-policy"          PolicyInfo           POLICY policies::show;
    GET    "list-canned-policies"        ListPolicies         POLICY policies::list;
    POST   "idp/builtin/policy/attach"   AttachPolicy         ANY    attachments::attach;
    POST   "idp/builtin/policy/detach"   DetachPolicy         ANY    attachments::detach;
    PUT    "set-user-or-group-policy"    SetPolicy            ANY    attachments::replace;
    GET    "idp/builtin/policy-entities" PolicyEntities       ANY    attachments::list;
    PUT    "add-service-account"         AddServiceAccount    USER   access_keys::add;
    POST   "update-service-account"      UpdateServiceAccount KEY    access_keys::update;
    DELETE "delete-service-account"      DeleteServiceAccount KEY    access_keys::remove;
    GET    "info-service-account"        ServiceAccountInfo   KEY    access_keys::show;
    GET    "info-access-key"             AccessKeyInfo        KEY    access_keys::show;
    GET    "list-service-accounts"       ListServiceAccounts  USER   access_keys::list;
    GET    "list-access-keys-bulk"       ListAccessKeys       USER   access_keys::list_by_user;
    PUT    "set-bucket-quota"            SetBucketQuota       ANY    quota::set;
    GET    "get-bucket-quota"            GetBucketQuota       ANY    quota::show;
    GET    "info"                        ServerInfo           ANY    info::cluster;
    GET    "accountinfo"                 AccountInfo          ANY    info::account;
};

/// The call that a request is.
pub(super) fn find(method: &Method, path: &str) -> Result<&'static Route, AdminError> {
    if path.starts_with("/minio/admin/v4/") {
        return Err(AdminError::other_version());
    }
    let path = path.strip_prefix("/minio/admin/v3/");
    let found = ROUTES.iter().find(|route| Some(route.path) == path && route.method == method.as_str());
    found.ok_or_else(|| AdminError::unsupported("This call of MinIO's administration API"))
}
