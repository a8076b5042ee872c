//! The table of bucket settings. CONTRIBUTING.md says how to add one.
//!
//! A row's name and number, and the names in its type, are stored formats. So is what `check` refuses: it runs in the state machine.

use super::BucketSetting;
use crate::bucket::{SettingsError, Tags, check_bucket_tags};
use crate::cors::{CorsRule, check_cors};
use crate::lifecycle::{LifecycleRule, check_rules};
use crate::logging::BucketLogging;
use crate::notify::{NotificationRule, check_notifications};
use crate::transition::{TieredRule, check_tiered_rules};
use crate::website::Website;

bucket_settings! {
    /// The bucket's own tags.
    Tags(Tags) {
        number: 0x10, level: 1,
        get: GetBucketTagging, put: PutBucketTagging, delete: PutBucketTagging,
        check: check_bucket_tags,
    }

    /// When its files and uploads expire.
    Lifecycle(Vec<LifecycleRule>) {
        number: 0x12, level: 1,
        get: GetLifecycleConfiguration, put: PutLifecycleConfiguration, delete: PutLifecycleConfiguration,
        check: |rules| Ok(check_rules(rules)?),
    }

    /// Which scripts browsers let at it.
    Cors(Vec<CorsRule>) {
        number: 0x13, level: 1,
        get: GetBucketCORS, put: PutBucketCORS, delete: PutBucketCORS,
        check: |rules| Ok(check_cors(rules)?),
    }

    /// Which of its events go to which webhooks. They are read from its history, so it must have one.
    Notifications(Vec<NotificationRule>) {
        number: 0x23, level: 1,
        get: GetBucketNotification, put: PutBucketNotification, delete: PutBucketNotification,
        check: |rules| Ok(check_notifications(rules)?),
    }

    /// What it shows as a website.
    Website(Option<Website>) {
        number: 0x25, level: 1,
        get: GetBucketWebsite, put: PutBucketWebsite, delete: DeleteBucketWebsite,
        check: |website| Ok(website.iter().try_for_each(Website::check)?),
    }

    /// Where its access logs go: a bucket of the same tenant. The masters check the prefix together with that bucket.
    Logging(Option<BucketLogging>) {
        number: 0x27, level: 3,
        get: GetBucketLogging, put: PutBucketLogging, delete: PutBucketLogging,
        check: |_| Ok(()),
    }

    /// Its whole lifecycle, if that has transitions. Setting it sets `Lifecycle` to the rest, and setting that removes it.
    TieredLifecycle(Vec<TieredRule>) {
        number: 0x80, level: 4,
        get: GetLifecycleConfiguration, put: PutLifecycleConfiguration, delete: PutLifecycleConfiguration,
        check: |rules| Ok(check_tiered_rules(rules)?),
    }
}
