//! What policies mean, in tables and properties.

use super::*;
use crate::ids::TenantId;
use crate::limits::POLICY_MAX_BYTES;
use crate::wire::master::Caller;
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

const ALL: &str = r#""Resource": ["arn:aws:s3:::one", "arn:aws:s3:::one/*"]"#;

fn bucket() -> BucketName {
    BucketName::new("one").unwrap()
}

fn parse(text: &str) -> Result<Policy, PolicyError> {
    Policy::parse(text, &bucket())
}

/// A policy of one statement.
fn policy(elements: &str) -> Result<Policy, PolicyError> {
    parse(&format!(r#"{{"Version": "2012-10-17", "Statement": {{{elements}}}}}"#))
}

fn nobody() -> Principal {
    Principal::new(Caller::Anonymous)
}

/// The holder of a key with these grants on everything.
fn granted(tenant: u32, access: &str, rights: Rights) -> Principal {
    let grants = Policy::granted(vec![Grant { bucket: None, prefix: String::new(), rights }]);
    Principal { tenant: Some(TenantId(tenant)), grants, ..Principal::new(Caller::Key(access.to_owned())) }
}

fn key(tenant: u32, access: &str) -> Principal {
    granted(tenant, access, Rights::default())
}

fn judge_with(policy: &Policy, who: &Principal, action: Action, key: Option<&str>, context: &Context) -> Decision {
    let scope = key.map_or(Scope::Bucket, Scope::Key);
    policy.evaluate(who, action, &Resource { bucket: &bucket(), scope, rules: None, acl: None }, context)
}

fn judge(policy: &Policy, who: &Principal, action: Action, key: Option<&str>) -> Decision {
    judge_with(policy, who, action, key, &Context::new([]))
}

/// The table of docs/rights.md.
#[test]
fn grants_and_what_a_bucket_says_come_together() {
    let say = |effect: &str| {
        policy(&format!(r#""Effect": "{effect}", "Principal": {{"AWS": ["*"]}}, "Action": "s3:*", {ALL}"#)).unwrap()
    };
    let (own, foreign) = (granted(7, "AK", Rights::ALL), granted(8, "AK", Rights::ALL));
    for (policy, restricted, may) in [
        // Own key with grants, own without, foreign with, foreign without, anonymous.
        (None, false, [true, false, false, false, false]),
        (Some(say("Allow")), false, [true, true, true, false, true]),
        (Some(say("Allow")), true, [true, true, false, false, false]),
        (Some(say("Deny")), false, [false; 5]),
        (Some(Policy::closed()), false, [false; 5]),
    ] {
        let rules = Rules { owner: TenantId(7), policy: policy.map(Arc::new), restricted, lists: None };
        let decide = |who: &Principal, action, scope| {
            let resource = Resource { bucket: &bucket(), scope, rules: Some(&rules), acl: None };
            authorize(who, action, &resource, &Context::new([])).is_allowed()
        };
        let who = [&own, &key(7, "AK"), &foreign, &key(8, "AK"), &nobody()];
        assert_eq!(who.map(|who| decide(who, Action::GetObject, Scope::Key("k"))), may, "{rules:?}");
        // An administrator of all buckets is never locked out.
        assert!(decide(&own, Action::PutBucketPolicy, Scope::Bucket), "{rules:?}");
    }
}

/// What ACLs allow an own key with grants, an own one without, a foreign one with, a foreign one without, and anonymous.
#[test]
fn access_control_lists_allow_what_nothing_else_does() {
    use AclPermission::{FullControl, Read, ReadAcp, Write};
    let (own, foreign) = (granted(7, "AK", Rights::ALL), granted(8, "AK", Rights::ALL));
    let who = [&own, &key(7, "AK"), &foreign, &key(8, "AK"), &nobody()];
    let judge = |acl: &Acl, policy: Option<Policy>, ignores_public, action, scope| {
        let lists = Some(AccessLists { bucket: acl.clone(), ignores_public });
        let rules = Rules { owner: TenantId(7), policy: policy.map(Arc::new), restricted: false, lists };
        let resource = Resource { bucket: &bucket(), scope, rules: Some(&rules), acl: Some(acl) };
        who.map(|who| authorize(who, action, &resource, &Context::new([])))
    };
    let decide = |acl: &Acl, policy, ignores_public, action, scope| {
        judge(acl, policy, ignores_public, action, scope).map(Decision::is_allowed)
    };
    let read = |acl: &Acl| decide(acl, None, false, Action::GetObject, Scope::Key("k"));
    let owner = (Grantee::Owner, FullControl);
    let eight = Grantee::Tenant(TenantId(8));
    let (private, public) = (Acl::private(), Acl::new([owner, (Grantee::Everybody, Read)]));
    assert_eq!(read(&private), [true, false, false, false, false]);
    assert_eq!(read(&public), [true; 5]);
    // The decision reports whether the ACL was needed.
    let (granted, listed) = (Decision::Allow, Decision::AllowByAcl);
    let reads = |policy| judge(&public, policy, false, Action::GetObject, Scope::Key("k"));
    assert_eq!(reads(None), [granted, listed, listed, listed, listed]);
    let open = || policy(&format!(r#""Effect": "Allow", "Principal": "*", "Action": "s3:*", {ALL}"#)).unwrap();
    assert_eq!(reads(Some(open())), [granted, granted, granted, listed, granted]);
    assert_eq!(read(&Acl::new([(Grantee::Authenticated, Read)])), [true, true, true, true, false]);
    assert_eq!(read(&Acl::new([(eight, Read)])), [true, false, true, false, false]);
    assert_eq!(read(&Acl::new([(eight, ReadAcp), (eight, Write)])), [true, false, false, false, false]);
    assert_eq!(decide(&public, None, true, Action::GetObject, Scope::Key("k")), [true, false, false, false, false]);
    // A policy that denies holds over them.
    assert_eq!(decide(&public, Some(Policy::closed()), false, Action::GetObject, Scope::Key("k")), [false; 5]);
    // An object of another tenant is that tenant's: the bucket's owner may remove it, and not read it.
    let theirs = |grants| Acl { owner: Some(TenantId(8)), grants };
    assert_eq!(read(&theirs(vec![])), [false, false, true, false, false]);
    assert_eq!(
        read(&theirs(Acl::new([(Grantee::Tenant(TenantId(7)), Read)]).grants)),
        [true, false, true, false, false]
    );
    let seen = decide(&theirs(vec![]), Some(open()), false, Action::GetObject, Scope::Key("k"));
    assert_eq!(seen, [false, false, true, false, false]);
    let removed = decide(&theirs(vec![]), None, false, Action::DeleteObject, Scope::Key("k"));
    assert_eq!(removed, [true, false, false, false, false]);
    // The list of a bucket is about what is listed and stored.
    let writable = Acl::new([(Grantee::Everybody, Write)]);
    assert_eq!(decide(&writable, None, false, Action::PutObject, Scope::Key("new")), [true; 5]);
    assert_eq!(
        decide(&writable, None, false, Action::ListBucket, Scope::Prefix("")),
        [true, false, false, false, false]
    );
    assert_eq!(decide(&public, None, false, Action::ListBucket, Scope::Prefix("")), [true; 5]);
    assert_eq!(
        decide(&public, None, false, Action::PutBucketPolicy, Scope::Bucket),
        [true, false, false, false, false]
    );
}

#[test]
fn grants_reach_as_far_as_their_prefix() {
    let grant = |bucket: Option<&str>, prefix: &str| {
        let bucket = bucket.map(|name| BucketName::new(name).unwrap());
        let rights = Rights { read: true, list: true, ..Rights::default() };
        Principal { grants: Policy::granted(vec![Grant { bucket, prefix: prefix.to_owned(), rights }]), ..key(7, "AK") }
    };
    let decide = |who: &Principal, action, scope| {
        authorize(who, action, &Resource { bucket: &bucket(), scope, rules: None, acl: None }, &Context::new([]))
    };
    let tenant1 = grant(Some("one"), "tenant1");
    let reads = |who: &Principal, key| decide(who, Action::GetObject, Scope::Key(key)).is_allowed();
    assert!(reads(&tenant1, "tenant1") && reads(&tenant1, "tenant1/x") && reads(&grant(None, ""), "anything"));
    assert!(!reads(&tenant1, "tenant1234/x") && !reads(&tenant1, "tenant") && !reads(&tenant1, ""));
    assert!(!reads(&grant(Some("two"), ""), "anything") && !reads(&grant(None, "a/"), "a"));
    assert!(!decide(&tenant1, Action::PutObject, Scope::Key("tenant1/x")).is_allowed());
    for (prefix, decision) in
        [("tenant1/", Decision::Allow), ("tenant1", Decision::AllowBelow), ("tenant1-", Decision::NoMatch)]
    {
        assert_eq!(decide(&tenant1, Action::ListBucket, Scope::Prefix(prefix)), decision, "{prefix}");
    }
    // It sees that the bucket exists, and nothing that names what else is in it.
    let sees = |action| decide(&tenant1, action, Scope::of(action, None)).is_allowed();
    assert!(sees(Action::GetBucketLocation) && !sees(Action::GetBucketTagging) && !sees(Action::PutBucketTagging));
}

#[test]
fn statements_are_about_their_principals() {
    for (principal, anybody, tenant, one) in [
        (r#""*""#, true, true, true),
        (r#"{"AWS": "*"}"#, true, true, true),
        (r#"{"AWS": ["arn:aws:iam::7:root"]}"#, false, true, true),
        (r#"{"AWS": "000000000007"}"#, false, true, true),
        (r#"{"CanonicalUser": "0000000000000000000000000000000000000000000000000000000000000007"}"#, false, true, true),
        (r#"{"AWS": "arn:aws:iam::7:user/AK"}"#, false, false, true),
        (r#"{"AWS": "arn:aws:iam::8:user/AK"}"#, false, false, false),
        (r#"{"AWS": ["8", "arn:aws:iam::9:root"]}"#, false, false, false),
    ] {
        let policy =
            policy(&format!(r#""Effect": "Allow", "Principal": {principal}, "Action": "s3:GetObject", {ALL}"#));
        let policy = policy.unwrap_or_else(|problem| panic!("{principal}: {problem}"));
        let allows = |who: Principal| judge(&policy, &who, Action::GetObject, Some("k")) == Decision::Allow;
        let found = (allows(nobody()), allows(key(7, "XX")), allows(key(7, "AK")));
        assert_eq!(found, (anybody, tenant, one), "{principal}");
        assert_eq!(policy.is_public(), anybody, "{principal}");
    }
}

/// The policy of the User Guide that lets access logs be stored.
#[test]
fn a_policy_lets_the_service_of_one_bucket_store_logs() {
    let statement = |principal: &str, conditions: &str| {
        policy(&format!(
            r#""Effect": "Allow", "Principal": {principal}, "Action": "s3:PutObject", "Resource": "arn:aws:s3:::one/logs/*",
               "Condition": {{{conditions}}}"#
        ))
    };
    let service = r#"{"Service": "logging.s3.amazonaws.com"}"#;
    let about = |source: &str, tenant: u32| {
        Context::new(crate::logging::facts(&BucketName::new(source).unwrap(), TenantId(tenant)))
    };
    let arn = r#""ArnLike": {"aws:SourceArn": "arn:aws:s3:::photos"}"#;
    let owner = format!(r#""{:064x}""#, 7);
    for account in [r#""7""#, r#""000000000007""#, "7", &owner] {
        let both = format!(r#"{arn}, "StringEquals": {{"aws:SourceAccount": {account}}}"#);
        let policy = statement(service, &both).unwrap();
        let may = |who: &Principal, key, context: &Context| {
            judge_with(&policy, who, Action::PutObject, Some(key), context) == Decision::Allow
        };
        let logs = Principal::log_delivery();
        assert!(may(&logs, "logs/a", &about("photos", 7)), "{account}");
        assert!(!may(&logs, "a", &about("photos", 7)) && !may(&logs, "logs/a", &about("photos2", 7)));
        assert!(!may(&logs, "logs/a", &about("photos", 8)) && !may(&logs, "logs/a", &Context::new([])));
        assert!(!may(&nobody(), "logs/a", &about("photos", 7)) && !may(&key(7, "AK"), "logs/a", &about("photos", 7)));
        assert!(!policy.is_public());
    }
    let holds = |condition: &str| {
        let policy = statement(service, condition).unwrap();
        let logs = Principal::log_delivery();
        judge_with(&policy, &logs, Action::PutObject, Some("logs/a"), &about("photos", 7)) == Decision::Allow
    };
    assert!(holds(r#""ArnEquals": {"aws:SourceArn": ["arn:aws:s3:::x", "arn:aws:s3:*:*:ph?t*"]}"#));
    assert!(!holds(r#""ArnLike": {"aws:SourceArn": "arn:*:photos"}"#), "each part counts by itself");
    assert!(!holds(r#""ArnNotLike": {"aws:SourceArn": "arn:aws:s3:::photos"}"#));
    for unknown in [r#"{"Service": "s3.amazonaws.com"}"#, r#"{"Service": ["logging.s3.amazonaws.com", "x"]}"#] {
        assert_eq!(statement(unknown, arn), Err(PolicyError::Principal), "{unknown}");
    }
    assert_eq!(statement(service, r#""ArnLike": {"aws:Referer": "a"}"#), Err(PolicyError::Condition));
}

/// A bucket restricted to its owner may still be written by the cluster's own service.
#[test]
fn a_restricted_bucket_takes_logs_and_what_denies_everybody_does_not() {
    let say = |effect: &str| {
        policy(&format!(r#""Effect": "{effect}", "Principal": "*", "Action": "s3:*", {ALL}"#)).map(Arc::new).ok()
    };
    let may = |policy, who: &Principal| {
        let rules = Rules { owner: TenantId(7), policy, restricted: true, lists: None };
        let resource = Resource { bucket: &bucket(), scope: Scope::Key("k"), rules: Some(&rules), acl: None };
        authorize(who, Action::PutObject, &resource, &Context::new([])).is_allowed()
    };
    let logs = Principal::log_delivery();
    assert!(may(say("Allow"), &logs) && !may(say("Allow"), &nobody()));
    assert!(!may(say("Deny"), &logs) && !may(None, &logs));
}

#[test]
fn statements_are_about_their_actions_and_resources() {
    let about = |action: &str, resource: &str| {
        policy(&format!(r#""Effect": "Allow", "Principal": "*", {action}, {resource}"#)).unwrap()
    };
    let allows = |policy: &Policy, action, key| judge(policy, &nobody(), action, key) == Decision::Allow;
    let below = about(r#""Action": ["s3:Get*", "S3:putobject"]"#, r#""Resource": "arn:aws:s3:::one/a/*""#);
    assert!(allows(&below, Action::GetObject, Some("a/b/c")) && allows(&below, Action::PutObject, Some("a/")));
    assert!(!allows(&below, Action::GetObject, Some("a")) && !allows(&below, Action::DeleteObject, Some("a/b")));
    assert!(!allows(&below, Action::GetBucketPolicy, None));
    let all = about(r#""Action": "*""#, r#""Resource": "arn:aws:s3:::*""#);
    assert!(allows(&all, Action::ListBucket, None) && allows(&all, Action::GetObject, Some("k")));
    let but = about(r#""NotAction": "s3:Delete*""#, r#""NotResource": "arn:aws:s3:::one/secret/*""#);
    assert!(allows(&but, Action::GetObject, Some("k")) && !allows(&but, Action::DeleteObject, Some("k")));
    assert!(!allows(&but, Action::GetObject, Some("secret/k")));
    // Of an object that is not known yet, it says what it may say.
    let early = |action| {
        below.evaluate(
            &nobody(),
            action,
            &Resource { bucket: &bucket(), scope: Scope::Any, rules: None, acl: None },
            &Context::new([]),
        )
    };
    assert_eq!((early(Action::PutObject), early(Action::ListBucket)), (Decision::Allow, Decision::NoMatch));
}

#[test]
fn conditions_hold_or_do_not() {
    let known = [
        (ConditionKey::SourceIp, "10.1.2.3"),
        (ConditionKey::SecureTransport, "false"),
        (ConditionKey::Referer, "http://www.example.com/a"),
        (ConditionKey::ExistingTag("Security".to_owned()), "public"),
    ];
    let known = Context::new(known.map(|(fact, value)| (fact, value.to_owned())));
    for (condition, holds) in [
        (r#""StringLike": {"aws:Referer": ["http://x/*", "http://www.example.com/*"]}"#, true),
        (r#""StringNotLike": {"aws:Referer": ["http://x/*", "http://www.example.com/*"]}"#, false),
        (r#""StringEquals": {"aws:referer": "http://www.example.com/*"}"#, false),
        (r#""StringEqualsIgnoreCase": {"AWS:Referer": "HTTP://www.example.com/a"}"#, true),
        (r#""StringNotEqualsIgnoreCase": {"aws:Referer": "HTTP://www.example.com/a"}"#, false),
        (r#""IpAddress": {"aws:SourceIp": ["192.168.0.0/16", "10.0.0.0/8"]}"#, true),
        (r#""NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}"#, false),
        (r#""Bool": {"aws:SecureTransport": "false"}"#, true),
        (r#""Bool": {"aws:SecureTransport": true}"#, false),
        (r#""StringEquals": {"s3:ExistingObjectTag/Security": "public"}"#, true),
        (r#""StringEquals": {"s3:ExistingObjectTag/security": "public"}"#, false),
        // What is not known is not something, and is not nothing.
        (r#""StringEquals": {"s3:x-amz-acl": "private"}"#, false),
        (r#""StringNotEquals": {"s3:x-amz-acl": "private"}"#, true),
        (r#""StringEqualsIfExists": {"s3:x-amz-acl": "private"}"#, true),
        (r#""Null": {"s3:x-amz-acl": "true"}"#, true),
        (r#""Null": {"s3:x-amz-acl": false}"#, false),
        (r#""Null": {"aws:Referer": "true"}"#, false),
        // All must hold.
        (r#""Null": {"s3:x-amz-acl": "true"}, "Bool": {"aws:SecureTransport": "true"}"#, false),
        (r#""StringEquals": {"s3:ExistingObjectTag/Security": "public", "s3:x-amz-acl": "private"}"#, false),
    ] {
        let text = format!(
            r#""Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", {ALL}, "Condition": {{{condition}}}"#
        );
        let policy = policy(&text).unwrap_or_else(|problem| panic!("{condition}: {problem}"));
        let decision = judge_with(&policy, &nobody(), Action::GetObject, Some("k"), &known);
        assert_eq!(decision == Decision::Allow, holds, "{condition}");
    }
}

#[test]
fn what_is_not_understood_is_refused() {
    let with = |principal: &str, action: &str, rest: &str| {
        policy(&format!(r#""Effect": "Deny", "Principal": {principal}, "Action": {action}, {rest}"#)).map(drop)
    };
    let good = |rest: &str| with(r#""*""#, r#""s3:GetObject""#, rest);
    assert_eq!(good(ALL), Ok(()));
    for (rest, problem) in [
        (r#""Resource": []"#, PolicyError::Empty),
        (r#""Resource": "arn:aws:s3:::two/*""#, PolicyError::Resource),
        (r#""Resource": "arn:aws:s3:::one/${aws:usernam}/*""#, PolicyError::Resource),
        (r#""Resource": "one/*""#, PolicyError::Resource),
        (r#""Resource": "arn:aws:s3:::one""#, PolicyError::Mismatch),
        (r#""Resource": "arn:aws:s3:::one/*", "NotResource": "arn:aws:s3:::one""#, PolicyError::Form),
        (r#""Resource": "arn:aws:s3:::one/*", "Resource": "arn:aws:s3:::one""#, PolicyError::Form),
        (r#""Resource": "arn:aws:s3:::one/*", "NotPrincipal": "*""#, PolicyError::Form),
        (r#""Resource": "arn:aws:s3:::one/*", "Conditions": {}"#, PolicyError::Form),
        (r#""Resource": "arn:aws:s3:::one/*", "Effect": "Allow""#, PolicyError::Form),
    ] {
        assert_eq!(good(rest), Err(problem), "{rest}");
    }
    for condition in [
        r#""StringEquals": {"aws:PrincipalOrgID": "o-1"}"#,
        r#""StringSame": {"aws:Referer": "x"}"#,
        r#""ForSomeValues:StringEquals": {"aws:Referer": "x"}"#,
        r#""NumericLessThan": {"aws:Referer": "1"}"#,
        r#""DateLessThan": {"aws:CurrentTime": "soon"}"#,
        r#""NullIfExists": {"aws:Referer": "true"}"#,
        r#""Bool": {"aws:SecureTransport": "yes"}"#,
        r#""StringEquals": {"aws:SourceIp": "10.0.0.1"}"#,
        r#""IpAddress": {"aws:SourceIp": "10.0.0.1/40"}"#,
        r#""StringEquals": {"aws:Referer": "${aws:username"}"#,
        r#""StringEquals": {"s3:ExistingObjectTag/": "x"}"#,
        r#""StringEquals": {"aws:Referer": []}"#,
    ] {
        let refused = good(&format!(r#"{ALL}, "Condition": {{{condition}}}"#));
        assert_eq!(refused, Err(PolicyError::Condition), "{condition}");
    }
    let twice = r#""Condition": {"Bool": {"aws:SecureTransport": "true"}, "Bool": {"aws:SecureTransport": "false"}}"#;
    assert_eq!(good(&format!("{ALL}, {twice}")), Err(PolicyError::Form));
    for principal in
        [r#""7""#, r#"{"AWS": []}"#, r#"{"AWS": "arn:aws:iam::x:root"}"#, r#"{"AWS": "arn:aws:iam::7:group/g"}"#, "{}"]
    {
        assert_eq!(with(principal, r#""s3:*""#, ALL), Err(PolicyError::Principal), "{principal}");
    }
    for action in [r#""s3:Unknown""#, r#""ec2:*""#, r#""GetObject""#, r#"["s3:GetObject", "s3:X*"]"#] {
        assert_eq!(with(r#""*""#, action, ALL), Err(PolicyError::Action), "{action}");
    }
    for text in ["", "{}", "[]", r#"{"Statement": []}"#, r#"{"Version": "2013", "Statement": {}}"#, "nonsense"] {
        assert!(parse(text).is_err(), "{text}");
    }
    let spread = |length: usize| {
        let policy = format!(r#"{{"Statement": {{"Effect": "Allow", "Principal": "*", "Action": "s3:*", {ALL}}}}}"#);
        parse(&format!("{policy}{}", " ".repeat(length - policy.len())))
    };
    assert!(spread(POLICY_MAX_BYTES - 1).is_ok() && spread(POLICY_MAX_BYTES).is_ok());
    assert_eq!(spread(POLICY_MAX_BYTES + 1), Err(PolicyError::Length));
}

#[test]
fn only_few_addresses_keep_a_policy_from_being_public() {
    let public = |condition: &str| {
        let statement = format!(r#""Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", {ALL}"#);
        policy(&format!(r#"{statement}, "Condition": {{{condition}}}"#)).unwrap().is_public()
    };
    assert!(!public(r#""IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "2001:db8::/32"]}"#));
    for condition in [
        r#""IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "0.0.0.0/0"]}"#,
        r#""IpAddressIfExists": {"aws:SourceIp": "10.0.0.0/8"}"#,
        r#""NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}"#,
        r#""StringLike": {"aws:Referer": "http://mine/*"}"#,
    ] {
        assert!(public(condition), "{condition}");
    }
    let deny = policy(&format!(r#""Effect": "Deny", "Principal": "*", "Action": "s3:*", {ALL}"#)).unwrap();
    assert!(!deny.is_public());
}

/// Patterns and headers are chosen by different people, and either may want the masters to have no time for others.
#[test]
fn what_costs_too_much_to_judge_is_denied_soon() {
    let allow = |patterns: &[String]| {
        let patterns = serde_json::to_string(patterns).unwrap();
        let statement = format!(r#""Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", {ALL}"#);
        policy(&format!(r#"{statement}, "Condition": {{"StringLike": {{"aws:UserAgent": {patterns}}}}}"#)).unwrap()
    };
    let long = |what: &str| what.repeat(9_000);
    let asks = |agent: String| Context::new([(ConditionKey::UserAgent, agent)]);
    let judge = |patterns: &[String], context: &Context| {
        judge_with(&allow(patterns), &nobody(), Action::GetObject, Some("k"), context)
    };
    // What has no `?` is looked for once.
    let header = || asks("a".repeat(60_000));
    assert_eq!(judge(&[format!("*{}b", long("aa"))], &header()), Decision::NoMatch);
    assert_eq!(judge(&[format!("*{}*", long("aa"))], &header()), Decision::Allow);
    assert_eq!(judge(&[format!("{}b", long("a*"))], &header()), Decision::NoMatch);
    assert_eq!(judge(&vec!["*ab".to_owned(); 2_000], &header()), Decision::NoMatch);
    // What has is tried until that has cost enough.
    let slow = [format!("*{}?b*", long("aa"))];
    let context = header();
    assert_eq!(judge(&slow, &context), Decision::Deny);
    assert_eq!(judge(&["*".to_owned()], &context), Decision::Deny, "the whole request has one bound");
    assert_eq!(judge(&slow, &asks("a".repeat(100))), Decision::NoMatch);
}

fn statement() -> impl Strategy<Value = String> {
    let principal =
        prop::sample::select(vec![r#""*""#, r#"{"AWS": "7"}"#, r#"{"AWS": ["8", "arn:aws:iam::7:user/AK"]}"#]);
    let action = prop::sample::select(vec!["s3:GetObject", "s3:*", "s3:Get*", "s3:PutObject", "*"]);
    let resource = prop::sample::select(vec!["arn:aws:s3:::one/*", "arn:aws:s3:::one*", "arn:aws:s3:::one/a*"]);
    let condition = prop::sample::select(vec![
        "{}",
        r#"{"Bool": {"aws:SecureTransport": "true"}}"#,
        r#"{"StringNotEquals": {"aws:Referer": "r"}}"#,
    ]);
    (any::<bool>(), principal, action, resource, condition).prop_map(|(allow, principal, action, resource, condition)| {
        let effect = if allow { "Allow" } else { "Deny" };
        format!(
            r#"{{"Effect": "{effect}", "Principal": {principal}, "Action": "{action}", "Resource": "{resource}", "Condition": {condition}}}"#
        )
    })
}

proptest! {
    /// A policy is what its statements are, one by one, in any order: denied if one denies, else allowed if one allows.
    #[test]
    fn a_deny_always_wins(
        statements in prop::collection::vec(statement(), 1..6),
        who in prop::sample::select(vec![nobody(), key(7, "AK"), key(7, "XX"), key(8, "AK")]),
        action in prop::sample::select(vec![Action::GetObject, Action::PutObject]),
        name in prop::sample::select(vec!["a", "ab", "b"]),
        facts in prop::collection::btree_map(
            prop::sample::select(vec![ConditionKey::SecureTransport, ConditionKey::Referer]),
            prop::sample::select(vec!["true", "r"]),
            0..3,
        ),
    ) {
        let facts: BTreeMap<ConditionKey, &str> = facts;
        let context = Context::new(facts.into_iter().map(|(fact, value)| (fact, value.to_owned())));
        let decide = |list: &[String]| {
            let whole = parse(&format!(r#"{{"Statement": [{}]}}"#, list.join(", "))).unwrap();
            judge_with(&whole, &who, action, Some(name), &context)
        };
        let each: Vec<Decision> = statements.iter().map(|one| decide(std::slice::from_ref(one))).collect();
        let expected = [Decision::Deny, Decision::Allow].into_iter().find(|decision| each.contains(decision));
        prop_assert_eq!(decide(&statements), expected.unwrap_or(Decision::NoMatch));
        let reversed: Vec<String> = statements.iter().rev().cloned().collect();
        prop_assert_eq!(decide(&reversed), decide(&statements));
    }

    /// A word more than is understood makes no policy, wherever it stands.
    #[test]
    fn a_policy_with_an_unknown_word_never_allows(one in statement(), word in "[A-Za-z]{3,9}", place in 0..3usize) {
        let stray = format!(r#""X{word}": "s3:GetObject""#);
        let text = match place {
            0 => format!(r#"{{{stray}, "Statement": [{one}]}}"#),
            1 => format!(r#"{{"Statement": [{{{stray}, {}]}}"#, &one[1..]),
            _ => format!(r#"{{"Statement": [{one}, {{{stray}}}]}}"#),
        };
        prop_assert_eq!(parse(&text), Err(PolicyError::Form));
    }

    #[test]
    fn no_text_makes_it_panic(text in ".{0,200}") {
        let _ = parse(&text);
    }
}
