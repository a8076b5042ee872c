//! Removing listed files for good, while others write.

use crate::support::{TestGateway, bucket};
use cairn_client::PutOptions;
use cairn_common::bucket::BucketChange;
use cairn_common::name::{FilePath, Key};
use cairn_common::version::Versioning;
use cairn_common::wire::command::DeleteOutcome;
use cairn_common::wire::master::ReadOutcome;

#[tokio::test]
async fn a_file_that_was_replaced_since_its_listing_stays_with_its_past() {
    for versioning in [None, Some(Versioning::Enabled), Some(Versioning::Suspended)] {
        let gateway = TestGateway::with_bucket().await;
        let (client, bucket) = (&gateway.admin, bucket("bucket"));
        let change = BucketChange { versioning, history_ms: Some(3_600_000), ..BucketChange::default() };
        client.set_bucket(&bucket, change).await.unwrap();
        let path = |key: &str| FilePath { bucket: bucket.clone(), key: Key::new(key).unwrap() };
        let put = async |key: &str| client.put(&path(key), &b"bytes"[..], PutOptions::default()).await.unwrap().stamp;
        let (replaced, unchanged) = (put("replaced").await, put("unchanged").await);
        let newer = put("replaced").await;

        let listed = vec![(path("replaced").key, replaced), (path("unchanged").key, unchanged)];
        let outcomes = client.delete_unchanged_now(&bucket, listed).await.unwrap();
        assert_eq!(outcomes, [DeleteOutcome::ConditionFailed, DeleteOutcome::Removed], "{versioning:?}");
        assert_eq!(gateway.stored("replaced").await.unwrap().stamp, newer);
        assert!(gateway.stored("unchanged").await.is_none());
        let past = client.as_of(unchanged);
        let kept = past.stat(&path("replaced"), Default::default()).await.unwrap();
        assert!(matches!(kept, ReadOutcome::Here(file) if file.stamp == replaced), "{versioning:?}");
        assert!(past.stat(&path("unchanged"), Default::default()).await.is_err(), "{versioning:?}");
    }
}
