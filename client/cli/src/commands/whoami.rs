//! `whoami`: the access key that is in use, and whether it may do something.

use super::admin::rights_in_words;
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::Tally;
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::identity::{AccessCheck, CheckAccess, GetIdentity, Identity};
use clap::Args;

/// Arguments of `whoami`.
#[derive(Args, Debug)]
pub(crate) struct WhoamiArgs {
    /// Fail unless the key may do this, such as: --may s3:PutObject photos/2026/a.jpg
    #[arg(long, num_args = 2, value_names = ["ACTION", "ADDRESS"])]
    may: Vec<String>,
}

impl OutputRecord for Identity {
    const KIND: &'static str = "identity";
    const COLUMNS: &'static str = "ACCESS KEY, NAME, TENANT, ADMIN, GRANTS, EXPIRES";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let key = &self.key;
        let mut words = Vec::from_iter(self.role.iter().map(|role| format!("role:{role}")));
        words.extend(rights_in_words(key));
        words.extend(self.temporary.then(|| "temporary".to_owned()));
        vec![
            key.access_key.clone(),
            printable(&key.name),
            key.tenant.to_string(),
            if key.cluster_admin { "yes" } else { "no" }.to_owned(),
            printable(&words.join(" ")),
            key.expires.clone().unwrap_or_else(|| "-".to_owned()),
        ]
    }
}

/// Runs `whoami`.
pub(crate) async fn run(session: &CommandContext, args: &WhoamiArgs) -> Result<Tally, Failure> {
    let mut profile = None;
    for [action, address] in args.may.as_chunks().0 {
        let remote = Remote::parse(address)?;
        let key = Some(remote.key.clone()).filter(|key| !key.is_empty());
        let checks = vec![AccessCheck { action: action.clone(), bucket: remote.bucket.clone(), key }];
        let answers = CheckAccess { checks }.run(&session.clients.of(&remote).await?).await.at(&remote)?;
        if answers.allowed != [true] {
            return Err(Failure::new(Exit::Denied, format!("the access key may not do {action}")).at(&remote));
        }
        profile = remote.profile;
    }
    session.out.facts(&GetIdentity.run(&session.clients.get(profile.as_deref()).await?).await?)?;
    Ok(Tally::one(0))
}
