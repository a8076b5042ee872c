//! `bucket`: how buckets are configured. What is in them is the business of the other verbs.

use super::bucket_rules::{self, RulesArgs};
use super::policy_file::read_policy;
use super::records::{ActionRecord, count_cell, explain_hidden};
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::stdin;
use crate::transfer::{ItemOutcome, Tally, each};
use crate::units::{moment, parse_age, parse_size, size, visible_json};
use cairn_common::bucket::{BucketChange, Tags};
use cairn_common::encryption::GatewayKey;
use cairn_common::logging::LoggedBucket;
use cairn_common::policy::{Acl, ObjectOwnership, Policy, PolicyKind};
use cairn_common::text::{curly_quotes, read_text, read_text_from};
use cairn_common::version::Versioning;
use cairn_common::wire::command::AclChange;
use cairn_common::wire::master::{BucketAccess, BucketInfo, KeptHistory, MasterError};
use clap::{Args, Subcommand, ValueEnum};
use futures::stream;
use serde::Serialize;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Verbs of `bucket`.
#[derive(Subcommand, Debug)]
pub(crate) enum BucketVerb {
    /// Show bucket settings
    Info(InfoArgs),
    /// Change public access, tags, versioning and other settings
    Set(SetArgs),
    /// Show or change the quotas of buckets
    Quota(QuotaArgs),
    /// Show, replace or remove the policy of a bucket
    Policy(PolicyArgs),
    /// Show or change lifecycle, CORS, notifications, website and Object Lock, as JSON
    Rules(RulesArgs),
}

/// Arguments of `bucket info`.
#[derive(Args, Debug)]
pub(crate) struct InfoArgs {
    /// Buckets
    #[arg(required = true, value_name = "BUCKET")]
    buckets: Vec<String>,
}

/// Arguments of `bucket set`.
#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    /// Name of the bucket
    #[arg(value_name = "BUCKET")]
    bucket: String,
    /// Allow anonymous reads below this prefix and no other (may be repeated); "" is the whole bucket
    #[arg(long, value_name = "PREFIX", conflicts_with = "private")]
    public: Vec<String>,
    /// Allow no anonymous reads
    #[arg(long)]
    private: bool,
    /// Replace all tags of the bucket with these (may be repeated)
    #[arg(long, value_name = "NAME=VALUE", value_parser = label, conflicts_with = "no_tags")]
    tag: Vec<(String, String)>,
    /// Remove all tags
    #[arg(long)]
    no_tags: bool,
    /// Whether noncurrent versions are kept; once enabled, versioning can only be suspended
    #[arg(long, value_enum, value_name = "WHAT")]
    versioning: Option<VersioningArg>,
    /// Whether to encrypt everything that is stored from now on
    #[arg(long, value_name = "YES", value_parser = clap::value_parser!(bool), action = clap::ArgAction::Set)]
    encrypt: Option<bool>,
    /// Whether objects and the bucket can have ACLs, such as `x-amz-acl: public-read`; off: they belong to the bucket's
    /// owner, and ACLs are ignored
    #[arg(long, value_enum, value_name = "WHAT")]
    acls: Option<AclsArg>,
    /// How long past states can be read and changes undone, such as 30d; 0s: keep no history, and free what is kept
    #[arg(long, value_name = "AGE", value_parser = parse_age)]
    history: Option<Duration>,
    #[command(flatten)]
    dry: DryRun,
}

/// Whether noncurrent versions are kept.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum VersioningArg {
    /// Keep versions from now on
    On,
    /// Keep no new versions; existing ones stay
    Suspended,
}

/// Whether access control lists apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum AclsArg {
    /// ACLs apply
    On,
    /// ACLs are ignored; existing ones stay, and apply again if turned on
    Off,
}

