//! Memory: the peak of every server process while gigabytes go in and out over S3 and over the HTTP API.

use crate::cluster::{Cluster, Plan, Shape};
use crate::content::TestBody;
use anyhow::{Context as _, Result, bail, ensure};
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// What each server process may hold.
pub const PEAK_MAX_BYTES: u64 = 300 << 20;
const BUCKET: &str = "memory";
/// Uploads or downloads at once.
const STREAMS: u64 = 4;

/// Stores `bytes` half by S3 and half by the HTTP API, and reads each half by the other way, on three combined nodes with three
/// copies. The peak of each process in bytes, by name.
pub fn in_and_out(bytes: u64) -> Result<Vec<(String, u64)>> {
    let plan = Plan { replicas: Some(3), ..Plan::new(Shape::Nodes(3)) };
    let cluster = Cluster::start(plan)?;
    cluster.cli_json(&["mb", BUCKET])?;
    let each = bytes / 2 / STREAMS;
    let folder = cluster.folder().join("files");
    std::fs::create_dir_all(&folder)?;
    let files: Vec<_> =
        (0..STREAMS).map(|n| (folder.join(n.to_string()), TestBody { seed: 500 + n, length: each })).collect();
    for (path, body) in &files {
        write(path, body)?;
    }
    let curl = Curl::new(&cluster)?;
    for (way, other) in [(GatewayApi::S3, GatewayApi::Native), (GatewayApi::Native, GatewayApi::S3)] {
        let put = |n: usize| curl.put(way, &format!("{way:?}-{n}"), &files[n].0);
        at_once(files.len(), put).with_context(|| format!("in by {way:?}"))?;
        let get = |n: usize| {
            let out = folder.join(format!("{n}.out"));
            curl.get(other, &format!("{way:?}-{n}"), &out)?;
            let same = Command::new("cmp").arg(&files[n].0).arg(&out).status()?.success();
            std::fs::remove_file(&out)?;
            ensure!(same, "in by {way:?}, out by {other:?}: other bytes");
            Ok(())
        };
        at_once(files.len(), get).with_context(|| format!("out by {other:?}"))?;
    }
    let mut peaks = Vec::new();
    for process in cluster.processes()? {
        let pid = process.pid.with_context(|| format!("{} has ended", process.name))?;
        peaks.push((process.name, peak(pid)?));
    }
    cluster.wipe()?;
    Ok(peaks)
}

/// What [`slow_uploads`] have cost the process of their gateway.
#[derive(Debug)]
pub struct SlowUploadsCost {
    /// Its largest resident set.
    pub peak_bytes: u64,
    /// Buffers of its chunkserver that got no huge pages.
    pub disk_fallbacks: u64,
    /// Other buffers that got none.
    pub other_fallbacks: u64,
}

/// So many uploads of compressible bytes trickle into a cluster with 4+2, over S3. A fast one gets through meanwhile, and all end
/// well.
pub fn slow_uploads(count: usize) -> Result<SlowUploadsCost> {
    const HEAD_BYTES: usize = 256 << 10;
    const PIECE_BYTES: usize = 4096;
    const PIECES: usize = 40;
    const LENGTH: usize = 5 << 20;
    let cluster = Cluster::start(super::codes::plan(3, 2))?;
    cluster.cli_json(&["mb", BUCKET])?;
    let (curl, fast) = (Curl::new(&cluster)?, cluster.folder().join("fast"));
    write(&fast, &TestBody { seed: 1, length: 32 << 20 })?;
    // curl would sign the header that it is told to leave out.
    let presign = |n: usize| {
        let address = format!("cairn://{BUCKET}/slow-{n}");
        let records = cluster.cli_json(&["presign", "--s3-endpoint", &cluster.s3, "-X", "put", &address])?;
        records[0]["url"].as_str().map(str::to_owned).context("no URL")
    };
    let urls = (0..count).map(presign).collect::<Result<Vec<String>>>()?;
    let (begun, is_fast_done) = (Barrier::new(count + 1), AtomicBool::new(false));
    at_once(count + 1, |n| {
        if n == count {
            begun.wait();
            let stored = curl.put(GatewayApi::S3, "fast", &fast);
            let was_last = is_fast_done.swap(true, Ordering::SeqCst);
            ensure!(!was_last, "the fast upload has waited for the slow ones");
            return stored;
        }
        let mut upload = Command::new("curl");
        upload.args(["-q", "-fsS", &urls[n], "-H", &format!("Content-Length: {LENGTH}"), "-H", "Transfer-Encoding:"]);
        let mut upload = upload.args(["-T", "-", "-o", "/dev/null"]).stdin(Stdio::piped()).spawn()?;
        let mut body = upload.stdin.take().context("no pipe")?;
        let line = format!("line of upload {n}\n");
        let mut pieces = line.bytes().cycle().take(LENGTH);
        let written = body.write_all(&Vec::from_iter(pieces.by_ref().take(HEAD_BYTES)));
        begun.wait();
        written?;
        for _ in (0..PIECES).take_while(|_| !is_fast_done.load(Ordering::SeqCst)) {
            body.write_all(&Vec::from_iter(pieces.by_ref().take(PIECE_BYTES)))?;
            std::thread::sleep(Duration::from_millis(500));
        }
        is_fast_done.store(true, Ordering::SeqCst);
        let rest = pieces.size_hint().0;
        body.write_all(&line.repeat(rest.div_ceil(line.len())).as_bytes()[..rest])?;
        drop(body);
        ensure!(upload.wait()?.success(), "a slow upload has failed");
        Ok(())
    })?;
    let gateway = &cluster.processes()?[0];
    let fallbacks =
        |kind: &str| cluster.counted_by(gateway, &format!("cairn_huge_page_fallbacks_total{{buffer=\"{kind}\"}}"));
    let cost = SlowUploadsCost {
        peak_bytes: peak(gateway.pid.context("the gateway has ended")?)?,
        disk_fallbacks: fallbacks("disk")?,
        other_fallbacks: fallbacks("other")?,
    };
    cluster.wipe()?;
    Ok(cost)
}

