//! The policies, groups, users and service accounts of MinIO: read there as a whole, then made here by [`super::identities`] and [`super::keys`].

use super::identities::Identities;
use super::key_file::KeyFile;
use super::minio::{MinioAdmin, MinioGroup, MinioServiceAccount, MinioUser};
use super::report::remark;
use super::{keys, of_key};
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::s3_client::{S3Failure, S3FailureAt as _};
use crate::transfer::Tally;
use cairn_import::minio::policy::{is_same, translate};
use std::collections::BTreeMap;
use std::path::Path;

/// Advice for when MinIO refuses the key.
const MINIO_KEY: &str =
    "the key of the old store needs admin rights there; without --from-minio only buckets are copied";
/// What MinIO's root user may do with buckets.
const OF_ROOT: &str = r#"{"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}}"#;

/// What MinIO has, as far as the key of the old store may see it.
pub(super) struct Accounts {
    /// Their texts, as they must be written here.
    pub(super) policies: BTreeMap<String, String>,
    pub(super) groups: BTreeMap<String, MinioGroup>,
    pub(super) users: BTreeMap<String, MinioUser>,
    /// By user and access key.
    pub(super) service_accounts: BTreeMap<(String, String), MinioServiceAccount>,
    /// The user that MinIO was started with, if it is known.
    pub(super) root: Option<String>,
}

/// Makes here what is not here yet. `key_file`: where the secrets of new access keys go; without it none are made.
pub(super) async fn copy(
    session: &CommandContext,
    minio: &MinioAdmin,
    key_file: Option<&Path>,
) -> Result<Tally, Failure> {
    let accounts = read(session, minio).await?;
    let client = session.clients.current().await?;
    let file = key_file.filter(|_| !session.dry_run).map(KeyFile::open).transpose()?;
    let (iam, mut tally) = (client.iam(None), Tally::default());
    let copied = async {
        let users = Identities::new(session, iam, &mut tally).copy(&accounts).await?;
        keys::Keys { session, iam, file, makes: key_file.is_some() }.copy(&accounts, &users, &mut tally).await
    };
    match copied.await {
        // Buckets can be copied meanwhile.
        Err(failure) if failure.exit == Exit::Unsupported => {
            let advice = "finish the upgrade of the cluster (cairn admin upgrade), then repeat this command";
            tally.tell(session, failure.at("the users of MinIO").advise(advice))?;
        }
        copied => copied?,
    }
    Ok(tally)
}

async fn read(session: &CommandContext, minio: &MinioAdmin) -> Result<Accounts, Failure> {
    let caller = minio.caller().await.map_err(denied("the administration API"))?;
    let users = minio.users().await.map_err(denied("the users"))?;
    let groups = minio.groups().await.map_err(denied("the groups"))?;
    let policies = minio.policies().await.map_err(denied("the policies"))?;
    let policies = policies.into_iter().map(|(name, policy)| (name, translate(&policy.to_string()))).collect();
    let (keys, root) = match minio.all_access_keys().await.map_err(denied("the service accounts"))? {
        Some(keys) => {
            // The root user is not listed. Neither is one that was added a moment ago, and then the two cannot be told apart.
            let unlisted: Vec<&String> = keys.keys().filter(|user| !users.contains_key(*user)).collect();
            let root = if let [root] = unlisted[..] { Some(root.clone()) } else { None };
            (keys, root)
        }
        None => {
            let may_do_all = is_same(&translate(&caller.policy.to_string()), OF_ROOT);
            let root = Some(caller.account_name).filter(|name| may_do_all && !users.contains_key(name));
            (keys_by_user(session, minio, &users, root.as_ref()).await?, root)
        }
    };
    let mut service_accounts = BTreeMap::new();
    for (user, keys) in keys {
        for access in keys {
            let account = minio.service_account(&access).await.map_err(denied("the service accounts"))?;
            service_accounts.insert((user.clone(), access), account);
        }
    }
    Ok(Accounts { policies, groups, users, service_accounts, root })
}

/// For releases of MinIO that cannot list all keys at once. `root`: the caller, if it is the root user.
async fn keys_by_user(
    session: &CommandContext,
    minio: &MinioAdmin,
    users: &BTreeMap<String, MinioUser>,
    root: Option<&String>,
) -> Result<BTreeMap<String, Vec<String>>, Failure> {
    if root.is_none() {
        let text = "it lists the access keys of its root user only for that user: import with root's key to copy them";
        remark(session, "MinIO", text)?;
    }
    let mut keys = BTreeMap::new();
    for user in users.keys().chain(root) {
        let listed = minio.access_keys(users.contains_key(user).then_some(user.as_str())).await;
        keys.insert(user.clone(), listed.map_err(denied("the service accounts"))?);
    }
    Ok(keys)
}

fn denied(what: &'static str) -> impl FnOnce(S3Failure) -> Failure {
    move |failure| of_key(failure.at(format!("{what} of MinIO")), MINIO_KEY)
}

/// Whether the status of a user, group or service account lets it work.
pub(super) fn is_enabled(status: &str) -> bool {
    matches!(status, "enabled" | "on")
}

/// The cell of a table for a text that may be empty.
pub(super) fn cell(text: &str) -> String {
    if text.is_empty() { "-".to_owned() } else { crate::units::printable(text) }
}
