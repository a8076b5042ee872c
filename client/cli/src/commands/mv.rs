//! `mv`: moves within a cluster. Within a bucket up to 1,000 files in one step that no reader sees half of; between buckets one by one, a
//! copy and then a removal of exactly the version that was copied.

use super::copy_file::{CopyEndpoints, CopyOutcome, copy};
use super::copy_plan::{CopyPlan, DestinationMap, PlannedCopy, trips};
use super::reading::current;
use super::sources::{SourceArgs, SourceFile};
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::time_spec::AtArgs;
use crate::transfer::{ItemOutcome, Tally};
use cairn_client::Error;
use cairn_common::file::{Condition, ETagCondition};
use cairn_common::limits::CHANGES_MAX;
use cairn_common::name::FilePath;
use cairn_common::wire::command::{BatchItem, CommandOutput, DeleteOutcome, Refusal};
use cairn_common::wire::master::MasterError;
use clap::Args;
use futures::StreamExt as _;

/// Arguments of `mv`.
#[derive(Args, Debug)]
#[command(override_usage = "cairn mv [OPTIONS] SOURCE… DESTINATION")]
pub(crate) struct MvArgs {
    #[command(flatten)]
    tree: SourceArgs,
}

/// Runs `mv`.
pub(crate) async fn run(session: &CommandContext, args: MvArgs) -> Result<Tally, Failure> {
    let mut tally = Tally::default();
    for trip in trips(session, args.tree, &AtArgs::default()).await? {
        let one = async |way: &CopyEndpoints, from: &FilePath, to: Option<&FilePath>| match to {
            Some(to) => between(session, way, from, to).await.map(Some),
            None => {
                way.source.delete(&from.bucket, vec![(from.key.clone(), empty())]).await?;
                Ok(None)
            }
        };
        tally.add(match trip.is_within_bucket() {
            true => within(session, trip).await?,
            false => trip.each(session, one).await?,
        });
    }
    Ok(tally)
}

/// Moves files within their bucket, in batches as large as possible. Stops at the first failed step: moved files are gone from the source, so
/// the same command resumes there.
async fn within(session: &CommandContext, trip: CopyPlan) -> Result<Tally, Failure> {
    let CopyPlan { way, files, places } = trip;
    let mut batches = files.chunks(CHANGES_MAX);
    let mut tally = Tally::default();
    while let Some(batch) = batches.next().await {
        match together(session, &way, &places, batch, &mut tally).await {
            Ok(()) => session.out.progress().files(tally.done),
            Err(failure) => {
                tally.tell(session, failure)?;
                break;
            }
        }
    }
    Ok(tally)
}

/// Moves files in one step: all of them, or none.
async fn together(
    session: &CommandContext,
    way: &CopyEndpoints,
    places: &DestinationMap,
    files: Vec<Result<SourceFile, Failure>>,
    tally: &mut Tally,
) -> Result<(), Failure> {
    let place = |file: Result<SourceFile, Failure>| places.of(way, &file?);
    let placed = files.into_iter().map(place).collect::<Result<Vec<PlannedCopy>, Failure>>()?;
    let Some(bucket) = placed.first().map(|one| &one.from.bucket) else { return Ok(()) };
    let moved = way.source.apply_batch(bucket, placed.iter().map(|one| rename(way, one)).collect()).await;
    let mut done = moved.map_err(|error| refused(error, &placed, places))?.1.into_iter();
    for PlannedCopy { record, .. } in placed {
        let outcome = match done.next() {
            Some(CommandOutput::Committed(committed)) => CopyOutcome::from(committed).tell(session, record)?,
            _ => {
                let length = record.size.unwrap_or(0);
                record.print(session)?;
                ItemOutcome::Done(length)
            }
        };
        tally.count(session, outcome);
    }
    Ok(())
}

fn rename(way: &CopyEndpoints, PlannedCopy { from, to, .. }: &PlannedCopy) -> BatchItem {
    let from = from.key.clone();
    match to {
        Some(to) => BatchItem::Rename {
            from,
            to: to.key.clone(),
            from_condition: Condition::default(),
            condition: way.condition(),
        },
        None => BatchItem::Delete { key: from, condition: empty() },
    }
}

/// Condition for a directory marker without a destination: it has no bytes to lose.
fn empty() -> Condition {
    Condition { size: Some(0), ..Condition::default() }
}

/// Says which of the files it was.
fn refused(error: Error, placed: &[PlannedCopy], places: &DestinationMap) -> Failure {
    let Error::Master(MasterError::Refused(Refusal::OneOfSeveral { index, reason })) = error else {
        return error.into();
    };
    let mut failure = Failure::from(MasterError::Refused(*reason));
    if placed.len() > 1 {
        failure.message = format!("{}; so none of {} files was moved", failure.message, placed.len());
    }
    match placed.get(index as usize) {
        Some(one) => failure.at(places.shown(&one.from)),
        None => failure,
    }
}

/// Moves a file from one bucket to another.
async fn between(
    session: &CommandContext,
    way: &CopyEndpoints,
    from: &FilePath,
    to: &FilePath,
) -> Result<CopyOutcome, Failure> {
    if !way.stays() {
        let failure = Failure::new(Exit::Unsupported, "files cannot be moved between clusters");
        return Err(failure.advise("copy it with cairn cp, look at the copy, then cairn rm"));
    }
    let before = current(&way.source, from).await?;
    let only_this = || ETagCondition::OneOf(vec![before.tags.native()]);
    let same = Condition { if_match: Some(only_this()), ..Condition::default() };
    let copied = copy(session, way, from, to).await?;
    let removed = way.source.delete(&from.bucket, vec![(from.key.clone(), same)]).await?;
    match removed[..] {
        [DeleteOutcome::Removed | DeleteOutcome::Marked(_)] => Ok(copied),
        _ => {
            let failure = Failure::new(Exit::Conflict, "it was changed while it was moved; both files exist");
            Err(failure.advise(format!("look at both, the copy is cairn://{to}")))
        }
    }
}
