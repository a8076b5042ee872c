//! An entity of any kind, as it is shown.

use super::provider::Settings;
use crate::moment;
use cairn_common::iam::{self, Details, Entity, EntityKind, EntityName, View};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One page of users, groups, roles, managed policies or providers, ordered by name.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Entities {
    /// Without their policies, groups and texts.
    pub entities: Vec<EntityRecord>,
    /// Pass it as cursor to continue. `null`: this was the last page.
    pub cursor: Option<String>,
}

/// What a user, or the members of a group, may do with the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "described variants are no plain enum in OpenAPI")]
pub enum ClusterRights {
    None,
    Monitor,
    Admin,
}

/// A user, group, role, managed policy or provider. What its kind does not have is absent.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
#[schemars(rename = "Entity")]
pub struct EntityRecord {
    /// What it is.
    #[schemars(extend("enum" = ["user", "group", "role", "policy", "provider"]))]
    pub kind: String,
    /// Its name.
    pub name: String,
    /// What policies name it by.
    pub arn: String,
    /// No other entity ever has it.
    pub id: String,
    /// When it was created. `null`: it is built in.
    pub created: Option<String>,
    /// Whether it is a policy that every account has, and none can change.
    pub builtin: bool,
    /// A description for people.
    pub description: String,
    /// Its tags.
    pub tags: BTreeMap<String, String>,
    /// `false`: it is disabled.
    pub enabled: bool,
    /// Users and groups: its own rights on the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterRights>,
    /// Users, groups and roles, but not in lists: the names of its managed policies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policies: Option<Vec<String>>,
    /// Users, groups and roles, but not in lists: the texts of its inline policies, by name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inline_policies: Option<BTreeMap<String, String>>,
    /// Users, but not in lists: the names of its groups, with those that its provider gives.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
    /// Users whose keys do not work: why.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped: Option<String>,
    /// Users that a sign-in made: the name of the provider, if that still exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// Users that a sign-in made: the last sign-in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signed_in: Option<String>,
    /// Groups: how many members it has, counted up to 1,000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub members: Option<u32>,
    /// Roles: the text of its trust policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trust: Option<String>,
    /// Roles: the longest life of its keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_session_seconds: Option<u32>,
    /// Policies, but not in lists: the text that counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// Policies: the number of the version that counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<u32>,
    /// Policies, but not built-in ones in lists: to how many it is attached, counted up to 1,000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attachments: Option<u32>,
    /// Providers: its settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings: Option<Settings>,
    /// Providers: whether an administrator of the cluster has registered it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approved: Option<bool>,
    /// Providers: whether it has a secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub has_secret: Option<bool>,
}

impl EntityRecord {
    /// Of a view with all aspects.
    pub(super) fn whole(view: View) -> EntityRecord {
        let names = |names: &[EntityName]| names.iter().map(|name| name.name.clone()).collect::<Vec<_>>();
        let kind = view.entity.name.kind;
        EntityRecord {
            policies: kind.has_policies().then(|| names(&view.attached)),
            inline_policies: kind.has_policies().then(|| view.entity.inline.clone()),
            groups: (kind == EntityKind::User).then(|| names(&view.groups)),
            text: view.entity.policy().map(|policy| policy.text().to_owned()),
            ..view.into()
        }
    }
}

impl From<View> for EntityRecord {
    fn from(View { entity, provider, related, stopped, .. }: View) -> EntityRecord {
        EntityRecord {
            stopped,
            provider: provider.map(|provider| provider.name),
            members: (entity.name.kind == EntityKind::Group).then_some(related),
            attachments: (entity.name.kind == EntityKind::Policy).then_some(related),
            ..entity.into()
        }
    }
}

impl From<Entity> for EntityRecord {
    fn from(entity: Entity) -> EntityRecord {
        let (arn, builtin) = (entity.arn(), entity.name.is_builtin());
        let Entity { name, description, tags, disabled, cluster, details, .. } = entity;
        let (kind, id, created) = (name.kind.to_string(), name.public_id(), moment(name.id.created().ms()));
        let (name, created, enabled) = (name.name, (!builtin).then_some(created), !disabled);
        let of_all =
            EntityRecord { kind, name, arn, id, created, builtin, description, tags, enabled, ..Default::default() };
        match details {
            Details::User(user) => EntityRecord {
                cluster: Some(cluster.into()),
                signed_in: user.external.map(|external| moment(external.signed_in.ms())),
                ..of_all
            },
            Details::Group => EntityRecord { cluster: Some(cluster.into()), ..of_all },
            Details::Role(role) => {
                EntityRecord { trust: Some(role.trust), max_session_seconds: Some(role.max_session_s), ..of_all }
            }
            Details::Policy(policy) => EntityRecord { version: Some(policy.default), ..of_all },
            Details::Provider(provider) => EntityRecord {
                approved: Some(provider.approved),
                has_secret: Some(provider.secret.is_some()),
                settings: Some(provider.settings.into()),
                ..of_all
            },
        }
    }
}

impl From<iam::ClusterRights> for ClusterRights {
    fn from(rights: iam::ClusterRights) -> ClusterRights {
        match rights {
            iam::ClusterRights::None => ClusterRights::None,
            iam::ClusterRights::Monitor => ClusterRights::Monitor,
            iam::ClusterRights::Admin => ClusterRights::Admin,
        }
    }
}

impl From<ClusterRights> for iam::ClusterRights {
    fn from(rights: ClusterRights) -> iam::ClusterRights {
        match rights {
            ClusterRights::None => iam::ClusterRights::None,
            ClusterRights::Monitor => iam::ClusterRights::Monitor,
            ClusterRights::Admin => iam::ClusterRights::Admin,
        }
    }
}
