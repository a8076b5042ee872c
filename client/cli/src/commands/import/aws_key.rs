//! The key of the old store, found as Amazon's tools find it: in the environment or a profile, from a program, or by assuming roles.
//!
//! What needs a login or the machine's own role (SSO, MFA, `credential_source`) is left to Amazon's command line.

use super::aws_config::{AwsConfig, AwsProfile};
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::profile::variable;
use crate::s3_client::{S3Client, S3FailureAt as _};
use crate::sigv4::{Endpoint, Signer};
use cairn_common::seam::TlsTrust;
use cairn_common::text::read_text;
use cairn_import::patiently;
use serde_json::Value;
use std::path::Path;
use std::process::{Command, Stdio};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Roles that are assumed one after the other. More are taken for a circle.
const ROLES_MAX: usize = 8;

/// A key that was obtained.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SourceKey {
    access: String,
    secret: String,
    token: Option<String>,
    /// In milliseconds since 1970; `None`: that is not known, or never.
    pub(super) expires_ms: Option<u64>,
}

/// How to obtain a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum KeySource {
    Fixed(SourceKey),
    /// A program with its arguments, which prints it.
    Program(Vec<String>),
    /// A role with the settings of its profile, and the key that assumes it; `None`: a web identity does.
    Role(AwsProfile, Option<Box<KeySource>>),
}

/// Where roles are assumed.
pub(super) struct TokenService<'a> {
    pub(super) trust: &'a TlsTrust,
    /// The old store.
    pub(super) store: &'a Endpoint,
    pub(super) region: &'a str,
}

impl SourceKey {
    pub(super) fn signer(self, region: &str) -> Signer {
        Signer { access: self.access, secret: self.secret, region: region.to_owned(), token: self.token }
    }

    fn of(get: impl Fn(&str) -> Option<String>, [access, secret, token]: [&str; 3]) -> Option<SourceKey> {
        Some(SourceKey { access: get(access)?, secret: get(secret)?, token: get(token), expires_ms: None })
    }

    /// As STS and programs give it.
    fn issued(get: impl Fn(&str) -> Option<String>) -> Option<SourceKey> {
        let expires = get("Expiration").and_then(|text| OffsetDateTime::parse(text.trim(), &Rfc3339).ok());
        let expires_ms = expires.map(|at| u64::try_from(at.unix_timestamp()).unwrap_or(0) * 1000);
        Some(SourceKey { expires_ms, ..SourceKey::of(get, ["AccessKeyId", "SecretAccessKey", "SessionToken"])? })
    }
}

impl KeySource {
    /// What the environment names.
    pub(super) fn of_environment() -> Option<KeySource> {
        let fixed = SourceKey::of(variable, ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]);
        fixed.map(KeySource::Fixed)
    }

    /// The role that the environment names, as Kubernetes does.
    pub(super) fn of_web_identity() -> Option<KeySource> {
        let role = ("role_arn".to_owned(), variable("AWS_ROLE_ARN")?);
        let mut settings =
            AwsProfile::from([role, ("web_identity_token_file".to_owned(), variable("AWS_WEB_IDENTITY_TOKEN_FILE")?)]);
        settings.extend(variable("AWS_ROLE_SESSION_NAME").map(|name| ("role_session_name".to_owned(), name)));
        Some(KeySource::Role(settings, None))
    }

    /// What a profile names; `None`: it does not exist, or names no key.
    pub(super) fn of_profile(config: &AwsConfig, name: &str) -> Result<Option<KeySource>, Failure> {
        KeySource::of_link(config, name, 0)
    }

    /// `roles`: how many are assumed with this profile's key.
    fn of_link(config: &AwsConfig, name: &str, roles: usize) -> Result<Option<KeySource>, Failure> {
        let Some(profile) = config.get(name) else { return Ok(None) };
        let wrong = |message: &str| Failure::new(Exit::Usage, message).at(format!("profile {name} in ~/.aws"));
        let get = |setting: &str| profile.get(setting).cloned();
        let fixed = SourceKey::of(get, ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"])
            .map(KeySource::Fixed);
        let by_amazon = ["aws", "configure", "export-credentials", "--format", "process", "--profile", name];
        let by_amazon = Some(KeySource::Program(by_amazon.map(str::to_owned).to_vec()));
        // The source of a role may be the profile of that role itself.
        if !profile.contains_key("role_arn") || (roles > 0 && fixed.is_some()) {
            let is_sso = profile.contains_key("sso_session") || profile.contains_key("sso_start_url");
            let program = get("credential_process").map(|line| KeySource::Program(words(&line)));
            return Ok(by_amazon.filter(|_| is_sso).or(fixed).or(program));
        }
        let source = match (get("source_profile"), get("credential_source").as_deref()) {
            _ if profile.contains_key("mfa_serial") => return Ok(by_amazon),
            _ if roles >= ROLES_MAX => return Err(wrong("its source_profile leads in a circle")),
            (Some(source), _) => KeySource::of_link(config, &source, roles + 1)?,
            (None, Some("Environment")) => KeySource::of_environment(),
            (None, Some(_)) => return Ok(by_amazon),
            (None, None) if profile.contains_key("web_identity_token_file") => {
                return Ok(Some(KeySource::Role(profile.clone(), None)));
            }
            (None, None) => None,
        };
        let source =
            source.ok_or_else(|| wrong("there is no key to assume its role with: check its source_profile"))?;
        Ok(Some(KeySource::Role(profile.clone(), Some(Box::new(source)))))
    }

    /// Obtains the key, each time anew.
    pub(super) async fn key(&self, session: &CommandContext, service: &TokenService<'_>) -> Result<SourceKey, Failure> {
        match self {
            KeySource::Fixed(key) => Ok(key.clone()),
            KeySource::Program(words) => {
                let words = words.clone();
                session.pool.run(move || run(&words)).await
            }
            KeySource::Role(settings, None) => service.assume(settings, None).await,
            KeySource::Role(settings, Some(source)) => {
                service.assume(settings, Some(Box::pin(source.key(session, service)).await?)).await
            }
        }
    }
}

