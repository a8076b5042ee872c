//! Access control lists of the old store. Public grants are imported as a canned list; accounts of that store mean nothing here.

use super::{Applied, Importer, S3Bucket, Setting};
use crate::limits::REMEMBERED_MS;
use crate::s3_client::{Element, S3Failure};
use bytes::Bytes;
use cairn_common::seam::{Clock as _, SystemClock};
use std::time::Duration;

const WITH_ACLS: &str =
    "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule></OwnershipControls>";

/// What can be kept of a list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KeptAcl {
    /// `None`: it is private.
    pub(super) canned: Option<&'static str>,
    /// Whether it allowed more.
    pub(super) lost_grants: bool,
}

impl KeptAcl {
    /// That of an object, or with an empty key of the bucket.
    pub(super) async fn read(side: &S3Bucket, key: &str, version: &[(&str, &str)]) -> Result<KeptAcl, S3Failure> {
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
            (who != owner).then_some((who.rsplit('/').next()?, grant.text_of("Permission")?))
        });
        let mut grants: Vec<(&str, &str)> = to_others.collect();
        grants.sort_unstable();
        grants.dedup();
        let may = |who, what| grants.contains(&(who, what)) || grants.contains(&(who, "FULL_CONTROL"));
        let (canned, kept): (_, &[_]) = match (may("AllUsers", "READ"), may("AllUsers", "WRITE")) {
            (true, true) => (Some("public-read-write"), &[("AllUsers", "READ"), ("AllUsers", "WRITE")]),
            (true, false) => (Some("public-read"), &[("AllUsers", "READ")]),
            _ if may("AuthenticatedUsers", "READ") => (Some("authenticated-read"), &[("AuthenticatedUsers", "READ")]),
            _ => (None, &[]),
        };
        KeptAcl { canned, lost_grants: grants != kept }
    }
}

impl Importer {
    /// Whether lists are wanted, and worth a request for each object.
    pub(super) async fn copies_acls(&self) -> Result<bool, S3Failure> {
        let look = || async {
            // MinIO has none, and shows a private one of everything.
            let has_some = match self.source.ask("GET", "", &[("acl", "")], &[]).await {
                Ok(answer) => answer.headers().get("server").is_none_or(|name| !name.as_bytes().starts_with(b"MinIO")),
                Err(failure) if failure.passes() => return Err(failure),
                Err(failure) => !failure.is_absent(),
            };
            Ok(has_some && !matches!(allows_acls(&self.source).await, Ok(Some(false))))
        };
        Ok(self.options.acls && *self.learnt.has_acls.get_or_try_init(look).await?)
    }

    /// The canned list that an object is to have here. If there is one, the bucket allows it when this returns.
    pub(super) async fn acl_to_set(
        &self,
        key: &str,
        version: &[(&str, &str)],
        applied: &mut Applied,
    ) -> Result<Option<&'static str>, S3Failure> {
        if !self.copies_acls().await? {
            return Ok(None);
        }
        let KeptAcl { canned, lost_grants } = KeptAcl::read(&self.source, key, version).await?;
        applied.lost_grants |= lost_grants;
        if canned.is_some() {
            self.allow_acls().await?;
        }
        Ok(canned)
    }

    /// Has the bucket here allow lists.
    pub(super) async fn allow_acls(&self) -> Result<(), S3Failure> {
        let allow = || async {
            if allows_acls(&self.target).await? != Some(true) {
                self.target.put("", &[("ownershipControls", "")], Bytes::from(WITH_ACLS)).await?;
                // Then all gateways know.
                SystemClock::new().sleep(Duration::from_millis(REMEMBERED_MS)).await;
            }
            Ok(())
        };
        self.learnt.allows_acls.get_or_try_init(allow).await.copied()
    }

    /// Gives an object, or with an empty key the bucket, a canned list.
    pub(super) async fn set_acl(&self, key: &str, version: &[(&str, &str)], canned: &str) -> Result<(), S3Failure> {
        let headers = [("x-amz-acl".to_owned(), canned.to_owned())];
        self.target.ask("PUT", key, &[version, &[("acl", "")]].concat(), &headers).await.map(drop)
    }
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
    fn what_lists_allow_everybody_is_kept_and_the_rest_is_noticed() {
        let kept = |grantee: &str, right: &str| {
            let grant = |to, right| format!("<Grant><Grantee>{to}</Grantee><Permission>{right}</Permission></Grant>");
            let grants = grant("<ID>me</ID>", "FULL_CONTROL") + &grant(grantee, right);
            let text = format!("<P><Owner><ID>me</ID></Owner><AccessControlList>{grants}</AccessControlList></P>");
            let KeptAcl { canned, lost_grants } = KeptAcl::of(&Element::parse(text.as_bytes()).unwrap());
            (canned, lost_grants)
        };
        let group = |name| format!("<URI>http://acs/groups/global/{name}</URI>");
        assert_eq!(kept("<ID>me</ID>", "READ"), (None, false));
        assert_eq!(kept(&group("AllUsers"), "READ"), (Some("public-read"), false));
        assert_eq!(kept(&group("AuthenticatedUsers"), "READ"), (Some("authenticated-read"), false));
        assert_eq!(kept(&group("AllUsers"), "READ_ACP"), (None, true));
        assert_eq!(kept("<ID>you</ID>", "READ"), (None, true));
    }
}
