//! An event as a webhook gets it: S3's record in an envelope, both as MinIO sends them, since programs that take events of an S3 store over HTTP were
//! made for those.

use super::requests::Requester;
use bytes::Bytes;
use cairn_common::encryption::KeyHolder;
use cairn_common::event::EventKind;
use cairn_common::file::Attributes;
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::name::BucketName;
use cairn_common::wire::master::FileEvent;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use std::collections::BTreeMap;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// What stays unescaped in a key; a space becomes `+`, as in a form.
const PLAIN: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'*').remove(b'/').remove(b' ');

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Envelope<'a> {
    event_name: &'static str,
    /// Bucket and key as they are.
    key: String,
    records: [EventRecord<'a>; 1],
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct EventRecord<'a> {
    event_version: &'static str,
    event_source: &'static str,
    aws_region: &'a str,
    event_time: String,
    event_name: &'static str,
    user_identity: Identity<'a>,
    request_parameters: BTreeMap<&'static str, &'a str>,
    response_elements: BTreeMap<&'static str, &'a str>,
    s3: Subject<'a>,
}

/// A principal, by id; `""`: unknown or anonymous.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Identity<'a> {
    principal_id: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Subject<'a> {
    #[serde(rename = "s3SchemaVersion")]
    schema_version: &'static str,
    configuration_id: &'a str,
    bucket: Bucket<'a>,
    object: Object,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Bucket<'a> {
    name: &'a str,
    owner_identity: Identity<'a>,
    arn: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Object {
    /// Encoded as in the query of a URL.
    key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    e_tag: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    content_type: Option<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    user_metadata: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version_id: Option<String>,
    /// Of two events of a key the later one has the greater, compared as text; a repetition has the same.
    sequencer: String,
}

/// What is known about a change beside the change itself.
#[derive(Clone, Debug, Default)]
pub(super) struct Circumstances {
    /// The bucket's owner.
    pub(super) owner: TenantId,
    /// Where the cluster is.
    pub(super) region: String,
    /// The caller that caused it.
    pub(super) requester: Requester,
    /// The attributes of the file that exists after the event.
    pub(super) attributes: Option<Attributes>,
}

/// The principal of changes without a caller: a lifecycle rule.
const SERVICE: &str = "s3.amazonaws.com";

/// The body of the request that reports a change. `rule`: the id of the notification that asks for it.
pub(super) fn message(bucket: &BucketName, rule: &str, change: &FileEvent, known: &Circumstances) -> Bytes {
    let by_itself = matches!(change.cause, EventKind::Expire | EventKind::ExpireMark).then_some(SERVICE);
    let Requester { access, address, request } = &known.requester;
    let principal_id = by_itself.or(access.as_deref()).unwrap_or_default();
    let address = by_itself.or(address.as_deref()).map(|address| ("sourceIPAddress", address));
    let request = request.as_deref().map(|request| ("x-amz-request-id", request));
    // As S3 shows owners.
    let owner = format!("{:064x}", known.owner.0);
    let (content_type, user_metadata) = match &known.attributes {
        None => (None, BTreeMap::new()),
        // The attributes of a file under a customer's key are only for holders of that key.
        Some(Attributes { encryption: Some(encryption), .. }) if encryption.holder == KeyHolder::Customer => {
            (None, BTreeMap::new())
        }
        Some(Attributes { content_type, user, .. }) => {
            let named = |(name, value): (&String, &String)| (format!("x-amz-meta-{name}"), value.clone());
            let kind = content_type.clone().unwrap_or_else(|| "binary/octet-stream".to_owned());
            (Some(kind), user.iter().map(named).collect())
        }
    };
    let event_name = change.cause.event();
    let key = utf8_percent_encode(change.key.as_str(), PLAIN).to_string().replace(' ', "+");
    let object = Object {
        key,
        size: change.after.map(|(length, _)| length),
        e_tag: change.after.map(|(_, tags)| tags.s3()),
        content_type,
        user_metadata,
        version_id: change.version.map(|version| version.to_string()),
        sequencer: format!("{:016X}", change.stamp.0),
    };
    let bucket_of = Bucket {
        name: bucket.as_str(),
        owner_identity: Identity { principal_id: &owner },
        arn: format!("arn:aws:s3:::{bucket}"),
    };
    let record = EventRecord {
        event_version: "2.1",
        event_source: "cairn:s3",
        aws_region: &known.region,
        event_time: time(change.stamp),
        event_name,
        user_identity: Identity { principal_id },
        request_parameters: address.into_iter().collect(),
        response_elements: request.into_iter().collect(),
        s3: Subject { schema_version: "1.0", configuration_id: rule, bucket: bucket_of, object },
    };
    let envelope = Envelope { event_name, key: format!("{bucket}/{}", change.key), records: [record] };
    // Texts and numbers are written to memory without fail.
    Bytes::from(serde_json::to_vec(&envelope).unwrap_or_default())
}

