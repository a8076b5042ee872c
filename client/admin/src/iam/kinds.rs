//! The five operations of each kind of entity: their routes, and which changes their bodies take.

use super::changes::with_changes;
use super::{ACCOUNT, ACCOUNT_AND_PAGE, Entities, EntityRecord, Named, list};
use crate::operation::{Done, PageLimit, Parameter, Route, operations};
use crate::{AdminError, Operation};
use cairn_client::Client;
use cairn_common::iam::EntityKind;
use schemars::JsonSchema;
use serde::Deserialize;

operations! {
    ListUsers, CreateUser, GetUser, PatchUser, DeleteUser,
    ListGroups, CreateGroup, GetGroup, PatchGroup, DeleteGroup,
    ListRoles, CreateRole, GetRole, PatchRole, DeleteRole,
    ListManagedPolicies, CreateManagedPolicy, GetManagedPolicy, PatchManagedPolicy, DeleteManagedPolicy,
    ListProviders, CreateProvider, GetProvider, PatchProvider, DeleteProvider,
}

/// Declares a request about one entity, with its own fields and these sets of changes, and what it does with the entity.
macro_rules! about_one {
    (
        $kind:ident, $route:expr, $(#[$meta:meta])* $name:ident { $($own:tt)* } [$($sets:ident)*],
        |$request:pat_param, $named:ident, $client:ident| -> $output:ty $run:block
    ) => {
        with_changes! {
            {
                #[derive(Deserialize, JsonSchema)]
                $(#[$meta])*
                $name {
                    /// Name or number of the account. Default: the caller's.
                    pub account: Option<String>,
                    /// Its name: up to 128 letters, digits and `_+=,.@-`, in any case.
                    pub name: String,
                    $($own)*
                }
            }
            [] $($sets)*
        }

        impl Operation for $name {
            const ROUTE: Route = $route.about_identities();
            type Output = $output;

            async fn run(self, $client: &Client) -> Result<$output, AdminError> {
                let $named = Named { account: self.account.clone(), target: EntityKind::$kind.named(&self.name) };
                let $request = self;
                $run
            }
        }
    };
}

/// Declares the operations of a kind. A patch takes the changes of a creation, and those behind its own name.
macro_rules! kind {
    (
        $kind:ident at $path:literal;
        $(#[$list_meta:meta])* $list:ident;
        $(#[$create_meta:meta])* $create:ident [$($new:ident)*];
        $(#[$get_meta:meta])* $get:ident;
        $(#[$patch_meta:meta])* $patch:ident [$($more:ident)*];
        $(#[$delete_meta:meta])* $delete:ident;
    ) => {
        #[derive(Debug, Deserialize, JsonSchema)]
        $(#[$list_meta])*
        pub struct $list {
            /// Name or number of the account. Default: the caller's.
            pub account: Option<String>,
            /// Maximum number of them in a page.
            #[serde(default)]
            pub limit: PageLimit,
            /// The cursor of the previous page.
            pub cursor: Option<String>,
        }

        impl Operation for $list {
            const ROUTE: Route = Route::get($path).about_identities().query(ACCOUNT_AND_PAGE);
            type Output = Entities;

            async fn run(self, client: &Client) -> Result<Entities, AdminError> {
                list(client, self.account.as_deref(), EntityKind::$kind, self.limit, self.cursor).await
            }
        }

        about_one! {
            $kind, Route::post($path).query(ACCOUNT).body(), $(#[$create_meta])* $create {} [$($new)*],
            |mut request, named, client| -> EntityRecord { named.create(client, request.take_changes()).await }
        }
        about_one! {
            $kind, Route::get(concat!($path, "/{name}")).query(ACCOUNT), $(#[$get_meta])* $get {} [],
            |_request, named, client| -> EntityRecord { named.get(client).await }
        }
        about_one! {
            $kind, Route::patch(concat!($path, "/{name}")).query(ACCOUNT).body(),
            $(#[$patch_meta])* $patch {} [$($new)* $($more)*],
            |mut request, named, client| -> EntityRecord { named.edit(client, request.take_changes()).await }
        }
        about_one! {
            $kind, Route::delete(concat!($path, "/{name}")).query(ACCOUNT_AND_FORCE),
            $(#[$delete_meta])* $delete {
                /// Also delete its keys and inline policies, and end its memberships and attachments. Without it, those are a conflict.
                #[serde(default)]
                pub force: bool,
            } [],
            |request, named, client| -> Done { named.delete(client, request.force).await.map(|()| Done) }
        }
    };
}

const ACCOUNT_AND_FORCE: &[Parameter] = &[Parameter::Text("account"), Parameter::Flag("force")];

kind! {
    User at "users";
    /// List users.
    ListUsers;
    /// Create a user.
    #[schemars(extend("example" = { "name": "ann", "attach": ["ManageOwnKeys"] }))]
    CreateUser [labels status cluster attach join];
    /// Get a user, with its groups and policies.
    GetUser;
    /// Change a user.
    #[schemars(extend("example" = { "enabled": false }))]
    PatchUser [rename detach leave];
    /// Delete a user.
    DeleteUser;
}

kind! {
    Group at "groups";
    /// List groups.
    ListGroups;
    /// Create a group.
    #[schemars(extend("example" = { "name": "readers", "attach": ["AmazonS3ReadOnlyAccess"] }))]
    CreateGroup [labels status cluster attach];
    /// Get a group, with its policies.
    GetGroup;
    /// Change a group.
    ///
    /// Members join and leave it by a change of the user.
    #[schemars(extend("example" = { "attach": ["ManageOwnKeys"] }))]
    PatchGroup [rename detach];
    /// Delete a group.
    DeleteGroup;
}

kind! {
    Role at "roles";
    /// List roles.
    ListRoles;
    /// Create a role.
    #[schemars(extend("example" = {
        "name": "backup",
        "trust": r#"{"Statement": {"Effect": "Allow", "Principal": {"AWS": "000000000001"}, "Action": "sts:AssumeRole"}}"#
    }))]
    CreateRole [labels status attach trust];
    /// Get a role, with its policies.
    GetRole;
    /// Change a role.
    #[schemars(extend("example" = { "max_session_seconds": 7200 }))]
    PatchRole [detach];
    /// Delete a role. Its temporary keys stop working.
    DeleteRole;
}

kind! {
    Policy at "policies";
    /// List managed policies, the built-in ones first.
    ListManagedPolicies;
    /// Create a managed policy.
    ///
    /// The detail of an error in the text names its line: `line 7: …`.
    #[schemars(extend("example" = {
        "name": "read-photos",
        "text": r#"{"Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}}"#
    }))]
    CreateManagedPolicy [labels text];
    /// Get a managed policy, with its text.
    GetManagedPolicy;
    /// Change a managed policy.
    ///
    /// Another text becomes a new version, for which the oldest of five makes room.
    #[schemars(extend("example" = { "description": "For the web site" }))]
    PatchManagedPolicy [];
    /// Delete a managed policy.
    DeleteManagedPolicy;
}

kind! {
    Provider at "providers";
    /// List identity providers.
    ListProviders;
    /// Create an identity provider.
    ///
    /// It is contacted and believed only once an administrator of the cluster has created or approved it.
    #[schemars(extend("example" = {
        "name": "pods",
        "settings": { "openid": { "issuer": "https://issuer.example", "audiences": ["cairn"] } }
    }))]
    CreateProvider [labels status settings];
    /// Get an identity provider, without its secret.
    GetProvider;
    /// Change an identity provider.
    #[schemars(extend("example" = { "enabled": false }))]
    PatchProvider [approve];
    /// Delete an identity provider. Its users stay, and their keys stop working.
    DeleteProvider;
}