/// Arguments of `bucket quota`.
#[derive(Args, Debug)]
pub(crate) struct QuotaArgs {
    /// Buckets
    #[arg(required = true, value_name = "BUCKET")]
    buckets: Vec<String>,
    /// Maximum size of all versions and open uploads, such as 500GiB; none: unlimited
    #[arg(long, value_name = "SIZE", value_parser = size_or_none)]
    max_size: Option<LimitArg>,
    /// Maximum number of files; none: unlimited
    #[arg(long, value_name = "N", value_parser = number_or_none)]
    max_files: Option<LimitArg>,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `bucket policy`.
#[derive(Args, Debug)]
pub(crate) struct PolicyArgs {
    /// Name of the bucket
    #[arg(value_name = "BUCKET")]
    bucket: String,
    /// JSON file with the new policy; - is standard input
    #[arg(long, value_name = "FILE", conflicts_with = "remove")]
    set: Option<PathBuf>,
    /// Remove the policy
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    dry: DryRun,
}

/// An upper bound, or that there is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LimitArg(Option<u64>);

fn size_or_none(text: &str) -> Result<LimitArg, String> {
    if text == "none" { Ok(LimitArg(None)) } else { parse_size(text).map(|size| LimitArg(Some(size))) }
}

fn number_or_none(text: &str) -> Result<LimitArg, String> {
    let number = |_| "write a number, or none".to_owned();
    if text == "none" { Ok(LimitArg(None)) } else { text.parse().map(|number| LimitArg(Some(number))).map_err(number) }
}

pub(super) fn label(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("write NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// A bucket and its settings.
#[derive(Serialize)]
struct SettingsRecord {
    bucket: String,
    created: String,
    tenant: u32,
    /// Whether this key is not shown what is in the bucket: then `files`, `bytes` and `history_bytes` are 0.
    usage_hidden: bool,
    files: u64,
    bytes: u64,
    /// Noncurrent versions and delete markers.
    versions: u64,
    version_bytes: u64,
    quota_bytes: Option<u64>,
    quota_files: Option<u64>,
    replicas: u8,
    replicas_follow: bool,
    versioning: &'static str,
    object_lock: bool,
    acls: bool,
    /// The bucket and prefix that its requests are logged to.
    access_log: Option<String>,
    encrypts: bool,
    /// Length of its history, in seconds.
    history: u64,
    /// Bytes that history and snapshots keep beside the files.
    history_bytes: u64,
    /// When its history starts, when the oldest part expires, and whether it is shortened because the disks are nearly full.
    #[serde(skip_serializing_if = "Option::is_none")]
    history_since: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    history_next_end: Option<String>,
    history_given_up: bool,
    public: Vec<String>,
    /// What else lets everybody do something with it: `policy`, `acl`.
    public_by: Vec<&'static str>,
    tags: Tags,
    lifecycle_rules: usize,
    cors_rules: usize,
    notifications: usize,
    /// The old store that it falls back to until its import is finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    old_store: Option<String>,
}

impl SettingsRecord {
    fn new(
        info: BucketInfo,
        access: Option<BucketAccess>,
        policy: Option<&Policy>,
        kept: Option<KeptHistory>,
    ) -> SettingsRecord {
        let settings = info.settings;
        let block = settings.public_access_block.unwrap_or_default();
        let lists = access.filter(BucketAccess::has_acls).map(|access| access.acl);
        let by_policy = policy.is_some_and(Policy::is_public) && !block.restrict;
        let by_acl = lists.as_ref().is_some_and(Acl::is_public) && !block.ignore_acls;
        SettingsRecord {
            bucket: info.name.to_string(),
            created: moment(info.created.ms()),
            tenant: info.tenant.0,
            usage_hidden: info.usage.visible().is_none(),
            files: info.usage.files,
            bytes: info.usage.bytes,
            versions: info.usage.versions,
            version_bytes: info.usage.version_bytes,
            quota_bytes: settings.quota.bytes,
            quota_files: settings.quota.files,
            replicas: info.replicas,
            replicas_follow: info.replicas_follow,
            versioning: match settings.versioning {
                Versioning::Off => "off",
                Versioning::Enabled => "on",
                Versioning::Suspended => "suspended",
            },
            object_lock: settings.lock.is_some(),
            acls: lists.is_some(),
            access_log: None,
            encrypts: settings.encrypts.is_some(),
            history: settings.history_ms / 1000,
            history_bytes: info.usage.past_bytes,
            history_since: kept.and_then(|kept| kept.since).map(|since| moment(since.ms())),
            history_next_end: kept.and_then(|kept| kept.next_end).map(|end| moment(end.ms())),
            history_given_up: kept.is_some_and(|kept| kept.given_up.is_some()),
            public: settings.public,
            public_by: [(by_policy, "policy"), (by_acl, "acl")].into_iter().filter(|by| by.0).map(|by| by.1).collect(),
            tags: settings.tags,
            lifecycle_rules: settings.lifecycle.len(),
            cors_rules: settings.cors.len(),
            notifications: settings.notifications.len(),
            old_store: None,
        }
    }
}

impl OutputRecord for SettingsRecord {
    const KIND: &'static str = "bucket_settings";
    const COLUMNS: &'static str = "\
        BUCKET, CREATED, >TENANT, >FILES, >SIZE, >VERSIONS SIZE, >MAX SIZE, >MAX FILES, >COPIES, VERSIONING, OBJECT LOCK, ACLS, \
        ACCESS LOG, ENCRYPTED, >HISTORY, >HISTORY SIZE, HISTORY SINCE, OLDEST ENDS, PUBLIC, TAGS, >LIFECYCLE RULES, >CORS RULES, >NOTIFICATIONS, OLD STORE";

    fn cells(&self, exact: bool) -> Vec<String> {
        let listed = |items: Vec<String>| if items.is_empty() { "-".to_owned() } else { items.join(" ") };
        let bound = |most: Option<u64>, show: &dyn Fn(u64) -> String| most.map_or_else(|| "-".to_owned(), show);
        vec![
            self.bucket.clone(),
            self.created.clone(),
            self.tenant.to_string(),
            count_cell(self.usage_hidden, self.files),
            count_cell(self.usage_hidden, size(self.bytes, exact)),
            count_cell(self.usage_hidden, size(self.version_bytes, exact)),
            bound(self.quota_bytes, &|bytes| size(bytes, exact)),
            bound(self.quota_files, &|files| files.to_string()),
            self.replicas.to_string(),
            self.versioning.to_owned(),
            if self.object_lock { "yes" } else { "no" }.to_owned(),
            if self.acls { "on" } else { "off" }.to_owned(),
            self.access_log.clone().unwrap_or_else(|| "-".to_owned()),
            if self.encrypts { "yes" } else { "no" }.to_owned(),
            age(self.history),
            count_cell(self.usage_hidden, size(self.history_bytes, exact)),
            match (&self.history_since, self.history_given_up) {
                (Some(since), true) => format!("{since} (what was before gave way, as the disks are nearly full)"),
                (since, _) => since.clone().unwrap_or_else(|| "-".to_owned()),
            },
            self.history_next_end.clone().unwrap_or_else(|| "-".to_owned()),
            {
                let prefixes = self.public.iter().map(|prefix| format!("{prefix:?}"));
                listed(prefixes.chain(self.public_by.iter().map(|by| format!("by its {by}"))).collect())
            },
            listed(self.tags.iter().map(|(name, value)| format!("{name}={value}")).collect()),
            self.lifecycle_rules.to_string(),
            self.cors_rules.to_string(),
            self.notifications.to_string(),
            self.old_store.clone().unwrap_or_else(|| "-".to_owned()),
        ]
    }
}

/// A length of time in the largest unit that it is a number of: `7d`.
fn age(seconds: u64) -> String {
    let units = [(86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let unit = units.into_iter().find(|(unit, _)| seconds > 0 && seconds.is_multiple_of(*unit));
    let (unit, name) = unit.unwrap_or((1, 's'));
    format!("{}{name}", seconds / unit)
}

/// What a bucket may hold, and what counts for that: files, noncurrent versions and open uploads.
#[derive(Serialize)]
struct QuotaRecord {
    bucket: String,
    /// Whether this key is not shown what is in the bucket: then `bytes` and `files` are 0.
    usage_hidden: bool,
    bytes: u64,
    quota_bytes: Option<u64>,
    files: u64,
    quota_files: Option<u64>,
}

impl OutputRecord for QuotaRecord {
    const KIND: &'static str = "quota";
    const COLUMNS: &'static str = ">SIZE, >MAX SIZE, >FILES, >MAX FILES, BUCKET";

    fn cells(&self, exact: bool) -> Vec<String> {
        let none = || "-".to_owned();
        vec![
            count_cell(self.usage_hidden, size(self.bytes, exact)),
            self.quota_bytes.map_or_else(none, |bytes| size(bytes, exact)),
            count_cell(self.usage_hidden, self.files),
            self.quota_files.map_or_else(none, |files| files.to_string()),
            self.bucket.clone(),
        ]
    }
}

/// The policy of a bucket.
#[derive(Serialize)]
struct PolicyRecord {
    bucket: String,
    policy: String,
}

impl OutputRecord for PolicyRecord {
    const KIND: &'static str = "bucket_policy";
    const COLUMNS: &'static str = "POLICY";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![self.policy.trim_end().to_owned()]
    }
}

/// Runs a verb of `bucket`.
pub(crate) async fn run(session: &CommandContext, verb: BucketVerb) -> Result<Tally, Failure> {
    match verb {
        BucketVerb::Info(args) => info(session, args).await,
        BucketVerb::Set(args) => set(session, args).await,
        BucketVerb::Quota(args) => quota(session, args).await,
        BucketVerb::Policy(args) => policy(session, args).await,
        BucketVerb::Rules(args) => bucket_rules::run(session, args).await,
    }
}

async fn info(session: &CommandContext, args: InfoArgs) -> Result<Tally, Failure> {
    let buckets = stream::iter(args.buckets.into_iter().map(|text| Remote::parse_bucket(&text)));
    each(session, buckets, |remote| async move {
        let client = session.clients.of(&remote).await?;
        let info = client.bucket(&remote.bucket).await.at(&remote)?;
        // Masters of release 0.1.0 cannot read these questions, and have no such lists. Others may not be for this key.
        let is_unknown = |error: &cairn_client::Error| {
            matches!(error, cairn_client::Error::Master(MasterError::BadRequest(_) | MasterError::Denied))
        };
        let access = match client.bucket_access(&remote.bucket).await {
            Err(cairn_client::Error::Master(MasterError::BadRequest(_))) => None,
            access => access.at(&remote)?,
        };
        let kept = match client.kept_history(&remote.bucket).await {
            Err(error) if is_unknown(&error) => None,
            kept => Some(kept.at(&remote)?),
        };
        let policy = match client.policy(&remote.bucket).await {
            Err(error) if is_unknown(&error) => None,
            policy => policy.at(&remote)?.and_then(|text| Policy::parse(&text, &remote.bucket).ok()),
        };
        let logged = match client.logging(&remote.bucket).await {
            Err(error) if is_unknown(&error) => None,
            logged => logged.at(&remote)?.0,
        };
        let access_log = logged.map(|LoggedBucket { logging, .. }| format!("{}/{}", logging.target, logging.prefix));
        let old_store = match client.old_store(&remote.bucket).await {
            Err(error) if is_unknown(&error) => None,
            store => store.at(&remote)?.0.map(|store| store.to_string()),
        };
        let record =
            SettingsRecord { access_log, old_store, ..SettingsRecord::new(info, access, policy.as_ref(), kept) };
        session.out.facts(&record)?;
        explain_hidden(session, record.usage_hidden);
        Ok(ItemOutcome::Done(0))
    })
    .await
}

async fn set(session: &CommandContext, args: SetArgs) -> Result<Tally, Failure> {
    let public = (args.private || !args.public.is_empty()).then_some(args.public);
    let tags = (args.no_tags || !args.tag.is_empty()).then(|| args.tag.into_iter().collect());
    let versioning = args.versioning.map(|keeping| match keeping {
        VersioningArg::On => Versioning::Enabled,
        VersioningArg::Suspended => Versioning::Suspended,
    });
    let history_ms = args.history.map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
    let encrypts = args.encrypt.map(|encrypts| encrypts.then_some(GatewayKey::Cluster));
    let owner_enforced = args.acls.filter(|acls| *acls == AclsArg::Off).map(|_| false);
    let change =
        BucketChange { public, tags, versioning, encrypts, history_ms, owner_enforced, ..BucketChange::default() };
    if args.acls == Some(AclsArg::On) {
        allow_acls(session, &args.bucket).await?;
        if change == BucketChange::default() {
            return Ok(Tally::one(0));
        }
    }
    if change == BucketChange::default() {
        let failure = Failure::new(Exit::Usage, "it is not said what is to be changed");
        return Err(failure.advise("cairn bucket set --help names what can be"));
    }
    change_one(session, &args.bucket, change).await
}

async fn allow_acls(session: &CommandContext, text: &str) -> Result<(), Failure> {
    let remote = Remote::parse_bucket(text)?;
    let client = session.clients.of(&remote).await?;
    let ownership = AclChange::Ownership(ObjectOwnership::BucketOwnerPreferred);
    client.set_acl(&remote.bucket, ownership).await.at(&remote)?;
    ActionRecord::of(session.verb, &remote).print(session)
}

async fn quota(session: &CommandContext, args: QuotaArgs) -> Result<Tally, Failure> {
    let QuotaArgs { buckets, max_size, max_files, .. } = args;
    let change = BucketChange {
        quota_bytes: max_size.map(|most| most.0),
        quota_files: max_files.map(|most| most.0),
        ..BucketChange::default()
    };
    if change != BucketChange::default() {
        let (buckets, change) = (stream::iter(buckets.into_iter().map(Ok)), &change);
        let one = |text: String| async move {
            change_one(session, &text, change.clone()).await.map(|_| ItemOutcome::Done(0))
        };
        return each(session, buckets, one).await;
    }
    let buckets = stream::iter(buckets.into_iter().map(|text| Remote::parse_bucket(&text)));
    each(session, buckets, |remote| async move {
        let client = session.clients.of(&remote).await?;
        let info = client.bucket(&remote.bucket).await.at(&remote)?;
        let usage_hidden = info.usage.visible().is_none();
        session.out.record(&QuotaRecord {
            bucket: info.name.to_string(),
            usage_hidden,
            bytes: info.usage.bytes + info.usage.version_bytes + info.usage.pending_bytes,
            quota_bytes: info.settings.quota.bytes,
            files: info.usage.files + info.usage.versions,
            quota_files: info.settings.quota.files,
        })?;
        explain_hidden(session, usage_hidden);
        Ok(ItemOutcome::Done(0))
    })
    .await
}

async fn change_one(session: &CommandContext, text: &str, change: BucketChange) -> Result<Tally, Failure> {
    let remote = Remote::parse_bucket(text)?;
    change.check().map_err(|problem| Failure::new(Exit::Usage, problem.to_string()).at(&remote))?;
    let client = session.clients.of(&remote).await?;
    client.set_bucket(&remote.bucket, change).await.at(&remote)?;
    ActionRecord::of(session.verb, &remote).print(session)?;
    Ok(Tally::one(0))
}

async fn policy(session: &CommandContext, args: PolicyArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse_bucket(&args.bucket)?;
    let at = |error: cairn_client::Error| Failure::from(error).at(&remote);
    let client = session.clients.of(&remote).await?;
    let wanted = match (&args.set, args.remove) {
        (Some(path), _) => Some(read_policy(session, Some(path), PolicyKind::Bucket(&remote.bucket)).await?),
        (None, true) => Some(None),
        (None, false) => None,
    };
    let Some(wanted) = wanted else {
        let none = || Failure::new(Exit::NotFound, "the bucket has no policy").at(&remote);
        let policy = client.policy(&remote.bucket).await.map_err(at)?.ok_or_else(none)?;
        let record = PolicyRecord { bucket: remote.bucket.to_string(), policy: visible_json(policy) };
        session.out.line(&record)?;
        return Ok(Tally::one(0));
    };
    client.set_policy(&remote.bucket, wanted).await.map_err(at)?;
    ActionRecord::of("bucket policy", &remote).print(session)?;
    Ok(Tally::one(0))
}

/// The text of a file, or of standard input. `what`: to be done, for errors.
pub(super) async fn read_file(session: &CommandContext, path: &Path, what: &str) -> Result<String, Failure> {
    let from = (path != Path::new("-")).then(|| path.to_owned());
    if from.is_none() {
        stdin::check()?;
    }
    let text = session.pool.run(move || from.map_or_else(|| read_text_from(std::io::stdin()), |from| read_text(&from)));
    text.await.map_err(|error| Failure::local(path, what, &error))
}

/// The same for JSON.
pub(super) async fn read_json(session: &CommandContext, path: &Path, what: &str) -> Result<String, Failure> {
    let text = read_file(session, path, what).await?;
    match curly_quotes(&text).filter(|_| serde_json::from_str::<serde_json::Value>(&text).is_err()) {
        Some(cause) => Err(Failure::new(Exit::Usage, cause).at(path.display())),
        None => Ok(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_is_a_number_or_none() {
        assert_eq!(size_or_none("none"), Ok(LimitArg(None)));
        assert_eq!(size_or_none("1KiB"), Ok(LimitArg(Some(1024))));
        assert_eq!(number_or_none("7"), Ok(LimitArg(Some(7))));
        assert!(number_or_none("-1").is_err() && size_or_none("much").is_err());
    }
}
