//! What a bucket shows as a website: its configuration. [`crate::native`] serves it.

use super::error::error;
use super::service::{Answer, Caller};
use super::settings;
use cairn_common::website::{KeyReplacement, RoutingRule, Scheme, Website, WebsiteError};
use s3s::dto::{
    Condition, ErrorDocument, GetBucketWebsiteInput, GetBucketWebsiteOutput, IndexDocument, Protocol,
    PutBucketWebsiteInput, PutBucketWebsiteOutput, Redirect, RedirectAllRequestsTo, RoutingRule as GivenRule,
    WebsiteConfiguration,
};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};

/// The website of a bucket.
pub(crate) async fn get(caller: &Caller, input: GetBucketWebsiteInput) -> Answer<GetBucketWebsiteOutput> {
    let website: Option<Website> = settings::get(caller, &input.bucket).await?;
    let missing = || {
        let message = "The specified bucket does not have a website configuration";
        error(S3ErrorCode::NoSuchWebsiteConfiguration, message)
    };
    let WebsiteConfiguration { error_document, index_document, redirect_all_requests_to, routing_rules } =
        shown(website.ok_or_else(missing)?);
    let output = GetBucketWebsiteOutput { error_document, index_document, redirect_all_requests_to, routing_rules };
    Ok(S3Response::new(output))
}

/// Makes a bucket a website, in place of what it was.
pub(crate) async fn put(caller: &Caller, input: PutBucketWebsiteInput) -> Answer<PutBucketWebsiteOutput> {
    let website = read(input.website_configuration)?;
    settings::put(caller, &input.bucket, Some(website)).await
}

fn read(given: WebsiteConfiguration) -> S3Result<Website> {
    let WebsiteConfiguration { error_document, index_document, redirect_all_requests_to, routing_rules } = given;
    let website = match (redirect_all_requests_to, index_document) {
        (Some(to), None) if error_document.is_none() && routing_rules.is_none() => {
            Website::Elsewhere { host: to.host_name, scheme: scheme(to.protocol)? }
        }
        (Some(_), _) => {
            let message = "RedirectAllRequestsTo cannot be provided in conjunction with anything else";
            return Err(error(S3ErrorCode::InvalidRequest, message));
        }
        (None, None) => {
            let message = "A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty";
            return Err(error(S3ErrorCode::InvalidArgument, message));
        }
        (None, Some(index)) => Website::Files {
            index: index.suffix,
            error: error_document.map(|document| document.key),
            rules: routing_rules.unwrap_or_default().into_iter().map(read_rule).collect::<S3Result<_>>()?,
        },
    };
    website.check().map_err(refused)?;
    Ok(website)
}

fn read_rule(given: GivenRule) -> S3Result<RoutingRule> {
    let GivenRule { condition, redirect } = given;
    let says_nothing = |it: &Condition| it.http_error_code_returned_equals.is_none() && it.key_prefix_equals.is_none();
    if condition.as_ref().is_some_and(says_nothing) {
        return Err(refused(WebsiteError::Nothing));
    }
    let Condition { http_error_code_returned_equals, key_prefix_equals } = condition.unwrap_or_default();
    let Redirect { host_name, http_redirect_code, protocol, replace_key_prefix_with, replace_key_with } = redirect;
    let key = match (replace_key_with, replace_key_prefix_with) {
        (Some(_), Some(_)) => {
            let message = "You can only define ReplaceKeyPrefix or ReplaceKey but not both";
            return Err(error(S3ErrorCode::InvalidRequest, message));
        }
        (Some(key), None) => Some(KeyReplacement::Whole(key)),
        (None, Some(prefix)) => Some(KeyReplacement::Prefix(prefix)),
        (None, None) => None,
    };
    let status =
        |text: Option<String>, problem| text.map(|text| text.parse().map_err(|_| refused(problem))).transpose();
    Ok(RoutingRule {
        prefix: key_prefix_equals,
        error: status(http_error_code_returned_equals, WebsiteError::Error)?,
        host: host_name,
        scheme: scheme(protocol)?,
        status: status(http_redirect_code, WebsiteError::Status)?,
        key,
    })
}

