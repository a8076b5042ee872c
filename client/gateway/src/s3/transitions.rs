//! The transitions of a lifecycle rule: read from its document, and shown as they were given.

use super::dto;
use super::error::{error, unsupported};
use cairn_common::lifecycle::check_midnight;
use cairn_common::system_attributes::{CLASSES, storage_class};
use cairn_common::transition::{TRANSITIONS_MAX, Transition, TransitionTime};
use s3s::dto::{NoncurrentVersionTransition, Transition as CurrentTransition, TransitionStorageClass};
use s3s::{S3ErrorCode, S3Result};

/// Those of current versions, then those of noncurrent ones.
pub(super) fn read(
    current: Vec<CurrentTransition>,
    noncurrent: Vec<NoncurrentVersionTransition>,
) -> S3Result<Vec<Transition>> {
    if current.len() + noncurrent.len() > TRANSITIONS_MAX {
        return Err(error(S3ErrorCode::InvalidRequest, format!("A rule has at most {TRANSITIONS_MAX} transitions")));
    }
    current.into_iter().map(read_current).chain(noncurrent.into_iter().map(read_noncurrent)).collect()
}

fn read_current(given: CurrentTransition) -> S3Result<Transition> {
    let date = given.date.map(dto::milliseconds).transpose()?;
    // What is wrong is said before what is not here.
    date.map(check_midnight).transpose().map_err(|problem| error(S3ErrorCode::InvalidArgument, problem.to_string()))?;
    let class = read_class(given.storage_class)?;
    let when = match (given.days, date) {
        (Some(days), None) => TransitionTime::Days(count(days)?),
        (None, Some(date)) => TransitionTime::Date(date),
        _ => return Err(error(S3ErrorCode::MalformedXML, "A Transition must have exactly one of Days and Date")),
    };
    Ok(Transition { class, when })
}

fn read_noncurrent(given: NoncurrentVersionTransition) -> S3Result<Transition> {
    let class = read_class(given.storage_class)?;
    let missing = || error(S3ErrorCode::MalformedXML, "A NoncurrentVersionTransition must have NoncurrentDays");
    let days = count(given.noncurrent_days.ok_or_else(missing)?)?;
    let keep = count(given.newer_noncurrent_versions.unwrap_or(0))?;
    Ok(Transition { class, when: TransitionTime::Noncurrent { days, keep } })
}

fn read_class(given: Option<TransitionStorageClass>) -> S3Result<String> {
    let class = given.and_then(|class| storage_class(class.as_str())).map(str::to_owned);
    class.ok_or_else(|| unsupported(&format!("A transition to another storage class than {}", CLASSES.join(", "))))
}

fn count(number: i32) -> S3Result<u32> {
    u32::try_from(number).map_err(|_| error(S3ErrorCode::InvalidArgument, "Days and versions must not be negative"))
}

/// Reverse of [`read`].
pub(super) fn shown(transitions: Vec<Transition>) -> (Vec<CurrentTransition>, Vec<NoncurrentVersionTransition>) {
    let (mut current, mut noncurrent) = (Vec::new(), Vec::new());
    let number = |number: u32| i32::try_from(number).ok();
    for Transition { class, when } in transitions {
        let storage_class = Some(TransitionStorageClass::from(class));
        match when {
            TransitionTime::Days(days) => {
                current.push(CurrentTransition { date: None, days: number(days), storage_class })
            }
            TransitionTime::Date(date) => {
                current.push(CurrentTransition { date: Some(dto::time_ms(date)), days: None, storage_class })
            }
            TransitionTime::Noncurrent { days, keep } => noncurrent.push(NoncurrentVersionTransition {
                newer_noncurrent_versions: number(keep).filter(|keep| *keep > 0),
                noncurrent_days: number(days),
                storage_class,
            }),
        }
    }
    (current, noncurrent)
}
