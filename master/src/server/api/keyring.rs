//! The masters' keys, and what they sign with them.
//!
//! A cluster has one key, from which all others derive. While it is being replaced there are two, the present one and the next, and every master
//! can derive the one from the other's row in the state. Then connections, certificates and new nodes use the present key; the next one is for
//! what lasts: tokens for nodes that know it, and secrets that are stored. What was made with either is valid until the rotation ends.

use crate::store::key::{ClusterKeysKey, ClusterKeysRow, JoinSecret};
use crate::store::{MetaView, StoreError};
use arc_swap::ArcSwap;
use cairn_common::auth::{
    ClusterKey, NodeKey, OpenTicket, ReadToken, Receipt, Secret, TokenError, TokenKeys, WriteToken,
};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{BucketId, Domain, Generation, KeyId, ManifestId, NodeId, Stamp, TenantId, WindowId};
use cairn_common::listen::{CertificateAuthority, IssueError};
use cairn_common::name::WebhookName;
use cairn_common::net::handshake::SecretSlot;
use cairn_common::seam::Random;
use cairn_common::wire::command::{SealedClusterKeys, SecretPlace};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

/// What the cluster's keys are sealed for in the state. No id of an access key has a space.
const NEXT: &[u8] = b"next cluster key";
const PRESENT: &[u8] = b"present cluster key";
const FILES: &[u8] = b"keys of encrypted files";

/// Derives keys once and keeps them.
pub(crate) struct Keyring {
    node: NodeId,
    generation: Generation,
    keys: ArcSwap<Keys>,
    /// By each key: what this master may have to prove itself with instead of what it began with.
    next_secret: SecretSlot,
}

/// The keys of a cluster.
struct Keys {
    present: Arc<KeySet>,
    next: Option<Arc<KeySet>>,
    /// Nodes that know their part of the next one, in order.
    confirmed: Vec<NodeId>,
    /// Under which gateways seal the keys of encrypted files. It stays when the cluster's key is replaced.
    files: Secret,
}

/// A key of the cluster, and what follows from it.
struct KeySet {
    cluster_key: ClusterKey,
    masters: Secret,
    at_rest: Secret,
    nodes: RwLock<BTreeMap<NodeId, Arc<TokenKeys>>>,
    /// The certificate of its authority. Every node asks for it every few seconds, and making it takes milliseconds.
    authority_pem: OnceLock<String>,
}

impl KeySet {
    fn new(cluster_key: ClusterKey, generation: Generation) -> Arc<KeySet> {
        let (masters, at_rest) = (cluster_key.masters(generation), cluster_key.at_rest());
        Arc::new(KeySet { cluster_key, masters, at_rest, nodes: RwLock::default(), authority_pem: OnceLock::new() })
    }

    fn introductions(&self) -> Secret {
        self.masters.derive("cairn 2026 introductions", &[])
    }

    fn authority_pem(&self) -> Result<&str, IssueError> {
        if let Some(pem) = self.authority_pem.get() {
            return Ok(pem);
        }
        let pem = CertificateAuthority::of(&self.cluster_key).certificate_pem()?;
        Ok(self.authority_pem.get_or_init(|| pem))
    }
}

impl Keys {
    fn newest(&self) -> &KeySet {
        self.next.as_ref().unwrap_or(&self.present)
    }

    /// Both, the newest first.
    fn all(&self) -> impl Iterator<Item = &Arc<KeySet>> {
        self.next.iter().chain([&self.present])
    }
}

impl Keyring {
    /// The keys of a master that has this one in its directory.
    pub(crate) fn new(cluster_key: ClusterKey, generation: Generation, node: NodeId) -> Keyring {
        let (files, present) = (cluster_key.encryption(), KeySet::new(cluster_key, generation));
        let keys = ArcSwap::from_pointee(Keys { present, next: None, confirmed: Vec::new(), files });
        Keyring { node, generation, keys, next_secret: SecretSlot::default() }
    }

