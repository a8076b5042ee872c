//! What requests cost the server, so that none becomes dearer unseen. Valgrind counts instructions on a processor of its own making:
//! neither the machine's speed nor what else runs on it changes them, as both change every time that could be measured.

use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::suites::block_on;
use futures::TryStreamExt as _;
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::path::Path;
use object_store::{ClientOptions, ObjectStore as _, ObjectStoreExt as _, PutPayload};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

/// Thousands of instructions of one request. Whoever changes one of them on purpose writes the new figure here.
const KNOWN: [(&str, u64); 7] = [
    ("PUT 4 KiB", 494),
    ("HEAD", 180),
    ("GET 4 KiB", 218),
    ("LIST of 300", 1470),
    ("DELETE", 370),
    ("PUT 1 MiB", 15600),
    ("GET 1 MiB", 3110),
];

/// How much more than that fails: far above what varies from run to run, and above what other processors of this kind make of it, on
/// which copies and hashes take other instructions.
const TOLERATED: f64 = 1.3;

/// A server whose instructions are counted.
struct Counted {
    cluster: Cluster,
    counts: PathBuf,
    dumps: u32,
}

impl Counted {
    /// Starts one, with an empty bucket.
    fn start() -> Counted {
        // `object_store` leaves it to programs which cryptography they bring.
        let _ = cairn_common::seam::crypto_provider().install_default();
        let mut cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(Shape::Nodes(1)) }).unwrap();
        cluster.cli_json(&["mb", "costs"]).unwrap();
        cluster.down().unwrap();
        let (counts, wrapper) = (cluster.folder().join("counts"), cluster.folder().join("counted"));
        let program = cluster.program().display();
        let script = format!(
            "#!/bin/sh\n[ \"$1\" = server ] || exec '{program}' \"$@\"\n\
             exec valgrind --tool=callgrind --callgrind-out-file='{}' '{program}' \"$@\"\n",
            counts.display()
        );
        std::fs::write(&wrapper, script).unwrap();
        std::fs::set_permissions(&wrapper, std::fs::Permissions::from_mode(0o700)).unwrap();
        cluster.set_program(wrapper);
        cluster.up().unwrap();
        Counted { cluster, counts, dumps: 0 }
    }

    /// Instructions since the last call.
    fn take(&mut self) -> u64 {
        let pid = self.cluster.processes().unwrap()[0].pid.unwrap().to_string();
        let output = Command::new("callgrind_control").args(["--dump", &pid]).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        self.dumps += 1;
        let dump = std::fs::read_to_string(format!("{}.{}", self.counts.display(), self.dumps)).unwrap();
        let total = dump.lines().find_map(|line| line.strip_prefix("totals: ")).unwrap();
        total.parse().unwrap()
    }

    fn store(&self) -> AmazonS3 {
        AmazonS3Builder::new()
            .with_endpoint(&self.cluster.s3)
            .with_region("us-east-1")
            .with_bucket_name("costs")
            .with_access_key_id(&self.cluster.key.0)
            .with_secret_access_key(&self.cluster.key.1)
            // SHA-256 of bodies would be most of what is counted: the processor that Valgrind makes has no instructions for it.
            .with_unsigned_payload(true)
            .with_client_options(ClientOptions::new().with_allow_http(true))
            .build()
            .unwrap()
    }
}

/// Thousands of instructions that a request takes, of those that come one after the other in five batches: as many as in the cheapest
/// one. What the server does on its own behalf, such as comparing what its disks hold with what they should, falls on some of them.
async fn cost(counted: &mut Counted, batch: u64, request: impl AsyncFn(u64)) -> u64 {
    // The first one opens connections and fills caches.
    request(0).await;
    counted.take();
    let mut least = u64::MAX;
    for first in (1..=5 * batch).step_by(batch as usize) {
        for index in first..first + batch {
            request(index).await;
        }
        least = least.min(counted.take() / batch / 1000);
    }
    least
}

#[test]
fn no_request_costs_a_third_more_than_it_did() {
    let mut counted = Counted::start();
    let found = block_on(async { Ok(measure(&mut counted).await) }).unwrap();
    let mut changed = Vec::new();
    for ((name, known), now) in KNOWN.into_iter().zip(found) {
        let ratio = now as f64 / known as f64;
        println!("{name}: {now} thousand instructions, {ratio:.2} of what is known");
        if ratio > TOLERATED {
            changed.push(format!("{name}: {now} thousand instructions, and {known} in the table of {}", file!()));
        }
    }
    assert!(changed.is_empty(), "{changed:#?}\nIf that is meant to be, write it into the table");
    counted.cluster.wipe().unwrap();
}

/// The costs of the requests of the table.
async fn measure(counted: &mut Counted) -> [u64; 7] {
    let store = &counted.store();
    let small = |index: u64| Path::from(format!("small/{index:03}"));
    let large = |index: u64| Path::from(format!("large/{index:03}"));
    // Bytes that are nowhere yet, so that no chunk is saved because it is there.
    let content = |index: u64, len: usize| -> PutPayload {
        let mut bytes = vec![0; len];
        blake3::Hasher::new().update(&index.to_le_bytes()).finalize_xof().fill(&mut bytes);
        bytes.into()
    };
    let put_small = async |index| drop(store.put(&small(index), content(index, 4 << 10)).await.unwrap());
    let put_large = async |index| drop(store.put(&large(index), content(index, 1 << 20)).await.unwrap());
    let get = async |path, len| assert_eq!(store.get(&path).await.unwrap().bytes().await.unwrap().len(), len);
    let list = async || {
        let listed: Vec<_> = store.list(Some(&Path::from("small"))).try_collect().await.unwrap();
        assert_eq!(listed.len(), 301);
    };
    [
        cost(counted, 60, put_small).await,
        cost(counted, 60, async |index| drop(store.head(&small(index)).await.unwrap())).await,
        cost(counted, 60, async |index| get(small(index), 4 << 10).await).await,
        cost(counted, 4, async |_| list().await).await,
        cost(counted, 60, async |index| store.delete(&small(index)).await.unwrap()).await,
        cost(counted, 2, put_large).await,
        cost(counted, 2, async |index| get(large(index), 1 << 20).await).await,
    ]
}
