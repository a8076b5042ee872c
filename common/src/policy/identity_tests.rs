//! What the policies of users and roles mean, and the parts of the language that speak of callers.

use super::*;
use crate::iam::{EntityKind, EntityName, IamId};
use crate::ids::TenantId;
use crate::wire::master::{Caller, Right};
use proptest::prelude::*;
use serde_json::{Value, json};
use std::sync::Arc;

const OWN: TenantId = TenantId(7);

fn bucket() -> BucketName {
    BucketName::new("one").unwrap()
}

fn parse(statements: &Value, kind: PolicyKind<'_>) -> Result<Policy, PolicyError> {
    Policy::parse_as(&json!({ "Version": "2012-10-17", "Statement": statements }).to_string(), kind)
}

fn statement(effect: &str, action: &str, resource: &str) -> Value {
    json!({ "Effect": effect, "Action": action, "Resource": format!("arn:aws:s3:::{resource}") })
}

fn with(mut statement: Value, element: &str, value: Value) -> Value {
    statement[element] = value;
    statement
}

fn caller(who: Who, statements: &[Value], limit: Option<Value>) -> Principal {
    let read = |statement: &Value| Arc::new(parse(statement, PolicyKind::Identity).unwrap());
    let tags = [("Team".to_owned(), "a*".to_owned())].into();
    let holder = Holder { who, key: None, tags, claims: Default::default(), issued: None };
    let identity =
        Identity { holder, policies: statements.iter().map(read).collect(), limits: limit.iter().map(read).collect() };
    Principal { tenant: Some(OWN), identity: Some(Arc::new(identity)), ..Principal::new(Caller::Key("CK1".to_owned())) }
}

fn named(name: &str, id: u64) -> Who {
    Who::User(EntityName {
        id: IamId(id),
        tenant: OWN,
        kind: EntityKind::User,
        path: "/".to_owned(),
        name: name.to_owned(),
    })
}

fn ann(statements: &[Value]) -> Principal {
    caller(named("ann", 100), statements, None)
}

fn rules(owner: TenantId, policy: Option<Policy>) -> Rules {
    Rules { owner, policy: policy.map(Arc::new), restricted: false, lists: None }
}

fn of_bucket(statement: &Value) -> Option<Policy> {
    Some(parse(statement, PolicyKind::Bucket(&bucket())).unwrap())
}

fn decide(who: &Principal, action: Action, scope: Scope<'_>, rules: &Rules) -> Decision {
    authorize(
        who,
        action,
        &Resource { bucket: &bucket(), scope, rules: Some(rules), acl: None },
        &Context::at(5000, []),
    )
}

fn reads(who: &Principal, key: &str) -> bool {
    decide(who, Action::GetObject, Scope::Key(key), &rules(OWN, None)).is_allowed()
}

#[test]
fn a_callers_denial_holds_against_the_buckets_policy_and_its_acl() {
    let over_http = json!({ "BoolIfExists": { "aws:SecureTransport": "false" } });
    let who = ann(&[
        statement("Allow", "s3:*", "*"),
        with(statement("Deny", "s3:GetObject", "one/*"), "Condition", over_http),
    ]);
    let open = rules(OWN, of_bucket(&with(statement("Allow", "s3:*", "one/*"), "Principal", json!("*"))));
    let public = Acl { owner: None, grants: CannedAcl::PublicRead.grants(OWN) };
    let listed =
        Rules { lists: Some(AccessLists { bucket: public.clone(), ignores_public: false }), ..rules(OWN, None) };
    for rules in [&rules(OWN, None), &open, &listed] {
        let resource = Resource { bucket: &bucket(), scope: Scope::Key("k"), rules: Some(rules), acl: Some(&public) };
        let over = |tls: &str| {
            authorize(
                &who,
                Action::GetObject,
                &resource,
                &Context::new([(ConditionKey::SecureTransport, tls.to_owned())]),
            )
        };
        assert_eq!([over("false"), over("true")], [Decision::Deny, Decision::Allow]);
    }
}

