//! Links: a URL that lets its holder read or store one file, until it expires.
//!
//! A link carries the access key, its end, for storing the largest length, and a MAC under a key that is derived from the secret.
//! It allows one method on one file and nothing else: no other parameter, no `X-Meta-` header, no other operation. It allows no
//! more than its access key does when it is used, so removing the key or its grant ends all of its links. Unlike S3's presigned
//! URLs it covers no headers: type, encoding and caching of what is stored are as its sender says.

use super::Call;
use super::forms::form_type;
use super::json;
use super::problem::{Outcome, bad_link, bad_request};
use super::representation::{REDIRECT, STORAGE_CLASS, metadata_name};
use super::resource::{self, Query, Resource, location};
use crate::context::GatewayContext;
use crate::credentials::{AccessKey, CredentialError};
use crate::limits::PRESIGN_MAX_S;
use crate::upload::IncomingBody;
use axum::response::Response;
use cairn_common::ids::Stamp;
use cairn_common::name::FilePath;
use http::request::Parts;
use http::{HeaderMap, Method, StatusCode};
use ring::hmac;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const KEY: &str = "x-key";
const EXPIRES: &str = "x-expires";
const MOST: &str = "x-max-bytes";
const FILENAME: &str = "x-filename";
const SIGNATURE: &str = "x-signature";
/// The parameters that a link adds to the address of its file.
pub(super) const PARAMETERS: [&str; 5] = [KEY, EXPIRES, MOST, FILENAME, SIGNATURE];
/// Longest name of a download, in bytes, as file systems have it.
const FILENAME_MAX_BYTES: usize = 255;

/// What a link allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum LinkMethod {
    /// To read the file.
    Get,
    /// To store it.
    Put,
}

/// A link, as a request has it; whether it is good is found out by [`Link::check`].
#[derive(Clone, Debug)]
pub(crate) struct Link {
    pub(crate) access: String,
    allows: LinkMethod,
    file: FilePath,
    /// Seconds since 1970.
    expires: u64,
    /// Of what may be stored, in bytes.
    pub(super) most: Option<u64>,
    /// What browsers save the file as.
    pub(super) filename: Option<String>,
    mac: Vec<u8>,
}

impl Link {
    /// The link of a request, if its address is one.
    pub(crate) fn of(parts: &Parts) -> Outcome<Option<Link>> {
        // Checked first: a caller without a link learns nothing about what a URL may look like.
        let mut names = parts.uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split('=').next());
        if !names.any(|name| name == SIGNATURE) {
            return Ok(None);
        }
        let malformed = || bad_link("The link was altered.");
        let (target, mut query) = resource::read(&parts.uri).map_err(|_| malformed())?;
        let (Resource::File(file), Some(mac)) = (target, query.take(SIGNATURE)) else { return Err(malformed()) };
        let allows = match parts.method {
            Method::GET | Method::HEAD => LinkMethod::Get,
            Method::PUT => LinkMethod::Put,
            Method::POST if form_type(&parts.headers).is_some() => LinkMethod::Put,
            _ => return Err(malformed()),
        };
        let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse().ok()).flatten();
        let most = query.take(MOST).map(|text| digits(&text).ok_or_else(malformed)).transpose()?;
        let expires = query.take(EXPIRES).and_then(|text| digits(&text)).ok_or_else(malformed)?;
        let access = query.take(KEY).ok_or_else(malformed)?;
        let filename = query.take(FILENAME);
        query.only(&[]).map_err(|_| malformed())?;
        let mac = hex::decode(mac).map_err(|_| malformed())?;
        Ok(Some(Link { access, allows, file, expires, most, filename, mac }))
    }

    /// The credential of the link, if it made the link and that has not expired. The MAC is compared in constant time.
    pub(crate) async fn check(&self, context: &GatewayContext) -> Outcome<Arc<AccessKey>> {
        let wrong = || bad_link("The link was altered, its key no longer exists, or it has expired.");
        let credential = match context.credentials.find(&self.access).await {
            Ok(credential) => credential,
            Err(CredentialError::Unknown | CredentialError::WrongSecret | CredentialError::WrongToken) => {
                return Err(wrong());
            }
            Err(problem) => return Err(problem.into()),
        };
        let right = hmac::verify(&key_of(&credential.secret), &self.text(), &self.mac).is_ok();
        if right && self.expires > context.clock.wall_ms() / 1000 { Ok(credential) } else { Err(wrong()) }
    }

    /// Takes what belongs to the link out of the query. A link cannot store
    /// `X-Meta-` headers.
    pub(crate) fn apply(&self, query: &mut Query, headers: &HeaderMap) -> Outcome<()> {
        for name in PARAMETERS {
            query.take(name);
        }
        if headers.keys().any(|name| metadata_name(name).is_some()) {
            return Err(bad_request("By a link no metadata is stored: leave the X-Meta- headers away."));
        }
        if headers.contains_key(STORAGE_CLASS) || headers.contains_key(REDIRECT) {
            return Err(bad_request("By a link no storage class and no redirect is stored: leave their headers away."));
        }
        Ok(())
    }

    /// What the MAC covers: every field, so that no two links have the same text.
    fn text(&self) -> Vec<u8> {
        let allows = match self.allows {
            LinkMethod::Get => "GET",
            LinkMethod::Put => "PUT",
        };
        let most = self.most.map_or_else(|| "-".to_owned(), |most| most.to_string());
        let Link { access, file, expires, .. } = self;
        let named = self.filename.as_ref().map_or_else(String::new, |name| format!(" as {}", resource::encode(name)));
        // Only the key may have line ends in it, and it comes last.
        format!("cairn link 1{named}\n{allows}\n{access}\n{expires}\n{most}\n{}\n{}", file.bucket, file.key.as_str())
            .into_bytes()
    }

    fn address(&self) -> String {
        let file = location(&self.file);
        let mark = if file.contains('?') { '&' } else { '?' };
        let most = self.most.map_or_else(String::new, |most| format!("&{MOST}={most}"));
        let (access, mac) = (resource::encode(&self.access), hex::encode(&self.mac));
        let named =
            self.filename.as_ref().map_or_else(String::new, |name| format!("&{FILENAME}={}", resource::encode(name)));
        format!("{file}{mark}{KEY}={access}&{EXPIRES}={}{most}{named}&{SIGNATURE}={mac}", self.expires)
    }
}

