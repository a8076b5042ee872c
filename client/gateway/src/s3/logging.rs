//! The logging configuration of a bucket. [`crate::bucket_log`] writes the log.

use super::buckets::look;
use super::dto;
use super::error::{self, error, unsupported};
use super::service::{Answer, Caller};
use cairn_client::Error;
use cairn_common::logging::{BucketLogging, LogKeyFormat, LoggedBucket, PartitionDate, SERVICE};
use cairn_common::name::BucketName;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use s3s::dto::{
    GetBucketLoggingInput, GetBucketLoggingOutput, LoggingEnabled, PartitionDateSource, PartitionedPrefix,
    PutBucketLoggingInput, PutBucketLoggingOutput, SimplePrefix, TargetObjectKeyFormat,
};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};

/// Where the log is; nothing is said of a bucket without one.
pub(crate) async fn get(caller: &Caller, input: GetBucketLoggingInput) -> Answer<GetBucketLoggingOutput> {
    let info = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
    // Uncached: a client that has just set it wants to see it.
    caller.features.bucket_logs.forget(&info.name);
    let logged = caller.features.bucket_logs.logged(&info.name).await.map_err(error::operation)?;
    let logging_enabled = logged.map(|logged| shown(&logged.logging));
    Ok(S3Response::new(GetBucketLoggingOutput { logging_enabled }))
}

/// Begins a log, puts it elsewhere, or ends it. The bucket that it is to be in must take it.
pub(crate) async fn put(caller: &Caller, input: PutBucketLoggingInput) -> Answer<PutBucketLoggingOutput> {
    let info = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
    let logging = input.bucket_logging_status.logging_enabled.map(read).transpose()?;
    if let Some(logging) = &logging {
        let logged = LoggedBucket { owner: info.tenant, logging: logging.clone() };
        if !caller.features.bucket_logs.is_taken(&info.name, &logged).await.map_err(error::operation)? {
            return Err(not_taken(&info.name));
        }
    }
    let set = caller.client.set_logging(&info.name, logging).await;
    caller.features.bucket_logs.forget(&info.name);
    match set {
        Ok(()) => Ok(S3Response::new(PutBucketLoggingOutput::default())),
        Err(Error::Master(MasterError::Refused(Refusal::Invalid(_)))) => Err(not_taken(&info.name)),
        Err(problem) => Err(error::operation(problem)),
    }
}

/// As S3 does, without telling which of these it is.
fn not_taken(source: &BucketName) -> S3Error {
    let message = format!(
        "The target bucket for logging does not exist, is not owned by you, or does not take the logs: its policy must allow \
         s3:PutObject for the service {SERVICE} with aws:SourceArn arn:aws:s3:::{source}"
    );
    error(S3ErrorCode::InvalidTargetBucketForLogging, message)
}

fn read(given: LoggingEnabled) -> S3Result<BucketLogging> {
    let LoggingEnabled { target_bucket, target_grants, target_object_key_format, target_prefix } = given;
    if target_grants.is_some_and(|grants| !grants.is_empty()) {
        return Err(unsupported("A log with TargetGrants"));
    }
    let malformed = || error(S3ErrorCode::MalformedXML, "TargetObjectKeyFormat has SimplePrefix or PartitionedPrefix");
    let format = match target_object_key_format {
        None => None,
        Some(TargetObjectKeyFormat { simple_prefix: Some(_), partitioned_prefix: None }) => Some(LogKeyFormat::Simple),
        Some(TargetObjectKeyFormat { simple_prefix: None, partitioned_prefix: Some(partitioned) }) => {
            let source = partitioned.partition_date_source;
            Some(LogKeyFormat::Partitioned(match source.as_ref().map(PartitionDateSource::as_str) {
                None | Some(PartitionDateSource::DELIVERY_TIME) => PartitionDate::Delivery,
                Some(PartitionDateSource::EVENT_TIME) => PartitionDate::Event,
                Some(_) => return Err(malformed()),
            }))
        }
        Some(_) => return Err(malformed()),
    };
    let logging = BucketLogging { target: dto::bucket(&target_bucket)?, prefix: target_prefix, format };
    match logging.is_valid() {
        true => Ok(logging),
        false => Err(error(S3ErrorCode::InvalidArgument, "TargetPrefix is too long")),
    }
}

fn shown(logging: &BucketLogging) -> LoggingEnabled {
    let format = logging.format.map(|format| match format {
        LogKeyFormat::Simple => {
            TargetObjectKeyFormat { partitioned_prefix: None, simple_prefix: Some(SimplePrefix::default()) }
        }
        LogKeyFormat::Partitioned(date) => {
            let source = match date {
                PartitionDate::Event => PartitionDateSource::EVENT_TIME,
                PartitionDate::Delivery => PartitionDateSource::DELIVERY_TIME,
            };
            let partition_date_source = Some(PartitionDateSource::from_static(source));
            let partitioned_prefix = Some(PartitionedPrefix { partition_date_source });
            TargetObjectKeyFormat { partitioned_prefix, simple_prefix: None }
        }
    });
    LoggingEnabled {
        target_bucket: logging.target.to_string(),
        target_grants: None,
        target_object_key_format: format,
        target_prefix: logging.prefix.clone(),
    }
}

/// What was understood can be shown, and is understood again.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz(given: s3s::dto::BucketLoggingStatus) {
    let Some(Ok(logging)) = given.logging_enabled.map(read) else { return };
    let again = read(shown(&logging));
    assert!(again.is_ok_and(|again| again == logging), "{logging:?}");
}

#[cfg(test)]
mod tests {
    use super::*;
    use s3s::dto::BucketLoggingStatus;
    use s3s::xml::{Deserialize as _, Deserializer};

    fn parse(inner: &str) -> Option<S3Result<BucketLogging>> {
        let document = format!(
            "<BucketLoggingStatus><LoggingEnabled><TargetBucket>logs</TargetBucket>{inner}</LoggingEnabled></BucketLoggingStatus>"
        );
        let status = BucketLoggingStatus::deserialize(&mut Deserializer::new(document.as_bytes())).ok()?;
        status.logging_enabled.map(read)
    }

    #[test]
    fn what_is_understood_is_shown_as_it_was_given() {
        let format = |format: &str| {
            format!("<TargetPrefix>a/</TargetPrefix><TargetObjectKeyFormat>{format}</TargetObjectKeyFormat>")
        };
        let by = |source: &str| {
            let source = format!("<PartitionDateSource>{source}</PartitionDateSource>");
            format(&format!("<PartitionedPrefix>{source}</PartitionedPrefix>"))
        };
        for good in [
            "<TargetPrefix></TargetPrefix>".to_owned(),
            format("<SimplePrefix></SimplePrefix>"),
            by("EventTime"),
            by("DeliveryTime"),
        ] {
            let logging = parse(&good).unwrap().unwrap();
            assert_eq!(read(shown(&logging)).unwrap(), logging, "{good}");
        }
        for bad in [
            format(""),
            by("Yesterday"),
            format("<SimplePrefix></SimplePrefix><PartitionedPrefix></PartitionedPrefix>"),
            format!("<TargetPrefix>{}</TargetPrefix>", "a".repeat(600)),
        ] {
            assert!(parse(&bad).is_none_or(|logging| logging.is_err()), "{bad}");
        }
    }
}
