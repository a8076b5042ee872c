//! What is known about a request beside its principal, action and resource: what the conditions of a statement test.

use super::pattern::Steps;
use crate::limits::POLICY_STEPS_MAX;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// A property of a request that a policy can test. Variants are only ever appended: they travel by number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ConditionKey {
    /// `aws:SourceIp`: the address of the peer of the connection.
    SourceIp,
    /// `aws:SecureTransport`: whether it came over TLS.
    SecureTransport,
    /// `aws:Referer`.
    Referer,
    /// `aws:UserAgent`.
    UserAgent,
    /// `s3:prefix` of a listing.
    Prefix,
    /// `s3:delimiter` of a listing.
    Delimiter,
    /// `s3:VersionId`.
    VersionId,
    /// `s3:authType`.
    AuthType,
    /// `s3:signatureversion`.
    SignatureVersion,
    /// `s3:x-amz-…`: a header, by its name in small letters.
    Header(String),
    /// `s3:ExistingObjectTag/…`: a tag of the existing object.
    ExistingTag(String),
    /// `s3:RequestObjectTag/…`: a tag in the request.
    RequestTag(String),
    /// `aws:SourceArn`: of a service, the bucket that it acts for.
    SourceArn,
    /// `aws:SourceAccount`: of a service, whose that bucket is, in 12 digits.
    SourceAccount,
    /// `s3:TlsVersion`, where the connection ends here.
    TlsVersion,
    /// `s3:signatureAge` of a presigned URL, in milliseconds.
    SignatureAge,
    /// `s3:max-keys` of a listing.
    MaxKeys,
    /// `s3:if-match` of a write.
    IfMatch,
    /// `s3:if-none-match` of a write.
    IfNoneMatch,
    /// `s3:ObjectCreationOperation`: whether the request makes an object, as a part of an upload does not.
    ObjectCreation,
    /// `s3:object-lock-mode`.
    LockMode,
    /// `s3:object-lock-legal-hold`.
    LegalHold,
    /// `s3:object-lock-retain-until-date`, in seconds since 1970.
    RetainUntil,
    /// `s3:object-lock-remaining-retention-days`.
    RetentionDays,
    /// `sts:ExternalId`.
    ExternalId,
    /// `sts:RoleSessionName`.
    RoleSessionName,
    /// `iam:PolicyARN`: the policy that is attached or detached.
    PolicyArn,
    /// `sts:DurationSeconds`, as MinIO has it: how long the key of a role is to last.
    DurationSeconds,
    /// The request continues an upload in parts, whose headers came when it was begun. No policy can test it.
    ContinuesUpload,
}

impl ConditionKey {
    /// Whether it is one of the requested object: a request for several has it several times.
    pub(super) fn is_of_object(&self) -> bool {
        matches!(self, ConditionKey::VersionId | ConditionKey::ExistingTag(_) | ConditionKey::RequestTag(_))
            || (ConditionKey::IfMatch..=ConditionKey::RetentionDays).contains(self)
    }

    /// Whether release 0.2.0 knows it.
    pub fn is_released(&self) -> bool {
        *self <= ConditionKey::SourceAccount
    }

    /// Whether it is the same whatever is requested.
    pub(super) fn is_of_asker(&self) -> bool {
        use ConditionKey::{
            AuthType, Referer, SecureTransport, SignatureVersion, SourceAccount, SourceArn, SourceIp, UserAgent,
        };
        let is_of_service = matches!(self, SourceArn | SourceAccount);
        is_of_service
            || *self == ConditionKey::TlsVersion
            || matches!(self, SourceIp | SecureTransport | Referer | UserAgent | AuthType | SignatureVersion)
    }
}

/// What is known about a request, and how much evaluating it may still cost.
#[derive(Debug)]
pub struct Context {
    facts: BTreeMap<ConditionKey, String>,
    /// Whether the requested objects are not all known yet, so that it is evaluated again.
    pub is_early: bool,
    /// Whether the tags of the object are not known and never will be, so that the worst is assumed.
    pub tags_unknown: bool,
    /// The time, in milliseconds since 1970.
    pub now_ms: Option<u64>,
    pub(super) steps: Steps,
}

