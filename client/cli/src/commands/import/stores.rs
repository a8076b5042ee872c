//! Where both stores are, and with which keys they are asked.

use super::aws_config::AwsConfig;
use super::aws_key::{KeySource, TokenService};
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::gateway_client::GatewayClient;
use crate::profile::variable;
use crate::relayed_s3;
use crate::s3_client::{S3Body, S3Call, S3Client};
use crate::sigv4::{Endpoint, RegionArgs, endpoint, signer};
use cairn_common::import::ImportOptions;
use cairn_common::old_store::OldStore;
use cairn_common::seam::{Clock as _, SystemClock, TlsTrust};
use cairn_common::text::read_text;
use cairn_import::S3Bucket;
use clap::Args;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The least time between two renewals of a key.
const RENEWAL_PAUSE_MIN: Duration = Duration::from_secs(1);

/// How the old store is reached. Its key is in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in a profile.
#[derive(Args, Debug)]
pub(super) struct OldStoreArgs {
    /// Profile in ~/.aws with the key or role and the region of the old store [env: AWS_PROFILE]
    #[arg(long, value_name = "NAME")]
    source_profile: Option<String>,
    /// Region of the old store [env: AWS_REGION]
    #[arg(long, value_name = "NAME")]
    source_region: Option<String>,
    /// PEM file with certificates to trust for the old store
    #[arg(long, value_name = "FILE")]
    source_ca_file: Option<PathBuf>,
}

/// The old store, and the key that it is asked with.
pub(super) struct SourceStore {
    pub(super) client: S3Client,
    trust: TlsTrust,
    region: String,
    /// `None`: requests are not signed.
    key_source: Option<KeySource>,
    /// When the first key ends, in milliseconds since 1970.
    expires_ms: Option<u64>,
}

/// The S3 API of Cairn.
pub(super) async fn cairn(
    session: &CommandContext,
    profile: Option<&str>,
    region: &RegionArgs,
) -> Result<Arc<S3Client>, Failure> {
    let settings = session.clients.settings(profile)?;
    if settings.one_address().is_some() && settings.s3_endpoint.is_none() {
        return Ok(Arc::new(relayed_s3::client(
            GatewayClient::new(&settings)?,
            signer(&settings, &region.region).await?,
        )));
    }
    let settings = session.clients.with_s3(profile).await?;
    let trust = settings.ca_file.clone().map_or(TlsTrust::System, TlsTrust::File);
    Ok(Arc::new(S3Client::new(&trust, endpoint(&settings)?, Some(signer(&settings, &region.region).await?), "Cairn")?))
}

/// A bucket behind it.
pub(super) fn in_cairn(client: &Arc<S3Client>, name: &str) -> Arc<S3Bucket> {
    Arc::new(S3Bucket { client: Arc::clone(client), name: name.to_owned(), address: format!("cairn://{name}") })
}

/// The address of the store, a bucket in it, and the prefix of keys.
pub(super) fn split(source: &str) -> Result<(&str, Option<&str>, &str), Failure> {
    let Some(host) =
        ["http://", "https://"].into_iter().find_map(|scheme| source.strip_prefix(scheme).map(|_| scheme.len()))
    else {
        let failure = Failure::new(Exit::Usage, "it is no address of an S3 store").at(source);
        return Err(failure.advise(
            "write http://HOST:PORT/BUCKET. The disks of another store cannot be read: start its server on them, and import from that",
        ));
    };
    let end = source[host..].find('/').map_or(source.len(), |slash| host + slash);
    let (store, path) = (&source[..end], source[end..].trim_start_matches('/'));
    let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
    Ok((store, Some(bucket).filter(|bucket| !bucket.is_empty()), prefix))
}

impl SourceStore {
    /// Finds region and key. Nothing is sent to the store, unless it is where a role is assumed.
    pub(super) async fn new(
        session: &CommandContext,
        args: &OldStoreArgs,
        address: &str,
    ) -> Result<SourceStore, Failure> {
        let (store, trust) =
            (Endpoint::parse(address)?, args.source_ca_file.clone().map_or(TlsTrust::System, TlsTrust::File));
        let (region, key_source) = region_and_key(args)?;
        let key = match &key_source {
            Some(source) => {
                Some(source.key(session, &TokenService { trust: &trust, store: &store, region: &region }).await?)
            }
            None => None,
        };
        let expires_ms = key.as_ref().and_then(|key| key.expires_ms);
        let client = S3Client::foreign(&trust, store, key.map(|key| key.signer(&region)), "the old store")?;
        Ok(SourceStore { client, trust, region, key_source, expires_ms })
    }

