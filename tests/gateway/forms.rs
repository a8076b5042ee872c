//! Uploads from forms of browsers.

use crate::support::http::{Answer, Request};
use crate::support::sign::{Signer, time};
use crate::support::{ACCESS, SECRET, TestGateway, noise};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

const BOUNDARY: &str = "----a-form-of-a-browser";

/// A form, field by field, as a page would make it.
#[derive(Clone)]
struct Form {
    signer: Signer,
    expiration: String,
    conditions: Vec<Value>,
    fields: Vec<(String, String)>,
    file_name: String,
    file: Vec<u8>,
}

impl Form {
    /// One that is right: for `in/…` in `bucket`, of up to 100,000 bytes.
    fn new(file: &[u8]) -> Form {
        let conditions = vec![
            json!({"bucket": "bucket"}),
            json!(["starts-with", "$key", "in/"]),
            json!(["content-length-range", 1, 100_000]),
        ];
        let form = Form {
            signer: Signer::default(),
            expiration: "2999-01-01T00:00:00.000Z".to_owned(),
            conditions,
            fields: Vec::new(),
            file_name: "cat.png".to_owned(),
            file: file.to_vec(),
        };
        form.with("key", "in/${filename}")
    }

    fn with(mut self, name: &str, value: &str) -> Form {
        self.fields.retain(|(other, _)| other != name);
        self.fields.push((name.to_owned(), value.to_owned()));
        self
    }

    /// A field that its policy allows.
    fn allowing(mut self, name: &str, value: &str) -> Form {
        self.conditions.push(json!({name: value}));
        self.with(name, value)
    }

    /// Signs the policy, and puts in what that takes.
    fn signed(self) -> Form {
        let credential = format!("{}/{}", self.signer.access, self.signer.scope());
        let time = self.signer.time.clone();
        let mut form = self
            .allowing("x-amz-algorithm", "AWS4-HMAC-SHA256")
            .allowing("x-amz-credential", &credential)
            .allowing("x-amz-date", &time);
        let policy = json!({"expiration": form.expiration, "conditions": form.conditions}).to_string();
        let policy = STANDARD.encode(policy);
        let signature = form.signer.hmac(&policy);
        form = form.with("policy", &policy).with("x-amz-signature", &signature);
        form
    }

    /// Signs the policy by Signature Version 2, as boto3 does if nobody tells it otherwise.
    fn signed_v2(self) -> Form {
        let policy = STANDARD.encode(json!({"expiration": self.expiration, "conditions": self.conditions}).to_string());
        let (access, signature) = (self.signer.access.clone(), self.signer.hmac_v2(&policy));
        self.with("AWSAccessKeyId", &access).with("policy", &policy).with("signature", &signature)
    }

    fn body(&self) -> Vec<u8> {
        let mut body = Vec::new();
        for (name, value) in &self.fields {
            let head = format!("--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n");
            body.extend(head.into_bytes());
        }
        let head = format!(
            "--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"{}\"\r\nContent-Type: image/png\r\n\r\n",
            self.file_name
        );
        body.extend(head.into_bytes());
        body.extend(&self.file);
        // Buttons come behind the file, and mean nothing.
        let tail = format!(
            "\r\n--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"submit\"\r\n\r\nUpload\r\n--{BOUNDARY}--\r\n"
        );
        body.extend(tail.into_bytes());
        body
    }

    async fn post(&self, gateway: &TestGateway) -> Answer {
        post(gateway, self.body()).await
    }
}

/// Stores a file by a form with these fields, signed by a key.
pub(crate) async fn post_fields(gateway: &TestGateway, signer: &Signer, key: &str, fields: &[(&str, &str)]) -> Answer {
    let form = Form { signer: signer.clone(), conditions: vec![json!({"bucket": "bucket"})], ..Form::new(b"data") };
    let form = fields.iter().fold(form.allowing("key", key), |form, (name, value)| form.allowing(name, value));
    form.signed().post(gateway).await
}

async fn post(gateway: &TestGateway, body: Vec<u8>) -> Answer {
    let kind = format!("multipart/form-data; boundary={BOUNDARY}");
    let length = body.len().to_string();
    let request = Request::new("POST", "/bucket").with("host", gateway.s3.to_string()).with("content-type", kind);
    request.with("content-length", length).body(body).send(gateway.s3).await
}

