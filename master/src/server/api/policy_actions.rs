//! Requests in policy terms: their actions and their condition values.

use super::access::Listing;
use super::payload::Payload;
use cairn_common::bucket::BucketChange;
use cairn_common::file::Attributes;
use cairn_common::policy::{Action, ConditionKey, Level};
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::{MasterRequest, RequestContext, Right};
use std::collections::BTreeMap;

pub(super) fn with_bypass(action: Action, bypass: bool) -> Vec<Action> {
    if bypass { vec![action, Action::BypassGovernanceRetention] } else { vec![action] }
}

/// What storing something does beside storing bytes, each of which is an action of its own.
pub(super) fn of_attributes(attributes: &Attributes) -> impl Iterator<Item = Action> {
    let each = [
        (!attributes.tags.is_empty(), Action::PutObjectTagging),
        (attributes.lock.retention.is_some(), Action::PutObjectRetention),
        (attributes.lock.legal_hold, Action::PutObjectLegalHold),
    ];
    each.into_iter().filter_map(|(does, action)| does.then_some(action))
}

/// What a change of settings is. Quotas and history are not of S3.
pub(super) fn of_change(change: &BucketChange) -> Vec<Action> {
    let BucketChange {
        quota_bytes,
        quota_files,
        public,
        tags: _,
        versioning,
        lock,
        lifecycle: _,
        cors: _,
        website: _,
        public_access_block,
        owner_enforced,
        encrypts,
        history_ms,
        notifications: _,
        seen: _,
    } = change;
    let each = [
        // A caller that may make a bucket public by policy may also do so by prefixes.
        (public.is_some(), Action::PutBucketPolicy),
        (versioning.is_some(), Action::PutBucketVersioning),
        (lock.is_some(), Action::PutBucketObjectLockConfiguration),
        (public_access_block.is_some(), Action::PutBucketPublicAccessBlock),
        (owner_enforced.is_some(), Action::PutBucketOwnershipControls),
        (encrypts.is_some(), Action::PutEncryptionConfiguration),
    ];
    let mut actions: Vec<Action> = each.into_iter().filter_map(|(changes, action)| changes.then_some(action)).collect();
    actions.extend(change.settings().map(|value| value.action()));
    if quota_bytes.is_some() || quota_files.is_some() || history_ms.is_some() || actions.is_empty() {
        actions.push(Action::Own(Right::Admin));
    }
    actions
}

/// Whether an action reads something about an object.
pub(super) fn looks_at_object(action: Action) -> bool {
    action.level() == Level::Object && action.name().starts_with("Get")
}

/// What is known about a request. What it does counts, whatever a gateway read in an address.
pub(super) fn condition_values(
    listing: Option<Listing<'_>>,
    asking: &RequestContext,
) -> BTreeMap<ConditionKey, String> {
    let mut facts: BTreeMap<ConditionKey, String> = asking.facts.iter().cloned().collect();
    if let Some(Listing { prefix, delimiter }) = listing {
        // Of a request of S3 the gateway knows whether there was such a parameter at all.
        if asking.action.is_none() || !prefix.is_empty() || facts.contains_key(&ConditionKey::Prefix) {
            facts.insert(ConditionKey::Prefix, prefix.to_owned());
        }
        facts.retain(|fact, value| *fact != ConditionKey::Delimiter || value.is_empty());
        facts.extend(delimiter.map(|delimiter| (ConditionKey::Delimiter, delimiter.to_owned())));
    }
    facts
}

/// What is known about one of the objects of a request: the version, and the labels that it is given.
pub(super) fn facts_of(request: &MasterRequest, version: VersionSelector) -> Vec<(ConditionKey, String)> {
    let version = match version {
        VersionSelector::Version(version) => Some((ConditionKey::VersionId, version.to_string())),
        VersionSelector::Current | VersionSelector::AsOf(_) => None,
    };
    let tags = match request {
        MasterRequest::Write { command, .. } => Payload::of(command).tags,
        _ => None,
    };
    let tags = tags.into_iter().flatten().map(|(name, value)| (ConditionKey::RequestTag(name.clone()), value.clone()));
    version.into_iter().chain(tags).collect()
}
