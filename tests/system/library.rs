//! The Rust library against real servers, as programs use it.

use bytes::Bytes;
use cairn_client::{Body, ClientConfig, ErrorKind, Store, StoreError};
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::content::TestBody;
use cairn_tests::settings::{Effort, effort};
use cairn_tests::suites::block_on;
use futures::TryStreamExt as _;
use std::process::{Command, Output};
use std::time::Duration;

fn one_node() -> Cluster {
    Cluster::start(Plan { replicas: Some(1), ..Plan::new(Shape::Nodes(1)) }).unwrap()
}

/// Runs an example with nothing but the variables that the command line takes.
fn run(cluster: &Cluster, program: &str, arguments: &[&str]) -> Output {
    let masters = cluster.processes().unwrap().remove(0).addresses.remove("node").unwrap();
    let mut command = Command::new(program);
    command.args(arguments).env_clear().env("CAIRN_MASTERS", masters);
    command.env("CAIRN_ACCESS_KEY", &cluster.key.0).env("CAIRN_SECRET_KEY", &cluster.key.1).output().unwrap()
}

#[test]
fn the_example_of_the_documentation_runs_as_it_stands_there() {
    let cluster = one_node();
    for _ in 0..2 {
        let output = run(&cluster, env!("CARGO_BIN_EXE_hello"), &[]);
        let (told, failed) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
        assert!(output.status.success(), "{failed}");
        let told: Vec<&str> = told.lines().collect();
        assert!(told[0].starts_with("13 bytes are stored, b3-"), "{told:?}");
        let rest =
            ["it begins with \"Hello\"", "hello/2026/greeting.txt has 13 bytes", "hello/2026/greeting.txt is gone"];
        assert_eq!(told[1..], rest);
    }
    cluster.wipe().unwrap();
}

#[test]
fn the_example_with_progress_puts_and_gets_and_tells_how_far_it_is() {
    let cluster = one_node();
    let (file, copy) = (cluster.folder().join("in"), cluster.folder().join("out"));
    std::fs::write(&file, TestBody { seed: 77, length: 9_000_000 }.bytes()).unwrap();
    let arguments = [file.to_str().unwrap(), "example", "a/file", copy.to_str().unwrap()];
    let output = run(&cluster, env!("CARGO_BIN_EXE_put_and_get"), &arguments);
    let told = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{told}");
    assert_eq!(std::fs::read(&copy).unwrap(), std::fs::read(&file).unwrap());
    for line in ["put: 9000000 of 9000000 bytes are durable", "get: 9000000 of 9000000 bytes"] {
        assert!(told.lines().any(|told| told == line), "{told}");
    }
    cluster.wipe().unwrap();
}

