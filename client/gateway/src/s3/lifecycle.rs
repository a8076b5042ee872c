//! The lifecycle of a bucket: rules are read whole or refused, and shown as they were given. The masters apply them.

use super::buckets::name_all;
use super::dto;
use super::error::error;
use super::service::{Answer, Caller};
use super::settings;
use super::{tagging, transitions};
use crate::context::GatewayContext;
use crate::reading::http_date;
use cairn_common::bucket::Tags;
use cairn_common::ids::Stamp;
use cairn_common::lifecycle::{
    Expiration, LifecycleError, LifecycleFilter, LifecycleObject, LifecycleRule, NoncurrentExpiration, ScopeForm,
    ends_at, upload_ends_at,
};
use cairn_common::limits::LIFECYCLE_RULES_MAX;
use cairn_common::name::FilePath;
use cairn_common::transition::{TieredRule, check_tiered_rules, plain_rules};
use cairn_common::wire::command::{Committed, MultipartRef};
use http::{HeaderMap, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::dto::{
    AbortIncompleteMultipartUpload, ExpirationStatus, GetBucketLifecycleConfigurationInput,
    GetBucketLifecycleConfigurationOutput, LifecycleExpiration, LifecycleRule as Rule, LifecycleRuleAndOperator,
    LifecycleRuleFilter, NoncurrentVersionExpiration, PutBucketLifecycleConfigurationInput,
    PutBucketLifecycleConfigurationOutput, TransitionDefaultMinimumObjectSize as MinimumSize,
};
use s3s::header::{X_AMZ_ABORT_DATE, X_AMZ_ABORT_RULE_ID};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};

/// What need not be encoded in the name of a rule.
const ID: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// The rules of a bucket.
pub(crate) async fn get(
    caller: &Caller,
    input: GetBucketLifecycleConfigurationInput,
) -> Answer<GetBucketLifecycleConfigurationOutput> {
    let mut rules: Vec<TieredRule> = settings::get(caller, &input.bucket).await?;
    if rules.is_empty() {
        let plain: Vec<LifecycleRule> = settings::get(caller, &input.bucket).await?;
        rules.extend(plain.into_iter().map(TieredRule::from));
    }
    let (rules, size) = take_size(rules);
    if rules.is_empty() {
        let message = "The lifecycle configuration does not exist";
        return Err(error(S3ErrorCode::NoSuchLifecycleConfiguration, message));
    }
    Ok(S3Response::new(GetBucketLifecycleConfigurationOutput {
        rules: Some(rules.into_iter().map(shown).collect::<S3Result<_>>()?),
        transition_default_minimum_object_size: Some(size),
    }))
}

/// Gives a bucket rules instead of those it has.
pub(crate) async fn put(
    caller: &Caller,
    input: PutBucketLifecycleConfigurationInput,
) -> Answer<PutBucketLifecycleConfigurationOutput> {
    let given = input.lifecycle_configuration.ok_or_else(malformed)?.rules;
    // Counted before they are named, which compares each with all.
    if given.is_empty() || given.len() > LIFECYCLE_RULES_MAX {
        return Err(malformed());
    }
    let size = input.transition_default_minimum_object_size;
    let size = size.unwrap_or_else(|| MinimumSize::from_static(MinimumSize::ALL_STORAGE_CLASSES_128K));
    let mut rules = given.into_iter().map(read).collect::<S3Result<Vec<_>>>()?;
    name_all("rule", rules.iter_mut().map(|tiered| &mut tiered.rule.id).collect());
    match size.as_str() {
        MinimumSize::ALL_STORAGE_CLASSES_128K => {}
        MinimumSize::VARIES_BY_STORAGE_CLASS => rules.push(size_varies().into()),
        _ => {
            let message =
                "x-amz-transition-default-minimum-object-size is all_storage_classes_128K or varies_by_storage_class";
            return Err(error(S3ErrorCode::InvalidArgument, message));
        }
    }
    check_tiered_rules(&rules).map_err(refused)?;
    match rules.iter().all(|tiered| tiered.transitions.is_empty()) {
        true => settings::put::<()>(caller, &input.bucket, plain_rules(&rules)).await?,
        false => settings::put::<()>(caller, &input.bucket, rules).await?,
    };
    let transition_default_minimum_object_size = Some(size);
    Ok(S3Response::new(PutBucketLifecycleConfigurationOutput { transition_default_minimum_object_size }))
}

