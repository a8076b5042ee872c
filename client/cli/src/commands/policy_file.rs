//! Policies in files. They are checked here too, so that an error names its file beside its line.

use super::bucket::read_json;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use cairn_common::policy::{Policy, PolicyKind};
use std::path::Path;

/// The text of the policy in a file, if one is given. `-` is standard input.
pub(super) async fn read_policy(
    session: &CommandContext,
    path: Option<&Path>,
    kind: PolicyKind<'_>,
) -> Result<Option<String>, Failure> {
    let Some(path) = path else { return Ok(None) };
    let text = read_json(session, path, "read the policy").await?;
    match Policy::locate_fault_as(&text, kind) {
        Some(fault) => Err(Failure::new(Exit::Usage, fault.to_string()).at(path.display())),
        None => Ok(Some(text)),
    }
}
