//! Request documents: anything unknown in one is refused. `s3s` ignores it, and a user would count on a rule that does not
//! exist, lose the part that was misspelt, or delete the object where a version was meant. It also reads numbers up to the first non-digit: a
//! rule for 3,650 days would be one for three.

use super::error::{error, unsupported};
use quick_xml::Reader;
use quick_xml::events::attributes::Attribute;
use quick_xml::events::{BytesStart, Event};
use s3s::{S3Error, S3ErrorCode, S3Result};

/// Characters of an unknown name that the answer repeats.
const SHOWN_MAX: usize = 64;

/// The elements of a document, each with those that it may have in it. What is not listed has text in it.
type Elements = &'static [(&'static str, &'static [&'static str])];

/// Every document, as the API reference of Amazon S3 has it. The first element is the document itself.
#[rustfmt::skip]
const DOCUMENTS: &[Elements] = &[
    &[
        ("BucketLoggingStatus", &["LoggingEnabled"]),
        ("LoggingEnabled", &["TargetBucket", "TargetGrants", "TargetPrefix", "TargetObjectKeyFormat"]),
        ("TargetGrants", &["Grant"]),
        ("Grant", &["Grantee", "Permission"]),
        ("Grantee", &["ID", "DisplayName", "EmailAddress", "URI", "Type"]),
        ("TargetObjectKeyFormat", &["SimplePrefix", "PartitionedPrefix"]),
        ("SimplePrefix", &[]),
        ("PartitionedPrefix", &["PartitionDateSource"]),
    ],
    &[
        ("AccessControlPolicy", &["Owner", "AccessControlList"]),
        ("Owner", &["ID", "DisplayName"]),
        ("AccessControlList", &["Grant"]),
        ("Grant", &["Grantee", "Permission"]),
        ("Grantee", &["ID", "DisplayName", "EmailAddress", "URI", "Type"]),
    ],
    &[
        ("CompleteMultipartUpload", &["Part"]),
        // Some clients repeat here what ListParts returned.
        ("Part", &[
            "PartNumber", "ETag", "ChecksumCRC32", "ChecksumCRC32C", "ChecksumCRC64NVME", "ChecksumSHA1", "ChecksumSHA256",
            "Size", "LastModified",
        ]),
    ],
    &[
        ("Delete", &["Object", "Quiet"]),
        ("Object", &["Key", "VersionId", "ETag", "LastModifiedTime", "Size"]),
    ],
    &[
        ("CORSConfiguration", &["CORSRule"]),
        ("CORSRule", &["ID", "AllowedHeader", "AllowedMethod", "AllowedOrigin", "ExposeHeader", "MaxAgeSeconds"]),
    ],
    &[
        ("CreateBucketConfiguration", &["LocationConstraint", "Location", "Bucket", "Tags"]),
        ("Location", &["Name", "Type"]),
        ("Bucket", &["DataRedundancy", "Type"]),
        ("Tags", &["Tag"]),
        ("Tag", &["Key", "Value"]),
    ],
    &[("LegalHold", &["Status"])],
    &[
        ("LifecycleConfiguration", &["Rule"]),
        ("Rule", &[
            "ID", "Prefix", "Status", "Filter", "Expiration", "Transition", "NoncurrentVersionExpiration",
            "NoncurrentVersionTransition", "AbortIncompleteMultipartUpload",
        ]),
        ("Filter", &["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan", "And"]),
        ("And", &["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"]),
        ("Tag", &["Key", "Value"]),
        ("Expiration", &["Date", "Days", "ExpiredObjectDeleteMarker"]),
        ("Transition", &["Date", "Days", "StorageClass"]),
        ("NoncurrentVersionExpiration", &["NoncurrentDays", "NewerNoncurrentVersions"]),
        ("NoncurrentVersionTransition", &["NoncurrentDays", "NewerNoncurrentVersions", "StorageClass"]),
        ("AbortIncompleteMultipartUpload", &["DaysAfterInitiation"]),
    ],
    &[
        ("NotificationConfiguration", &[
            "TopicConfiguration", "QueueConfiguration", "CloudFunctionConfiguration", "EventBridgeConfiguration",
        ]),
        ("TopicConfiguration", &["Id", "Topic", "Event", "Filter"]),
        ("QueueConfiguration", &["Id", "Queue", "Event", "Filter"]),
        ("CloudFunctionConfiguration", &["Id", "CloudFunction", "Event", "Filter"]),
        ("EventBridgeConfiguration", &[]),
        ("Filter", &["S3Key"]),
        ("S3Key", &["FilterRule"]),
        ("FilterRule", &["Name", "Value"]),
    ],
    &[
        ("ObjectLockConfiguration", &["ObjectLockEnabled", "Rule"]),
        ("Rule", &["DefaultRetention"]),
        ("DefaultRetention", &["Mode", "Days", "Years"]),
    ],
    &[
        ("OwnershipControls", &["Rule"]),
        ("Rule", &["ObjectOwnership"]),
    ],
    &[("PublicAccessBlockConfiguration", &["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"])],
    &[("Retention", &["Mode", "RetainUntilDate"])],
    &[
        ("ServerSideEncryptionConfiguration", &["Rule"]),
        ("Rule", &["ApplyServerSideEncryptionByDefault", "BucketKeyEnabled", "BlockedEncryptionTypes"]),
        ("ApplyServerSideEncryptionByDefault", &["SSEAlgorithm", "KMSMasterKeyID"]),
        ("BlockedEncryptionTypes", &["EncryptionType"]),
    ],
    &[
        ("Tagging", &["TagSet"]),
        ("TagSet", &["Tag"]),
        ("Tag", &["Key", "Value"]),
    ],
    &[("VersioningConfiguration", &["Status", "MfaDelete"])],
    &[
        ("WebsiteConfiguration", &["ErrorDocument", "IndexDocument", "RedirectAllRequestsTo", "RoutingRules"]),
        ("ErrorDocument", &["Key"]),
        ("IndexDocument", &["Suffix"]),
        ("RedirectAllRequestsTo", &["HostName", "Protocol"]),
        ("RoutingRules", &["RoutingRule"]),
        ("RoutingRule", &["Condition", "Redirect"]),
        ("Condition", &["HttpErrorCodeReturnedEquals", "KeyPrefixEquals"]),
        ("Redirect", &["HostName", "HttpRedirectCode", "Protocol", "ReplaceKeyPrefixWith", "ReplaceKeyWith"]),
    ],
];

