//! The state machine: what every command does to the rows.
//!
//! [`Machine::apply_entry`] reads through a view and gives back outcomes and changes. It knows no clock, no chance, no disk and
//! no order of hashing, so every master that applies the same entries comes to the same rows, byte for byte. Time is the stamp
//! of the command and nothing else.
//!
//! - Commands of one entry see each other; a command that is refused changes nothing but what its session remembers.
//! - A command that comes twice in one session is executed once (`session.rs`).
//! - A command is done by the rights that are in force when it is applied (`authorization.rs`).
//! - A chunk gets a reference only on receipts from a write quorum (`chunks.rs`); references are held by manifests, manifests by
//!   versions, parts and other manifests, and what lost its last holder is released later, in small steps (`release_queue.rs`).
//! - Counters change in the commands that change what they count.
//!
//! What must hold between the rows is written down a second time in [`check()`], which recomputes all of it.

mod access;
mod acl;
mod atomic_batch;
mod audit_log;
mod authorization;
mod body;
mod bucket;
mod certificates;
mod check;
mod chunks;
mod cluster_keys;
mod coding;
mod collection;
mod delegation;
mod file;
mod fork;
mod forms;
mod hold;
pub(crate) mod iam;
mod inline_total;
mod lifecycle;
mod lock;
mod manifest;
mod membership;
mod membership_index;
mod multipart;
mod noncurrent;
mod notify;
mod old_store;
mod past;
mod release_0_2_0;
mod release_queue;
mod ring;
mod session;
mod setting;
mod snapshot;
mod staging;
#[cfg(test)]
pub(crate) mod tests;
mod tx;
mod window;

pub use check::{Violation, check};
pub use lifecycle::{ExpiredVersion, ended, lifecycle_rules};
pub use membership_index::MembershipIndex;
pub(crate) use past::is_in_snapshot;
pub use release_0_2_0::add_deletions_of_0_2_0;

pub(crate) use membership::unused_name;

use crate::store::key::{ClockKey, JoinSecret};
use crate::store::{MetaView, StoreError, WriteBatch};
use cairn_common::iam::KeyTerms;
use cairn_common::ids::Stamp;
use cairn_common::wire::command::{Command, CommandOutput, CommandResult, Envelope, Refusal, SecretChange};
use std::sync::Arc;
use tx::{Abort, ApplyResult, Tx};

pub(crate) use old_store::named as names_of;

/// What applying a log entry came to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    /// The outcome of each command, in their order.
    pub outcomes: Vec<CommandResult>,
    /// All changes, to be written atomically.
    pub batch: WriteBatch,
    /// The stamp of the last command.
    pub stamp: Stamp,
}

/// Applies commands. Holds nothing but what it decoded from the rows and would otherwise decode for every command, so one per
/// store is enough and none is needed: the outcome depends on view, stamp and commands alone.
#[derive(Debug, Default)]
pub struct Machine {
    members: Option<Arc<MembershipIndex>>,
}

impl Machine {
    /// A machine that has decoded nothing yet.
    pub fn new() -> Machine {
        Machine::default()
    }

    /// Applies a log entry: command `i` has the stamp `base.next(i)`. The state itself is not touched: write
    /// [`Applied::batch`]. An error is the store's, never part of the outcome: do not continue after it.
    ///
    /// # Panics
    /// If there are no commands, or `base` does not lie behind the stamp of the last command in `view`.
    pub fn apply_entry(
        &mut self,
        view: &dyn MetaView,
        base: Stamp,
        commands: &[Envelope],
    ) -> Result<Applied, StoreError> {
        let last = view.row(&ClockKey)?.unwrap_or(Stamp::ZERO);
        assert!(base > last, "stamps grow: {base:?} after {last:?}");
        assert!(!commands.is_empty(), "an entry has commands");
        self.members = MembershipIndex::load(view, self.members.as_ref())?;
        let mut tx = Tx::new(view, self.members.clone());
        let mut outcomes = Vec::with_capacity(commands.len());
        for (stamp, envelope) in (0..).map(|n| base.next(n)).zip(commands) {
            tx.begin(stamp, envelope);
            outcomes.push(session::once(&mut tx, envelope)?);
        }
        let stamp = tx.stamp();
        tx.put(&ClockKey, &stamp);
        self.members = tx.members_if_any();
        Ok(Applied { outcomes, batch: tx.into_batch(), stamp })
    }

