//! The periodic check of a directory's users: their groups follow it, and the keys of those who have left stop.
//!
//! Only a complete answer counts. Every gateway checks by itself, so none has to be chosen, and the masters ignore what they know already.

use super::connection::DirectoryError;
use super::directory;
use crate::federation::{Federation, FederationError};
use crate::limits::{DIRECTORY_CHECK_MS, DIRECTORY_FIRST_CHECK_MS, SUBJECTS_PER_PAGE};
use cairn_common::iam::{Claims, Entity, Page};
use cairn_common::wire::master::MasterError;
use futures::future::join_all;
use std::time::Duration;

impl Federation {
    /// Checks all directories until it is dropped, which is always safe.
    pub(crate) async fn watch_directories(&self) -> ! {
        let clock = &self.context.clock;
        clock.sleep(Duration::from_millis(DIRECTORY_FIRST_CHECK_MS)).await;
        loop {
            let next = clock.sleep(Duration::from_millis(DIRECTORY_CHECK_MS));
            match self.providers().await {
                Ok(providers) => self.check_directories(&providers).await,
                Err(error) => tracing::debug!(%error, "cannot read the providers"),
            }
            next.await;
        }
    }

    /// At the same time, so that a slow one delays no other.
    async fn check_directories(&self, providers: &[Entity]) {
        let mut checks = Vec::new();
        for entity in providers.iter().filter(|entity| directory(entity).is_some()) {
            checks.push(async move {
                if let Err(error) = self.check_directory(entity).await {
                    tracing::warn!(provider = entity.name.name, %error, "not all users of a directory were checked");
                }
            });
        }
        join_all(checks).await;
    }

    /// A user who cannot be checked stays as it is, and the others are checked all the same. Returns the last failure.
    async fn check_directory(&self, entity: &Entity) -> Result<(), FederationError> {
        let failed = |error: DirectoryError| FederationError::Unreachable(error.to_string());
        let mut people = self.people_of(entity).await.map_err(failed)?;
        let (provider, mut after, mut outcome) = (entity.name.id, None, Ok(()));
        loop {
            let page = Page { after, limit: SUBJECTS_PER_PAGE };
            let (subjects, next) = self.context.own_client().subjects(provider, page).await?;
            for subject in subjects {
                let claims = match people.by_subject(&subject).await {
                    Ok(Some(person)) => people.claims(&person).await,
                    Ok(None) => Ok(Claims::new()),
                    Err(error) => Err(error),
                };
                match claims {
                    Ok(claims) => match self.update_user(provider, subject, claims).await {
                        Err(error @ FederationError::Master(MasterError::Refused(_))) => outcome = Err(error),
                        updated => updated?,
                    },
                    Err(error @ DirectoryError::Refused(_)) => outcome = Err(failed(error)),
                    Err(error @ DirectoryError::Unusable(_)) => return Err(failed(error)),
                }
            }
            if next.is_none() {
                return outcome;
            }
            after = next;
        }
    }
}