#[test]
fn a_variable_is_text_and_one_that_is_missing_matches_nothing() {
    let home = [statement("Allow", "s3:GetObject", "one/home/${aws:username}/*")];
    assert_eq!(["home/ann/a", "home/anna/a", "home/ann"].map(|key| reads(&ann(&home), key)), [true, false, false]);
    let team = ann(&[statement("Allow", "s3:GetObject", "one/${aws:PrincipalTag/team}/${*}")]);
    assert_eq!(["a*/*", "ab/*", "a*/x"].map(|key| reads(&team, key)), [true, false, false]);
    assert!(!reads(&ann(&[statement("Allow", "s3:GetObject", "one/${aws:PrincipalTag/site}*")]), "k"));
    assert!(reads(&ann(&[statement("Allow", "s3:GetObject", "one/${aws:PrincipalTag/site, 'all'}/*")]), "all/k"));
    let all_but =
        json!({ "Effect": "Allow", "Action": "s3:*", "NotResource": "arn:aws:s3:::one/${aws:PrincipalTag/site}/*" });
    assert!(!reads(&ann(&[all_but]), "k"));
    assert_eq!(ann(&home).places(), [(Some(bucket()), "home/ann/".to_owned())].into());
}

#[test]
fn an_unnamed_object_is_allowed_only_in_a_bucket_that_a_pattern_reaches() {
    let may_write =
        |statements: &[Value]| decide(&ann(statements), Action::PutObject, Scope::Any, &rules(OWN, None)).is_allowed();
    for (resource, expected) in
        [("one/a/*", true), ("o*", true), ("other/*", false), ("one", false), ("one-more/*", false)]
    {
        assert_eq!(may_write(&[statement("Allow", "s3:*", resource)]), expected, "{resource}");
    }
    let but = |resource| may_write(&[statement("Allow", "s3:*", "*"), statement("Deny", "s3:Put*", resource)]);
    assert_eq!([but("one/*"), but("one/a/*")], [false, true]);
}

#[test]
fn a_whole_bucket_is_read_only_by_who_is_allowed_all_of_it_and_denied_nothing() {
    let may = |who: &Principal| decide(who, Action::Own(Right::Read), Scope::Bucket, &rules(OWN, None)).is_allowed();
    let all = statement("Allow", "*", "*");
    assert!(may(&ann(&[all.clone(), statement("Deny", "s3:GetObject", "other/*")])));
    assert!(!may(&ann(&[all.clone(), statement("Deny", "s3:GetObject", "one/pay/*")])));
    assert!(!may(&ann(&[statement("Allow", "*", "one"), statement("Allow", "*", "one/a*")])));
    let tagged = json!({ "StringEquals": { "s3:ExistingObjectTag/open": "yes" } });
    assert!(!may(&ann(&[with(all.clone(), "Condition", tagged)])));
    assert!(!may(&caller(named("ann", 100), &[all], Some(statement("Allow", "*", "one/a/*")))));
}

#[test]
fn a_limit_only_takes_away() {
    let limited = caller(
        named("ann", 100),
        &[statement("Allow", "s3:*", "one/a/*")],
        Some(statement("Allow", "s3:*", "one/*/x")),
    );
    assert_eq!(["a/x", "a/y", "b/x"].map(|key| reads(&limited, key)), [true, false, false]);
    let open = rules(OWN, of_bucket(&with(statement("Allow", "s3:*", "one/*"), "Principal", json!("*"))));
    assert!(!decide(&limited, Action::GetObject, Scope::Key("a/y"), &open).is_allowed());
}

#[test]
fn wildcards_of_a_buckets_policy_never_reach_the_new_actions() {
    let all = rules(OWN, of_bucket(&with(statement("Allow", "*", "*"), "Principal", json!("*"))));
    let administers = |who: &Principal| decide(who, Action::Own(Right::Admin), Scope::Bucket, &all).is_allowed();
    assert!(!administers(&ann(&[])) && !administers(&ann(&[statement("Allow", "s3:*", "*")])));
    assert!(administers(&ann(&[statement("Allow", "cairn:*", "one")])));
    assert!(!administers(&ann(&[statement("Allow", "*", "*"), statement("Deny", "s3:*", "one")])));
}

