//! Documents over S3: what configures a bucket is understood as it was meant, or refused, and comes back as it was sent.

use crate::support::TestGateway;
use crate::support::http::Request;

fn lifecycle(rule: &str) -> Request {
    let text = format!(
        "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status>{rule}</Rule></LifecycleConfiguration>"
    );
    Request::new("PUT", "/bucket?lifecycle").body(text)
}

#[tokio::test]
async fn a_lifecycle_rule_that_does_not_say_what_it_is_for_is_refused() {
    let gateway = TestGateway::with_bucket().await;
    for action in [
        "<Expiration><Days>1</Days></Expiration>",
        "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
        "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>",
        "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
    ] {
        for scope in ["", "<Filter><And></And></Filter>", "<Filter><And><Prefix></Prefix></And></Filter>"] {
            let answer = gateway.s3(lifecycle(&format!("{scope}{action}"))).await;
            assert_eq!((answer.status, answer.code().as_str()), (400, "MalformedXML"), "{scope}{action}");
        }
        let none = gateway.s3(Request::new("GET", "/bucket?lifecycle")).await;
        assert_eq!(none.code(), "NoSuchLifecycleConfiguration", "{action}");
        for scope in ["<Filter/>", "<Filter><Prefix></Prefix></Filter>", "<Prefix></Prefix>"] {
            assert_eq!(gateway.s3(lifecycle(&format!("{scope}{action}"))).await.status, 200, "{scope}{action}");
        }
        assert_eq!(gateway.s3(Request::new("DELETE", "/bucket?lifecycle")).await.status, 204);
    }
}

#[tokio::test]
async fn an_expiration_that_does_not_say_when_is_refused_with_what_it_lacks() {
    let gateway = TestGateway::with_bucket().await;
    for (action, lacks) in [
        ("<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>", "one of Days, Date"),
        ("<NoncurrentVersionExpiration></NoncurrentVersionExpiration>", "must have NoncurrentDays"),
    ] {
        let answer = gateway.s3(lifecycle(&format!("<Filter/>{action}"))).await;
        assert!(answer.code() == "MalformedXML" && answer.text().contains(lacks), "{}", answer.text());
    }
}

#[tokio::test]
async fn a_lifecycle_comes_back_as_it_was_sent() {
    let gateway = TestGateway::with_bucket().await;
    let name = "x-amz-transition-default-minimum-object-size";
    let shown = async |filter: &str, size: Option<&str>| {
        let mut request = lifecycle(&format!("{filter}<Expiration><Days>1</Days></Expiration>"));
        request = size.into_iter().fold(request, |request, size| request.with(name, size));
        let stored = gateway.s3(request).await;
        assert_eq!(stored.status, 200, "{}", stored.text());
        let shown = gateway.s3(Request::new("GET", "/bucket?lifecycle")).await;
        assert_eq!(shown.text().matches("<Rule>").count(), 1, "{}", shown.text());
        assert_eq!(stored.header(name), shown.header(name));
        (shown.text(), shown.header(name).to_owned())
    };
    for filter in ["<Filter></Filter>", "<Filter><Prefix></Prefix></Filter>", "<Filter><Prefix>a</Prefix></Filter>"] {
        let (text, _) = shown(filter, None).await;
        assert!(text.contains(filter), "{text}");
    }
    for (sent, right) in [
        (None, "all_storage_classes_128K"),
        (Some("varies_by_storage_class"), "varies_by_storage_class"),
        (Some("all_storage_classes_128K"), "all_storage_classes_128K"),
    ] {
        assert_eq!(shown("<Filter></Filter>", sent).await.1, right);
    }
    let unknown = lifecycle("<Filter/><Expiration><Days>1</Days></Expiration>").with(name, "none");
    assert_eq!(gateway.s3(unknown).await.code(), "InvalidArgument");
}

#[tokio::test]
async fn cdata_is_text() {
    let gateway = TestGateway::with_bucket().await;
    for key in ["foo", "foobar", "a%26b"] {
        assert_eq!(gateway.s3(Request::new("PUT", &format!("/bucket/{key}")).body("x")).await.status, 200);
    }
    let remove = async |keys: &str| {
        let list = format!("<Delete><Object><Key>{keys}</Key></Object></Delete>");
        let answer = gateway.s3(Request::new("POST", "/bucket?delete").body(list)).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
    };
    remove("foo<![CDATA[bar]]>").await;
    assert!(gateway.stored("foo").await.is_some() && gateway.stored("foobar").await.is_none());
    remove("<![CDATA[a&b]]>").await;
    assert!(gateway.stored("a&b").await.is_none());
    // Each of these characters takes five in the document that is read.
    let ampersands = "&".repeat(1000);
    assert_eq!(gateway.s3(Request::new("PUT", &format!("/bucket/{}", "%26".repeat(1000))).body("x")).await.status, 200);
    remove(&format!("<![CDATA[{ampersands}]]>")).await;
    assert!(gateway.stored(&ampersands).await.is_none());
    let tags = "<Tagging><TagSet><Tag><Key>a</Key><Value><![CDATA[<b> & c]]></Value></Tag></TagSet></Tagging>";
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket?tagging").body(tags)).await.status, 200);
    let shown = gateway.s3(Request::new("GET", "/bucket?tagging")).await.text();
    assert!(shown.contains("<Value>&lt;b&gt; &amp; c</Value>"), "{shown}");
}

#[tokio::test]
async fn answers_are_xml_but_for_names_that_it_cannot_have_in_listings() {
    let gateway = TestGateway::with_bucket().await;
    for key in ["a%0Db", "c%01d"] {
        assert_eq!(gateway.s3(Request::new("PUT", &format!("/bucket/{key}")).body("x")).await.status, 200);
    }
    let listed = gateway.s3(Request::new("GET", "/bucket?list-type=2")).await.text();
    assert!(listed.contains("<Key>a&#13;b</Key>") && listed.contains("<Key>c\u{1}d</Key>"), "{listed}");
    let encoded = gateway.s3(Request::new("GET", "/bucket?encoding-type=url")).await.text();
    assert!(encoded.contains("<Key>a%0Db</Key>") && encoded.contains("<Key>c%01d</Key>"), "{encoded}");
    let missing = gateway.s3(Request::new("GET", "/bucket/e%01f")).await;
    assert_eq!((missing.status, missing.text().contains('\u{1}')), (404, false), "{}", missing.text());
    let list = "<Delete><Object><Key>c\u{1}d</Key></Object></Delete>";
    let removed = gateway.s3(Request::new("POST", "/bucket?delete").body(list)).await.text();
    assert!(gateway.stored("c\u{1}d").await.is_none() && !removed.contains('\u{1}'), "{removed}");
}
