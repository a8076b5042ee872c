//! How policies name accounts, principals, and actions that are not on buckets.

use super::pattern::{Pattern, Steps};
use crate::iam::{EntityKind, IamId};
use crate::ids::TenantId;
use crate::limits::POLICY_STEPS_MAX;
use crate::logging::account;
use serde::{Deserialize, Serialize};

/// To see all buckets of the account.
pub const LIST_ALL_BUCKETS: &str = "s3:ListAllMyBuckets";
/// To do with a bucket what S3 has no word for: quotas, history, snapshots, forks, purges and imports.
pub const ADMINISTER_BUCKET: &str = "cairn:AdministerBucket";

/// Actions by service, apart from those of [`Action`](super::Action). Some are never asked for: policies that were written for AWS or MinIO
/// have them, and a name that is not here is a mistake that must be found when the policy is given.
const ACTIONS: &[(&str, &str)] = &[
    ("cairn", "AdministerBucket Explain ReadAuditLog"),
    (
        "s3",
        "ListAllMyBuckets GetAccountPublicAccessBlock PutAccountPublicAccessBlock ListAccessPoints GetAccessPoint ListTagsForResource \
         TagResource UntagResource HeadBucket ForceDeleteBucket ListenBucketNotification ListenNotification DeleteBucketCors \
         ResetBucketReplicationState PutObjectFanOut",
    ),
    ("sts", "AssumeRole AssumeRoleWithWebIdentity GetCallerIdentity GetSessionToken TagSession SetSourceIdentity"),
    (
        "iam",
        "CreateUser GetUser UpdateUser DeleteUser ListUsers TagUser UntagUser ListUserTags \
         PutUserPolicy GetUserPolicy DeleteUserPolicy ListUserPolicies AttachUserPolicy DetachUserPolicy ListAttachedUserPolicies \
         CreateGroup GetGroup UpdateGroup DeleteGroup ListGroups AddUserToGroup RemoveUserFromGroup ListGroupsForUser \
         PutGroupPolicy GetGroupPolicy DeleteGroupPolicy ListGroupPolicies AttachGroupPolicy DetachGroupPolicy ListAttachedGroupPolicies \
         CreateRole GetRole UpdateRole UpdateRoleDescription UpdateAssumeRolePolicy DeleteRole ListRoles TagRole UntagRole ListRoleTags \
         PutRolePolicy GetRolePolicy DeleteRolePolicy ListRolePolicies AttachRolePolicy DetachRolePolicy ListAttachedRolePolicies \
         CreatePolicy GetPolicy DeletePolicy ListPolicies TagPolicy UntagPolicy ListPolicyTags ListEntitiesForPolicy \
         CreatePolicyVersion GetPolicyVersion DeletePolicyVersion ListPolicyVersions SetDefaultPolicyVersion \
         CreateAccessKey UpdateAccessKey DeleteAccessKey ListAccessKeys GetAccessKeyLastUsed \
         CreateOpenIDConnectProvider GetOpenIDConnectProvider UpdateOpenIDConnectProvider DeleteOpenIDConnectProvider \
         ListOpenIDConnectProviders TagOpenIDConnectProvider UntagOpenIDConnectProvider ListOpenIDConnectProviderTags \
         AddClientIDToOpenIDConnectProvider RemoveClientIDFromOpenIDConnectProvider UpdateOpenIDConnectProviderThumbprint \
         GetAccountSummary CreateAccountAlias DeleteAccountAlias ListAccountAliases \
         PassRole ChangePassword GetAccountPasswordPolicy GetLoginProfile ListInstanceProfilesForRole ListMFADevices",
    ),
];
/// Services beside S3 that policies for S3 speak of. Cairn asks for none of their actions.
const FOREIGN_SERVICES: &[&str] = &["admin", "kms", "s3-object-lambda", "s3express", "s3tables"];

/// Whether a name or pattern, in small letters, stands for an action that is not on a bucket.
pub fn is_other_action(wanted: &str) -> bool {
    let (pattern, steps) = (Pattern::new(wanted), Steps::new(POLICY_STEPS_MAX));
    let mut all =
        ACTIONS.iter().flat_map(|(service, names)| names.split(' ').map(move |name| format!("{service}:{name}")));
    wanted.split_once(':').is_some_and(|(service, _)| FOREIGN_SERVICES.contains(&service))
        || all.any(|action| pattern.matches(&action.to_ascii_lowercase(), &steps))
}

/// A user or a role as a policy names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PrincipalName {
    /// Of which account.
    pub tenant: TenantId,
    /// A user or a role.
    pub kind: EntityKind,
    /// What follows `user/` or `role/`: its path and name, or the id of an access key.
    pub written: String,
}

impl PrincipalName {
    /// Its name without its path.
    pub fn name(&self) -> &str {
        self.written.rsplit('/').next().unwrap_or_default()
    }
}

/// Whom the names in a policy meant when it was set: a later user or role of the same name is another one.
pub type Bindings = Vec<(PrincipalName, IamId)>;

/// The tenant that the id of an owner stands for: 64 hex digits.
pub(super) fn owner(id: &str) -> Option<TenantId> {
    Some(id).filter(|id| id.len() == 64).and_then(|id| u32::from_str_radix(id, 16).ok()).map(TenantId)
}

/// The tenant that the number of an account stands for.
pub(crate) fn tenant(number: &str) -> Option<TenantId> {
    let digits = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    digits.then(|| number.parse().ok()).flatten().map(TenantId)
}

/// An account in 12 digits; any other text as it is.
pub(super) fn same_account(text: &str) -> String {
    owner(text).or_else(|| tenant(text)).map_or_else(|| text.to_owned(), account)
}

/// An ARN of IAM with its account in 12 digits. One without an account is in the caller's.
pub(super) fn canonical_arn(arn: &str) -> String {
    match arn.strip_prefix("arn:aws:iam::").and_then(|rest| rest.split_once(':')) {
        Some(("", rest)) => format!("arn:aws:iam::${{aws:PrincipalAccount}}:{rest}"),
        Some((number, rest)) => format!("arn:aws:iam::{}:{rest}", same_account(number)),
        None => arn.to_owned(),
    }
}
