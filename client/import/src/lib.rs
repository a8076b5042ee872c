//! Bringing a bucket from another S3 store. The command line, gateways that make a pass, and gateways that fetch one object all do it with an
//! [`Importer`].
//!
//! Both sides are asked over S3, so all that belongs to a PUT belongs to an imported object: encryption, checksums, quotas. Nothing is written to the old
//! store, and nothing is remembered: a [`Comparison`] finds what is missing, and masters refuse a version that comes twice. So every step can be
//! interrupted and repeated.

mod acl;
mod adapt;
mod bucket;
mod compare;
mod cut;
mod details;
mod difference;
mod interim;
mod listing;
pub mod minio;
mod multipart;
mod object;
pub mod origin;
mod ranges;
mod report;
pub mod s3_client;
mod settings;
pub mod signing;
mod unseen;

pub use adapt::DRY_RUN_HEADER;
pub use bucket::{S3Bucket, patiently};
pub use compare::Comparison;
pub use difference::{Difference, KeyState};
pub use listing::StoredVersion;
pub use settings::{MINIO_CORS, Setting, SettingOutcome, SettingState};
pub use unseen::Unseen;

use crate::s3_client::S3Failure;
use cairn_common::import::ImportOptions;
use cairn_common::seam::{Clock as _, SystemClock};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use listing::{Listing, StoredKey};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// Called with the number of bytes read from the old store; they pass on when it is done.
pub type Flow = Arc<dyn Fn(usize) -> BoxFuture<'static, ()> + Send + Sync>;

/// Brings what one bucket has into another. All of its methods are cancel-safe.
pub struct Importer {
    /// In the old store.
    pub source: Arc<S3Bucket>,
    /// In Cairn.
    pub target: Arc<S3Bucket>,
    prefix: String,
    options: ImportOptions,
    flow: Flow,
    learnt: Arc<Learnt>,
    /// What the command line was told to leave out; `None`: a gateway works, which does not know that.
    without: Option<Vec<Setting>>,
    /// Whether settings are only judged.
    dry_run: bool,
    public: acl::PublicAcls,
}

/// What is found out about both buckets once, when an object needs it.
#[derive(Default)]
pub struct Learnt {
    /// Whether objects of the old store have access control lists.
    has_acls: OnceCell<bool>,
    /// Whether the old store's bucket has object lock.
    has_locks: OnceCell<bool>,
    /// Whether the bucket here encrypts everything by default.
    encrypts_all: OnceCell<bool>,
}

/// What was done about a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// Bytes of the versions that were copied; `None`: none was missing.
    pub copied: Option<u64>,
    /// Whether something was removed here.
    pub removed: bool,
    /// Whether tags, a lock or an access control list were changed.
    pub amended: bool,
    /// What did not come along with it, each with the reason.
    pub left_out: BTreeSet<String>,
}

impl Importer {
    /// For the keys that start with `prefix`.
    pub fn new(source: Arc<S3Bucket>, target: Arc<S3Bucket>, prefix: &str, options: ImportOptions) -> Importer {
        Importer {
            source,
            target,
            prefix: prefix.to_owned(),
            options,
            flow: Arc::new(|_| std::future::ready(()).boxed()),
            learnt: Arc::default(),
            without: None,
            dry_run: false,
            public: acl::PublicAcls::default(),
        }
    }

    /// The same for a command that leaves these settings out. In a dry run it judges settings as ever, and sets none.
    pub fn for_command(self, without: &[Setting], dry_run: bool) -> Importer {
        Importer { without: Some(without.to_vec()), dry_run, ..self }
    }

    /// Whether a setting was not left out, as far as is known.
    pub fn wants(&self, setting: Setting) -> bool {
        self.without.as_ref().is_none_or(|without| !without.contains(&setting))
    }

    /// The same, counting or slowing the bytes that it copies.
    pub fn with_flow(self, flow: Flow) -> Importer {
        Importer { flow, ..self }
    }

