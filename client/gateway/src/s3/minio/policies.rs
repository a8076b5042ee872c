//! `mc admin policy create`, `remove`, `info` and `list`. MinIO's canned policies are managed policies here.

use super::call::{Answer, Call, done, plain};
use super::error::AdminError;
use super::listing;
use cairn_admin::moment;
use cairn_common::iam::EntityKind::Policy;
use cairn_common::iam::{Aspect, Edit, Entity, IamChange, ManagedPolicy, builtin_policies};
use cairn_import::minio::policy::{is_same, translate};
use serde_json::{Map, Value, json};

/// Makes a policy, or replaces its text.
pub(super) async fn put(call: &Call<'_>) -> Answer {
    let (iam, name) = (call.iam(), call.required("name")?);
    let text = translate(str::from_utf8(&call.body).map_err(|_| AdminError::invalid("a policy is JSON in UTF-8"))?);
    let change = match listing::view(iam, Policy.named(name), &[Aspect::Texts]).await? {
        None => IamChange::Create(Policy.named(name), vec![Edit::Replace(text)]),
        Some(existing) => {
            listing::check_case(&existing, name)?;
            // Scripts store MinIO's own policies again.
            if existing.entity.name.is_builtin() && is_same(text_of(&existing.entity), &text) {
                return done();
            }
            IamChange::Edit(Policy.named(name), vec![Edit::Replace(text)])
        }
    };
    iam.change(change).await?;
    done()
}

pub(super) async fn remove(call: &Call<'_>) -> Answer {
    call.iam().change(IamChange::Delete(Policy.named(call.required("name")?))).await?;
    done()
}

/// The policy; with `v=2`, in a document with its name and dates.
pub(super) async fn show(call: &Call<'_>) -> Answer {
    let entity = call.iam().get(Policy.named(call.required("name")?), vec![Aspect::Texts]).await?.entity;
    if call.optional("v") != Some("2") {
        return plain(document(&entity));
    }
    let mut info = json!({ "PolicyName": entity.name.name, "Policy": document(&entity) });
    let current = entity.policy().and_then(|policy| policy.versions.get(&policy.default));
    if let Some(current) = current.filter(|_| !entity.name.is_builtin()) {
        info["CreateDate"] = moment(entity.name.id.created().ms()).into();
        info["UpdateDate"] = moment(current.created.ms()).into();
    }
    plain(info)
}

pub(super) async fn list(call: &Call<'_>) -> Answer {
    let own = listing::views(call.iam(), Policy, &[Aspect::Texts]).await?;
    let all = builtin_policies().chain(own.into_iter().map(|view| view.entity));
    plain(all.map(|entity| (entity.name.name.clone(), document(&entity))).collect::<Map<_, _>>())
}

fn text_of(entity: &Entity) -> &str {
    entity.policy().map_or("", ManagedPolicy::text)
}

/// MinIO's tools cannot read an ARN of IAM. A built-in policy is never stored again, so it is shown without those.
fn document(entity: &Entity) -> Value {
    let mut document: Value = serde_json::from_str(text_of(entity)).unwrap_or_default();
    let is_of_iam = |resource: &Value| resource[0].as_str().is_some_and(|arn| arn.starts_with("arn:aws:iam:"));
    let statement = document.pointer_mut("/Statement/0").and_then(Value::as_object_mut);
    if let Some(statement) = statement.filter(|_| entity.name.is_builtin()) {
        statement.retain(|name, value| name != "Resource" || !is_of_iam(value));
    }
    document
}
