//! Identities: accounts, their users, groups, roles, managed policies and providers, the keys of users, and temporary keys.
//!
//! The masters authorize and validate all of it; these operations only translate. What the five kinds of entity have in common is
//! written once, in [`Named`] and [`list`], and `kinds.rs` gives it the routes and bodies of each.

pub mod accounts;
mod changes;
mod entity;
pub mod explain;
pub mod kinds;
pub mod provider;
mod record;
pub mod related;
pub mod temporary_keys;
pub mod user_keys;

pub use changes::Changes;
pub use entity::{Named, list};
pub use record::{ClusterRights, Entities, EntityRecord};

use crate::operation::Parameter;
use cairn_client::Error;
use cairn_common::iam::IamFault;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;

const ACCOUNT: &[Parameter] = &[Parameter::Text("account")];
const ACCOUNT_AND_PAGE: &[Parameter] =
    &[Parameter::Text("account"), Parameter::Text("limit"), Parameter::Text("cursor")];

/// Whether the masters know no identities: they run release 0.2.0, or its upgrade is not finished.
pub(crate) fn is_unsupported(error: &Error) -> bool {
    matches!(error, Error::Master(MasterError::Refused(Refusal::Unsupported(_))))
}

fn is_missing(error: &Error) -> bool {
    matches!(error, Error::Master(MasterError::Refused(Refusal::Iam(IamFault::NoSuchEntity, _))))
}

fn is_denied(error: &Error) -> bool {
    matches!(error, Error::Master(MasterError::Denied | MasterError::Refused(Refusal::Iam(IamFault::AccessDenied, _))))
}
