//! The word that an operator waits for before stopping the next node.

use async_trait::async_trait;
use bytes::Bytes;
use cairn_client::{Client, ClientConfig, PutOptions};
use cairn_common::net::RemoteMaster;
use cairn_common::net::handshake::{PeerCredential, key_secret};
use cairn_common::seam::{BodyStream, BoxedIo, CallError, HttpTransport, OsRandom, SystemClock, Transport};
use cairn_common::wire::master::Caller;
use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::content::TestBody;
use cairn_tests::suites::{block_on, client_with_bucket, eventually};
use cairn_tests::workload::path;
use std::sync::Arc;
use std::time::Duration;

#[test]
fn a_node_that_was_away_has_all_its_replicas_when_health_is_good() {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 3, gateways: 0 };
        let cluster = Cluster::start(Plan { replicas: Some(3), ..Plan::new(shape) })?;
        let client = client_with_bucket(&cluster).await?;
        let comes = async |health: &str| {
            let is_so =
                async || Ok(cluster.cli_json(&["admin", "status"])?.iter().any(|record| record["health"] == health));
            eventually(Duration::from_secs(45), is_so).await
        };
        assert!(comes("good").await?);
        cluster.kill("chunkserver-3", "STOP")?;
        assert!(comes("needs attention").await?);
        for seed in 0..5 {
            client
                .put(&path(&seed.to_string())?, TestBody { seed, length: 100_000 }.source(), PutOptions::default())
                .await?;
        }
        cluster.kill("chunkserver-3", "CONT")?;
        assert!(comes("good").await?);
        let heard = heartbeat_of(&client, "chunkserver-3").await?;
        assert_eq!(heard.volumes.iter().map(|volume| volume.chunks).sum::<u64>(), 5);
        client.close().await;
        cluster.wipe()
    })
    .unwrap();
}

/// By its name, since the nodes join in any order.
async fn heartbeat_of(client: &Client, name: &str) -> anyhow::Result<cairn_common::wire::master::Heartbeat> {
    let status = client.status().await?;
    let node = status.membership.nodes.values().find(|node| node.name == name).unwrap();
    Ok(status.heartbeats[&node.id].1.clone())
}

/// A network in which one address cannot be reached.
struct Without(String, HttpTransport);

impl Without {
    fn check(&self, address: &str) -> Result<(), CallError> {
        if address == self.0 {
            Err(CallError::Unreachable { address: address.to_owned(), reason: "cut off".to_owned() })
        } else {
            Ok(())
        }
    }
}

#[async_trait]
impl Transport for Without {
    async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
        self.check(address)?;
        self.1.connect(address).await
    }

    async fn http(
        &self,
        address: &str,
        request: http::Request<Bytes>,
    ) -> Result<http::Response<BodyStream>, CallError> {
        self.check(address)?;
        self.1.http(address, request).await
    }
}

/// A client that reaches every node but `name`.
async fn client_without(cluster: &Cluster, name: &str) -> anyhow::Result<Client> {
    let processes = cluster.processes()?;
    let address = |name: &str| processes.iter().find(|process| process.name == name).unwrap().addresses["node"].clone();
    let config = ClientConfig::new(vec![address("master-1")]);
    let transport: Arc<dyn Transport> = Arc::new(Without(address(name), HttpTransport::new(&config.tls).unwrap()));
    let (access, secret) = &cluster.key;
    let credential = PeerCredential { identity: Caller::Key(access.clone()), secret: key_secret(secret) };
    let (clock, random) = (Arc::new(SystemClock::new()), Arc::new(OsRandom));
    let master = RemoteMaster::new(config.masters.clone(), Arc::clone(&transport), clock, random, credential, None);
    Ok(Client::embedded(Arc::new(master), None, Caller::Anonymous, None, transport, &config).await?)
}

#[test]
fn a_node_that_only_a_writer_could_not_reach_fetches_what_it_missed() {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 3, gateways: 0 };
        let cluster = Cluster::start(Plan { replicas: Some(3), config: "repair-pause = 3600\n", ..Plan::new(shape) })?;
        client_with_bucket(&cluster).await?.close().await;
        let is_good =
            async || Ok(cluster.cli_json(&["admin", "status"])?.iter().any(|record| record["health"] == "good"));
        let client = client_without(&cluster, "chunkserver-3").await?;
        // Twice: a round that was due anyway may find the first.
        for seed in 1..=2 {
            assert!(eventually(Duration::from_secs(45), is_good).await?);
            let body = TestBody { seed, length: 100_000 };
            client.put(&path(&seed.to_string())?, body.source(), PutOptions::default()).await?;
            let has_fetched = async || Ok(heartbeat_of(&client, "chunkserver-3").await?.upkeep.fetched.chunks >= seed);
            assert!(eventually(Duration::from_secs(45), has_fetched).await?);
        }
        client.close().await;
        cluster.wipe()
    })
    .unwrap();
}
