//! Cluster and credentials: from a program's overrides, then the environment, then `$XDG_CONFIG_HOME/cairn/config.toml`. The command line
//! and [`Store::from_env`](crate::Store::from_env) find both here, so that what works for one works for the other.
//!
//! ```toml
//! current = "home"                            # the profile that is meant where none is named; else `default`
//!
//! [profile.home]
//! masters = ["https://node-1:7070", "https://node-2:7070"]
//! endpoint = "https://node-1:7080"            # the HTTP API; without masters, the one address of the cluster
//! s3_endpoint = "https://node-1:9000"         # the library does not use it
//! ca_file = "/etc/cairn/ca.pem"
//! credential_command = "pass show cairn"      # prints two lines: access key, secret; or key_file = "/etc/cairn/key"
//! ```
//!
//! Names may have `-` for `_`, as flags and the files of servers do. The variables are `CAIRN_PROFILE`, `CAIRN_MASTERS`, `CAIRN_ACCESS_KEY` and
//! `CAIRN_SECRET_KEY`, `CAIRN_KEY_FILE`, `CAIRN_CA_FILE`, `CAIRN_ENDPOINT` and `CAIRN_S3_ENDPOINT`; an empty one counts as none.

#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod system;

pub use system::is_exposed;

use crate::options::ClientConfig;
use cairn_common::error::ErrorKind;
use cairn_common::seam::TlsTrust;
use cairn_common::text::shell_path;
use cairn_common::text::{curly_quotes, decode_text, expand_home, read_text};
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use system::{SHELL, written_by_one};

/// The profile that is used when none is named.
const DEFAULT: &str = "default";

/// Settings that cannot be used. The text says what is wrong, and what to do.
#[derive(Debug)]
#[non_exhaustive]
pub enum SettingsError {
    /// A file could not be read or looked at.
    File {
        /// Which.
        path: PathBuf,
        /// What was tried with it, in words.
        doing: &'static str,
        /// Why it failed.
        error: io::Error,
    },
    /// What variables or a file say cannot be used.
    Invalid {
        /// The file, if it is one.
        path: Option<PathBuf>,
        /// What is wrong. Quotes no secret.
        reason: String,
        /// What to do.
        advice: Option<String>,
    },
    /// There is no key where it should be.
    NoKey {
        /// The file, if it is one.
        path: Option<PathBuf>,
        /// What there is instead.
        reason: String,
    },
}

impl SettingsError {
    fn invalid(reason: impl Into<String>) -> SettingsError {
        SettingsError::Invalid { path: None, reason: reason.into(), advice: None }
    }

    fn file(path: &Path, doing: &'static str, error: io::Error) -> SettingsError {
        SettingsError::File { path: path.to_owned(), doing, error }
    }

    fn at(mut self, place: &Path) -> SettingsError {
        if let SettingsError::Invalid { path, .. } | SettingsError::NoKey { path, .. } = &mut self {
            path.get_or_insert_with(|| place.to_owned());
        }
        self
    }

    fn advise(mut self, what: impl Into<String>) -> SettingsError {
        if let SettingsError::Invalid { advice, .. } = &mut self {
            *advice = Some(what.into());
        }
        self
    }

    /// What the caller can do.
    pub fn kind(&self) -> ErrorKind {
        match self {
            SettingsError::File { error, .. } if error.kind() == io::ErrorKind::NotFound => ErrorKind::NotFound,
            SettingsError::File { .. } | SettingsError::Invalid { .. } => ErrorKind::Invalid,
            SettingsError::NoKey { .. } => ErrorKind::Denied,
        }
    }
}

impl fmt::Display for SettingsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (path, reason, advice) = match self {
            SettingsError::File { path, doing, error } => {
                return write!(f, "{}: cannot {doing}: {error}", path.display());
            }
            SettingsError::Invalid { path, reason, advice } => (path, reason, advice.as_ref()),
            SettingsError::NoKey { path, reason } => (path, reason, None),
        };
        if let Some(path) = path {
            write!(f, "{}: ", path.display())?;
        }
        f.write_str(reason)?;
        advice.map_or(Ok(()), |advice| write!(f, "; {advice}"))
    }
}

impl std::error::Error for SettingsError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            SettingsError::File { error, .. } => Some(error),
            SettingsError::Invalid { .. } | SettingsError::NoKey { .. } => None,
        }
    }
}