/// A node keeps the chunks of an upload in memory for which it has asked for huge pages, and gives that back when it has nothing to do.
pub async fn huge_pages_return() -> Result<()> {
    let cluster = Cluster::start(Plan::new(Shape::Nodes(1)))?;
    cluster.cli_json(&["mb", BUCKET])?;
    let file = cluster.folder().join("file");
    write(&file, &TestBody { seed: 1, length: 64 << 20 })?;
    Curl::new(&cluster)?.put(GatewayApi::S3, "file", &file)?;
    let pid = cluster.processes()?[0].pid.context("the node has ended")?;
    let has_returned =
        super::eventually(Duration::from_secs(30), async || Ok(resident_in_huge_pages(pid)? == 0)).await?;
    ensure!(has_returned, "the node keeps {} bytes", resident_in_huge_pages(pid)?);
    cluster.wipe()
}

/// Resident bytes of the mappings for which a process has asked for huge pages. An error if it has none.
fn resident_in_huge_pages(pid: u32) -> Result<u64> {
    let (mut kib, mut sum) = (0, None);
    for line in std::fs::read_to_string(format!("/proc/{pid}/smaps"))?.lines() {
        match Vec::from_iter(line.split_whitespace()).as_slice() {
            ["Rss:", resident, "kB"] => kib = resident.parse::<u64>()?,
            ["VmFlags:", flags @ ..] if flags.contains(&"hg") => *sum.get_or_insert(0) += kib << 10,
            _ => {}
        }
    }
    sum.context("the process has not asked for huge pages, or the kernel has none")
}

fn write(path: &Path, body: &TestBody) -> Result<()> {
    let mut file = std::fs::File::create(path)?;
    let mut source = body.source();
    while let Some(piece) = source.piece() {
        file.write_all(&piece)?;
    }
    Ok(())
}

/// Runs `work` for 0 to `count`, all at the same time.
fn at_once(count: usize, work: impl Fn(usize) -> Result<()> + Sync) -> Result<()> {
    let work = &work;
    std::thread::scope(|scope| {
        let running: Vec<_> = (0..count).map(|n| scope.spawn(move || work(n))).collect();
        running.into_iter().try_for_each(|thread| thread.join().unwrap_or_else(|_| bail!("a stream panicked")))
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GatewayApi {
    S3,
    Native,
}

struct Curl {
    user: String,
    s3: String,
    native: String,
}

impl Curl {
    fn new(cluster: &Cluster) -> Result<Curl> {
        let user = format!("{}:{}", cluster.key.0, cluster.key.1);
        let (s3, native) = (format!("{}/{BUCKET}", cluster.s3), format!("{}/v1/objects/{BUCKET}", cluster.api));
        Ok(Curl { user, s3, native })
    }

    fn command(&self, way: GatewayApi, key: &str) -> Command {
        let mut command = Command::new("curl");
        command.args(["-q", "-fsS", "-u", &self.user]);
        match way {
            GatewayApi::S3 => {
                command.args(["--aws-sigv4", "aws:amz:us-east-1:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
                command.arg(format!("{}/{key}", self.s3))
            }
            GatewayApi::Native => command.arg(format!("{}/{key}", self.native)),
        };
        command
    }

    fn put(&self, way: GatewayApi, key: &str, file: &Path) -> Result<()> {
        run(self.command(way, key).arg("-T").arg(file).args(["-o", "/dev/null"]))
    }

    fn get(&self, way: GatewayApi, key: &str, file: &Path) -> Result<()> {
        run(self.command(way, key).arg("-o").arg(file))
    }
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output().context("running curl")?;
    ensure!(output.status.success(), "curl: {} {}", output.status, String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Peak resident memory of a process, in bytes.
fn peak(pid: u32) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).context("VmHWM")?;
    let kib: u64 = line.trim().trim_end_matches(" kB").trim().parse()?;
    Ok(kib << 10)
}
