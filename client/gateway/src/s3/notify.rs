//! Notifications of a bucket: queues and topics that are webhooks of the cluster. Configurations are read whole or refused, and shown as they
//! were given; the masters send the events.

use super::buckets::name_all;
use super::error::{error, unsupported};
use super::service::{Answer, Caller};
use super::settings;
use cairn_common::limits::NOTIFICATIONS_MAX;
use cairn_common::name::WebhookName;
use cairn_common::notify::{NotificationRule, NotifyError, check_notifications};
use s3s::dto::{
    Event, FilterRule, FilterRuleName, GetBucketNotificationConfigurationInput,
    GetBucketNotificationConfigurationOutput, NotificationConfiguration, NotificationConfigurationFilter,
    PutBucketNotificationConfigurationInput, PutBucketNotificationConfigurationOutput, QueueConfiguration, S3KeyFilter,
    TopicConfiguration,
};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};

/// The notifications of a bucket; none is an answer too.
pub(crate) async fn get(
    caller: &Caller,
    input: GetBucketNotificationConfigurationInput,
) -> Answer<GetBucketNotificationConfigurationOutput> {
    let rules: Vec<NotificationRule> = settings::get(caller, &input.bucket).await?;
    let NotificationConfiguration { queue_configurations, topic_configurations, .. } = shown(rules);
    let output = GetBucketNotificationConfigurationOutput {
        queue_configurations,
        topic_configurations,
        ..GetBucketNotificationConfigurationOutput::default()
    };
    Ok(S3Response::new(output))
}

/// Gives a bucket notifications instead of those it has; none takes them off.
pub(crate) async fn put(
    caller: &Caller,
    input: PutBucketNotificationConfigurationInput,
) -> Answer<PutBucketNotificationConfigurationOutput> {
    let rules = read(input.notification_configuration)?;
    check_notifications(&rules).map_err(invalid)?;
    settings::put(caller, &input.bucket, rules).await
}

fn read(given: NotificationConfiguration) -> S3Result<Vec<NotificationRule>> {
    if given.event_bridge_configuration.is_some() {
        return Err(unsupported("Notifications to EventBridge"));
    }
    if given.lambda_function_configurations.is_some_and(|functions| !functions.is_empty()) {
        return Err(unsupported("Notifications to Lambda functions"));
    }
    let (queues, topics) =
        (given.queue_configurations.unwrap_or_default(), given.topic_configurations.unwrap_or_default());
    // Counted before they are named, which compares each with all.
    if queues.len() + topics.len() > NOTIFICATIONS_MAX {
        return Err(invalid(NotifyError::Size));
    }
    let queues = queues.into_iter().map(|it| rule(it.id, it.queue_arn, false, it.events, it.filter));
    let topics = topics.into_iter().map(|it| rule(it.id, it.topic_arn, true, it.events, it.filter));
    let mut rules = queues.chain(topics).collect::<S3Result<Vec<_>>>()?;
    name_all("notification", rules.iter_mut().map(|rule| &mut rule.id).collect());
    Ok(rules)
}

fn rule(
    id: Option<String>,
    arn: String,
    topic: bool,
    events: Vec<Event>,
    filter: Option<NotificationConfigurationFilter>,
) -> S3Result<NotificationRule> {
    let webhook = webhook(&arn).ok_or_else(|| {
        let message =
            "The ARN of a destination is arn:cairn:sqs::NAME:webhook, with the name of a webhook of this cluster";
        error(S3ErrorCode::InvalidArgument, message)
    })?;
    let (mut prefix, mut suffix) = (None, None);
    let filters = filter.and_then(|filter| filter.key).and_then(|key| key.filter_rules).unwrap_or_default();
    for FilterRule { name, value } in filters {
        let name = name.as_ref().map(|name| name.as_str().to_ascii_lowercase());
        let place = match name.as_deref() {
            Some(FilterRuleName::PREFIX) => &mut prefix,
            Some(FilterRuleName::SUFFIX) => &mut suffix,
            _ => return Err(error(S3ErrorCode::InvalidArgument, "filter rule name must be either prefix or suffix")),
        };
        if place.replace(value.unwrap_or_default()).is_some() {
            let message = "Cannot specify more than one prefix rule and one suffix rule in a filter";
            return Err(error(S3ErrorCode::InvalidArgument, message));
        }
    }
    let events = events.into_iter().map(String::from).collect();
    Ok(NotificationRule { id: id.unwrap_or_default(), webhook, arn, topic, events, prefix, suffix })
}

/// The webhook that an ARN names. Programs that ran on MinIO bring its form, which may say a region.
fn webhook(arn: &str) -> Option<WebhookName> {
    let parts: Vec<&str> = arn.split(':').collect();
    match parts[..] {
        ["arn", "cairn" | "minio", "sqs" | "sns", _, name, "webhook"] => WebhookName::new(name).ok(),
        _ => None,
    }
}

