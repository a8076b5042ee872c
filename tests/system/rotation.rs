//! Replacing the cluster's key while the cluster serves.

use anyhow::{Context as _, Result, ensure};
use cairn_client::{Client, ClientConfig, ConnectError};
use cairn_common::auth::{ClusterKey, Secret};
use cairn_common::ids::{Generation, NodeId};
use cairn_common::net::RemoteMaster;
use cairn_common::net::handshake::PeerCredential;
use cairn_common::seam::{HttpTransport, OsRandom, SystemClock, TlsTrust};
use cairn_common::wire::master::{Caller, Master as _, MasterCall, MasterError, MasterRequest};
use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::oracle::Oracle;
use cairn_tests::settings::seed;
use cairn_tests::suites::{block_on, client_with_bucket, eventually};
use cairn_tests::workload::{Load, LoadOptions, check_everything};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);
const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];

fn node_url(cluster: &Cluster, name: &str) -> Result<String> {
    let process = cluster.processes()?.into_iter().find(|process| process.name == name);
    process.and_then(|process| process.addresses.get("node").cloned()).context("a node's address")
}

/// A client of one node that trusts these certificates alone.
async fn connect(cluster: &Cluster, name: &str, trusted: &str) -> Result<Result<Client, ConnectError>> {
    let mut config = ClientConfig::new([node_url(cluster, name)?]);
    config.access_key = Some(cluster.key.clone());
    config.tls = TlsTrust::Pem(trusted.as_bytes().to_vec());
    Ok(Client::connect(config).await)
}

/// Whether clients with these certificates can connect to every node, or to none.
async fn all_accept(cluster: &Cluster, trusted: &str, wanted: bool) -> Result<bool> {
    for name in NODES {
        let connected = connect(cluster, name, trusted).await?;
        let is_connected = connected.is_ok();
        if let Ok(client) = connected {
            client.close().await;
        }
        if is_connected != wanted {
            return Ok(false);
        }
    }
    Ok(true)
}

fn cluster_key(cluster: &Cluster, name: &str) -> Result<ClusterKey> {
    let text = std::fs::read_to_string(cluster.folder().join(name).join("cluster.key"))?;
    let digits = (0..text.trim().len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16));
    let key = digits.collect::<Result<Vec<u8>, _>>()?.try_into();
    Ok(ClusterKey::new(Secret::new(key.ok().context("a key has 32 bytes")?)))
}

/// What a master says to somebody who has a copy of the first node's key, by this key of the cluster.
async fn ask_as_node(cluster: &Cluster, key: &ClusterKey, trusted: &str) -> Result<Result<(), MasterError>> {
    let secret = key.node_key(Generation(1), NodeId(1)).handshake();
    let trust = TlsTrust::Pem(trusted.as_bytes().to_vec());
    let master = RemoteMaster::new(
        vec![node_url(cluster, "node-2")?],
        Arc::new(HttpTransport::new(&trust).map_err(anyhow::Error::msg)?),
        Arc::new(SystemClock::new()),
        Arc::new(OsRandom),
        PeerCredential { identity: Caller::Node(NodeId(1)), secret },
        None,
    );
    let call = MasterCall { actor: None, request: MasterRequest::Membership { revision: 0 } };
    Ok(master.call(&Caller::Anonymous, call).await.map(drop))
}

