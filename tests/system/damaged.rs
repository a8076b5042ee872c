//! A disk or a node is lost that had the only replicas: its files are named, and uploading them again heals them.

use cairn_tests::cluster::{Cluster, Plan, Shape, new_folder};
use cairn_tests::content::TestBody;
use cairn_tests::suites::{block_on, eventually};
use std::collections::BTreeSet;
use std::time::Duration;

/// So many that the lost disk has more chunks than a node names.
const FILES: u64 = 300;

#[test]
fn the_files_of_a_replaced_disk_are_named_and_a_sync_heals_them() {
    block_on(async {
        let cluster = Cluster::start(Plan { replicas: Some(1), disks: 2, ..Plan::new(Shape::Nodes(1)) })?;
        let folder = new_folder()?;
        for seed in 0..FILES {
            std::fs::write(folder.join(seed.to_string()), TestBody { seed, length: 20_000 }.bytes())?;
        }
        let sync = || cluster.cli_json(&["sync", folder.to_str().unwrap(), "cairn://abc/tree"]);
        let of_type = |records: Vec<serde_json::Value>, kind: &str, field: &str| -> BTreeSet<String> {
            let records = records.iter().filter(|record| record["type"] == kind);
            records.map(|record| record[field].as_str().unwrap().to_owned()).collect()
        };
        let damaged = || cluster.cli_json(&["admin", "damaged"]).map(|records| of_type(records, "damaged", "key"));
        let comes = async |word: &str| {
            let health = || cluster.cli_json(&["admin", "status"]).map(|records| of_type(records, "cluster", "health"));
            eventually(Duration::from_secs(90), async || Ok(health()?.iter().any(|it| it.starts_with(word)))).await
        };
        cluster.cli_json(&["mb", "abc"])?;
        sync()?;
        assert!(damaged()?.is_empty());

        cluster.kill("node-1", "TERM")?;
        let disk = &cluster.disks("node-1")[1];
        std::fs::remove_dir_all(disk)?;
        std::fs::create_dir(disk)?;
        std::fs::write(disk.join("new-disk"), "")?;
        cluster.start_process("node-1")?;
        assert!(comes("damaged").await?);
        let named = damaged()?;
        assert!(named.len() > cairn_common::limits::LOST_NAMED_MAX, "{}", named.len());
        let read = cluster.cli(&["cat", &format!("cairn://abc/{}", named.first().unwrap())])?;
        let said = String::from_utf8_lossy(&read.stderr);
        assert!(read.status.code() == Some(9) && said.contains("is damaged") && !said.contains("try again"), "{said}");

        let empty = cluster.folder().join("empty");
        std::fs::create_dir(&empty)?;
        for local in [&folder, &empty] {
            let compared = cluster.cli(&["diff", local.to_str().unwrap(), "cairn://abc/tree"])?;
            let said = String::from_utf8_lossy(&compared.stderr);
            assert!(!compared.status.success() && said.matches("it is damaged").count() == named.len(), "{said}");
        }
        cluster.cli_json(&["diff", "cairn://abc/tree", "cairn://abc/tree"])?;
        let unlisted = cluster.cli(&["diff", folder.to_str().unwrap(), "cairn://absent"])?;
        assert!(unlisted.status.code() == Some(5) && unlisted.stdout.is_empty(), "{unlisted:?}");

        let (sound, name) = (cluster.folder().join("sound"), named.first().unwrap().replace("tree/", ""));
        std::fs::write(&sound, "sound")?;
        cluster.cli_json(&["put", sound.to_str().unwrap(), &format!("cairn://abc/other/{name}")])?;
        let copied = cluster.cli(&["sync", "cairn://abc/tree", "cairn://abc/other", "--include", &name])?;
        assert!(String::from_utf8_lossy(&copied.stderr).contains("does not replace") && !copied.status.success());
        assert_eq!(cluster.cli(&["cat", &format!("cairn://abc/other/{name}")])?.stdout, b"sound");

        // The node names only some of its lost chunks.
        let copied = cluster.cli(&["cp", "-r", "cairn://abc/tree", "cairn://abc/copy"])?;
        assert_eq!(String::from_utf8_lossy(&copied.stderr).matches("is not copied").count(), named.len());

        let sent = sync()?.iter().filter(|record| record["type"] == "put").count();
        assert_eq!((sent, damaged()?.len()), (named.len(), 0));
        cluster.cli_json(&["diff", folder.to_str().unwrap(), "cairn://abc/tree"])?;
        cluster.cli_json(&["verify", "-r", "cairn://abc"])?;
        assert!(comes("good").await?);
        std::fs::remove_dir_all(&folder)?;
        cluster.wipe()
    })
    .unwrap();
}

