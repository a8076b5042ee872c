//! The access keys of MinIO's users and service accounts, made here with new secrets.
//!
//! The id stays, if Cairn can have it. A key that gets another has the old one as its name, by which the next import finds it.

use super::accounts::{Accounts, cell, is_enabled};
use super::identities::State;
use super::key_file::KeyFile;
use super::minio::MinioServiceAccount;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::{ItemOutcome, Tally};
use cairn_client::Iam;
use cairn_common::iam::{KeyDetails, KeyFilter, NewKey, Page, SecretText};
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::is_access_key;
use cairn_common::seam::{Clock as _, OsRandom, Random as _, SystemClock};
use cairn_common::wire::command::{Grant, Rights};
use cairn_import::minio::expiry_ms;
use cairn_import::minio::policy::{is_same, translate};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// Characters of a new access key, and of a new secret.
const ACCESS_LENGTH: usize = 20;
const SECRET_LENGTH: usize = 40;

#[derive(Serialize)]
struct KeyRecord<'a> {
    access_key: &'a str,
    name: &'a str,
    /// `None`: it is of MinIO's root user, and has grants instead.
    user: Option<&'a str>,
    state: &'static str,
    grants: Vec<&'static str>,
    /// Whether a policy of its own limits it.
    limited: bool,
    /// What is not as it was there, or why there is no key.
    reason: Option<String>,
}

impl OutputRecord for KeyRecord<'_> {
    const KIND: &'static str = "import_key";
    const COLUMNS: &'static str = "ACCESS-KEY, NAME, STATE, GRANTS, REASON, USER";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let (user, reason) = (self.user.unwrap_or_default(), self.reason.as_deref().unwrap_or_default());
        [self.access_key, self.name, self.state, &self.grants.join(" "), reason, user].map(cell).into()
    }
}

/// Copies access keys, and reports each.
pub(super) struct Keys<'a> {
    pub(super) session: &'a CommandContext,
    pub(super) iam: Iam<'a>,
    /// `None` in a dry run too.
    pub(super) file: Option<KeyFile<'a>>,
    /// Whether keys are to be made, or only listed.
    pub(super) makes: bool,
}

impl Keys<'_> {
    /// `users`: those that are here as they are there. No other gets a key, which would have the rights of somebody else.
    pub(super) async fn copy(
        mut self,
        accounts: &Accounts,
        users: &BTreeSet<String>,
        tally: &mut Tally,
    ) -> Result<(), Failure> {
        let here = self.existing().await?;
        let of_users = accounts.users.keys().map(|user| (user, user, None));
        let of_services =
            accounts.service_accounts.iter().map(|((user, access), account)| (user, access, Some(account)));
        for (parent, access, account) in of_users.chain(of_services) {
            let user = (accounts.root.as_ref() != Some(parent)).then_some(parent.as_str());
            let wanted = match user {
                Some(user) if !users.contains(user) => Err(format!("its user {user} is not here as it is there")),
                _ => wanted(user, account),
            };
            let known = match is_access_key(access) {
                true => here.get(access),
                false => here.values().find(|key| key.key.name == *access),
            };
            let (state, reason) = match (known, wanted) {
                (Some(key), Ok(new)) if is_as(key, &new) => (State::Same, None),
                (Some(_), wanted) => (State::Kept, wanted.err()),
                (None, Err(reason)) => (State::NotCopied, Some(reason)),
                (None, Ok(_)) if !self.makes => (State::NeedsKey, None),
                (None, Ok(new)) => self.create(access, new, tally).await?,
            };
            self.session.out.record(&KeyRecord {
                access_key: access,
                name: account.map_or("", |account| &account.name),
                user,
                state: state.name(),
                grants: if user.is_none() { vec!["*=all"] } else { Vec::new() },
                limited: account.is_some_and(|account| !account.implied_policy),
                reason,
            })?;
        }
        Ok(())
    }

    /// The keys of the account, by id.
    async fn existing(&self) -> Result<BTreeMap<String, KeyDetails>, Failure> {
        let (mut keys, mut after) = (BTreeMap::new(), None);
        loop {
            let (page, next) = self.iam.keys(KeyFilter::Account, Page { after, limit: LIST_MAX_KEYS }).await?;
            keys.extend(page.into_iter().map(|key| (key.key.access.clone(), key)));
            if next.is_none() {
                return Ok(keys);
            }
            after = next;
        }
    }

    async fn create(
        &mut self,
        access: &str,
        mut new: NewKey,
        tally: &mut Tally,
    ) -> Result<(State, Option<String>), Failure> {
        let Some(file) = &mut self.file else {
            tally.count(self.session, ItemOutcome::Done(0));
            return Ok((State::WouldBeMade, None));
        };
        let (secret, keeps_id) = (random(SECRET_LENGTH), is_access_key(access));
        let id = if keeps_id { access.to_owned() } else { random(ACCESS_LENGTH).to_uppercase() };
        if new.name.is_empty() || !keeps_id {
            access.clone_into(&mut new.name);
        }
        // First, because a secret that cannot be written down would be lost.
        let before = file.add(access, &id, &secret)?;
        let remark = (!keeps_id).then(|| format!("its access key is {id} here"));
        let Err(error) = self.iam.create_key(NewKey { given: Some((id, SecretText::Plain(secret))), ..new }).await
        else {
            tally.count(self.session, ItemOutcome::Done(0));
            return Ok((State::Made, remark));
        };
        let failure = Failure::from(error).at(format!("access key {access}"));
        // Where no answer came, there may be a key.
        if failure.exit == Exit::Network {
            return Err(failure);
        }
        file.take_back(before)?;
        let reason = failure.message.clone();
        tally.tell(self.session, failure).map(|()| (State::NotCopied, Some(reason)))
    }
}

/// The key of a user, or of one of its service accounts; or why there is none. `user`: `None` for the root user.
fn wanted(user: Option<&str>, account: Option<&MinioServiceAccount>) -> Result<NewKey, String> {
    let everything = || vec![Grant { bucket: None, prefix: String::new(), rights: Rights::ALL }];
    let new = NewKey { user: user.map(str::to_owned), grants: user.is_none().then(everything), ..NewKey::default() };
    let Some(account) = account else { return Ok(new) };
    let expiry = account.expiration.as_deref().map(expiry_ms).transpose();
    let expires_ms = expiry.map_err(|error| format!("its expiration cannot be read: {error}"))?.flatten();
    if !is_enabled(&account.account_status) {
        return Err("it is disabled there".to_owned());
    }
    if expires_ms.is_some_and(|ms| ms <= SystemClock::new().wall_ms()) {
        return Err("it has ended there".to_owned());
    }
    let limit = (!account.implied_policy).then(|| translate(&account.policy));
    let new = NewKey { name: account.name.clone(), expires_ms, limit, ..new };
    new.check().map(|()| new).map_err(|refusal| refusal.to_string())
}

fn is_as(KeyDetails { key, user, terms }: &KeyDetails, new: &NewKey) -> bool {
    let has_limit = match (&terms.limit, &new.limit) {
        (Some(here), Some(there)) => is_same(here, there),
        (here, there) => here == there,
    };
    let has_rights = user.as_ref().map(|user| &user.name) == new.user.as_ref()
        && new.grants.as_ref().is_none_or(|grants| *grants == key.grants);
    has_limit && has_rights && !terms.disabled && key.expires.map(|end| end.ms()) == new.expires_ms
}

/// So many random digits, in hexadecimal.
fn random(length: usize) -> String {
    let mut bytes = vec![0; length / 2];
    OsRandom.fill(&mut bytes);
    hex::encode(bytes)
}