    /// The membership as of the last entry; `None` before the cluster is made.
    pub fn members(&self) -> Option<&Arc<MembershipIndex>> {
        self.members.as_ref()
    }
}

/// Applies a single command. For tests and tools; the log applies whole entries.
pub fn apply(view: &dyn MetaView, stamp: Stamp, command: &Envelope) -> Result<(CommandResult, WriteBatch), StoreError> {
    let applied = Machine::new().apply_entry(view, stamp, std::slice::from_ref(command))?;
    let outcome = applied.outcomes.into_iter().next().expect("one command has one outcome");
    Ok((outcome, applied.batch))
}

/// What a command would come to at `stamp`, without its changes. `members`: the membership, if it is known. Of a new version the chunks may be
/// missing, in a [`NewChunks`](cairn_common::wire::command::NewChunks) without any: then everything else about it is evaluated.
pub fn dry_run(
    view: &dyn MetaView,
    members: Option<&Arc<MembershipIndex>>,
    stamp: Stamp,
    command: &Envelope,
) -> Result<CommandResult, StoreError> {
    let mut tx = Tx::dry_run(view, MembershipIndex::load(view, members)?);
    tx.begin(stamp, command);
    execute(&mut tx, command)
}

/// Executes a command. Refused: nothing changed.
fn execute(tx: &mut Tx<'_>, envelope: &Envelope) -> Result<CommandResult, StoreError> {
    let members = tx.members_if_any();
    let judged = envelope.judged.as_ref().map_or(Ok(()), |judged| authorization::check(tx, judged));
    let refusal = match judged.and_then(|()| dispatch_noted(tx, &envelope.command)) {
        Ok(done) => {
            audit_log::record(tx)?;
            tx.savepoint();
            return Ok(Ok(done));
        }
        Err(Abort::Refused(refusal)) => refusal,
        Err(Abort::StaleAuthorization) => Refusal::RulesChanged,
        Err(Abort::Failed(error)) => return Err(error),
    };
    tx.rollback(members);
    Ok(Err(refusal))
}

/// Executes a caller's command, and notes which names it has changed where that counts.
fn dispatch_noted(tx: &mut Tx<'_>, command: &Command) -> ApplyResult<CommandOutput> {
    let names = old_store::before(tx, command)?;
    let mut output = dispatch(tx, command)?;
    if let Some(names) = names {
        old_store::note(tx, names, command, &mut output)?;
    }
    Ok(output)
}

