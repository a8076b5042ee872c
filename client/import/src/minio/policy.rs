//! Policies as MinIO reads them, written so that AWS's rules give the same rights. Pure.
//!
//! In MinIO, `BUCKET/*` is also the bucket itself; a denial of `s3:GetObject` or `s3:DeleteObject` also holds for versions; a statement about the
//! server has no resource; and no wildcard reaches IAM. What is no policy passes unchanged, for the parser to refuse.

use cairn_common::policy::{Action, Level};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

const ALL_BUCKETS: &str = "arn:aws:s3:::*";
/// Services of MinIO whose actions give nothing here.
const FOREIGN: [&str; 3] = ["admin:", "kms:", "s3tables:"];
/// Actions that MinIO does not have, and that its wildcards therefore do not allow.
const BEYOND_MINIO: [&str; 3] = ["cairn:*", "iam:*", "sts:*"];
/// The elements of policies and their statements. MinIO reads their names in any case.
const ELEMENTS: [&str; 11] = [
    "Version",
    "Id",
    "Statement",
    "Sid",
    "Effect",
    "Principal",
    "Action",
    "NotAction",
    "Resource",
    "NotResource",
    "Condition",
];
const OF_VERSIONS: [(&str, &str); 2] =
    [("s3:GetObject", "s3:GetObjectVersion"), ("s3:DeleteObject", "s3:DeleteObjectVersion")];

/// The text of a policy for Cairn: the one given, unless something in it means something else here.
pub fn translate(text: &str) -> String {
    let Ok(given @ Value::Object(_)) = serde_json::from_str::<Value>(text) else { return text.to_owned() };
    let mut policy = given.clone();
    if let Some(elements) = policy.as_object_mut() {
        respell(elements);
        elements.retain(|name, value| name != "Version" || *value != "");
    }
    match policy.get_mut("Statement") {
        Some(Value::Array(all)) => {
            let mut sids = BTreeSet::new();
            for statement in all.iter_mut().filter_map(Value::as_object_mut) {
                translate_statement(statement);
                // MinIO lets statements share one.
                statement.retain(|name, sid| name != "Sid" || *sid == "" || sids.insert(sid.to_string()));
            }
        }
        Some(Value::Object(one)) => translate_statement(one),
        _ => {}
    }
    if policy == given { text.to_owned() } else { policy.to_string() }
}

/// Whether two policies have the same statements, in any order and apart from those that give nothing here.
pub fn is_same(one: &str, other: &str) -> bool {
    meaning(one).is_some_and(|one| Some(one) == meaning(other))
}

/// Whether a policy allows something of MinIO's own administration.
pub fn administers(text: &str) -> bool {
    let policy: Value = serde_json::from_str(text).unwrap_or_default();
    let is_admin = |statement: &Value| names(statement.get("Action")).iter().any(|action| action.starts_with("admin:"));
    list(policy.get("Statement")).iter().any(|statement| statement["Effect"] == "Allow" && is_admin(statement))
}

/// Gives elements the spelling of AWS. One that is there in two spellings keeps both, and is refused.
fn respell(elements: &mut Map<String, Value>) {
    for proper in ELEMENTS {
        let other = elements.keys().find(|name| name.eq_ignore_ascii_case(proper)).cloned();
        if !elements.contains_key(proper)
            && let Some(value) = other.and_then(|name| elements.remove(&name))
        {
            elements.insert(proper.to_owned(), value);
        }
    }
}

fn translate_statement(statement: &mut Map<String, Value>) {
    respell(statement);
    // People paste the policies of buckets, and MinIO passes over this element.
    statement.remove("Principal");
    let denies = statement.get("Effect").is_some_and(|effect| effect == "Deny");
    let (actions, is_negated) = (names(statement.get("Action")), statement.contains_key("NotAction"));
    if is_negated || actions.iter().any(|action| may_be_on_bucket(action)) {
        for (element, narrows) in [("Resource", denies), ("NotResource", !denies)] {
            let resources = names(statement.get(element));
            add(statement, element, resources.iter().filter_map(|resource| bucket_of(resource, narrows)));
        }
    }
    if denies {
        let denied = OF_VERSIONS.into_iter().filter(|(current, _)| actions.iter().any(|action| action == current));
        add(statement, "Action", denied.map(|(_, version)| version));
    } else if is_negated {
        add(statement, "NotAction", BEYOND_MINIO);
    } else if actions.iter().any(|action| action == "*") {
        statement.insert("Action".to_owned(), "s3:*".into());
    }
    let has_resource = statement.contains_key("Resource") || statement.contains_key("NotResource");
    if !has_resource && !is_negated && actions.iter().all(|action| is_foreign(action) || action.starts_with("sts:")) {
        statement.insert("Resource".to_owned(), ALL_BUCKETS.into());
    }
}

fn is_foreign(action: &str) -> bool {
    FOREIGN.iter().any(|service| action.starts_with(service))
}

fn may_be_on_bucket(action: &str) -> bool {
    let name = action.strip_prefix("s3:").unwrap_or_default();
    let is_it = |known: &Action| known.level() == Level::Bucket && known.name().eq_ignore_ascii_case(name);
    action == "*" || name.contains('*') || Action::ALL.iter().any(is_it)
}

