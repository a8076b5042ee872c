//! The high-level API: paths are strings, bodies are ordinary Rust types, and the protocol is hidden.
//!
//! Everything here is a thin wrapper around [`Client`], which does the work and has everything besides files: versions, history,
//! policies, administration.

mod body;
mod error;
mod get;
mod metadata;
mod put;

pub use body::Body;
#[cfg(feature = "object_store")]
pub(crate) use error::About;
pub use error::StoreError;
pub use get::{Download, Get};
#[cfg(feature = "object_store")]
pub(crate) use metadata::time_of;
pub use metadata::{Entry, Metadata, PutResult};
pub use put::Put;

use crate::address::Address;
use crate::client::Client;
use crate::options::ClientConfig;
use crate::relay::DirectMode;
use crate::settings::{ConfigFile, ConnectionSettings, Overrides, SettingsError, variable};
use cairn_common::file::Condition;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::seam::Pool;
use cairn_common::wire::command::DeleteOutcome;
use cairn_common::wire::master::{ListAfter, ListRequest, ReadOutcome};
use error::OrPath as _;
use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};

/// The files of a cluster.
///
/// Paths are those of the command line: `bucket/key` or `cairn://bucket/key`. Keys are taken literally. A store is cheap to clone, and its
/// clones share connections; use one for all tasks of a program.
///
/// ```no_run
/// # async fn example() -> Result<(), cairn_client::StoreError> {
/// use cairn_client::{Store, StoreError};
/// use futures::TryStreamExt as _;
///
/// let store = Store::from_env().await?;
/// store.put("photos/hello.txt", "Hello!").await?;
/// let hello = store.get("photos/hello.txt").bytes().await?;
/// let start = store.get("photos/hello.txt").range(0..4).bytes().await?;
///
/// let mut files = store.list("photos");
/// while let Some(file) = files.try_next().await? {
///     println!("{} has {} bytes", file.path, file.size);
/// }
/// match store.head("photos/none").await {
///     Err(StoreError::NotFound { .. }) => println!("it is not there"),
///     found => println!("{} bytes", found?.size),
/// }
/// store.close().await;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Store {
    client: Client,
}

/// Everything that [`Client`] can do besides, with the same connections.
impl From<Client> for Store {
    fn from(client: Client) -> Store {
        Store { client }
    }
}

impl Store {
    /// The cluster that the command line would talk to from here, with the same credentials: by the variables `CAIRN_MASTERS` or `CAIRN_ENDPOINT`,
    /// `CAIRN_ACCESS_KEY` and `CAIRN_SECRET_KEY` or `CAIRN_KEY_FILE`, `CAIRN_CA_FILE` and `CAIRN_PROFILE`, and the profiles in
    /// `~/.config/cairn/config.toml` ([`settings`](crate::settings)).
    ///
    /// Fails within about a second with [`StoreError::Unavailable`], which names the addresses, if no server listens there.
    pub async fn from_env() -> Result<Store, StoreError> {
        Store::from_settings(|file| file.current(&Overrides::default(), variable)).await
    }

    /// The cluster of a profile of `~/.config/cairn/config.toml`, whatever the environment says. Otherwise as [`Store::from_env`].
    pub async fn from_profile(name: &str) -> Result<Store, StoreError> {
        let name = name.to_owned();
        Store::from_settings(move |file| file.named(&name)).await
    }

    async fn from_settings(
        choose: impl FnOnce(ConfigFile) -> Result<ConnectionSettings, SettingsError> + Send + 'static,
    ) -> Result<Store, StoreError> {
        let read = move || {
            let settings = choose(ConfigFile::of_user()?)?;
            let endpoint = settings.one_address().map(str::to_owned);
            let config = if endpoint.is_some() { settings.client_config_anywhere() } else { settings.client_config() };
            config.map(|config| (endpoint, settings.endpoint, config))
        };
        let (one_address, endpoint, config) = Pool::new(1).run(read).await?;
        let client = match one_address {
            Some(address) => Client::connect_through(&address, DirectMode::Auto, config.clone()).await?,
            None => Client::connect(config.clone()).await?,
        };
        Ok(client.with_encryption(config, endpoint).into())
    }

