//! The cluster's code: an administrator's choice, and the tables that follow the membership.

use super::tx::{ApplyResult, Tx};
use super::{membership, ring};
use crate::store::StoreError;
use crate::store::key::StripeCountsKey;
use cairn_common::coding::{CodeMember, CodeSetting, Coding};
use cairn_common::limits::CODES_MAX;
use cairn_common::membership::Membership;
use cairn_common::stripe::CodeError;
use cairn_common::wire::coding::SetCode;
use cairn_common::wire::command::{CommandOutput, Refusal};
use std::sync::Arc;

pub(super) fn set(tx: &mut Tx<'_>, set: SetCode) -> ApplyResult<CommandOutput> {
    let (membership, before) = (tx.members().membership.clone(), tx.members().coding.clone());
    if matches!(set.setting, CodeSetting::Fixed(code) if !code.is_supported()) {
        return Err(Refusal::Invalid(CodeError.to_string()).into());
    }
    if set.setting == CodeSetting::Replicas && set.compresses == Some(true) {
        let reason = "whole replicas are not compressed: choose a code, such as 1+2 for three compressed copies";
        return Err(Refusal::Invalid(reason.to_owned()).into());
    }
    if before.is_none() && set.setting == CodeSetting::Replicas {
        return Ok(CommandOutput::Nothing);
    }
    let mut coding = Coding::set(before.as_deref(), set, &membership, tx.stamp());
    // A cluster that is being made has no disks yet.
    if let Some(code) =
        coding.code.filter(|code| membership.ring().is_some() && coding.disks() < usize::from(code.width()))
    {
        let (needed, disks) = (code.width(), coding.disks());
        let reason =
            format!("{code} needs {needed} disks, and the cluster has {disks} in service: add disks, or choose auto");
        return Err(Refusal::Invalid(reason).into());
    }
    if coding.tables.len() > CODES_MAX {
        // Not sooner: uploads in an earlier code may still be committed.
        let (counts, written) = (tx.get(&StripeCountsKey)?.unwrap_or_default(), Vec::from_iter(coding.written_codes()));
        coding.tables.retain(|table| counts.contains_key(&table.code) || written.contains(&table.code));
    }
    if coding.tables.len() > CODES_MAX {
        let reason = "chunks are stored in too many codes: wait until `cairn admin code status` shows nothing to convert or retired";
        return Err(Refusal::Invalid(reason.to_owned()).into());
    }
    if before.as_deref() != Some(&coding) {
        membership::write_with(tx, membership, Some(Arc::new(coding)))?;
    }
    Ok(CommandOutput::Nothing)
}

/// The coding for a membership that is about to be written. Where fragments get other owners, the membership gets a new ring if it has none
/// yet. At the limit of rings the tables wait, as the ring does.
pub(super) fn follow(tx: &Tx<'_>, membership: &mut Membership) -> Result<Option<Arc<Coding>>, StoreError> {
    let Some(before) = tx.members_if_any() else { return Ok(None) };
    let Some(coding) = &before.coding else { return Ok(None) };
    let Some(next) = coding.following(membership, before.membership.rings.len() <= 1, tx.stamp()) else {
        return Ok(before.coding.clone());
    };
    let may_follow =
        membership.epoch() != before.membership.epoch() || next.has_owners_of(coding) || ring::repeat(tx, membership)?;
    Ok(if may_follow { Some(Arc::new(next)) } else { before.coding.clone() })
}

/// Refuses a membership with too few disks for the stripes that there are, or that are written.
pub(super) fn check_disks(tx: &Tx<'_>, membership: &Membership) -> ApplyResult<()> {
    let Some(coding) = &tx.members().coding else { return Ok(()) };
    let disks: usize = CodeMember::all(membership).iter().map(|member| usize::from(member.disks)).sum();
    let codes = tx.get(&StripeCountsKey)?.unwrap_or_default().into_keys().chain(coding.code);
    match codes.max_by_key(|code| code.width()) {
        Some(code) if disks < usize::from(code.width()) && disks < coding.disks() => {
            let reason = format!(
                "stripes of {code} need {} disks, and {disks} would be left: add disks first, or choose a narrower code with `cairn admin code set` and \
                 wait until `cairn admin code status` shows nothing to convert or retired. Retired forms stay for the read grace and for backups \
                 of your own: see `cairn admin collect status`",
                code.width()
            );
            Err(Refusal::Invalid(reason).into())
        }
        _ => Ok(()),
    }
}
