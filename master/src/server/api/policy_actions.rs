//! Requests in policy terms: their actions and their condition values.

use super::access::Listing;
use super::incoming::Begun;
use super::payload::Payload;
use cairn_common::bucket::BucketChange;
use cairn_common::encryption::{Encryption, GatewayKey, KeyHolder};
use cairn_common::file::{Attributes, Condition, ETagCondition};
use cairn_common::policy::{Action, ConditionKey, Level};
use cairn_common::version::{LockChange, Retention, RetentionMode, VersionSelector};
use cairn_common::wire::command::Command;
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

/// Whether a request is about an upload, and can change nothing. An end without parts is refused, or repeats the result of the real one.
pub(super) fn asks_about_upload(request: &MasterRequest) -> bool {
    match request {
        MasterRequest::Parts { .. } | MasterRequest::Appended(_) => true,
        MasterRequest::Write { command, .. } => {
            matches!(command, Command::CompleteMultipart(end) if end.parts.is_empty())
        }
        _ => false,
    }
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

/// What is known about one of the objects of a request: the version, the condition on it, and the tags and the lock that it is given.
pub(super) fn facts_of(request: &MasterRequest, version: VersionSelector, now_ms: u64) -> Vec<(ConditionKey, String)> {
    let version = match version {
        VersionSelector::Version(version) => Some((ConditionKey::VersionId, version.to_string())),
        VersionSelector::Current | VersionSelector::AsOf(_) => None,
    };
    let MasterRequest::Write { command, .. } = request else {
        return version.into_iter().chain([(ConditionKey::ObjectCreation, false.to_string())]).collect();
    };
    let payload = Payload::of(command);
    let tags =
        payload.tags.into_iter().flatten().map(|(name, value)| (ConditionKey::RequestTag(name.clone()), value.clone()));
    let lock = match command {
        Command::SetLock { change: LockChange::Retention(retention), .. } => (*retention, None),
        Command::SetLock { change: LockChange::LegalHold(is_on), .. } => (None, Some(*is_on)),
        _ => payload
            .attributes
            .map_or((None, None), |(_, given)| (given.lock.retention, given.lock.legal_hold.then_some(true))),
    };
    version.into_iter().chain(tags).chain(facts_of_creation(command)).chain(facts_of_lock(lock, now_ms)).collect()
}

/// The tags, the lock and the condition that an upload was begun with.
pub(super) fn facts_of_upload(Begun { attributes, condition }: &Begun, now_ms: u64) -> Vec<(ConditionKey, String)> {
    let tags = attributes.tags.iter().map(|(name, value)| (ConditionKey::RequestTag(name.clone()), value.clone()));
    let lock = (attributes.lock.retention, attributes.lock.legal_hold.then_some(true));
    tags.chain(facts_of_lock(lock, now_ms)).chain(facts_of_condition(condition)).collect()
}

/// The headers that ask for an encryption.
pub(super) fn facts_of_encryption(encryption: &Encryption) -> Vec<(ConditionKey, String)> {
    let headers = match &encryption.holder {
        KeyHolder::Customer => vec![("-customer-algorithm", "AES256")],
        KeyHolder::Gateways(GatewayKey::Cluster) => vec![("", "AES256")],
        KeyHolder::Gateways(GatewayKey::Named(name)) => vec![("", "aws:kms"), ("-aws-kms-key-id", name.as_str())],
    };
    let fact = |(end, value): (&str, &str)| {
        (ConditionKey::Header(format!("x-amz-server-side-encryption{end}")), value.to_owned())
    };
    headers.into_iter().map(fact).collect()
}

fn facts_of_creation(command: &Command) -> impl Iterator<Item = (ConditionKey, String)> {
    let (condition, is_creation) = match command {
        Command::CommitFile(commit) => (Some(&commit.condition), true),
        Command::CompleteMultipart(complete) => (Some(&complete.condition), true),
        Command::CopyFile(copy) => (Some(&copy.condition), true),
        Command::RenameFile { condition, .. } => (Some(condition), true),
        Command::BeginMultipart { condition, .. } => (Some(&**condition), false),
        _ => (None, false),
    };
    condition.into_iter().flat_map(facts_of_condition).chain([(ConditionKey::ObjectCreation, is_creation.to_string())])
}

/// The headers that state a condition on the version that is replaced. `If-None-Match` counts only as `*`: policies demand it so that nothing
/// is replaced, and a list of tags replaces all other versions.
fn facts_of_condition(condition: &Condition) -> impl Iterator<Item = (ConditionKey, String)> {
    let if_match = condition.if_match.as_ref().map(|tags| match tags {
        ETagCondition::Any => (ConditionKey::IfMatch, "*".to_owned()),
        ETagCondition::OneOf(tags) => (ConditionKey::IfMatch, tags.join(",")),
    });
    let only_new = matches!(condition.if_none_match, Some(ETagCondition::Any));
    if_match.into_iter().chain(only_new.then(|| (ConditionKey::IfNoneMatch, "*".to_owned())))
}

fn facts_of_lock(
    (retention, hold): (Option<Retention>, Option<bool>),
    now_ms: u64,
) -> impl Iterator<Item = (ConditionKey, String)> {
    let of_retention = retention.into_iter().flat_map(move |Retention { mode, until_ms }| {
        let mode = if mode == RetentionMode::Compliance { "COMPLIANCE" } else { "GOVERNANCE" };
        [
            (ConditionKey::LockMode, mode.to_owned()),
            (ConditionKey::RetainUntil, (until_ms / 1000).to_string()),
            (ConditionKey::RetentionDays, until_ms.saturating_sub(now_ms).div_ceil(86_400_000).to_string()),
        ]
    });
    of_retention.chain(hold.map(|is_on| (ConditionKey::LegalHold, if is_on { "ON" } else { "OFF" }.to_owned())))
}
