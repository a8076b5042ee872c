//! Refuses imports that would undo what applications have done, or remove what came from another source.

use super::of_key;
use crate::failure::{Exit, Failure};
use crate::s3_client::S3FailureAt as _;
use cairn_gateway::import::{Importer, S3Bucket};

/// Response header for a bucket that falls back to an old store.
const SWITCHED: &str = "x-cairn-switched";
/// Tag of a bucket whose import was finished, and its value.
pub(super) const FINISHED: (&str, &str) = ("cairn-import", "finished");
/// Imported keys that are looked at before `--delete` removes any.
const KEYS_LOOKED_AT: u64 = 10_000;
/// What to look at when the old store lets its key do nothing.
const OLD_KEY: &str =
    "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or --source-profile: the key has to read and list the bucket";

/// Whether the import of a bucket was finished: what is in it is what applications made of it since.
pub(super) async fn is_finished(target: &S3Bucket) -> Result<bool, Failure> {
    match target.tags("", &[]).await {
        Ok(tags) => Ok(tags.iter().any(|(name, value)| (name.as_str(), value.as_str()) == FINISHED)),
        Err(failure) if failure.is_absent() => Ok(false),
        Err(failure) => Err(failure.at(target)),
    }
}

/// Refuses to import into a bucket once more.
pub(super) async fn refuse_finished(target: &S3Bucket) -> Result<(), Failure> {
    if !is_finished(target).await? {
        return Ok(());
    }
    let message = "its import was finished, and another one would bring back what applications have deleted since";
    Err(Failure::new(Exit::Conflict, message).at(target).advise("if that is meant: --again"))
}

/// Refuses to copy into a bucket that applications use: gateways copy what is left, and leave alone what was changed.
pub(super) async fn refuse_switched(target: &S3Bucket, again: bool) -> Result<(), Failure> {
    match target.ask("HEAD", "", &[], &[]).await {
        Ok(answer) if answer.headers().contains_key(SWITCHED) => {
            let failure =
                Failure::new(Exit::Conflict, "applications use the bucket since `cairn import switch`").at(target);
            Err(failure.advise(format!("copy what is left with: cairn import finish {}", target.name)))
        }
        Ok(_) if !again => refuse_finished(target).await,
        // Whether it exists and may be used is told where it is.
        _ => Ok(()),
    }
}

/// Refuses a source that cannot be listed, or has nothing below its prefix.
pub(super) async fn refuse_unreadable(source: &S3Bucket, prefix: &str) -> Result<(), Failure> {
    let is_empty = source.is_empty(prefix).await.map_err(|failure| of_key(failure.at(source), OLD_KEY))?;
    match is_empty && !prefix.is_empty() {
        true => {
            Err(Failure::new(Exit::NotFound, "there is nothing below that prefix").at(format!("{source}/{prefix}")))
        }
        false => Ok(()),
    }
}

/// Refuses `--delete` if it would remove most of what was imported: that has probably come from another bucket.
pub(super) async fn refuse_removing_most(importer: &Importer) -> Result<(), Failure> {
    let Importer { source, target, .. } = importer;
    let counted = importer.compare().imported_keys_gone(KEYS_LOOKED_AT).await;
    let (gone, imported) = counted.map_err(|failure| failure.at(super::report::COMPARING))?;
    if gone * 2 <= imported {
        return Ok(());
    }
    let first = if imported == KEYS_LOOKED_AT { "the first " } else { "" };
    let message = format!("--delete would remove {gone} of {first}{imported} imported objects: {source} lacks them");
    Err(Failure::new(Exit::Usage, message)
        .at(target)
        .advise("check that they came from there. If that is meant: --yes"))
}
