//! Access control lists of the old store. Public grants are imported as a canned list; accounts of that store mean nothing here.
//!
//! A grant comes along only where it is in force there, and where the bucket here takes it as it is set up.

use super::bucket::is_of_minio;
use super::interim::{PublicBlock, is_interim, read_denials};
use super::settings::same;
use super::{Applied, Difference, Importer, S3Bucket, Setting, SettingOutcome, SettingState};
use crate::s3_client::{Element, S3Failure};
use bytes::Bytes;
use cairn_common::limits::REMEMBERED_MS;
use cairn_common::policy::{Acl, AclPermission, Grantee};
use cairn_common::seam::{Clock as _, SystemClock};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;

const WITH_ACLS: &str =
    "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule></OwnershipControls>";
const AUTHENTICATED: &str = "authenticated-read";

/// What can be kept of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeptAcl {
    /// `None`: it is private.
    pub(crate) canned: Option<&'static str>,
    /// The other grants: `READ for ID`.
    lost: Vec<String>,
}

/// What is found out once about public lists, when the first is met. Not for longer than a pass or a fetch: owners change it.
#[derive(Default)]
pub(crate) struct PublicAcls {
    /// Whether the old store's policy denies reads that nothing denies here.
    lacks_denials: OnceCell<bool>,
    /// Why the bucket here takes none, if so.
    obstacle: OnceCell<Option<&'static str>>,
    /// Set once it allows lists.
    enabled: OnceCell<()>,
}

impl KeptAcl {
    /// That of an object, or with an empty key of the bucket.
    pub(crate) async fn read(side: &S3Bucket, key: &str, version: &[(&str, &str)]) -> Result<KeptAcl, S3Failure> {
        match side.xml(key, &[version, &[("acl", "")]].concat()).await {
            Err(failure) if failure.is_absent() => Ok(KeptAcl::default()),
            Err(failure) => Err(failure.noting("when its ACL is asked for, which --without acl leaves out")),
            Ok(list) => Ok(KeptAcl::of(&list)),
        }
    }

    fn of(list: &Element) -> KeptAcl {
        let owner = list.get("Owner").and_then(|owner| owner.text_of("ID")).unwrap_or_default();
        let grants = list.get("AccessControlList").into_iter().flat_map(|list| list.all("Grant"));
        let to_others = grants.filter_map(|grant| {
            let grantee = grant.get("Grantee")?;
            let who = ["URI", "ID", "EmailAddress"]
                .into_iter()
                .find_map(|name| grantee.text_of(name).filter(|it| !it.is_empty()))?;
            let is_group = grantee.text_of("URI") == Some(who);
            (who != owner).then_some((is_group, who.rsplit('/').next()?, grant.text_of("Permission")?))
        });
        let grants: BTreeSet<(bool, &str, &str)> = to_others.collect();
        let may = |who, what| grants.contains(&(true, who, what)) || grants.contains(&(true, who, "FULL_CONTROL"));
        let (canned, kept): (_, &[_]) = match (may("AllUsers", "READ"), may("AllUsers", "WRITE")) {
            (true, true) => (Some("public-read-write"), &[("AllUsers", "READ"), ("AllUsers", "WRITE")]),
            (true, false) => (Some("public-read"), &[("AllUsers", "READ")]),
            _ if may("AuthenticatedUsers", "READ") => (Some(AUTHENTICATED), &[("AuthenticatedUsers", "READ")]),
            _ => (None, &[]),
        };
        let lost = grants.iter().filter(|(is_group, who, what)| !(*is_group && kept.contains(&(*who, *what))));
        KeptAcl { canned, lost: lost.map(|(_, who, what)| format!("{what} for {who}")).collect() }
    }
}

impl Importer {
    /// Whether lists are wanted, and worth a request for each object.
    pub(crate) async fn copies_acls(&self) -> Result<bool, S3Failure> {
        let look = || async {
            // MinIO has none, and shows a private one of everything.
            let has_some = match self.source.ask("GET", "", &[("acl", "")], &[]).await {
                Ok(answer) => !is_of_minio(answer.headers()),
                Err(failure) if failure.passes() => return Err(failure),
                Err(failure) => !failure.is_absent() && !self.source.is_minio().await,
            };
            Ok(has_some && !matches!(allows_acls(&self.source).await, Ok(Some(false))))
        };
        Ok(self.options.acls && *self.learnt.has_acls.get_or_try_init(look).await?)
    }

