//! The keys of AWS Signature Version 4, for those who sign and those who verify.

use ring::hmac;

/// The signature of a text with the key of a day and a region: 64 hex digits.
pub fn signature_of(text: &[u8], secret: &str, date: &str, region: &str) -> String {
    hex::encode(hmac::sign(&signing_key(secret, date, region), text))
}

/// The key that signs for S3 on a day, `YYYYMMDD`, in a region.
pub fn signing_key(secret: &str, date: &str, region: &str) -> hmac::Key {
    service_key(secret, date, region, "s3")
}

/// The same for any service.
pub fn service_key(secret: &str, date: &str, region: &str, service: &str) -> hmac::Key {
    let key = |bytes: &[u8]| hmac::Key::new(hmac::HMAC_SHA256, bytes);
    let first = key(format!("AWS4{secret}").as_bytes());
    [date, region, service, "aws4_request"]
        .into_iter()
        .fold(first, |last, part| key(hmac::sign(&last, part.as_bytes()).as_ref()))
}