/// The element that blocks ways of encrypting, and the only text that it may have in it: that none is blocked, which is the case.
const BLOCKED: (&str, &str) = ("EncryptionType", "NONE");

/// Elements with a whole number in them.
const NUMBERS: &[&str] = &[
    "Days",
    "DaysAfterInitiation",
    "MaxAgeSeconds",
    "NewerNoncurrentVersions",
    "NoncurrentDays",
    "ObjectSizeGreaterThan",
    "ObjectSizeLessThan",
    "PartNumber",
    "Size",
    "Years",
];

/// What an element may have in it; `None`: text.
type AllowedChildren = Option<&'static [&'static str]>;

/// Refuses a document with anything in it that is not known. Whether anything is missing is not asked here; and what is none of these documents
/// is checked elsewhere.
pub(super) fn check(document: &[u8]) -> S3Result<()> {
    let mut reader = Reader::from_reader(document);
    reader.config_mut().expand_empty_elements = true;
    let Some(elements) = which(&mut reader) else { return Ok(()) };
    let mut open = vec![inner_of(elements, elements[0].0)];
    let (mut blocks, mut counts) = (false, false);
    while let Some(inner) = open.last().copied() {
        match reader.read_event().map_err(|_| malformed("it ends too early or is no XML"))? {
            Event::Start(start) => {
                open.push(enter(elements, inner, &start)?);
                blocks = start.name().as_ref() == BLOCKED.0;
                counts = NUMBERS.contains(&start.name().as_ref());
            }
            Event::End(_) => {
                open.pop();
                (blocks, counts) = (false, false);
            }
            Event::Eof => return Err(malformed("it ends too early")),
            // `s3s` passes over these as well.
            Event::Text(text) if inner.is_some() && !is_blank(&text) => {
                return Err(malformed("there is text between elements"));
            }
            Event::Text(text) if blocks && text.trim_ascii() != BLOCKED.1 => {
                return Err(unsupported("Blocking a way of encrypting"));
            }
            Event::Text(text) if counts && !is_number(&text) => {
                return Err(malformed("a number has other characters than digits"));
            }
            Event::CData(_) => return Err(malformed("CDATA is not read")),
            _ => {}
        }
    }
    Ok(())
}

/// Which document it is, by its outermost element.
fn which(reader: &mut Reader<&[u8]>) -> Option<Elements> {
    loop {
        match reader.read_event().ok()? {
            Event::Start(start) => {
                let is_it = |elements: &&Elements| elements[0].0 == start.name().as_ref();
                return DOCUMENTS.iter().find(is_it).copied();
            }
            // A policy is JSON.
            Event::Text(text) if !is_blank(&text) => return None,
            Event::Eof => return None,
            _ => {}
        }
    }
}