/// Settings given to the program directly, by flags for example: they take precedence.
#[derive(Clone, Debug, Default)]
pub struct Overrides {
    /// Which profile.
    pub profile: Option<String>,
    /// Base URLs of masters; none: those of the environment or the profile.
    pub masters: Vec<String>,
    /// URL of the HTTP API.
    pub endpoint: Option<String>,
    /// URL of the S3 API.
    pub s3_endpoint: Option<String>,
    /// A file with access key and secret, a line each.
    pub key_file: Option<PathBuf>,
    /// Certificates to trust, in PEM.
    pub ca_file: Option<PathBuf>,
}

/// The configuration file.
#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConfigFile {
    /// The profile that is meant where none is named.
    current: Option<String>,
    #[serde(default)]
    profile: BTreeMap<String, Profile>,
}

/// A profile of it.
#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Profile {
    #[serde(deserialize_with = "one_or_several")]
    masters: Vec<String>,
    endpoint: Option<String>,
    #[serde(alias = "s3-endpoint")]
    s3_endpoint: Option<String>,
    #[serde(alias = "access-key")]
    access_key: Option<String>,
    #[serde(alias = "secret-key")]
    secret_key: Option<String>,
    #[serde(alias = "credential-command")]
    credential_command: Option<String>,
    #[serde(alias = "key-file")]
    key_file: Option<PathBuf>,
    #[serde(alias = "ca-file")]
    ca_file: Option<PathBuf>,
}

/// A list, or a text with commas, as flags and variables have it.
fn one_or_several<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "a text or a list of texts is expected")]
    enum Either {
        One(String),
        Several(Vec<String>),
    }
    Ok(match Either::deserialize(deserializer)? {
        Either::One(text) => listed(&text),
        Either::Several(list) => list,
    })
}

/// The comma-separated items.
fn listed(text: &str) -> Vec<String> {
    text.split(',').map(|url| url.trim().to_owned()).filter(|url| !url.is_empty()).collect()
}

/// Where the access key comes from.
#[derive(Clone, PartialEq, Eq)]
pub enum Credential {
    /// Nowhere: anonymous.
    None,
    /// It is known.
    Known {
        /// Its id.
        access: String,
        /// Its secret.
        secret: String,
    },
    /// A file of two lines.
    File(PathBuf),
    /// A command that prints two lines.
    Command(String),
}

/// Where the access key was named: the place to look at when it is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    /// Nowhere.
    Nowhere,
    /// Given to the program directly: [`Overrides::key_file`].
    Told,
    /// These variables of the environment, in words.
    Environment(&'static str),
    /// The profile of this name.
    Profile(String),
}

/// What is needed to connect.
#[derive(Clone, PartialEq, Eq)]
pub struct ConnectionSettings {
    /// Base URLs of masters.
    pub masters: Vec<String>,
    /// URL of the HTTP API.
    pub endpoint: Option<String>,
    /// URL of the S3 API.
    pub s3_endpoint: Option<String>,
    /// The credential.
    pub credential: Credential,
    /// Where that was named.
    pub key_source: KeySource,
    /// Certificates to trust instead of the system's.
    pub ca_file: Option<PathBuf>,
}

impl ClientConfig {
    /// The settings that the command line has here: from the environment, and the profile that is the current one. Reads files, and
    /// runs the profile's `credential_command` if it has one: blocks for as long as that takes.
    pub fn from_env() -> Result<ClientConfig, SettingsError> {
        ConfigFile::of_user()?.current(&Overrides::default(), variable)?.client_config()
    }

    /// The same for a profile, whatever the environment says. Blocks as well.
    pub fn from_profile(name: &str) -> Result<ClientConfig, SettingsError> {
        ConfigFile::of_user()?.named(name)?.client_config()
    }
}

impl ConnectionSettings {
    /// What a client connects with. Reads the key file or runs the command.
    pub fn client_config(&self) -> Result<ClientConfig, SettingsError> {
        if self.masters.is_empty() {
            let advice = match self.endpoint {
                Some(_) => "only an endpoint is: connect by Store::from_env, or by Client::connect_through",
                None => "set CAIRN_MASTERS (http://HOST:PORT of any master), or write a profile: cairn profile add",
            };
            return Err(SettingsError::invalid("it is not said where the cluster is").advise(advice));
        }
        self.client_config_anywhere()
    }

