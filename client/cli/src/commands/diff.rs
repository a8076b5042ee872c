//! `diff`: differences between two trees. Sizes and roots decide; bytes are read only for stored files that were chunked
//! differently.

use super::damaged_files::{DamagedFiles, damaged_failure};
use super::reading::read;
use super::records::address;
use super::trees::{CompareOptions, Tree};
use crate::compare::{LocalFile, is_same};
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Exit, Failure};
use crate::gateway_client::FileBody;
use crate::merge::{FileLocation, Pair, TreeFile, pairs};
use crate::output::OutputRecord;
use crate::time_spec::TimeSpec;
use crate::transfer::{ItemOutcome, Tally, each};
use crate::units::{printable, size};
use cairn_client::Client;
use cairn_common::file::ETags;
use cairn_common::name::FilePath;
use clap::Args;
use futures::{Stream, StreamExt as _, TryStreamExt as _, future, stream};
use serde::Serialize;
use std::ffi::OsString;
use std::sync::atomic::{AtomicU64, Ordering};

/// Arguments of `diff`.
#[derive(Args, Debug)]
pub(crate) struct DiffArgs {
    /// A directory or an address
    #[arg(value_name = "ONE")]
    one: OsString,
    /// The other tree; at least one of the two must be an address
    #[arg(value_name = "OTHER")]
    other: OsString,
    #[command(flatten)]
    compared: CompareOptions,
    /// Read ONE at this point in time; with the same address twice, show what has changed since
    #[arg(long, value_name = "TIME|AGE|SNAPSHOT")]
    at: Option<TimeSpec>,
}

/// A difference.
#[derive(Serialize)]
struct DifferenceRecord {
    /// `only_one`, `only_other`, `size` or `bytes`.
    difference: &'static str,
    /// Below both roots.
    name: String,
    one: Option<String>,
    other: Option<String>,
    one_size: Option<u64>,
    other_size: Option<u64>,
}

impl DifferenceRecord {
    fn new(difference: &'static str, one: Option<&TreeFile>, other: Option<&TreeFile>) -> DifferenceRecord {
        DifferenceRecord {
            difference,
            // The root's own marker has no name.
            name: one.or(other).map(|side| side.name.clone()).filter(|name| !name.is_empty()).unwrap_or("/".to_owned()),
            one: one.map(place_of),
            other: other.map(place_of),
            one_size: one.map(|side| side.length),
            other_size: other.map(|side| side.length),
        }
    }
}

impl OutputRecord for DifferenceRecord {
    const KIND: &'static str = "difference";
    const COLUMNS: &'static str = "DIFFERENCE, >ONE, >OTHER, NAME";

    fn cells(&self, exact: bool) -> Vec<String> {
        let bytes = |bytes: Option<u64>| bytes.map_or_else(|| "-".to_owned(), |bytes| size(bytes, exact));
        vec![self.difference.replace('_', " "), bytes(self.one_size), bytes(self.other_size), printable(&self.name)]
    }
}

fn place_of(side: &TreeFile) -> String {
    match &side.place {
        FileLocation::Local(path) => path.display().to_string(),
        FileLocation::Remote(path, _) => address(None, path),
    }
}

/// Runs `diff`. Exit code 1 if there is any difference, as other programs of that name have it.
pub(crate) async fn run(session: &CommandContext, args: DiffArgs) -> Result<Tally, Failure> {
    let (mut one, other) = (Tree::open(session, &args.one).await?, Tree::open(session, &args.other).await?);
    match (&mut one, &args.at) {
        (Tree::Remote(remote, client), Some(when)) => *client = client.as_of(when.stamp(client, &remote.bucket).await?),
        (Tree::Local(_), Some(_)) => {
            return Err(Failure::new(Exit::Usage, "a local directory has no history").advise("name the address first"));
        }
        (_, None) => {}
    }
    for (tree, argument) in [(&one, &args.one), (&other, &args.other)] {
        if let Tree::Local(path) = tree
            && !path.is_dir()
        {
            return Err(Failure::new(Exit::Usage, "it is not a directory").at(argument.display()));
        }
    }
    compare(session, one, other, args.compared).await
}

/// Shows in what two trees differ.
pub(super) async fn compare(
    session: &CommandContext,
    one: Tree,
    other: Tree,
    compared: CompareOptions,
) -> Result<Tally, Failure> {
    let client = match (&one, &other) {
        (_, Tree::Remote(_, client)) | (Tree::Remote(_, client), _) => client.clone(),
        _ => return Err(Failure::new(Exit::Usage, "both sides are local").advise("diff -r compares directories")),
    };
    let CompareOptions { size_only, links, filter } = compared;
    let filter = other.rooted(one.rooted(filter.build(session)?));
    let both = pairs(one.files(session, links, &filter), other.files(session, links, &filter));
    // After a listing has failed, all further files of the other tree would seem to be only there.
    let both = both
        .scan(false, |has_failed, pair| future::ready((!std::mem::replace(has_failed, pair.is_err())).then_some(pair)));
    let both = with_damage(both.boxed(), &one, &other);
    let differences = AtomicU64::new(0);
    let compared = Comparison { session, one: &one, other: &other, client: &client, size_only };
    let (differences, compared) = (&differences, &compared);
    let mut tally = each(session, both, |(pair, damage)| async move {
        if let Some(record) = compared.difference(pair).await? {
            differences.fetch_add(1, Ordering::Relaxed);
            session.out.record(&record)?;
        }
        damage.map_or(Ok(ItemOutcome::Done(0)), Err)
    })
    .await?;
    if tally.is_nothing() {
        for tree in [&one, &other] {
            tree.must_be_there().await?;
        }
    }
    if differences.load(Ordering::Relaxed) > 0 {
        tally.differs();
    }
    Ok(tally)
}