    /// The same, knowing what others between the same buckets have found out.
    pub fn sharing(self, learnt: &Arc<Learnt>) -> Importer {
        Importer { learnt: Arc::clone(learnt), ..self }
    }

    /// Compares all keys.
    pub fn compare(&self) -> Comparison {
        Comparison::new((&self.source, &self.target), &self.prefix, self.options.versions)
    }

    /// Makes a key here what it is in the old store, as far as the options say. What is done is durable, also if the rest fails.
    pub async fn apply(&self, difference: &Difference) -> Result<Applied, S3Failure> {
        let key = difference.key.as_str();
        let mut applied = Applied::default();
        let mut after_ms = difference.newest_here_ms;
        for version in &difference.missing {
            after_ms = self.copy(key, version, after_ms, &mut applied).await?;
        }
        if self.options.details {
            for (there, here) in &difference.pairs {
                self.amend(key, (there, here), &mut applied).await?;
            }
        }
        if self.options.deletes && !difference.gone.is_empty() {
            applied.removed = self.remove_gone(key).await?;
        }
        Ok(applied)
    }

    /// Copies the missing versions of a key. If none is, `current` of the old store becomes the current version here.
    pub async fn fetch(&self, key: &str, current: Option<StoredVersion>) -> Result<Applied, S3Failure> {
        let mut here = Listing::of_target(&self.target, key).find(key).await?;
        if self.options.versions {
            let difference = self.difference(key, self.versions_there(key).await?, here.clone());
            if !difference.missing.is_empty() {
                return self.apply(&difference).await;
            }
        }
        // Also where later versions were removed there, which stay here.
        here.truncate(1);
        let found = StoredKey { key: key.to_owned(), versions: Vec::from_iter(current) };
        self.apply(&Difference::of(found, here, false, SystemClock::new().wall_ms())).await
    }

    /// Whether the old store has versions of a key that can be copied.
    pub async fn lacks_versions(&self, key: &str) -> Result<bool, S3Failure> {
        let there = self.versions_there(key).await?;
        if there.is_empty() {
            return Ok(false);
        }
        let here = Listing::of_target(&self.target, key).find(key).await?;
        Ok(!self.difference(key, there, here).missing.is_empty())
    }

    async fn versions_there(&self, key: &str) -> Result<Vec<StoredVersion>, S3Failure> {
        match Listing::new(&self.source, key, true).find(key).await {
            // The bucket here keeps versions, and the old store knows of none.
            Err(failure) if failure.is_absent() => Ok(Vec::new()),
            there => there,
        }
    }

    fn difference(&self, key: &str, versions: Vec<StoredVersion>, here: Vec<StoredVersion>) -> Difference {
        let there = StoredKey { key: key.to_owned(), versions };
        Difference::of(there, here, self.options.versions, SystemClock::new().wall_ms())
    }

    /// Removes what an import has brought of a key and is gone there. Both sides are asked for it by name first: listings leave things out.
    async fn remove_gone(&self, key: &str) -> Result<bool, S3Failure> {
        let here = Listing::of_target(&self.target, key).find(key).await?;
        let there = Listing::new(&self.source, key, self.options.versions).find(key).await?;
        if there.is_empty() && self.source.has(key).await? {
            return Ok(false);
        }
        let gone = self.difference(key, there, here).gone;
        // The oldest first, so that none of them becomes current for a moment.
        for version in gone.iter().rev() {
            let (query, mut headers) = match self.options.versions {
                true => (version.query(), Vec::new()),
                false => (Vec::new(), vec![origin::header(version.modified_ms + 1, "")]),
            };
            headers.extend((!version.is_marker).then(|| version.if_match()));
            origin::unless_overtaken(self.target.ask("DELETE", key, &query, &headers).await)?;
        }
        Ok(!gone.is_empty())
    }
}