    /// The cluster that `config` names. Otherwise as [`Store::from_env`].
    pub async fn connect(config: ClientConfig) -> Result<Store, StoreError> {
        Ok(Client::connect(config.clone()).await?.with_encryption(config, None).into())
    }

    /// The underlying client: for versions, history, snapshots, atomic changes of several files, and administration.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Stores a file, or replaces it. `body`: text, bytes, a [`tokio::fs::File`], or any stream or reader ([`Body`]).
    ///
    /// Nothing happens before the returned [`Put`] is awaited; it takes conditions, a content type and metadata. `Ok`: the bytes are
    /// fsynced on a majority of their replicas, and every later read sees them. Dropped before it ends: as a rule nothing is stored, but the
    /// file may be there whole, if everything had been sent.
    pub fn put(&self, path: impl AsRef<str>, body: impl Into<Body>) -> Put {
        Put::new(&self.client, path.as_ref(), body.into())
    }

    /// Reads a file: [`.bytes()`](Get::bytes) for all of it, [`.range(0..100)`](Get::range) for a part, or await it for a [`Download`], which is a
    /// stream.
    ///
    /// Every byte was checked against its hash. A file that is replaced or removed meanwhile is read to its end as it was.
    pub fn get(&self, path: impl AsRef<str>) -> Get {
        Get::new(&self.client, path.as_ref())
    }

    /// A file's metadata. [`StoreError::NotFound`] if it does not exist. Cancel-safe.
    pub async fn head(&self, path: impl AsRef<str>) -> Result<Metadata, StoreError> {
        let path = file(path.as_ref())?;
        let info = match self.client.stat(&path, Condition::default()).await.or_path(&path)? {
            ReadOutcome::Here(info) => info,
            // Only an answer to a condition.
            ReadOutcome::NotModified(info) => *info,
        };
        Ok(Metadata::new(&path, info))
    }

    /// The same as [`Store::head`].
    pub async fn stat(&self, path: impl AsRef<str>) -> Result<Metadata, StoreError> {
        self.head(path).await
    }