impl Context {
    /// These facts are known, and nothing was evaluated yet.
    pub fn new(facts: impl IntoIterator<Item = (ConditionKey, String)>) -> Context {
        Context {
            facts: facts.into_iter().collect(),
            is_early: false,
            tags_unknown: false,
            now_ms: None,
            steps: Steps::new(POLICY_STEPS_MAX),
        }
    }

    /// The same at a time, in milliseconds since 1970.
    pub fn at(now_ms: u64, facts: impl IntoIterator<Item = (ConditionKey, String)>) -> Context {
        Context { now_ms: Some(now_ms), ..Context::new(facts) }
    }

    pub(super) fn get(&self, key: &ConditionKey) -> Option<&str> {
        self.facts.get(key).map(String::as_str)
    }

    /// Whether a header that the request lacks may still count, because its upload was begun with it.
    pub(super) fn may_learn_from_upload(&self, header: &ConditionKey) -> bool {
        self.is_early && self.facts.contains_key(&ConditionKey::ContinuesUpload) && !self.facts.contains_key(header)
    }

    pub(super) fn request_tag_names(&self) -> impl Iterator<Item = &str> {
        self.facts
            .keys()
            .filter_map(|key| if let ConditionKey::RequestTag(name) = key { Some(name.as_str()) } else { None })
    }

    /// Moves on to another object of the same request, of which nothing is known yet.
    pub fn next_object(&mut self) {
        self.facts.retain(|fact, _| !fact.is_of_object());
    }

    /// Nothing is known of these any longer.
    pub fn forget(&mut self, is_forgotten: impl Fn(&ConditionKey) -> bool) {
        self.facts.retain(|fact, _| !is_forgotten(fact));
    }

    /// This is known as well.
    pub fn learn(&mut self, facts: impl IntoIterator<Item = (ConditionKey, String)>) {
        self.facts.extend(facts);
    }

    /// Whether evaluation exceeded the request's budget.
    pub(super) fn is_spent(&self) -> bool {
        self.steps.are_spent()
    }
}

/// Headers that policies can speak about.
pub const HEADERS: &[&str] = &[
    "x-amz-acl",
    "x-amz-content-sha256",
    "x-amz-copy-source",
    "x-amz-grant-full-control",
    "x-amz-grant-read",
    "x-amz-grant-read-acp",
    "x-amz-grant-write",
    "x-amz-grant-write-acp",
    "x-amz-metadata-directive",
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
];

impl ConditionKey {
    /// The fact of a condition key; `None`: none that is known. Keys are case-insensitive, tag names are not.
    pub fn parse(key: &str) -> Option<ConditionKey> {
        let label = |start: &str| {
            let head = key.get(..start.len())?;
            head.eq_ignore_ascii_case(start).then(|| key[start.len()..].to_owned()).filter(|label| !label.is_empty())
        };
        let lower = key.to_ascii_lowercase();
        Some(match lower.as_str() {
            "aws:sourceip" => ConditionKey::SourceIp,
            "aws:securetransport" => ConditionKey::SecureTransport,
            "aws:referer" => ConditionKey::Referer,
            "aws:useragent" => ConditionKey::UserAgent,
            "aws:sourcearn" => ConditionKey::SourceArn,
            "aws:sourceaccount" => ConditionKey::SourceAccount,
            "s3:prefix" => ConditionKey::Prefix,
            "s3:delimiter" => ConditionKey::Delimiter,
            "s3:versionid" => ConditionKey::VersionId,
            "s3:authtype" => ConditionKey::AuthType,
            "s3:signatureversion" => ConditionKey::SignatureVersion,
            "s3:tlsversion" => ConditionKey::TlsVersion,
            "s3:signatureage" => ConditionKey::SignatureAge,
            "s3:max-keys" => ConditionKey::MaxKeys,
            "s3:if-match" => ConditionKey::IfMatch,
            "s3:if-none-match" => ConditionKey::IfNoneMatch,
            "s3:objectcreationoperation" => ConditionKey::ObjectCreation,
            "s3:object-lock-mode" => ConditionKey::LockMode,
            "s3:object-lock-legal-hold" => ConditionKey::LegalHold,
            "s3:object-lock-retain-until-date" => ConditionKey::RetainUntil,
            "s3:object-lock-remaining-retention-days" => ConditionKey::RetentionDays,
            "sts:durationseconds" => ConditionKey::DurationSeconds,
            "sts:externalid" => ConditionKey::ExternalId,
            "sts:rolesessionname" => ConditionKey::RoleSessionName,
            "iam:policyarn" => ConditionKey::PolicyArn,
            _ => {
                let header = lower.strip_prefix("s3:").filter(|name| HEADERS.contains(name));
                let header = header.map(|name| ConditionKey::Header(name.to_owned()));
                let existing = || label("s3:ExistingObjectTag/").map(ConditionKey::ExistingTag);
                let given = || label("s3:RequestObjectTag/").map(ConditionKey::RequestTag);
                return header.or_else(existing).or_else(given);
            }
        })
    }
}

