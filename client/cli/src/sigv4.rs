//! Credentials and endpoints for S3 requests, from flags and profiles.

use crate::clients::connect;
use crate::failure::{Exit, Failure};
use crate::profile::{ConnectionSettings, Direct};
use cairn_common::iam::{TEMPORARY_KEY_PREFIX, session_token};
pub(crate) use cairn_import::s3_client::{EXPIRES_MAX_SECONDS, Endpoint, Request, Signer};
use clap::Args;

/// The region that signatures name.
#[derive(Args, Clone, Debug)]
pub(crate) struct RegionArgs {
    /// Region that the gateways were started with
    #[arg(long, value_name = "NAME", default_value = "us-east-1")]
    pub(crate) region: String,
}

/// The S3 API that the settings name.
pub(crate) fn endpoint(settings: &ConnectionSettings) -> Result<Endpoint, Failure> {
    let missing = || {
        let failure = Failure::new(Exit::Usage, "it is not said where the S3 API is");
        failure.advise("use --s3-endpoint http://HOST:9000, set CAIRN_S3_ENDPOINT, or write s3_endpoint in the profile. Gateways tell it if they have --s3-url")
    };
    Ok(Endpoint::parse(settings.s3_endpoint.as_deref().ok_or_else(missing)?)?)
}

/// The request signer.
pub(crate) async fn signer(settings: &ConnectionSettings, region: &str) -> Result<Signer, Failure> {
    let Some((access, secret)) = settings.credential.load()? else {
        let failure = Failure::new(Exit::Denied, "there is no access key to sign with");
        return Err(failure.advise("use --key-file, set CAIRN_ACCESS_KEY and CAIRN_SECRET_KEY, or write a profile"));
    };
    let token = is_temporary(settings, &access).await.then(|| session_token(&secret));
    Ok(Signer { access, secret, region: region.to_owned(), token })
}

/// Whether the settings' key is a temporary one: S3 demands a session token with those, and refuses it with others.
async fn is_temporary(settings: &ConnectionSettings, access: &str) -> bool {
    if !access.starts_with(TEMPORARY_KEY_PREFIX) {
        return false;
    }
    // An imported key may begin so too. Where the masters cannot be asked, the likelier answer is taken.
    let Ok(client) = connect(settings, Direct::Auto).await else { return true };
    let standing = client.standing().await;
    client.close().await;
    match standing {
        Ok((standing, _)) => standing.holder.is_some_and(|holder| holder.issued.is_some()),
        // Masters of an earlier release have no temporary keys.
        Err(error) => Failure::from(error).exit != Exit::Unsupported,
    }
}