fn time(stamp: Stamp) -> String {
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(stamp.ms()) * 1_000_000);
    // Stamps have years of four digits.
    time.ok().and_then(|time| time.format(&Rfc3339).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::file::{ETags, S3ETag};
    use cairn_common::manifest::Root;
    use cairn_common::name::Key;
    use cairn_common::version::VersionId;

    #[test]
    fn an_event_looks_as_programs_for_s3_expect_it() {
        let tags = ETags { root: Root([0; 32]), s3: S3ETag::Md5([0xab; 16]) };
        let stamp = Stamp::from_ms(1_795_000_000_123).next(7);
        let put = FileEvent {
            stamp,
            key: Key::new("in/ä b+c.jpg").unwrap(),
            cause: EventKind::Put,
            version: Some(VersionId::At(stamp)),
            before: None,
            after: Some((5, tags)),
        };
        let bucket = BucketName::new("photos").unwrap();
        let user = BTreeMap::from([("a".to_owned(), "b".to_owned())]);
        let attributes = Attributes { content_type: Some("image/png".to_owned()), user, ..Attributes::default() };
        let text = |text: &str| Some(text.to_owned());
        let known = Circumstances {
            owner: TenantId(7),
            region: "eu-central-1".to_owned(),
            requester: Requester { access: text("CK1"), address: text("203.0.113.7"), request: text("00AB") },
            attributes: Some(attributes),
        };
        let told = |change: &FileEvent, known: &Circumstances| -> serde_json::Value {
            serde_json::from_slice(&message(&bucket, "rule", change, known)).unwrap()
        };
        let shown = |change: &FileEvent| told(change, &known);
        let expected = serde_json::json!({
            "EventName": "s3:ObjectCreated:Put",
            "Key": "photos/in/ä b+c.jpg",
            "Records": [{
                "eventVersion": "2.1",
                "eventSource": "cairn:s3",
                "awsRegion": "eu-central-1",
                "eventTime": "2026-11-18T11:06:40.123Z",
                "eventName": "s3:ObjectCreated:Put",
                "userIdentity": { "principalId": "CK1" },
                "requestParameters": { "sourceIPAddress": "203.0.113.7" },
                "responseElements": { "x-amz-request-id": "00AB" },
                "s3": {
                    "s3SchemaVersion": "1.0",
                    "configurationId": "rule",
                    "bucket": {
                        "name": "photos",
                        "ownerIdentity": { "principalId": format!("{:064x}", 7) },
                        "arn": "arn:aws:s3:::photos",
                    },
                    "object": {
                        "key": "in/%C3%A4+b%2Bc.jpg",
                        "size": 5,
                        "eTag": "ab".repeat(16),
                        "contentType": "image/png",
                        "userMetadata": { "x-amz-meta-a": "b" },
                        "versionId": format!("{:016x}", stamp.0),
                        "sequencer": format!("{:016X}", stamp.0),
                    },
                },
            }],
        });
        assert_eq!(shown(&put), expected);
        let gone = FileEvent { cause: EventKind::Delete, version: None, before: put.after, after: None, ..put };
        let expired = told(&FileEvent { cause: EventKind::Expire, ..gone.clone() }, &Circumstances::default());
        assert_eq!(expired["Records"][0]["userIdentity"]["principalId"], SERVICE);
        let gone = told(&gone, &Circumstances::default());
        let object = gone["Records"][0]["s3"]["object"].as_object().unwrap();
        assert_eq!(object.keys().collect::<Vec<_>>(), ["key", "sequencer"]);
    }
}