    /// The address for [`Client::connect_through`](crate::Client::connect_through): the endpoint, if no master is named.
    pub fn one_address(&self) -> Option<&str> {
        self.endpoint.as_deref().filter(|_| self.masters.is_empty())
    }

    /// As [`ConnectionSettings::client_config`], also without masters.
    pub fn client_config_anywhere(&self) -> Result<ClientConfig, SettingsError> {
        let mut config = ClientConfig::new(self.masters.iter().map(|url| url.trim_end_matches('/')));
        config.access_key = self.credential.load()?;
        if let Some(path) = &self.ca_file {
            config.tls = TlsTrust::File(path.clone());
        }
        Ok(config)
    }
}

impl ConfigFile {
    /// The current user's file; an empty one if there is none.
    pub fn of_user() -> Result<ConfigFile, SettingsError> {
        ConfigFile::path(variable).map_or_else(|| Ok(ConfigFile::default()), |path| ConfigFile::read(&path))
    }

    /// Where the file is.
    pub fn path(env: impl Fn(&str) -> Option<String>) -> Option<PathBuf> {
        let base = env("XDG_CONFIG_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
        let base = base.or_else(|| Some(PathBuf::from(env("HOME")?).join(".config")))?;
        Some(base.join("cairn/config.toml"))
    }

    /// Reads the file; one that does not exist is empty. A file with secrets must be its owner's alone.
    pub fn read(path: &Path) -> Result<ConfigFile, SettingsError> {
        let text = match read_text(path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(ConfigFile::default()),
            Err(error) => return Err(SettingsError::file(path, "read the configuration", error)),
            Ok(text) => text,
        };
        let mut file = ConfigFile::parse(&text).map_err(|error| error.at(path))?;
        for profile in file.profile.values_mut() {
            for named in [&mut profile.key_file, &mut profile.ca_file] {
                *named = named.take().map(|named| located(named, path));
            }
        }
        if file.profile.values().any(|profile| profile.secret_key.is_some()) {
            owned_by_one(path)?;
        }
        if file.profile.values().any(|profile| profile.credential_command.is_some()) {
            written_by_one(path)?;
        }
        Ok(file)
    }

    /// Reads the text of such a file. The error quotes nothing of it but names of keys.
    pub fn parse(text: &str) -> Result<ConfigFile, SettingsError> {
        // The error names line and key, but must not quote the line: it may hold a secret.
        toml::from_str(text).map_err(|error: toml::de::Error| {
            let line = error.span().map_or(1, |span| text[..span.start].matches('\n').count() + 1);
            let failure = SettingsError::invalid(format!("line {line}: {}", error.message()));
            match curly_quotes(text) {
                Some(cause) => failure.advise(cause),
                None => failure,
            }
        })
    }

    /// The settings of the profile `named` in an address.
    pub fn named(&self, named: &str) -> Result<ConnectionSettings, SettingsError> {
        let profile = self.profile.get(named).ok_or_else(|| self.no_profile(named))?;
        let (credential, key_source) =
            profile.named_credential(named)?.unwrap_or((Credential::None, KeySource::Nowhere));
        let Profile { masters, endpoint, s3_endpoint, ca_file, .. } = profile.clone();
        Ok(ConnectionSettings { masters, endpoint, s3_endpoint, credential, key_source, ca_file })
    }

    /// The settings of the current profile: flags, then `env`, then this file.
    pub fn current(
        &self,
        flags: &Overrides,
        env: impl Fn(&str) -> Option<String>,
    ) -> Result<ConnectionSettings, SettingsError> {
        let chosen = self.chosen(flags, &env);
        let name = chosen.as_deref().unwrap_or(DEFAULT);
        let profile = match self.profile.get(name) {
            Some(profile) => profile.clone(),
            None if chosen.is_none() => Profile::default(),
            None => return Err(self.no_profile(name)),
        };
        let masters: Vec<String> =
            [flags.masters.clone(), env("CAIRN_MASTERS").map(|text| listed(&text)).unwrap_or_default()]
                .into_iter()
                .find(|list| !list.is_empty())
                .unwrap_or_else(|| profile.masters.clone());
        let (credential, key_source) = profile.current_credential(name, flags, &env)?;
        // A profile of `cairn login` is a whole cluster. With masters and key from elsewhere, its addresses may be of another one.
        let is_passed_over = profile.masters.is_empty()
            && !masters.is_empty()
            && profile.secret_key.is_some()
            && !matches!(key_source, KeySource::Profile(_));
        let profile = if is_passed_over { Profile { endpoint: None, s3_endpoint: None, ..profile } } else { profile };
        let endpoint = flags.endpoint.clone().or_else(|| env("CAIRN_ENDPOINT")).or(profile.endpoint);
        let s3_endpoint = flags.s3_endpoint.clone().or_else(|| env("CAIRN_S3_ENDPOINT")).or(profile.s3_endpoint);
        let s3_endpoint = s3_endpoint.or_else(|| env("AWS_ENDPOINT_URL_S3")).or_else(|| env("AWS_ENDPOINT_URL"));
        let ca_file = flags.ca_file.clone().or_else(|| env("CAIRN_CA_FILE").map(PathBuf::from)).or(profile.ca_file);
        Ok(ConnectionSettings { masters, endpoint, s3_endpoint, credential, key_source, ca_file })
    }

    fn chosen(&self, flags: &Overrides, env: impl Fn(&str) -> Option<String>) -> Option<String> {
        flags.profile.clone().or_else(|| env("CAIRN_PROFILE")).or_else(|| self.current.clone())
    }

    /// The name of the current profile: by flag, environment, this file.
    pub fn current_name(&self, flags: &Overrides, env: impl Fn(&str) -> Option<String>) -> String {
        self.chosen(flags, env).unwrap_or_else(|| DEFAULT.to_owned())
    }

    /// The names of all profiles, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.profile.keys().map(String::as_str)
    }

