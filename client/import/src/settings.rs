//! Copies a bucket's configuration from the old store. The gateway here validates its documents like those of any client, and reports what it
//! cannot do.

use super::adapt::Adapted;
use super::interim::is_interim;
use super::{Importer, S3Bucket, patiently};
use crate::s3_client::{Element, S3Body, S3Failure};
use bytes::Bytes;
use cairn_client::Client;
use cairn_common::bucket::BucketChange;
use cairn_common::name::BucketName;

/// What MinIO does without any rule.
pub const MINIO_CORS: &str =
    "MinIO lets browsers of all origins in without a rule; here they need CORS rules (docs/s3.md)";

/// A setting of a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "they are the names of S3, which documents them")]
pub enum Setting {
    Versioning,
    Encryption,
    OwnershipControls,
    PublicAccessBlock,
    Acl,
    Tagging,
    Cors,
    Website,
    Policy,
    ObjectLock,
    Lifecycle,
    /// Of MinIO, whose administration API has it.
    Quota,
    Notification,
    Replication,
    Logging,
}

/// What became of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingState {
    /// It was set here, or would be.
    Copied,
    /// The same, without some of it.
    CopiedInPart,
    /// It is set after the objects, by [`Importer::finish_setting`].
    Deferred,
    /// It was so here.
    Same,
    /// It is otherwise here, and stays: it may have been changed on purpose.
    Kept,
    /// It is set here alone, and stays: it may have been set on purpose.
    OnlyHere,
    /// It cannot come along.
    LeftOut,
}

/// What became of a setting, and what a user has to know about that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingOutcome {
    /// What became of it.
    pub state: SettingState,
    /// What was left out and why, or works differently here.
    pub remarks: Vec<String>,
}

impl From<SettingState> for SettingOutcome {
    fn from(state: SettingState) -> SettingOutcome {
        SettingOutcome { state, remarks: Vec::new() }
    }
}

impl SettingOutcome {
    fn left_out(reason: &str) -> SettingOutcome {
        SettingOutcome { state: SettingState::LeftOut, remarks: vec![reason.to_owned()] }
    }
}

impl Setting {
    /// All, in the order in which they are copied.
    pub const ALL: [Setting; 15] = [
        Setting::Versioning,
        Setting::Encryption,
        Setting::OwnershipControls,
        Setting::PublicAccessBlock,
        Setting::Acl,
        Setting::Tagging,
        Setting::Cors,
        Setting::Website,
        Setting::Policy,
        Setting::ObjectLock,
        Setting::Lifecycle,
        Setting::Quota,
        Setting::Notification,
        Setting::Replication,
        Setting::Logging,
    ];

