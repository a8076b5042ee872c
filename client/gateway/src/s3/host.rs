//! Virtual-host style: `BUCKET.DOMAIN` in the `Host` header.

use cairn_common::name::FilePath;
use http::{HeaderMap, HeaderValue, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::S3Result;
use s3s::host::{S3Host, VirtualHost};
use std::borrow::Cow;

/// Finds the bucket in a host below one of the base domains. Every other host (an address, a name in /etc/hosts, a load
/// balancer) is path-style: a gateway is often reached under names it does not know.
#[derive(Debug)]
pub(crate) struct BaseDomains(Vec<String>);

impl BaseDomains {
    pub(crate) fn new(domains: &[String]) -> BaseDomains {
        BaseDomains(domains.iter().map(|domain| domain.to_ascii_lowercase()).collect())
    }

    /// The bucket that `host` names, if it names one.
    pub(crate) fn bucket(&self, host: &str) -> Option<String> {
        if self.0.is_empty() {
            return None;
        }
        let name = host.rsplit_once(':').map_or(host, |(name, _)| name).to_ascii_lowercase();
        let below = |domain: &String| name.strip_suffix(domain)?.strip_suffix('.').map(str::to_owned);
        self.0.iter().find_map(below).filter(|bucket| !bucket.is_empty())
    }

    /// The bucket and the key of a request with this `Host` and this decoded path. What it does not name is empty.
    pub(crate) fn split<'a>(&self, host: Option<&HeaderValue>, path: &'a str) -> (Cow<'a, str>, &'a str) {
        let path = path.strip_prefix('/').unwrap_or(path);
        if let Some(bucket) = self.bucket(host.and_then(|host| host.to_str().ok()).unwrap_or_default()) {
            return (bucket.into(), path);
        }
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        (bucket.into(), key)
    }
}

/// What need not be encoded in the path of an object's address.
const PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.').remove(b'~');

impl BaseDomains {
    /// The address of an object at the host that a request came to.
    pub(crate) fn address(&self, headers: &HeaderMap, is_secure: bool, path: &FilePath) -> String {
        let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        let scheme = if is_secure { "https" } else { "http" };
        let bucket = if self.bucket(host).is_some() { String::new() } else { format!("/{}", path.bucket) };
        format!("{scheme}://{host}{bucket}/{}", utf8_percent_encode(path.key.as_str(), PATH))
    }
}

impl S3Host for BaseDomains {
    fn parse_host_header<'a>(&'a self, host: &'a str) -> S3Result<VirtualHost<'a>> {
        let found = VirtualHost::new(host);
        Ok(match self.bucket(host) {
            Some(bucket) => found.with_bucket(bucket),
            None => found,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_has_its_address_where_the_request_came_to() {
        let domains = BaseDomains::new(&["s3.example.com".to_owned()]);
        let path = FilePath::new("photos", "a b/c+ä").unwrap();
        for (host, secure, address) in [
            ("localhost:9000", false, "http://localhost:9000/photos/a%20b/c%2B%C3%A4"),
            ("photos.s3.example.com", true, "https://photos.s3.example.com/a%20b/c%2B%C3%A4"),
        ] {
            let headers = HeaderMap::from_iter([(header::HOST, host.parse().unwrap())]);
            assert_eq!(domains.address(&headers, secure, &path), address);
        }
    }

    #[test]
    fn a_bucket_is_what_stands_before_a_base_domain() {
        let domains = BaseDomains::new(&["S3.example.com".to_owned(), "local".to_owned()]);
        let bucket = |host| domains.bucket(host);
        assert_eq!(bucket("photos.s3.example.com"), Some("photos".to_owned()));
        assert_eq!(bucket("photos.s3.example.com:9000"), Some("photos".to_owned()));
        assert_eq!(bucket("My.Photos.S3.EXAMPLE.com"), Some("my.photos".to_owned()));
        assert_eq!(bucket("photos.local"), Some("photos".to_owned()));
        for path_style in [
            "s3.example.com",
            "s3.example.com:80",
            "other.org",
            "xs3.example.com",
            "localhost:9000",
            ".local",
            "[::1]:9000",
        ] {
            assert_eq!(bucket(path_style), None, "{path_style}");
        }
    }
}