    /// The canned list that is in force in the old store for an object, or with an empty key for the bucket.
    pub(crate) async fn acl_there(
        &self,
        key: &str,
        version: &[(&str, &str)],
        applied: &mut Applied,
    ) -> Result<Option<&'static str>, S3Failure> {
        if !self.copies_acls().await? {
            return Ok(None);
        }
        let KeptAcl { canned, lost } = KeptAcl::read(&self.source, key, version).await?;
        if !lost.is_empty() {
            applied.left_out.insert(format!("these grants of its ACL are not copied: {}", lost.join(", ")));
        }
        let Some(canned) = canned else { return Ok(None) };
        let obstacle = if canned != AUTHENTICATED && !self.is_public_there(key, version).await? {
            Some("the old store does not serve it without a key")
        } else if !key.is_empty() && *self.public.lacks_denials.get_or_try_init(|| self.lacks_denials()).await? {
            Some("the old store's policy denies some reads, and is not in force here")
        } else {
            None
        };
        Ok(unless(obstacle, canned, applied))
    }

    /// The list, if the bucket here takes it.
    pub(crate) async fn admitted(
        &self,
        canned: Option<&'static str>,
        applied: &mut Applied,
    ) -> Result<Option<&'static str>, S3Failure> {
        let Some(canned) = canned else { return Ok(None) };
        let look = || async {
            Ok::<_, S3Failure>(if allows_acls(&self.target).await? == Some(false) {
                Some("the bucket here has BucketOwnerEnforced")
            } else if PublicBlock::read(&self.target).await?.is_some_and(|block| block.block_acls) {
                Some("the bucket here has BlockPublicAcls")
            } else {
                None
            })
        };
        Ok(unless(*self.public.obstacle.get_or_try_init(look).await?, canned, applied))
    }

    /// The list that the current version of a key gets here; `None`: it is private. Changes nothing.
    pub async fn acl_here(&self, key: &str) -> Result<Option<Acl>, S3Failure> {
        let mut applied = Applied::default();
        let there = self.acl_there(key, &[], &mut applied).await?;
        let readers = |canned| if canned == AUTHENTICATED { Grantee::Authenticated } else { Grantee::Everybody };
        Ok(self.admitted(there, &mut applied).await?.map(|canned| Acl::new([(readers(canned), AclPermission::Read)])))
    }

    /// Whether lists were wanted, and count in the bucket here.
    pub async fn has_acls_here(&self) -> Result<bool, S3Failure> {
        Ok(self.options.acls && allows_acls(&self.target).await? == Some(true))
    }

    /// Whether the list of a copy lets more people read than that of its version in the old store does now.
    pub async fn is_more_public_here(&self, difference: &Difference) -> Result<bool, S3Failure> {
        let readers = |canned: Option<&str>| canned.map_or(0, |canned| if canned == AUTHENTICATED { 1 } else { 2 });
        for (there, here) in &difference.pairs {
            let here = KeptAcl::read(&self.target, &difference.key, &here.query()).await?.canned;
            if here.is_none() {
                continue;
            }
            match self.acl_there(&difference.key, &there.query(), &mut Applied::default()).await {
                Err(failure) if failure.status == 404 => {}
                there => {
                    if readers(here) > readers(there?) {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(false)
    }

    /// The list to give something, out of that which it has there. If there is one, the bucket here allows lists when this returns.
    pub(crate) async fn acl_to_set(
        &self,
        there: Option<&'static str>,
        applied: &mut Applied,
    ) -> Result<Option<&'static str>, S3Failure> {
        let canned = self.admitted(there, applied).await?;
        let enable = || async {
            // What its owner has set stays.
            if allows_acls(&self.target).await?.is_none() {
                self.target.put("", &[("ownershipControls", "")], Bytes::from(WITH_ACLS)).await?;
                // Then all gateways know.
                SystemClock::new().sleep(Duration::from_millis(REMEMBERED_MS)).await;
            }
            Ok::<_, S3Failure>(())
        };
        if canned.is_some() && !self.dry_run {
            self.public.enabled.get_or_try_init(enable).await?;
        }
        Ok(canned)
    }

    /// Gives an object, or with an empty key the bucket, a canned list.
    pub(crate) async fn set_acl(&self, key: &str, version: &[(&str, &str)], canned: &str) -> Result<(), S3Failure> {
        let headers = [("x-amz-acl".to_owned(), canned.to_owned())];
        self.target.ask("PUT", key, &[version, &[("acl", "")]].concat(), &headers).await.map(drop)
    }

    pub(crate) async fn copy_bucket_acl(&self) -> Result<Option<SettingOutcome>, S3Failure> {
        let mut applied = Applied::default();
        let state = match self.acl_there("", &[], &mut applied).await? {
            None => SettingState::LeftOut,
            there => match KeptAcl::read(&self.target, "", &[]).await? {
                here if here.canned == there => SettingState::Same,
                here if here != KeptAcl::default() => SettingState::Kept,
                _ => match self.acl_to_set(there, &mut applied).await? {
                    None => SettingState::LeftOut,
                    Some(canned) => {
                        if !self.dry_run {
                            self.set_acl("", &[], canned).await?;
                        }
                        if applied.left_out.is_empty() { SettingState::Copied } else { SettingState::CopiedInPart }
                    }
                },
            },
        };
        let is_private = state == SettingState::LeftOut && applied.left_out.is_empty();
        Ok((!is_private).then(|| SettingOutcome { state, remarks: applied.left_out.into_iter().collect() }))
    }

    /// Tries it out, because no request shows what an account blocks in all of its buckets.
    async fn is_public_there(&self, key: &str, version: &[(&str, &str)]) -> Result<bool, S3Failure> {
        let client = Arc::new(self.source.client.anonymous());
        let stranger = S3Bucket { client, name: self.source.name.clone(), address: String::new() };
        let answer = match key {
            "" => stranger.is_empty("").await.map(drop),
            key => stranger.ask("HEAD", key, version, &[]).await.map(drop),
        };
        match answer {
            Err(failure) if matches!(failure.status, 400 | 401 | 403) => Ok(false),
            answer => answer.map(|()| true),
        }
    }

    async fn lacks_denials(&self) -> Result<bool, S3Failure> {
        let there = match Setting::Policy.read(&self.source).await {
            Ok(Some(policy)) => self.renamed(&policy),
            Err(failure) if failure.passes() => return Err(failure),
            _ => return Ok(false),
        };
        if read_denials(&there, &self.target.name).is_empty() {
            return Ok(false);
        }
        Ok(match Setting::Policy.read(&self.target).await? {
            Some(here) => !is_interim(&here) && !same(&here, &there),
            None => !(self.dry_run && self.wants(Setting::Policy) && self.check_policy(&there).is_ok()),
        })
    }
}

/// The list, unless something speaks against it: that is noted.
fn unless(obstacle: Option<&str>, canned: &'static str, applied: &mut Applied) -> Option<&'static str> {
    applied.left_out.extend(obstacle.map(|obstacle| format!("its ACL {canned} is not copied: {obstacle}")));
    obstacle.is_none().then_some(canned)
}

/// What the ownership controls of a bucket say, if it has some.
async fn allows_acls(side: &S3Bucket) -> Result<Option<bool>, S3Failure> {
    let controls = Setting::OwnershipControls.read(side).await?;
    Ok(controls.map(|controls| !String::from_utf8_lossy(&controls).contains("BucketOwnerEnforced")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_lists_allow_everybody_is_kept_and_the_rest_is_named() {
        let kept = |grantee: &str, right: &str| {
            let grant = |to, right| format!("<Grant><Grantee>{to}</Grantee><Permission>{right}</Permission></Grant>");
            let grants = grant("<ID>me</ID>", "FULL_CONTROL") + &grant(grantee, right);
            let text = format!("<P><Owner><ID>me</ID></Owner><AccessControlList>{grants}</AccessControlList></P>");
            let KeptAcl { canned, lost } = KeptAcl::of(&Element::parse(text.as_bytes()).unwrap());
            (canned, lost.concat())
        };
        let group = |name| format!("<URI>http://acs/groups/global/{name}</URI>");
        assert_eq!(kept("<ID>me</ID>", "READ"), (None, String::new()));
        assert_eq!(kept(&group("AllUsers"), "READ"), (Some("public-read"), String::new()));
        assert_eq!(kept(&group("AuthenticatedUsers"), "READ"), (Some("authenticated-read"), String::new()));
        assert_eq!(kept(&group("AllUsers"), "READ_ACP"), (None, "READ_ACP for AllUsers".to_owned()));
        assert_eq!(kept("<ID>you</ID>", "READ"), (None, "READ for you".to_owned()));
        assert_eq!(kept("<ID>AllUsers</ID>", "READ").0, None, "an account is no group");
    }
}
