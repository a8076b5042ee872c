//! LDAP: the sign-in with a password, and the check for [`leavers`].
//!
//! [`people`] knows what to ask a directory, and [`connection`] how. A connection serves one sign-in or one check, so none goes stale.

mod connection;
mod leavers;
mod people;

use self::connection::{Connection, DirectoryError};
use self::people::{People, fold};
use super::{Federation, FederationError, invalid, provider_failed};
use crate::limits::{LOGIN_NAME_MAX_BYTES, WRONG_PASSWORD_MS};
use crate::shares::Sharer;
use cairn_common::iam::{
    Claims, Entity, GatewayRequest, IamId, IssuedKey, Ldap, Protocol, Provider, SignIn, SignInFor,
};
use cairn_common::listen::Peer;
use std::sync::Arc;
use std::time::Duration;

impl Federation {
    /// Signs a person of a directory in. `provider`: `None` for the only directory.
    pub(crate) async fn sign_in_with_password(
        &self,
        provider: Option<IamId>,
        name: &str,
        password: &str,
        purpose: SignInFor,
        peer: Option<Peer>,
    ) -> Result<IssuedKey, FederationError> {
        let providers = self.providers().await?;
        let entity = choose_directory(&providers, provider)?;
        let (provider, now) = (entity.name.id, self.context.clock.monotonic());
        let permit = self.directory_connections.try_acquire(Sharer::at(peer)).ok_or(FederationError::Throttled)?;
        let network = peer.map(|peer| peer.network().to_string()).unwrap_or_default();
        let by_address = self.guesses_by_address.attempt(&network, now).ok_or(FederationError::Throttled)?;
        let by_name = self.guesses_by_name.attempt(&format!("{} {}", provider.0, fold(name)), now);
        let by_name = by_name.ok_or(FederationError::Throttled)?;
        let earliest_refusal = self.context.clock.sleep(Duration::from_millis(WRONG_PASSWORD_MS));
        let checked = self.check_password(entity, name, password).await;
        drop(permit);
        let Some(checked) = checked.transpose() else {
            // Or the time would tell whether there was a password to check.
            earliest_refusal.await;
            return Err(FederationError::WrongPassword);
        };
        by_address.refund();
        by_name.refund();
        let (subject, claims) = checked.map_err(|error| {
            // Anybody gets this answer, and the reason may name the directory's entries.
            tracing::warn!(provider = entity.name.name, %error, "a directory cannot check a sign-in");
            let name = &entity.name.name;
            FederationError::Unreachable(format!(
                "the provider {name:?} cannot be asked now; an administrator finds the reason in the gateway's log"
            ))
        })?;
        let name = claims.get("name").and_then(|names| names.first()).cloned().unwrap_or_default();
        let address = peer.map(|peer| peer.address.to_string());
        self.vouch(GatewayRequest::SignIn(SignIn { provider, subject, name, claims, purpose, address })).await
    }

    /// Fails unless a directory takes its bind DN, and can be searched for people and for groups.
    pub(super) async fn probe_directory(&self, entity: &Entity) -> Result<(), FederationError> {
        let probe = async { self.people_of(entity).await?.probe().await };
        probe.await.map_err(|error| provider_failed(&entity.name.name, &error.to_string()))
    }

    /// The subject and the claims of a person; `None`: there is none with this name and password.
    async fn check_password(
        &self,
        entity: &Entity,
        name: &str,
        password: &str,
    ) -> Result<Option<(String, Claims)>, DirectoryError> {
        // A bind without a password is an anonymous one, and succeeds (RFC 4513, section 5.1.2).
        if password.is_empty() || !(1..=LOGIN_NAME_MAX_BYTES).contains(&name.trim().len()) {
            return Ok(None);
        }
        let mut people = self.people_of(entity).await?;
        let Some(person) = people.authenticate(name, password).await? else { return Ok(None) };
        let claims = people.claims(&person).await?;
        Ok(Some((person.subject, claims)))
    }

    async fn people_of(&self, entity: &Entity) -> Result<People<Connection>, DirectoryError> {
        let (provider, settings) =
            directory(entity).ok_or_else(|| DirectoryError::Unusable("it is no directory".to_owned()))?;
        let connection = Connection::open(provider, settings, Arc::clone(&self.context.clock)).await?;
        Ok(People::new(connection, settings.clone()))
    }
}

fn directory(entity: &Entity) -> Option<(&Provider, &Ldap)> {
    let provider = entity.provider()?;
    if let Protocol::Ldap(settings) = &provider.settings.protocol { Some((provider, settings)) } else { None }
}

/// A password goes to one directory, never to each in turn: they may be of different owners.
fn choose_directory(providers: &[Entity], id: Option<IamId>) -> Result<&Entity, FederationError> {
    let mut directories = providers.iter().filter(|it| directory(it).is_some() && id.is_none_or(|id| it.name.id == id));
    match (directories.next(), directories.next()) {
        (Some(only), None) => Ok(only),
        (Some(_), Some(_)) => Err(invalid("there are several directories; name one: cairn login URL --provider NAME")),
        (None, _) if id.is_some() => Err(invalid("this provider takes no password; sign in through a browser")),
        (None, _) => Err(invalid("no directory is registered; an administrator adds one with cairn admin provider")),
    }
}