/// How a lifecycle keeps that the least size of a transition varies by storage class. Size plays no part here, but programs wait until a
/// lifecycle reads as they wrote it. A rule that is off is what the masters of every release can keep, and do nothing with.
fn size_varies() -> LifecycleRule {
    LifecycleRule {
        id: "x-amz-transition-default-minimum-object-size: varies_by_storage_class".to_owned(),
        enabled: false,
        expire: Some(Expiration::LonelyMarks),
        ..LifecycleRule::default()
    }
}

/// Separates the given rules from what is said about transitions.
fn take_size(mut rules: Vec<TieredRule>) -> (Vec<TieredRule>, MinimumSize) {
    let varies = size_varies();
    let kept = rules.len();
    rules.retain(|tiered| tiered.rule != varies);
    let size = match rules.len() == kept {
        true => MinimumSize::ALL_STORAGE_CLASSES_128K,
        false => MinimumSize::VARIES_BY_STORAGE_CLASS,
    };
    (rules, MinimumSize::from_static(size))
}

/// `x-amz-expiration`: when an object expires, and by which rule. Only for current versions, and where the rules are available.
pub(crate) async fn expiration(
    context: &GatewayContext,
    path: &FilePath,
    (tags, length): (&Tags, u64),
    made: Stamp,
) -> Option<String> {
    let rules = context.setting::<Vec<LifecycleRule>>(&path.bucket).await.ok()?;
    let subject = LifecycleObject { key: path.key.as_str(), tags, length };
    let (end_ms, rule) = ends_at(&rules, subject, made)?;
    let (date, rule) = (http_date(end_ms), utf8_percent_encode(rule, ID));
    Some(format!("expiry-date=\"{date}\", rule-id=\"{rule}\""))
}

/// `x-amz-abort-date` and `x-amz-abort-rule-id`: when an open upload is aborted, and by which rule.
pub(crate) async fn abortion(context: &GatewayContext, upload: &MultipartRef) -> HeaderMap {
    let mut headers = HeaderMap::new();
    let Ok(rules) = context.setting::<Vec<LifecycleRule>>(&upload.path.bucket).await else { return headers };
    // The id of an upload is when it began.
    if let Some((end_ms, rule)) = upload_ends_at(&rules, upload.path.key.as_str(), Stamp(upload.upload.0)) {
        for (name, text) in [(X_AMZ_ABORT_DATE, http_date(end_ms).as_str()), (X_AMZ_ABORT_RULE_ID, rule)] {
            // An id may be any text. One that no header can have is left out.
            headers.extend(HeaderValue::from_bytes(text.as_bytes()).map(|value| (name, value)));
        }
    }
    headers
}

/// The same for a new object whose tags only the masters know.
pub(crate) async fn expiration_of(caller: &Caller, path: &FilePath, committed: &Committed) -> Option<String> {
    if caller.features.context.setting::<Vec<LifecycleRule>>(&path.bucket).await.ok()?.is_empty() {
        return None;
    }
    let info = caller.stat_version(path, None).await.ok().filter(|info| info.stamp == committed.stamp)?;
    expiration(&caller.features.context, path, (&info.attributes.tags, info.length), info.stamp).await
}

fn malformed() -> S3Error {
    error(
        S3ErrorCode::MalformedXML,
        "The XML you provided was not well-formed or did not validate against our published schema",
    )
}

fn refused(problem: LifecycleError) -> S3Error {
    let code = match problem {
        LifecycleError::Count | LifecycleError::Nothing => S3ErrorCode::MalformedXML,
        LifecycleError::Scope => S3ErrorCode::InvalidRequest,
        LifecycleError::Id
        | LifecycleError::Days
        | LifecycleError::Kept
        | LifecycleError::Date
        | LifecycleError::Prefix
        | LifecycleError::Tags => S3ErrorCode::InvalidArgument,
    };
    error(code, problem.to_string())
}

