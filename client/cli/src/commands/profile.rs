//! `profile`: clusters by name, in the configuration file. Secrets go into it and are never shown.

use super::records::ActionRecord;
use crate::config_editor::ConfigEditor;
use crate::context::{CommandContext, DryRun};
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::profile::{ConfigFile, ConnectionArgs, ConnectionSettings, Credential, NewProfile, variable};
use crate::transfer::{ItemOutcome, Tally};
use crate::units::printable;
use cairn_common::text::shell_word;
use clap::{Args, Subcommand};
use serde::Serialize;
use std::path::{Path, PathBuf};

/// Verbs of `profile`.
#[derive(Subcommand, Debug)]
pub(crate) enum ProfileVerb {
    /// Save a cluster as a profile, from --masters, --endpoint, --s3-endpoint, --ca-file and --key-file
    ///
    /// Environment variables are ignored. The first profile becomes the current one.
    #[command(override_usage = "cairn profile add [OPTIONS] --masters URL,… <NAME>")]
    Add(AddArgs),
    /// List the profiles, without their secrets
    Ls,
    /// Make a profile the current one
    Use(NameArgs),
    /// Remove a profile, including its secret
    Rm(NameArgs),
}

/// Arguments of `profile add`.
#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Name of the profile, for --profile and cairn://NAME@bucket
    name: String,
    /// Command that prints the access key and the secret, one per line, whenever they are needed; instead of
    /// --key-file, whose contents are copied
    #[arg(long, value_name = "COMMAND", conflicts_with = "key_file")]
    credential_command: Option<String>,
    /// Replace a profile of that name
    #[arg(short, long)]
    force: bool,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of the verbs that need only a name.
#[derive(Args, Debug)]
pub(crate) struct NameArgs {
    /// Name of the profile
    name: String,
    #[command(flatten)]
    dry: DryRun,
}

/// A profile.
#[derive(Serialize)]
struct ProfileRecord {
    profile: String,
    current: bool,
    masters: Vec<String>,
    endpoint: Option<String>,
    s3_endpoint: Option<String>,
    ca_file: Option<PathBuf>,
    /// Access key; no secret.
    access_key: Option<String>,
    /// Whether a command gives the key. What command is not shown: it may name a secret.
    credential_command: bool,
}

impl ProfileRecord {
    fn new(profile: &str, current: bool, settings: ConnectionSettings) -> ProfileRecord {
        let ConnectionSettings { masters, endpoint, s3_endpoint, credential, key_source: _, ca_file } = settings;
        let (access_key, credential_command) = match credential {
            Credential::Known { access, .. } => (Some(access), false),
            Credential::Command(_) => (None, true),
            Credential::None | Credential::File(_) => (None, false),
        };
        let profile = profile.to_owned();
        ProfileRecord { profile, current, masters, endpoint, s3_endpoint, ca_file, access_key, credential_command }
    }
}

impl OutputRecord for ProfileRecord {
    const KIND: &'static str = "profile";
    const COLUMNS: &'static str = "CURRENT, NAME, KEY, MASTERS, HTTP-API, S3, TRUSTS";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let text = |text: &Option<String>| printable(text.as_deref().unwrap_or("-"));
        let key = match (&self.access_key, self.credential_command) {
            (Some(access), _) => printable(access),
            (None, true) => "by command".to_owned(),
            (None, false) => "-".to_owned(),
        };
        let masters = if self.masters.is_empty() { "-".to_owned() } else { printable(&self.masters.join(",")) };
        let trusts = self.ca_file.as_ref().map(|path| path.display().to_string());
        let current = if self.current { "*" } else { "" };
        let name = printable(&self.profile);
        vec![current.to_owned(), name, key, masters, text(&self.endpoint), text(&self.s3_endpoint), text(&trusts)]
    }
}

/// Runs a verb of `profile`.
pub(crate) fn run(session: &CommandContext, verb: ProfileVerb) -> Result<Tally, Failure> {
    let path = config_path()?;
    let (done, name) = match verb {
        ProfileVerb::Ls => return list(session, &ConfigFile::read(&path)?),
        ProfileVerb::Add(args) => ("profile_add", add(session, ConfigEditor::open(&path, session.dry_run)?, args)?),
        ProfileVerb::Use(args) => {
            let mut editing = ConfigEditor::open(&path, session.dry_run)?;
            is_there(&editing.config()?, &args.name)?;
            editing.make_current(&args.name);
            editing.save()?;
            ("profile_use", args.name)
        }
        ProfileVerb::Rm(args) => {
            let mut editing = ConfigEditor::open(&path, session.dry_run)?;
            is_there(&editing.config()?, &args.name)?;
            editing.remove(&args.name);
            editing.save()?;
            ("profile_rm", args.name)
        }
    };
    ActionRecord::of(done, name).print(session)?;
    Ok(Tally::one(0))
}

