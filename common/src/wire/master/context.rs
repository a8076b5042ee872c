//! What a call says beside its request: for whom it is made, what the caller knows, and how it wants to be answered.
//!
//! What every call has is packed by position, and is closed like any such struct. A new field goes into [`CallOptions`], which takes one
//! byte and no MessagePack while all of its fields have their defaults.

use super::RequestContext;
use crate::system_attributes::SystemAttributes;
use crate::wire::switch::UnseenObject;
use crate::wire::{Extensible, feature_level};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::sync::Arc;

/// The context of a call. Cheap to clone. Masters of 0.2.0 cannot read it, and get [`CallContext::to_earlier`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CallContext {
    /// The feature level of the calling program; 0: it does not say, as no release before level 4 does.
    pub level: u16,
    /// Whose rights count.
    pub subject: Subject,
    /// What few calls have.
    #[serde(serialize_with = "unless_default", deserialize_with = "or_default")]
    pub options: CallOptions,
}

/// For whom a call is made. Only nodes with the gateway role may name anyone but themselves. Variants are only ever appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Subject {
    /// The peer of the connection.
    Caller,
    /// No one, apart from any request.
    Anonymous,
    /// The holder of an access key, apart from any request.
    Key(String),
    /// The client of a gateway, whose signature the gateway checked.
    Client(#[serde(serialize_with = "shared", deserialize_with = "share")] Arc<ServedRequest>),
    /// The service that stores access logs, which every gateway is a part of.
    LogDelivery(#[serde(serialize_with = "shared", deserialize_with = "share")] Arc<ServedRequest>),
    /// A client library whose key the gateway checked, and whose call it passes on. The masters take the call for one that came over a
    /// connection of that key: it has sessions of its own, and none of what only gateways may do.
    Relayed(#[serde(serialize_with = "shared", deserialize_with = "share")] Arc<ServedRequest>),
}

/// The request that a gateway serves. All calls that are made for it share it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServedRequest {
    /// Who sent it, and what policies can test.
    pub context: RequestContext,
    /// The id that its response has, for the events that it causes.
    pub id: Option<String>,
    /// The gateway's region, for the same.
    pub region: Option<String>,
}

/// The options of a call. They are [`Extensible`], and only Cairn's own code sets them: none is a header or a fact of policies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct CallOptions {
    /// What only an access control list allows is answered with [`MasterReply::ByAcl`](super::MasterReply::ByAcl).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub acl_note: bool,
    /// Listings are answered with [`MasterReply::Detailed`](super::MasterReply::Detailed).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub listing_details: bool,
    /// An access check is about an object of an old store, whose tags and ACL the masters do not have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unseen_object: Option<Box<UnseenObject>>,
    /// The system attributes that go with the attributes of a command. The masters authorize them like the headers that stand for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub system: Option<Box<SystemAttributes>>,
    /// The gateway that relays a command has checked what that says of encryption. It counts for no call that is not relayed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub encryption_checked: bool,
    /// An access check is not on the way to doing anything, so its refusal is nothing for the audit log.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_asks: bool,
    /// A placement names only the nodes that are likely to have each chunk. That none of them has it does not mean that it is lost.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub likely_nodes: bool,
    /// The caller has the membership of the revision that it names, and takes
    /// [`MasterReply::MembershipChanges`](super::MasterReply::MembershipChanges).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub membership_changes: bool,
    /// A listing of current files comes with their user metadata of these names, in [`ReplyNotes::metadata`](super::ReplyNotes::metadata).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub listed_metadata: Vec<String>,
    /// Metrics are answered with an empty text: the caller only wants to know whether it may read them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub empty_metrics: bool,
    /// The caller takes [`MasterReply::CompressedMetrics`](super::MasterReply::CompressedMetrics).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub compressed_metrics: bool,
}

impl CallContext {
    /// A call of this program, without options.
    pub fn new(subject: Subject) -> CallContext {
        CallContext { level: feature_level(), subject, options: CallOptions::default() }
    }
}

impl Default for CallContext {
    fn default() -> CallContext {
        CallContext::new(Subject::Caller)
    }
}

impl Subject {
    /// The access key that a gateway names.
    pub fn access(&self) -> Option<&str> {
        match self {
            Subject::Caller | Subject::Anonymous | Subject::LogDelivery(_) => None,
            Subject::Key(access) => Some(access),
            Subject::Client(served) | Subject::Relayed(served) => served.context.access.as_deref(),
        }
    }

    /// The request that a gateway serves by the call.
    pub fn served(&self) -> Option<&ServedRequest> {
        match self {
            Subject::Caller | Subject::Anonymous | Subject::Key(_) | Subject::Relayed(_) => None,
            Subject::Client(served) | Subject::LogDelivery(served) => Some(served),
        }
    }
}

impl From<RequestContext> for ServedRequest {
    fn from(context: RequestContext) -> ServedRequest {
        ServedRequest { context, id: None, region: None }
    }
}

fn unless_default<S: Serializer>(options: &CallOptions, serializer: S) -> Result<S::Ok, S::Error> {
    (*options != CallOptions::default()).then_some(Extensible(options)).serialize(serializer)
}

fn or_default<'de, D: Deserializer<'de>>(deserializer: D) -> Result<CallOptions, D::Error> {
    Ok(Option::<Extensible<CallOptions>>::deserialize(deserializer)?.unwrap_or_default().0)
}

fn shared<S: Serializer>(served: &Arc<ServedRequest>, serializer: S) -> Result<S::Ok, S::Error> {
    ServedRequest::serialize(served, serializer)
}

fn share<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<ServedRequest>, D::Error> {
    ServedRequest::deserialize(deserializer).map(Arc::new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::master::Actor;
    use crate::wire::{DecodeError, decode, encode};

    fn context(subject: Subject) -> CallContext {
        CallContext { level: 4, ..CallContext::new(subject) }
    }

    fn pin(context: CallContext, bytes: &[u8]) {
        let actor = Actor::Context(context);
        assert_eq!(encode(&actor), bytes);
        assert_eq!(decode(bytes), Ok(actor));
    }

    #[test]
    fn a_call_without_options_has_no_messagepack() {
        pin(context(Subject::Caller), b"\x01\x04\x04\x00\x00");
        let request = RequestContext { access: Some("k".to_owned()), action: None, owner: None, facts: Vec::new() };
        let served = ServedRequest { context: request, id: Some("i".to_owned()), region: None };
        pin(context(Subject::Client(Arc::new(served))), b"\x01\x04\x04\x03\x01\x01k\x00\x00\x00\x01\x01i\x00\x00");
    }

    #[test]
    fn options_go_by_their_names_and_an_unknown_one_is_refused() {
        let mut noting = context(Subject::Caller);
        noting.options.acl_note = true;
        pin(noting, b"\x01\x04\x04\x00\x01\x0b\x81\xa8acl_note\xc3");
        assert_eq!(decode::<Actor>(b"\x01\x04\x04\x00\x01\x0b\x81\xa8acl_nope\xc3"), Err(DecodeError::Malformed));
    }
}