fn shown(rules: Vec<NotificationRule>) -> NotificationConfiguration {
    let (mut queues, mut topics) = (Vec::new(), Vec::new());
    for NotificationRule { id, webhook: _, arn, topic, events, prefix, suffix } in rules {
        let filter = |name: &'static str, value: Option<String>| {
            value.map(|value| FilterRule { name: Some(FilterRuleName::from_static(name)), value: Some(value) })
        };
        let filters = [filter(FilterRuleName::PREFIX, prefix), filter(FilterRuleName::SUFFIX, suffix)];
        let filters: Vec<FilterRule> = filters.into_iter().flatten().collect();
        let key = (!filters.is_empty()).then_some(S3KeyFilter { filter_rules: Some(filters) });
        let filter = key.map(|key| NotificationConfigurationFilter { key: Some(key) });
        let (id, events) = (Some(id), events.into_iter().map(Event::from).collect());
        match topic {
            false => queues.push(QueueConfiguration { id, queue_arn: arn, events, filter }),
            true => topics.push(TopicConfiguration { id, topic_arn: arn, events, filter }),
        }
    }
    NotificationConfiguration {
        queue_configurations: (!queues.is_empty()).then_some(queues),
        topic_configurations: (!topics.is_empty()).then_some(topics),
        ..NotificationConfiguration::default()
    }
}

fn invalid(problem: NotifyError) -> S3Error {
    error(S3ErrorCode::InvalidArgument, problem.to_string())
}

/// What was understood can be shown, and is understood again.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz(given: NotificationConfiguration) {
    let Ok(rules) = read(given) else { return };
    let again = read(shown(rules.clone()));
    assert!(again.is_ok_and(|again| again == rules), "{rules:?}");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(arn: &str, filters: &[(&str, &str)]) -> QueueConfiguration {
        let filters = filters.iter().map(|(name, value)| FilterRule {
            name: Some(FilterRuleName::from((*name).to_owned())),
            value: Some((*value).to_owned()),
        });
        QueueConfiguration {
            id: None,
            queue_arn: arn.to_owned(),
            events: vec![Event::from("s3:ObjectCreated:*".to_owned())],
            filter: Some(NotificationConfigurationFilter {
                key: Some(S3KeyFilter { filter_rules: Some(filters.collect()) }),
            }),
        }
    }

    fn of(queues: Vec<QueueConfiguration>) -> NotificationConfiguration {
        NotificationConfiguration { queue_configurations: Some(queues), ..NotificationConfiguration::default() }
    }

    #[test]
    fn destinations_are_webhooks_in_the_forms_of_cairn_and_minio() {
        for (arn, name) in [
            ("arn:cairn:sqs::hook-1:webhook", "hook-1"),
            ("arn:minio:sqs::1:webhook", "1"),
            ("arn:minio:sqs:us-east-1:PRIMARY:webhook", "PRIMARY"),
            ("arn:cairn:sns::hook:webhook", "hook"),
        ] {
            assert_eq!(webhook(arn).unwrap().as_str(), name);
        }
        for arn in [
            "",
            "hook",
            "arn:aws:sqs:us-east-1:123456789012:queue",
            "arn:minio:sqs::1:kafka",
            "arn:cairn:sqs:::webhook",
        ] {
            assert_eq!(webhook(arn), None, "{arn}");
        }
    }

    #[test]
    fn what_is_understood_is_shown_again_with_the_names_it_was_given() {
        let given = of(vec![
            queue("arn:minio:sqs::1:webhook", &[("Prefix", "in/"), ("suffix", ".jpg")]),
            queue("arn:cairn:sqs::b:webhook", &[]),
        ]);
        let rules = read(given.clone()).unwrap();
        let ids: Vec<&str> = rules.iter().map(|rule| rule.id.as_str()).collect();
        assert_eq!((ids, rules[0].prefix.as_deref()), (vec!["notification-1", "notification-2"], Some("in/")));
        let queues = shown(rules).queue_configurations.unwrap();
        assert_eq!(queues[0].queue_arn, "arn:minio:sqs::1:webhook");
        fuzz(given);
    }

    #[test]
    fn what_cannot_be_had_is_refused_and_never_left_out() {
        let arn = "arn:cairn:sqs::hook:webhook";
        for filters in [&[("prefix", "a"), ("Prefix", "b")][..], &[("infix", "a")]] {
            assert!(read(of(vec![queue(arn, filters)])).is_err());
        }
        let good = || of(vec![queue(arn, &[])]);
        assert!(read(good()).is_ok());
        let bridge = NotificationConfiguration { event_bridge_configuration: Some(Default::default()), ..good() };
        assert!(read(bridge).is_err());
        let function = s3s::dto::LambdaFunctionConfiguration {
            id: None,
            lambda_function_arn: String::new(),
            events: Vec::new(),
            filter: None,
        };
        assert!(
            read(NotificationConfiguration { lambda_function_configurations: Some(vec![function]), ..good() }).is_err()
        );
        assert!(read(of(vec![queue(arn, &[]); NOTIFICATIONS_MAX + 1])).is_err());
    }
}