#[tokio::test]
async fn a_form_with_a_signed_policy_stores_its_file() {
    let gateway = TestGateway::with_bucket().await;
    // Larger than what goes to the masters whole, and with a boundary that is not one.
    let mut file = noise(70_000);
    file.splice(30_000..30_000, format!("\r\n--{}", &BOUNDARY[..20]).into_bytes());
    let form = Form::new(&file)
        .allowing("Content-Type", "image/png")
        .allowing("x-amz-meta-Animal", "cat")
        .allowing("tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
        .allowing("acl", "private");
    let answer = form.signed().post(&gateway).await;
    assert_eq!((answer.status, answer.text().as_str()), (204, ""));
    assert_eq!(answer.header("location"), format!("http://{}/bucket/in/cat.png", gateway.s3));
    let info = gateway.stored("in/cat.png").await.unwrap();
    assert_eq!(info.length, file.len() as u64);
    assert_eq!(info.attributes.content_type.as_deref(), Some("image/png"));
    assert_eq!(info.attributes.user["animal"], "cat");
    assert_eq!(info.attributes.tags["a"], "b");
    assert_eq!(answer.header("etag"), format!("\"{}\"", info.tags.s3()));
    let read = Signer::default().presign("GET", "/bucket/in/cat.png", gateway.s3, 60).send(gateway.s3).await;
    assert_eq!(read.body, file);
}

#[tokio::test]
async fn forms_are_answered_as_they_ask() {
    let gateway = TestGateway::with_bucket().await;
    let status =
        async |status: &str| Form::new(b"x").allowing("success_action_status", status).signed().post(&gateway).await;
    assert_eq!(status("200").await.status, 200);
    assert_eq!(status("404").await.status, 204);
    let created = Form { file_name: r"C:\dir\a&b.txt".to_owned(), ..Form::new(b"x") };
    let created = created.allowing("success_action_status", "201").signed().post(&gateway).await;
    assert_eq!((created.status, created.header("content-type")), (201, "application/xml"));
    assert!(
        created.text().contains("<Bucket>bucket</Bucket><Key>in/a&amp;b.txt</Key><ETag>&quot;"),
        "{}",
        created.text()
    );
    let redirect =
        async |to: &str| Form::new(b"x").allowing("success_action_redirect", to).signed().post(&gateway).await;
    let there = redirect("https://app.test/done?page=1").await;
    assert_eq!(there.status, 303);
    let wanted = "https://app.test/done?page=1&bucket=bucket&key=in%2Fcat.png&etag=%22";
    assert!(there.header("location").starts_with(wanted), "{}", there.header("location"));
    for nowhere in ["javascript:alert(1)", "/relative", "not an address"] {
        assert_eq!(redirect(nowhere).await.status, 204, "{nowhere}");
    }
}

#[tokio::test]
async fn a_form_that_its_policy_does_not_allow_stores_nothing() {
    let gateway = TestGateway::with_bucket().await;
    let right = || Form::new(b"hello");
    let no_bucket = || {
        let mut form = right();
        form.conditions.remove(0);
        form
    };
    let after = |change: fn(Form) -> Form| change(right().signed());
    let with_secret =
        |secret: &str| Form { signer: Signer { secret: secret.to_owned(), ..Signer::default() }, ..right() };
    let at = |later| Form { signer: Signer { time: time(later), ..Signer::default() }, ..right() };
    let cases = [
        (right().with("key", "out/x").signed(), "AccessDenied"),
        (right().with("x-amz-meta-extra", "1").signed(), "AccessDenied"),
        (no_bucket().signed(), "AccessDenied"),
        (Form { expiration: "2020-01-01T00:00:00Z".to_owned(), ..right() }.signed(), "AccessDenied"),
        (Form { expiration: "soon".to_owned(), ..right() }.signed(), "InvalidPolicyDocument"),
        (Form { file: Vec::new(), ..right() }.signed(), "EntityTooSmall"),
        (Form { file: noise(100_001), ..right() }.signed(), "EntityTooLarge"),
        (with_secret("wrong").signed(), "SignatureDoesNotMatch"),
        (
            Form { signer: Signer { access: "AKNOBODY".to_owned(), ..Signer::default() }, ..right() }.signed(),
            "InvalidAccessKeyId",
        ),
        (
            Form { signer: Signer { region: "Nowhere".to_owned(), ..Signer::default() }, ..right() }.signed(),
            "InvalidArgument",
        ),
        (at(-7 * 86_400 - 60).signed(), "AccessDenied"),
        (at(1_000).signed(), "AccessDenied"),
        (after(|form| form.with("x-amz-signature", &"0".repeat(64))), "SignatureDoesNotMatch"),
        (after(|form| form.with("policy", "e30=")), "SignatureDoesNotMatch"),
        (after(|form| form.with("x-amz-algorithm", "AWS4-HMAC-SHA1")), "InvalidArgument"),
        (after(|form| form.with("x-amz-date", "20260101T000000Z")), "InvalidArgument"),
        (after(|form| form.with("x-amz-security-token", "t")), "InvalidToken"),
        (after(|form| form.with("AWSAccessKeyId", ACCESS)), "InvalidArgument"),
        (right().allowing("x-amz-server-side-encryption", "aws:kms").signed(), "NotImplemented"),
        (right().allowing("acl", "public-read").signed(), "AccessControlListNotSupported"),
        (right().allowing("acl", "private").allowing("x-amz-acl", "public-read").signed(), "InvalidArgument"),
        (right().allowing("x-amz-checksum-crc32", "AAAAAA==").signed(), "BadDigest"),
        (right().allowing("tagging", "<Tagging>").signed(), "MalformedXML"),
        (right().with("x-amz-date", "20260101T000000Z"), "InvalidArgument"),
        // Without a policy it is nobody's, who may write nothing.
        (right(), "AccessDenied"),
    ];
    for (number, (form, code)) in cases.into_iter().enumerate() {
        let answer = form.post(&gateway).await;
        assert_eq!(answer.code(), code, "case {number}: {}", answer.text());
        assert!(gateway.stored("in/cat.png").await.is_none(), "case {number} stored something");
    }
    let answer = right().signed().post(&gateway).await;
    assert_eq!(answer.status, 204, "the form that the cases were made of: {}", answer.text());
}

#[tokio::test]
async fn metadata_that_no_header_can_name_leaves_its_object_readable() {
    let gateway = TestGateway::with_bucket().await;
    let form = Form::new(b"hello").allowing("x-amz-meta-first name", "Ann").allowing("x-amz-meta-age", "7");
    assert_eq!(form.signed().post(&gateway).await.status, 204);
    let answer = gateway.s3(Request::new("GET", "/bucket/in/cat.png")).await;
    assert_eq!((answer.status, answer.find("x-amz-meta-age")), (200, Some("7")));
}

#[tokio::test]
async fn a_policy_may_be_signed_by_version_2() {
    let gateway = TestGateway::with_bucket().await;
    let soon = time(600);
    let (date, clock) = soon.split_once('T').unwrap();
    let soon =
        format!("{}-{}-{}T{}:{}:{}Z", &date[..4], &date[4..6], &date[6..], &clock[..2], &clock[2..4], &clock[4..6]);
    let right = || Form { expiration: soon.clone(), ..Form::new(b"hello") };
    let after = |change: fn(Form) -> Form| change(right().signed_v2());
    let of = |access: &str, secret: &str| {
        let signer = Signer { access: access.to_owned(), secret: secret.to_owned(), ..Signer::default() };
        Form { signer, ..right() }.signed_v2()
    };
    for (number, (form, code)) in [
        (of(ACCESS, "wrong"), "SignatureDoesNotMatch"),
        (of("AKNOBODY", SECRET), "InvalidAccessKeyId"),
        (after(|form| form.with("policy", "e30=")), "SignatureDoesNotMatch"),
        (after(|form| form.with("key", "out/x")), "AccessDenied"),
        (after(|form| form.with("x-amz-meta-extra", "1")), "AccessDenied"),
        (after(|form| form.with("x-amz-signature", "x")), "InvalidArgument"),
        (after(|form| form.with("x-amz-security-token", "t")), "InvalidToken"),
        (right().with("signature", "x"), "InvalidArgument"),
        // It does not say when it was signed: so it may not be good for longer than one of Version 4 could be.
        (Form { expiration: "2999-01-01T00:00:00Z".to_owned(), ..right() }.signed_v2(), "AccessDenied"),
    ]
    .into_iter()
    .enumerate()
    {
        let answer = form.post(&gateway).await;
        assert_eq!(answer.code(), code, "case {number}: {}", answer.text());
        assert!(gateway.stored("in/cat.png").await.is_none(), "case {number} stored something");
    }
    let answer = right().signed_v2().post(&gateway).await;
    assert_eq!(answer.status, 204, "{}", answer.text());
    assert_eq!(gateway.stored("in/cat.png").await.unwrap().length, 5);
}

#[tokio::test]
async fn what_is_no_form_is_refused() {
    let gateway = TestGateway::with_bucket().await;
    let field = |name: &str, value: &str| {
        format!("--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
    };
    let end = format!("--{BOUNDARY}--\r\n");
    let file = field("file", "hello");
    let many: String = (0..101).map(|number| field(&format!("f{number}"), "")).collect();
    for (body, code) in [
        (String::new(), "MalformedPOSTRequest"),
        ("nonsense".to_owned(), "MalformedPOSTRequest"),
        (field("key", "in/x"), "MalformedPOSTRequest"),
        (field("key", "in/x") + &end, "IncorrectNumberOfFilesInPostRequest"),
        (file.clone() + &end, "InvalidArgument"),
        (field("key", "a") + &field("KEY", "b") + &file + &end, "MalformedPOSTRequest"),
        (many + &file + &end, "MaxPostPreDataLengthExceededError"),
        (field("key", &"k".repeat(1025)) + &file + &end, "KeyTooLongError"),
        (field("key", &"k".repeat(3 << 20)) + &file + &end, "MaxPostPreDataLengthExceededError"),
        (format!("--{BOUNDARY}\r\n{}", "x".repeat(3 << 20)), "MaxPostPreDataLengthExceededError"),
    ] {
        let shown = body.chars().take(80).collect::<String>();
        assert_eq!(post(&gateway, body.into_bytes()).await.code(), code, "{shown}");
    }
    // A file that breaks off.
    let whole = Form::new(b"hello").signed().body();
    let cut = whole[..whole.len() - 180].to_vec();
    assert_eq!(post(&gateway, cut).await.code(), "MalformedPOSTRequest");
    let kind = "multipart/form-data; boundary=x";
    let at_object =
        Request::new("POST", "/bucket/key").with("host", "h").with("content-type", kind).send(gateway.s3).await;
    assert_eq!(at_object.code(), "NotImplemented");
    assert!(gateway.stored("in/cat.png").await.is_none());
}

#[tokio::test]
async fn a_form_has_a_hundred_fields_and_no_more() {
    let gateway = TestGateway::with_bucket().await;
    // Six of them are signed, or sign.
    for (more, status) in [(93, 204), (94, 204), (95, 400)] {
        let form = (0..more).fold(Form::new(b"x"), |form, n| form.with(&format!("x-ignore-{n}"), ""));
        let answer = form.signed().post(&gateway).await;
        assert_eq!(answer.status, status, "{more}: {}", answer.text());
        assert!(status == 204 || answer.code() == "MaxPostPreDataLengthExceededError");
    }
}

/// The key of a form of strangers, made of nothing but the file's name, would come to megabytes.
#[tokio::test]
async fn a_key_that_is_filled_in_is_no_longer_than_a_key() {
    let gateway = TestGateway::with_bucket().await;
    let names = |count: usize, length: usize| {
        let form = Form { file_name: "n".repeat(length), ..Form::new(b"x") };
        form.with("key", &format!("in/{}", "${filename}".repeat(count)))
    };
    assert_eq!(names(93, 10).signed().post(&gateway).await.status, 204);
    assert!(gateway.stored(&format!("in/{}", "n".repeat(930))).await.is_some());
    assert_eq!(names(1, 1021).signed().post(&gateway).await.status, 204);
    for (count, length) in [(1, 1022), (1400, 15_000), (94, 11)] {
        let answer = names(count, length).post(&gateway).await;
        assert_eq!((answer.status, answer.code().as_str()), (400, "KeyTooLongError"), "{count} names of {length}");
    }
}

#[tokio::test]
async fn a_form_for_the_bucket_of_another_owner_says_so() {
    let gateway = TestGateway::with_bucket().await;
    for (owner, status) in [(2, 403), (1, 204)] {
        let form = Form::new(b"x").allowing("x-amz-expected-bucket-owner", &format!("{owner:064x}"));
        assert_eq!(form.signed().post(&gateway).await.status, status, "{owner}");
        assert_eq!(gateway.stored("in/cat.png").await.is_some(), status == 204, "{owner}");
    }
}