fn read(rule: Rule) -> S3Result<TieredRule> {
    let transitions = transitions::read(
        rule.transitions.unwrap_or_default(),
        rule.noncurrent_version_transitions.unwrap_or_default(),
    )?;
    let enabled = match rule.status.as_str() {
        ExpirationStatus::ENABLED => true,
        ExpirationStatus::DISABLED => false,
        _ => return Err(malformed()),
    };
    let scope = match (rule.prefix, rule.filter) {
        (Some(_), Some(_)) => return Err(malformed()),
        // A user who omits the filter by mistake must not lose the bucket.
        (None, None) => {
            let message = "A rule must say what it is for: with a Filter, which is empty if it is for the whole bucket";
            return Err(error(S3ErrorCode::MalformedXML, message));
        }
        (Some(prefix), None) => LifecycleFilter { form: ScopeForm::Prefix, prefix, ..LifecycleFilter::default() },
        (None, Some(filter)) => read_filter(filter)?,
    };
    let abort = |rule: AbortIncompleteMultipartUpload| count(rule.days_after_initiation.ok_or_else(malformed)?);
    let rule = LifecycleRule {
        id: rule.id.unwrap_or_default(),
        enabled,
        scope,
        expire: rule.expiration.map(read_expiration).transpose()?,
        noncurrent: rule.noncurrent_version_expiration.map(read_noncurrent).transpose()?,
        abort_uploads_days: rule.abort_incomplete_multipart_upload.map(abort).transpose()?,
    };
    Ok(TieredRule { rule, transitions })
}

/// The scope of a filter without conditions. One with an empty prefix is for the same files, and is written with it.
fn whole_bucket() -> LifecycleFilter {
    LifecycleFilter { form: ScopeForm::And, ..LifecycleFilter::default() }
}

fn read_filter(filter: LifecycleRuleFilter) -> S3Result<LifecycleFilter> {
    let LifecycleRuleFilter { and, object_size_greater_than, object_size_less_than, prefix, tag, .. } = filter;
    let stated = [object_size_greater_than.is_some(), object_size_less_than.is_some(), prefix.is_some(), tag.is_some()];
    let (form, given) = match (and, stated.into_iter().filter(|stated| *stated).count()) {
        (None, 0) => return Ok(whole_bucket()),
        (Some(and), 0) => (ScopeForm::And, and),
        (None, 1) => {
            let tags = tag.map(|tag| vec![tag]);
            let alone = LifecycleRuleAndOperator { object_size_greater_than, object_size_less_than, prefix, tags };
            (ScopeForm::Filter, alone)
        }
        _ => return Err(malformed()),
    };
    let scope = LifecycleFilter {
        form,
        prefix: given.prefix.unwrap_or_default(),
        tags: tagging::read(given.tags.unwrap_or_default())?,
        larger_than: given.object_size_greater_than.map(size).transpose()?,
        smaller_than: given.object_size_less_than.map(size).transpose()?,
    };
    if scope == whole_bucket() {
        return Err(error(S3ErrorCode::MalformedXML, "And must have the conditions of the filter in it"));
    }
    Ok(scope)
}

fn read_expiration(expiration: LifecycleExpiration) -> S3Result<Expiration> {
    let marks = expiration.expired_object_delete_marker.unwrap_or(false);
    match (expiration.days, expiration.date, marks) {
        (Some(days), None, false) => Ok(Expiration::Days(count(days)?)),
        (None, Some(date), false) => Ok(Expiration::Date(dto::milliseconds(date)?)),
        (None, None, true) => Ok(Expiration::LonelyMarks),
        _ => {
            let message = "An Expiration must have exactly one of Days, Date and ExpiredObjectDeleteMarker true; leave it out if no \
                           current version is to expire";
            Err(error(S3ErrorCode::MalformedXML, message))
        }
    }
}

fn read_noncurrent(rule: NoncurrentVersionExpiration) -> S3Result<NoncurrentExpiration> {
    let missing = || error(S3ErrorCode::MalformedXML, "A NoncurrentVersionExpiration must have NoncurrentDays");
    let days = count(rule.noncurrent_days.ok_or_else(missing)?)?;
    let keep = rule.newer_noncurrent_versions.map(count).transpose()?.unwrap_or(0);
    Ok(NoncurrentExpiration { days, keep })
}

