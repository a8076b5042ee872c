//! Standard input, if one was provided.

use crate::failure::{Exit, Failure};
use cairn_common::seam::was_started_without_stdin;

/// Fails if the program was started without standard input. What is read from there would be nothing, and nothing would replace a file. An
/// empty file is one.
pub(crate) fn check() -> Result<(), Failure> {
    if !was_started_without_stdin() {
        return Ok(());
    }
    let failure = Failure::new(Exit::Usage, "standard input is closed, so there is nothing to read").at("-");
    Err(failure.advise("for a file without bytes: < /dev/null"))
}