    /// Loads the cluster's keys from the state.
    pub(crate) fn follow(&self, view: &dyn MetaView) -> Result<(), StoreError> {
        let Some(row) = view.row(&ClusterKeysKey)? else { return Ok(()) };
        let keys = self.opened(&row).ok_or_else(|| {
            let reason = "the cluster's key was replaced, and this master has an older one: put a copy of another master's cluster.key in \
                          the place of its own";
            StoreError::Failed(reason.to_owned())
        })?;
        self.keys.store(Arc::new(keys));
        self.offer_secrets();
        Ok(())
    }

    /// Whether this cluster key alone is enough to derive the others from a row.
    pub(crate) fn is_opened_by(&self, cluster_key: [u8; 32], row: &ClusterKeysRow) -> bool {
        Keyring::new(ClusterKey::new(Secret::new(cluster_key)), self.generation, self.node).opened(row).is_some()
    }

    /// The keys of which a row speaks, by the one that is known here.
    fn opened(&self, row: &ClusterKeysRow) -> Option<Keys> {
        let known = self.keys.load();
        let SealedClusterKeys { next, present, files } = &row.keys;
        let open = |by: &KeySet, context, sealed: &[u8]| {
            let opened = by.at_rest.open(context, sealed).ok()?.try_into().ok()?;
            Some(Secret::new(opened))
        };
        let key_set = |secret| KeySet::new(ClusterKey::new(secret), self.generation);
        let (before, after) = known.all().find_map(|own| {
            let by_present = || Some((Arc::clone(own), key_set(open(own, NEXT, next)?)));
            let by_next = || Some((key_set(open(own, PRESENT, present)?), Arc::clone(own)));
            by_present().or_else(by_next)
        })?;
        let files = open(&after, FILES, files)?;
        Some(match row.is_rotating {
            true => Keys { present: before, next: Some(after), confirmed: row.confirmed.clone(), files },
            false => Keys { present: after, next: None, confirmed: Vec::new(), files },
        })
    }

    /// Adopts the cluster's keys from another master: a standby has no state to load them from.
    pub(crate) fn learn(&self, present: Secret, next: Option<Secret>) {
        // Keys loaded from a state are more complete: they include the key of encrypted files.
        if self.cluster_keys() == (*present.expose(), next.as_ref().map(|next| *next.expose())) {
            return;
        }
        let key_set = |secret| KeySet::new(ClusterKey::new(secret), self.generation);
        let (present, next) = (key_set(present), next.map(key_set));
        let files = present.cluster_key.encryption();
        self.keys.store(Arc::new(Keys { present, next, confirmed: Vec::new(), files }));
        self.offer_secrets();
    }

    /// This master authenticates with either key: another one may not know the next yet, or no longer the present one.
    fn offer_secrets(&self) {
        let keys = self.keys.load();
        self.next_secret.set(keys.all().map(|keys| self.key_of(keys, self.node).handshake()));
    }

    /// Both keys of the cluster, the present one first.
    pub(crate) fn cluster_keys(&self) -> ([u8; 32], Option<[u8; 32]>) {
        let keys = self.keys.load();
        (*keys.present.cluster_key.expose(), keys.next.as_ref().map(|next| *next.cluster_key.expose()))
    }

    /// Another key for the cluster, as the state keeps it.
    pub(crate) fn new_cluster_key(&self, random: &dyn Random) -> SealedClusterKeys {
        let keys = self.keys.load();
        let next = KeySet::new(ClusterKey::new(Secret::random(random)), self.generation);
        SealedClusterKeys {
            next: keys.present.at_rest.seal(random, NEXT, next.cluster_key.expose()),
            present: next.at_rest.seal(random, PRESENT, keys.present.cluster_key.expose()),
            files: next.at_rest.seal(random, FILES, keys.files.expose()),
        }
    }

    /// The root of all keys: what every master keeps in its directory.
    pub(crate) fn cluster_key(&self) -> [u8; 32] {
        *self.keys.load().present.cluster_key.expose()
    }

