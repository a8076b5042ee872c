//! The seam to a directory, and the only place that uses `ldap3`.

use crate::federation::{in_time, trust_of};
use crate::limits::DIRECTORY_ENTRIES_MAX;
use async_trait::async_trait;
use cairn_common::iam::{Ldap, Provider, SecretText};
use cairn_common::seam::{Clock, tls_config};
use ldap3::asn1::StructureTag;
use ldap3::{LdapConnAsync, LdapConnSettings, LdapError, LdapResult, Scope, SearchOptions, SearchResult};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::JoinSet;

/// Result codes (RFC 4511, appendix A).
const SUCCESS: u32 = 0;
const BUSY: u32 = 51;
const UNAVAILABLE: u32 = 52;

/// What is asked of a directory.
#[async_trait]
pub(super) trait Directory: Send {
    /// All entries below `base` that match, or an error: never a part of them.
    async fn search(&mut self, base: &str, filter: &str, attributes: &[&str]) -> Result<Vec<Entry>, DirectoryError>;

    /// Whether this is the password of an entry.
    async fn accepts(&mut self, dn: &str, password: &str) -> Result<bool, DirectoryError>;
}

/// An entry of a directory.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) dn: String,
    /// By their names in lower case.
    pub(super) attributes: BTreeMap<String, Vec<Vec<u8>>>,
}

/// Why a directory has not answered a question.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum DirectoryError {
    /// It will answer no other either.
    #[error("{0}")]
    Unusable(String),
    /// It may answer others.
    #[error("{0}")]
    Refused(String),
}

/// A connection that is bound as the provider's service account. Dropping it closes it.
pub(super) struct Connection {
    ldap: ldap3::Ldap,
    clock: Arc<dyn Clock>,
    bind_dn: String,
    bind_password: SecretText,
    _driver: JoinSet<Result<(), LdapError>>,
}

impl Connection {
    /// If StartTLS fails, so does this, before any password is sent.
    pub(super) async fn open(
        provider: &Provider,
        settings: &Ldap,
        clock: Arc<dyn Clock>,
    ) -> Result<Connection, DirectoryError> {
        // An anonymous search may find nobody, and all would count as gone.
        let bind_password = provider.secret.clone().filter(|secret| !secret.plain().is_empty());
        let bind_password =
            bind_password.ok_or_else(|| DirectoryError::Unusable("it has no password for its bind DN".to_owned()))?;
        let mut options = LdapConnSettings::new().set_starttls(settings.start_tls);
        if settings.start_tls || settings.url.starts_with("ldaps:") {
            options = options.set_config(Arc::new(tls_config(&trust_of(provider)).map_err(DirectoryError::Unusable)?));
        }
        let doing = if settings.start_tls { "connecting with StartTLS" } else { "connecting" };
        let (socket, ldap) = ask(&*clock, doing, LdapConnAsync::with_settings(options, &settings.url)).await?;
        let mut driver = JoinSet::new();
        driver.spawn(socket.drive());
        let mut connection =
            Connection { ldap, clock, bind_dn: settings.bind_dn.clone(), bind_password, _driver: driver };
        connection.bind_as_service().await?;
        Ok(connection)
    }

    async fn bind_as_service(&mut self) -> Result<(), DirectoryError> {
        let bind = self.ldap.simple_bind(&self.bind_dn, self.bind_password.plain());
        match ask(&*self.clock, "binding", bind).await? {
            LdapResult { rc: SUCCESS, .. } => Ok(()),
            result => Err(DirectoryError::Unusable(format!("it refuses the bind DN or its password: {result}"))),
        }
    }
}

#[async_trait]
impl Directory for Connection {
    async fn search(&mut self, base: &str, filter: &str, attributes: &[&str]) -> Result<Vec<Entry>, DirectoryError> {
        let ldap = self.ldap.with_search_options(SearchOptions::new().sizelimit(i32::from(DIRECTORY_ENTRIES_MAX)));
        let attributes: Vec<String> = attributes.iter().map(|name| (*name).to_owned()).collect();
        let search = ldap.search(base, Scope::Subtree, filter, attributes);
        let SearchResult(entries, result) = ask(&*self.clock, "searching", search).await?;
        if result.rc != SUCCESS {
            return Err(DirectoryError::Refused(format!("a search below {base:?} fails: {result}")));
        }
        let entries: Option<Vec<Entry>> = entries.into_iter().map(|entry| read_entry(entry.0)).collect();
        entries.ok_or_else(|| DirectoryError::Refused("it sends a malformed entry".to_owned()))
    }

    async fn accepts(&mut self, dn: &str, password: &str) -> Result<bool, DirectoryError> {
        let result = ask(&*self.clock, "binding", self.ldap.simple_bind(dn, password)).await?;
        match result.rc {
            SUCCESS => self.bind_as_service().await.map(|()| true),
            BUSY | UNAVAILABLE => Err(DirectoryError::Unusable(format!("it checks no password now: {result}"))),
            // Servers have many codes for a locked or expired account, and each would tell that it exists.
            _ => Ok(false),
        }
    }
}

async fn ask<T>(
    clock: &dyn Clock,
    doing: &str,
    answer: impl Future<Output = Result<T, LdapError>>,
) -> Result<T, DirectoryError> {
    let answer = in_time(clock, answer).await.and_then(|answer| answer.map_err(|error| error.to_string()));
    answer.map_err(|reason| DirectoryError::Unusable(format!("{doing} fails: {reason}")))
}

/// A `SearchResultEntry`. The library's own reader panics on a malformed one.
fn read_entry(entry: StructureTag) -> Option<Entry> {
    let pair = |tag: StructureTag| {
        let [name, list]: [StructureTag; 2] = tag.expect_constructed()?.try_into().ok()?;
        Some((String::from_utf8(name.expect_primitive()?).ok()?, list.expect_constructed()?))
    };
    let (dn, attributes) = pair(entry)?;
    let attributes = attributes.into_iter().map(|attribute| {
        let (name, values) = pair(attribute)?;
        let values: Option<Vec<_>> = values.into_iter().map(StructureTag::expect_primitive).collect();
        Some((name.to_ascii_lowercase(), values?))
    });
    Some(Entry { dn, attributes: attributes.collect::<Option<_>>()? })
}
