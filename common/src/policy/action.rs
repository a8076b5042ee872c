//! What policies can speak about: the actions of S3, by name, each with the right of a grant that allows it.
//!
//! All actions on buckets and objects are here, also those of features that Cairn does not have: policies that were written for
//! S3 name them, and a name that is not here is a mistake that must be found when the policy is given. ("Actions, resources, and
//! condition keys for Amazon S3", AWS Service Authorization Reference.)

use crate::wire::master::Right;
use serde::{Deserialize, Serialize};

/// What an action is done to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// The bucket itself.
    Bucket,
    /// An object in it.
    Object,
}

macro_rules! actions {
    ($($name:ident $level:ident $right:ident,)*) => {
        /// An action of S3. Variants are only ever appended: they travel by number.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[allow(missing_docs, reason = "they are the names of S3, which documents them")]
        pub enum Action {
            $($name,)*
            /// What S3 has no word for, such as a quota or a snapshot. Grants allow it, policies say nothing of it, and it does not travel.
            #[serde(skip)]
            Own(Right),
        }

        impl Action {
            /// All that S3 has.
            pub const ALL: &'static [Action] = &[$(Action::$name,)*];

            /// Its name, without `s3:`.
            pub fn name(self) -> &'static str {
                match self { $(Action::$name => stringify!($name),)* Action::Own(_) => "" }
            }

            /// What it is done to.
            pub fn level(self) -> Level {
                match self { $(Action::$name => Level::$level,)* Action::Own(_) => Level::Bucket }
            }

            /// The right that a grant must have to allow it.
            pub fn right(self) -> Right {
                match self { $(Action::$name => Right::$right,)* Action::Own(right) => right }
            }
        }
    };
}

actions! {
    AbortMultipartUpload Object Write,
    BypassGovernanceRetention Object Admin,
    DeleteObject Object Delete,
    DeleteObjectTagging Object Write,
    DeleteObjectVersion Object Delete,
    DeleteObjectVersionTagging Object Write,
    GetObject Object Read,
    GetObjectAcl Object Read,
    GetObjectAttributes Object Read,
    GetObjectLegalHold Object Read,
    GetObjectRetention Object Read,
    GetObjectTagging Object Read,
    GetObjectTorrent Object Read,
    GetObjectVersion Object Read,
    GetObjectVersionAcl Object Read,
    GetObjectVersionAttributes Object Read,
    GetObjectVersionForReplication Object Read,
    GetObjectVersionTagging Object Read,
    GetObjectVersionTorrent Object Read,
    ListMultipartUploadParts Object Write,
    ObjectOwnerOverrideToBucketOwner Object Write,
    PutObject Object Write,
    PutObjectAcl Object Write,
    PutObjectLegalHold Object Write,
    PutObjectRetention Object Write,
    PutObjectTagging Object Write,
    PutObjectVersionAcl Object Write,
    PutObjectVersionTagging Object Write,
    ReplicateDelete Object Delete,
    ReplicateObject Object Write,
    ReplicateTags Object Write,
    RestoreObject Object Write,
    CreateBucket Bucket Admin,
    DeleteBucket Bucket Admin,
    DeleteBucketPolicy Bucket Admin,
    DeleteBucketWebsite Bucket Admin,
    GetAccelerateConfiguration Bucket List,
    GetAnalyticsConfiguration Bucket List,
    GetBucketAcl Bucket List,
    GetBucketCORS Bucket List,
    GetBucketLocation Bucket List,
    GetBucketLogging Bucket List,
    GetBucketNotification Bucket List,
    GetBucketObjectLockConfiguration Bucket List,
    GetBucketOwnershipControls Bucket List,
    GetBucketPolicy Bucket Admin,
    GetBucketPolicyStatus Bucket Admin,
    GetBucketPublicAccessBlock Bucket List,
    GetBucketRequestPayment Bucket List,
    GetBucketTagging Bucket List,
    GetBucketVersioning Bucket List,
    GetBucketWebsite Bucket List,
    GetEncryptionConfiguration Bucket List,
    GetIntelligentTieringConfiguration Bucket List,
    GetInventoryConfiguration Bucket List,
    GetLifecycleConfiguration Bucket List,
    GetMetricsConfiguration Bucket List,
    GetReplicationConfiguration Bucket List,
    ListBucket Bucket List,
    ListBucketMultipartUploads Bucket List,
    ListBucketVersions Bucket List,
    PutAccelerateConfiguration Bucket Admin,
    PutAnalyticsConfiguration Bucket Admin,
    PutBucketAcl Bucket Admin,
    PutBucketCORS Bucket Admin,
    PutBucketLogging Bucket Admin,
    PutBucketNotification Bucket Admin,
    PutBucketObjectLockConfiguration Bucket Admin,
    PutBucketOwnershipControls Bucket Admin,
    PutBucketPolicy Bucket Admin,
    PutBucketPublicAccessBlock Bucket Admin,
    PutBucketRequestPayment Bucket Admin,
    PutBucketTagging Bucket Admin,
    PutBucketVersioning Bucket Admin,
    PutBucketWebsite Bucket Admin,
    PutEncryptionConfiguration Bucket Admin,
    PutIntelligentTieringConfiguration Bucket Admin,
    PutInventoryConfiguration Bucket Admin,
    PutLifecycleConfiguration Bucket Admin,
    PutMetricsConfiguration Bucket Admin,
    PutReplicationConfiguration Bucket Admin,
}

impl Action {
    /// Whether it reads tags or rules of a bucket, which can name anything in the bucket.
    pub fn shows_names(self) -> bool {
        use Action as A;
        let rules = matches!(self, A::GetLifecycleConfiguration | A::GetBucketCORS | A::GetBucketNotification);
        rules || matches!(self, A::GetBucketTagging | A::GetBucketWebsite)
    }

    /// Whether it acts on the existing object, and not on its replacement: a right of the object's owner.
    pub fn is_of_content(self) -> bool {
        use Action as A;
        let changes = matches!(self, A::PutObjectAcl | A::PutObjectVersionAcl | A::PutObjectTagging)
            || matches!(self, A::PutObjectVersionTagging | A::DeleteObjectTagging | A::DeleteObjectVersionTagging);
        self.level() == Level::Object && (self.right() == Right::Read || changes)
    }

    /// Whether it reads, replaces or removes the policy of a bucket itself.
    pub fn is_of_policy(self) -> bool {
        matches!(self, Action::GetBucketPolicy | Action::PutBucketPolicy | Action::DeleteBucketPolicy)
    }
}
