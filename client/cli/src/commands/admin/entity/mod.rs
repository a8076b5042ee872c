//! `admin user`, `group`, `role`, `policy` and `provider`: the same five verbs for each. A [`Kind`] says what differs.

mod flags;
mod kinds;
mod provider;
mod record;

pub(crate) use kinds::{Group, Policy, Provider, Role, User};

use super::account::AccountArg;
use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::{Exit, Failure};
use crate::transfer::{Tally, list};
use cairn_admin::iam::{self, Changes, Named};
use cairn_admin::operation::PageLimit;
use cairn_client::Client;
use cairn_common::iam::EntityKind;
use clap::{Args, Subcommand};
use flags::Flags;
use record::{Listed, Shown};
use std::fmt::Debug;

/// Members or attachments that `rm --force` names.
const NAMED_MAX: usize = 20;

/// A kind of entity on the command line.
pub(crate) trait Kind: Debug {
    /// Which.
    const KIND: EntityKind;
    /// The `type` in JSON of its record, and of those of `create`, `set` and `rm`.
    const TYPES: [&'static str; 4];
    /// The columns of `ls`.
    const LISTED: &'static str;
    /// The lines of `show`.
    const SHOWN: &'static str;
    /// The flags of `create`.
    type New: Flags;
    /// The flags of `set`.
    type Set: Flags;
}

/// Verbs of each kind.
#[derive(Subcommand, Debug)]
pub(crate) enum EntityVerb<K: Kind> {
    #[command(about = format!("Create a {}", K::KIND))]
    Create(Box<ChangeArgs<K::New>>),
    #[command(about = format!("List every {} of an account", K::KIND))]
    Ls(AccountArg),
    #[command(about = format!("Show all details of a {}", K::KIND))]
    Show(NameArgs),
    #[command(about = format!("Change a {}; what is omitted stays unchanged", K::KIND))]
    Set(Box<ChangeArgs<K::Set>>),
    #[command(about = format!("Remove a {}", K::KIND))]
    Rm(RmArgs),
}

/// Which entity.
#[derive(Args, Debug)]
pub(crate) struct NameArgs {
    /// Its name: letters, digits and _+=,.@-
    name: String,
    #[command(flatten)]
    account: AccountArg,
}

/// Arguments of `create` and `set`.
#[derive(Args, Debug)]
pub(crate) struct ChangeArgs<F: Flags> {
    #[command(flatten)]
    which: NameArgs,
    #[command(flatten)]
    dry: DryRun,
    // Last, because a heading among them holds for all that follows.
    #[command(flatten)]
    flags: F,
}

/// Arguments of `rm`.
#[derive(Args, Debug)]
pub(crate) struct RmArgs {
    #[command(flatten)]
    which: NameArgs,
    /// Also remove its keys and inline policies, and end its memberships and attachments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    dry: DryRun,
}

impl NameArgs {
    fn named<K: Kind>(&self) -> Named {
        Named { account: self.account.account.clone(), target: K::KIND.named(&self.name) }
    }
}

/// Runs a verb of a kind.
pub(super) async fn run<K: Kind>(session: &CommandContext, verb: EntityVerb<K>) -> Result<Tally, Failure> {
    let [_, created, changed, removed] = K::TYPES;
    let client = session.clients.current().await?;
    let (kind, which) = match verb {
        EntityVerb::Ls(AccountArg { account }) => {
            let all = iam::list(&client, account.as_deref(), K::KIND, PageLimit::UNLIMITED, None).await?;
            return list(session, all.entities.into_iter().map(Listed::<K>::new));
        }
        EntityVerb::Show(which) => return show::<K>(session, which.named::<K>()).await,
        EntityVerb::Create(args) => {
            let (ChangeArgs { which, flags, .. }, mut changes) = (*args, Changes::default());
            flags.fill(session, &mut changes).await?;
            which.named::<K>().create(&client, changes).await?;
            (created, which)
        }
        EntityVerb::Set(args) => {
            let ChangeArgs { which, flags, .. } = *args;
            set(session, which.named::<K>(), flags).await?;
            (changed, which)
        }
        EntityVerb::Rm(RmArgs { which, force, .. }) => {
            let consequence = consequence_of_removal(&client, which.named::<K>(), force).await;
            which.named::<K>().delete(&client, force).await?;
            consequence.iter().for_each(|text| session.out.note(text));
            (removed, which)
        }
    };
    done(session, kind, &which.name)
}

/// What follows from a removal that its caller may not expect. Nothing for one who may remove the entity and not see it.
async fn consequence_of_removal(client: &Client, named: Named, force: bool) -> Option<String> {
    match named.target.kind {
        EntityKind::User => {
            let user = named.get(client).await.ok()?;
            let provider = user.provider.filter(|_| user.stopped.is_none())?;
            Some(format!("while {provider} admits this person, the next sign-in makes a new user of this name"))
        }
        EntityKind::Group | EntityKind::Policy if force => {
            let all = named.related(client, PageLimit::UNLIMITED, None).await.ok()?.entities;
            let mut names: Vec<_> = all.iter().take(NAMED_MAX).map(|it| format!("{} {}", it.kind, it.name)).collect();
            names.extend((all.len() > NAMED_MAX).then(|| format!("and {} more", all.len() - NAMED_MAX)));
            (!all.is_empty()).then(|| format!("what it allows and what it denies ends for {}", names.join(", ")))
        }
        EntityKind::Provider if force => {
            let other_way = if client.is_dry_run() { "; to pause it instead: provider set --disable" } else { "" };
            Some(format!("its users stay, and their keys stop for good{other_way}"))
        }
        _ => None,
    }
}

/// Prints an entity, and below it the members of a group or what a policy is attached to.
async fn show<K: Kind>(session: &CommandContext, named: Named) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    session.out.facts(&Shown::<K>::new(named.clone().get(&client).await?))?;
    if matches!(K::KIND, EntityKind::Group | EntityKind::Policy) {
        list(session, named.related(&client, PageLimit::UNLIMITED, None).await?.entities)?;
    }
    Ok(Tally::one(0))
}

async fn set(session: &CommandContext, named: Named, flags: impl Flags) -> Result<(), Failure> {
    let client = session.clients.current().await?;
    // The settings of a provider are replaced as a whole, so flags change those that it has.
    let before = match named.target.kind {
        EntityKind::Provider => named.clone().get(&client).await?.settings,
        _ => None,
    };
    let mut changes = Changes { settings: before.clone(), ..Changes::default() };
    flags.fill(session, &mut changes).await?;
    if changes == Changes::default() {
        return Err(Failure::new(Exit::Usage, "no change is given").advise("see what can be changed: --help"));
    }
    changes.settings = changes.settings.filter(|after| Some(after) != before.as_ref());
    named.edit(&client, changes).await?;
    Ok(())
}