impl TokenService<'_> {
    /// Stores other than Amazon's have the service at their own address.
    fn endpoint(&self) -> Result<Endpoint, Failure> {
        match variable("AWS_ENDPOINT_URL_STS").or_else(|| variable("AWS_ENDPOINT_URL")) {
            Some(url) => Ok(Endpoint::parse(&url)?),
            None if self.store.is_amazon() => {
                Ok(Endpoint::parse(&format!("https://sts.{}.amazonaws.com", self.region))?)
            }
            None => Ok(self.store.clone()),
        }
    }

    async fn assume(&self, role: &AwsProfile, key: Option<SourceKey>) -> Result<SourceKey, Failure> {
        let get = |setting: &str| role.get(setting).map(String::as_str);
        let read = |file: &str| {
            read_text(Path::new(file)).map_err(|error| Failure::local(Path::new(file), "read the token", &error))
        };
        let token = get("web_identity_token_file").filter(|_| key.is_none()).map(read).transpose()?;
        let action = if token.is_some() { "AssumeRoleWithWebIdentity" } else { "AssumeRole" };
        let form = [
            ("Action", Some(action)),
            ("Version", Some("2011-06-15")),
            ("RoleArn", get("role_arn")),
            ("RoleSessionName", get("role_session_name").or(Some("cairn-import"))),
            ("ExternalId", get("external_id")),
            ("DurationSeconds", get("duration_seconds")),
            ("WebIdentityToken", token.as_deref().map(str::trim)),
        ];
        let form: Vec<_> = form.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        let client = S3Client::foreign(self.trust, self.endpoint()?, key.map(|key| key.signer(self.region)), "STS")?;
        let at = format!("the role {}", get("role_arn").unwrap_or_default());
        let advice = "check its profile in ~/.aws/config; AWS_ENDPOINT_URL_STS says where roles are assumed";
        let answer = patiently(|| client.sts(&form)).await.map_err(|failure| failure.at(&at).advise(advice))?;
        let issued = answer.get(&format!("{action}Result")).and_then(|result| result.get("Credentials"));
        let key = SourceKey::issued(|name| issued?.text_of(name).map(str::to_owned));
        key.ok_or_else(|| Failure::new(Exit::Other, "the answer of STS has no key").at(at).advise(advice))
    }
}

/// Runs a program that prints a key. It may ask the user for something.
fn run(words: &[String]) -> Result<SourceKey, Failure> {
    let (program, arguments) = words.split_first().map_or(("", words), |(program, rest)| (program.as_str(), rest));
    let failure = |message: String| {
        let advice = "check the profile in ~/.aws. SSO, MFA and credential_source need version 2 of the program aws, and a login";
        Failure::new(Exit::Denied, message).at(program).advise(advice)
    };
    let output = Command::new(program).args(arguments).stdin(Stdio::inherit()).stderr(Stdio::inherit()).output();
    let output = output.map_err(|error| failure(format!("cannot run it for the key of the old store: {error}")))?;
    // What it has printed may be a secret, and is not shown.
    let printed: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let key = SourceKey::issued(|name| printed[name].as_str().map(str::to_owned)).filter(|_| output.status.success());
    key.ok_or_else(|| failure(format!("it has printed no key of the old store ({})", output.status)))
}

/// The words of a command line, with quotes and backslashes as a shell reads them. Nothing is expanded.
fn words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote, mut letters) = (Vec::new(), None::<String>, None, line.chars());
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('\\', None | Some('"')) => word.get_or_insert_default().extend(letters.next()),
            ('"' | '\'', None) => (quote, word) = (Some(letter), Some(word.unwrap_or_default())),
            _ if quote == Some(letter) => quote = None,
            (_, None) if letter.is_whitespace() => words.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(config: &str) -> Result<Option<KeySource>, Failure> {
        KeySource::of_profile(
            &AwsConfig::parse(config, "[keys]\naws_access_key_id = A\naws_secret_access_key = s\n"),
            "default",
        )
    }

    #[test]
    fn a_role_is_assumed_with_the_key_of_its_source() {
        let own =
            "[default]\nrole_arn = r\nsource_profile = default\naws_access_key_id = A\naws_secret_access_key = s\n";
        for config in ["[default]\nrole_arn = r\nsource_profile = keys\n", own] {
            let Ok(Some(KeySource::Role(_, Some(key)))) = source(config) else { panic!("{config}") };
            assert!(matches!(*key, KeySource::Fixed(SourceKey { ref access, .. }) if access == "A"));
        }
        assert!(source("[default]\nrole_arn = r\nsource_profile = default\n").unwrap_err().message.contains("circle"));
        assert!(source("[default]\nrole_arn = r\nsource_profile = absent\n").unwrap_err().message.contains("no key"));
        assert_eq!(source("[default]\nregion = a\n"), Ok(None));
    }

    #[test]
    fn a_login_is_left_to_amazons_program() {
        for config in
            ["[default]\nsso_session = s\n", "[default]\nrole_arn = r\nsource_profile = keys\nmfa_serial = m\n"]
        {
            assert!(matches!(source(config), Ok(Some(KeySource::Program(words))) if words[0] == "aws"), "{config}");
        }
    }

    #[test]
    fn a_command_line_is_split_and_never_expanded() {
        assert_eq!(words(r#" "/my tools/key"  a\ b '$HOME' "" x"y"z"#), ["/my tools/key", "a b", "$HOME", "", "xyz"]);
    }
}
