//! An authorized request, as every handler gets it, and how its commands reach the log or a dry run.
//!
//! A dry run follows the whole path of its request. Only at its end the command is applied to a view of the state that is discarded. So
//! whatever refuses a request refuses its dry run, with the same message.

use crate::query::Shown;
use crate::server::MasterServer;
use cairn_common::policy::{Context, Principal};
use cairn_common::wire::command::{AuthorizationSnapshot, Command, CommandOutput, Envelope, SessionSequence};
use cairn_common::wire::master::{CallContext, Caller, MasterError, RequestContext};

/// Who asks, and what it was allowed.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    /// The peer of the connection: for a gateway's clients, the gateway.
    pub(super) caller: &'a Caller,
    /// Whose rights count.
    pub(super) principal: &'a Principal,
    /// What the call says beside its request.
    pub(super) call: &'a CallContext,
    /// What policies can test: of the request that a gateway serves, or else of the connection.
    pub(super) context: &'a RequestContext,
    /// What the decision was based on.
    pub(super) authorization: &'a AuthorizationSnapshot,
    /// What of a listing is shown.
    pub(super) shown: Shown,
    /// Whether nothing may be changed.
    pub(super) dry_run: bool,
}

impl MasterServer {
    /// What policies can test of a request, apart from the objects that it names.
    pub(super) fn context_of(&self, request: &Request<'_>) -> Context {
        Context::at(self.clock.wall_ms(), request.context.facts.iter().cloned())
    }

    /// Executes a command of an authorized request.
    pub(super) async fn execute_for(
        &self,
        request: &Request<'_>,
        command: Command,
    ) -> Result<CommandOutput, MasterError> {
        self.execute_in(request, None, command).await
    }

    /// The same, at its place in a session.
    pub(super) async fn execute_in(
        &self,
        request: &Request<'_>,
        session: Option<SessionSequence>,
        command: Command,
    ) -> Result<CommandOutput, MasterError> {
        self.check_majority_after(&command).await?;
        let judged = Some(self.audited(request, &command)?);
        let envelope = Envelope { session, command, judged };
        // Boxed, or its size would be that of the future of every request.
        if request.dry_run { Box::pin(self.dry_run(envelope)).await } else { self.propose(envelope).await }
    }
}