/// Where the configuration file is, or is to be.
pub(super) fn config_path() -> Result<PathBuf, Failure> {
    ConfigFile::path(variable).ok_or_else(|| {
        Failure::new(Exit::Usage, "there is no place for a configuration").advise("set HOME or XDG_CONFIG_HOME")
    })
}

/// Refuses a name that could not stand in an address.
pub(super) fn check_name(name: &str) -> Result<(), Failure> {
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte)) {
        let failure = Failure::new(Exit::Usage, "a profile cannot have this name").at(name);
        return Err(failure.advise("use letters, digits, dots, hyphens and underscores"));
    }
    Ok(())
}

fn is_there(config: &ConfigFile, name: &str) -> Result<(), Failure> {
    match config.has(name) {
        true => Ok(()),
        false => Err(Failure { exit: Exit::NotFound, ..config.no_profile(name).into() }),
    }
}

/// Adds a profile; the first one becomes the current one.
fn add(session: &CommandContext, mut editing: ConfigEditor, args: AddArgs) -> Result<String, Failure> {
    let config = editing.config()?;
    if config.has(&args.name) && !args.force {
        let failure = Failure::new(Exit::Conflict, "there is a profile of that name").at(&args.name);
        return Err(failure.advise("to replace it: --force; to see it: cairn profile ls"));
    }
    editing.put(&args.name, &new_profile(session.clients.flags(), &args)?);
    if config.is_empty() {
        editing.make_current(&args.name);
    }
    editing.save()?;
    if !session.dry_run {
        session.out.note(&format!("to see whether it works: cairn doctor --profile {}", shell_word(&args.name)));
    }
    Ok(args.name)
}

/// What the flags say; the environment does not count: what it says now need not be meant for later.
fn new_profile(flags: &ConnectionArgs, args: &AddArgs) -> Result<NewProfile, Failure> {
    let usage = |message: String| Failure::new(Exit::Usage, message);
    check_name(&args.name)?;
    let urls = flags.masters.iter().chain(&flags.endpoint).chain(&flags.s3_endpoint);
    if let Some(url) = urls.clone().find(|url| !url.starts_with("http://") && !url.starts_with("https://")) {
        return Err(usage("it is not a URL".to_owned()).at(url).advise("write http://HOST:PORT or https://HOST:PORT"));
    }
    if urls.count() == 0 {
        let failure = usage("it is not said where the cluster is".to_owned());
        return Err(
            failure.advise("use --masters http://HOST:PORT,…; --endpoint and --s3-endpoint say where gateways are")
        );
    }
    let ca_file = flags.ca_file.as_ref().map(|path| whole_path(path)).transpose()?;
    let key = flags.key_file.clone().map(|path| Credential::File(path).load()).transpose()?.flatten();
    Ok(NewProfile {
        masters: flags.masters.clone(),
        endpoint: flags.endpoint.clone(),
        s3_endpoint: flags.s3_endpoint.clone(),
        ca_file,
        credential_command: args.credential_command.clone(),
        key,
    })
}

/// The absolute path of an existing file: the profile is used from other directories.
pub(super) fn whole_path(path: &Path) -> Result<String, Failure> {
    let whole = path.canonicalize().map_err(|error| Failure::local(path, "find it", &error))?;
    let text = whole.to_str().map(str::to_owned);
    text.ok_or_else(|| Failure::new(Exit::Usage, "its name is not UTF-8").at(path.display()))
}

fn list(session: &CommandContext, config: &ConfigFile) -> Result<Tally, Failure> {
    let current = config.current_name(&session.clients.flags().into(), variable);
    let mut tally = Tally::default();
    for name in config.names() {
        match config.named(name) {
            Ok(settings) => {
                session.out.record(&ProfileRecord::new(name, name == current, settings))?;
                tally.count(session, ItemOutcome::Done(0));
            }
            Err(error) => tally.tell(session, error.into())?,
        }
    }
    Ok(tally)
}
