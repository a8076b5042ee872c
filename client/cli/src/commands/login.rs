//! `login`: checks an access key at the one address of a cluster, and saves both as the current profile. The key is the
//! user's own, or comes from an [identity provider](super::login_provider).

use super::login_provider::{self, ProviderArgs};
use super::profile::{check_name, config_path, whole_path};
use super::records::ActionRecord;
use crate::clients::connect;
use crate::config_editor::ConfigEditor;
use crate::context::{CommandContext, DryRun};
use crate::failure::{Exit, Failure};
use crate::platform::TerminalModes;
use crate::profile::{ConfigFile, ConnectionSettings, Credential, KeySource, NewProfile, variable};
use crate::transfer::Tally;
use cairn_client::keeps_secrets;
use cairn_common::text::shell_word;
use clap::Args;
use console::Term;
use std::io::{self, IsTerminal as _};
use std::path::PathBuf;

/// Variables that win over the profile.
const OVERRIDING: [&str; 5] =
    ["CAIRN_PROFILE", "CAIRN_MASTERS", "CAIRN_ENDPOINT", "CAIRN_ACCESS_KEY", "CAIRN_KEY_FILE"];

/// Arguments of `login`.
#[derive(Args, Debug)]
pub(crate) struct LoginArgs {
    /// Address of the HTTP API, or of a proxy in front of it
    #[arg(value_name = "URL")]
    url: String,
    /// Replace a profile of that name that is for another address
    #[arg(short, long)]
    force: bool,
    #[command(flatten)]
    provider: ProviderArgs,
    #[command(flatten)]
    dry: DryRun,
}

/// Runs `login`. Nothing is saved unless the cluster has accepted the key.
pub(crate) async fn run(session: &CommandContext, args: LoginArgs) -> Result<Tally, Failure> {
    let (flags, path, url) = (session.clients.flags(), config_path()?, base_url(&args.url)?);
    let config = ConfigFile::read(&path)?;
    let is_for_url = |name: &str| config.named(name).is_ok_and(|settings| settings.one_address() == Some(&url));
    let name = flags.profile.clone().or_else(|| config.names().find(|name| is_for_url(name)).map(str::to_owned));
    let name = name.unwrap_or_else(|| name_for(&url));
    check_name(&name)?;
    if config.has(&name) && !is_for_url(&name) && !args.force {
        let failure = Failure::new(Exit::Conflict, "there is a profile of that name for another address").at(&name);
        return Err(failure.advise("choose a name with --profile NAME, or replace it with --force"));
    }
    // To log in again changes the key, and keeps the rest.
    let earlier = config.named(&name).ok().filter(|_| is_for_url(&name));
    let ca_file = flags.ca_file.clone().or_else(|| variable("CAIRN_CA_FILE").map(PathBuf::from));
    let ca_file = ca_file.or_else(|| earlier.as_ref()?.ca_file.clone());
    let s3_endpoint = flags.s3_endpoint.clone().or_else(|| earlier?.s3_endpoint);
    let mut settings = ConnectionSettings {
        masters: Vec::new(),
        endpoint: Some(url.clone()),
        s3_endpoint: s3_endpoint.clone(),
        credential: Credential::None,
        key_source: KeySource::Told,
        ca_file: ca_file.clone(),
    };
    let key_file = flags.key_file.clone();
    let _restored = TerminalModes::save();
    let (access, secret) = match login_provider::sign_in(session, &settings, &args.provider).await? {
        Some(key) => key,
        None => session.pool.run(move || read_key(key_file)).await?,
    };
    settings.credential = Credential::Known { access: access.clone(), secret: secret.clone() };
    let connected = connect(&settings, flags.direct).await.map_err(|failure| match failure.exit {
        Exit::Denied if args.provider.is_named() => {
            Failure::new(Exit::Denied, "the code is wrong, or has expired").advise("nothing was saved; log in again")
        }
        Exit::Denied => Failure::new(Exit::Denied, "the access key or its secret is wrong, or the key has expired")
            .advise("nothing was saved; an administrator makes keys with cairn admin key create"),
        _ => failure,
    });
    connected?.close().await;
    let ca_file = ca_file.as_deref().map(whole_path).transpose()?;
    let profile =
        NewProfile { endpoint: Some(url), s3_endpoint, ca_file, key: Some((access, secret)), ..NewProfile::default() };
    let mut editing = ConfigEditor::open(&path, session.dry_run)?;
    editing.put(&name, &profile);
    editing.make_current(&name);
    editing.save()?;
    ActionRecord::of("login", &name).print(session)?;
    if !session.dry_run {
        session
            .out
            .note(&format!("the key works, and is saved as the current profile {}. Next: cairn ls", shell_word(&name)));
    }
    for set in OVERRIDING.into_iter().filter(|name| variable(name).is_some()) {
        session.out.note(&format!("{set} is set, and wins over the profile: unset {set}"));
    }
    Ok(Tally::one(0))
}

