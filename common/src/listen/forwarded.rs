//! Whose request a proxy passes on, and whether it came over TLS.
//!
//! A proxy appends its caller's address to `X-Forwarded-For`. So the list is read from
//! its end: as long as an address is that of a trusted proxy, the one before it counts. Entries further to the front come from
//! an untrusted source.

use crate::policy::AddressBlock;
use http::HeaderMap;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

const FORWARDED_FOR: &str = "x-forwarded-for";
const FORWARDED_PROTO: &str = "x-forwarded-proto";

/// Addresses of proxies whose word on their clients counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrustedProxy(AddressBlock);

/// The text names no addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("an address such as 10.0.0.5, or a network such as 10.0.0.0/24")]
pub struct ParseTrustedProxyError;

impl FromStr for TrustedProxy {
    type Err = ParseTrustedProxyError;

    fn from_str(text: &str) -> Result<TrustedProxy, ParseTrustedProxyError> {
        AddressBlock::parse(text).map(TrustedProxy).ok_or(ParseTrustedProxyError)
    }
}

/// Whether an address is that of a trusted proxy.
pub(super) fn is_trusted(proxies: &[TrustedProxy], address: IpAddr) -> bool {
    proxies.iter().any(|proxy| proxy.0.contains(address))
}

/// The client of a request that came from `peer`. One without the header, or with one that cannot be read, is the proxy's own.
pub(super) fn client_of(proxies: &[TrustedProxy], peer: IpAddr, headers: &HeaderMap) -> IpAddr {
    let mut client = peer;
    let lists = headers.get_all(FORWARDED_FOR).iter().rev();
    let mut hops = lists.flat_map(|list| list.to_str().unwrap_or_default().rsplit(','));
    while is_trusted(proxies, client) {
        let Some(before) = hops.next().and_then(|hop| address_of(hop.trim())) else { break };
        client = before;
    }
    client
}

/// Whether the client of a request that came from `peer` uses TLS, by the word of a trusted proxy; of several, each must say so. `None`: none says it.
pub(super) fn tls_of(proxies: &[TrustedProxy], peer: IpAddr, headers: &HeaderMap) -> Option<bool> {
    if !is_trusted(proxies, peer) || !headers.contains_key(FORWARDED_PROTO) {
        return None;
    }
    let lists = headers.get_all(FORWARDED_PROTO).iter();
    let mut hops = lists.flat_map(|list| list.to_str().unwrap_or_default().split(','));
    Some(hops.all(|protocol| protocol.trim().eq_ignore_ascii_case("https")))
}

/// An address, which some proxies write with its port.
fn address_of(hop: &str) -> Option<IpAddr> {
    let bare = hop.trim_start_matches('[').trim_end_matches(']');
    bare.parse().ok().or_else(|| Some(hop.parse::<SocketAddr>().ok()?.ip()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(peer: &str, lists: &[&str]) -> String {
        let proxies = ["10.0.0.0/24", "::1"].map(|proxy| proxy.parse().unwrap());
        let mut headers = HeaderMap::new();
        for list in lists {
            headers.append(FORWARDED_FOR, list.as_bytes().try_into().unwrap());
        }
        client_of(&proxies, peer.parse().unwrap(), &headers).to_string()
    }

    #[test]
    fn the_last_address_that_is_no_trusted_proxy_is_the_client() {
        assert_eq!(client("10.0.0.1", &["9.9.9.9, 1.2.3.4"]), "1.2.3.4");
        assert_eq!(client("10.0.0.1", &["9.9.9.9", "1.2.3.4, 10.0.0.2"]), "1.2.3.4", "two proxies, two headers");
        assert_eq!(client("::1", &["1.2.3.4:5678"]), "1.2.3.4");
        assert_eq!(client("::1", &["[2001:db8::1]:80"]), "2001:db8::1");
        assert_eq!(client("::ffff:10.0.0.1", &["2001:db8::1"]), "2001:db8::1");
    }

    #[test]
    fn a_trusted_proxy_alone_says_whether_its_client_uses_tls() {
        let proxies: [TrustedProxy; 1] = ["10.0.0.1".parse().unwrap()];
        let tls = |peer: &str, protocol: &str| {
            let headers =
                HeaderMap::from_iter([(http::HeaderName::from_static(FORWARDED_PROTO), protocol.parse().unwrap())]);
            tls_of(&proxies, peer.parse().unwrap(), &headers)
        };
        assert_eq!((tls("10.0.0.1", "https"), tls("10.0.0.1", "http")), (Some(true), Some(false)));
        assert_eq!(tls("1.2.3.4", "https"), None);
        assert_eq!((tls("10.0.0.1", "https, http"), tls("10.0.0.1", "")), (Some(false), Some(false)));
        assert_eq!(tls_of(&proxies, "10.0.0.1".parse().unwrap(), &HeaderMap::new()), None);
    }

    #[test]
    fn nobody_else_says_whose_request_it_is() {
        assert_eq!(client("1.2.3.4", &["10.0.0.1"]), "1.2.3.4");
        for unreadable in [&[][..], &[""], &["unknown"], &["1.2.3.4, x"], &["\u{e9}"]] {
            assert_eq!(client("10.0.0.1", unreadable), "10.0.0.1", "{unreadable:?}");
        }
        assert!("10.0.0.0/33".parse::<TrustedProxy>().is_err() && "proxy.example".parse::<TrustedProxy>().is_err());
    }
}