/// Blanks around it, and numbers that are too small, are left to its reader.
fn is_number(text: &str) -> bool {
    let text = text.trim_ascii();
    text.strip_prefix('-').unwrap_or(text).bytes().all(|byte| byte.is_ascii_digit())
}

fn is_blank(text: &str) -> bool {
    text.trim_ascii().is_empty()
}

fn inner_of(elements: Elements, name: &str) -> AllowedChildren {
    elements.iter().find(|(element, _)| *element == name).map(|(_, inner)| *inner)
}

/// What an element may have in it that stands where `place` may.
fn enter(elements: Elements, place: AllowedChildren, start: &BytesStart<'_>) -> S3Result<AllowedChildren> {
    let name = start.name().into_inner();
    if !place.unwrap_or_default().contains(&name) {
        let start: String = name.chars().take(SHOWN_MAX).collect();
        return Err(malformed(&format!("{start} is not known in that place")));
    }
    only_names_of_types(start)?;
    Ok(inner_of(elements, name))
}

/// Attributes name spaces and types, and nothing of what is asked for: that is in elements.
fn only_names_of_types(start: &BytesStart<'_>) -> S3Result<()> {
    let is_name = |name: &str| name == "xmlns" || name.starts_with("xmlns:") || name.ends_with(":type");
    let foreign = |attribute: Result<Attribute<'_>, _>| !attribute.is_ok_and(|known| is_name(known.key.as_ref()));
    if start.attributes().any(foreign) { Err(malformed("an attribute is not known")) } else { Ok(()) }
}

