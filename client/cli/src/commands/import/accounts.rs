//! Users and service accounts of MinIO, as access keys of Cairn.
//!
//! Groups and policies are not kept as such: what they allow a user becomes the grants of the key, see [`super::grants`]. The access key stays, if
//! Cairn can have it, and the secret is new. A key that is called otherwise has the old one as its name.

use super::grants::{Granted, granted, shared, texts};
use super::minio::{MinioAdmin, MinioGroup};
use super::of_key;
use super::report::remark;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::platform;
use crate::profile::is_exposed;
use crate::s3_client::{S3Failure, S3FailureAt as _};
use crate::transfer::Tally;
use crate::units::printable;
use cairn_admin::keys::KeyRecord;
use cairn_client::NewAccessKey;
use cairn_common::name::is_access_key;
use cairn_common::seam::{Clock as _, OsRandom, Random as _, SystemClock};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Advice for when MinIO refuses the key.
const MINIO_KEY: &str =
    "the key of the old store needs admin rights there; without --from-minio only buckets are copied";

/// Characters of a new access key, and of a new secret.
const ACCESS_LENGTH: usize = 20;
const SECRET_LENGTH: usize = 40;

/// A user or a service account.
struct Account {
    access: String,
    name: String,
    granted: Granted,
    /// Why there is no key for it; empty: there is.
    unwanted: &'static str,
    /// In milliseconds since 1970.
    expires_ms: Option<u64>,
}

#[derive(Serialize)]
struct AccountRecord<'a> {
    access_key: &'a str,
    name: &'a str,
    state: &'static str,
    grants: Vec<String>,
    /// What is not as it was there, or why there is no key.
    reason: Option<String>,
}

impl OutputRecord for AccountRecord<'_> {
    const KIND: &'static str = "import_key";
    const COLUMNS: &'static str = "ACCESS-KEY, NAME, STATE, GRANTS, REASON";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let or_none = |text: &str| if text.is_empty() { "-".to_owned() } else { printable(text) };
        vec![
            printable(self.access_key),
            or_none(self.name),
            self.state.to_owned(),
            or_none(&self.grants.join(" ")),
            or_none(self.reason.as_deref().unwrap_or_default()),
        ]
    }
}

/// Makes a key for every user and service account that has none here. `keys`: where their secrets go; without it they are only listed.
pub(super) async fn copy(session: &CommandContext, minio: &MinioAdmin, keys: Option<&Path>) -> Result<Tally, Failure> {
    let accounts = accounts(session, minio).await?;
    let client = session.clients.current().await?;
    let here: Vec<KeyRecord> = client.keys().await?.into_iter().map(KeyRecord::from).collect();
    let mut file = keys.filter(|_| !session.dry_run).map(KeyFile::open).transpose()?;
    let mut tally = Tally::default();
    for Account { access, name, granted: Granted { grants, left_out }, unwanted, expires_ms } in accounts {
        let texts = texts(&grants);
        let mut reason: Vec<String> = left_out.into_iter().collect();
        let known = here.iter().find(|key| key.access_key == access || key.name == access);
        let state = match known {
            Some(key) if key.grants == texts => "the same",
            Some(_) => "kept as it is here",
            None if !unwanted.is_empty() || grants.is_empty() => {
                let nothing = if unwanted.is_empty() { "it may do nothing that grants can say" } else { unwanted };
                reason.insert(0, nothing.to_owned());
                "not copied"
            }
            None if keys.is_none() => "needs a new key",
            None => {
                let (secret, keeps) = (random(SECRET_LENGTH), is_access_key(&access));
                let id = if keeps { access.clone() } else { random(ACCESS_LENGTH).to_uppercase() };
                if !keeps && !session.dry_run {
                    reason.push(format!("its access key is {id} here"));
                }
                let new = NewAccessKey {
                    name: if name.is_empty() || !keeps { access.clone() } else { name.clone() },
                    given: Some((id.clone(), secret.clone())),
                    grants,
                    expires_ms,
                    ..NewAccessKey::default()
                };
                // A secret that cannot be written down would be lost.
                let before = file.as_mut().map(|file| file.add(&access, &id, &secret)).transpose()?;
                if let Err(error) = client.create_key_for(new).await {
                    let failure = Failure::from(error).at(format!("access key {access}"));
                    // Where no answer came, there may be a key.
                    if let (Some(file), Some(before)) = (&file, before.filter(|_| failure.exit != Exit::Network)) {
                        file.take_back(before)?;
                    }
                    tally.tell(session, failure)?;
                    continue;
                }
                tally.done += 1;
                if session.dry_run { "would be made" } else { "made" }
            }
        };
        let reason = Some(reason.join("; ")).filter(|reason| !reason.is_empty());
        session.out.record(&AccountRecord { access_key: &access, name: &name, state, grants: texts, reason })?;
    }
    Ok(tally)
}