/// Each pair, with a failure if one of its files is known to be damaged: who finds no difference may remove the other one. Trees of one
/// cluster share their chunks, and damage is known of current files only.
fn with_damage<'a>(
    pairs: impl Stream<Item = Result<Pair, Failure>> + Unpin,
    one: &'a Tree,
    other: &'a Tree,
) -> impl Stream<Item = Result<(Pair, Option<Failure>), Failure>> {
    let share_chunks =
        matches!((one, other), (Tree::Remote(one, _), Tree::Remote(other, _)) if one.profile == other.profile);
    let sides = [one, other].map(|tree| match tree {
        Tree::Remote(root, client) if !share_chunks && client.as_of_stamp().is_none() => {
            Some((tree, DamagedFiles::below(root, client)))
        }
        _ => None,
    });
    stream::unfold((pairs, sides), |(mut pairs, mut sides)| async move {
        let checked = match pairs.next().await? {
            Ok(pair) => damage_of(&pair, &mut sides).await.map(|damage| (pair, damage)),
            Err(failure) => Err(failure),
        };
        Some((checked, (pairs, sides)))
    })
}

async fn damage_of(pair: &Pair, sides: &mut [Option<(&Tree, DamagedFiles)>; 2]) -> Result<Option<Failure>, Failure> {
    let files = match pair {
        Pair::Both(one, other) => [Some(one), Some(other)],
        Pair::Left(one) => [Some(one), None],
        Pair::Right(other) => [None, Some(other)],
        Pair::Skipped(..) | Pair::Unread(..) => return Ok(None),
    };
    let mut names = Vec::new();
    for (side, file) in sides.iter_mut().zip(files) {
        if let (Some((tree, damaged)), Some(file)) = (side, file)
            && damaged.has(file).await?
        {
            names.push(tree.shown(file));
        }
    }
    Ok(match &names[..] {
        [] => None,
        [name] => Some(damaged_failure("it is damaged".to_owned()).at(name)),
        [name, other, ..] => Some(damaged_failure(format!("it is damaged, and so is {other}")).at(name)),
    })
}

struct Comparison<'a> {
    session: &'a CommandContext,
    one: &'a Tree,
    other: &'a Tree,
    client: &'a Client,
    size_only: bool,
}

impl Comparison<'_> {
    async fn difference(&self, pair: Pair) -> Result<Option<DifferenceRecord>, Failure> {
        let (one, other) = match pair {
            Pair::Skipped(path, why) => {
                self.session.out.note(&format!("skipped {}: {why}", path.display()));
                return Ok(None);
            }
            Pair::Unread(_, failure) => return Err(failure),
            Pair::Left(one) => return Ok(Some(DifferenceRecord::new("only_one", Some(&one), None))),
            Pair::Right(other) => return Ok(Some(DifferenceRecord::new("only_other", None, Some(&other)))),
            Pair::Both(one, other) => (one, other),
        };
        if one.length != other.length {
            return Ok(Some(DifferenceRecord::new("size", Some(&one), Some(&other))));
        }
        let same = self.size_only || one.length == 0 || self.same_bytes(&one, &other).await?;
        Ok((!same).then(|| DifferenceRecord::new("bytes", Some(&one), Some(&other))))
    }

    async fn same_bytes(&self, one: &TreeFile, other: &TreeFile) -> Result<bool, Failure> {
        match (&one.place, &other.place) {
            (FileLocation::Local(local), FileLocation::Remote(path, tags))
            | (FileLocation::Remote(path, tags), FileLocation::Local(local)) => {
                let local = LocalFile::open(&self.session.pool, local).await?;
                is_same(self.client, &self.session.pool, &local, path, (one.length, tags.root)).await
            }
            (FileLocation::Remote(_, ETags { root: one, .. }), FileLocation::Remote(_, ETags { root: other, .. }))
                if one == other =>
            {
                Ok(true)
            }
            // Roots of different ways of cutting say nothing.
            (FileLocation::Remote(first, _), FileLocation::Remote(second, _)) => {
                equal_streams(self.bytes_of(self.one, first).await?, self.bytes_of(self.other, second).await?).await
            }
            (FileLocation::Local(_), FileLocation::Local(_)) => Ok(false),
        }
    }

    async fn bytes_of(&self, tree: &Tree, path: &FilePath) -> Result<FileBody, Failure> {
        let Tree::Remote(remote, client) = tree else { return Err(Failure::new(Exit::Other, "it is not stored")) };
        let shown = address(remote.profile.as_deref(), path);
        let (_, body) = read(self.session, client, remote.profile.as_deref(), path).await.at(&shown)?;
        Ok(body.map_err(move |failure| failure.at(&shown)).boxed())
    }
}

/// Reads both files in parallel up to the first difference. Memory: two pieces.
async fn equal_streams(mut left: FileBody, mut right: FileBody) -> Result<bool, Failure> {
    let (mut here, mut there) = (bytes::Bytes::new(), bytes::Bytes::new());
    loop {
        if here.is_empty() {
            here = left.try_next().await?.unwrap_or_default();
        }
        if there.is_empty() {
            there = right.try_next().await?.unwrap_or_default();
        }
        let common = here.len().min(there.len());
        if common == 0 {
            return Ok(here.len() == there.len());
        }
        if here.split_to(common) != there.split_to(common) {
            return Ok(false);
        }
    }
}
