//! The Raft group. It follows a change automatically: the response waits a while for that, and is 202 if the group has not finished yet.

use super::{no_content, not_found, refused};
use crate::admin::{MasterRecord, find_node};
use crate::native::problem::{Outcome, bad_request};
use crate::native::{Call, json};
use crate::upload::IncomingBody;
use axum::response::Response;
use cairn_common::ids::NodeId;
use cairn_common::wire::master::{MastersStatus, Status};
use http::StatusCode;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How often an answer looks whether the group is as it should be, and the pause in between.
const LOOKS: u32 = 50;
const PAUSE: Duration = Duration::from_millis(200);

#[derive(Serialize)]
struct MastersDocument {
    leader: String,
    term: u64,
    /// How many are to vote, where there are so many.
    voters: u8,
    /// Whether the group is what was asked for.
    settled: bool,
    masters: Vec<MasterRecord>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct MastersChange {
    voters: Option<u8>,
    leader: Option<String>,
}

fn answer(status: StatusCode, group: &MastersStatus) -> Response {
    let leader = group.members.iter().find(|member| member.node == group.leader);
    let document = MastersDocument {
        leader: leader.map_or_else(|| group.leader.to_string(), |leader| leader.name.clone()),
        term: group.term,
        voters: group.voters_wanted,
        settled: group.settled,
        masters: group.members.iter().map(|member| MasterRecord::new(group, member)).collect(),
    };
    json::answer(status, &document)
}

pub(super) async fn list(call: &Call) -> Outcome<Response> {
    Ok(answer(StatusCode::OK, &call.client.masters().await?))
}

fn find(status: &Status, name: &str) -> Outcome<NodeId> {
    Ok(find_node(status, name).ok_or_else(|| not_found(format_args!("node {name:?}"), "nodes"))?.id)
}

/// Sets how many vote, or lets another one lead.
pub(super) async fn patch(call: &Call, body: IncomingBody) -> Outcome<Response> {
    let change: MastersChange = json::read(body).await?.unwrap_or_default();
    match change {
        MastersChange { voters: Some(voters), leader: None } => {
            if ![1, 3, 5].contains(&voters) {
                return Err(bad_request("voters is 1, 3 or 5."));
            }
            call.client.set_voters(voters).await.map_err(refused)?;
            follow(call, |group| group.settled).await
        }
        MastersChange { voters: None, leader: Some(name) } => {
            let node = find(&call.client.status().await?, &name)?;
            call.client.transfer_leader(node).await.map_err(refused)?;
            follow(call, |group| group.leader == node).await
        }
        _ => Err(bad_request("Send either voters or leader.")),
    }
}

/// Puts a node into the group, or takes it out.
pub(super) async fn set(call: &Call, name: &str, master: bool) -> Outcome<Response> {
    let node = find(&call.client.status().await?, name)?;
    call.client.set_master(node, master).await.map_err(refused)?;
    // One that is not needed in the group waits for its turn, and is listed as well.
    follow(call, |group| group.settled && group.members.iter().any(|member| member.node == node) == master).await
}

/// Answers with the group as it is when it is as it should be, or after a while. A dry run has nothing to wait for.
async fn follow(call: &Call, is_so: impl Fn(&MastersStatus) -> bool) -> Outcome<Response> {
    if call.is_dry_run() {
        return Ok(no_content());
    }
    for _ in 0..LOOKS {
        let group = call.client.masters().await?;
        if is_so(&group) {
            return Ok(answer(StatusCode::OK, &group));
        }
        call.client.sleep(PAUSE).await;
    }
    Ok(answer(StatusCode::ACCEPTED, &call.client.masters().await?))
}
