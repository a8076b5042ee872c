//! Server-side encryption as S3 has it: under the key of the cluster (SSE-S3), under keys that the gateways were given by name (SSE-KMS),
//! and under those of customers (SSE-C).
//!
//! What a client asks for is read from the request headers, the same way for every operation; the actual encryption is shown in
//! the response headers. Customer keys are accepted over TLS only.

use super::buckets::{look, set};
use super::error::{self, custom, error, unsupported};
use super::head::has_prefix;
use super::service::{Answer, Caller};
use crate::sse::{CustomerKey, EncryptionRequest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::bucket::BucketChange;
use cairn_common::encryption::{Encryption, GatewayKey, KeyHolder, KeyName};
use cairn_common::file::FileInfo;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use s3s::crypto::{Checksum as _, Md5};
use s3s::dto::{
    GetBucketEncryptionInput, GetBucketEncryptionOutput, PutBucketEncryptionInput, PutBucketEncryptionOutput,
    ServerSideEncryption, ServerSideEncryptionByDefault, ServerSideEncryptionConfiguration, ServerSideEncryptionRule,
};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};
use std::borrow::Cow;

const CLUSTER: &str = "x-amz-server-side-encryption";
const CUSTOMER: &str = "x-amz-server-side-encryption-customer";
const SOURCE: &str = "x-amz-copy-source-server-side-encryption-customer";
const KEY_NAME: &str = "x-amz-server-side-encryption-aws-kms-key-id";
const CONTEXT: &str = "x-amz-server-side-encryption-context";
pub(super) const BUCKET_KEY: &str = "x-amz-server-side-encryption-bucket-key-enabled";
const AES256: &str = "AES256";
const KMS: &str = "aws:kms";
const KMS_TWICE: &str = "aws:kms:dsse";

/// What a write asks of the object that it makes.
pub(crate) fn wish(caller: &Caller) -> S3Result<EncryptionRequest> {
    wish_of(&caller.headers, caller.is_secure)
}

/// The customer's key that came with a request for an existing object. A read does not say how it is to be encrypted.
pub(crate) fn key(caller: &Caller) -> S3Result<Option<CustomerKey>> {
    if !has_prefix(&caller.headers, CLUSTER) {
        return Ok(None);
    }
    if [CLUSTER, BUCKET_KEY].iter().any(|name| caller.headers.contains_key(*name)) || names_key(&caller.headers) {
        let message = "x-amz-server-side-encryption header is not supported for this operation";
        return Err(error(S3ErrorCode::InvalidArgument, message));
    }
    customer(&caller.headers, CUSTOMER, caller.is_secure)
}

/// The customer's key of the object that a copy is made of.
pub(crate) fn source_key(caller: &Caller) -> S3Result<Option<CustomerKey>> {
    customer(&caller.headers, SOURCE, caller.is_secure)
}

/// The same, of headers that came over TLS or not.
pub(crate) fn wish_of(headers: &HeaderMap, secure: bool) -> S3Result<EncryptionRequest> {
    if has_prefix(headers, SOURCE) && !headers.contains_key("x-amz-copy-source") {
        let message = "A key of the source of a copy came with a request that copies nothing";
        return Err(error(S3ErrorCode::InvalidArgument, message));
    }
    if !has_prefix(headers, CLUSTER) {
        return Ok(EncryptionRequest::BucketDefault);
    }
    let customer = customer(headers, CUSTOMER, secure)?;
    let algorithm = headers.get(CLUSTER).map(|value| value.to_str().unwrap_or_default());
    if names_key(headers) && !algorithm.is_some_and(|algorithm| algorithm.starts_with(KMS)) {
        return Err(invalid("A key of a key management service needs x-amz-server-side-encryption: aws:kms"));
    }
    match (algorithm, customer) {
        (Some(_), Some(_)) => Err(invalid(
            "Server Side Encryption with Customer provided key is incompatible with the encryption method specified",
        )),
        (None, Some(customer)) => Ok(EncryptionRequest::Customer(customer)),
        (Some(algorithm), None) => {
            let name = headers.get(KEY_NAME).map(|value| value.to_str().unwrap_or_default());
            if headers.contains_key(CONTEXT) {
                return Err(unsupported("An encryption context"));
            }
            gateway_key(algorithm, name).map(EncryptionRequest::Gateways)
        }
        (None, None) => Ok(EncryptionRequest::BucketDefault),
    }
}