    /// Whether there is a profile of that name.
    pub fn has(&self, name: &str) -> bool {
        self.profile.contains_key(name)
    }

    /// Whether there is no profile.
    pub fn is_empty(&self) -> bool {
        self.profile.is_empty()
    }

    /// The error for a profile that does not exist.
    pub fn no_profile(&self, name: &str) -> SettingsError {
        let known = self.profile.keys().cloned().collect::<Vec<_>>().join(", ");
        let advice = if known.is_empty() {
            "there is none yet: cairn profile add".to_owned()
        } else {
            format!("there are: {known}")
        };
        SettingsError::invalid(format!("there is no profile {name:?} in the configuration")).advise(advice)
    }
}

/// A path in the configuration file `config`. A relative one is beside that file; if nothing is there, in the working directory.
fn located(path: PathBuf, config: &Path) -> PathBuf {
    let path = expand_home(path);
    config.parent().map(|folder| folder.join(&path)).filter(|beside| beside.exists()).unwrap_or(path)
}

/// The key file that the environment names.
pub fn key_file(env: impl Fn(&str) -> Option<String>, name: &str) -> Option<Credential> {
    env(name).map(|path| Credential::File(path.into()))
}

/// A variable of the environment; an empty one counts as none. On Windows `HOME` is `USERPROFILE`.
pub fn variable(name: &str) -> Option<String> {
    let name = if cfg!(windows) && name == "HOME" { "USERPROFILE" } else { name };
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

impl Profile {
    /// The access key that counts while this profile is the current one, and where it was named.
    fn current_credential(
        &self,
        name: &str,
        flags: &Overrides,
        env: &impl Fn(&str) -> Option<String>,
    ) -> Result<(Credential, KeySource), SettingsError> {
        if let Some(file) = &flags.key_file {
            return Ok((Credential::File(file.clone()), KeySource::Told));
        }
        if let Some(pair) = pair(env, "CAIRN_ACCESS_KEY", "CAIRN_SECRET_KEY")? {
            return Ok((pair, KeySource::Environment("CAIRN_ACCESS_KEY and CAIRN_SECRET_KEY")));
        }
        if let Some(file) = key_file(env, "CAIRN_KEY_FILE") {
            return Ok((file, KeySource::Environment("CAIRN_KEY_FILE")));
        }
        if let Some(own) = self.named_credential(name)? {
            return Ok(own);
        }
        Ok(match pair(env, "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")? {
            Some(pair) => (pair, KeySource::Environment("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")),
            None => (Credential::None, KeySource::Nowhere),
        })
    }

    fn named_credential(&self, name: &str) -> Result<Option<(Credential, KeySource)>, SettingsError> {
        Ok(self.credential(name)?.map(|credential| (credential, KeySource::Profile(name.to_owned()))))
    }

    fn credential(&self, name: &str) -> Result<Option<Credential>, SettingsError> {
        match (&self.access_key, &self.secret_key, &self.credential_command, &self.key_file) {
            (None, None, None, None) => Ok(None),
            (None, None, Some(command), None) => Ok(Some(Credential::Command(command.clone()))),
            (None, None, None, Some(file)) => Ok(Some(Credential::File(file.clone()))),
            (Some(access), Some(secret), None, None) => {
                Ok(Some(Credential::Known { access: access.clone(), secret: secret.clone() }))
            }
            _ => {
                let message = format!(
                    "profile {name:?} needs access_key and secret_key, or key_file alone, or credential_command alone"
                );
                Err(SettingsError::invalid(message))
            }
        }
    }
}

/// The access key that two variables name together.
pub fn pair(
    env: &impl Fn(&str) -> Option<String>,
    access: &str,
    secret: &str,
) -> Result<Option<Credential>, SettingsError> {
    match (env(access), env(secret)) {
        (None, None) => Ok(None),
        (Some(access), Some(secret)) => Ok(Some(Credential::Known { access, secret })),
        (Some(_), None) => Err(SettingsError::invalid(format!("{access} is set without {secret}"))),
        (None, Some(_)) => Err(SettingsError::invalid(format!("{secret} is set without {access}"))),
    }
}

impl Credential {
    /// Access key and secret; reads the file or runs the command.
    pub fn load(&self) -> Result<Option<(String, String)>, SettingsError> {
        match self {
            Credential::None => Ok(None),
            Credential::Known { access, secret } => Ok(Some((access.clone(), secret.clone()))),
            Credential::File(path) => {
                owned_by_one(path)?;
                let text = read_text(path);
                let text = text.map_err(|error| SettingsError::file(path, "read the key", error))?;
                parse_key(&text).map(Some).map_err(|error| error.at(path))
            }
            Credential::Command(command) => {
                let ran = std::process::Command::new(SHELL[0])
                    .arg(SHELL[1])
                    .arg(command)
                    .stderr(std::process::Stdio::inherit())
                    .output();
                let failed = |reason: String| SettingsError::NoKey {
                    path: None,
                    reason: format!("credential_command: {reason}"),
                };
                let output = ran.map_err(|error| failed(error.to_string()))?;
                if !output.status.success() {
                    return Err(failed(output.status.to_string()));
                }
                let text = decode_text(output.stdout).map_err(|error| failed(format!("its output: {error}")))?;
                parse_key(&text).map(Some)
            }
        }
    }
}

/// Access key and secret from a text: two lines, or assignments as in `.env` files and `~/.aws/credentials`.
pub fn parse_key(text: &str) -> Result<(String, String), SettingsError> {
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let named = (assigned(&lines, &ACCESS_NAMES), assigned(&lines, &SECRET_NAMES));
    match (named, &lines[..]) {
        ((Some(access), Some(secret)), _) => Ok((access.to_owned(), secret.to_owned())),
        (_, [access, secret]) if !access.contains('=') => Ok(((*access).to_owned(), (*secret).to_owned())),
        _ => Err(SettingsError::NoKey { path: None, reason: "a key is two lines: access key, secret".to_owned() }),
    }
}

/// What the two parts of a key are called in `.env` files, in `~/.aws/credentials` and in profiles.
const ACCESS_NAMES: [&str; 4] = ["CAIRN_ACCESS_KEY", "AWS_ACCESS_KEY_ID", "access_key", "access_key_id"];
const SECRET_NAMES: [&str; 4] = ["CAIRN_SECRET_KEY", "AWS_SECRET_ACCESS_KEY", "secret_key", "secret_access_key"];

/// The value of the only line `NAME=VALUE` with one of these names.
fn assigned<'a>(lines: &[&'a str], names: &[&str]) -> Option<&'a str> {
    let pairs = lines.iter().filter_map(|line| line.trim_start_matches("export ").split_once('='));
    let mut found = pairs.filter(|(name, _)| names.iter().any(|known| known.eq_ignore_ascii_case(name.trim())));
    let value = found.next().filter(|_| found.next().is_none())?.1.trim();
    let unquoted = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
    Some(unquoted.unwrap_or(value))
}