    /// Its display name.
    pub fn name(self) -> &'static str {
        match self {
            Setting::Versioning => "versioning",
            Setting::Encryption => "encryption",
            Setting::OwnershipControls => "ownership-controls",
            Setting::PublicAccessBlock => "public-access-block",
            Setting::Acl => "acl",
            Setting::Tagging => "tagging",
            Setting::Cors => "cors",
            Setting::Website => "website",
            Setting::Policy => "policy",
            Setting::ObjectLock => "object-lock",
            Setting::Lifecycle => "lifecycle",
            Setting::Quota => "quota",
            Setting::Notification => "notification",
            Setting::Replication => "replication",
            Setting::Logging => "logging",
        }
    }

    /// The sub-resource that it is.
    pub fn parameter(self) -> &'static str {
        match self {
            Setting::OwnershipControls => "ownershipControls",
            Setting::PublicAccessBlock => "publicAccessBlock",
            other => other.name(),
        }
    }

    /// Whether it is set after the objects are copied, because it would remove or refuse some of them on the way.
    pub fn follows_objects(self) -> bool {
        matches!(self, Setting::Lifecycle | Setting::Quota)
    }

    /// Why it never comes along.
    fn obstacle(self) -> Option<&'static str> {
        match self {
            Setting::Notification => Some("it names targets of the old store: see cairn admin webhook"),
            Setting::Replication => Some("Cairn does not replicate buckets to other stores"),
            Setting::Logging => Some("it needs a bucket here that allows it: see docs/s3.md"),
            _ => None,
        }
    }

    /// Its document in a bucket, whatever it says.
    pub(crate) async fn document(self, side: &S3Bucket) -> Result<Option<Bytes>, S3Failure> {
        let query = [(self.parameter(), "")];
        let call = side.call("GET", "", &query, &[]);
        match patiently(|| side.client.document(&call, S3Body::none())).await {
            Err(failure) if failure.is_absent() => Ok(None),
            text => text.map(Some),
        }
    }

    /// Its document in a bucket; `None`: there is none, or it says nothing.
    pub async fn read(self, side: &S3Bucket) -> Result<Option<Bytes>, S3Failure> {
        let Some(text) = self.document(side).await? else { return Ok(None) };
        let says_something = match (self, Element::parse(&text)) {
            (Setting::Policy, document) => text.trim_ascii().len() > 2 && document.is_err(),
            (_, Err(_)) => false,
            // Some stores answer with the list of objects where they do not know what is asked for.
            (_, Ok(document)) if document.name == "ListBucketResult" => false,
            (Setting::Versioning, Ok(document)) => document.text_of("Status").is_some_and(|status| !status.is_empty()),
            (Setting::ObjectLock, Ok(document)) => document.text_of("ObjectLockEnabled") == Some("Enabled"),
            (Setting::PublicAccessBlock, Ok(document)) => document.elements.iter().any(|rule| rule.text() == "true"),
            (_, Ok(document)) => has_text(&document),
        };
        Ok(says_something.then_some(text))
    }
}

impl Importer {
    /// Sets here what is set there, unless it is set here. `None`: there is nothing to say. Not for [`Setting::Quota`].
    pub async fn copy_setting(&self, setting: Setting) -> Result<Option<SettingOutcome>, S3Failure> {
        if setting == Setting::Acl {
            return self.copy_bucket_acl().await;
        }
        let original = setting.read(&self.source).await;
        if let Some(obstacle) = setting.obstacle() {
            // No right is needed to read what is not imported anyway.
            return Ok(original.ok().flatten().map(|_| SettingOutcome::left_out(obstacle)));
        }
        let Some(original) = original? else { return self.not_set_there(setting).await };
        let Adapted { document, left_out: mut remarks } = self.adapt(setting, &original).await?;
        let Some(document) = document else {
            return Ok(Some(SettingOutcome { state: SettingState::LeftOut, remarks }));
        };
        let interim = self.interim(setting, &document);
        let is_pending = |here: &Bytes| is_interim(here) || interim.as_ref().is_some_and(|interim| same(here, interim));
        let state = match setting.read(&self.target).await?.filter(|here| !is_pending(here)) {
            Some(here) if same(&here, &document) || same(&here, &original) => SettingState::Same,
            Some(here) if !(setting == Setting::ObjectLock && has_no_rule(&here)) => {
                return Ok(Some(SettingState::Kept.into()));
            }
            Some(_) if has_no_rule(&original) => SettingState::Same,
            _ => {
                let is_deferred = interim.is_some();
                if self.dry_run || is_deferred {
                    self.judge(setting, document.clone()).await?;
                }
                if !self.dry_run {
                    self.target.put("", &[(setting.parameter(), "")], interim.unwrap_or(document)).await?;
                }
                match (is_deferred, remarks.is_empty()) {
                    (true, _) => SettingState::Deferred,
                    (false, true) => SettingState::Copied,
                    (false, false) => SettingState::CopiedInPart,
                }
            }
        };
        remarks.extend(self.remarks(setting, &original).await);
        Ok(Some(SettingOutcome { state, remarks }))
    }

