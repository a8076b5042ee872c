//! What the key of the old store may not see.
//!
//! S3 leaves locks and the count of tags out of an object's headers, without an error, unless the key may ask for them. Only asking for them tells
//! an object without a lock from a key without the right.

use super::{Importer, Setting};
use crate::s3_client::{Element, S3Failure};
use http::HeaderMap;

/// The name that is asked about in a bucket without objects. Stores check rights before they look for it.
const NO_OBJECT: &str = "cairn-import-probe";

/// Something about objects that the key may not see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unseen {
    /// What it is.
    pub what: &'static str,
    /// The actions that the key needs for it.
    pub rights: &'static str,
    /// The setting that leaves it out.
    pub setting: Setting,
}

const LOCKS: Unseen =
    Unseen { what: "object lock", rights: "s3:GetBucketObjectLockConfiguration", setting: Setting::ObjectLock };
/// Sub-resources of an object, each with the header that shows a lock.
const LOCK_PARTS: [(&str, &str, Unseen); 2] = [
    ("retention", "x-amz-object-lock-mode", Unseen { what: "retention", rights: "s3:GetObjectRetention", ..LOCKS }),
    (
        "legal-hold",
        "x-amz-object-lock-legal-hold",
        Unseen { what: "legal holds", rights: "s3:GetObjectLegalHold", ..LOCKS },
    ),
];
const TAGS: Unseen =
    Unseen { what: "tags", rights: "s3:GetObjectTagging, s3:GetObjectVersionTagging", setting: Setting::Tagging };
const ACLS: Unseen = Unseen { what: "ACLs", rights: "s3:GetObjectAcl, s3:GetObjectVersionAcl", setting: Setting::Acl };

impl Importer {
    /// What is wanted and cannot be seen, tried with one object.
    pub async fn unseen(&self) -> Result<Vec<Unseen>, S3Failure> {
        let (mut unseen, mut asked) = (Vec::new(), Vec::new());
        if self.wants(Setting::ObjectLock) {
            match self.has_locks().await {
                Ok(true) => asked.extend(LOCK_PARTS.map(|(part, _, what)| (part, what))),
                Ok(false) => {}
                Err(failure) if failure.status == 403 => unseen.push(LOCKS),
                Err(failure) => return Err(failure),
            }
        }
        asked.extend(self.wants(Setting::Tagging).then_some(("tagging", TAGS)));
        asked.extend(self.copies_acls().await?.then_some(("acl", ACLS)));
        let (key, version) = self.first_object().await?;
        let version = Vec::from_iter(version.as_deref().map(|id| ("versionId", id)));
        for (part, what) in asked {
            unseen.extend(self.is_denied(&key, &version, part).await?.then_some(what));
        }
        Ok(unseen)
    }

    /// Whether the old store's bucket has object lock.
    pub async fn has_locks(&self) -> Result<bool, S3Failure> {
        let look = || async { Setting::ObjectLock.read(&self.source).await.map(|locks| locks.is_some()) };
        self.learnt.has_locks.get_or_try_init(look).await.copied()
    }

    /// Refuses a version whose `answer` shows no lock because the key may not see it: rights may differ from prefix to prefix. Gateways do not ask,
    /// since they do not know whether locks were left out.
    pub(crate) async fn check_locks_are_seen(
        &self,
        key: &str,
        version: &[(&str, &str)],
        answer: &HeaderMap,
    ) -> Result<(), S3Failure> {
        if self.without.is_none() || !self.wants(Setting::ObjectLock) || !self.has_locks().await? {
            return Ok(());
        }
        match self.unseen_lock(key, version, answer).await? {
            Some(Unseen { what, rights, .. }) => Err(S3Failure::denied(format!(
                "the key may not see its {what}: allow it {rights}, or add --without object-lock"
            ))),
            None => Ok(()),
        }
    }

    /// The kind of lock that `answer` does not show, and that the key may not ask for.
    pub(crate) async fn unseen_lock(
        &self,
        key: &str,
        version: &[(&str, &str)],
        answer: &HeaderMap,
    ) -> Result<Option<Unseen>, S3Failure> {
        for (part, header, unseen) in LOCK_PARTS {
            if !answer.contains_key(header) && self.is_denied(key, version, part).await? {
                return Ok(Some(unseen));
            }
        }
        Ok(None)
    }

    async fn is_denied(&self, key: &str, version: &[(&str, &str)], part: &str) -> Result<bool, S3Failure> {
        match self.source.ask("GET", key, &[version, &[(part, "")]].concat(), &[]).await {
            // A store that cannot read this object may still read all others.
            Err(failure) if failure.passes() && failure.status != 500 => Err(failure),
            answer => Ok(answer.is_err_and(|failure| failure.status == 403)),
        }
    }

    /// A key, with its version if versions are copied.
    async fn first_object(&self) -> Result<(String, Option<String>), S3Failure> {
        let kind = if self.options.versions { ("versions", "") } else { ("list-type", "2") };
        let query = [kind, ("encoding-type", "url"), ("max-keys", "1"), ("prefix", self.prefix.as_str())];
        let page = match self.source.xml("", &query).await {
            // The bucket here keeps versions, and the old store knows of none.
            Err(failure) if failure.is_absent() => Element::default(),
            page => page?,
        };
        let found = page.get("Contents").or(page.get("Version")).and_then(|entry| {
            let key = Some(page.listed_name(entry.text_of("Key")?)).filter(|key| key != "." && key != "..")?;
            Some((key, entry.text_of("VersionId").map(str::to_owned)))
        });
        Ok(found.unwrap_or_else(|| (format!("{}{NO_OBJECT}", self.prefix), None)))
    }
}