    /// Under which gateways seal the keys of encrypted files.
    pub(crate) fn encryption(&self) -> Secret {
        self.keys.load().files.clone()
    }

    /// The cluster's certificate authority.
    pub(crate) fn authority(&self) -> CertificateAuthority {
        CertificateAuthority::of(&self.keys.load().present.cluster_key)
    }

    /// The certificates to trust, in PEM: that of [`Keyring::authority`], and that of the one which follows it.
    pub(crate) fn authorities_pem(&self) -> Result<String, IssueError> {
        let keys = self.keys.load();
        let next = keys.next.iter();
        [&keys.present].into_iter().chain(next).map(|keys| keys.authority_pem()).collect()
    }

    /// The key of a node; and its next one, while the cluster's key is being replaced.
    pub(crate) fn node_keys(&self, node: NodeId) -> (NodeKey, Option<NodeKey>) {
        let keys = self.keys.load();
        (self.key_of(&keys.present, node), keys.next.as_ref().map(|next| self.key_of(next, node)))
    }

    fn key_of(&self, keys: &KeySet, node: NodeId) -> NodeKey {
        keys.cluster_key.node_key(self.generation, node)
    }

    /// The secret that a node, and a master that calls it, prove themselves with.
    pub(crate) fn node_handshake(&self, node: NodeId) -> Secret {
        self.key_of(&self.keys.load().present, node).handshake()
    }

    /// The secret that a node may prove itself with as well, while its key is being replaced.
    pub(crate) fn next_node_handshake(&self, node: NodeId) -> Option<Secret> {
        self.keys.load().next.as_ref().map(|next| self.key_of(next, node).handshake())
    }

    /// What this master may have to prove itself with instead of what it began with. It changes with the keys.
    pub(crate) fn next_secret(&self) -> SecretSlot {
        self.next_secret.clone()
    }

    pub(crate) fn write_token(
        &self,
        node: NodeId,
        domain: Domain,
        window: WindowId,
        limit_bytes: u64,
        expires_ms: u64,
    ) -> WriteToken {
        self.token_keys(node).write_token(domain, window, limit_bytes, expires_ms)
    }

    /// The same token for a caller that may read everything of the tenant.
    pub(crate) fn with_dedup(&self, node: NodeId, token: WriteToken) -> WriteToken {
        self.token_keys(node).with_dedup(token)
    }

    pub(crate) fn read_token(&self, node: NodeId, address: &ChunkAddress, expires_ms: u64) -> ReadToken {
        self.token_keys(node).read_token(address, expires_ms)
    }

    pub(crate) fn confirm_token(
        &self,
        node: NodeId,
        address: &ChunkAddress,
        stamp: Stamp,
        expires_ms: u64,
    ) -> ReadToken {
        self.token_keys(node).confirm_token(address, stamp, expires_ms)
    }

    pub(crate) fn check_receipt(&self, receipt: &Receipt, address: &ChunkAddress) -> Result<(), TokenError> {
        let check = |keys: &Arc<KeySet>| self.token_keys_by(keys, receipt.node).check_receipt(receipt, address);
        self.keys.load().all().map(check).find(Result::is_ok).unwrap_or(Err(TokenError::Invalid))
    }

    pub(crate) fn check_write_token(&self, node: NodeId, token: &WriteToken, now_ms: u64) -> Result<(), TokenError> {
        let check = |keys: &Arc<KeySet>| self.token_keys_by(keys, node).check_write(token, token.domain, now_ms);
        self.keys.load().all().map(check).find(Result::is_ok).unwrap_or(Err(TokenError::Invalid))
    }

    pub(crate) fn ticket(&self, manifest: ManifestId, domain: Domain, expires_ms: u64) -> OpenTicket {
        OpenTicket::new(&self.keys.load().newest().masters, manifest, domain, expires_ms)
    }

