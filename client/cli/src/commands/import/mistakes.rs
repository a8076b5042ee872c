//! Refuses imports that would undo what applications have done, remove what came from another source, or drop what they cannot see.

use super::of_key;
use super::report::remark;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::s3_client::S3FailureAt as _;
use cairn_common::name::BucketName;
use cairn_import::{Importer, S3Bucket};
use std::collections::BTreeSet;

/// Response header for a bucket that falls back to an old store.
const SWITCHED: &str = "x-cairn-switched";
/// Tag of a bucket whose import was finished, and its value.
pub(super) const FINISHED: (&str, &str) = ("cairn-import", "finished");
/// Imported keys that are looked at before `--delete` removes any.
const KEYS_LOOKED_AT: u64 = 10_000;
/// What to look at when the old store lets its key do nothing.
const OLD_KEY: &str =
    "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or --source-profile: the key has to read and list the bucket";

/// The same where there is no key.
const NO_KEY: &str = "no key was found, so the request was not signed: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use --source-profile";

/// Says what to look at if the old store has refused the key.
pub(super) fn of_old_key(failure: Failure, source: &S3Bucket) -> Failure {
    of_key(failure, if source.client.signer().is_some() { OLD_KEY } else { NO_KEY })
}

/// The same for Cairn.
pub(super) fn of_cairn_key(failure: Failure, target: &S3Bucket) -> Failure {
    let policy = "If the bucket's policy denies this request, as one that asks for HTTPS does, remove it until the end of the pass";
    let key = "check --key-file, and that CAIRN_S3_ENDPOINT is the address of the S3 API";
    // The name may be any text of the old store.
    let name = BucketName::new(&target.name).map_or_else(|_| "BUCKET".to_owned(), |name| name.to_string());
    of_key(failure, &format!("{key}. {policy}: cairn bucket policy {name} --remove"))
}

/// Refuses to import objects without what the key cannot see of them.
pub(super) async fn refuse_unseen(importer: &Importer) -> Result<(), Failure> {
    let unseen =
        importer.unseen().await.map_err(|failure| of_old_key(failure.at(&importer.source), &importer.source))?;
    if unseen.is_empty() {
        return Ok(());
    }
    let what = unseen.iter().map(|it| it.what).collect::<Vec<_>>().join(", ");
    let rights = unseen.iter().map(|it| it.rights).collect::<Vec<_>>().join(", ");
    let settings = Vec::from_iter(unseen.iter().map(|it| it.setting.name()).collect::<BTreeSet<_>>()).join(",");
    let failure =
        Failure::new(Exit::Denied, format!("nothing was copied, because the key may not see this of objects: {what}"));
    Err(failure
        .at(&importer.source)
        .advise(format!("allow it {rights}, or copy objects without that: --without {settings}")))
}

/// Warns of what MinIO serves and no import can find.
pub(super) async fn warn_of_hidden_objects(session: &CommandContext, source: &S3Bucket) -> Result<(), Failure> {
    if !source.is_minio().await {
        return Ok(());
    }
    let text = "MinIO hides an object from listings if it is below the name of another (a/b beside a), so it is not copied: \
                docs/import.md says how to find those before the finish";
    remark(session, &source.to_string(), text)
}

/// Whether the import of a bucket was finished: what is in it is what applications made of it since.
pub(super) async fn is_finished(target: &S3Bucket) -> Result<bool, Failure> {
    match target.tags("", &[]).await {
        Ok(tags) => Ok(tags.iter().any(|(name, value)| (name.as_str(), value.as_str()) == FINISHED)),
        Err(failure) if failure.is_absent() => Ok(false),
        Err(failure) => Err(of_cairn_key(failure.at(target), target)),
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
    let is_empty = source.is_empty(prefix).await.map_err(|failure| of_old_key(failure.at(source), source))?;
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