#[test]
fn to_name_an_account_only_delegates_and_a_name_means_whom_it_meant() {
    let naming = |effect, principal: &str| {
        with(statement(effect, "s3:GetObject", "one/*"), "Principal", json!({ "AWS": principal }))
    };
    let may = |who: &Principal, rules: &Rules| decide(who, Action::GetObject, Scope::Key("k"), rules).is_allowed();
    let (bare, reader) = (ann(&[]), ann(&[statement("Allow", "s3:GetObject", "*")]));
    for owner in [OWN, TenantId(8)] {
        let account = rules(owner, of_bucket(&naming("Allow", "7")));
        assert_eq!([may(&bare, &account), may(&reader, &account)], [false, true]);
    }
    let bound = |effect| {
        let policy = of_bucket(&naming(effect, "arn:aws:iam::7:user/ann")).unwrap();
        let bindings = policy.principal_names().into_iter().map(|name| (name.clone(), IamId(100))).collect();
        rules(OWN, Some(policy.bound(&bindings)))
    };
    assert!(may(&bare, &bound("Allow")) && !may(&caller(named("ann", 101), &[], None), &bound("Allow")));
    assert!(!may(&caller(named("ann", 101), &[statement("Allow", "*", "*")], None), &bound("Deny")));
    assert!(
        !may(&bare, &rules(OWN, of_bucket(&naming("Allow", "arn:aws:iam::7:user/CK1")))),
        "a user chooses the id of its key"
    );
}

#[test]
fn not_principal_spares_those_that_it_names_and_not_their_account() {
    let deny = with(
        statement("Deny", "s3:DeleteObject", "one/*"),
        "NotPrincipal",
        json!({ "AWS": ["arn:aws:iam::7:user/CKB", "7"] }),
    );
    let rules = rules(OWN, of_bucket(&deny));
    let key = |access: &str| Principal { tenant: Some(OWN), ..Principal::new(Caller::Key(access.to_owned())) };
    let is_denied = |who: Principal| decide(&who, Action::DeleteObject, Scope::Key("k"), &rules) == Decision::Deny;
    assert_eq!(
        [key("CKB"), key("CKA"), ann(&[]), Principal::new(Caller::Anonymous)].map(is_denied),
        [false, true, true, true]
    );
}

fn holds(operator: &str, key: &str, wanted: Value, facts: Vec<(ConditionKey, String)>) -> bool {
    let who = ann(&[with(statement("Allow", "s3:*", "*"), "Condition", json!({ operator: { key: wanted } }))]);
    let resource = Resource { bucket: &bucket(), scope: Scope::Key("k"), rules: None, acl: None };
    authorize(&who, Action::PutObject, &resource, &Context::at(1_893_456_000_000, facts)).is_allowed()
}

#[test]
fn set_operators_are_right_for_overlapping_disjoint_and_missing_values() {
    // Of the tags: all wanted, one of two, none, and no tag at all.
    for (operator, expected) in [
        ("ForAllValues:StringEquals", [true, false, false, true]),
        ("ForAnyValue:StringEquals", [true, true, false, false]),
        ("ForAllValues:StringNotEquals", [false, false, true, true]),
        ("ForAnyValue:StringNotEquals", [false, true, true, false]),
        ("ForAnyValue:StringNotLikeIfExists", [false, true, true, true]),
        ("StringEquals", [true, true, false, false]),
        ("StringNotEquals", [false, false, true, true]),
    ] {
        let found = [&["a", "b"][..], &["a", "x"], &["x"], &[]].map(|tags| {
            let facts = tags.iter().map(|name| (ConditionKey::RequestTag((*name).to_owned()), String::new()));
            holds(operator, "s3:RequestObjectTagKeys", json!(["a", "b"]), facts.collect())
        });
        assert_eq!(found, expected, "{operator}");
    }
}

