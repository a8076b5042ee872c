//! A bucket as a website: which file a path means, what is shown instead of an error, and what is redirected where.
//!
//! Decided here, and pure. An address that a redirect leads to is made of what the bucket's owner wrote, literally, and of what the visitor
//! asked for, encoded: so no link to the site can redirect anywhere but where its owner says.

use crate::limits::{KEY_MAX_BYTES, WEBSITE_MAX_BYTES, WEBSITE_RULES_MAX};
pub use crate::old_names::website::*;
use serde::{Deserialize, Serialize};

/// Longest name of a host, with its port.
const HOST_MAX_BYTES: usize = 255;

/// What a bucket shows as a website.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Website {
    /// Nothing: every request is sent to another host.
    Elsewhere {
        /// Which, perhaps with a port.
        host: String,
        /// By which scheme; `None`: that of the request.
        scheme: Option<Scheme>,
    },
    /// Its files.
    Files {
        /// The index document of a directory, such as `index.html`.
        index: String,
        /// The key of the file that is shown in place of an error of the visitor's.
        error: Option<String>,
        /// What is redirected; the first that fits.
        rules: Vec<RoutingRule>,
    },
}

/// How a host is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scheme {
    /// In the clear.
    Http,
    /// Over TLS.
    Https,
}

impl Scheme {
    /// As addresses have it.
    pub fn as_str(self) -> &'static str {
        match self {
            Scheme::Http => "http",
            Scheme::Https => "https",
        }
    }
}

/// What is redirected, and where to. Without prefix and error: everything.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RoutingRule {
    /// Keys that start with this.
    pub prefix: Option<String>,
    /// Only where the answer would be this error.
    pub error: Option<u16>,
    /// To which host; `None`: the same.
    pub host: Option<String>,
    /// By which scheme; `None`: that of the request.
    pub scheme: Option<Scheme>,
    /// With which status; `None`: 301.
    pub status: Option<u16>,
    /// What becomes of the key; `None`: it stays.
    pub key: Option<KeyReplacement>,
}

/// Another key, as it stands in an address: it may have a query or a fragment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyReplacement {
    /// In place of the whole.
    Whole(String),
    /// In place of the rule's prefix.
    Prefix(String),
}

/// A website that cannot be kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum WebsiteError {
    /// Too many rules, or too much altogether.
    #[error("a website has at most {WEBSITE_RULES_MAX} routing rules, and {WEBSITE_MAX_BYTES} bytes altogether")]
    Size,
    /// Not a valid name of a file in a directory.
    #[error("the suffix of the index document is the name of a file, without a slash")]
    Index,
    /// No key.
    #[error("the error document is the key of a file, of 1 to {KEY_MAX_BYTES} bytes")]
    ErrorDocument,
    /// A rule with a condition or a redirect that says nothing.
    #[error("the redirect of a routing rule says at least one thing, and so does its condition if it has one")]
    Nothing,
    /// No name of a host.
    #[error("the host of a redirect is a name, with a port if it needs one")]
    Host,
    /// A status that is not a redirect.
    #[error("a redirect has the status 301, 302, 303, 307 or 308")]
    Status,
    /// No status of an error.
    #[error("the error of a condition is from 400 to 599")]
    Error,
}

impl Website {
    /// The first thing that is wrong with it, if any.
    pub fn check(&self) -> Result<(), WebsiteError> {
        let (index, error, rules) = match self {
            Website::Elsewhere { host, .. } => return check_host(host),
            Website::Files { index, error, rules } => (index, error, rules),
        };
        let texts = rules.iter().map(RoutingRule::bytes).sum::<usize>();
        if rules.len() > WEBSITE_RULES_MAX || texts > WEBSITE_MAX_BYTES {
            return Err(WebsiteError::Size);
        }
        if index.is_empty() || index.contains('/') || index.len() > KEY_MAX_BYTES {
            return Err(WebsiteError::Index);
        }
        if error.as_ref().is_some_and(|key| key.is_empty() || key.len() > KEY_MAX_BYTES) {
            return Err(WebsiteError::ErrorDocument);
        }
        rules.iter().try_for_each(RoutingRule::check)
    }
}

