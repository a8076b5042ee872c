//! Entities as they are printed. A kind names its columns, and one function knows the cell below each title.

use super::Kind;
use super::provider::rule_text;
use crate::output::OutputRecord;
use crate::units::printable;
use cairn_admin::iam::provider::Settings;
use cairn_admin::iam::related::NameRecord;
use cairn_admin::iam::{ClusterRights, EntityRecord};
use serde::Serialize;
use serde_json::json;
use std::marker::PhantomData;

/// An entity with the columns of `ls`, or with `WHOLE` those of `show`.
#[derive(Serialize)]
#[serde(transparent, bound = "")]
pub(super) struct Printed<K, const WHOLE: bool> {
    entity: EntityRecord,
    #[serde(skip)]
    kind: PhantomData<K>,
}

pub(super) type Listed<K> = Printed<K, false>;
pub(super) type Shown<K> = Printed<K, true>;

impl<K, const WHOLE: bool> Printed<K, WHOLE> {
    pub(super) fn new(entity: EntityRecord) -> Printed<K, WHOLE> {
        Printed { entity, kind: PhantomData }
    }
}

impl<K: Kind, const WHOLE: bool> OutputRecord for Printed<K, WHOLE> {
    const KIND: &'static str = K::TYPES[0];
    const COLUMNS: &'static str = if WHOLE { K::SHOWN } else { K::LISTED };

    fn cells(&self, _exact: bool) -> Vec<String> {
        let cells = Self::COLUMNS.split(", ").map(|title| cell(&self.entity, title.trim_start_matches('>')));
        cells
            .map(|cell| cell.filter(|text| !text.is_empty()).map_or_else(|| "-".to_owned(), |text| printable(&text)))
            .collect()
    }
}

fn cell(entity: &EntityRecord, title: &str) -> Option<String> {
    let words = |words: Vec<String>| words.join(" ");
    let one_line = |json: &str| json.lines().map(str::trim).collect::<Vec<_>>().join(" ");
    let settings = entity.settings.as_ref();
    Some(match title {
        "NAME" => entity.name.clone(),
        "ARN" => entity.arn.clone(),
        "CREATED" => entity.created.clone().unwrap_or_else(|| "built-in".to_owned()),
        "DESCRIPTION" => entity.description.clone(),
        "TAGS" => words(entity.tags.iter().map(|(name, value)| format!("{name}={value}")).collect()),
        "STATUS" => status(entity).to_owned(),
        "STOPPED" => entity.stopped.clone()?,
        "CLUSTER" => match entity.cluster? {
            ClusterRights::None => return None,
            ClusterRights::Monitor => "monitor".to_owned(),
            ClusterRights::Admin => "admin".to_owned(),
        },
        "PROVIDER" => entity.provider.clone()?,
        "SIGNED IN" => entity.signed_in.clone()?,
        "GROUPS" => words(entity.groups.clone()?),
        "POLICIES" => words(entity.policies.clone()?),
        "INLINE" => words(
            entity.inline_policies.as_ref()?.iter().map(|(name, text)| format!("{name}={}", one_line(text))).collect(),
        ),
        "MEMBERS" => entity.members?.to_string(),
        "MAX SESSION" => format!("{} s", entity.max_session_seconds?),
        "TRUST" => one_line(entity.trust.as_ref()?),
        "VERSION" => entity.version?.to_string(),
        "TEXT" => one_line(entity.text.as_ref()?),
        "ATTACHMENTS" => entity.attachments?.to_string(),
        "ADDRESS" => address(settings?)?.to_owned(),
        "SETTINGS" => settings?.openid.as_ref().map_or(json!(settings?.ldap), |issuer| json!(issuer)).to_string(),
        "CA" => settings?.ca.as_ref().map(|_| "its own".to_owned())?,
        "SECRET" => entity.has_secret?.then(|| "yes".to_owned())?,
        "RULES" => words(settings?.rules.iter().map(rule_text).collect()),
        _ => unreachable!("a kind has the column {title}, which no entity has"),
    })
}

fn status(entity: &EntityRecord) -> &'static str {
    match entity {
        EntityRecord { enabled: false, .. } => "disabled",
        EntityRecord { stopped: Some(_), .. } => "stopped",
        EntityRecord { approved: Some(false), .. } => "unapproved",
        _ => "enabled",
    }
}

fn address(Settings { openid, ldap, .. }: &Settings) -> Option<&str> {
    openid.as_ref().map(|issuer| &*issuer.issuer).or(ldap.as_ref().map(|directory| &*directory.url))
}

impl OutputRecord for NameRecord {
    const KIND: &'static str = "related";
    const COLUMNS: &'static str = "KIND, NAME";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![self.kind.clone(), printable(&self.name)]
    }
}