#[test]
fn numbers_and_dates_are_compared_by_their_values() {
    let tls =
        |operator, wanted| holds(operator, "s3:TlsVersion", wanted, vec![(ConditionKey::TlsVersion, "1.2".to_owned())]);
    assert!(
        tls("NumericLessThan", json!(1.3))
            && tls("NumericEquals", json!("1.20"))
            && tls("NumericLessThan", json!("10"))
    );
    assert!(!tls("NumericLessThan", json!("1.2")) && !tls("NumericNotEquals", json!([1.2, 1.3])));
    assert!(!holds("NumericLessThan", "s3:TlsVersion", json!(1.2), Vec::new()));
    for now in
        [json!("2030-01-01T00:00:00Z"), json!("2030-01-01"), json!("2030-01-01T01:00+01:00"), json!(1_893_456_000)]
    {
        assert!(holds("DateEquals", "aws:CurrentTime", now.clone(), Vec::new()), "{now}");
        assert!(!holds("DateGreaterThan", "aws:CurrentTime", now, Vec::new()));
    }
    assert!(holds("ArnEquals", "aws:PrincipalArn", json!("arn:aws:iam::7:user/ann"), Vec::new()));
}

#[test]
fn a_trust_policy_restricts_more_than_the_audience() {
    let trust = |condition: Value| {
        let principal = json!({ "Federated": "arn:aws:iam::7:oidc-provider/id.example" });
        let statement = json!({ "Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity", "Principal": principal, "Condition": condition });
        parse(&statement, PolicyKind::Trust).map(drop)
    };
    assert_eq!(trust(json!({ "StringLike": { "id.example:sub": "repo:acme/*" } })), Ok(()));
    for open in [
        json!({}),
        json!({ "StringEquals": { "id.example:aud": "cairn" } }),
        json!({ "StringLike": { "id.example:sub": ["a", "*"] } }),
        json!({ "StringNotEquals": { "id.example:sub": "a" } }),
        json!({ "StringEqualsIfExists": { "id.example:sub": "a" } }),
        json!({ "ForAllValues:StringEquals": { "id.example:groups": "a" } }),
    ] {
        assert_eq!(trust(open.clone()), Err(PolicyError::Condition), "{open}");
    }
}

/// A stored command that is applied again must be refused as it was.
#[test]
fn the_language_of_0_2_0_refuses_what_came_later_with_the_errors_that_it_had() {
    let deny = with(statement("Deny", "s3:GetObject", "one/*"), "Principal", json!("*"));
    let condition = |condition| with(deny.clone(), "Condition", condition);
    for (later, error) in [
        (with(statement("Deny", "s3:GetObject", "one/*"), "NotPrincipal", json!({ "AWS": "7" })), PolicyError::Form),
        (with(deny.clone(), "Resource", json!("arn:aws:s3:::one/${aws:username}")), PolicyError::Resource),
        (with(deny.clone(), "Principal", json!({ "AWS": "arn:aws:iam::7:role/r" })), PolicyError::Principal),
        (condition(json!({ "NumericLessThan": { "s3:TlsVersion": 1.2 } })), PolicyError::Form),
        (condition(json!({ "NumericLessThan": { "s3:TlsVersion": "1.2" } })), PolicyError::Condition),
        (condition(json!({ "StringEquals": { "aws:username": "a" } })), PolicyError::Condition),
        (condition(json!({ "StringEquals": { "aws:Referer": "${$}" } })), PolicyError::Condition),
        (condition(json!({ "ForAnyValue:StringEquals": { "aws:Referer": "a" } })), PolicyError::Condition),
    ] {
        assert_eq!(parse(&later, PolicyKind::ReleasedBucket(&bucket())), Err(error), "{later}");
        assert!(parse(&later, PolicyKind::Bucket(&bucket())).is_ok(), "{later}");
    }
}

proptest! {
    #[test]
    fn no_name_reaches_into_the_folder_of_another(own in "[a*?$]{1,3}", other in "[a*?$]{1,3}") {
        let who = caller(named(&own, 100), &[statement("Allow", "s3:GetObject", "one/${aws:username}/*")], None);
        prop_assert_eq!(reads(&who, &format!("{other}/k")), own == other);
    }

    #[test]
    fn no_value_of_a_condition_or_a_resource_panics(text in "[-+.0-9TZ:$é{}',*? ]{0,24}") {
        for (operator, key) in [("NumericEquals", "s3:max-keys"), ("DateEquals", "aws:CurrentTime"), ("ArnLike", "aws:PrincipalArn")] {
            let _ = parse(&with(statement("Allow", "*", "*"), "Condition", json!({ operator: { key: text } })), PolicyKind::Identity);
        }
        let _ = parse(&statement("Allow", "*", &text), PolicyKind::Identity);
    }
}
