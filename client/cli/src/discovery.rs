//! The addresses of a cluster that the settings do not name, asked of the servers that they do.

use crate::gateway_client::transport;
use crate::profile::ConnectionSettings;
use cairn_client::{addresses_of, keeps_secrets};
use cairn_common::addresses::Addresses;
use cairn_common::seam::{Clock as _, HttpTransport, SystemClock};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use std::time::Duration;

/// How long the servers may take.
const PATIENCE: Duration = Duration::from_secs(5);

/// The same settings, with the HTTP API and S3 filled in as far as a server tells. Those of releases before 0.3.0 do not.
pub(crate) async fn completed(mut settings: ConnectionSettings) -> ConnectionSettings {
    let Ok(transport) = transport(&settings) else { return settings };
    let mut answers = FuturesUnordered::new();
    for url in settings.endpoint.iter().chain(&settings.masters) {
        answers.push(ask(&transport, url.trim_end_matches('/').to_owned()));
    }
    let learning = async {
        while (settings.endpoint.is_none() || settings.s3_endpoint.is_none())
            && let Some(answer) = answers.next().await
        {
            let Some((url, addresses)) = answer else { continue };
            settings.endpoint =
                settings.endpoint.take().or_else(|| addresses.api(&url).filter(|api| keeps_secrets(api)));
            settings.s3_endpoint = settings.s3_endpoint.take().or_else(|| addresses.s3(&url));
        }
    };
    let clock = SystemClock::new();
    tokio::select! {
        biased;
        () = learning => {}
        () = clock.sleep(PATIENCE) => {}
    }
    settings
}

async fn ask(transport: &HttpTransport, url: String) -> Option<(String, Addresses)> {
    addresses_of(transport, &url).await.map(|addresses| (url, addresses))
}