impl RoutingRule {
    /// Whether it is for a key, where the answer would be `error`; `None`: before the lookup.
    pub fn fits(&self, key: &str, error: Option<u16>) -> bool {
        self.error == error && self.prefix.as_ref().is_none_or(|prefix| key.starts_with(prefix))
    }

    /// What follows the slash of the address that it leads to.
    pub fn leads_to(&self, key: &str) -> String {
        let prefix = self.prefix.as_deref().unwrap_or_default();
        match &self.key {
            None => encode(key),
            Some(KeyReplacement::Whole(new)) => written(new),
            Some(KeyReplacement::Prefix(new)) => written(new) + &encode(key.strip_prefix(prefix).unwrap_or(key)),
        }
    }

    fn check(&self) -> Result<(), WebsiteError> {
        let RoutingRule { prefix: _, error, host, scheme, status, key } = self;
        if host.is_none() && scheme.is_none() && status.is_none() && key.is_none() {
            return Err(WebsiteError::Nothing);
        }
        if error.is_some_and(|error| !(400..600).contains(&error)) {
            return Err(WebsiteError::Error);
        }
        if status.is_some_and(|status| !matches!(status, 301 | 302 | 303 | 307 | 308)) {
            return Err(WebsiteError::Status);
        }
        host.as_deref().map_or(Ok(()), check_host)
    }

    fn bytes(&self) -> usize {
        let key = self.key.as_ref().map(|(KeyReplacement::Whole(text) | KeyReplacement::Prefix(text))| text);
        [self.prefix.as_ref(), self.host.as_ref(), key].into_iter().flatten().map(String::len).sum()
    }
}

fn check_host(host: &str) -> Result<(), WebsiteError> {
    let (name, port) = host.split_once(':').unwrap_or((host, "1"));
    let is_name = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_');
    let is_good = (1..=HOST_MAX_BYTES).contains(&host.len()) && !name.is_empty() && name.bytes().all(is_name);
    let is_port = port.bytes().all(|byte| byte.is_ascii_digit()) && port.parse::<u16>().is_ok_and(|port| port > 0);
    if is_good && is_port { Ok(()) } else { Err(WebsiteError::Host) }
}

/// Whether a host is below a domain.
pub fn is_below(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain).is_some_and(|rest| rest.len() > 1 && rest.ends_with('.'))
}

/// What a visitor asked for, in an address: everything encoded but what has no meaning there.
pub fn encode(text: &str) -> String {
    escaped(text, |byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'~' | b'/'))
}

/// What a bucket's owner wrote, in an address: as it stands, but for what no address can have, and for the slash that stands before it anyway.
fn written(text: &str) -> String {
    escaped(text.trim_start_matches('/'), |byte| {
        byte.is_ascii_graphic() && !matches!(byte, b'"' | b'<' | b'>' | b'\\' | b'^' | b'`' | b'{' | b'|' | b'}')
    })
}

fn escaped(text: &str, stays: impl Fn(u8) -> bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for byte in text.bytes() {
        match stays(byte) {
            true => escaped.push(char::from(byte)),
            false => escaped.push_str(&format!("%{byte:02X}")),
        }
    }
    escaped
}