    /// Obtains the key anew whenever half of its time has passed.
    pub(super) async fn renew_key(&self, session: &CommandContext) -> ! {
        let (clock, mut expires_ms) = (SystemClock::new(), self.expires_ms);
        let service = TokenService { trust: &self.trust, store: self.client.endpoint(), region: &self.region };
        let mut pause_min = RENEWAL_PAUSE_MIN;
        while let Some((source, until_ms)) = self.key_source.as_ref().zip(expires_ms) {
            clock.sleep(Duration::from_millis(until_ms.saturating_sub(clock.wall_ms()) / 2).max(pause_min)).await;
            match source.key(session, &service).await {
                Ok(key) => {
                    (expires_ms, pause_min) = (key.expires_ms, RENEWAL_PAUSE_MIN);
                    self.client.renew(key.signer(&self.region));
                }
                Err(failure) => {
                    session.out.note(&format!("the key of the old store was not renewed: {}", failure.message));
                    pause_min *= 2;
                }
            }
        }
        std::future::pending().await
    }

    /// A bucket of it, in the region that the store names for it; with an empty name, the store itself.
    pub(super) async fn bucket(&self, name: &str) -> S3Bucket {
        let query = [("list-type", "2"), ("max-keys", "1"), ("prefix", "")];
        let query = if name.is_empty() { &[] } else { &query[..] };
        let answer =
            self.client.send(&S3Call { method: "GET", bucket: name, query, ..S3Call::default() }, S3Body::none()).await;
        let moved = answer.err().and_then(|failure| failure.other_region().map(|region| self.client.in_region(region)));
        bucket_of(moved.unwrap_or_else(|| self.client.clone()), name)
    }

    /// What gateways have to know to read below a prefix in one of its buckets.
    pub(super) fn for_gateways(
        &self,
        source: &S3Bucket,
        prefix: &str,
        options: ImportOptions,
    ) -> Result<OldStore, Failure> {
        let key = source.client.signer();
        if self.expires_ms.is_some() || key.as_ref().is_some_and(|key| key.token.is_some()) {
            let failure = Failure::new(Exit::Usage, "the key of the old store is good for a time only");
            return Err(failure.advise("use one that stays until the import is finished"));
        }
        let region = key.as_ref().map_or(&self.region, |key| &key.region).clone();
        let (access, secret) = key.map(|key| (key.access, key.secret.into_bytes())).unwrap_or_default();
        let certificates = match &self.trust {
            TlsTrust::File(file) => {
                read_text(file).map_err(|error| Failure::local(file, "read the certificates to trust", &error))?
            }
            _ => String::new(),
        };
        let (endpoint, bucket, prefix) = (source.client.endpoint().to_string(), source.name.clone(), prefix.to_owned());
        let store = OldStore {
            endpoint,
            bucket,
            prefix,
            region,
            access,
            secret,
            certificates,
            options,
            pass: None,
            writer: String::new(),
        };
        store.check().map_err(|problem| Failure::new(Exit::Usage, problem).at(&store))?;
        Ok(store)
    }
}

/// A bucket of the old store, without asking where it is.
pub(super) fn bucket_of(client: S3Client, name: &str) -> S3Bucket {
    S3Bucket { address: format!("{}/{name}", client.endpoint()), client: Arc::new(client), name: name.to_owned() }
}

/// Options come before the environment, and that before `~/.aws`.
fn region_and_key(args: &OldStoreArgs) -> Result<(String, Option<KeySource>), Failure> {
    let given = KeySource::of_environment().filter(|_| args.source_profile.is_none());
    // With a key, nothing but a region is wanted from the files.
    let config = AwsConfig::of_user().or_else(|failure| given.as_ref().map(|_| AwsConfig::default()).ok_or(failure))?;
    let named =
        args.source_profile.clone().or_else(|| variable("AWS_PROFILE")).or_else(|| variable("AWS_DEFAULT_PROFILE"));
    let name = named.as_deref().unwrap_or("default");
    let region =
        args.source_region.clone().or_else(|| variable("AWS_REGION")).or_else(|| variable("AWS_DEFAULT_REGION"));
    let region = region.or_else(|| config.get(name)?.get("region").cloned()).unwrap_or_else(|| "us-east-1".to_owned());
    let key = match given.or_else(|| KeySource::of_web_identity().filter(|_| named.is_none())) {
        Some(key) => Some(key),
        None => KeySource::of_profile(&config, name)?,
    };
    if key.is_none() && named.is_some() {
        let failure = Failure::new(Exit::Usage, format!("there is no profile {name} with a key in it")).at("~/.aws");
        return Err(failure.advise("see which there are: aws configure list-profiles"));
    }
    Ok((region, key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_store_bucket_and_prefix() {
        assert_eq!(split("http://old:9000/photos").unwrap(), ("http://old:9000", Some("photos"), ""));
        assert_eq!(split("https://old/photos/2026/a").unwrap(), ("https://old", Some("photos"), "2026/a"));
        assert_eq!(split("http://old:9000/").unwrap(), ("http://old:9000", None, ""));
        let failure = split("/mnt/minio").unwrap_err();
        assert!(failure.advice.unwrap().contains("start its server"));
    }
}