/// The key that is meant by a method and a name, in headers or in the default of a bucket. A bucket key changes nothing: it saves
/// calls to a key service, and gateways make none.
fn gateway_key(algorithm: &str, name: Option<&str>) -> S3Result<GatewayKey> {
    match (algorithm, name) {
        (AES256, None) => Ok(GatewayKey::Cluster),
        (AES256, Some(_)) => {
            Err(invalid("A key of a key management service is not applicable if the method is not aws:kms"))
        }
        (KMS, Some(name)) => KeyName::new(name).map(GatewayKey::Named).map_err(|problem| invalid(problem.to_string())),
        // In AWS an account has a key for this. Cairn has no such default key.
        (KMS, None) => {
            Err(unsupported("A key management service with a key of its own (aws:kms without the id of a key)"))
        }
        (KMS_TWICE, _) => Err(unsupported("Encryption in two layers (aws:kms:dsse)")),
        _ => Err(invalid("The encryption method specified is not supported")),
    }
}

fn names_key(headers: &HeaderMap) -> bool {
    [KEY_NAME, CONTEXT].iter().any(|name| headers.contains_key(*name))
}

fn invalid(message: impl Into<Cow<'static, str>>) -> S3Error {
    error(S3ErrorCode::InvalidArgument, message)
}

/// What is encrypted under a named key is never served to an unsigned request.
pub(crate) fn check_signed(caller: &Caller, info: &FileInfo) -> S3Result<()> {
    let holder = info.attributes.encryption.as_ref().map(|encryption| &encryption.holder);
    if caller.is_nobody() && matches!(holder, Some(KeyHolder::Gateways(GatewayKey::Named(_)))) {
        let message =
            "Requests specifying Server Side Encryption with AWS KMS managed keys require AWS Signature Version 4";
        return Err(invalid(message));
    }
    Ok(())
}

/// The key in the three headers that begin with `start`.
fn customer(headers: &HeaderMap, start: &str, secure: bool) -> S3Result<Option<CustomerKey>> {
    let text = |end: &str| {
        let mut values = headers.get_all(format!("{start}-{end}")).iter();
        let Some(value) = values.next() else { return Ok(None) };
        let value = value.to_str().ok().filter(|_| values.next().is_none());
        value.map(Some).ok_or_else(|| invalid("A header of Server Side Encryption must come once, in ASCII"))
    };
    let (algorithm, key, md5) = match (text("algorithm")?, text("key")?, text("key-md5")?) {
        (None, None, None) => return Ok(None),
        (Some(algorithm), Some(key), Some(md5)) => (algorithm, key, md5),
        (None, ..) => return Err(invalid("Requests with a customer's key must name a valid encryption algorithm")),
        (_, None, _) => return Err(invalid("Requests with a customer's key must provide an appropriate secret key")),
        (.., None) => {
            return Err(invalid(
                "Requests with a customer's key must provide the client calculated MD5 of the secret key",
            ));
        }
    };
    if !secure {
        let message = "Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection";
        return Err(error(S3ErrorCode::InvalidRequest, message));
    }
    if algorithm != AES256 {
        let message = "The encryption request you specified is not valid; the algorithm must be AES256";
        return Err(custom("InvalidEncryptionAlgorithmError", StatusCode::BAD_REQUEST, message));
    }
    let key = STANDARD.decode(key).ok().and_then(|key| <[u8; 32]>::try_from(key).ok());
    let key = key.ok_or_else(|| invalid("The secret key was invalid for the specified algorithm"))?;
    let wanted = STANDARD.encode(Md5::checksum(&key));
    if md5 != wanted {
        return Err(invalid("The calculated MD5 hash of the key did not match the hash that was provided"));
    }
    Ok(Some(CustomerKey::new(key, wanted)))
}

