//! The leader's background tasks: they end what has expired, and release what is unused. They only wait, check and propose; the
//! state machine decides what happens, as for every command.

use crate::group_plan::{self, GroupStep};
use crate::query;
use crate::server::master_metrics;
use crate::server::{MasterServer, periodic};
use cairn_common::iam::IamCommand;
use cairn_common::ids::Stamp;
use cairn_common::limits::STAMP_AGE_MAX_MS;
use cairn_common::membership::{Membership, NodeState, VolumeState};
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{Command, CommandOutput};
use cairn_common::wire::master::MasterError;
use std::sync::Weak;
use std::time::Duration;

/// Pause between two checks of the group, which should not stay long in an unwanted configuration.
const PAUSE: Duration = Duration::from_millis(200);
/// Checks of the group per check of everything else.
const LOOKS: u32 = 5;
/// Checks of the group per check of the releases that its members run.
const LOOKS_AT_LEVEL: u32 = 4 * LOOKS;
/// Sessions ended by one command.
const SESSIONS_AT_ONCE: usize = 1000;
/// Steps of the release queue between two checks of the group. All that is due may take an hour.
const RELEASES_AT_ONCE: usize = 4;

/// Runs until the master stops.
pub(crate) async fn run(server: Weak<MasterServer>) {
    let (mut looks, mut led_term, mut has_more) = (0_u32, None, false);
    while let Some(server) = periodic::next_tick(&server, if has_more { Duration::ZERO } else { PAUSE }).await {
        let had_more = std::mem::take(&mut has_more);
        master_metrics::note(&server);
        server.staging.discard_before(server.status().applied);
        if let Err(error) = server.check_inline_budget() {
            tracing::debug!(%error, "the inline bodies are not compared with their budget");
        }
        if !server.status().leading {
            server.figures.clear();
            continue;
        }
        server.sample_figures();
        let progress = server.group_members().progress;
        for member in &progress {
            server.snapshots.note_matched(member.node, member.matched);
        }
        // Just after an election, members that are up may not have answered yet.
        let term = server.status().term;
        if !progress.is_empty()
            && led_term.replace(term) == Some(term)
            && let Err(error) = adjust_group(&server).await
        {
            tracing::debug!(%error, "the members of the Raft group are not changed yet");
        }
        looks = looks.wrapping_add(1);
        if !had_more && !looks.is_multiple_of(LOOKS) {
            continue;
        }
        match look(&server).await {
            Ok(more) => has_more = more,
            Err(error) => tracing::debug!(%error, "what has run out is not ended yet"),
        }
        if looks.is_multiple_of(LOOKS_AT_LEVEL)
            && let Err(error) = server.raise_level().await
        {
            tracing::debug!(%error, "the feature level is not raised yet");
        }
    }
}

/// Returns whether more is due in the release queue.
async fn look(server: &MasterServer) -> Result<bool, MasterError> {
    let now = server.stamp_now();
    let sessions = server.read_on_pool(move |view| query::sessions_due(view, now, SESSIONS_AT_ONCE)).await?;
    // With no session to end, the command only gives the state a newer stamp.
    if !sessions.is_empty() || needs_newer_stamp(server, now)? {
        server.execute(Command::ExpireSessions { sessions }).await?;
    }
    if server.read(|view| query::iam::is_any_key_due(view, now))? {
        let expire = || server.execute(Command::ChangeIam(Box::new(Extensible(IamCommand::ExpireKeys))));
        while let CommandOutput::Purged { more: true, .. } = expire().await? {}
    }
    if !server.read(|view| query::release_due(view, now))? {
        return Ok(false);
    }
    for _ in 0..RELEASES_AT_ONCE {
        let CommandOutput::Released { more: true, .. } = server.execute(Command::RunReleaseQueue).await? else {
            return Ok(false);
        };
    }
    Ok(true)
}

/// What was confirmed at the newest stamp leaves its disk only after a newer one, which an idle cluster would never have. An operator waits for a
/// drain. Fragments that share a disk are moved apart as well, and the leader does not know of them.
fn needs_newer_stamp(server: &MasterServer, now: Stamp) -> Result<bool, MasterError> {
    let members = server.members()?;
    let is_old = now.ms().saturating_sub(server.seen.stamp().ms()) >= STAMP_AGE_MAX_MS;
    Ok((is_old && members.coding.is_some()) || is_any_disk_draining(&members.membership))
}

fn is_any_disk_draining(membership: &Membership) -> bool {
    let in_service = membership.nodes.values().filter(|node| node.state != NodeState::Removed);
    // One that its node has started without stays draining for good.
    let mut present = in_service.flat_map(|node| node.volumes.values().filter(|volume| volume.served == node.boot));
    present.any(|volume| volume.state == VolumeState::Draining)
}

/// Brings the members of the group to what the membership asks for, one change at a time.
async fn adjust_group(server: &MasterServer) -> Result<(), MasterError> {
    let (members, group) = (server.members()?, server.group_members());
    match group_plan::next_step_of_leader(&members.membership, &group, server.node) {
        None => Ok(()),
        Some(GroupStep::Change(change)) => {
            let (what, nodes) = change.parts();
            let nodes: Vec<String> = nodes.iter().map(|node| server.called(*node)).collect();
            tracing::info!(change = what, ?nodes, "changing the members of the Raft group");
            server.change_members(group.conf, change.to_raft()).await
        }
        Some(GroupStep::TransferLeader(to)) => {
            tracing::info!(to = server.called(to), "this master leaves the group and hands over");
            server.transfer_leader(to)
        }
    }
}
