//! What masters and gateways say to each other about switched buckets, which fall back to an [old store](crate::old_store).
//!
//! The first change of a name closes it to the old store, so masters hold that change back until the name was fetched. They cannot reach the
//! old store themselves: gateways ask the leader what to fetch.

use crate::bucket::Tags;
use crate::name::{BucketName, FilePath, Key};
use crate::policy::{Acl, AclPermission, Grantee};
use serde::{Deserialize, Serialize};

/// The feature level from which every gateway fetches for the masters, and changed names record what was fetched.
pub const FETCH_LEVEL: u16 = 4;

/// A name that a change waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fetch {
    /// Distinguishes it from earlier fetches of the name.
    pub id: u64,
    /// The name.
    pub path: FilePath,
}

/// What a gateway tells the leader, and how much more it takes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FetchProgress {
    /// What it still works on.
    pub running: Vec<Fetch>,
    /// What has ended, with the reason if it failed.
    pub ended: Vec<(Fetch, Option<String>)>,
    /// How many more it takes. Unless this is 0, the leader waits up to a second for some.
    pub room: u32,
}

/// The reply to [`FetchProgress`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FetchOrders {
    /// What the gateway is to fetch, with all versions.
    pub fetches: Vec<Fetch>,
    /// Whether any bucket has an old store. If not, the leader did not wait.
    pub any: bool,
}

/// Asks whether a bucket is switched, and what became of some names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GetSwitch {
    /// Which bucket.
    pub bucket: BucketName,
    /// At most [`CHANGED_NAMES_MAX`](crate::limits::CHANGED_NAMES_MAX). Only gateways may name any.
    pub keys: Vec<Key>,
}

/// The reply to [`GetSwitch`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwitchReply {
    /// Of each key, in order; `None`: the bucket is not switched.
    pub names: Option<Vec<NameState>>,
}

/// Which store counts for a name of a switched bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NameState {
    /// The old store: no application has changed it here.
    Open,
    /// This one.
    Changed {
        /// The time of the newest imported version before the first change, in milliseconds since 1970 by the old store's clock; 0: there was
        /// none. `None`: it was changed before [`FETCH_LEVEL`].
        fetched_until_ms: Option<u64>,
    },
}

/// What an access check assumes of an object that only an old store has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UnseenObject {
    /// The tags and the ACL that allow least: what is allowed then is allowed.
    WorstCase,
    /// Those that allow most: what is refused then is refused.
    BestCase,
    /// Its own.
    Known {
        /// Its tags.
        tags: Tags,
        /// The ACL that it gets here; `None`: it is private.
        acl: Option<Acl>,
    },
}

impl UnseenObject {
    /// The ACL to decide by. An import brings only public grants.
    pub fn acl(&self) -> Option<Acl> {
        match self {
            UnseenObject::WorstCase => None,
            UnseenObject::BestCase => Some(Acl::new([(Grantee::Everybody, AclPermission::Read)])),
            UnseenObject::Known { acl, .. } => acl.clone(),
        }
    }
}