fn count(number: i32) -> S3Result<u32> {
    let positive = u32::try_from(number).ok().filter(|number| *number > 0);
    positive.ok_or_else(|| error(S3ErrorCode::InvalidArgument, "Days and versions must be positive numbers"))
}

fn size(bytes: i64) -> S3Result<u64> {
    u64::try_from(bytes).map_err(|_| error(S3ErrorCode::InvalidArgument, "A size is not negative"))
}

/// A rule as it was given.
fn shown(TieredRule { rule, transitions }: TieredRule) -> S3Result<Rule> {
    let (of_current, of_noncurrent) = transitions::shown(transitions);
    let too_large = |_| error(S3ErrorCode::InternalError, "A number does not fit");
    let number = |number: u32| i32::try_from(number).map_err(too_large);
    let bytes = |bytes: u64| i64::try_from(bytes).map_err(|_| error(S3ErrorCode::InternalError, "A size does not fit"));
    let is_whole = rule.scope == whole_bucket();
    let LifecycleFilter { form, prefix, tags, larger_than, smaller_than } = rule.scope;
    let object_size_greater_than = larger_than.map(bytes).transpose()?;
    let object_size_less_than = smaller_than.map(bytes).transpose()?;
    let bare = tags.is_empty() && larger_than.is_none() && smaller_than.is_none();
    let (prefix, filter) = match form {
        ScopeForm::Prefix => (Some(prefix), None),
        ScopeForm::Filter => {
            let prefix = (bare || !prefix.is_empty()).then_some(prefix);
            let tag = tagging::set(tags).pop();
            let filter = LifecycleRuleFilter {
                object_size_greater_than,
                object_size_less_than,
                prefix,
                tag,
                ..Default::default()
            };
            (None, Some(filter))
        }
        ScopeForm::And if is_whole => (None, Some(LifecycleRuleFilter::default())),
        ScopeForm::And => {
            let tags = (!tags.is_empty()).then(|| tagging::set(tags));
            let prefix = (!prefix.is_empty()).then_some(prefix);
            let and = LifecycleRuleAndOperator { object_size_greater_than, object_size_less_than, prefix, tags };
            (None, Some(LifecycleRuleFilter { and: Some(and), ..Default::default() }))
        }
    };
    let expiration = rule.expire.map(|expire| {
        Ok::<_, S3Error>(match expire {
            Expiration::Days(days) => LifecycleExpiration { days: Some(number(days)?), ..Default::default() },
            Expiration::Date(date) => LifecycleExpiration { date: Some(dto::time_ms(date)), ..Default::default() },
            Expiration::LonelyMarks => {
                LifecycleExpiration { expired_object_delete_marker: Some(true), ..Default::default() }
            }
        })
    });
    let noncurrent = rule.noncurrent.map(|rule| {
        let newer_noncurrent_versions = if rule.keep > 0 { Some(number(rule.keep)?) } else { None };
        Ok::<_, S3Error>(NoncurrentVersionExpiration {
            newer_noncurrent_versions,
            noncurrent_days: Some(number(rule.days)?),
        })
    });
    let abort = rule
        .abort_uploads_days
        .map(|days| Ok::<_, S3Error>(AbortIncompleteMultipartUpload { days_after_initiation: Some(number(days)?) }));
    let status = if rule.enabled { ExpirationStatus::ENABLED } else { ExpirationStatus::DISABLED };
    Ok(Rule {
        abort_incomplete_multipart_upload: abort.transpose()?,
        expiration: expiration.transpose()?,
        filter,
        id: Some(rule.id),
        noncurrent_version_expiration: noncurrent.transpose()?,
        noncurrent_version_transitions: Some(of_noncurrent).filter(|list| !list.is_empty()),
        prefix,
        status: ExpirationStatus::from_static(status),
        transitions: Some(of_current).filter(|list| !list.is_empty()),
    })
}

