//! `Marker` and `MaxItems`. A marker is the name of what was listed last, so changes between two pages make none repeat or skip.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::xml::Xml;
use cairn_common::iam::Page;
use cairn_common::limits::LIST_MAX_KEYS;

/// As in IAM.
const ITEMS_DEFAULT: u32 = 100;

/// The page that is asked for.
pub(super) fn page(call: &Call<'_>) -> Result<Page, Fault> {
    let limit = call.parameters.number("MaxItems")?.unwrap_or(ITEMS_DEFAULT);
    if !(1..=LIST_MAX_KEYS).contains(&limit) {
        return Err(Fault::invalid(format!("MaxItems must be 1 to {LIST_MAX_KEYS}")));
    }
    Ok(Page { after: call.parameters.owned("Marker"), limit })
}

/// What the paths of listed entities begin with.
pub(super) fn path_prefix<'a>(call: &'a Call<'_>) -> &'a str {
    call.parameters.optional("PathPrefix").unwrap_or("/")
}

/// That page of a list that the masters give as a whole. Each member comes with the name that it is sorted by.
pub(super) fn list(call: &Call<'_>, name: &str, all: impl IntoIterator<Item = (String, Xml)>) -> Answer {
    let Page { after, limit } = page(call)?;
    let mut rest: Vec<_> =
        all.into_iter().filter(|(name, _)| after.as_ref().is_none_or(|after| name > after)).collect();
    rest.sort_by(|one, other| one.0.cmp(&other.0));
    let has_more = rest.len() > limit as usize;
    rest.truncate(limit as usize);
    let marker = rest.last().filter(|_| has_more).map(|(name, _)| name.clone());
    Ok(Xml::new().list(name, rest.into_iter().map(|(_, member)| member)).until(marker))
}
