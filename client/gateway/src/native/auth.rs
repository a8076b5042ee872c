//! Authentication: HTTP Basic with an access key and its secret, or the same two as one Bearer token. Browsers [sign in](super::sign_in).
//!
//! A Bearer token is `ACCESS.SECRET`, so it can be put together in a shell without encoding anything. The secret may have dots; a key whose id
//! has one needs Basic.

use super::link::Link;
use super::problem::{Outcome, Problem, forbidden, not_an_administrator, unauthorized};
use super::resource::{self, Query, Resource, SignInPath};
use super::routes::{Needs, Operation};
use super::sign_in;
use crate::access_log::RequestLog;
use crate::context::{GatewayContext, RequestIdentity};
use crate::credentials::AccessKey;
use crate::request_facts::of_request;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_admin::shares::SHARED_PATH;
use cairn_common::name::FilePath;
use cairn_common::policy::Action;
use cairn_common::wire::master::{RequestContext, Right};
use http::request::Parts;
use http::{HeaderMap, Method, StatusCode, header};
use std::sync::Arc;

/// Identifies the caller, and the link if it uses one. An anonymous caller may only read files that their bucket makes
/// public: everything else is refused here, before anything else of the request is looked at.
pub(crate) async fn authenticate(
    context: &GatewayContext,
    parts: &Parts,
    log: &RequestLog,
) -> Outcome<(RequestIdentity, Option<Link>)> {
    let mut values = parts.headers.get_all(header::AUTHORIZATION).iter();
    let first = values.next();
    if let Some(link) = Link::of(parts)? {
        if first.is_some() {
            return Err(unauthorized("A link needs no Authorization header; leave one of the two away."));
        }
        log.set_access(&link.access, "link");
        let credential = link.check(context).await?;
        return Ok((identity(Some(credential), parts), Some(link)));
    }
    if parts.uri.path() == SHARED_PATH || SignInPath::read(parts.uri.path()).is_some() {
        return Ok((identity(None, parts), None));
    }
    let Some(value) = first else {
        if sign_in::is_asked(parts) {
            let key = Box::pin(sign_in::key_of(context, parts)).await?;
            log.set_access(key.principal.access().unwrap_or_default(), "sign-in");
            return Ok((identity(Some(key), parts), None));
        }
        let reads = matches!(parts.method, Method::GET | Method::HEAD);
        return if reads && resource::is_file(&parts.uri) { Ok((identity(None, parts), None)) } else { Err(nobody()) };
    };
    let text = value.to_str().ok().filter(|_| values.next().is_none());
    let (access, secret, scheme) = text.and_then(parse).ok_or_else(malformed)?;
    log.set_access(&access, scheme);
    if scheme == "basic" && !parts.method.is_safe() && is_from_other_site(&parts.headers) {
        return Err(from_other_site());
    }
    Ok((identity(Some(context.credentials.check(&access, &secret).await?), parts), None))
}

/// The caller, with the condition keys of the request. The action follows from the call to the masters.
fn identity(credential: Option<Arc<AccessKey>>, parts: &Parts) -> RequestIdentity {
    RequestIdentity::new(
        credential,
        RequestContext { access: None, action: None, owner: None, facts: of_request(parts) },
    )
}

/// The answer to who must say who they are.
pub(crate) fn nobody() -> Problem {
    unauthorized("Send your access key and its secret: curl -u ACCESS:SECRET …")
}

/// Whether a browser says that a page of another site has it send the request. Browsers add a name and a secret that were typed once,
/// whichever page triggers the request; they say so since 2023 in one header, before that and without TLS in another.
fn is_from_other_site(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    match (text("sec-fetch-site"), text("origin")) {
        (Some(site), _) => !matches!(site, "same-origin" | "none"),
        (None, Some(origin)) => origin.split_once("://").map(|(_, host)| host) != text("host"),
        (None, None) => false,
    }
}

pub(super) fn from_other_site() -> Problem {
    let detail = "A page of another site had your browser send this, with the access key that you signed in with. Scripts send an access key \
                  and its secret as a Bearer token.";
    Problem::new(StatusCode::FORBIDDEN, "other-site", "The request comes from another site", detail)
}

fn malformed() -> Problem {
    unauthorized("The Authorization header is neither Basic with ACCESS:SECRET nor Bearer ACCESS.SECRET.")
}

/// Access key, secret and scheme in an `Authorization` header.
pub fn parse(text: &str) -> Option<(String, String, &'static str)> {
    let (scheme, rest) = text.split_once(' ')?;
    let rest = rest.trim();
    let (access, secret, scheme) = if scheme.eq_ignore_ascii_case("basic") {
        let pair = String::from_utf8(STANDARD.decode(rest).ok()?).ok()?;
        let (name, secret) = pair.split_once(':')?;
        // Programs that read a password from a file may be given the file of a key, which has both in a line each.
        let (access, secret) = secret.trim_end().split_once('\n').unwrap_or((name, secret));
        let (access, secret) = (access.trim_end(), secret.trim_start());
        (access.to_owned(), secret.to_owned(), "basic")
    } else if scheme.eq_ignore_ascii_case("bearer") {
        let (access, secret) = rest.split_once('.')?;
        (access.to_owned(), secret.to_owned(), "bearer")
    } else {
        return None;
    };
    (!access.is_empty() && !secret.is_empty()).then_some((access, secret, scheme))
}