/// An address on the same host, from what follows its first slash. Two slashes at its start would name another host.
pub fn on_same_host(behind: &str) -> String {
    match behind.strip_prefix('/') {
        Some(rest) => format!("/%2F{rest}"),
        None => format!("/{behind}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn rule() -> RoutingRule {
        RoutingRule { prefix: Some("docs/".to_owned()), status: Some(302), ..RoutingRule::default() }
    }

    fn files(rules: Vec<RoutingRule>) -> Website {
        Website::Files { index: "index.html".to_owned(), error: Some("error.html".to_owned()), rules }
    }

    #[test]
    fn a_rule_is_for_a_prefix_an_error_or_both() {
        let both = RoutingRule { error: Some(404), ..rule() };
        assert!(rule().fits("docs/a", None) && !rule().fits("doc", None) && !rule().fits("docs/a", Some(404)));
        assert!(both.fits("docs/a", Some(404)) && !both.fits("docs/a", None) && !both.fits("docs/a", Some(403)));
        assert!(RoutingRule { prefix: None, ..both }.fits("anything", Some(404)));
    }

    #[test]
    fn what_was_written_stays_and_what_was_asked_for_is_encoded() {
        let to = |key| RoutingRule { key, ..rule() };
        assert_eq!(to(None).leads_to("docs/a b?c"), "docs/a%20b%3Fc");
        assert_eq!(to(Some(KeyReplacement::Prefix("#!/".to_owned()))).leads_to("docs/a#b"), "#!/a%23b");
        assert_eq!(
            to(Some(KeyReplacement::Whole("new?x=1&y=ü z\r\n".to_owned()))).leads_to("docs/a"),
            "new?x=1&y=%C3%BC%20z%0D%0A"
        );
        let anywhere =
            RoutingRule { prefix: None, error: Some(404), ..to(Some(KeyReplacement::Prefix("#!/".to_owned()))) };
        assert_eq!(anywhere.leads_to("about"), "#!/about");
    }

    #[test]
    fn what_cannot_be_kept_is_refused() {
        assert_eq!(files(vec![rule(); WEBSITE_RULES_MAX]).check(), Ok(()));
        assert_eq!(files(vec![rule(); WEBSITE_RULES_MAX + 1]).check(), Err(WebsiteError::Size));
        let long = RoutingRule { prefix: Some("x".repeat(WEBSITE_MAX_BYTES + 1)), ..rule() };
        assert_eq!(files(vec![long]).check(), Err(WebsiteError::Size));
        for (wrong, problem) in [
            (RoutingRule { status: None, ..rule() }, WebsiteError::Nothing),
            (RoutingRule { status: Some(200), ..rule() }, WebsiteError::Status),
            (RoutingRule { error: Some(302), ..rule() }, WebsiteError::Error),
            (RoutingRule { host: Some("a/b".to_owned()), ..rule() }, WebsiteError::Host),
        ] {
            assert_eq!(files(vec![wrong]).check(), Err(problem));
        }
        for (index, problem) in [("", WebsiteError::Index), ("a/b", WebsiteError::Index)] {
            let website = Website::Files { index: index.to_owned(), error: None, rules: Vec::new() };
            assert_eq!(website.check(), Err(problem));
        }
        let elsewhere = |host: &str| Website::Elsewhere { host: host.to_owned(), scheme: None }.check();
        for good in ["example.com", "a-b.example.com:8080", "localhost"] {
            assert_eq!(elsewhere(good), Ok(()), "{good}");
        }
        for bad in
            ["", ":80", "a b", "a/", "u@host", "host:", "host:0", "host:65536", "host:+1", "h\r\nx", "a:1:2", "ü.org"]
        {
            assert_eq!(elsewhere(bad), Err(WebsiteError::Host), "{bad:?}");
        }
    }

    proptest! {
        /// A browser takes `//host`, `/\host` and the same with a tab or a line break in it for an address of another host.
        #[test]
        fn no_key_leads_to_another_host(key in "[/\\\\\t\r\n a.@:%#?ü]{0,12}", new in "[/\\\\\t\r\na.@:]{0,4}", whole in any::<bool>()) {
            let kept = RoutingRule { prefix: Some(String::new()), ..rule() };
            let new = if whole { KeyReplacement::Whole(new) } else { KeyReplacement::Prefix(new) };
            for behind in [encode(&key), kept.leads_to(&key), RoutingRule { key: Some(new), ..kept }.leads_to(&key)] {
                let address = on_same_host(&behind);
                prop_assert!(address.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\'), "{}", address);
                prop_assert!(address.starts_with('/') && !address.starts_with("//"), "{}", address);
            }
        }
    }
}
