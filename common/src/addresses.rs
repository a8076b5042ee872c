//! How a client that knows one port of a server finds the others: `GET /v1/addresses`, at the node port and at the HTTP API.
//!
//! A server knows its ports, and not the names by which it is reached. So it says ports, and the client keeps its own host name.

use serde::{Deserialize, Serialize};

/// Where it is served, as JSON.
pub const PATH: &str = "/v1/addresses";

/// The other ports of a process that are reached like the one that was asked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Addresses {
    /// The port that was asked. A client that has used another one came through a proxy or a tunnel.
    pub port: u16,
    /// That of the HTTP API.
    pub api_port: Option<u16>,
    /// That of S3.
    pub s3_port: Option<u16>,
    /// Whether those two have TLS.
    pub tls: bool,
    /// The URL of S3 for all clients, if the operator has given it.
    pub s3_url: Option<String>,
}

impl Addresses {
    /// The URL of the HTTP API, for a client that got this answer at `asked`.
    pub fn api(&self, asked: &str) -> Option<String> {
        self.beside(asked, self.api_port?)
    }

    /// The same of S3.
    pub fn s3(&self, asked: &str) -> Option<String> {
        self.s3_url.clone().or_else(|| self.beside(asked, self.s3_port?))
    }

    fn beside(&self, asked: &str, port: u16) -> Option<String> {
        let asked: http::Uri = asked.parse().ok()?;
        let default = if asked.scheme() == Some(&http::uri::Scheme::HTTPS) { 443 } else { 80 };
        let is_direct = asked.port_u16().unwrap_or(default) == self.port && asked.path() == "/";
        let (scheme, host) = (if self.tls { "https" } else { "http" }, asked.host()?);
        is_direct.then(|| format!("{scheme}://{host}:{port}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_ports_are_guessed_only_where_no_proxy_is_between() {
        let mut addresses = Addresses { port: 7070, s3_port: Some(9000), tls: true, ..Addresses::default() };
        assert_eq!(addresses.s3("https://[::1]:7070").unwrap(), "https://[::1]:9000");
        assert_eq!((addresses.s3("https://store.example"), addresses.s3("https://node:7070/files")), (None, None));
        assert_eq!(addresses.api("https://node:7070"), None);
        addresses.s3_url = Some("https://s3.example".to_owned());
        assert_eq!(addresses.s3("https://store.example"), addresses.s3_url);
    }
}
