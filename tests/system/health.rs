//! The word that an operator waits for before stopping the next node.

use cairn_client::PutOptions;
use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::content::TestBody;
use cairn_tests::suites::{block_on, client_with_bucket, eventually};
use cairn_tests::workload::path;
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
        let heartbeats = client.status().await?.heartbeats;
        let (_, heard) = heartbeats.values().next_back().unwrap();
        assert_eq!(heard.volumes.iter().map(|volume| volume.chunks).sum::<u64>(), 5);
        client.close().await;
        cluster.wipe()
    })
    .unwrap();
}
