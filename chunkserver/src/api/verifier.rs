//! Who may open frame connections to a chunkserver: anonymous clients, and masters, who can derive this node's key.

use async_trait::async_trait;
use cairn_common::auth::{NodeKey, Secret};
use cairn_common::ids::{ClusterId, Generation};
use cairn_common::net::handshake::{SecretLookup, SecretSlot, Verifier};
use cairn_common::wire::master::Caller;

/// Verifies callers of one chunkserver. Clones share its keys.
#[derive(Clone)]
pub struct NodeVerifier {
    cluster: ClusterId,
    generation: Generation,
    /// Under the node's key; and under the next one, while that is being replaced.
    handshake: SecretSlot,
    next_handshake: SecretSlot,
}

impl NodeVerifier {
    /// For the node whose key is `key`.
    pub fn new(cluster: ClusterId, generation: Generation, key: &NodeKey) -> NodeVerifier {
        let (handshake, next_handshake) = (SecretSlot::default(), SecretSlot::default());
        handshake.set(Some(key.handshake()));
        NodeVerifier { cluster, generation, handshake, next_handshake }
    }

    /// Replaces the node's key, for all clones.
    pub fn set_keys(&self, key: &NodeKey, next: Option<&NodeKey>) {
        self.handshake.set(Some(key.handshake()));
        self.next_handshake.set(next.map(NodeKey::handshake));
    }
}

#[async_trait]
impl Verifier for NodeVerifier {
    /// A master proves that it knows this node's key; which master it is does not matter here.
    async fn secret_of(&self, identity: &Caller) -> SecretLookup {
        Ok(if *identity == Caller::Master { self.handshake.get() } else { None })
    }

    async fn next_secret_of(&self, identity: &Caller) -> Option<Secret> {
        if *identity == Caller::Master { self.next_handshake.get() } else { None }
    }

    fn server(&self) -> (ClusterId, Generation) {
        (self.cluster, self.generation)
    }
}