    pub(crate) fn check_ticket(&self, ticket: &OpenTicket, now_ms: u64) -> Result<(), TokenError> {
        let keys = self.keys.load();
        let checked = ticket.check(&keys.newest().masters, now_ms);
        if checked == Err(TokenError::Invalid) { ticket.check(&keys.present.masters, now_ms) } else { checked }
    }

    fn seal(&self, random: &dyn Random, context: &str, plain: &[u8]) -> Vec<u8> {
        self.keys.load().newest().at_rest.seal(random, context.as_bytes(), plain)
    }

    fn open(&self, context: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        self.keys.load().all().find_map(|keys| keys.at_rest.open(context.as_bytes(), sealed).ok())
    }

    /// What is stored in `place`, sealed under the newest key. `None`: it is already, or is damaged.
    pub(crate) fn resealed(&self, random: &dyn Random, place: &SecretPlace, sealed: &[u8]) -> Option<Vec<u8>> {
        let context = match place {
            SecretPlace::AccessKey(access) => access.clone(),
            SecretPlace::Webhook(name) => of_webhook(name),
            SecretPlace::JoinToken(id) => of_join_token(id),
            SecretPlace::OldStore(bucket) => of_old_store(*bucket),
            SecretPlace::Provider(tenant, name) => of_provider(*tenant, name),
        };
        let is_newest = self.keys.load().newest().at_rest.open(context.as_bytes(), sealed).is_ok();
        if is_newest { None } else { Some(self.seal(random, &context, &self.open(&context, sealed)?)) }
    }

    /// Seals the secret of an access key for the state.
    pub(crate) fn seal_key_secret(&self, random: &dyn Random, access: &str, secret: &str) -> Vec<u8> {
        self.seal(random, access, secret.as_bytes())
    }

    /// Reverse of [`Keyring::seal_key_secret`]. `None`: the record is damaged, which never counts as a match (S18, S28 of
    /// docs/faults.md).
    pub(crate) fn open_key_secret(&self, access: &str, sealed: &[u8]) -> Option<String> {
        String::from_utf8(self.open(access, sealed)?).ok()
    }

    /// Seals the token of a webhook for the state.
    pub(crate) fn seal_webhook_token(&self, random: &dyn Random, webhook: &WebhookName, token: &str) -> Vec<u8> {
        self.seal(random, &of_webhook(webhook), token.as_bytes())
    }

    /// Reverse of [`Keyring::seal_webhook_token`].
    pub(crate) fn open_webhook_token(&self, webhook: &WebhookName, sealed: &[u8]) -> Option<String> {
        self.open_key_secret(&of_webhook(webhook), sealed)
    }

    /// Seals the secret for the old store of a bucket for the state.
    pub(crate) fn seal_old_store_secret(&self, random: &dyn Random, bucket: BucketId, secret: &[u8]) -> Vec<u8> {
        self.seal(random, &of_old_store(bucket), secret)
    }

    /// Reverse of [`Keyring::seal_old_store_secret`].
    pub(crate) fn open_old_store_secret(&self, bucket: BucketId, sealed: &[u8]) -> Option<Vec<u8>> {
        self.open(&of_old_store(bucket), sealed)
    }

    /// Seals the secret for an identity provider for the state.
    pub(crate) fn seal_provider_secret(
        &self,
        random: &dyn Random,
        tenant: TenantId,
        name: &str,
        secret: &str,
    ) -> Vec<u8> {
        self.seal(random, &of_provider(tenant, name), secret.as_bytes())
    }

    /// Reverse of [`Keyring::seal_provider_secret`].
    pub(crate) fn open_provider_secret(&self, tenant: TenantId, name: &str, sealed: &[u8]) -> Option<String> {
        self.open_key_secret(&of_provider(tenant, name), sealed)
    }

    /// Seals what the holder of a join token proves itself with, for the state.
    pub(crate) fn seal_join_secret(&self, random: &dyn Random, id: &str, secret: &Secret) -> Vec<u8> {
        self.seal(random, &of_join_token(id), secret.expose())
    }

