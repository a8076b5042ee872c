//! The settings of the table over S3: with masters of this release and of the one before, and who may read and change each.

use crate::support::http::Request;
use crate::support::{TestGateway, TestKey};
use cairn_common::wire::DecodeError;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;

/// A setting as S3 has it.
struct Setting {
    path: &'static str,
    document: &'static str,
    /// A word of the document.
    word: &'static str,
    /// The actions to read, set and remove it.
    actions: [&'static str; 3],
}

const SETTINGS: [Setting; 4] = [
    Setting {
        path: "/bucket?tagging",
        document: "<Tagging><TagSet><Tag><Key>team</Key><Value>blue</Value></Tag></TagSet></Tagging>",
        word: "blue",
        actions: ["GetBucketTagging", "PutBucketTagging", "PutBucketTagging"],
    },
    Setting {
        path: "/bucket?cors",
        document: "<CORSConfiguration><CORSRule><AllowedOrigin>https://app.test</AllowedOrigin>\
                   <AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>",
        word: "app.test",
        actions: ["GetBucketCORS", "PutBucketCORS", "PutBucketCORS"],
    },
    Setting {
        path: "/bucket?lifecycle",
        document: "<LifecycleConfiguration><Rule><ID>tidy</ID><Status>Enabled</Status><Filter/>\
                   <Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>",
        word: "tidy",
        actions: ["GetLifecycleConfiguration", "PutLifecycleConfiguration", "PutLifecycleConfiguration"],
    },
    Setting {
        path: "/bucket?website",
        document: "<WebsiteConfiguration><IndexDocument><Suffix>start.html</Suffix></IndexDocument></WebsiteConfiguration>",
        word: "start.html",
        actions: ["GetBucketWebsite", "PutBucketWebsite", "DeleteBucketWebsite"],
    },
];

/// Sets every setting, sees it shown and in force, and removes it.
async fn use_all(gateway: &TestGateway) {
    let in_force = async || {
        let put = gateway.s3(Request::new("PUT", "/bucket/a").with("origin", "https://app.test").body("a")).await;
        assert_eq!(put.status, 200, "{}", put.text());
        ["access-control-allow-origin", "x-amz-expiration"]
            .map(|name| put.headers.iter().any(|(found, _)| found == name))
    };
    assert_eq!(in_force().await, [false, false]);
    for Setting { path, document, word, .. } in SETTINGS {
        let put = gateway.s3(Request::new("PUT", path).body(document)).await;
        assert!(matches!(put.status, 200 | 204), "{path}: {}", put.text());
        assert!(gateway.s3(Request::new("GET", path)).await.text().contains(word), "{path}");
        let missing = gateway.s3(Request::new("GET", &path.replace("bucket", "missing"))).await;
        assert_eq!(missing.code(), "NoSuchBucket", "{path}");
    }
    assert_eq!(in_force().await, [true, true]);
    for Setting { path, .. } in SETTINGS {
        assert_eq!(gateway.s3(Request::new("DELETE", path)).await.status, 204, "{path}");
        assert_eq!(gateway.s3(Request::new("GET", path)).await.status, 404, "{path}");
    }
    assert_eq!(in_force().await, [false, false]);
}

#[tokio::test]
async fn one_command_and_one_request_serve_every_setting() {
    let gateway = TestGateway::with_bucket().await;
    use_all(&gateway).await;
    let calls = gateway.master.take_calls();
    assert_eq!(calls["SetBucketSetting"], 2 * SETTINGS.len());
    assert!(!["SetBucket", "Bucket", "Cors", "Lifecycle"].iter().any(|name| calls.contains_key(*name)), "{calls:?}");
}

#[tokio::test]
async fn settings_work_with_masters_of_the_release_before_and_until_the_upgrade_is_finished() {
    let unknown = MasterError::BadRequest(DecodeError::Malformed.to_string());
    let too_early = MasterError::Refused(Refusal::Unsupported("the upgrade is not finished".to_owned()));
    for refusals in
        [vec![("BucketSetting", unknown.clone()), ("SetBucketSetting", unknown)], vec![("SetBucketSetting", too_early)]]
    {
        let gateway = TestGateway::with_bucket().await;
        refusals.into_iter().for_each(|(name, error)| gateway.master.refuse(name, error));
        use_all(&gateway).await;
        assert_eq!(gateway.master.take_calls()["SetBucket"], 2 * SETTINGS.len());
    }
}

#[tokio::test]
async fn a_policy_that_denies_the_action_of_a_setting_denies_that_and_no_other() {
    let gateway = TestGateway::with_bucket().await;
    let owner = gateway.add_key(TestKey::new("AKOWNER").grant("bucket=all")).await;
    for denied in SETTINGS.iter().flat_map(|setting| setting.actions) {
        let policy = format!(
            r#"{{"Statement": [{{"Effect": "Deny", "Principal": "*", "Action": "s3:{denied}", "Resource": "arn:aws:s3:::bucket"}}]}}"#
        );
        assert_eq!(gateway.s3(Request::new("PUT", "/bucket?policy").body(policy)).await.status, 204);
        for Setting { path, document, actions, .. } in SETTINGS {
            let requests =
                [Request::new("GET", path), Request::new("PUT", path).body(document), Request::new("DELETE", path)];
            for (request, action) in requests.into_iter().zip(actions) {
                let status = gateway.s3_as(&owner, request).await.status;
                assert_eq!(status == 403, action == denied, "{action} while {denied} is denied: {status}");
            }
        }
    }
}
