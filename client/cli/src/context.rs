//! What every command works with.

use crate::clients::Clients;
use crate::failure::Failure;
use crate::filter::Filter;
use crate::gateway_client::GatewayClient;
use crate::jobs::Jobs;
use crate::local::{DiskFull, SmallFiles};
use crate::output::Output;
use crate::profile::{ConnectionArgs, ConnectionSettings, Credential, KeySource};
use crate::route::Gateways;
use crate::transfer::Tally;
use cairn_client::RateLimiter;
use cairn_common::iam::TEMPORARY_KEY_PREFIX;
use cairn_common::seam::Pool;
use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard, OnceLock, PoisonError};
use tokio::sync::Mutex;

/// What a command works with.
pub(crate) struct CommandContext {
    /// The name of its verb, as the summary shows it.
    pub(crate) verb: &'static str,
    /// Whether to change nothing. Clusters evaluate the command's requests as if they were real, but apply none.
    pub(crate) dry_run: bool,
    /// Where everything is printed.
    pub(crate) out: Output,
    /// The clusters it talks to.
    pub(crate) clients: Clients,
    /// The data routes found so far, by profile: `None` is direct.
    pub(crate) routes: Mutex<BTreeMap<Option<String>, Option<Arc<GatewayClient>>>>,
    /// The HTTP APIs that files have needed so far.
    pub(crate) gateways: Gateways,
    /// How fast bytes of files may flow.
    pub(crate) pace: RateLimiter,
    /// Concurrent items.
    pub(crate) jobs: Jobs,
    /// Whether no address is a pattern.
    pub(crate) literal: bool,
    /// Its `--include` and `--exclude`, once they are read.
    pub(crate) filter: OnceLock<Filter>,
    /// Whether downloads found the disk full.
    pub(crate) disk: DiskFull,
    /// Threads for local files: one for each item, and one that looks ahead.
    pub(crate) pool: Pool,
    /// Local files that share turns on those.
    pub(crate) small: SmallFiles,
    /// See [`CommandContext::so_far`].
    pub(crate) counted: std::sync::Mutex<Tally>,
}

/// For every verb that changes something. [`CommandContext`] has what it says.
#[derive(clap::Args, Clone, Copy, Debug, Default)]
pub(crate) struct DryRun {
    /// Change nothing; show what would be done
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl CommandContext {
    /// For a verb without any of the options that change how items are dealt with.
    pub(crate) fn new(
        (verb, dry_run): (&'static str, bool),
        out: Output,
        connection: ConnectionArgs,
        jobs: Jobs,
    ) -> CommandContext {
        let pool = Pool::new(jobs.files_max() + 1);
        CommandContext {
            verb,
            dry_run,
            out,
            clients: Clients::new(connection, dry_run),
            routes: Mutex::default(),
            gateways: Gateways::default(),
            pace: RateLimiter::new(None),
            literal: false,
            filter: OnceLock::new(),
            disk: DiskFull::default(),
            small: SmallFiles::new(&pool),
            counted: std::sync::Mutex::default(),
            pool,
            jobs,
        }
    }

    /// The items of all parts of the command until now: its summary, if it is interrupted or ends with an error.
    pub(crate) fn so_far(&self) -> MutexGuard<'_, Tally> {
        self.counted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Prints a failure on standard error.
    pub(crate) fn error(&self, failure: &Failure) {
        self.out.error(&self.explained(failure.clone()));
    }

    /// The same failure, with where the access key came from if it is about that.
    pub(crate) fn explained(&self, failure: Failure) -> Failure {
        if !failure.is_about_key || failure.advice.is_some() {
            return failure;
        }
        let address = failure.path.as_deref().and_then(|path| path.strip_prefix("cairn://"));
        let profile = address.and_then(|address| Some(address.split('/').next()?.split_once('@')?.0));
        match self.clients.settings(profile) {
            Ok(settings) => failure.advise(advice_on_key(&settings)),
            Err(_) => failure,
        }
    }

    /// One that prints nothing and is connected to nothing.
    #[cfg(test)]
    pub(crate) fn for_tests() -> CommandContext {
        let flags = crate::output::OutputArgs { quiet: true, ..Default::default() };
        CommandContext::new(("test", false), Output::new(flags, false), ConnectionArgs::default(), Jobs::new(Some(2)))
    }
}

/// What to do when an access key was refused, or may not do something.
fn advice_on_key(settings: &ConnectionSettings) -> String {
    if let (KeySource::Profile(_), Credential::Known { access, .. }) = (&settings.key_source, &settings.credential)
        && access.starts_with(TEMPORARY_KEY_PREFIX)
    {
        let url = settings.endpoint.as_deref().unwrap_or("URL");
        return format!(
            "if your sign-in has ended, log in again: cairn login {url} --provider NAME. Otherwise your policies do not allow this, and \
             cairn admin explain says why"
        );
    }
    let file = match &settings.credential {
        Credential::File(path) => format!(" {}", path.display()),
        _ => String::new(),
    };
    let source = match &settings.key_source {
        KeySource::Nowhere => {
            return "no access key was given: use --key-file, or set CAIRN_ACCESS_KEY and CAIRN_SECRET_KEY".to_owned();
        }
        KeySource::Told => format!("--key-file{file}"),
        KeySource::Environment(variables) => format!("{variables}{file}"),
        KeySource::Profile(name) => format!("the profile {name}"),
    };
    format!(
        "the access key came from {source}: check it there, and what it may do (cairn whoami). A bucket's policy may deny it too. cairn doctor says whether the addresses are right"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::Exit;
    use cairn_common::wire::master::MasterError;

    #[test]
    fn who_is_denied_something_is_told_where_the_key_came_from() {
        let flags = ConnectionArgs { key_file: Some("/reader.key".into()), ..ConnectionArgs::default() };
        let session = CommandContext { clients: Clients::new(flags, false), ..CommandContext::for_tests() };
        let advice = |failure: Failure| session.explained(failure).advice.unwrap_or_default();
        let denied = Failure::from(MasterError::Denied);
        assert!(advice(denied.clone()).contains("came from --key-file /reader.key:"), "{}", advice(denied));
        assert_eq!(advice(Failure::new(Exit::Denied, "it is locked")), "");

        let settings = |key_source| ConnectionSettings {
            masters: Vec::new(),
            endpoint: None,
            s3_endpoint: None,
            credential: Credential::File("/k".into()),
            key_source,
            ca_file: None,
        };
        let named = |source| advice_on_key(&settings(source));
        assert!(named(KeySource::Environment("CAIRN_KEY_FILE")).contains("from CAIRN_KEY_FILE /k:"));
        assert!(named(KeySource::Profile("work".to_owned())).contains("from the profile work:"));
        assert!(named(KeySource::Nowhere).contains("no access key was given"));
    }
}
