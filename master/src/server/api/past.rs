//! Queries about a past point in time.
//!
//! A future time would be answered as now, and rolling back to it would undo nothing: it is a mistake, and the caller gets an error.

use crate::server::MasterServer;
use cairn_common::ids::Stamp;
use cairn_common::limits::CLOCKS_APART_MAX_MS;
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{MasterError, MasterRequest};

impl MasterServer {
    /// Refuses a question about the future. Clocks of clients may be ahead by [`CLOCKS_APART_MAX_MS`].
    pub(super) fn check_has_passed(&self, request: &MasterRequest) -> Result<(), MasterError> {
        let Some(at) = asked_for(request) else { return Ok(()) };
        // Stamps are ahead of the clock for a while after a restore.
        check(at, self.seen.stamp().max(Stamp::from_ms(self.clock.wall_ms())))
    }
}

/// The past point in time that a request is about.
fn asked_for(request: &MasterRequest) -> Option<Stamp> {
    let of_version = |version: &VersionSelector| match version {
        VersionSelector::AsOf(at) => Some(*at),
        _ => None,
    };
    match request {
        MasterRequest::List(list) => list.at,
        MasterRequest::Stat { version, .. }
        | MasterRequest::Open { version, .. }
        | MasterRequest::LocateChunks { version, .. } => of_version(version),
        MasterRequest::Events { after, .. } => after.as_ref().map(|after| after.stamp),
        MasterRequest::Write { command: Command::CopyFile(copy), .. } => of_version(&copy.from_version),
        MasterRequest::Write { command: Command::TakeBack(back), .. } => Some(back.to),
        _ => None,
    }
}

fn check(at: Stamp, now: Stamp) -> Result<(), MasterError> {
    if at <= now.plus_ms(CLOCKS_APART_MAX_MS) {
        return Ok(());
    }
    let seconds = at.ms().saturating_sub(now.ms()) / 1000;
    let reason = format!("the time asked for is {seconds} seconds in the future: give one that has passed");
    Err(Refusal::Invalid(reason).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_time_that_is_clearly_in_the_future_is_refused() {
        let now = Stamp::from_ms(1_795_000_000_000);
        assert_eq!(check(now, now), Ok(()));
        assert_eq!(check(now.plus_ms(CLOCKS_APART_MAX_MS), now), Ok(()), "clocks differ a little");
        let told = check(now.plus_ms(3_600_000), now).unwrap_err().to_string();
        assert!(told.contains("3600 seconds in the future"), "{told}");
    }
}