#[test]
fn a_damaged_file_replaces_no_other_while_another_node_is_down() {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 2, gateways: 0 };
        let (cluster, folder) = (Cluster::start(Plan { replicas: Some(1), ..Plan::new(shape) })?, new_folder()?);
        for seed in 0..FILES {
            std::fs::write(folder.join(seed.to_string()), TestBody { seed, length: 20_000 }.bytes())?;
        }
        cluster.cli_json(&["mb", "abc"])?;
        cluster.cli_json(&["sync", folder.to_str().unwrap(), "cairn://abc/tree"])?;
        std::fs::write(folder.join("sound"), "sound")?;
        cluster.cli_json(&["put", folder.join("sound").to_str().unwrap(), "cairn://abc/sound"])?;
        cluster.kill("chunkserver-1", "TERM")?;
        let disk = &cluster.disks("chunkserver-1")[0];
        std::fs::remove_dir_all(disk)?;
        std::fs::create_dir(disk)?;
        std::fs::write(disk.join("new-disk"), "")?;
        cluster.start_process("chunkserver-1")?;
        let records = |words: &[&str], kind: &str| {
            Vec::from_iter(cluster.cli_json(words).unwrap().into_iter().filter(|record| record["type"] == kind))
        };
        let is_damaged = || records(&["admin", "status"], "cluster")[0]["health"].to_string().contains("damaged");
        assert!(eventually(Duration::from_secs(90), async || Ok(is_damaged())).await?);
        let lost = records(&["admin", "damaged"], "damaged");

        cluster.kill("chunkserver-2", "KILL")?;
        let replace_by = |file: &serde_json::Value| {
            let from = format!("cairn://abc/{}", file["key"].as_str().unwrap());
            cluster.cli(&["mv", &from, "cairn://abc/sound"]).unwrap().status.code()
        };
        // The node names only some. For another the command says "try again", after several of that node's rounds.
        let named = records(&["admin", "damaged"], "damaged");
        let code = replace_by(lost.iter().find(|file| !named.contains(file)).unwrap());
        assert!(matches!(code, Some(3 | 9)), "{code:?}");
        assert_eq!(replace_by(&records(&["admin", "damaged"], "damaged")[0]), Some(9));
        assert_eq!(cluster.cli(&["cat", "cairn://abc/sound"])?.stdout, b"sound");
        std::fs::remove_dir_all(&folder)?;
        cluster.wipe()
    })
    .unwrap();
}

#[test]
fn the_files_that_need_a_dead_node_are_those_that_its_removal_loses() {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 2, gateways: 0 };
        let (cluster, folder) = (Cluster::start(Plan { replicas: Some(1), ..Plan::new(shape) })?, new_folder()?);
        for seed in 0..30 {
            std::fs::write(folder.join(seed.to_string()), TestBody { seed, length: 20_000 }.bytes())?;
        }
        cluster.cli_json(&["mb", "abc"])?;
        cluster.cli_json(&["sync", folder.to_str().unwrap(), "cairn://abc"])?;
        let listed = |flags: &[&str], unavailable: bool| {
            let mut records = cluster.cli_json(&[&["admin", "damaged"], flags].concat()).unwrap();
            records.retain(|record| record["type"] == "damaged");
            assert!(records.iter().all(|record| record["unavailable"] == unavailable), "{records:?}");
            Vec::from_iter(records.iter().map(|record| record["key"].to_string()))
        };
        assert!(listed(&["--unavailable"], true).is_empty());
        // The leader has not missed it yet.
        cluster.kill("chunkserver-2", "KILL")?;
        let needing = listed(&["--unavailable"], true);
        assert!((1..30).contains(&needing.len()) && listed(&[], false).is_empty(), "{needing:?}");
        let remove = async || Ok(cluster.cli(&["admin", "node", "rm", "--force", "chunkserver-2"])?.status.success());
        assert!(eventually(Duration::from_secs(90), remove).await?);
        assert_eq!(listed(&["--unavailable"], false), needing);
        assert_eq!(listed(&[], false), needing);
        std::fs::remove_dir_all(&folder)?;
        cluster.wipe()
    })
    .unwrap();
}

#[test]
fn a_file_that_would_depend_on_a_node_that_does_not_answer_is_not_called_lost() {
    let shape = Shape::Split { masters: 1, chunkservers: 2, gateways: 0 };
    let cluster = Cluster::start(Plan { replicas: Some(2), ..Plan::new(shape) }).unwrap();
    let file = cluster.folder().join("file");
    std::fs::write(&file, TestBody { seed: 1, length: 20_000 }.bytes()).unwrap();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    cluster.cli_json(&["put", file.to_str().unwrap(), "cairn://abc/file"]).unwrap();
    cluster.kill("chunkserver-2", "KILL").unwrap();

    let asked = cluster.cli(&["where", "cairn://abc/file", "--what-if", "lose:chunkserver-1"]).unwrap();
    let (shown, said) = (String::from_utf8_lossy(&asked.stdout), String::from_utf8_lossy(&asked.stderr));
    assert!(
        asked.status.code() == Some(3) && shown.contains("unknown") && said.contains("chunkserver-2"),
        "{shown}{said}"
    );

    let left = cluster.cli_json(&["where", "cairn://abc/file", "--what-if", "lose:chunkserver-2"]).unwrap().remove(0);
    assert!(left["readable"] == true && left["short"] == 1 && left["unanswered"].is_null(), "{left}");
    cluster.wipe().unwrap();
}

#[test]
fn the_loss_of_a_node_that_is_down_leaves_short_only_what_it_should_have() {
    let shape = Shape::Split { masters: 1, chunkservers: 3, gateways: 0 };
    let cluster = Cluster::start(Plan { replicas: Some(2), ..Plan::new(shape) }).unwrap();
    let file = cluster.folder().join("file");
    std::fs::write(&file, TestBody { seed: 1, length: 20_000 }.bytes()).unwrap();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    cluster.cli_json(&["put", file.to_str().unwrap(), "cairn://abc/file"]).unwrap();
    let chunk = || cluster.cli_json(&["where", "cairn://abc/file"]).unwrap().remove(1);
    let owners = chunk()["owners"].to_string();
    let other =
        ["chunkserver-1", "chunkserver-2", "chunkserver-3"].into_iter().find(|node| !owners.contains(node)).unwrap();
    cluster.kill(other, "KILL").unwrap();
    // It has stood in if an owner was slow.
    let has_replica = chunk()["misplaced"].to_string().contains(other);
    let left =
        cluster.cli_json(&["where", "cairn://abc/file", "--what-if", &format!("lose:{other}")]).unwrap().remove(0);
    assert_eq!(left["short"], u64::from(has_replica), "{left}");
    cluster.wipe().unwrap();
}
