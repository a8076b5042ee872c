//! `presign`: a URL that lets a client without a key fetch or store one file for a limited time. One of S3 is signed locally, and
//! the gateway checks it on use. Where only the HTTP API can be reached, that makes the URL.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::gateway_client::GatewayClient;
use crate::output::OutputRecord;
use crate::sigv4::{EXPIRES_MAX_SECONDS, RegionArgs, Request, endpoint, signer};
use crate::transfer::Tally;
use crate::units::{moment, parse_age};
use cairn_common::content_type::attachment;
use cairn_common::seam::{Clock as _, SystemClock};
use clap::{Args, ValueEnum};
use serde::Serialize;
use std::time::Duration;

/// Arguments of `presign`.
#[derive(Args, Debug)]
pub(crate) struct PresignArgs {
    /// A file; for PUT it need not exist
    #[arg(value_name = "ADDRESS")]
    address: String,
    /// What the URL allows
    #[arg(short = 'X', long, value_enum, ignore_case = true, default_value_t)]
    method: Method,
    /// How long the URL is valid, at most seven days
    #[arg(short, long, value_name = "TIME", value_parser = parse_age, default_value = "1h")]
    expires: Duration,
    /// What browsers save the file as
    #[arg(long, value_name = "NAME")]
    filename: Option<String>,
    #[command(flatten)]
    region: RegionArgs,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum Method {
    #[default]
    Get,
    Put,
    Head,
    Delete,
}

impl Method {
    fn name(self) -> &'static str {
        match self {
            Method::Get => "GET",
            Method::Put => "PUT",
            Method::Head => "HEAD",
            Method::Delete => "DELETE",
        }
    }
}

#[derive(Serialize)]
struct LinkRecord {
    url: String,
    method: &'static str,
    path: String,
    expires: String,
}

impl OutputRecord for LinkRecord {
    const KIND: &'static str = "link";
    const COLUMNS: &'static str = "URL";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![self.url.clone()]
    }
}

/// Runs `presign`.
pub(crate) async fn run(session: &CommandContext, args: &PresignArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse(&args.address)?;
    let path = remote.file()?;
    let expires = args.expires.as_secs();
    if !(1..=EXPIRES_MAX_SECONDS).contains(&expires) {
        return Err(Failure::new(Exit::Usage, "a signed URL is good for one second to seven days"));
    }
    if args.filename.is_some() && !matches!(args.method, Method::Get) {
        return Err(Failure::new(Exit::Usage, "--filename is for downloads"));
    }
    let settings = session.clients.with_s3(remote.profile.as_deref()).await?;
    if settings.s3_endpoint.is_none()
        && settings.one_address().is_some()
        && matches!(args.method, Method::Get | Method::Put)
    {
        let (gateway, method) = (GatewayClient::new(&settings)?, args.method.name());
        let (url, expires) = gateway.presign((method, &path), expires, args.filename.as_deref()).await?;
        session.out.line(&LinkRecord { url, method, path: remote.to_string(), expires })?;
        return Ok(Tally::one(0));
    }
    let (endpoint, signer) = (endpoint(&settings)?, signer(&settings, &args.region.region).await?);
    let now_ms = SystemClock::new().wall_ms();
    let (method, path) = (args.method.name(), format!("/{path}"));
    let disposition = args.filename.as_deref().map(attachment);
    let query = Vec::from_iter(disposition.as_deref().map(|value| ("response-content-disposition", value)));
    let request = Request { method, path: &path, query: &query, headers: &[], expires };
    let url = signer.presign(&endpoint, &request, now_ms);
    let expires = moment(now_ms + expires * 1000);
    session.out.line(&LinkRecord { url, method, path: remote.to_string(), expires })?;
    Ok(Tally::one(0))
}
