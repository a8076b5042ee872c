//! The operations of IAM and STS, one row each: its name, the parameters that it honours, and what does it.
//!
//! No row says who may: the masters decide that of each call that it makes.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::parameters::Parameters;
use super::{account, entities, federation, keys, managed, policies, providers, sts};
use cairn_common::iam::EntityKind::{Group, Policy, Provider, Role, User};
use futures::future::BoxFuture;
use http::StatusCode;

/// Which API an operation is of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Service {
    Iam,
    Sts,
    /// The part of STS that is not signed: its callers have no key yet, and show a token or a password.
    Federation,
}

impl Service {
    /// As the scope of a signature has it.
    pub(super) fn name(self) -> &'static str {
        if self == Service::Iam { "iam" } else { "sts" }
    }

    /// The only version of its API.
    pub(super) fn version(self) -> &'static str {
        if self == Service::Iam { "2010-05-08" } else { "2011-06-15" }
    }
}

/// A row.
pub(super) struct Operation {
    pub(super) name: &'static str,
    pub(super) service: Service,
    /// A request with any other is refused.
    pub(super) parameters: &'static [&'static str],
    pub(super) run: for<'a> fn(&'a Call<'a>) -> BoxFuture<'a, Answer>,
}

impl Operation {
    /// The one that a request asks for.
    pub(super) fn find(parameters: &Parameters) -> Result<&'static Operation, Fault> {
        let refuse = |code: &'static str, message: String| Fault::new(StatusCode::BAD_REQUEST, code, message);
        let action = parameters.optional("Action");
        let action = action.ok_or_else(|| refuse("MissingAction", "the parameter Action is required".to_owned()))?;
        let found = OPERATIONS.iter().find(|operation| operation.name == action);
        let operation =
            found.ok_or_else(|| refuse("InvalidAction", format!("the operation {action:.64} is not supported")))?;
        let version = operation.service.version();
        if parameters.optional("Version").is_some_and(|given| given != version) {
            return Err(refuse("InvalidAction", format!("{action} is an operation of Version {version}")));
        }
        Ok(operation)
    }
}

/// `NAME(PARAMETERS) => FUNCTION(ARGUMENTS);`, where the function gets the call before its arguments.
macro_rules! operations {
    ($($service:ident { $($name:ident($($parameter:ident),*) => $module:ident::$run:ident($($argument:expr),*);)* })*) => {
        const OPERATIONS: &[Operation] = &[$($(Operation {
            name: stringify!($name),
            service: Service::$service,
            parameters: &[$(stringify!($parameter)),*],
            run: |call| Box::pin($module::$run(call $(, $argument)*)),
        },)*)*];
    };
}