#[test]
fn files_are_stored_read_listed_copied_and_removed_by_plain_paths() {
    let cluster = one_node();
    block_on(async {
        let store = Store::from(cluster.client().await?);
        store.create_bucket("abc").await?;
        store.create_bucket("xyz").await?;
        assert_eq!(store.buckets().await?, ["abc", "xyz"]);

        // Whatever holds bytes can be stored.
        let text = String::from("text");
        store.put("abc/d/1", "text").await?;
        store.put("cairn://abc/d/2", text.clone()).await?;
        store.put("abc/d/3", text.clone().into_bytes()).await?;
        store.put("abc/d/4", Bytes::from(text.clone())).await?;
        store.put(String::from("abc/d/5"), b"text").await?;
        store.put("abc/d/6", Body::from_stream(futures::stream::iter([Ok::<_, std::io::Error>(text)]))).await?;
        let listed: Vec<_> = store.list("abc/d").try_collect().await?;
        assert_eq!(
            listed.iter().map(|entry| entry.path.as_str()).collect::<Vec<_>>(),
            [1, 2, 3, 4, 5, 6].map(|n| format!("abc/d/{n}"))
        );
        for entry in &listed {
            assert_eq!((entry.size, store.get(&entry.path).bytes().await?), (4, Bytes::from("text")));
            assert_eq!(entry.etag, listed[0].etag);
        }

        // A file that lies on chunkservers, whole, in parts and as a stream.
        let large = TestBody { seed: 5, length: 9_000_000 }.bytes();
        let file = cluster.folder().join("large");
        std::fs::write(&file, &large)?;
        let stored = store
            .put("abc/large", tokio::fs::File::open(&file).await?)
            .content_type("x/y")
            .metadata("Who", "me")
            .await?;
        let found = store.head("abc/large").await?;
        assert_eq!(
            (stored.size, &stored.etag, found.size, &found.etag),
            (9_000_000, &found.etag, 9_000_000, &stored.etag)
        );
        assert_eq!((found.content_type.as_deref(), found.metadata["who"].as_str()), (Some("x/y"), "me"));
        assert!(found.last_modified.elapsed()? < Duration::from_secs(600));
        assert_eq!(store.get("abc/large").bytes().await?, large);
        assert_eq!(store.get("abc/large").range(4_000_000..5_000_000).bytes().await?, large[4_000_000..5_000_000]);
        assert_eq!(store.get("abc/large").range(..=9).bytes().await?, large[..=9]);
        assert_eq!(store.get("abc/large").range(8_999_999..).bytes().await?, large[8_999_999..]);
        assert_eq!(store.get("abc/large").last(7).bytes().await?, large[8_999_993..]);
        let open = store.get("abc/large").await?;
        assert_eq!((open.metadata(), open.range()), (&found, 0..9_000_000));
        assert_eq!(open.try_collect::<Vec<Bytes>>().await?.concat(), large);
        assert_eq!(store.get("abc/large").stream().try_collect::<Vec<Bytes>>().await?.concat(), large);

        store.copy("abc/large", "xyz/copy").await?;
        store.rename("xyz/copy", "xyz/moved").await?;
        assert_eq!(store.stat("xyz/moved").await?.etag, stored.etag);
        assert!(!store.exists("xyz/copy").await? && store.exists("xyz/moved").await?);
        store.delete("xyz/moved").await?;
        store.delete("xyz/moved").await?;
        store.delete_bucket("xyz").await?;
        store.close().await;
        Ok(())
    })
    .unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn what_goes_wrong_can_be_told_apart() {
    let cluster = one_node();
    block_on(async {
        let store = Store::from(cluster.client().await?);
        store.create_bucket("abc").await?;
        let first = store.put("abc/f", "1").if_absent().await?;
        assert!(matches!(store.put("abc/f", "2").if_absent().await, Err(StoreError::AlreadyExists { path, .. }) if path == "abc/f"));
        store.put("abc/f", "2").if_match(&first.etag).await?;
        assert!(matches!(store.put("abc/f", "3").if_match(first.etag).await, Err(StoreError::Conflict { .. })));
        assert_eq!(store.get("abc/f").bytes().await?, "2");

        assert!(matches!(store.get("abc/none").bytes().await, Err(StoreError::NotFound { path, .. }) if path == "abc/none"));
        assert!(matches!(store.get("abc/none").stream().try_next().await, Err(StoreError::NotFound { .. })));
        assert!(matches!(store.head("none/f").await, Err(StoreError::NotFound { .. })));
        assert!(matches!(store.list("none").try_next().await, Err(StoreError::NotFound { .. })));
        assert!(matches!(store.get("abc/f").range(5..9).bytes().await, Err(StoreError::Invalid { .. })));
        assert!(matches!(store.put("abc", "1").await, Err(StoreError::Invalid { .. })));
        assert!(matches!(store.create_bucket("abc").await, Err(StoreError::AlreadyExists { .. })));
        assert!(matches!(store.delete_bucket("abc").await, Err(StoreError::Conflict { .. })));
        let mut config = ClientConfig::new([cluster.processes()?.remove(0).addresses["node"].clone()]);
        config.access_key = Some((cluster.key.0.clone(), "guessed".to_owned()));
        let stranger = Store::connect(config).await.unwrap_err();
        assert!(stranger.kind() == ErrorKind::Denied && stranger.to_string().contains("CAIRN_SECRET_KEY"), "{stranger}");
        store.close().await;

        // Nobody listens there any more.
        let address = cluster.processes()?.remove(0).addresses["node"].clone();
        cluster.kill("node-1", "KILL")?;
        let clock = SystemClock::new();
        let refused = Store::connect(ClientConfig::new([address.clone()])).await.unwrap_err();
        // The short list must pass however busy the machine is.
        if effort() != Effort::Short {
            assert!(clock.monotonic() < Duration::from_secs(3), "{:?}", clock.monotonic());
        }
        assert!(matches!(refused, StoreError::Unavailable { .. }) && refused.to_string().contains(&address), "{refused}");
        Ok(())
    })
    .unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn a_store_and_the_gateways_read_what_the_other_has_encrypted() {
    let cluster = one_node();
    cluster.cli_json(&["mb", "plain", "sealed"]).unwrap();
    cluster.cli_json(&["bucket", "set", "sealed", "--encrypt", "true"]).unwrap();
    block_on(async {
        let store = Store::connect(cluster.client_config()?).await?;
        for length in [0, 100, 10_000, 3_000_000] {
            let body = Bytes::from(TestBody { seed: length, length }.bytes());
            store.put("sealed/put", body.clone()).await?;
            store.put("plain/source", body.clone()).await?;
            store.copy("plain/source", "sealed/copy").await?;
            let file = cluster.folder().join("file");
            std::fs::write(&file, &body)?;
            // The command line knows the masters, and so lets the gateway encrypt and decrypt.
            cluster.cli_json(&["put", file.to_str().unwrap(), "cairn://sealed/by-gateway"])?;
            for key in ["put", "copy", "by-gateway"] {
                assert!(cluster.fetch_from("sealed", key)? == body, "{key} {length}");
                assert!(store.get(format!("sealed/{key}")).bytes().await? == body, "{key} {length}");
            }
        }
        assert!(
            store.get("sealed/put").range(1_048_570..1_048_590).bytes().await?
                == store.get("plain/source").range(1_048_570..1_048_590).bytes().await?
        );
        let as_stored = cairn_client::GetOptions { sealed: true, ..Default::default() };
        let path = cairn_common::name::FilePath::new("sealed", "put")?;
        let first = store.client().get(&path, as_stored).await?.into_file()?.try_next().await?.unwrap();
        assert!(!store.get("plain/source").bytes().await?.starts_with(&first[..32]));
        store.close().await;
        Ok(())
    })
    .unwrap();
    cluster.wipe().unwrap();
}