    /// What there is to say of a setting that the old store does not have.
    async fn not_set_there(&self, setting: Setting) -> Result<Option<SettingOutcome>, S3Failure> {
        // These grant access to others, or delete objects.
        if !matches!(setting, Setting::Policy | Setting::Cors | Setting::Website | Setting::Lifecycle) {
            return Ok(None);
        }
        Ok(match setting.read(&self.target).await? {
            Some(here) => (!is_interim(&here)).then(|| SettingState::OnlyHere.into()),
            None if setting == Setting::Cors && self.source.is_minio().await => {
                Some(SettingOutcome::left_out(MINIO_CORS))
            }
            None => None,
        })
    }

    /// Gives a bucket a quota of so many bytes, unless it has one.
    pub async fn copy_quota(
        client: &Client,
        bucket: &BucketName,
        bytes: u64,
    ) -> Result<SettingState, cairn_client::Error> {
        match client.bucket(bucket).await?.settings.quota.bytes {
            Some(here) if here == bytes => Ok(SettingState::Same),
            Some(_) => Ok(SettingState::Kept),
            None => {
                let change = BucketChange { quota_bytes: Some(Some(bytes)), ..BucketChange::default() };
                client.set_bucket(bucket, change).await.map(|_| SettingState::Copied)
            }
        }
    }

    /// Where the old store keeps new versions no more, neither does the bucket here. For when it has all earlier ones.
    pub async fn suspend_versioning(&self) -> Result<(), S3Failure> {
        let is_suspended =
            |text: &Bytes| Element::parse(text).is_ok_and(|it| it.text_of("Status") == Some("Suspended"));
        if self.options.versions
            && let Some(original) = Setting::Versioning.read(&self.source).await?.filter(is_suspended)
            && Setting::Versioning.read(&self.target).await?.is_some_and(|here| !is_suspended(&here))
        {
            self.target.put("", &[("versioning", "")], original).await?;
        }
        Ok(())
    }
}

/// Whether a document about object locks has no default retention, as that of a bucket which was just made with locks.
fn has_no_rule(document: &[u8]) -> bool {
    Element::parse(document).is_ok_and(|document| !document.get("Rule").is_some_and(has_text))
}

fn has_text(element: &Element) -> bool {
    !element.text().trim().is_empty() || element.elements.iter().any(has_text)
}

/// The same document with its elements by name; those of one name keep their order, which may count.
fn in_order(mut element: Element) -> Element {
    element.elements = std::mem::take(&mut element.elements).into_iter().map(in_order).collect();
    // Cairn shows it whether or not it was given.
    element.elements.retain(|element| element.name != "BucketKeyEnabled");
    element.elements.sort_by(|one, other| one.name.cmp(&other.name));
    element
}

/// Whether two documents say the same, in whatever order of attributes and spaces.
pub(crate) fn same(one: &[u8], other: &[u8]) -> bool {
    match (Element::parse(one), Element::parse(other)) {
        (Ok(one), Ok(other)) => in_order(one) == in_order(other),
        _ => {
            let json = |text: &[u8]| serde_json::from_slice::<serde_json::Value>(text).ok();
            json(one).is_some_and(|one| Some(one) == json(other))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_the_same_if_they_say_the_same() {
        assert!(same(b"<A xmlns=\"x\"><B>1</B></A>", b"<?xml version=\"1.0\"?><A><B>1</B></A>"));
        assert!(same(b"<A><B>1</B><C><D>2</D><E>3</E></C></A>", b"<A><C><E>3</E><D>2</D></C><B>1</B></A>"));
        assert!(!same(b"<A><B>1</B></A>", b"<A><B>2</B></A>"));
        assert!(!same(b"<A><B>1</B><B>2</B></A>", b"<A><B>2</B><B>1</B></A>"));
        assert!(same(br#"{"a": 1, "b": 2}"#, br#"{"b":2,"a":1}"#));
        assert!(!same(b"no document", b"no document either"));
    }
}