/// The bucket of `BUCKET/*`. A pattern such as `*-logs` also matches objects of other buckets, so it is only good where it `narrows` rights.
fn bucket_of(resource: &str, narrows: bool) -> Option<&str> {
    let bucket =
        resource.strip_suffix("/*").filter(|bucket| bucket.starts_with("arn:aws:s3:::") && !bucket.contains('/'))?;
    (narrows || !bucket.trim_end_matches('*').contains(['*', '?'])).then_some(bucket)
}

/// Adds to an element the names that it lacks.
fn add<'a>(statement: &mut Map<String, Value>, element: &str, more: impl IntoIterator<Item = &'a str>) {
    for name in more.into_iter().map(Value::from) {
        let present = list(statement.get(element));
        if !present.contains(&name) {
            let all = present.iter().cloned().chain([name]).collect();
            statement.insert(element.to_owned(), all);
        }
    }
}

/// An element that is one value or a list of them.
fn list(element: Option<&Value>) -> &[Value] {
    match element {
        Some(Value::Array(all)) => all,
        Some(one) => std::slice::from_ref(one),
        None => &[],
    }
}

fn names(element: Option<&Value>) -> Vec<String> {
    list(element).iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// The statements that count, each in one form. MinIO lists names in another order every time.
fn meaning(text: &str) -> Option<BTreeSet<String>> {
    let (policy, mut statements) = (serde_json::from_str::<Value>(text).ok()?, BTreeSet::new());
    for statement in list(policy.get("Statement")) {
        let mut statement = statement.as_object()?.clone();
        let (actions, resources) = (names(statement.get("Action")), names(statement.get("Resource")));
        let is_idle =
            |action: &String| is_foreign(action) || (action.starts_with("sts:") && resources == [ALL_BUCKETS]);
        if !actions.is_empty() && actions.iter().all(is_idle) {
            continue;
        }
        if resources == ["*"] && !actions.is_empty() && actions.iter().all(|action| action.starts_with("s3:")) {
            statement.insert("Resource".to_owned(), ALL_BUCKETS.into());
        }
        statement.remove("Sid");
        statements.insert(sorted(&Value::Object(statement)));
    }
    Some(statements)
}

fn sorted(value: &Value) -> String {
    let members: BTreeSet<String> = match value {
        Value::Object(members) => members.iter().map(|(name, value)| format!("{name:?}:{}", sorted(value))).collect(),
        _ => list(Some(value)).iter().map(Value::to_string).collect(),
    };
    format!("[{}]", Vec::from_iter(members).join(","))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn policy(effect: &str, actions: &[&str], buckets: &[&str]) -> String {
        let resources: Vec<String> = buckets.iter().map(|bucket| format!("arn:aws:s3:::{bucket}")).collect();
        json!({"Statement": [{"Effect": effect, "Action": actions, "Resource": resources}]}).to_string()
    }

    #[test]
    fn what_means_the_same_here_keeps_its_text() {
        let texts = [
            policy("Allow", &["s3:GetObject"], &["b/*"]),
            policy("Allow", &["s3:*"], &["b", "b/*", "c/home/*"]),
            policy("Allow", &["s3:*"], &["*-logs/*"]),
            "[1".to_owned(),
        ];
        for text in texts.map(|text| format!("  {text}\n")) {
            assert_eq!(translate(&text), text);
        }
    }

    #[test]
    fn elements_have_any_case_and_a_principal_means_nothing() {
        let given = r#"{"statement": [{"effect": "Allow", "principal": "*", "ACTION": ["s3:GetObject"], "resource": ["arn:aws:s3:::b/*"]}]}"#;
        assert!(is_same(&translate(given), &policy("Allow", &["s3:GetObject"], &["b/*"])));
        let twice =
            r#"{"Statement": [{"Effect": "Allow", "effect": "Deny", "Action": "s3:GetObject", "Resource": "*"}]}"#;
        assert_eq!(translate(twice), twice);
    }

    #[test]
    fn a_sid_stays_with_its_first_statement() {
        let statement = json!({"Sid": "a", "Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"});
        let given = json!({ "Statement": [statement, statement] }).to_string();
        assert_eq!(translate(&given).matches("Sid").count(), 1);
    }

    #[test]
    fn buckets_and_versions_are_named_where_minio_implies_them() {
        for (given, wanted) in [
            (policy("Allow", &["s3:ListBucket"], &["b/*"]), policy("Allow", &["s3:ListBucket"], &["b", "b/*"])),
            (policy("Deny", &["s3:*"], &["*-logs/*"]), policy("Deny", &["s3:*"], &["*-logs", "*-logs/*"])),
            (
                policy("Deny", &["s3:GetObject"], &["b/*"]),
                policy("Deny", &["s3:GetObjectVersion", "s3:GetObject"], &["b/*"]),
            ),
            (policy("Allow", &["*"], &["*"]), policy("Allow", &["s3:*"], &["*"])),
        ] {
            assert!(is_same(&translate(&given), &wanted) && !is_same(&given, &wanted), "{given}");
        }
    }
}
