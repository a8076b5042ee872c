//! What bucket policies can ask about any request, at whatever port.
//!
//! The address is that of the peer. What a proxy says of its own clients (`X-Forwarded-For`) is not trusted: any client
//! can write it.

use cairn_common::listen::Peer;
use cairn_common::policy::ConditionKey;
use cairn_common::wire::master::RequestContext;
use http::HeaderMap;
use http::request::Parts;

/// The context of a website visitor.
pub(crate) fn anonymous_context(parts: &Parts) -> RequestContext {
    RequestContext { access: None, action: None, owner: None, facts: of_request(parts) }
}

/// What every request says, at whatever port.
pub(crate) fn of_request(parts: &Parts) -> Vec<(ConditionKey, String)> {
    let mut facts = of_connection(parts.extensions.get::<Peer>().copied());
    let told = [(ConditionKey::Referer, "referer"), (ConditionKey::UserAgent, "user-agent")];
    facts.extend(told.into_iter().filter_map(|(fact, name)| Some((fact, header(&parts.headers, name)?))));
    facts
}

/// What a connection says.
pub(crate) fn of_connection(peer: Option<Peer>) -> Vec<(ConditionKey, String)> {
    peer.map(Peer::facts).unwrap_or_default()
}

/// All values of a header, as one.
pub(crate) fn header(headers: &HeaderMap, name: &str) -> Option<String> {
    let values: Vec<_> =
        headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned()).collect();
    (!values.is_empty()).then(|| values.join(","))
}
