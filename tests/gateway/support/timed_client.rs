//! A client of the library whose time a test moves.

use super::sign::Signer;
use super::time::ManualClock;
use super::{ACCESS, TestGateway, master};
use cairn_client::{Client, ClientConfig};
use cairn_common::seam::{Clock as _, HttpTransport, TlsTrust};
use cairn_common::wire::master::{Actor, Caller};
use std::sync::Arc;
use std::time::Duration;

/// How long a client sleeps after it has looked after its session.
const CLIENT_PAUSE: Duration = Duration::from_secs(2);
/// Short enough for a session to be renewed in time.
const STEP: Duration = Duration::from_secs(20);

/// See the module.
pub(crate) struct TimedClient {
    pub(crate) client: Client,
    clock: Arc<ManualClock>,
}

impl TimedClient {
    /// One that a gateway has for a request of the administrator.
    pub(crate) async fn of_gateway(gateway: &TestGateway) -> TimedClient {
        let TimedClient { client, clock } = TimedClient::connect(gateway, Caller::Node(master::NODE)).await;
        TimedClient { client: client.acting_as(Actor::Key(ACCESS.to_owned())), clock }
    }

    /// One that goes around the gateway.
    pub(crate) async fn of_key(gateway: &TestGateway, key: &Signer) -> TimedClient {
        TimedClient::connect(gateway, Caller::Key(key.access.clone())).await
    }

    async fn connect(gateway: &TestGateway, caller: Caller) -> TimedClient {
        let (config, clock) = (ClientConfig::new(Vec::<String>::new()), ManualClock::new());
        let (master, local) = (gateway.master.clone(), Some(gateway.chunks.local_node()));
        let transport = Arc::new(HttpTransport::new(&TlsTrust::System).unwrap());
        let client = Client::embedded_with_clock(master, None, caller, local, transport, &config, clock.clone());
        TimedClient { client: client.await.unwrap(), clock }
    }

    /// Moves its time and that of the cluster, so that it keeps its session.
    pub(crate) async fn pass(&self, gateway: &TestGateway, duration: Duration) {
        let end = self.clock.monotonic() + duration;
        while self.clock.monotonic() < end {
            self.clock.sleeper(self.clock.monotonic() + CLIENT_PAUSE).await;
            gateway.advance(STEP);
            self.clock.advance(STEP);
        }
    }
}