/// Refuses a file with a secret that others can read.
fn owned_by_one(path: &Path) -> Result<(), SettingsError> {
    if !is_exposed(path).map_err(|error| SettingsError::file(path, "look at it", error))? {
        return Ok(());
    }
    let failure = SettingsError::invalid("it holds a secret, and others may read it").at(path);
    Err(failure.advise(format!("chmod 600 {}", shell_path(path))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_a_login_is_not_mixed_with_another_cluster() {
        let file = ConfigFile::parse("[profile.default]\nendpoint = 'https://b'\naccess_key = 'id'\nsecret_key = 's'")
            .unwrap();
        assert_eq!(file.current(&Overrides::default(), |_| None).unwrap().one_address(), Some("https://b"));
        let other =
            Overrides { masters: vec!["https://a".into()], key_file: Some("a.key".into()), ..Overrides::default() };
        assert_eq!(file.current(&other, |_| None).unwrap().endpoint, None);
    }

    #[test]
    fn keys_are_read_from_the_files_of_other_programs() {
        for text in [
            "id\nse=cret\n",
            "# ours\nexport CAIRN_SECRET_KEY='se=cret'\nCAIRN_ACCESS_KEY=\"id\"\nOTHER=1\n",
            "[default]\naws_access_key_id = id\naws_secret_access_key = se=cret\n",
        ] {
            assert_eq!(parse_key(text).unwrap(), ("id".to_owned(), "se=cret".to_owned()), "{text}");
        }
        assert!(parse_key("USER=id\nPASSWORD=secret\n").is_err());
        assert!(parse_key("access_key=a\nsecret_key=b\naccess_key=c\nsecret_key=d\n").is_err());
    }
    use std::os::unix::fs::PermissionsExt as _;

    const FILE: &str = r#"
        [profile.default]
        masters = ["http://a:1"]
        credential_command = "echo"
        [profile.work]
        masters = ["http://w:1", "http://w:2"]
        access_key = "WORK"
        secret_key = "work secret"
        ca_file = "/ca.pem"
    "#;

    fn env<'a>(list: &'a [(&str, &str)]) -> impl Fn(&str) -> Option<String> + 'a {
        move |name| list.iter().find(|(known, _)| *known == name).map(|(_, value)| value.to_string())
    }

    fn known(access: &str, secret: &str) -> Credential {
        Credential::Known { access: access.to_owned(), secret: secret.to_owned() }
    }

    #[test]
    fn flags_come_before_the_environment_and_that_before_the_file() {
        let file = ConfigFile::parse(FILE).unwrap();
        let none = Overrides::default();
        let plain = file.current(&none, env(&[])).unwrap();
        assert_eq!(plain.masters, ["http://a:1"]);
        assert!(plain.credential == Credential::Command("echo".to_owned()));
        let list = [
            ("CAIRN_MASTERS", "http://e:1, http://e:2,"),
            ("CAIRN_ACCESS_KEY", "E"),
            ("CAIRN_SECRET_KEY", "e"),
            ("CAIRN_CA_FILE", "/e.pem"),
        ];
        let by_env = file.current(&none, env(&list)).unwrap();
        assert_eq!(by_env.masters, ["http://e:1", "http://e:2"]);
        assert!(by_env.credential == known("E", "e"));
        assert_eq!(by_env.key_source, KeySource::Environment("CAIRN_ACCESS_KEY and CAIRN_SECRET_KEY"));
        let by_file = file.current(&none, env(&[("CAIRN_KEY_FILE", "/e")])).unwrap();
        assert!(by_file.credential == Credential::File("/e".into()));
        assert_eq!(by_file.key_source, KeySource::Environment("CAIRN_KEY_FILE"));
        let flags = Overrides {
            masters: vec!["http://f:1".to_owned()],
            key_file: Some("/key".into()),
            ca_file: Some("/f.pem".into()),
            ..none.clone()
        };
        let by_flags = file.current(&flags, env(&list)).unwrap();
        assert_eq!(by_flags.masters, ["http://f:1"]);
        assert_eq!(by_flags.ca_file, Some("/f.pem".into()));
        assert!(by_flags.credential == Credential::File("/key".into()));
        assert_eq!(
            (by_flags.key_source, plain.key_source),
            (KeySource::Told, KeySource::Profile("default".to_owned()))
        );
    }

    #[test]
    fn profiles_are_chosen_by_name_and_an_address_ignores_the_environment() {
        let file = ConfigFile::parse(FILE).unwrap();
        let none = Overrides::default();
        let work = file.current(&none, env(&[("CAIRN_PROFILE", "work")])).unwrap();
        assert!(work.credential == known("WORK", "work secret") && work.masters.len() == 2);
        assert!(file.named("work").unwrap() == work);
        assert_eq!(file.named("other").err().unwrap().kind(), ErrorKind::Invalid);
        assert_eq!(file.current(&none, env(&[("CAIRN_PROFILE", "x")])).err().unwrap().kind(), ErrorKind::Invalid);
        assert!(ConfigFile::default().current(&none, env(&[])).is_ok());
        // The file selects the profile, unless it is overridden.
        let chosen = ConfigFile { current: Some("work".to_owned()), ..file.clone() };
        assert!(chosen.current(&none, env(&[])).unwrap() == work);
        assert_eq!(chosen.current(&none, env(&[("CAIRN_PROFILE", "default")])).unwrap().masters, ["http://a:1"]);
        assert_eq!(
            (chosen.current_name(&none, env(&[])), file.current_name(&none, env(&[]))),
            ("work".into(), "default".into())
        );
    }

    #[test]
    fn the_variables_of_aws_are_the_last_resort() {
        let aws = [("AWS_ACCESS_KEY_ID", "A"), ("AWS_SECRET_ACCESS_KEY", "a")];
        let none = Overrides::default();
        assert!(ConfigFile::default().current(&none, env(&aws)).unwrap().credential == known("A", "a"));
        let file = ConfigFile::parse(FILE).unwrap();
        assert!(file.current(&none, env(&aws)).unwrap().credential == Credential::Command("echo".to_owned()));
        assert_eq!(ConfigFile::default().current(&none, env(&aws[..1])).err().unwrap().kind(), ErrorKind::Invalid);
    }

    #[test]
    fn what_the_file_should_not_say_is_refused_without_quoting_it() {
        for (bad, line) in [
            ("[profile.a]\nsecret_kee = \"hunter2\"", "line 2"),
            ("[profil.a]", "line 1"),
            ("x = 1", "line 1"),
            ("[profile.a]\nsecret_key = hunter2", "line 2"),
        ] {
            let failure = ConfigFile::parse(bad).err().unwrap();
            let told = failure.to_string();
            assert!(told.starts_with(line) && !told.contains("hunter2"), "{told}");
        }
        let half = ConfigFile::parse("[profile.a]\naccess_key = \"A\"").unwrap();
        assert_eq!(half.named("a").err().unwrap().kind(), ErrorKind::Invalid);
    }

    #[test]
    fn keys_come_from_private_files_of_two_lines_or_a_command() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key");
        std::fs::write(&path, "ACCESS\nsecret\n").unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        let both = Some(("ACCESS".to_owned(), "secret".to_owned()));
        assert_eq!(Credential::File(path.clone()).load().unwrap(), both);
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o640)).unwrap();
        assert_eq!(Credential::File(path.clone()).load().unwrap_err().kind(), ErrorKind::Invalid);
        assert_eq!(Credential::Command(format!("cat {}", path.display())).load().unwrap(), both);
        assert_eq!(Credential::Command("false".to_owned()).load().unwrap_err().kind(), ErrorKind::Denied);
        assert_eq!(Credential::Command("echo one".to_owned()).load().unwrap_err().kind(), ErrorKind::Denied);
    }

    #[test]
    fn the_file_is_where_xdg_says() {
        let at = |list: &[(&str, &str)]| ConfigFile::path(env(list));
        assert_eq!(at(&[("HOME", "/h")]), Some("/h/.config/cairn/config.toml".into()));
        assert_eq!(at(&[("HOME", "/h"), ("XDG_CONFIG_HOME", "/x")]), Some("/x/cairn/config.toml".into()));
        assert_eq!(at(&[("HOME", "/h"), ("XDG_CONFIG_HOME", "relative")]), Some("/h/.config/cairn/config.toml".into()));
        assert_eq!(at(&[]), None);
    }
}
