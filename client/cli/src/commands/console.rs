//! `console`: opens the console in a browser, signed in with the key of the profile.
//!
//! The key stays here. The browser gets a ticket that works once, in the fragment of the address, which it sends to no proxy.

use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::Tally;
use cairn_client::keeps_secrets;
use cairn_common::limits::SIGN_IN_TICKET_MS;
use cairn_common::wire::delegation::Purpose;
use clap::Args;
use serde::Serialize;
use std::process::{Command, Stdio};

/// Arguments of `console`.
#[derive(Args, Debug)]
pub(crate) struct ConsoleArgs {
    /// Only print the address, as without a terminal; it works once, for two minutes
    #[arg(long)]
    no_browser: bool,
}

#[derive(Serialize)]
struct ConsoleRecord {
    url: String,
}

impl OutputRecord for ConsoleRecord {
    const KIND: &'static str = "console";
    const COLUMNS: &'static str = "URL";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![self.url.clone()]
    }
}

/// The address of the HTTP API, for links.
pub(super) async fn api_address(session: &CommandContext, profile: Option<&str>) -> Result<String, Failure> {
    let settings = session.clients.learnt(profile, |settings| settings.endpoint.is_some()).await?;
    let unknown = || {
        Failure::new(Exit::Usage, "the address of the HTTP API is not known").advise("use --endpoint https://HOST:7080")
    };
    Ok(settings.endpoint.ok_or_else(unknown)?.trim_end_matches('/').to_owned())
}

/// Runs `console`.
pub(crate) async fn run(session: &CommandContext, args: &ConsoleArgs) -> Result<Tally, Failure> {
    let api = api_address(session, None).await?;
    if !keeps_secrets(&api) {
        let failure = Failure::new(Exit::Usage, format!("a sign-in is not sent over {api}"));
        return Err(failure.advise("it could be read in transit: name the https:// address with --endpoint"));
    }
    let (ticket, _) = session.clients.current().await?.delegate(Purpose::Ticket, SIGN_IN_TICKET_MS).await?;
    let url = format!("{api}/console/#ticket={}", ticket.reveal());
    session.out.line(&ConsoleRecord { url: url.clone() })?;
    if session.out.is_terminal() && (args.no_browser || !open_browser(&url)) {
        session.out.note("open this in a browser: it works once, for two minutes");
    }
    Ok(Tally::one(0))
}

/// Returns whether a program was started for that. No shell sees the address.
pub(super) fn open_browser(url: &str) -> bool {
    let has_display = ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|name| std::env::var_os(name).is_some());
    let (program, before): (&str, &[&str]) = match std::env::consts::OS {
        "macos" => ("open", &[]),
        "windows" => ("rundll32", &["url.dll,FileProtocolHandler"]),
        _ if has_display => ("xdg-open", &[]),
        _ => return false,
    };
    let mut command = Command::new(program);
    command.args(before).arg(url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().is_ok()
}
