//! Makes a setting of the old store one that Cairn takes, and names what that leaves out.
//!
//! What Cairn takes is not known here: its gateway is asked, by a dry run of the request that would set it. So a dry run of an import and the
//! import itself are judged by the same code.

use super::interim::{denials, parse};
use super::{Importer, Setting};
use crate::s3_client::{Element, S3Failure};
use bytes::Bytes;
use cairn_common::name::BucketName;
use cairn_common::policy::Policy;
use cairn_common::system_attributes::storage_class;

/// With it a request that sets something of a bucket is only judged. It begins with `x-amz-`, so gateways that do not know it refuse the request.
pub const DRY_RUN_HEADER: &str = "x-amz-cairn-dry-run";

const ENABLED: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
/// Actions of lifecycle rules that Cairn does not have. Without them a rule removes no more than it did.
const FOREIGN_ACTIONS: [&str; 3] = ["ExpiredObjectAllVersions", "DelMarkerExpiration", "AllVersionsExpiration"];
/// Those that it has for its own storage classes only.
const TRANSITIONS: [&str; 2] = ["Transition", "NoncurrentVersionTransition"];
/// Those that it has.
const ACTIONS: [&str; 3] = ["Expiration", "NoncurrentVersionExpiration", "AbortIncompleteMultipartUpload"];

/// A setting as it can be here.
pub(crate) struct Adapted {
    /// `None`: nothing of it is left.
    pub(crate) document: Option<Bytes>,
    /// What it lacks.
    pub(crate) left_out: Vec<String>,
}

impl Importer {
    pub(crate) async fn adapt(&self, setting: Setting, original: &Bytes) -> Result<Adapted, S3Failure> {
        Ok(match (setting, Element::parse(original)) {
            (Setting::Policy, _) => Adapted { document: Some(self.renamed(original)), left_out: Vec::new() },
            (Setting::Versioning, Ok(document)) => versioning(&document),
            (Setting::Encryption, Ok(document)) => encryption(document),
            (Setting::Lifecycle, Ok(document)) => self.lifecycle(document).await?,
            _ => Adapted { document: Some(original.clone()), left_out: Vec::new() },
        })
    }

    /// Fails as setting the document would, and sets nothing.
    pub(crate) async fn judge(&self, setting: Setting, document: Bytes) -> Result<(), S3Failure> {
        if setting == Setting::Policy {
            // Masters read it only for a bucket that exists.
            self.check_policy(&document)?;
        }
        let headers = vec![(DRY_RUN_HEADER.to_owned(), "true".to_owned())];
        match self.target.put_with("", &[(setting.parameter(), "")], document, headers).await {
            // The bucket is made first. Or this is a gateway of 0.2.0, which cannot say.
            Err(failure) if failure.code == "NoSuchBucket" || failure.to_string().contains(DRY_RUN_HEADER) => Ok(()),
            // Object lock needs versioning, which is set first.
            Err(failure) if failure.code == "InvalidBucketState" && self.options.versions => {
                Setting::Versioning.read(&self.target).await?.map_or(Ok(()), |_| Err(failure))
            }
            judged => judged,
        }
    }

    pub(crate) fn check_policy(&self, policy: &[u8]) -> Result<(), S3Failure> {
        let bucket = BucketName::new(&self.target.name).map_err(|problem| S3Failure::wrong(problem.to_string()))?;
        let policy = Policy::parse(&String::from_utf8_lossy(policy), &bucket);
        policy.map(drop).map_err(|problem| S3Failure::wrong(format!("Cairn does not take it: {problem}")))
    }

    /// A policy names its bucket.
    pub(crate) fn renamed(&self, policy: &[u8]) -> Bytes {
        renamed(policy, &self.source.name, &self.target.name)
    }

    /// Where a setting that is copied may do something else here.
    pub(crate) async fn remarks(&self, setting: Setting, original: &[u8]) -> Vec<String> {
        if setting != Setting::Policy {
            return Vec::new();
        }
        let (is_minio, mut remarks) = (self.source.is_minio().await, Vec::new());
        if parse(&self.renamed(original), &self.target.name).is_some_and(|policy| policy.is_public()) {
            let account = "also if an Amazon account blocked that with Block Public Access, which no bucket shows";
            remarks.push(if is_minio { "it is public".to_owned() } else { format!("it is public here, {account}") });
        }
        if is_minio && !denials(original).is_empty() {
            remarks.push("what it denies, MinIO denied only to anonymous requests, and Cairn denies to all".to_owned());
        }
        remarks
    }

