//! Managed policies that every account has, by the names that AWS and MinIO have for theirs.
//!
//! Rows refer to them by their place here, and no account can have a policy of one of these names. So rows are only ever appended, and a new one
//! needs a feature level.

use super::{Details, Entity, EntityKind, EntityName, IamId, ManagedPolicy, PolicyVersion};
use crate::ids::{Stamp, TenantId};
use serde_json::json;

const ANY: &[&str] = &["*"];
const OWN_USER: &[&str] = &["arn:aws:iam:::user/${aws:username}", "arn:aws:iam:::user/*/${aws:username}"];

/// Name, description, the actions that it allows, and on which resources.
const POLICIES: &[(&str, &str, &[&str], &[&str])] = &[
    ("AdministratorAccess", "Everything in the account", ANY, ANY),
    ("AmazonS3FullAccess", "Everything that S3 can do with buckets and files", &["s3:*"], ANY),
    ("AmazonS3ReadOnlyAccess", "List and read all buckets", &["s3:Get*", "s3:List*"], ANY),
    ("IAMFullAccess", "Manage the identities of the account", &["iam:*", "cairn:Explain"], ANY),
    ("IAMReadOnlyAccess", "See the identities of the account", &["iam:Get*", "iam:List*"], ANY),
    (
        "ManageOwnKeys",
        "Make, list, disable and remove one's own access keys",
        &["iam:*AccessKey*", "iam:GetUser"],
        OWN_USER,
    ),
    ("readwrite", "As in MinIO: everything that S3 can do with buckets and files", &["s3:*"], ANY),
    ("readonly", "As in MinIO: read files, without listing them", &["s3:GetBucketLocation", "s3:GetObject"], ANY),
    ("writeonly", "As in MinIO: store files", &["s3:PutObject"], ANY),
    ("consoleAdmin", "As in MinIO: everything in the account", ANY, ANY),
];

/// All of them.
pub fn builtin_policies() -> impl Iterator<Item = Entity> {
    (1..).map_while(|number| builtin_policy(IamId(number)))
}

/// The one of an id, if that is of a built-in policy.
pub fn builtin_policy(id: IamId) -> Option<Entity> {
    let (name, description, actions, resources) = POLICIES.get(usize::try_from(id.0).ok()?.checked_sub(1)?)?;
    let text = json!({ "Version": "2012-10-17", "Statement": [{ "Effect": "Allow", "Action": actions, "Resource": resources }] });
    let version = PolicyVersion { text: text.to_string(), created: Stamp::ZERO };
    let name = EntityName {
        id,
        tenant: TenantId::MASTERS,
        kind: EntityKind::Policy,
        path: "/".to_owned(),
        name: (*name).to_owned(),
    };
    let details = Details::Policy(ManagedPolicy { versions: [(1, version)].into(), default: 1, last: 1 });
    Some(Entity { description: (*description).to_owned(), details, ..Entity::new(name) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::{Policy, PolicyKind};

    #[test]
    fn each_is_a_policy() {
        for entity in builtin_policies() {
            assert_eq!(
                Policy::locate_fault_as(entity.policy().unwrap().text(), PolicyKind::Identity),
                None,
                "{}",
                entity.name
            );
        }
        assert_eq!(builtin_policy(IamId(7)).unwrap().name.arn(), "arn:aws:iam::aws:policy/readwrite");
    }
}