fn scheme(protocol: Option<Protocol>) -> S3Result<Option<Scheme>> {
    match protocol.as_ref().map(Protocol::as_str) {
        None => Ok(None),
        Some(Protocol::HTTP) => Ok(Some(Scheme::Http)),
        Some(Protocol::HTTPS) => Ok(Some(Scheme::Https)),
        Some(_) => Err(error(S3ErrorCode::InvalidRequest, "Invalid protocol, protocol can be http or https")),
    }
}

fn refused(problem: WebsiteError) -> S3Error {
    error(S3ErrorCode::InvalidArgument, problem.to_string())
}

fn shown(website: Website) -> WebsiteConfiguration {
    let protocol = |scheme: Option<Scheme>| scheme.map(|scheme| Protocol::from_static(scheme.as_str()));
    let (index, error, rules) = match website {
        Website::Elsewhere { host, scheme } => {
            let to = RedirectAllRequestsTo { host_name: host, protocol: protocol(scheme) };
            return WebsiteConfiguration { redirect_all_requests_to: Some(to), ..WebsiteConfiguration::default() };
        }
        Website::Files { index, error, rules } => (index, error, rules),
    };
    let rule = |rule: RoutingRule| {
        let RoutingRule { prefix, error, host, scheme, status, key } = rule;
        let (whole, start) = match key {
            Some(KeyReplacement::Whole(key)) => (Some(key), None),
            Some(KeyReplacement::Prefix(prefix)) => (None, Some(prefix)),
            None => (None, None),
        };
        GivenRule {
            condition: (prefix.is_some() || error.is_some()).then(|| Condition {
                http_error_code_returned_equals: error.map(|error| error.to_string()),
                key_prefix_equals: prefix,
            }),
            redirect: Redirect {
                host_name: host,
                http_redirect_code: status.map(|status| status.to_string()),
                protocol: protocol(scheme),
                replace_key_prefix_with: start,
                replace_key_with: whole,
            },
        }
    };
    WebsiteConfiguration {
        error_document: error.map(|key| ErrorDocument { key }),
        index_document: Some(IndexDocument { suffix: index }),
        redirect_all_requests_to: None,
        routing_rules: (!rules.is_empty()).then(|| rules.into_iter().map(rule).collect()),
    }
}

/// What was understood can be shown, and is understood again.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz(given: WebsiteConfiguration) {
    let Ok(website) = read(given) else { return };
    let again = read(shown(website.clone()));
    assert!(again.is_ok_and(|again| again == website), "{website:?}");
}

#[cfg(test)]
mod tests {
    use super::*;
    use s3s::xml::{Deserialize as _, Deserializer};

    fn parse(inner: &str) -> Option<S3Result<Website>> {
        let document = format!("<WebsiteConfiguration>{inner}</WebsiteConfiguration>");
        WebsiteConfiguration::deserialize(&mut Deserializer::new(document.as_bytes())).ok().map(read)
    }

    #[test]
    fn what_is_understood_is_shown_as_it_was_given() {
        let index = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>";
        let rule = "<RoutingRules><RoutingRule><Condition><KeyPrefixEquals>a/</KeyPrefixEquals></Condition>\
             <Redirect><ReplaceKeyPrefixWith>b/</ReplaceKeyPrefixWith><HttpRedirectCode>302</HttpRedirectCode></Redirect>\
             </RoutingRule></RoutingRules>";
        let elsewhere =
            "<RedirectAllRequestsTo><HostName>a.org</HostName><Protocol>https</Protocol></RedirectAllRequestsTo>";
        for good in [index.to_owned(), format!("{index}{rule}"), elsewhere.to_owned()] {
            let website = parse(&good).unwrap().unwrap();
            assert_eq!(read(shown(website.clone())).unwrap(), website, "{good}");
        }
        for bad in [
            "",
            &format!("{index}{elsewhere}"),
            rule,
            &format!("{index}{}", rule.replace("<KeyPrefixEquals>a/</KeyPrefixEquals>", "")),
            &format!("{index}{}", rule.replace("302", "200")),
            &format!("{index}{}", rule.replace("302", "+302x")),
            &format!(
                "{index}{}",
                rule.replace("</ReplaceKeyPrefixWith>", "</ReplaceKeyPrefixWith><ReplaceKeyWith>c</ReplaceKeyWith>")
            ),
            &elsewhere.replace("https", "gopher"),
            &elsewhere.replace("a.org", "a.org/b"),
        ] {
            assert!(parse(bad).is_none_or(|website| website.is_err()), "{bad}");
        }
    }
}