    /// Keeps the rules that Cairn takes.
    async fn lifecycle(&self, mut document: Element) -> Result<Adapted, S3Failure> {
        let mut left_out = Vec::new();
        let name = |rule: &Element| format!("rule {}", rule.text_of("ID").unwrap_or("without an ID"));
        document.elements.retain_mut(|rule| {
            let foreign = FOREIGN_ACTIONS.into_iter().filter(|action| !rule.remove(action).is_empty());
            let mut removed: Vec<String> = foreign.map(str::to_owned).collect();
            rule.elements.retain(|action| {
                let class = action.text_of("StorageClass").unwrap_or_default();
                let is_foreign = TRANSITIONS.contains(&action.name.as_str()) && storage_class(class).is_none();
                removed.extend(is_foreign.then(|| format!("{} to {class}", action.name)));
                !is_foreign
            });
            if !removed.is_empty() {
                left_out.push(format!("{}: Cairn has no {}", name(rule), removed.join(", ")));
            }
            rule.name == "Rule"
                && (removed.is_empty() || ACTIONS.iter().chain(&TRANSITIONS).any(|action| rule.get(action).is_some()))
        });
        if self.refusal(&document).await?.is_some() {
            let rules = std::mem::take(&mut document.elements);
            let none = document.clone();
            for rule in rules {
                let mut alone = none.clone();
                alone.elements.push(rule.clone());
                match self.refusal(&alone).await? {
                    Some(failure) => left_out.push(format!("{} is left out: {failure}", name(&rule))),
                    None => document.elements.push(rule),
                }
            }
        }
        Ok(Adapted { document: (!document.elements.is_empty()).then(|| document.to_xml().into()), left_out })
    }

    /// Why Cairn does not take a lifecycle for what it says, if so.
    async fn refusal(&self, lifecycle: &Element) -> Result<Option<S3Failure>, S3Failure> {
        match self.judge(Setting::Lifecycle, lifecycle.to_xml().into()).await {
            Err(failure) if matches!(failure.status, 400 | 501) => Ok(Some(failure)),
            judged => judged.map(|()| None),
        }
    }
}

/// Every version that is copied has to be kept; [`Importer::suspend_versioning`] does the rest.
fn versioning(document: &Element) -> Adapted {
    let mut excluded: Vec<&str> =
        document.all("ExcludedPrefixes").filter_map(|entry| entry.text_of("Prefix")).collect();
    excluded.extend((document.text_of("ExcludeFolders") == Some("true")).then_some("folders"));
    let remark = || format!("what is excluded from versioning there has versions here: {}", excluded.join(", "));
    Adapted { document: Some(Bytes::from(ENABLED)), left_out: Vec::from_iter((!excluded.is_empty()).then(remark)) }
}

/// Keeps how objects are encrypted by default.
fn encryption(mut document: Element) -> Adapted {
    let blocked = document.remove("BlockedEncryptionTypes");
    let blocked = blocked.iter().flat_map(|types| types.all("EncryptionType")).map(|kind| kind.text().trim());
    let left_out = blocked.filter(|kind| *kind != "NONE").map(|kind| format!("{kind} is blocked there, and not here"));
    let left_out = left_out.collect();
    // It only saves calls to Amazon's KMS.
    document.remove("BucketKeyEnabled");
    document.elements.retain(|rule| !rule.elements.is_empty());
    Adapted { document: (!document.elements.is_empty()).then(|| document.to_xml().into()), left_out }
}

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
    fn a_rule_that_only_blocks_a_way_of_encrypting_leaves_nothing_to_set() {
        let text = "<C><Rule><BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule></C>";
        let Adapted { document, left_out } = encryption(Element::parse(text.as_bytes()).unwrap());
        assert_eq!((document, left_out.concat().as_str()), (None, "SSE-C is blocked there, and not here"));
    }

    #[test]
    fn prefixes_without_versions_are_named() {
        let text = "<V><Status>Enabled</Status><ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes></V>";
        assert!(versioning(&Element::parse(text.as_bytes()).unwrap()).left_out.concat().ends_with(": tmp/"));
        assert!(versioning(&Element::parse(ENABLED.as_bytes()).unwrap()).left_out.is_empty());
    }
}