/// Addresses that have the first bits in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressBlock {
    address: u128,
    bits: u32,
}

impl AddressBlock {
    /// From an address, alone or with how many bits count: `10.0.0.0/8`.
    pub fn parse(text: &str) -> Option<AddressBlock> {
        let (address, bits) = match text.split_once('/') {
            // "+8" parses as a number.
            Some((address, bits)) if bits.bytes().all(|byte| byte.is_ascii_digit()) => (address, Some(bits)),
            Some(_) => return None,
            None => (text, None),
        };
        let address: IpAddr = address.parse().ok()?;
        let (width, before) = if address.is_ipv4() { (32, 96) } else { (128, 0) };
        let bits = bits.map_or(Ok(width), str::parse).ok().filter(|bits| *bits <= width)?;
        Some(AddressBlock { address: wide(address), bits: before + bits })
    }

    /// Whether an address has them. One of IPv4 is the same when it is written as one of IPv6.
    pub fn contains(self, address: IpAddr) -> bool {
        let differs = self.address ^ wide(address);
        self.bits == 0 || differs >> (128 - self.bits) == 0
    }

    /// So many addresses that it hardly restricts: S3 treats such a block as public.
    pub(super) fn is_broad(self) -> bool {
        let of_4 = self.bits >= 96 && self.address >> 32 == 0xffff;
        self.bits < if of_4 { 96 + 8 } else { 32 }
    }
}

/// An address of either kind as one of IPv6, as listeners of both kinds see them.
fn wide(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_of_addresses_hold_their_own() {
        let holds = |block: &str, address: &str| AddressBlock::parse(block).unwrap().contains(address.parse().unwrap());
        assert!(holds("10.0.0.0/8", "10.1.2.3") && holds("10.1.2.3", "10.1.2.3") && holds("0.0.0.0/0", "1.2.3.4"));
        assert!(
            holds("10.0.0.0/8", "::ffff:10.1.2.3") && holds("2001:db8::/32", "2001:db8::1") && holds("::/0", "1.2.3.4")
        );
        assert!(
            !holds("10.0.0.0/8", "11.0.0.1") && !holds("0.0.0.0/0", "2001:db8::1") && !holds("2001:db8::/32", "::1")
        );
        for wrong in ["", "10.0.0.0/33", "::/129", "10.0.0.0/", "10.0.0.0/+8", "10.0.0/8", "all"] {
            assert_eq!(AddressBlock::parse(wrong), None, "{wrong}");
        }
        for (block, broad) in [("10.0.0.0/8", false), ("8.0.0.0/7", true), ("::/0", true), ("2001:db8::/32", false)] {
            assert_eq!(AddressBlock::parse(block).unwrap().is_broad(), broad, "{block}");
        }
    }
}
