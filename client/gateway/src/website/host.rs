//! Which bucket a host stands for.

use cairn_common::name::BucketName;
use cairn_common::website::is_below;
use http::header;
use http::request::Parts;
use http::uri::Authority;
use std::net::IpAddr;

/// The host that a request is for, without its port.
pub(crate) fn of(parts: &Parts) -> Option<String> {
    let stated = || parts.headers.get(header::HOST)?.to_str().ok()?.parse::<Authority>().ok();
    let authority = parts.uri.authority().cloned().or_else(stated)?;
    let host = authority.host().trim_end_matches('.').to_ascii_lowercase();
    (!host.is_empty()).then_some(host)
}

/// The port that a request says it is for.
pub(crate) fn port(parts: &Parts) -> Option<u16> {
    let stated = || parts.headers.get(header::HOST)?.to_str().ok()?.parse::<Authority>().ok();
    parts.uri.authority().cloned().or_else(stated)?.port_u16()
}

/// The names that its bucket may have: below the domain of websites what stands before its first dot, and elsewhere the whole host.
/// Without such a domain it is one or the other. An address stands for none.
pub(super) fn buckets(host: &str, domain: Option<&str>) -> impl Iterator<Item = BucketName> {
    let is_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let below = domain.map(|domain| is_below(host, domain));
    let first = host.split_once('.').map(|(first, _)| first);
    let names = [(below != Some(true)).then_some(host), first.filter(|_| below != Some(false))];
    names.into_iter().flatten().filter(move |_| !is_address).filter_map(|name| BucketName::new(name).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(uri: &str, host: &str) -> Vec<String> {
        found_with(None, uri, host)
    }

    fn found_with(domain: Option<&str>, uri: &str, host: &str) -> Vec<String> {
        let (parts, ()) = http::Request::builder().uri(uri).header("host", host).body(()).unwrap().into_parts();
        of(&parts).map(|host| buckets(&host, domain).map(String::from).collect()).unwrap_or_default()
    }

    #[test]
    fn a_bucket_is_named_by_its_whole_host_or_the_first_part_of_it() {
        assert_eq!(found("/", "www.example.com"), ["www.example.com", "www"]);
        assert_eq!(found("/", "Photos.web.example.com.:8080"), ["photos.web.example.com", "photos"]);
        assert_eq!(found("/", "localhost:80"), ["localhost"]);
        assert_eq!(found("http://one.example.com/x", "two.example.com"), ["one.example.com", "one"]);
        for none in ["127.0.0.1", "127.0.0.1:8080", "[::1]:80", "", "a b", "x", "user@"] {
            assert_eq!(found("/", none), [""; 0], "{none}");
        }
    }

    #[test]
    fn with_a_domain_of_websites_a_host_names_one_bucket() {
        let found = |host| found_with(Some("web.example.com"), "/", host);
        assert_eq!(found("photos.web.example.com"), ["photos"]);
        for whole in ["www.example.com", "photos.other-web.example.com", "web.example.com"] {
            assert_eq!(found(whole), [whole]);
        }
    }
}