    /// Reverse of [`Keyring::seal_join_secret`]; also takes one that was never sealed. `None`: the row is damaged.
    pub(crate) fn open_join_secret(&self, id: &str, stored: &JoinSecret) -> Option<Secret> {
        match stored {
            JoinSecret::Plain(secret) => Some(Secret::new(*secret)),
            JoinSecret::Sealed(sealed) => Some(Secret::new(self.open(&of_join_token(id), sealed)?.try_into().ok()?)),
        }
    }

    /// Seals what this master says of itself to another. Under the present key: the other may have missed the next.
    pub(crate) fn seal_introduction(&self, random: &dyn Random, plain: &[u8]) -> Vec<u8> {
        self.keys.load().present.introductions().seal(random, &self.node.0.to_be_bytes(), plain)
    }

    /// Reverse of [`Keyring::seal_introduction`] on the master `from`.
    pub(crate) fn open_introduction(&self, from: NodeId, sealed: &[u8]) -> Option<Vec<u8>> {
        self.keys.load().all().find_map(|keys| keys.introductions().open(&from.0.to_be_bytes(), sealed).ok())
    }

    /// The keys of a node for new tokens: the newest that it knows.
    fn token_keys(&self, node: NodeId) -> Arc<TokenKeys> {
        let keys = self.keys.load();
        let next = keys.next.as_ref().filter(|_| keys.confirmed.binary_search(&node).is_ok());
        self.token_keys_by(next.unwrap_or(&keys.present), node)
    }

    fn token_keys_by(&self, by: &KeySet, node: NodeId) -> Arc<TokenKeys> {
        if let Some(keys) = by.nodes.read().unwrap_or_else(PoisonError::into_inner).get(&node) {
            return Arc::clone(keys);
        }
        let keys = Arc::new(TokenKeys::new(KeyId(self.generation.0), node, &self.key_of(by, node)));
        // A receipt may name any number; only so many are kept.
        let mut nodes = by.nodes.write().unwrap_or_else(PoisonError::into_inner);
        if nodes.len() < cairn_common::limits::NODES_MAX {
            nodes.insert(node, Arc::clone(&keys));
        }
        keys
    }
}

/// What the token of a webhook is sealed for. No access key has a colon in its id.
fn of_webhook(name: &WebhookName) -> String {
    format!("webhook:{name}")
}

fn of_old_store(bucket: BucketId) -> String {
    format!("old-store:{}", bucket.0)
}

fn of_join_token(id: &str) -> String {
    format!("join:{id}")
}