/// Headers that say how an object is encrypted. `customer`: the key that it was opened with.
pub(crate) fn shown(encryption: Option<&Encryption>, customer: Option<&CustomerKey>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    let name = HeaderName::from_static;
    match (encryption.map(|encryption| &encryption.holder), customer) {
        (Some(KeyHolder::Gateways(GatewayKey::Cluster)), _) => {
            headers.insert(name(CLUSTER), HeaderValue::from_static(AES256));
        }
        (Some(KeyHolder::Gateways(GatewayKey::Named(key))), _) => {
            headers.insert(name(CLUSTER), HeaderValue::from_static(KMS));
            headers.extend(HeaderValue::from_str(key.as_str()).map(|value| (name(KEY_NAME), value)));
        }
        (Some(KeyHolder::Customer), Some(customer)) => {
            let algorithm = name("x-amz-server-side-encryption-customer-algorithm");
            headers.insert(algorithm, HeaderValue::from_static(AES256));
            let md5 = name("x-amz-server-side-encryption-customer-key-md5");
            headers.extend(HeaderValue::from_str(&customer.md5).map(|value| (md5, value)));
        }
        (Some(KeyHolder::Customer), None) | (None, _) => {}
    }
    headers
}

/// Headers that say how an object that was made is encrypted.
pub(crate) fn shown_of(encryption: Option<&Encryption>, wish: &EncryptionRequest) -> HeaderMap {
    match wish {
        EncryptionRequest::Customer(customer) => shown(encryption, Some(customer)),
        EncryptionRequest::Gateways(_) | EncryptionRequest::BucketDefault => shown(encryption, None),
    }
}

/// How objects of a bucket are encrypted of which nothing else is said.
pub(crate) async fn get_bucket(caller: &Caller, input: GetBucketEncryptionInput) -> Answer<GetBucketEncryptionOutput> {
    let info = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
    let (kms_master_key_id, algorithm) = match info.settings.encrypts {
        Some(GatewayKey::Cluster) => (None, AES256),
        Some(GatewayKey::Named(name)) => (Some(name.into()), KMS),
        None => {
            let message = "The server side encryption configuration was not found";
            return Err(error(S3ErrorCode::ServerSideEncryptionConfigurationNotFoundError, message));
        }
    };
    let sse_algorithm = ServerSideEncryption::from_static(algorithm);
    let by_default = ServerSideEncryptionByDefault { kms_master_key_id, sse_algorithm };
    let rule = ServerSideEncryptionRule {
        apply_server_side_encryption_by_default: Some(by_default),
        blocked_encryption_types: None,
        bucket_key_enabled: Some(false),
    };
    let configuration = ServerSideEncryptionConfiguration { rules: vec![rule] };
    let server_side_encryption_configuration = Some(configuration);
    Ok(S3Response::new(GetBucketEncryptionOutput { server_side_encryption_configuration }))
}