fn succeeds(cluster: &Cluster, arguments: &[&str]) -> Result<String> {
    let output = cluster.cli(arguments)?;
    ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

async fn load(client: &Client, oracle: &Arc<Oracle>, name: &str) -> Load {
    // What is seen by a client that retries is a failure.
    let options = LoadOptions { workers: 4, seed: seed(), name: name.to_owned(), strict: true };
    Load::start(client, oracle, &options)
}

fn read(path: &Path) -> Result<String> {
    std::fs::read_to_string(path).with_context(|| path.display().to_string())
}

#[test]
fn the_clusters_key_is_replaced_under_load_and_every_ca_file_works_until_the_old_key_is_retired() {
    block_on(async {
        let mut cluster = Cluster::start(Plan { tls: true, ..Plan::new(Shape::Nodes(3)) })?;
        let (old_ca, old_key) = (read(&cluster.authority("node-1"))?, cluster_key(&cluster, "node-1")?);
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let before = load(&client, &oracle, "before").await;
        succeeds(&cluster, &["admin", "cluster-key", "rotate"])?;
        let has_spread = async || Ok(client.cluster_key_status().await?.missing.is_empty());
        ensure!(eventually(PATIENCE, has_spread).await?, "{:?}", client.cluster_key_status().await?.missing);
        before.finish().await?;
        client.close().await;

        let both = succeeds(&cluster, &["admin", "cluster-key", "ca"])?;
        let new_ca = both.strip_prefix(old_ca.as_str()).context("the present authority comes first")?;
        ensure!(all_accept(&cluster, &old_ca, true).await?, "the CA file that clients have works");
        ensure!(all_accept(&cluster, &both, true).await?, "so does the one that they get");
        ensure!(!cluster.cli(&["admin", "cluster-key", "retire"])?.status.success(), "some tokens are of before");

        let client = connect(&cluster, "node-1", &both).await??;
        let during = load(&client, &oracle, "during").await;
        succeeds(&cluster, &["admin", "cluster-key", "retire", "--now"])?;
        let is_renewed = async || all_accept(&cluster, new_ca, true).await;
        ensure!(eventually(PATIENCE, is_renewed).await?, "every node shows a certificate of the new authority");
        during.finish().await?;
        ensure!(all_accept(&cluster, &old_ca, false).await?, "the old authority makes no certificates");
        let is_denied = matches!(ask_as_node(&cluster, &old_key, new_ca).await?, Err(MasterError::Denied));
        ensure!(is_denied, "the old key is worth nothing");
        for name in NODES {
            let key = cluster_key(&cluster, name)?;
            ensure!(key.expose() != old_key.expose(), "{name} has the new key in its folder");
            ensure!(ask_as_node(&cluster, &key, new_ca).await?.is_ok(), "{name} has the right key");
        }

        // What is on disk is enough for everybody to find together again.
        cluster.down()?;
        cluster.up()?;
        check_everything(&client, &oracle, "").await?;
        cluster.add("chunkserver", &[])?;
        client.close().await;
        cluster.wipe()
    })
    .unwrap();
}

#[test]
fn a_master_that_was_removed_gets_a_certificate_of_the_new_key() {
    block_on(async {
        let cluster = Cluster::start(Plan { tls: true, ..Plan::new(Shape::Nodes(3)) })?;
        let old_ca = read(&cluster.authority("node-1"))?;
        succeeds(&cluster, &["admin", "master", "remove", "node-3"])?;
        succeeds(&cluster, &["admin", "cluster-key", "rotate"])?;
        let both = succeeds(&cluster, &["admin", "cluster-key", "ca"])?;
        let new_ca = both.strip_prefix(old_ca.as_str()).context("the present authority comes first")?;
        let client = connect(&cluster, "node-1", &both).await??;
        let has_spread = async || Ok(client.cluster_key_status().await?.missing.is_empty());
        ensure!(eventually(PATIENCE, has_spread).await?, "the next key does not spread");
        client.close().await;
        succeeds(&cluster, &["admin", "cluster-key", "retire", "--now"])?;

        let trust = cluster.folder().join("new-ca.pem");
        std::fs::write(&trust, new_ca)?;
        let is_renewed = async || {
            let mut curl = std::process::Command::new("curl");
            curl.args(["--silent", "--noproxy", "*", "--max-time", "10", "--cacert"]).arg(&trust);
            Ok(curl.arg(format!("{}/healthz", node_url(&cluster, "node-3")?)).output()?.status.success())
        };
        ensure!(eventually(PATIENCE, is_renewed).await?, "it shows a certificate of the retired key");
        cluster.kill("node-3", "KILL")?;
        cluster.start_process("node-3")?;
        ensure!(is_renewed().await?, "after a restart it goes back to the retired key");
        cluster.wipe()
    })
    .unwrap();
}
