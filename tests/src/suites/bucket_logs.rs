//! Access logs of buckets: each request of either API is found in the bucket of the logs, once, also if the gateway was restarted.

use super::{block_on, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use anyhow::{Context as _, Result, ensure};
use cairn_client::{Client, GetOptions};
use cairn_common::bucket::BucketChange;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::logging::{BucketLogging, SERVICE};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::master::{ListAfter, ListRequest};
use futures::TryStreamExt as _;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// How long a line may take to be stored.
const PATIENCE: Duration = Duration::from_secs(60);
/// The name of a file that is requested until the gateway logs requests.
const PROBE: u32 = u32::MAX;

/// Sends requests to both APIs, ends the server at once after the last ones, and starts it again. Returns how many requests were found.
pub fn requests_are_found_once(requests: u32) -> Result<usize> {
    block_on(async {
        let mut cluster = Cluster::start(Plan::new(Shape::Nodes(1)))?;
        let client = cluster.client().await?;
        let (source, target) = (BucketName::new("photos")?, BucketName::new("logs")?);
        client.create_bucket(&source, None).await?;
        client.create_bucket(&target, None).await?;
        let policy = format!(
            r#"{{"Statement": {{"Effect": "Allow", "Principal": {{"Service": "{SERVICE}"}}, "Action": "s3:PutObject",
                 "Resource": "arn:aws:s3:::logs/a/*", "Condition": {{"ArnLike": {{"aws:SourceArn": "arn:aws:s3:::photos"}}}}}}}}"#
        );
        client.set_policy(&target, Some(policy)).await?;
        let public = BucketChange { public: Some(vec![String::new()]), ..BucketChange::default() };
        client.set_bucket(&source, public).await?;
        let logging = BucketLogging { target, prefix: "a/".to_owned(), format: None };
        client.set_logging(&source, Some(logging)).await?;
        let is_in_force = async || {
            let probes = ask_both(&cluster, PROBE).await?;
            Ok(missing(&lines(&client).await?, &probes).is_empty())
        };
        ensure!(eventually(PATIENCE, is_in_force).await?, "nothing is logged");

        let mut sent = Vec::new();
        for number in 0..requests {
            sent.extend(ask_both(&cluster, number).await?);
        }
        let are_there = async || Ok(missing(&lines(&client).await?, &sent).is_empty());
        let in_time = eventually(PATIENCE, are_there).await?;
        ensure!(in_time, "not logged: {:?}", missing(&lines(&client).await?, &sent));

        // What waits in memory is stored before the process ends.
        for number in requests..2 * requests {
            sent.extend(ask_both(&cluster, number).await?);
        }
        cluster.kill("node-1", "TERM")?;
        cluster.up()?;
        sent.extend(ask_both(&cluster, 2 * requests).await?);
        let are_there = async || Ok(missing(&lines(&client).await?, &sent).is_empty());
        let in_time = eventually(PATIENCE, are_there).await?;
        let mut found = lines(&client).await?;
        found.retain(|line| !line.contains(&format!("/photos/{PROBE} ")));
        ensure!(in_time, "not logged: {:?}", missing(&found, &sent));
        ensure!(found.len() == sent.len(), "{} requests have {} lines: {found:#?}", sent.len(), found.len());
        client.close().await;
        cluster.wipe()?;
        Ok(sent.len())
    })
}

/// Stores a file over the HTTP API and reads it over S3. Returns what the lines of both have in them.
async fn ask_both(cluster: &Cluster, number: u32) -> Result<[String; 2]> {
    let (put, get) = (format!("PUT /v1/objects/photos/{number} HTTP/1.1"), format!("GET /photos/{number} HTTP/1.1"));
    let (access, secret) = &cluster.key;
    let authorization = format!("authorization: Bearer {access}.{secret}\r\ncontent-length: 2\r\n\r\nhi");
    ask(&cluster.api, &put, &authorization).await?;
    ask(&cluster.s3, &get, "\r\n").await?;
    Ok([put, get])
}

async fn ask(url: &str, line: &str, rest: &str) -> Result<()> {
    let mut stream = TcpStream::connect(url.strip_prefix("http://").context(url.to_owned())?).await?;
    stream.write_all(format!("{line}\r\nhost: x\r\nconnection: close\r\n{rest}").as_bytes()).await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    ensure!(answer.starts_with("HTTP/1.1 20"), "{line}: {answer}");
    Ok(())
}

/// Of these requests, those that are in no line.
fn missing<'a>(lines: &[String], sent: &'a [String]) -> Vec<&'a String> {
    sent.iter().filter(|request| !lines.iter().any(|line| line.contains(request.as_str()))).collect()
}

/// All lines that are stored.
async fn lines(client: &Client) -> Result<Vec<String>> {
    let bucket = BucketName::new("logs")?;
    let mut list = ListRequest {
        bucket: bucket.clone(),
        prefix: "a/".to_owned(),
        delimiter: None,
        after: ListAfter::Start,
        limit: LIST_MAX_KEYS,
        at: None,
    };
    let mut lines = Vec::new();
    loop {
        let page = client.list(list.clone()).await?;
        for file in page.files {
            let path = FilePath { bucket: bucket.clone(), key: file.key };
            let (mut log, mut bytes) = (client.get(&path, GetOptions::default()).await?.into_file()?, Vec::new());
            while let Some(piece) = log.try_next().await? {
                bytes.extend_from_slice(&piece);
            }
            lines.extend(String::from_utf8(bytes)?.lines().map(str::to_owned));
        }
        let Some(next) = page.next else { return Ok(lines) };
        list.after = ListAfter::Token(next);
    }
}
