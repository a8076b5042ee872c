//! Access keys that a test makes.

use super::sign::Signer;
use super::{SECRET, TestGateway};
use cairn_admin::grants::parse_grant;
use cairn_client::NewAccessKey;
use cairn_common::ids::TenantId;
use cairn_common::seam::Clock as _;
use std::time::Duration;

/// A key to be made by [`TestGateway::add_key`].
pub(crate) struct TestKey {
    signer: Signer,
    new: NewAccessKey,
    lifetime: Option<Duration>,
}

impl TestKey {
    /// A key of the first tenant that may do nothing, with the secret [`SECRET`].
    pub(crate) fn new(access: &str) -> TestKey {
        let new = NewAccessKey { name: access.to_owned(), ..NewAccessKey::default() };
        TestKey { signer: Signer::of(access, SECRET), new, lifetime: None }
    }

    /// Adds a grant, written as on the command line: `bucket/prefix=read,write`, `*=all`, `monitoring`.
    pub(crate) fn grant(mut self, grant: &str) -> TestKey {
        self.new.grants.push(parse_grant(grant).unwrap());
        self
    }

    pub(crate) fn tenant(mut self, number: u32) -> TestKey {
        self.new.tenant = Some(TenantId(number));
        self
    }

    pub(crate) fn cluster_admin(mut self, is_admin: bool) -> TestKey {
        self.new.cluster_admin = is_admin;
        self
    }

    pub(crate) fn secret(mut self, secret: &str) -> TestKey {
        self.signer.secret = secret.to_owned();
        self
    }

    /// It expires when time has advanced by so much.
    pub(crate) fn expires_in(mut self, lifetime: Duration) -> TestKey {
        self.lifetime = Some(lifetime);
        self
    }
}

impl TestGateway {
    /// Makes a key, and returns what signs with it.
    pub(crate) async fn add_key(&self, TestKey { signer, new, lifetime }: TestKey) -> Signer {
        let given = Some((signer.access.clone(), signer.secret.clone()));
        let expires_ms = lifetime.map(|lifetime| self.clock.wall_ms() + lifetime.as_millis() as u64);
        self.admin.create_key_for(NewAccessKey { given, expires_ms, ..new }).await.unwrap();
        signer
    }
}