/// The key of links, which is good for nothing else.
fn key_of(secret: &str) -> hmac::Key {
    let secret = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&secret, b"cairn link 1").as_ref())
}

/// A link that is asked for.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LinkDocument {
    method: LinkMethod,
    /// `BUCKET/KEY`, literally.
    file: String,
    /// How long it is good, in seconds.
    #[serde(default = "an_hour")]
    expires_s: u64,
    /// Of what may be stored.
    max_bytes: Option<u64>,
    /// What browsers save the file as.
    filename: Option<String>,
}

fn an_hour() -> u64 {
    3600
}

#[derive(Debug, Serialize)]
struct Made {
    method: LinkMethod,
    /// To be appended to the address of any gateway.
    path: String,
    expires: String,
}

/// Makes a link. It is not asked whether the key may do what it is to be for: that is asked whenever it is used.
pub(crate) async fn presign(call: Call, body: IncomingBody) -> Outcome<Response> {
    let missing = || bad_request("The body must be JSON: {\"method\": \"GET\", \"file\": \"BUCKET/KEY\"}.");
    let order: LinkDocument = json::read(body).await?.ok_or_else(missing)?;
    let (bucket, key) = order.file.split_once('/').ok_or_else(|| bad_request("file is not BUCKET/KEY."))?;
    let file = FilePath::new(bucket, key)?;
    if !(1..=u64::from(PRESIGN_MAX_S)).contains(&order.expires_s) {
        return Err(bad_request(format!("A link is good for 1 to {PRESIGN_MAX_S} seconds (a week).")));
    }
    if order.max_bytes.is_some() && order.method == LinkMethod::Get {
        return Err(bad_request("max_bytes is for what is stored; leave it away with GET."));
    }
    if order
        .filename
        .as_ref()
        .is_some_and(|name| order.method != LinkMethod::Get || !(1..=FILENAME_MAX_BYTES).contains(&name.len()))
    {
        return Err(bad_request(format!("filename is for GET, and has 1 to {FILENAME_MAX_BYTES} bytes.")));
    }
    let expires = call.features.context.clock.wall_ms() / 1000 + order.expires_s;
    let AccessKey { principal, secret, .. } = &*call.identity.key;
    let access = principal.access().unwrap_or_default().to_owned();
    let (allows, most) = (order.method, order.max_bytes);
    let link = Link { access, allows, file, expires, most, filename: order.filename, mac: Vec::new() };
    let mac = hmac::sign(&key_of(secret), &link.text()).as_ref().to_vec();
    let path = Link { mac, ..link }.address();
    let made = Made { method: order.method, path, expires: json::time(Stamp::from_ms(expires * 1000)) };
    Ok(json::answer(StatusCode::CREATED, &made))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn link(key: &str) -> Link {
        Link {
            access: "AK".to_owned(),
            allows: LinkMethod::Get,
            file: FilePath::new("one", key).unwrap(),
            expires: 1_795_000_000,
            most: Some(7),
            filename: None,
            mac: vec![1; 32],
        }
    }

    fn read(method: &str, address: &str) -> Outcome<Option<Link>> {
        let request = http::Request::builder().method(method).uri(address).body(()).unwrap();
        Link::of(&request.into_parts().0)
    }

    #[test]
    fn every_field_is_under_the_mac() {
        let text = link("a").text();
        for other in [
            Link { access: "AL".to_owned(), ..link("a") },
            Link { allows: LinkMethod::Put, ..link("a") },
            Link { expires: 1_795_000_001, ..link("a") },
            Link { most: Some(8), ..link("a") },
            Link { most: None, ..link("a") },
            Link { filename: Some("a".to_owned()), ..link("a") },
            link("b"),
        ] {
            assert_ne!(other.text(), text, "{other:?}");
        }
    }

    #[test]
    fn an_address_that_says_more_or_less_is_no_link() {
        let address = link("a").address();
        assert!(read("GET", &address).unwrap().is_some() && read("HEAD", &address).unwrap().is_some());
        assert!(read("GET", "/v1/objects/one/a").unwrap().is_none());
        assert!(read("GET", "/v1/objects/one?list&prefix=x-signature").unwrap().is_none());
        for bad in [
            format!("{address}&where"),
            format!("{address}&x-expires=9"),
            address.replace("x-key=AK&", ""),
            address.replace("x-expires=1795000000&", ""),
            address.replace("x-expires=1", "x-expires=%2B1"),
            address.replace("x-signature=01", "x-signature=zz"),
            address.replace("/v1/objects/", "/v1/uploads/"),
            address.replace("/a?", "?"),
        ] {
            assert!(read("GET", &bad).is_err(), "{bad}");
        }
        assert!(read("DELETE", &address).is_err() && read("POST", &address).is_err());
    }

    proptest! {
        #[test]
        fn what_was_made_is_read_again(key in "\\PC{1,30}|[./]{1,9}|[%+&=?#a]{1,9}") {
            let made = link(&key);
            let found = read("GET", &made.address()).unwrap().unwrap();
            prop_assert_eq!((found.text(), found.mac), (made.text(), made.mac));
        }
    }
}
