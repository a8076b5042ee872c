//! `login --provider`: a temporary key from an identity provider.
//!
//! An issuer's key is pasted from a page. A listener on this machine would save that step, but a browser at the other end of ssh cannot reach it.

use super::console::open_browser;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::gateway_client::{GatewayClient, Provider};
use crate::profile::ConnectionSettings;
use crate::tell;
use crate::units::printable;
use clap::Args;
use console::Term;
use std::io::{self, IsTerminal as _};

/// The arguments of `login` that are about a provider.
#[derive(Args, Debug)]
pub(crate) struct ProviderArgs {
    /// Sign in through this identity provider, by its name or id, for twelve hours
    #[arg(long, value_name = "NAME")]
    provider: Option<String>,
    /// Only print the address at which to sign in, as without a terminal
    #[arg(long, requires = "provider")]
    no_browser: bool,
}

impl ProviderArgs {
    pub(super) fn is_named(&self) -> bool {
        self.provider.is_some()
    }
}

/// The access key and its secret; `None`: no provider is named.
pub(super) async fn sign_in(
    session: &CommandContext,
    settings: &ConnectionSettings,
    args: &ProviderArgs,
) -> Result<Option<(String, String)>, Failure> {
    let Some(name) = &args.provider else { return Ok(None) };
    if session.dry_run || session.clients.flags().key_file.is_some() {
        return Err(Failure::new(
            Exit::Usage,
            "--provider makes a key, so it goes with neither --dry-run nor --key-file",
        ));
    }
    let gateway = GatewayClient::new(settings)?;
    let provider = choose(gateway.providers().await?, name)?;
    if provider.is_directory() {
        let name = session.pool.run(|| ask("Name: ", false)).await?;
        let password = session.pool.run(|| ask("Password (not shown): ", true)).await?;
        return gateway.key_for_password(&provider, &name, &password).await.map(Some);
    }
    let url = gateway.login_url(&provider);
    // Also with --quiet: there is no going on without it.
    tell!("Sign in at this address, in a browser on any machine:\n{url}");
    if session.out.is_terminal() && !args.no_browser {
        open_browser(&url);
    }
    let code = session.pool.run(|| ask("Code from that page (not shown): ", true)).await?;
    let (access, secret) = code.trim().split_once('.').ok_or_else(|| {
        Failure::new(Exit::Usage, "this is not the code").advise("log in again, and paste the whole line from the page")
    })?;
    Ok(Some((access.to_owned(), secret.to_owned())))
}

/// Names are unique only in an account, and a password must not go to the directory of another.
fn choose(providers: Vec<Provider>, name: &str) -> Result<Provider, Failure> {
    let listed: Vec<String> = providers.iter().map(|it| printable(&format!("{} ({})", it.name, it.id))).collect();
    let advice = match listed.is_empty() {
        true => "the cluster has none; an administrator adds one with cairn admin provider".to_owned(),
        false => format!("name one of these, or its id: {}", listed.join(", ")),
    };
    let mut named = providers.into_iter().filter(|it| it.id == name || it.name.eq_ignore_ascii_case(name));
    let failure = match (named.next(), named.next()) {
        (Some(only), None) => return Ok(only),
        (Some(_), Some(_)) => Failure::new(Exit::Usage, "several accounts have a provider of this name"),
        (None, _) => Failure::new(Exit::NotFound, "nobody signs in through a provider of this name"),
    };
    Err(failure.at(name).advise(advice))
}

/// A line from the terminal, or else from standard input. Spaces stay: they may be part of a password. Blocks.
fn ask(prompt: &str, is_secret: bool) -> Result<String, Failure> {
    let terminal = Term::stderr();
    let read = || {
        if io::stdin().is_terminal() && terminal.is_term() {
            terminal.write_str(prompt)?;
            if is_secret {
                return terminal.read_secure_line();
            }
        }
        let mut line = String::new();
        io::stdin().read_line(&mut line)?;
        Ok(line.trim_end_matches(['\r', '\n']).to_owned())
    };
    read().map_err(|error: io::Error| Failure::new(Exit::Other, format!("cannot read from the terminal: {error}")))
}