operations! {
    Iam {
        CreateUser(UserName, Path, Tags) => entities::create(User);
        GetUser(UserName) => account::get_user();
        UpdateUser(UserName, NewUserName, NewPath) => entities::update(User);
        DeleteUser(UserName) => entities::delete(User);
        ListUsers(PathPrefix, Marker, MaxItems) => entities::list(User);
        TagUser(UserName, Tags) => entities::tag(User);
        UntagUser(UserName, TagKeys) => entities::untag(User);
        ListUserTags(UserName, Marker, MaxItems) => entities::list_tags(User);
        PutUserPolicy(UserName, PolicyName, PolicyDocument) => policies::put(User);
        GetUserPolicy(UserName, PolicyName) => policies::get(User);
        DeleteUserPolicy(UserName, PolicyName) => policies::delete(User);
        ListUserPolicies(UserName, Marker, MaxItems) => policies::list(User);
        AttachUserPolicy(UserName, PolicyArn) => policies::attach(User);
        DetachUserPolicy(UserName, PolicyArn) => policies::detach(User);
        ListAttachedUserPolicies(UserName, PathPrefix, Marker, MaxItems) => policies::list_attached(User);

        CreateAccessKey(UserName) => keys::create();
        UpdateAccessKey(UserName, AccessKeyId, Status) => keys::update();
        DeleteAccessKey(UserName, AccessKeyId) => keys::delete();
        ListAccessKeys(UserName, Marker, MaxItems) => keys::list();

        CreateGroup(GroupName, Path) => entities::create(Group);
        GetGroup(GroupName, Marker, MaxItems) => entities::get_group();
        UpdateGroup(GroupName, NewGroupName, NewPath) => entities::update(Group);
        DeleteGroup(GroupName) => entities::delete(Group);
        ListGroups(PathPrefix, Marker, MaxItems) => entities::list(Group);
        AddUserToGroup(GroupName, UserName) => entities::join();
        RemoveUserFromGroup(GroupName, UserName) => entities::leave();
        ListGroupsForUser(UserName, Marker, MaxItems) => entities::list_groups_of_user();
        PutGroupPolicy(GroupName, PolicyName, PolicyDocument) => policies::put(Group);
        GetGroupPolicy(GroupName, PolicyName) => policies::get(Group);
        DeleteGroupPolicy(GroupName, PolicyName) => policies::delete(Group);
        ListGroupPolicies(GroupName, Marker, MaxItems) => policies::list(Group);
        AttachGroupPolicy(GroupName, PolicyArn) => policies::attach(Group);
        DetachGroupPolicy(GroupName, PolicyArn) => policies::detach(Group);
        ListAttachedGroupPolicies(GroupName, PathPrefix, Marker, MaxItems) => policies::list_attached(Group);

        CreateRole(RoleName, Path, AssumeRolePolicyDocument, Description, MaxSessionDuration, Tags) => entities::create(Role);
        GetRole(RoleName) => entities::get(Role);
        UpdateRole(RoleName, Description, MaxSessionDuration) => entities::update(Role);
        UpdateRoleDescription(RoleName, Description) => entities::describe_role();
        UpdateAssumeRolePolicy(RoleName, PolicyDocument) => entities::trust();
        DeleteRole(RoleName) => entities::delete(Role);
        ListRoles(PathPrefix, Marker, MaxItems) => entities::list(Role);
        TagRole(RoleName, Tags) => entities::tag(Role);
        UntagRole(RoleName, TagKeys) => entities::untag(Role);
        ListRoleTags(RoleName, Marker, MaxItems) => entities::list_tags(Role);
        PutRolePolicy(RoleName, PolicyName, PolicyDocument) => policies::put(Role);
        GetRolePolicy(RoleName, PolicyName) => policies::get(Role);
        DeleteRolePolicy(RoleName, PolicyName) => policies::delete(Role);
        ListRolePolicies(RoleName, Marker, MaxItems) => policies::list(Role);
        AttachRolePolicy(RoleName, PolicyArn) => policies::attach(Role);
        DetachRolePolicy(RoleName, PolicyArn) => policies::detach(Role);
        ListAttachedRolePolicies(RoleName, PathPrefix, Marker, MaxItems) => policies::list_attached(Role);

        CreatePolicy(PolicyName, Path, PolicyDocument, Description, Tags) => entities::create(Policy);
        GetPolicy(PolicyArn) => entities::get(Policy);
        DeletePolicy(PolicyArn) => entities::delete(Policy);
        ListPolicies(Scope, OnlyAttached, PathPrefix, PolicyUsageFilter, Marker, MaxItems) => managed::list();
        TagPolicy(PolicyArn, Tags) => entities::tag(Policy);
        UntagPolicy(PolicyArn, TagKeys) => entities::untag(Policy);
        ListPolicyTags(PolicyArn, Marker, MaxItems) => entities::list_tags(Policy);
        ListEntitiesForPolicy(PolicyArn, EntityFilter, PathPrefix, PolicyUsageFilter, Marker, MaxItems) => managed::list_entities();
        CreatePolicyVersion(PolicyArn, PolicyDocument, SetAsDefault) => managed::create_version();
        GetPolicyVersion(PolicyArn, VersionId) => managed::get_version();
        DeletePolicyVersion(PolicyArn, VersionId) => managed::delete_version();
        ListPolicyVersions(PolicyArn, Marker, MaxItems) => managed::list_versions();
        SetDefaultPolicyVersion(PolicyArn, VersionId) => managed::set_default_version();

        CreateOpenIDConnectProvider(Url, ClientIDList, ThumbprintList, Tags) => providers::create();
        GetOpenIDConnectProvider(OpenIDConnectProviderArn) => providers::get();
        DeleteOpenIDConnectProvider(OpenIDConnectProviderArn) => entities::delete(Provider);
        ListOpenIDConnectProviders() => providers::list();
        TagOpenIDConnectProvider(OpenIDConnectProviderArn, Tags) => entities::tag(Provider);
        UntagOpenIDConnectProvider(OpenIDConnectProviderArn, TagKeys) => entities::untag(Provider);
        ListOpenIDConnectProviderTags(OpenIDConnectProviderArn, Marker, MaxItems) => entities::list_tags(Provider);
        AddClientIDToOpenIDConnectProvider(OpenIDConnectProviderArn, ClientID) => providers::add_audience();
        RemoveClientIDFromOpenIDConnectProvider(OpenIDConnectProviderArn, ClientID) => providers::remove_audience();
        UpdateOpenIDConnectProviderThumbprint(OpenIDConnectProviderArn, ThumbprintList) => providers::set_thumbprints();

        GetAccountSummary() => account::summarize();
        CreateAccountAlias(AccountAlias) => account::create_alias();
        DeleteAccountAlias(AccountAlias) => account::delete_alias();
        ListAccountAliases(Marker, MaxItems) => account::list_aliases();

        ListInstanceProfilesForRole(RoleName, Marker, MaxItems) => entities::list_none(Role, "InstanceProfiles");
        ListMFADevices(UserName, Marker, MaxItems) => entities::list_none(User, "MFADevices");
        ListSSHPublicKeys(UserName, Marker, MaxItems) => entities::list_none(User, "SSHPublicKeys");
        ListSigningCertificates(UserName, Marker, MaxItems) => entities::list_none(User, "Certificates");
        ListVirtualMFADevices(AssignmentStatus, Marker, MaxItems) => entities::list_none(User, "VirtualMFADevices");
        ListServiceSpecificCredentials(UserName, ServiceName, Marker, MaxItems) => entities::list_none(User, "ServiceSpecificCredentials");
        GetLoginProfile(UserName) => entities::no_login_profile();
        DeleteLoginProfile(UserName) => entities::no_login_profile();
    }
    Sts {
        GetCallerIdentity() => account::get_caller();
        GetSessionToken(DurationSeconds) => sts::get_session_token();
        AssumeRole(RoleArn, RoleSessionName, DurationSeconds, Policy, ExternalId) => sts::assume_role();
    }
    Federation {
        AssumeRoleWithWebIdentity(RoleArn, RoleSessionName, WebIdentityToken, DurationSeconds, Policy) => federation::assume_with_token();
        AssumeRoleWithLDAPIdentity(LDAPUsername, LDAPPassword, DurationSeconds, Policy, ConfigName) => federation::sign_in();
    }
}
