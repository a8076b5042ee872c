//! Events under load while masters that lead are killed: a webhook that is not always well is told of every change, and so is who watches.

use super::kills::wait;
use super::masters::leader_first;
use super::{block_on, client_with_bucket, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use crate::content::TestRng;
use crate::oracle::Oracle;
use crate::webhook::{Receiver, Taken};
use crate::workload::{BUCKET, Load, LoadOptions};
use anyhow::{Context as _, Result, ensure};
use cairn_client::Client;
use cairn_common::bucket::BucketChange;
use cairn_common::event::EventPosition;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, WebhookName};
use cairn_common::notify::NotificationRule;
use cairn_common::wire::master::{FileEvent, ListAfter, ListRequest};
use std::collections::BTreeMap;
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::time::Duration;

const TOKEN: &str = "a-secret";
/// How long the last events may take to arrive: longer than a webhook's longest rest.
const PATIENCE: Duration = Duration::from_secs(180);

/// What a suite saw.
#[derive(Clone, Copy, Debug)]
pub struct EventReport {
    /// Changes that were made.
    pub changes: usize,
    /// Requests that told of them, repetitions among them.
    pub requests: u64,
}

fn everything(webhook: &str) -> Result<NotificationRule> {
    let events = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"];
    Ok(NotificationRule {
        id: "all".to_owned(),
        webhook: WebhookName::new(webhook)?,
        arn: format!("arn:cairn:sqs::{webhook}:webhook"),
        topic: false,
        events: events.map(str::to_owned).to_vec(),
        prefix: Some("load/".to_owned()),
        suffix: None,
    })
}

/// Kills the leader of three masters `rounds` times, under load.
pub fn leaders_are_killed(seed: u64, rounds: u64) -> Result<EventReport> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 1, gateways: 0 };
        let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(shape) })?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let bucket = BucketName::new(BUCKET)?;
        let receiver = Receiver::start(TOKEN).await?;
        let token = cluster.folder().join("token");
        std::fs::write(&token, format!("{TOKEN}\n"))?;
        let token = token.to_string_lossy().into_owned();
        cluster.cli_json(&["admin", "webhook", "set", "hook", &receiver.url, "--token-file", &token])?;
        // One that nobody answers at holds up no other.
        cluster.cli_json(&["admin", "webhook", "set", "down", "http://127.0.0.1:9/"])?;
        let down = NotificationRule { id: "down".to_owned(), ..everything("down")? };
        let change = BucketChange { notifications: Some(vec![down, everything("hook")?]), ..BucketChange::default() };
        client.set_bucket(&bucket, change).await?;
        let start = client.events(&bucket, "", None, 1).await?.next;
        let watcher = watch(&cluster, &start)?;

        let options = LoadOptions { workers: 3, seed, name: "load".to_owned(), strict: true };
        let mut load = Load::start(&client, &oracle, &options);
        let mut dice = TestRng::new(seed, "events");
        for round in 0..rounds {
            load.advance(100).await?;
            wait(&mut dice, 0, 1000).await;
            let leader = leader_first(&cluster)?.swap_remove(0);
            cluster.kill(&leader, "KILL").with_context(|| format!("round {round}"))?;
            load.advance(100).await.with_context(|| format!("round {round}"))?;
            cluster.start_process(&leader)?;
        }
        load.advance(150).await?;
        load.finish().await?;

        let changes = all_since(&client, &bucket, start).await?;
        let expected = by_key(&changes);
        let all_came = eventually(PATIENCE, async || Ok(receiver.taken() == expected)).await?;
        let (requests, strangers) = receiver.requests();
        ensure!(all_came, "{requests} requests: {}", difference(&receiver.taken(), &expected));
        ensure!(strangers == 0, "{strangers} requests without the token");
        check_listing(&client, &bucket, &receiver.taken()).await?;
        check_watcher(watcher, &changes).await?;
        let alarms = client.status().await?.alarms;
        ensure!(alarms.iter().any(|alarm| alarm.starts_with("webhook down ")), "{alarms:?}");
        client.close().await;
        cluster.wipe()?;
        Ok(EventReport { changes: changes.len(), requests })
    })
}