/// The URL as a profile has it. A bare host means `https://`.
fn base_url(text: &str) -> Result<String, Failure> {
    let url = if text.contains("://") { text.to_owned() } else { format!("https://{text}") };
    let is_base = |uri: http::Uri| {
        let has_user = uri.authority().is_some_and(|authority| authority.as_str().contains('@'));
        matches!(uri.scheme_str(), Some("http" | "https")) && uri.query().is_none() && !has_user
    };
    if !url.parse().is_ok_and(is_base) || url.contains('#') {
        // It is not repeated: there may be a secret in it.
        let failure = Failure::new(Exit::Usage, "this is not the address of a cluster");
        return Err(failure.advise("write https://HOST or https://HOST/PATH, without a key or a query"));
    }
    if !keeps_secrets(&url) {
        let failure =
            Failure::new(Exit::Usage, "the key's secret is not sent over http://, where it could be read").at(&url);
        return Err(failure.advise("use the https:// address, or a tunnel to this machine"));
    }
    Ok(url.trim_end_matches('/').to_owned())
}

/// The name of a new profile: the host of its URL.
fn name_for(url: &str) -> String {
    let uri = url.parse::<http::Uri>().unwrap_or_default();
    uri.host().unwrap_or_default().trim_matches(['[', ']']).replace(':', "-")
}

/// The key in a file; else asked for on the terminal, or read from standard input. Blocks.
fn read_key(file: Option<PathBuf>) -> Result<(String, String), Failure> {
    let terminal = Term::stderr();
    if let Some(file) = file {
        return Credential::File(file).load()?.ok_or_else(|| Failure::new(Exit::Denied, "no access key was given"));
    }
    if !io::stdin().is_terminal() || !terminal.is_term() {
        let text = cairn_common::text::read_text_from(io::stdin());
        let text = text.map_err(|error| Failure::local("-".as_ref(), "read the key", &error))?;
        return Ok(cairn_client::settings::parse_key(&text)?);
    }
    let ask = || {
        terminal.write_str("Access key: ")?;
        let mut access = String::new();
        io::stdin().read_line(&mut access)?;
        terminal.write_str("Secret (not shown): ")?;
        io::Result::Ok((access.trim().to_owned(), terminal.read_secure_line()?.trim().to_owned()))
    };
    ask().map_err(|error| Failure::new(Exit::Other, format!("cannot read from the terminal: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_taken_as_people_paste_them() {
        assert_eq!(base_url("store.example.com").unwrap(), "https://store.example.com");
        assert_eq!(base_url("http://127.0.0.1:7080/files/").unwrap(), "http://127.0.0.1:7080/files");
        for wrong in
            ["http://store.example.com", "https://id:secret@store.example.com", "ftp://host", "https://host/?a"]
        {
            assert!(!base_url(wrong).unwrap_err().to_string().contains("secret@"), "{wrong}");
        }
        assert_eq!(name_for("https://store.example.com:8443/files"), "store.example.com");
    }
}