/// What was understood can be shown, and is understood again.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz(given: s3s::dto::BucketLifecycleConfiguration) {
    for rule in given.rules {
        let Ok(rule) = read(rule) else { continue };
        if check_tiered_rules(std::slice::from_ref(&rule)).is_ok() {
            let again = shown(rule.clone()).and_then(read);
            assert!(again.is_ok_and(|again| again == rule), "{rule:?}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use s3s::dto::Tag;

    fn rule(change: impl FnOnce(&mut Rule)) -> Rule {
        let mut rule = Rule {
            abort_incomplete_multipart_upload: None,
            expiration: Some(LifecycleExpiration { days: Some(3), ..Default::default() }),
            filter: None,
            id: Some("r".to_owned()),
            noncurrent_version_expiration: None,
            noncurrent_version_transitions: None,
            prefix: Some("a/".to_owned()),
            status: ExpirationStatus::from_static(ExpirationStatus::ENABLED),
            transitions: None,
        };
        change(&mut rule);
        rule
    }

    fn code(given: Rule) -> String {
        read(given).unwrap_err().code().as_str().to_owned()
    }

    #[test]
    fn rules_are_shown_as_they_were_given() {
        let tag = || Tag { key: Some("k".to_owned()), value: Some("v".to_owned()) };
        let filter = |filter| {
            rule(|rule| {
                rule.prefix = None;
                rule.filter = Some(filter);
            })
        };
        let and = LifecycleRuleAndOperator {
            object_size_greater_than: Some(5),
            object_size_less_than: None,
            prefix: Some("p".to_owned()),
            tags: Some(vec![tag(), Tag { key: Some("l".to_owned()), value: Some(String::new()) }]),
        };
        for given in [
            rule(|_| ()),
            filter(LifecycleRuleFilter { tag: Some(tag()), ..Default::default() }),
            filter(LifecycleRuleFilter { object_size_less_than: Some(9), ..Default::default() }),
            filter(LifecycleRuleFilter { prefix: Some(String::new()), ..Default::default() }),
            filter(LifecycleRuleFilter::default()),
            filter(LifecycleRuleFilter { and: Some(and), ..Default::default() }),
            rule(|rule| {
                rule.expiration = None;
                rule.noncurrent_version_expiration =
                    Some(NoncurrentVersionExpiration { newer_noncurrent_versions: Some(2), noncurrent_days: Some(4) });
                rule.abort_incomplete_multipart_upload =
                    Some(AbortIncompleteMultipartUpload { days_after_initiation: Some(7) });
            }),
        ] {
            assert_eq!(shown(read(given.clone()).unwrap()).unwrap(), given);
        }
    }

    #[test]
    fn what_is_not_understood_is_refused() {
        assert_eq!(code(rule(|rule| rule.status = ExpirationStatus::from_static("enabled"))), "MalformedXML");
        assert_eq!(code(rule(|rule| rule.filter = Some(LifecycleRuleFilter::default()))), "MalformedXML");
        let expiration = |days, marks| {
            rule(|rule| {
                rule.expiration =
                    Some(LifecycleExpiration { days, expired_object_delete_marker: marks, ..Default::default() });
            })
        };
        assert_eq!(code(expiration(Some(0), None)), "InvalidArgument");
        assert_eq!(code(expiration(Some(1), Some(true))), "MalformedXML");
        assert_eq!(code(expiration(None, None)), "MalformedXML");
        assert_eq!(code(rule(|rule| rule.transitions = Some(vec![Default::default()]))), "NotImplemented");
    }

    #[test]
    fn rules_for_the_whole_bucket_that_are_stored_are_shown_and_understood_again() {
        // Rules without filter and prefix, and with an empty And, were taken once.
        for form in [ScopeForm::Prefix, ScopeForm::Filter, ScopeForm::And] {
            let scope = LifecycleFilter { form, ..LifecycleFilter::default() };
            let stored =
                LifecycleRule { scope, expire: Some(Expiration::Days(1)), enabled: true, ..Default::default() };
            assert_eq!(read(shown(stored.clone().into()).unwrap()).unwrap().rule, stored);
        }
    }

    #[test]
    fn rules_without_a_name_get_one() {
        let named = |id: &str| LifecycleRule { id: id.to_owned(), ..LifecycleRule::default() };
        let mut rules = [named(""), named("rule-2"), named("")];
        name_all("rule", rules.iter_mut().map(|rule| &mut rule.id).collect());
        assert_eq!(rules.map(|rule| rule.id), ["rule-1", "rule-2", "rule-3"]);
    }
}