/// Starts `cairn watch` from a position on; its lines go to a file.
fn watch(cluster: &Cluster, start: &EventPosition) -> Result<(Child, std::path::PathBuf)> {
    let path = cluster.folder().join("watched");
    let since = (start.stamp.0 - 1).to_string();
    let mut command = cluster.cli_command(&["--json", "watch", BUCKET, "--since", &since]);
    let child = command.stdout(std::fs::File::create(&path)?).stderr(Stdio::null()).spawn()?;
    Ok((child, path))
}

/// It showed every change once, in their order, and ends well when it is interrupted.
async fn check_watcher((mut child, path): (Child, std::path::PathBuf), changes: &[FileEvent]) -> Result<()> {
    let expected: Vec<u64> = changes.iter().map(|change| change.stamp.0).collect();
    let shown = || -> Result<Vec<u64>> {
        let text = std::fs::read_to_string(&path)?;
        let lines = text.lines().map(serde_json::from_str::<serde_json::Value>).collect::<Result<Vec<_>, _>>()?;
        Ok(lines.iter().filter(|line| line["type"] == "change").filter_map(|line| line["version"].as_u64()).collect())
    };
    eventually(Duration::from_secs(10), async || Ok(shown()?.len() >= expected.len())).await?;
    ensure!(shown()? == expected, "watch showed {} of {} changes", shown()?.len(), expected.len());
    let pid = rustix::process::Pid::from_child(&child);
    rustix::process::kill_process(pid, rustix::process::Signal::INT)?;
    let status = child.wait()?;
    ensure!(status.success(), "watch ended with {status}");
    Ok(())
}

async fn all_since(client: &Client, bucket: &BucketName, start: EventPosition) -> Result<Vec<FileEvent>> {
    let (mut changes, mut after) = (Vec::new(), start);
    loop {
        let page = client.events(bucket, "", Some(after), LIST_MAX_KEYS).await?;
        changes.extend(page.changes);
        after = page.next;
        if !page.more {
            return Ok(changes);
        }
    }
}

fn by_key(changes: &[FileEvent]) -> BTreeMap<String, Vec<Taken>> {
    let mut all: BTreeMap<String, Vec<Taken>> = BTreeMap::new();
    for change in changes {
        let size = change.after.map(|(length, _)| length);
        let taken = Taken { sequencer: change.stamp.0, event: change.cause.event().to_owned(), size };
        all.entry(change.key.to_string()).or_default().push(taken);
    }
    all
}

fn difference(taken: &BTreeMap<String, Vec<Taken>>, expected: &BTreeMap<String, Vec<Taken>>) -> String {
    let count = |all: &BTreeMap<String, Vec<Taken>>| all.values().map(Vec::len).sum::<usize>();
    let wrong = expected.iter().find(|(key, events)| taken.get(*key) != Some(events));
    let found = wrong.map(|(key, _)| taken.get(key));
    format!(
        "{} of {} events came; the first that differs: {wrong:?}, of which came {found:?}",
        count(taken),
        count(expected)
    )
}

/// Who goes by the events alone knows what is there.
async fn check_listing(client: &Client, bucket: &BucketName, taken: &BTreeMap<String, Vec<Taken>>) -> Result<()> {
    let last = |events: &Vec<Taken>| events.last().and_then(|event| event.size);
    let known: BTreeMap<String, u64> =
        taken.iter().filter_map(|(key, events)| Some((key.clone(), last(events)?))).collect();
    let mut listed = BTreeMap::new();
    let mut request = ListRequest {
        bucket: bucket.clone(),
        prefix: String::new(),
        delimiter: None,
        after: ListAfter::Start,
        limit: LIST_MAX_KEYS,
        at: None,
    };
    loop {
        let page = client.list(request.clone()).await?;
        listed.extend(page.files.into_iter().map(|file| (file.key.to_string(), file.length)));
        let Some(next) = page.next else { break };
        request.after = ListAfter::Token(next);
    }
    ensure!(known == listed, "the events tell of {} files, and there are {}", known.len(), listed.len());
    Ok(())
}