/// All accounts with what they may do, as far as the key of the old store may see them.
async fn accounts(session: &CommandContext, minio: &MinioAdmin) -> Result<Vec<Account>, Failure> {
    let denied = |what: &str| {
        let what = format!("{what} of MinIO");
        move |failure: S3Failure| of_key(failure.at(&what), MINIO_KEY)
    };
    let caller = minio.caller().await.map_err(denied("the administration API"))?;
    let users = minio.users().await.map_err(denied("the users"))?;
    let groups = minio.groups().await.map_err(denied("the groups"))?;
    let policies = minio.policies().await.map_err(denied("the policies"))?;
    let mut accounts = Vec::new();
    for (access, user) in &users {
        let of_groups = user.member_of.iter().flatten().filter_map(|name| groups.get(name));
        let is_suspended = of_groups.clone().any(|group| !is_enabled(&group.status));
        let of_groups = of_groups.map(|MinioGroup { policy, .. }| policy);
        let names = of_groups.chain([&user.policy_name]).flat_map(|names| names.split(',')).map(str::trim);
        let named = names.filter_map(|name| policies.get_key_value(name)).map(|(name, policy)| (name.as_str(), policy));
        let unwanted = match () {
            () if !is_enabled(&user.status) => "it is disabled there",
            () if is_suspended => "its user is in a disabled group, so MinIO refuses it everything",
            () => "",
        };
        let granted = granted(named, access);
        accounts.push(Account { access: access.clone(), name: String::new(), granted, unwanted, expires_ms: None });
    }
    let mut parents: BTreeMap<_, _> =
        accounts.iter().map(|user| (user.access.clone(), (user.granted.clone(), user.unwanted))).collect();
    // The user that MinIO was started with is not listed.
    let is_root = !users.contains_key(&caller.account_name);
    let of_root =
        |policy, name: &str| (Granted { left_out: Default::default(), ..granted([("of root", policy)], name) }, "");
    parents.extend(is_root.then(|| (caller.account_name.clone(), of_root(&caller.policy, &caller.account_name))));
    let keys = match minio.all_access_keys().await.map_err(denied("the service accounts"))? {
        Some(keys) => keys,
        None => {
            if !is_root {
                remark(
                    session,
                    "MinIO",
                    "it lists the access keys of its root user only for that user: import with root's key to copy them",
                )?;
            }
            let mut keys = BTreeMap::new();
            for user in parents.keys() {
                let listed = minio.access_keys(users.contains_key(user).then_some(user.as_str())).await;
                keys.insert(user.clone(), listed.map_err(denied("the service accounts"))?);
            }
            keys
        }
    };
    let everything = json!({"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}});
    // There is one root user. A second name that is not listed is that of a user who was added a moment ago.
    let has_one_root = keys.keys().filter(|user| !users.contains_key(*user)).count() == 1;
    for (user, keys) in keys {
        let unlisted =
            || if has_one_root { of_root(&everything, &user) } else { (Granted::default(), "its user is not listed") };
        let (of_user, unwanted) = parents.remove(&user).unwrap_or_else(unlisted);
        for access in keys {
            let account = minio.service_account(&access).await.map_err(denied("the service accounts"))?;
            let own: Value = serde_json::from_str(&account.policy).unwrap_or_default();
            let granted = if account.implied_policy {
                of_user.clone()
            } else {
                let own = granted([("of its own", &own)], &user);
                let left_out = of_user.left_out.union(&own.left_out).cloned().collect();
                Granted { grants: shared(&of_user.grants, &own.grants), left_out }
            };
            let expires_ms = account.expiration.as_deref().and_then(moment_ms);
            let unwanted = match () {
                () if !is_enabled(&account.account_status) => "it is disabled there",
                () if expires_ms.is_some_and(|ms| ms <= SystemClock::new().wall_ms()) => "it has ended there",
                () => unwanted,
            };
            accounts.push(Account { access, name: account.name, granted, unwanted, expires_ms });
        }
    }
    Ok(accounts)
}

fn is_enabled(status: &str) -> bool {
    matches!(status, "enabled" | "on")
}

/// `None`: never. MinIO writes the start of 1970, or of the year 1, as well.
fn moment_ms(text: &str) -> Option<u64> {
    let moment = OffsetDateTime::parse(text, &Rfc3339).ok()?.unix_timestamp();
    u64::try_from(moment).ok().filter(|seconds| *seconds > 0).map(|seconds| seconds * 1000)
}

/// So many random digits, in hexadecimal.
fn random(length: usize) -> String {
    let mut bytes = vec![0; length / 2];
    OsRandom.fill(&mut bytes);
    hex::encode(bytes)
}

/// A file as `~/.aws/credentials`, with a section for each key.
struct KeyFile<'a> {
    file: File,
    path: &'a Path,
}

impl KeyFile<'_> {
    fn open(path: &Path) -> Result<KeyFile<'_>, Failure> {
        let opened = platform::private().append(true).create(true).open(path);
        let file = opened.map_err(|error| Failure::local(path, "open the file for new keys", &error))?;
        if is_exposed(path).map_err(|error| Failure::local(path, "check its permissions", &error))? {
            let failure = Failure::new(Exit::Usage, "others can read it, and secrets are to be written to it");
            return Err(failure
                .at(path.display())
                .advise(format!("chmod 600 {}", cairn_common::text::shell_path(path))));
        }
        Ok(KeyFile { file, path })
    }

    /// Writes the key of an account durably; returns the previous length of the file.
    fn add(&mut self, account: &str, id: &str, secret: &str) -> Result<u64, Failure> {
        let account = printable(account);
        let section = format!("[{account}]\naws_access_key_id = {id}\naws_secret_access_key = {secret}\n\n");
        let mut write = || {
            let before = self.file.metadata()?.len();
            self.file.write_all(section.as_bytes())?;
            self.file.sync_all()?;
            Ok(before)
        };
        write().map_err(|error: io::Error| Failure::local(self.path, "write the key", &error))
    }

    fn take_back(&self, length: u64) -> Result<(), Failure> {
        self.file.set_len(length).map_err(|error| Failure::local(self.path, "take back the key", &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_keys_are_written_for_programs_and_for_nobody_else() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys");
        let mut file = KeyFile::open(&path).unwrap();
        file.add("ann", "CK1", "s1").unwrap();
        let before = file.add("bob", "bob", "s2").unwrap();
        file.take_back(before).unwrap();
        file.add("eve", "eve", "s3").unwrap();
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("[ann]\naws_access_key_id = CK1\naws_secret_access_key = s1\n"), "{text}");
        assert!(text.contains("[eve]") && !text.contains("bob"), "{text}");
        let others = std::os::unix::fs::PermissionsExt::from_mode(0o644);
        std::fs::set_permissions(&path, others).unwrap();
        assert_eq!(KeyFile::open(&path).err().unwrap().exit, Exit::Usage);
    }

    #[test]
    fn what_never_ends_has_no_end() {
        assert_eq!(moment_ms("1970-01-01T00:00:00Z"), None);
        assert_eq!(moment_ms("0001-01-01T00:00:00Z"), None);
        assert_eq!(moment_ms("2030-01-01T00:00:00Z"), Some(1_893_456_000_000));
    }
}