/// Encrypts whatever is stored in a bucket from now on.
pub(crate) async fn put_bucket(caller: &Caller, input: PutBucketEncryptionInput) -> Answer<PutBucketEncryptionOutput> {
    let malformed = || error(S3ErrorCode::MalformedXML, "The configuration must have one rule that names an algorithm");
    let [rule] = input.server_side_encryption_configuration.rules.as_slice() else { return Err(malformed()) };
    let by_default = rule.apply_server_side_encryption_by_default.as_ref().ok_or_else(malformed)?;
    let algorithm = by_default.sse_algorithm.as_str();
    if ![AES256, KMS, KMS_TWICE].contains(&algorithm) {
        return Err(malformed());
    }
    let key = gateway_key(algorithm, by_default.kms_master_key_id.as_deref())?;
    // With a key that is not here, every write would fail.
    caller.features.keyring.gateway_key(&key).await.map_err(error::key)?;
    set(caller, &input.bucket, BucketChange { encrypts: Some(Some(key)), ..BucketChange::default() }).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::headers;

    fn with_key(change: impl Fn(&mut HeaderMap)) -> S3Result<EncryptionRequest> {
        let key = [7; 32];
        let (text, md5) = (STANDARD.encode(key), STANDARD.encode(Md5::checksum(&key)));
        let mut headers = headers(&[
            ("x-amz-server-side-encryption-customer-algorithm", AES256),
            ("x-amz-server-side-encryption-customer-key", &text),
            ("x-amz-server-side-encryption-customer-key-md5", &md5),
        ]);
        change(&mut headers);
        wish_of(&headers, true)
    }

    fn code(outcome: S3Result<EncryptionRequest>) -> String {
        outcome.unwrap_err().code().as_str().to_owned()
    }

    #[test]
    fn a_customers_key_is_taken_whole_and_right_and_over_tls() {
        assert!(matches!(with_key(|_| ()), Ok(EncryptionRequest::Customer(_))));
        for missing in ["algorithm", "key", "key-md5"] {
            let name = format!("x-amz-server-side-encryption-customer-{missing}");
            assert_eq!(code(with_key(|headers| drop(headers.remove(&name)))), "InvalidArgument", "{missing}");
        }
        let set = |name: &'static str, value: &'static str| {
            move |headers: &mut HeaderMap| {
                headers.insert(name, HeaderValue::from_static(value));
            }
        };
        let name = "x-amz-server-side-encryption-customer-algorithm";
        assert_eq!(code(with_key(set(name, "AES128"))), "InvalidEncryptionAlgorithmError");
        assert_eq!(code(with_key(set("x-amz-server-side-encryption-customer-key", "c2hvcnQ="))), "InvalidArgument");
        let other = set("x-amz-server-side-encryption-customer-key-md5", "AAAAAAAAAAAAAAAAAAAAAA==");
        assert_eq!(code(with_key(other)), "InvalidArgument");
        assert_eq!(code(with_key(set(CLUSTER, AES256))), "InvalidArgument");
        let some = headers(&[
            ("x-amz-server-side-encryption-customer-algorithm", AES256),
            ("x-amz-server-side-encryption-customer-key", "x"),
            ("x-amz-server-side-encryption-customer-key-md5", "x"),
        ]);
        assert_eq!(code(wish_of(&some, false)), "InvalidRequest");
    }

    #[test]
    fn a_bucket_key_changes_no_wish() {
        for flag in ["true", "false"] {
            let wish = |pairs: &[(&str, &str)]| wish_of(&headers(&[&[(BUCKET_KEY, flag)], pairs].concat()), true);
            assert!(matches!(wish(&[]), Ok(EncryptionRequest::BucketDefault)), "{flag}");
            assert!(
                matches!(wish(&[(CLUSTER, AES256)]), Ok(EncryptionRequest::Gateways(GatewayKey::Cluster))),
                "{flag}"
            );
        }
    }

    #[test]
    fn a_key_of_the_gateways_is_named_by_method_and_id() {
        let wish = |value: &str| wish_of(&headers(&[(CLUSTER, value)]), false);
        assert!(matches!(wish("AES256"), Ok(EncryptionRequest::Gateways(GatewayKey::Cluster))));
        assert_eq!(
            (code(wish("aws:kms")), code(wish("aws:kms:dsse"))),
            ("NotImplemented".into(), "NotImplemented".into())
        );
        assert_eq!((code(wish("aes256")), code(wish(""))), ("InvalidArgument".into(), "InvalidArgument".into()));
        let named = |pairs: &[(&str, &str)]| wish_of(&headers(&[&[(KEY_NAME, "k")], pairs].concat()), true);
        let Ok(EncryptionRequest::Gateways(GatewayKey::Named(key))) = named(&[(CLUSTER, KMS), (BUCKET_KEY, "False")])
        else {
            panic!("a key with a name")
        };
        assert_eq!(key.as_str(), "k");
        assert!(matches!(named(&[(CLUSTER, KMS), (BUCKET_KEY, "true")]), Ok(EncryptionRequest::Gateways(_))));
        for (pairs, problem) in [
            (&[][..], "InvalidArgument"),
            (&[(CLUSTER, AES256)], "InvalidArgument"),
            (&[(CLUSTER, KMS_TWICE)], "NotImplemented"),
            (&[(CLUSTER, KMS), (CONTEXT, "e30=")], "NotImplemented"),
        ] {
            assert_eq!(code(named(pairs)), problem, "{pairs:?}");
        }
        assert_eq!(code(wish_of(&headers(&[(CLUSTER, KMS), (KEY_NAME, "a b")]), true)), "InvalidArgument");
        assert_eq!(
            code(with_key(|headers| drop(headers.insert(CLUSTER, HeaderValue::from_static(KMS))))),
            "InvalidArgument"
        );
        assert!(matches!(wish_of(&HeaderMap::new(), false), Ok(EncryptionRequest::BucketDefault)));
        let of_source = ("x-amz-copy-source-server-side-encryption-customer-key", "k");
        assert_eq!(code(wish_of(&headers(&[of_source]), true)), "InvalidArgument");
        assert!(wish_of(&headers(&[of_source, ("x-amz-copy-source", "b/k")]), true).is_ok());
    }
}