fn dispatch(tx: &mut Tx<'_>, command: &Command) -> ApplyResult<CommandOutput> {
    if let Command::Init { cluster, replicas, rise } = command {
        return membership::init(tx, *cluster, *replicas, *rise);
    }
    if tx.members_if_any().is_none() {
        return Err(Refusal::AlreadyInitialised.into());
    }
    match command {
        Command::Init { .. } => unreachable!("handled above"),
        Command::OpenSession { ttl_ms, owner } => session::open(tx, *ttl_ms, owner),
        Command::RenewSession { session } => session::renew(tx, *session),
        Command::EndSession { session } => session::end(tx, *session),
        Command::ExpireSessions { sessions } => session::expire(tx, sessions),
        Command::OpenWindow => window::open(tx),
        Command::CloseWindow { window } => window::close(tx, *window),
        Command::CreateBucket { name, tenant, replicas, lock } => bucket::create(tx, name, *tenant, *replicas, *lock),
        Command::DeleteBucket { name } => bucket::delete(tx, name),
        Command::SetBucket { name, change } => bucket::set(tx, name, change),
        Command::SetPolicy { bucket, policy } => bucket::set_policy(tx, bucket, policy.as_deref()),
        Command::SetLogging { bucket, logging } => setting::set(tx, bucket, &logging.clone().into()),
        Command::SetBucketSetting(set) => setting::set(tx, &set.bucket, &set.value),
        Command::SetOldStore { bucket, store } => old_store::set(tx, bucket, store),
        Command::EndOldStore { bucket } => old_store::end(tx, bucket),
        Command::ImportFile(import) => old_store::import(tx, import),
        Command::UpdateImportJob(job) => old_store::update_job(tx, job),
        Command::MakeSnapshot { bucket, name } => snapshot::make(tx, bucket, name),
        Command::RemoveSnapshot { bucket, name } => snapshot::remove(tx, bucket, name),
        Command::ForkBucket { from, snapshot, name, tenant } => fork::make(tx, from, snapshot.as_ref(), name, *tenant),
        Command::SetWebhook(webhook) => notify::set_webhook(tx, webhook),
        Command::RemoveWebhook { name } => notify::remove_webhook(tx, name),
        Command::AckEvents { webhook, bucket, to, lost } => notify::delivered(tx, webhook, *bucket, to, *lost),
        Command::SetTags { path, version, tags } => file::set_tags(tx, path, *version, tags),
        Command::SetAcl { bucket, change } => acl::set(tx, bucket, change),
        Command::SetLock { path, version, change, bypass } => lock::set(tx, path, *version, *change, *bypass),
        Command::CommitFile(commit) => file::commit(tx, commit),
        Command::DeleteFiles { bucket, files } => file::delete(tx, bucket, files),
        Command::DeleteVersions { bucket, versions, bypass } => noncurrent::delete(tx, bucket, versions, *bypass),
        Command::Purge { bucket, keys } => file::purge(tx, bucket, keys),
        Command::PurgeUnchanged(purge) => file::purge_unchanged(tx, &purge.bucket, &purge.files),
        Command::ShortenHistory { bucket, to } => past::shorten(tx, *bucket, *to),
        Command::Expire { bucket, keys, uploads, day } => lifecycle::expire(tx, bucket, keys, uploads, *day),
        Command::CopyFile(copy) => file::copy(tx, copy),
        Command::RenameFile { from, to, from_condition, condition } => {
            file::rename(tx, from, to, from_condition, condition)
        }
        Command::AtomicBatch { bucket, changes } => atomic_batch::all(tx, bucket, changes),
        Command::TakeBack(back) => dispatch_noted(tx, &back.to_command()),
        Command::BeginStaging { bucket, chunking } => staging::begin(tx, bucket, *chunking),
        Command::AppendSegment { staging, index, entries, receipts } => {
            staging::append(tx, *staging, *index, entries, (receipts, &[]))
        }
        Command::AppendStripes(it) => {
            staging::append(tx, it.staging, it.index, &it.entries, (&it.receipts, &it.stripes))
        }
        Command::SetCode(set) => coding::set(tx, set.0),
        Command::Recode(recode) => forms::recode(tx, recode),
        Command::AbortStaging { staging } => staging::abort(tx, *staging),
        Command::BeginMultipart { path, attributes, checksum, length, condition } => {
            multipart::begin(tx, path, attributes, checksum, *length, condition)
        }
        Command::CommitPart(part) => multipart::commit_part(tx, part),
        Command::AppendPart(part, at) => multipart::append_part(tx, part, at.offset),
        Command::ChangeAppended(change) => multipart::change_appended(tx, &change.upload, change.change),
        Command::CopyPart { upload, number, from, from_version, from_condition, range } => {
            let source = multipart::Source { path: from, version: *from_version, condition: from_condition };
            multipart::copy_part(tx, upload, *number, &source, *range)
        }
        Command::CompleteMultipart(complete) => multipart::complete(tx, complete),
        Command::AbortMultipart { upload } => multipart::abort(tx, upload),
        Command::RunReleaseQueue => release_queue::release(tx),
        Command::AddNode { name, zone, weight, address, roles, join_token } => {
            let node = membership::NewNode { name, zone, weight: *weight, address, roles: *roles };
            membership::add_node(tx, &node, join_token.as_deref())
        }
        Command::Boot { node, address, weight, zone, volumes, new_disks } => {
            let boot = membership::Booting { node: *node, address, weight: *weight, zone, volumes, new_disks };
            membership::boot(tx, &boot)
        }
        Command::AdmitDisk(disk) => membership::admit_disk(tx, disk),
        Command::TakeIn(newer) => membership::take_in(tx, newer),
        Command::ConfirmBoot { node, boot, volumes } => membership::serve(tx, *node, *boot, volumes),
        Command::RetireVolume { node, volume, reason: _ } => membership::retire_volume(tx, *node, *volume),
        Command::SetNode { node, weight, zone } => membership::set_node(tx, *node, *weight, zone.as_deref()),
        Command::RetireEpochs { before } => membership::retire_epochs(tx, *before),
        Command::SetReplicas { replicas, rise } => membership::set_replicas(tx, *replicas, *rise),
        Command::SetMaster { node, master } => membership::set_master(tx, *node, *master),
        Command::SetVoters { voters } => membership::set_voters(tx, *voters),
        Command::DrainNode { node, undo } => membership::drain(tx, *node, *undo),
        Command::DrainVolume { node, volume, undo } => membership::drain_volume(tx, *node, *volume, *undo),
        Command::RemoveNode { node } => membership::remove_node(tx, *node),
        Command::ForgetNode { node } => membership::forget_node(tx, *node),
        Command::ForgetMisplaced { epoch, chunks } => chunks::forget_misplaced(tx, *epoch, chunks),
        Command::ForgetReleased { chunks } => chunks::forget_released(tx, chunks),
        Command::ReleaseAbandoned(abandoned) => chunks::release_abandoned(tx, &abandoned.chunks),
        Command::SetCollection { paused, approve, read_grace_ms } => {
            collection::set(tx, *paused, *approve, *read_grace_ms)
        }
        Command::SetHold { stamp, ttl_ms, purpose } => hold::set(tx, *stamp, *ttl_ms, purpose),
        Command::SetLevel { level } => membership::set_level(tx, *level),
        Command::SetLost { chunks } => collection::set_lost(tx, chunks),
        Command::SetRebalance { paused, bytes_per_second } => collection::set_rebalance(tx, *paused, *bytes_per_second),
        Command::ChangeDelegation(change) => delegation::change(tx, change),
        Command::ChangeIam(command) => iam::execute(tx, command),
        Command::CreateKey(record) => access::create_key(tx, record, KeyTerms::default()),
        Command::DeleteKey { access } => access::delete_key(tx, access),
        Command::CreateJoinToken { id, secret_hash, expires } => {
            access::create_join_token(tx, id, JoinSecret::Plain(*secret_hash), *expires, None)
        }
        Command::ChangeSecret(change) => match &**change {
            SecretChange::AddJoinToken { id, sealed_secret, expires, replaces } => {
                access::create_join_token(tx, id, JoinSecret::Sealed(sealed_secret.clone()), *expires, *replaces)
            }
            SecretChange::RequestCertificateNames { node, names } => certificates::request(tx, *node, names),
            SecretChange::ApproveCertificateNames { node, names } => certificates::approve(tx, *node, names),
            SecretChange::BeginKeyRotation(keys) => cluster_keys::begin(tx, keys),
            SecretChange::ConfirmNodeKey { node } => cluster_keys::confirm(tx, *node),
            SecretChange::Reseal { secrets } => cluster_keys::reseal(tx, secrets),
            SecretChange::EndKeyRotation => cluster_keys::end(tx),
            SecretChange::AddRoles { node, roles } => membership::add_roles(tx, *node, *roles),
        },
    }
}
