//! Conditions of a statement: what must hold of a request beside its principal, action and resource.
//!
//! A value that is not known (the request has no such header; a program that talks to the masters itself has none) meets no
//! condition, except those that ask for it to be other than something, as in S3: a `Deny` that requires a value also denies
//! a request that lacks it. ("IAM JSON policy elements: Condition operators", AWS IAM User Guide.)

use super::pattern::{self, Steps};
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
}

impl ConditionKey {
    /// Whether it is one of the requested object: a request for several has it several times.
    pub(super) fn is_of_object(&self) -> bool {
        matches!(self, ConditionKey::VersionId | ConditionKey::ExistingTag(_) | ConditionKey::RequestTag(_))
    }

    /// Whether it is the same whatever is requested.
    pub(super) fn is_of_asker(&self) -> bool {
        use ConditionKey::{
            AuthType, Referer, SecureTransport, SignatureVersion, SourceAccount, SourceArn, SourceIp, UserAgent,
        };
        let is_of_service = matches!(self, SourceArn | SourceAccount);
        is_of_service || matches!(self, SourceIp | SecureTransport | Referer | UserAgent | AuthType | SignatureVersion)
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
    pub(super) steps: Steps,
}

impl Context {
    /// These facts are known, and nothing was evaluated yet.
    pub fn new(facts: impl IntoIterator<Item = (ConditionKey, String)>) -> Context {
        Context {
            facts: facts.into_iter().collect(),
            is_early: false,
            tags_unknown: false,
            steps: Steps::new(POLICY_STEPS_MAX),
        }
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
    pub(super) fn parse(key: &str) -> Option<ConditionKey> {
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

/// How a text is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Compare {
    Exactly,
    AnyCase,
    Pattern,
    /// A pattern for each of the six parts of an ARN.
    Arn,
}

/// What is asked of a fact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Test {
    /// One of these texts.
    Text(Compare, Vec<String>),
    /// One of these truths.
    Truth(Vec<bool>),
    /// Not known, or known.
    Unknown(bool),
    /// In one of these blocks.
    Address(Vec<AddressBlock>),
}

/// A condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Condition {
    pub(super) fact: ConditionKey,
    pub(super) test: Test,
    /// It holds where the test does not.
    pub(super) negated: bool,
    /// It holds of what is not known.
    pub(super) if_exists: bool,
}

impl Condition {
    /// Whether it holds of a request.
    pub(super) fn holds(&self, context: &Context) -> bool {
        let known = context.facts.get(&self.fact);
        if let Test::Unknown(unknown) = self.test {
            return known.is_none() == unknown;
        }
        let Some(value) = known else { return self.negated || self.if_exists };
        self.test.passes(value, &context.steps) != self.negated
    }
}

impl Test {
    fn passes(&self, value: &str, steps: &Steps) -> bool {
        match self {
            Test::Text(Compare::Exactly, wanted) => wanted.iter().any(|wanted| wanted == value),
            Test::Text(Compare::AnyCase, wanted) => {
                let value = if steps.take(value.len()) { value.to_lowercase() } else { return false };
                wanted.iter().any(|wanted| wanted.to_lowercase() == value)
            }
            Test::Text(Compare::Pattern, wanted) => wanted.iter().any(|wanted| pattern::matches(wanted, value, steps)),
            Test::Text(Compare::Arn, wanted) => wanted.iter().any(|wanted| is_arn(wanted, value, steps)),
            Test::Truth(wanted) => wanted.iter().any(|wanted| wanted.to_string() == value),
            Test::Unknown(_) => false,
            Test::Address(blocks) => {
                value.parse().is_ok_and(|address| blocks.iter().any(|block| block.contains(address)))
            }
        }
    }
}

/// Whether each part of an ARN is as wanted: no `*` matches across two parts.
fn is_arn(wanted: &str, value: &str, steps: &Steps) -> bool {
    let parts = |arn: &str| arn.splitn(6, ':').count();
    let pairs = || wanted.splitn(6, ':').zip(value.splitn(6, ':'));
    parts(wanted) == 6 && parts(value) == 6 && pairs().all(|(wanted, part)| pattern::matches(wanted, part, steps))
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