/// Whether the caller may request this. The masters authorize it again.
pub(crate) async fn authorize(
    context: &GatewayContext,
    identity: &RequestIdentity,
    operation: Operation,
    (target, query): (&Resource, &Query),
) -> Outcome<()> {
    if matches!(operation, Operation::GetFile | Operation::HeadFile) {
        // The masters know what a bucket makes public.
        return Ok(());
    }
    if identity.is_nobody() && operation.needs() != Needs::Nothing {
        return Err(nobody());
    }
    let action = match operation.needs() {
        Needs::Nothing | Needs::AnyKey => return Ok(()),
        Needs::Monitor if identity.key.principal.monitors => return Ok(()),
        Needs::ClusterAdmin if identity.key.principal.cluster_admin => return Ok(()),
        Needs::Monitor | Needs::ClusterAdmin => return Err(not_an_administrator()),
        // Its file may be named in the form, and is asked about then.
        Needs::Write if operation == Operation::PostFile => return Ok(()),
        Needs::Read => Action::GetObject,
        Needs::Write => Action::PutObject,
        Needs::Delete => Action::DeleteObject,
        Needs::List => Action::ListBucket,
        Needs::BucketAdmin => Action::Own(Right::Admin),
    };
    let resource = match target {
        Resource::File(path) | Resource::Upload(path, _) | Resource::NewUpload(path) => {
            (&path.bucket, Some(path.key.as_str()))
        }
        Resource::Files(bucket) | Resource::Events(bucket) | Resource::Archive(bucket) => {
            (bucket, Some(query.get("prefix").unwrap_or_default()))
        }
        Resource::Bucket(bucket) | Resource::Snapshots(bucket) | Resource::Snapshot(bucket, _) => (bucket, None),
        // Its file is named in its metadata, and asked about then.
        Resource::Uploads(_) | Resource::Commit(_) => return Ok(()),
        Resource::Buckets
        | Resource::Status
        | Resource::Presign
        | Resource::OpenApi
        | Resource::SignIn(_)
        | Resource::Shared
        | Resource::Admin(_) => {
            return Err(forbidden());
        }
    };
    context.authorize(identity, action, resource).await?;
    Ok(())
}

/// Whether the caller may do something with a file that its request names in a document.
pub(crate) async fn may(
    context: &GatewayContext,
    identity: &RequestIdentity,
    path: &FilePath,
    action: Action,
) -> Outcome<()> {
    context.authorize(identity, action, (&path.bucket, Some(path.key.as_str()))).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderName;

    #[test]
    fn browsers_say_when_another_site_has_them_send_something() {
        let from_other_site = |headers: &[(&'static str, &str)]| {
            let headers = headers.iter().map(|(name, value)| (HeaderName::from_static(name), value.parse().unwrap()));
            is_from_other_site(&headers.collect())
        };
        let host = ("host", "cairn.example:7080");
        for other in [
            &[host, ("sec-fetch-site", "cross-site")][..],
            &[host, ("sec-fetch-site", "same-site"), ("origin", "http://cairn.example:7080")],
            &[host, ("origin", "http://else.example")],
            &[host, ("origin", "http://cairn.example:9000")],
            &[host, ("origin", "null")],
        ] {
            assert!(from_other_site(other), "{other:?}");
        }
        for own in [
            &[host][..],
            &[host, ("sec-fetch-site", "none")],
            &[host, ("sec-fetch-site", "same-origin"), ("origin", "https://behind-a-proxy.example")],
            &[host, ("origin", "http://cairn.example:7080")],
        ] {
            assert!(!from_other_site(own), "{own:?}");
        }
    }

    #[test]
    fn both_schemes_carry_key_and_secret() {
        let wanted = |scheme| Some(("AK".to_owned(), "s:e.c/r+t=".to_owned(), scheme));
        assert_eq!(parse(&format!("Basic {}", STANDARD.encode("AK:s:e.c/r+t="))), wanted("basic"));
        assert_eq!(parse("bearer  AK.s:e.c/r+t= "), wanted("bearer"));
        for password_file in ["prometheus:AK\ns:e.c/r+t=", ":AK\r\ns:e.c/r+t=\r\n"] {
            assert_eq!(parse(&format!("Basic {}", STANDARD.encode(password_file))), wanted("basic"));
        }
        for bad in
            ["", "Basic", "Basic !", "Basic QUs=", "Bearer AK", "Bearer .s", "Bearer AK.", "Digest x", "Basic Og=="]
        {
            assert_eq!(parse(bad), None, "{bad}");
        }
    }
}