fn of_provider(tenant: TenantId, name: &str) -> String {
    format!("provider {} {}", tenant.0, name.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::{BootCount, VolumeId};
    use cairn_common::seam::OsRandom;

    fn keyring(byte: u8) -> Keyring {
        Keyring::new(ClusterKey::new(Secret::new([byte; 32])), Generation(1), NodeId(1))
    }

    /// The same with what a row says.
    fn following(byte: u8, row: &ClusterKeysRow) -> Option<Keyring> {
        let keyring = keyring(byte);
        keyring.keys.store(Arc::new(keyring.opened(row)?));
        Some(keyring)
    }

    #[test]
    fn what_was_made_with_either_key_counts_until_the_rotation_ends() {
        let before = keyring(5);
        let mut row = ClusterKeysRow {
            number: 1,
            begun: Stamp(1),
            is_rotating: true,
            keys: before.new_cluster_key(&OsRandom),
            confirmed: vec![NodeId(2)],
        };
        let during = following(5, &row).unwrap();
        let next = *during.keys.load().newest().cluster_key.expose();
        let address = ChunkAddress::of(Domain(1), b"x");
        let receipt = |ring: &Keyring| {
            ring.token_keys_by(ring.keys.load().newest(), NodeId(2)).receipt(
                &address,
                1,
                VolumeId(1),
                BootCount(1),
                WindowId(1),
            )
        };
        let (old_receipt, new_receipt) = (receipt(&before), receipt(&during));
        let (old_ticket, new_ticket) = [&before, &during].map(|ring| ring.ticket(ManifestId(1), Domain(1), 9)).into();
        let sealed = before.seal_key_secret(&OsRandom, "AK1", "secret");
        assert!(
            during.check_receipt(&old_receipt, &address).is_ok()
                && during.check_receipt(&new_receipt, &address).is_ok()
        );
        assert!(during.check_ticket(&old_ticket, 9).is_ok() && during.check_ticket(&new_ticket, 9).is_ok());
        assert_eq!(during.open_key_secret("AK1", &sealed).as_deref(), Some("secret"));
        let place = SecretPlace::AccessKey("AK1".to_owned());
        let resealed = during.resealed(&OsRandom, &place, &sealed).unwrap();
        assert_eq!(during.resealed(&OsRandom, &place, &resealed), None, "it is done once");

        // Nodes that do not know the next key keep using the present one, and so do connections.
        let read = |ring: &Keyring, node| ring.read_token(NodeId(node), &address, 9);
        assert!(read(&during, 2) != read(&before, 2) && read(&during, 3) == read(&before, 3));
        assert_eq!(during.node_handshake(NodeId(2)).expose(), before.node_handshake(NodeId(2)).expose());
        assert_eq!(during.cluster_key(), before.cluster_key());

        row.is_rotating = false;
        let by_file = |key| {
            let ring = Keyring::new(ClusterKey::new(Secret::new(key)), Generation(1), NodeId(1));
            ring.keys.store(Arc::new(ring.opened(&row).unwrap()));
            ring
        };
        for after in [by_file([5; 32]), by_file(next)] {
            assert_eq!(after.cluster_key(), next);
            assert!(
                after.check_receipt(&old_receipt, &address).is_err()
                    && after.check_receipt(&new_receipt, &address).is_ok()
            );
            assert!(after.check_ticket(&old_ticket, 9).is_err() && after.check_ticket(&new_ticket, 9).is_ok());
            assert_eq!(after.open_key_secret("AK1", &sealed), None);
            assert_eq!(after.open_key_secret("AK1", &resealed).as_deref(), Some("secret"));
            assert_eq!(after.encryption().expose(), before.encryption().expose(), "encrypted files stay readable");
        }
        assert!(following(6, &row).is_none(), "another cluster's key");
    }

    /// A process may have begun with a key from before either of them.
    #[test]
    fn a_master_proves_itself_with_either_key_after_a_second_rotation() {
        let ring = keyring(5);
        ring.learn(Secret::new([6; 32]), Some(Secret::new([7; 32])));
        let offered: Vec<[u8; 32]> = ring.next_secret.all().iter().map(|secret| *secret.expose()).collect();
        assert_eq!(offered, [7, 6].map(|byte| *keyring(byte).node_handshake(NodeId(1)).expose()));
    }

    #[test]
    fn a_master_can_start_with_the_keys_that_open_what_its_state_says_of_them() {
        let before = keyring(5);
        let keys = before.new_cluster_key(&OsRandom);
        let row = ClusterKeysRow { number: 1, begun: Stamp(1), is_rotating: true, keys, confirmed: Vec::new() };
        let next = *following(5, &row).unwrap().keys.load().newest().cluster_key.expose();
        assert_eq!([[5; 32], next, [6; 32]].map(|key| before.is_opened_by(key, &row)), [true, true, false]);
    }

    #[test]
    fn a_sealed_key_opens_for_its_own_id_only() {
        let keyring = keyring(5);
        let sealed = keyring.seal_key_secret(&OsRandom, "AK1", "secret");
        assert_eq!(keyring.open_key_secret("AK1", &sealed).as_deref(), Some("secret"));
        assert_eq!(keyring.open_key_secret("AK2", &sealed), None);
        assert_eq!(keyring.open_key_secret("AK1", &sealed[1..]), None);
    }
}
