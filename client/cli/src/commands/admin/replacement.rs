//! How the machine that replaces a node is started: as a command, and as the package's service.

use cairn_common::membership::{Node, Roles};
use cairn_common::text::shell_word;
use std::net::IpAddr;

/// The value of a setting.
enum Value {
    On,
    Text(String),
    List(Vec<String>),
}

/// What the new node has in common with the old one, as far as the masters know it.
pub(super) struct NodeStart {
    /// The verb that starts it.
    pub(super) role: &'static str,
    settings: Vec<(&'static str, Value)>,
}

impl NodeStart {
    /// `is_self_signed`: the cluster makes the certificates of its nodes.
    pub(super) fn of(old: &Node, masters: Vec<String>, is_self_signed: bool) -> NodeStart {
        let role = match old.roles.of_replacement() {
            Roles { master: true, chunkserver: true, gateway: true } => "server",
            Roles { master: true, .. } => "master",
            Roles { chunkserver: true, .. } => "chunkserver",
            _ => "gateway",
        };
        NodeStart::at(role, (&old.name, &old.zone), &old.address, masters, is_self_signed)
    }

    fn at(
        role: &'static str,
        (name, zone): (&str, &str),
        address: &str,
        masters: Vec<String>,
        is_self_signed: bool,
    ) -> NodeStart {
        let url = address.parse::<http::Uri>().unwrap_or_default();
        let host = url.host().unwrap_or_default();
        let ip = host.trim_matches(['[', ']']).parse::<IpAddr>().ok();
        let is_local = host == "localhost" || ip.is_some_and(|ip| ip.is_loopback());
        // The new machine may have another address than the old one.
        let host = match ip {
            _ if is_local => host,
            Some(IpAddr::V6(_)) => "[::]",
            _ => "0.0.0.0",
        };
        // A gateway alone is known by the address of its HTTP API.
        let (listen, port) = if role == "gateway" { ("api-listen", 7080) } else { ("listen", 7070) };
        let mut settings = vec![
            ("name", Value::Text(name.to_owned())),
            ("zone", Value::Text(zone.to_owned())),
            (listen, Value::Text(format!("{host}:{}", url.port_u16().unwrap_or(port)))),
            ("join", Value::List(masters)),
        ];
        if is_self_signed {
            settings.push(("tls-self-signed", Value::On));
        } else if !is_local && url.scheme_str() == Some("http") {
            settings.push(("insecure-plain-http", Value::On));
        }
        NodeStart { role, settings }
    }

    /// For a shell, without the data directory. The token is in the file `join-token`.
    pub(super) fn command(&self) -> String {
        let flags = self.settings.iter().flat_map(|(name, value)| match value {
            Value::On => vec![format!("--{name}")],
            Value::Text(text) => vec![format!("--{name} {}", shell_word(text))],
            Value::List(texts) => texts.iter().map(|text| format!("--{name} {}", shell_word(text))).collect(),
        });
        format!("cairn {} {} --join-token join-token", self.role, flags.collect::<Vec<_>>().join(" "))
    }

    /// Lines for the package's `server.toml`.
    pub(super) fn configuration(&self) -> String {
        // JSON's strings and lists are TOML's too, and take one line.
        let lines = self.settings.iter().map(|(name, value)| match value {
            Value::On => format!("{name} = true\n"),
            Value::Text(text) => format!("{name} = {}\n", serde_json::json!(text)),
            Value::List(texts) => format!("{name} = {}\n", serde_json::json!(texts)),
        });
        lines.collect::<String>() + "join-token = \"/run/credentials/cairn.service/cairn.join-token\"\n"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(role: &'static str, address: &str, is_self_signed: bool) -> NodeStart {
        NodeStart::at(role, ("n3", "rack \"1\""), address, vec!["http://a:1".to_owned()], is_self_signed)
    }

    #[test]
    fn the_new_node_listens_where_others_reach_it() {
        for (role, address, is_self_signed, flags) in [
            ("server", "https://10.0.0.3:7171", true, "--listen 0.0.0.0:7171 --join http://a:1 --tls-self-signed"),
            ("master", "http://n3:7070", false, "--listen 0.0.0.0:7070 --join http://a:1 --insecure-plain-http"),
            ("gateway", "http://127.0.0.1:81", false, "--api-listen 127.0.0.1:81 --join http://a:1"),
        ] {
            let whole = format!("cairn {role} --name n3 --zone 'rack \"1\"' {flags} --join-token join-token");
            assert_eq!(start(role, address, is_self_signed).command(), whole);
        }
    }

    #[test]
    fn the_configuration_says_the_same() {
        let file: toml_edit::DocumentMut =
            start("server", "https://[fd00::3]:7070", true).configuration().parse().unwrap();
        assert_eq!((file["zone"].as_str(), file["listen"].as_str()), (Some("rack \"1\""), Some("[::]:7070")));
        assert_eq!((file["join"][0].as_str(), file["tls-self-signed"].as_bool()), (Some("http://a:1"), Some(true)));
    }
}