fn malformed(why: &str) -> S3Error {
    let schema = "The XML you provided was not well-formed or did not validate against our published schema";
    error(S3ErrorCode::MalformedXML, format!("{schema}: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn code(document: &str) -> Option<String> {
        check(document.as_bytes()).err().map(|refusal| refusal.code().as_str().to_owned())
    }

    /// As clients send them; `NS` is the name space of S3.
    const GOOD: &[&str] = &[
        // boto3 and the AWS CLI.
        "<WebsiteConfiguration NS><ErrorDocument><Key>e.html</Key></ErrorDocument><IndexDocument><Suffix>i</Suffix></IndexDocument>\
         <RoutingRules><RoutingRule><Condition><KeyPrefixEquals>a/</KeyPrefixEquals></Condition><Redirect>\
         <ReplaceKeyPrefixWith>b/</ReplaceKeyPrefixWith></Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>",
        "<CORSConfiguration NS><CORSRule><ID>a</ID><AllowedHeader>*</AllowedHeader><AllowedMethod>GET</AllowedMethod>\
         <AllowedMethod>PUT</AllowedMethod><AllowedOrigin>*</AllowedOrigin><ExposeHeader>ETag</ExposeHeader>\
         <MaxAgeSeconds>60</MaxAgeSeconds></CORSRule></CORSConfiguration>",
        "<LifecycleConfiguration NS><Rule><Expiration><Days>1</Days></Expiration><ID>a</ID><Filter><And><Prefix>a/</Prefix>\
         <Tag><Key>k</Key><Value>v</Value></Tag></And></Filter><Status>Enabled</Status></Rule><Rule><Filter /><Status>Enabled</Status>\
         <AbortIncompleteMultipartUpload><DaysAfterInitiation>3</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>\
         </LifecycleConfiguration>",
        "<NotificationConfiguration NS />",
        "<BucketLoggingStatus NS><LoggingEnabled><TargetBucket>b</TargetBucket><TargetPrefix>a/</TargetPrefix><TargetObjectKeyFormat>\
         <PartitionedPrefix><PartitionDateSource>EventTime</PartitionDateSource></PartitionedPrefix></TargetObjectKeyFormat>\
         </LoggingEnabled></BucketLoggingStatus>",
        "<BucketLoggingStatus NS />",
        "<AccessControlPolicy NS><AccessControlList><Grant><Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" \
         xsi:type=\"CanonicalUser\"><ID>1</ID></Grantee><Permission>FULL_CONTROL</Permission></Grant></AccessControlList>\
         <Owner><ID>1</ID></Owner></AccessControlPolicy>",
        "<PublicAccessBlockConfiguration NS><BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls>\
         <BlockPublicPolicy>true</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets>\
         </PublicAccessBlockConfiguration>",
        "<OwnershipControls NS><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>",
        "<LegalHold NS><Status>ON</Status></LegalHold>",
        "<Retention NS><Mode>GOVERNANCE</Mode><RetainUntilDate>2030-01-01T00:00:00Z</RetainUntilDate></Retention>",
        "<CompleteMultipartUpload NS><Part><ETag>\"a\"</ETag><PartNumber>1</PartNumber><ChecksumCRC32>x</ChecksumCRC32></Part>\
         </CompleteMultipartUpload>",
        "<Delete NS><Object><Key>a</Key><VersionId>b</VersionId></Object><Quiet>true</Quiet></Delete>",
        // The SDK for JavaScript.
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?><Tagging NS><TagSet><Tag><Key>a &amp; b</Key><Value/></Tag></TagSet></Tagging>",
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?><CreateBucketConfiguration NS><LocationConstraint>eu-west-1</LocationConstraint>\
         </CreateBucketConfiguration>",
        // MinIO's.
        "<VersioningConfiguration NS><Status>Enabled</Status></VersioningConfiguration>",
        "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>\
         </ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>",
        "<ObjectLockConfiguration NS><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode>\
         <Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
        "<NotificationConfiguration><QueueConfiguration><Id>1</Id><Event>s3:ObjectCreated:*</Event><Filter><S3Key><FilterRule>\
         <Name>prefix</Name><Value>a</Value></FilterRule></S3Key></Filter><Queue>arn:minio:sqs::1:webhook</Queue></QueueConfiguration>\
         </NotificationConfiguration>",
    ];

    #[test]
    fn documents_of_clients_are_known_and_no_element_of_theirs_can_be_misspelt() {
        for good in GOOD {
            let good = good.replace("NS", "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"");
            assert_eq!(code(&good), None, "{good}");
            // Each element separately, except the root, which `s3s` compares.
            let mut names: Vec<&str> = good.split("</").skip(1).filter_map(|rest| rest.split('>').next()).collect();
            names.pop();
            for name in names {
                let misspelt = good.replace(&format!("{name}>"), &format!("{name}s>"));
                assert_eq!(code(&misspelt).as_deref(), Some("MalformedXML"), "{misspelt}");
            }
        }
    }

    #[test]
    fn nothing_else_is_passed_over_either() {
        let of = |inner: &str| code(&format!("<Tagging><TagSet>{inner}</TagSet></Tagging>"));
        assert_eq!(of("\n <!-- none --> "), None);
        for bad in [
            "Tag",
            "<Key>a</Key>",
            "<Tag><Key>a<b/></Key></Tag>",
            "<Tag><Key><![CDATA[a]]></Key></Tag>",
            "<x:Tag/>",
            "<Tag>",
            "</Tagging>",
        ] {
            assert_eq!(of(bad).as_deref(), Some("MalformedXML"), "{bad}");
        }
        assert_eq!(code("<Tagging><TagSet>").as_deref(), Some("MalformedXML"));
    }

    #[test]
    fn a_rule_is_never_for_more_or_for_sooner_than_it_says() {
        let rule = |inner: &str| {
            code(&format!(
                "<LifecycleConfiguration><Rule><Status>Enabled</Status>{inner}</Rule></LifecycleConfiguration>"
            ))
        };
        let days = |days: &str| rule(&format!("<Filter/><Expiration><Days>{days}</Days></Expiration>"));
        assert_eq!((days("3650"), days(" 7 "), days("-1")), (None, None, None));
        for wrong in ["3,650", "3650d", "1e3", "0x10", "7 days"] {
            assert_eq!(days(wrong).as_deref(), Some("MalformedXML"), "{wrong}");
        }
        assert_eq!(rule("<Filter Prefix=\"a\"/>").as_deref(), Some("MalformedXML"));
        let version = "<Delete><Object VersionId=\"1\"><Key>a</Key></Object></Delete>";
        assert_eq!(code(version).as_deref(), Some("MalformedXML"));
    }

    #[test]
    fn no_way_of_encrypting_is_blocked() {
        let blocking = |kinds: &str| {
            code(&format!(
                "<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes>{kinds}</BlockedEncryptionTypes></Rule>\
                 </ServerSideEncryptionConfiguration>"
            ))
        };
        assert_eq!(blocking("<EncryptionType>NONE</EncryptionType>"), None);
        assert_eq!(blocking("<EncryptionType>SSE-C</EncryptionType>").as_deref(), Some("NotImplemented"));
    }

    #[test]
    fn what_is_no_such_document_is_for_others_to_judge() {
        for other in ["", "{\"Id\": \"<Tagging><a/></Tagging>\"}", "<<", "<a><b></a>"] {
            assert_eq!(code(other), None, "{other}");
        }
    }
}
