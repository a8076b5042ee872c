//! Copies a bucket's configuration from the old store. Documents are passed on unchanged, so the gateway here validates them like
//! those of any client, and reports what it cannot do.

use super::acl::KeptAcl;
use super::{Importer, S3Bucket, patiently};
use crate::s3_client::{Element, S3Body, S3Failure};
use bytes::Bytes;
use cairn_client::Client;
use cairn_common::bucket::BucketChange;
use cairn_common::name::BucketName;

const ENABLED: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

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
    /// It was so here.
    Same,
    /// It is otherwise here, and stays: it may have been changed on purpose.
    Kept,
    /// It is set here alone, and stays: it may have been set on purpose.
    OnlyHere,
    /// It cannot come along, for this reason.
    LeftOut(&'static str),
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
    fn parameter(self) -> &'static str {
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

    /// Its document in a bucket; `None`: there is none, or it says nothing.
    pub async fn read(self, side: &S3Bucket) -> Result<Option<Bytes>, S3Failure> {
        let query = [(self.parameter(), "")];
        let call = side.call("GET", "", &query, &[]);
        let text = match patiently(|| side.client.document(&call, S3Body::none())).await {
            Err(failure) if failure.is_absent() => return Ok(None),
            text => text?,
        };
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
    /// Sets here what is set there, unless it is set here or this is a dry run. `None`: there is nothing to say. Not for [`Setting::Quota`].
    pub async fn copy_setting(&self, setting: Setting, dry_run: bool) -> Result<Option<SettingState>, S3Failure> {
        if setting == Setting::Acl {
            return self.copy_bucket_acl(dry_run).await;
        }
        let original = setting.read(&self.source).await;
        if let Some(obstacle) = setting.obstacle() {
            // No right is needed to read what is not imported anyway.
            return Ok(original.ok().flatten().map(|_| SettingState::LeftOut(obstacle)));
        }
        let Some(original) = original? else {
            // These grant access to others, or delete objects.
            let is_risky = matches!(setting, Setting::Policy | Setting::Cors | Setting::Website | Setting::Lifecycle);
            return Ok((is_risky && setting.read(&self.target).await?.is_some()).then_some(SettingState::OnlyHere));
        };
        let document = match setting {
            Setting::Policy => renamed(&original, &self.source.name, &self.target.name),
            // Every version that is copied has to be kept; `suspend_versioning` does the rest.
            Setting::Versioning => Bytes::from(ENABLED),
            _ => original.clone(),
        };
        Ok(Some(match setting.read(&self.target).await? {
            Some(here) if same(&here, &document) || same(&here, &original) => SettingState::Same,
            Some(here) if !(setting == Setting::ObjectLock && has_no_rule(&here)) => SettingState::Kept,
            Some(_) if has_no_rule(&original) => SettingState::Same,
            _ if dry_run => SettingState::Copied,
            _ => self.target.put("", &[(setting.parameter(), "")], document).await.map(|()| SettingState::Copied)?,
        }))
    }

    async fn copy_bucket_acl(&self, dry_run: bool) -> Result<Option<SettingState>, S3Failure> {
        if !self.copies_acls().await? {
            return Ok(None);
        }
        let there = KeptAcl::read(&self.source, "", &[]).await?;
        let state = match (there.canned, KeptAcl::read(&self.target, "", &[]).await?) {
            (None, _) => None,
            (canned, here) if canned == here.canned => Some(SettingState::Same),
            (_, here) if here != KeptAcl::default() => Some(SettingState::Kept),
            (Some(canned), _) => {
                if !dry_run {
                    self.allow_acls().await?;
                    self.set_acl("", &[], canned).await?;
                }
                Some(SettingState::Copied)
            }
        };
        let lost = SettingState::LeftOut("only its public grants are copied: give the others keys");
        Ok(if there.lost_grants { Some(lost) } else { state })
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
    element.elements.sort_by(|one, other| one.name.cmp(&other.name));
    element
}

/// Whether two documents say the same, in whatever order of attributes and spaces.
fn same(one: &[u8], other: &[u8]) -> bool {
    match (Element::parse(one), Element::parse(other)) {
        (Ok(one), Ok(other)) => in_order(one) == in_order(other),
        _ => {
            let json = |text: &[u8]| serde_json::from_slice::<serde_json::Value>(text).ok();
            json(one).is_some_and(|one| Some(one) == json(other))
        }
    }
}

/// A policy names its bucket.
fn renamed(policy: &[u8], from: &str, to: &str) -> Bytes {
    let text = String::from_utf8_lossy(policy);
    let text = text
        .replace(&format!(":::{from}/"), &format!(":::{to}/"))
        .replace(&format!(":::{from}\""), &format!(":::{to}\""));
    text.into_bytes().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_is_about_the_new_bucket() {
        let policy = br#"{"Resource": ["arn:aws:s3:::old", "arn:aws:s3:::old/*", "arn:aws:s3:::older/*"]}"#;
        let renamed = renamed(policy, "old", "new");
        assert_eq!(
            renamed,
            &br#"{"Resource": ["arn:aws:s3:::new", "arn:aws:s3:::new/*", "arn:aws:s3:::older/*"]}"#[..]
        );
    }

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