    /// Whether there is a file. Cancel-safe.
    pub async fn exists(&self, path: impl AsRef<str>) -> Result<bool, StoreError> {
        match self.head(path).await {
            Ok(_) => Ok(true),
            Err(StoreError::NotFound { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// All files below a bucket or a directory in it, at any depth, in the order of their keys. `photos/2026` means what is in the
    /// directory `2026`: neither `photos/2026-old/x` nor a file `photos/2026`.
    ///
    /// Comes page by page as it is read, and may be dropped at any time. Files that are stored or removed meanwhile may or may not come.
    pub fn list(&self, prefix: impl AsRef<str>) -> BoxStream<'static, Result<Entry, StoreError>> {
        let text = prefix.as_ref().to_owned();
        let (bucket, key) = match place(&text) {
            Ok(place) => place,
            Err(error) => return stream::iter([Err(error)]).boxed(),
        };
        let prefix = if key.is_empty() || key.ends_with('/') { key } else { format!("{key}/") };
        let (after, limit) = (ListAfter::Start, LIST_MAX_KEYS);
        let request = ListRequest { bucket: bucket.clone(), prefix, delimiter: None, after, limit, at: None };
        let pages = self.client.list_pages(request).map(move |page| page.or_path(&text));
        let files = pages.map_ok(move |page| {
            let bucket = bucket.clone();
            stream::iter(page.files).map(move |file| Ok(Entry::new(&bucket, file)))
        });
        files.try_flatten().boxed()
    }

    /// Removes a file. A missing file is not an error. `Ok`: no later read sees it; the bucket's history and versions may keep it. Dropped
    /// before it ends: it may or may not be removed.
    pub async fn delete(&self, path: impl AsRef<str>) -> Result<(), StoreError> {
        let path = file(path.as_ref())?;
        let files = vec![(path.key.clone(), Condition::default())];
        match self.client.delete(&path.bucket, files).await.or_path(&path)?[..] {
            [DeleteOutcome::Locked] => {
                Err(StoreError::Denied { path: path.to_string(), reason: "it is locked".to_owned() })
            }
            _ => Ok(()),
        }
    }

    /// Copies a file, with its content type and metadata, and replaces the destination. Moves no data, unless it has to be encrypted. The bucket may
    /// be another one. Durable as [`Store::put`]; dropped before it ends, it may or may not have happened.
    pub async fn copy(&self, from: impl AsRef<str>, to: impl AsRef<str>) -> Result<PutResult, StoreError> {
        let (from, to) = (file(from.as_ref())?, file(to.as_ref())?);
        Ok(self.client.copy_encrypting(&from, &to, Condition::default()).await.or_path(&from)?.into())
    }

    /// Renames a file within its bucket, atomically, and replaces the destination. Durable as [`Store::put`]; dropped before it
    /// ends, it may or may not have happened.
    pub async fn rename(&self, from: impl AsRef<str>, to: impl AsRef<str>) -> Result<PutResult, StoreError> {
        let (from, to) = (file(from.as_ref())?, file(to.as_ref())?);
        if from.bucket != to.bucket {
            let reason = format!("it cannot be moved to bucket {}: copy it, then delete it", to.bucket);
            return Err(StoreError::Invalid { path: from.to_string(), reason });
        }
        let any = Condition::default;
        Ok(self.client.rename(&from, any(), &to.key, any()).await.or_path(&from)?.into())
    }

    /// Makes a bucket. [`StoreError::AlreadyExists`] if the name is taken, by any tenant.
    pub async fn create_bucket(&self, name: &str) -> Result<(), StoreError> {
        let bucket = BucketName::new(name).or_path(name)?;
        self.client.create_bucket(&bucket, None).await.or_path(name).map(drop)
    }

    /// Removes a bucket. [`StoreError::Conflict`] if anything is in it.
    pub async fn delete_bucket(&self, name: &str) -> Result<(), StoreError> {
        let bucket = BucketName::new(name).or_path(name)?;
        self.client.delete_bucket(&bucket).await.or_path(name)
    }

    /// The names of all buckets that the key may see, in order.
    pub async fn buckets(&self) -> Result<Vec<String>, StoreError> {
        let buckets = self.client.buckets().await.or_path("")?;
        Ok(buckets.into_iter().map(|bucket| bucket.name.into()).collect())
    }

    /// Waits, for ten seconds at most, until the last replicas of what was stored are written, and ends the session. To be called before
    /// the program ends; without it nothing is lost, but the cluster has to make those replicas itself. No clone can write afterwards.
    pub async fn close(&self) {
        self.client.close().await;
    }
}

/// The bucket of a path, and the text after it.
fn place(text: &str) -> Result<(BucketName, String), StoreError> {
    let invalid = |reason: String| StoreError::Invalid { path: text.to_owned(), reason };
    let address: Address = text.parse().map_err(|error| invalid(format!("{error}; write bucket/key")))?;
    match address.profile {
        None => Ok((address.bucket, address.key.unwrap_or_default())),
        Some(profile) => Err(invalid(format!(
            "a store is of one cluster: open that of the profile with Store::from_profile({profile:?})"
        ))),
    }
}

/// The path of a file.
fn file(text: &str) -> Result<FilePath, StoreError> {
    let (bucket, key) = place(text)?;
    let key = Key::new(key).map_err(|_| StoreError::Invalid {
        path: text.to_owned(),
        reason: "it is a bucket; a file is bucket/key".to_owned(),
    })?;
    Ok(FilePath { bucket, key })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_those_of_the_command_line() {
        let wanted = FilePath::new("photos", "2026/a b//").unwrap();
        for text in ["photos/2026/a b//", "cairn://photos/2026/a b//"] {
            assert_eq!(file(text).unwrap(), wanted);
        }
        assert_eq!(place("photos").unwrap(), place("cairn://photos/").unwrap());
        for (text, told) in [
            ("photos", "bucket/key"),
            ("photos/", "bucket/key"),
            ("/photos/a", "bucket name"),
            ("s3://photos/a", "bucket name"),
            ("cairn://work@photos/a", "from_profile(\"work\")"),
        ] {
            let error = file(text).unwrap_err();
            assert!(matches!(&error, StoreError::Invalid { path, .. } if path == text), "{error:?}");
            assert!(error.to_string().contains(told), "{error}");
        }
    }
}
