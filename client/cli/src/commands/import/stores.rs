//! Where both stores are, and with which keys they are asked.

use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::s3_client::S3Client;
use crate::sigv4::{Endpoint, RegionArgs, Signer, endpoint, signer};
use cairn_common::import::ImportOptions;
use cairn_common::old_store::OldStore;
use cairn_common::seam::TlsTrust;
use cairn_common::text::read_text;
use cairn_gateway::import::S3Bucket;
use clap::Args;
use std::path::PathBuf;
use std::sync::Arc;

/// How the old store is reached. Its key is in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in a profile.
#[derive(Args, Debug)]
pub(super) struct OldStoreArgs {
    /// Section of ~/.aws/credentials with the key of the old store [env: AWS_PROFILE]
    #[arg(long, value_name = "NAME")]
    source_profile: Option<String>,
    /// Region of the old store [env: AWS_REGION]
    #[arg(long, value_name = "NAME")]
    source_region: Option<String>,
    /// PEM file with certificates to trust for the old store
    #[arg(long, value_name = "FILE")]
    source_ca_file: Option<PathBuf>,
}

/// The S3 API of Cairn.
pub(super) fn cairn(
    session: &CommandContext,
    profile: Option<&str>,
    region: &RegionArgs,
) -> Result<Arc<S3Client>, Failure> {
    let settings = session.clients.settings(profile)?;
    let trust = settings.ca_file.clone().map_or(TlsTrust::System, TlsTrust::File);
    Ok(Arc::new(S3Client::new(&trust, endpoint(&settings)?, Some(signer(&settings, &region.region)?), "Cairn")?))
}

/// A bucket behind it.
pub(super) fn in_cairn(client: &Arc<S3Client>, name: &str) -> Arc<S3Bucket> {
    Arc::new(S3Bucket { client: Arc::clone(client), name: name.to_owned(), address: format!("cairn://{name}") })
}

/// What gateways have to know to read below a prefix in a bucket of the old store.
pub(super) fn for_gateways(
    args: &OldStoreArgs,
    (endpoint, bucket, prefix): (&str, &str, &str),
    options: ImportOptions,
) -> Result<OldStore, Failure> {
    let (region, key) = source_signer(args)?;
    if key.as_ref().is_some_and(|key| key.token.is_some()) {
        let failure = Failure::new(Exit::Usage, "the key of the old store is good for a time only");
        return Err(failure.advise("use one that stays until the import is finished"));
    }
    let (access, secret) = key.map(|key| (key.access, key.secret.into_bytes())).unwrap_or_default();
    let read = |file: &PathBuf| {
        read_text(file).map_err(|error| Failure::local(file, "read the certificates to trust", &error))
    };
    let certificates = args.source_ca_file.as_ref().map(read).transpose()?.unwrap_or_default();
    let [endpoint, bucket, prefix, writer] = [endpoint, bucket, prefix, ""].map(str::to_owned);
    let store =
        OldStore { endpoint, bucket, prefix, region, access, secret, certificates, options, pass: None, writer };
    store.check().map_err(|problem| Failure::new(Exit::Usage, problem).at(&store))?;
    Ok(store)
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

/// The old store, with credentials from the environment or a profile.
pub(super) fn old_store(args: &OldStoreArgs, address: &str) -> Result<S3Client, Failure> {
    let (_, signer) = source_signer(args)?;
    let trust = args.source_ca_file.clone().map_or(TlsTrust::System, TlsTrust::File);
    Ok(S3Client::new(&trust, Endpoint::parse(address)?, signer, "the old store")?)
}

/// The region of the old store, and the signer, if there is one.
fn source_signer(args: &OldStoreArgs) -> Result<(String, Option<Signer>), Failure> {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let region =
        args.source_region.clone().or_else(|| variable("AWS_REGION")).or_else(|| variable("AWS_DEFAULT_REGION"));
    let region = region.unwrap_or_else(|| "us-east-1".to_owned());
    let key = match &args.source_profile {
        Some(name) => Some(profile_key(name)?),
        None => match (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")) {
            (Some(access), Some(secret)) => Some((access, secret, variable("AWS_SESSION_TOKEN"))),
            _ => variable("AWS_PROFILE").as_deref().map(profile_key).transpose()?,
        },
    };
    let signer = key.map(|(access, secret, token)| Signer { access, secret, region: region.clone(), token });
    Ok((region, signer))
}

type SourceKey = (String, String, Option<String>);

fn profile_key(name: &str) -> Result<SourceKey, Failure> {
    let home = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".aws/credentials"));
    let file = std::env::var_os("AWS_SHARED_CREDENTIALS_FILE").map(PathBuf::from).or_else(home);
    let file = file.ok_or_else(|| Failure::new(Exit::Usage, "it is not known where ~/.aws/credentials is"))?;
    let text = read_text(&file).map_err(|error| Failure::local(&file, "read the keys", &error))?;
    key_in(&text, name).ok_or_else(|| {
        Failure::new(Exit::Usage, format!("there is no section [{name}] with a key in it")).at(file.display())
    })
}

/// The key in a section of a file of credentials.
fn key_in(text: &str, section: &str) -> Option<SourceKey> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    let lines = lines.skip_while(|line| {
        line.strip_prefix('[').and_then(|line| line.strip_suffix(']')).map(str::trim) != Some(section)
    });
    let pairs: Vec<(&str, &str)> =
        lines.skip(1).take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('=')).collect();
    let value = |name| pairs.iter().find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim().to_owned());
    Some((value("aws_access_key_id")?, value("aws_secret_access_key")?, value("aws_session_token")))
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

    #[test]
    fn keys_are_read_as_other_programs_write_them() {
        let text = "\u{feff}[default]\r\naws_access_key_id=A\r\n[ old ]\r\naws_access_key_id = B\r\naws_secret_access_key = c=\r\n";
        assert_eq!(key_in(text, "old"), Some(("B".to_owned(), "c=".to_owned(), None)));
        assert_eq!(key_in(text, "default"), None);
        assert_eq!(key_in(text, "new"), None);
    }
}
