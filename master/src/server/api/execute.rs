//! Sends users' commands to the log, or to a dry run.
//!
//! A dry run follows the whole path of its request. Only at its end the command is applied to a view of the state that is discarded. So
//! whatever refuses a request refuses its dry run, with the same message.

use crate::server::MasterServer;
use cairn_common::wire::command::{AuthorizationSnapshot, Command, CommandOutput, Envelope, SessionSequence};
use cairn_common::wire::master::MasterError;

/// Permission to execute a command.
pub(super) struct Authorization {
    /// What the decision was based on.
    pub(super) judged: AuthorizationSnapshot,
    /// Whether this is a dry run.
    pub(super) dry_run: bool,
}

impl MasterServer {
    /// Executes an authorized command.
    pub(super) async fn execute_for(
        &self,
        authorization: Authorization,
        command: Command,
    ) -> Result<CommandOutput, MasterError> {
        self.execute_in(None, authorization, command).await
    }

    /// The same, at its place in a session.
    pub(super) async fn execute_in(
        &self,
        session: Option<SessionSequence>,
        Authorization { judged, dry_run }: Authorization,
        command: Command,
    ) -> Result<CommandOutput, MasterError> {
        let envelope = Envelope { session, command, judged: Some(judged) };
        if dry_run { self.dry_run(envelope).await } else { self.propose(envelope).await }
    }
}
