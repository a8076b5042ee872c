//! An old store is asked only for a caller who may have the right, and an object is fetched or served only for one who has it.
//!
//! The masters decide. Where that depends on the object's tags or ACL, they are told those of the old store, and nothing is fetched for it.

use super::{OldBucket, OldObject, OldStoreError, OldStores};
use cairn_client::{Client, Error};
use cairn_common::name::FilePath;
use cairn_common::policy::Action;
use cairn_common::wire::master::{MasterError, Right};
use cairn_common::wire::switch::UnseenObject;
use std::sync::Arc;

/// What a caller wants to do with a name.
#[derive(Clone, Copy)]
struct Wish<'a> {
    client: &'a Client,
    action: Action,
    path: &'a FilePath,
}

impl Wish<'_> {
    async fn is_allowed(self, object: UnseenObject) -> Result<bool, Error> {
        let Wish { client, action, path } = self;
        let client = client.for_unseen_object(object);
        match client.check_access(&path.bucket, Some(path.key.as_str()), action.right(), action).await {
            Err(Error::Master(MasterError::Denied)) => Ok(false),
            checked => checked.map(|_| true),
        }
    }

    /// A read is refused, for an older copy here might allow it. A change is left to the masters, who know more of it.
    fn refuse(self) -> Result<Option<OldObject>, OldStoreError> {
        if self.action.right() == Right::Read { Err(Error::Master(MasterError::Denied).into()) } else { Ok(None) }
    }
}

impl OldStores {
    /// What the old store has under a name, if that counts and the caller of `client` may do this with it. With `None`, what is here decides.
    pub(crate) async fn find_for(
        &self,
        client: &Client,
        action: Action,
        path: &FilePath,
    ) -> Result<Option<OldObject>, OldStoreError> {
        let Some(old) = self.of_path(path).await? else { return Ok(None) };
        // In a box, so that requests to all other buckets do not carry its kilobytes around.
        Box::pin(self.find_allowed(old, Wish { client, action, path })).await
    }

    /// Makes a name here what the old store has, under the same conditions. Waits for as long as a request can; then it is fetched all the same.
    pub(crate) async fn settle(
        self: &Arc<Self>,
        client: &Client,
        action: Action,
        path: &FilePath,
    ) -> Result<(), OldStoreError> {
        match self.find_for(client, action, path).await? {
            Some(object) => self.fetch(&object).await,
            None => Ok(()),
        }
    }

    /// The same with all versions, also those below a delete marker. For keys with admin rights on the bucket.
    pub(crate) async fn settle_all(self: &Arc<Self>, client: &Client, path: &FilePath) -> Result<(), OldStoreError> {
        client.old_store(&path.bucket).await?;
        let Some(old) = self.of_path(path).await? else { return Ok(()) };
        self.within_a_request(path, self.fetch_all(&old, path)).await
    }

    async fn find_allowed(&self, old: Arc<OldBucket>, wish: Wish<'_>) -> Result<Option<OldObject>, OldStoreError> {
        if wish.is_allowed(UnseenObject::WorstCase).await? {
            return self.find(old, wish.path).await;
        }
        if !wish.is_allowed(UnseenObject::BestCase).await? {
            return Ok(None);
        }
        match self.find_judged(&old, wish).await {
            // A failure that only this name has would tell that it exists.
            Err(OldStoreError::Away | OldStoreError::Storing(_)) => {
                old.ask("HEAD", "", &[], &[]).await?;
                wish.refuse()
            }
            found => found,
        }
    }

    async fn find_judged(&self, old: &Arc<OldBucket>, wish: Wish<'_>) -> Result<Option<OldObject>, OldStoreError> {
        let Some(object) = self.find(Arc::clone(old), wish.path).await? else { return Ok(None) };
        let known = |acl| UnseenObject::Known { tags: object.info.attributes.tags.clone(), acl };
        if wish.is_allowed(known(None)).await? {
            return Ok(Some(object));
        }
        let acl = self.importer(old, &wish.path.bucket).await?.acl_here(wish.path.key.as_str()).await;
        let acl = acl.map_err(|failure| old.problem(&failure))?;
        if acl.is_some() && wish.is_allowed(known(acl)).await? { Ok(Some(object)) } else { wish.refuse() }
    }
}
