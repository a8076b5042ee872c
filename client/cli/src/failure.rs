//! Errors for users and scripts: what happened, to which path, what to do next, and the exit code.

use crate::address::Remote;
use crate::probe::certificate_advice;
use crate::remedy;
use crate::wrap::wrapped;
use cairn_admin::{AdminError, Missing};
use cairn_client::settings::SettingsError;
use cairn_client::{ConnectError, Error, GetError, PutError};
use cairn_common::error::ErrorKind;
use cairn_common::iam::IamFault;
use cairn_common::name::{BucketName, NameError};
use cairn_common::remedy::explain;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use std::fmt;
use std::io;
use std::path::Path;

/// The advice when the condition of a write does not hold.
pub(crate) const CONDITION_FAILED: &str =
    "with --no-clobber: it exists already. Otherwise it was changed meanwhile: check it with cairn stat";

/// Exit codes; part of the interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    /// Everything was done.
    Ok = 0,
    /// None of the others.
    Other = 1,
    /// The command line, the configuration or the request is wrong.
    Usage = 2,
    /// The network, a time-out, too few nodes: trying again makes sense.
    Network = 3,
    /// Authentication failed, or access is denied.
    Denied = 4,
    /// It does not exist.
    NotFound = 5,
    /// A precondition failed, or it exists already.
    Conflict = 6,
    /// This cannot be done.
    Unsupported = 7,
    /// Some of several items failed.
    SomeFailed = 8,
    /// Bytes do not match their hash.
    Corrupt = 9,
    /// No space, or a quota is used up.
    NoSpace = 10,
    /// Interrupted by the user.
    Interrupted = 130,
}

impl Exit {
    /// The name of the code in JSON.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Exit::Ok => "ok",
            Exit::Other => "other",
            Exit::Usage => "usage",
            Exit::Network => "network",
            Exit::Denied => "denied",
            Exit::NotFound => "not_found",
            Exit::Conflict => "conflict",
            Exit::Unsupported => "unsupported",
            Exit::SomeFailed => "some_failed",
            Exit::Corrupt => "corrupt",
            Exit::NoSpace => "no_space",
            Exit::Interrupted => "interrupted",
        }
    }

    fn of(kind: ErrorKind) -> Exit {
        match kind {
            ErrorKind::NotFound => Exit::NotFound,
            ErrorKind::Conflict => Exit::Conflict,
            ErrorKind::Invalid => Exit::Usage,
            ErrorKind::Denied => Exit::Denied,
            ErrorKind::Unavailable | ErrorKind::Unknown => Exit::Network,
            ErrorKind::NoSpace => Exit::NoSpace,
            ErrorKind::Corrupt => Exit::Corrupt,
            ErrorKind::Bug => Exit::Other,
        }
    }
}

/// A failure of one item, or of the whole command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    /// The code, if it is the only item.
    pub(crate) exit: Exit,
    /// To what.
    pub(crate) path: Option<String>,
    /// What happened.
    pub(crate) message: String,
    /// What to do next.
    pub(crate) advice: Option<String>,
    /// Whether the access key was refused, or may not do this. Then the advice names where the key came from, which is added when the failure is
    /// printed: [`CommandContext::explained`](crate::context::CommandContext::explained).
    pub(crate) is_about_key: bool,
}

impl Failure {
    /// A failure without a path.
    pub(crate) fn new(exit: Exit, message: impl Into<String>) -> Failure {
        Failure { exit, path: None, message: message.into(), advice: None, is_about_key: false }
    }

    /// A failure of something on this machine.
    pub(crate) fn local(path: &Path, doing: &str, error: &io::Error) -> Failure {
        let (exit, advice) = match error.kind() {
            _ if error.get_ref().is_some_and(|cause| cause.is::<crate::spelling::OtherSpelling>()) => {
                (Exit::Conflict, "nothing was replaced; give it another name: cairn get ADDRESS NAME")
            }
            io::ErrorKind::NotFound => (Exit::NotFound, "check the path"),
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                (Exit::NoSpace, "free some space on this machine")
            }
            io::ErrorKind::IsADirectory | io::ErrorKind::DirectoryNotEmpty => {
                (Exit::Conflict, "a directory is in its place: move that out of the way")
            }
            io::ErrorKind::PermissionDenied => (Exit::Other, "check its permissions"),
            _ => (Exit::Other, ""),
        };
        let failure = Failure::new(exit, format!("cannot {doing}: {error}")).at(path.display());
        if advice.is_empty() { failure } else { failure.advise(advice) }
    }

    /// Says to what it happened; an inner, more exact path stays.
    pub(crate) fn at(mut self, path: impl fmt::Display) -> Failure {
        let path = self.path.get_or_insert_with(|| path.to_string());
        match Remote::parse(path) {
            Ok(remote) => self.of_bucket(&remote.bucket),
            Err(_) => self,
        }
    }

    /// Says whose quota is used up, if it is one.
    pub(crate) fn of_bucket(mut self, bucket: &BucketName) -> Failure {
        if self.advice.as_deref() == Some(SEE_QUOTA) {
            self.message = format!("bucket {bucket} is full: {}", self.message);
            self.advice = Some(format!(
                "see what is used: cairn bucket quota {bucket}; then remove files, or raise it with --max-size or --max-files"
            ));
        }
        self
    }

    /// Says what to do next, instead of what its kind suggests.
    pub(crate) fn advise(mut self, advice: impl Into<String>) -> Failure {
        self.advice = Some(advice.into());
        self
    }

    /// The same as its text, for a terminal: in short lines, each with its line break, behind `head`.
    pub(crate) fn wrapped(&self, head: &str) -> String {
        wrapped(head, &self.text()) + &self.advice.as_ref().map_or_else(String::new, |advice| wrapped("  ", advice))
    }

    /// Path and message. The library's messages begin with `bucket/key`, which is said once.
    fn text(&self) -> String {
        let Some(path) = self.path.as_ref().filter(|path| !self.message.starts_with(path.as_str())) else {
            return self.message.clone();
        };
        let name = Remote::parse(path).ok().map(|remote| format!("{}/{}: ", remote.bucket, remote.key));
        format!("{path}: {}", name.and_then(|name| self.message.strip_prefix(&name)).unwrap_or(&self.message))
    }

    fn of_kind(kind: ErrorKind, message: String) -> Failure {
        let advice = match kind {
            ErrorKind::NotFound => "list what exists: cairn ls",
            ErrorKind::Conflict => "check the current state (cairn stat), then decide",
            ErrorKind::Denied => return Failure { is_about_key: true, ..Failure::new(Exit::of(kind), message) },
            ErrorKind::Unavailable if message.starts_with("the cluster cannot serve this now: cannot reach") => {
                "nothing was changed; try again. cairn doctor checks the way to the cluster"
            }
            ErrorKind::Unavailable => "nothing was changed; try again, and look at cairn admin status",
            ErrorKind::Unknown => {
                "it may or may not have happened: look (at a file: cairn stat) and repeat it if needed"
            }
            ErrorKind::NoSpace => {
                "add a disk or a node, or remove files with cairn rm --now. cairn admin status -v says what else is kept, and until when"
            }
            ErrorKind::Corrupt => "upload the original again to heal it; see which replicas are left: cairn where",
            ErrorKind::Invalid => return Failure::new(Exit::of(kind), message),
            ErrorKind::Bug => "please report this",
        };
        Failure::new(Exit::of(kind), message).advise(advice)
    }
}

/// Says of a result which path a failure is about.
pub(crate) trait AtPath<T> {
    /// The same, with the path of the failure where it has none.
    fn at(self, path: impl fmt::Display) -> Result<T, Failure>;
}

impl<T, E: Into<Failure>> AtPath<T> for Result<T, E> {
    fn at(self, path: impl fmt::Display) -> Result<T, Failure> {
        self.map_err(|error| error.into().at(path))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&crate::units::printable(&self.text()))?;
        match &self.advice {
            Some(advice) => write!(f, "\n  {}", crate::units::printable(advice)),
            None => Ok(()),
        }
    }
}

impl From<MasterError> for Failure {
    fn from(error: MasterError) -> Failure {
        let failure = Failure::of_kind(error.kind(), error.to_string());
        if error == MasterError::NoRoom {
            return failure.advise(
                "free space on the file system of the master's data directory, or remove small files with cairn rm --now. \
                 cairn admin status names the master",
            );
        }
        let MasterError::Refused(refusal) = &error else { return failure };
        let exit = match refusal {
            Refusal::MustEncrypt(_) | Refusal::Unsupported(_) => Exit::Unsupported,
            _ => failure.exit,
        };
        // What its kind suggests is about files.
        let general = failure.advice.filter(|_| error.kind().is_retryable() || error.kind() == ErrorKind::Bug);
        let (message, remedy) = explain(refusal);
        let advice = remedy.as_ref().map(remedy::advice).or_else(|| advice_on(refusal)).or(general);
        Failure { exit, message, advice, is_about_key: false, ..failure }
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Failure {
        let (message, advice) = (error.to_string(), error.remedy().as_ref().map(remedy::advice));
        let (exit, path) = match error {
            AdminError::Invalid(_) | AdminError::Blocked { .. } => (Exit::Usage, None),
            AdminError::NotFound(Missing::Node(node)) => (Exit::NotFound, Some(node)),
            AdminError::NotFound(_) => (Exit::NotFound, None),
            AdminError::OldMasters { .. } => (Exit::Unsupported, None),
            AdminError::Master(error) => return error.into(),
        };
        Failure { path, advice, ..Failure::new(exit, message) }
    }
}

/// What to do where a quota is used up, as long as the bucket is not known.
const SEE_QUOTA: &str =
    "see what is used: cairn bucket quota BUCKET; then remove files, or raise it with --max-size or --max-files";

/// What to do about a file that is known to be damaged.
pub(crate) const KEEP_OTHER_COPIES: &str = "keep every other copy of it: uploading a sound one heals it. First bring back disks that cairn admin status calls missing";

/// What to do after a refusal, where it does not say that itself.
fn advice_on(refusal: &Refusal) -> Option<String> {
    let advice = match refusal {
        Refusal::OneOfSeveral { reason, .. } => return advice_on(reason),
        Refusal::MustEncrypt(_) => {
            "say where the HTTP API is, with --endpoint or in the profile (and no --direct=always): gateways encrypt"
        }
        Refusal::BucketNotEmpty(bucket) => {
            return Some(format!(
                "remove what is in it first: cairn rm -r --yes cairn://{bucket}; with --now also noncurrent versions and what was removed before"
            ));
        }
        Refusal::NoSuchBucket(bucket) => {
            return Some(format!("make it: cairn mb {bucket}, or see which there are: cairn ls"));
        }
        Refusal::BucketExists { same_tenant: true, .. } => "it is yours: `cairn mb -p` takes it as it is",
        Refusal::BucketExists { same_tenant: false, .. } => "take another name: this one belongs to another tenant",
        Refusal::NoSuchSnapshot { bucket, .. } | Refusal::SnapshotExists { bucket, .. } => {
            return Some(format!("see which there are: cairn snap ls {bucket}"));
        }
        Refusal::ConditionFailed { .. } => CONDITION_FAILED,
        Refusal::Locked { .. } => "check the current state (cairn stat), then decide",
        Refusal::QuotaBytes { .. } | Refusal::QuotaFiles { .. } => SEE_QUOTA,
        Refusal::NotFetched { failure: None, .. } => {
            "nothing was changed; repeat the command. It needs a gateway that runs"
        }
        Refusal::NotFetched { .. } => "nothing was changed; repeat the command when the old store delivers the file",
        Refusal::Damaged { is_current: true, .. } => KEEP_OTHER_COPIES,
        Refusal::Damaged { is_current: false, .. } => {
            "cairn log lists the changes: go back to another time with cairn restore --at, or undo the changes of other files by their names"
        }
        Refusal::Iam(IamFault::DeleteConflict, _) => "to remove it all the same, give --force",
        Refusal::NoSuchUpload(_) => "see which there are: cairn uploads ls",
        Refusal::BucketChanged(_) | Refusal::RulesChanged => "repeat the command",
        other if other.missing().is_some() => "list what exists: cairn ls",
        _ => return None,
    };
    Some(advice.to_owned())
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let Error::Master(error) = error;
        error.into()
    }
}

impl From<SettingsError> for Failure {
    fn from(error: SettingsError) -> Failure {
        let (exit, path, reason, advice) = match error {
            SettingsError::File { path, doing, error } => return Failure::local(&path, doing, &error),
            SettingsError::Invalid { path, reason, advice } => (Exit::Usage, path, reason, advice),
            SettingsError::NoKey { path, reason } => (Exit::Denied, path, reason, None),
            other => (Exit::of(other.kind()), None, other.to_string(), None),
        };
        let path = path.map(|path| path.display().to_string());
        Failure { path, advice, ..Failure::new(exit, reason) }
    }
}

impl From<ConnectError> for Failure {
    fn from(error: ConnectError) -> Failure {
        match error {
            ConnectError::Config(reason) => Failure::new(Exit::Usage, reason).advise("check the profile and CAIRN_*"),
            ConnectError::Master(MasterError::Unavailable(reason)) => {
                let general = "check CAIRN_MASTERS or the profile, and that a server runs";
                let advice = certificate_advice(&reason).unwrap_or(general);
                Failure::new(Exit::Network, format!("no master answers: {reason}")).advise(advice)
            }
            ConnectError::Master(error) => error.into(),
        }
    }
}

impl From<PutError> for Failure {
    fn from(error: PutError) -> Failure {
        match error {
            PutError::Master(error) => error.into(),
            PutError::Source(error) => Failure::new(Exit::Other, format!("cannot read: {error}")),
            PutError::Length { stated, found } => {
                let message = format!("it had {stated} bytes, then {found}: it was changed while it was read");
                Failure::new(Exit::Conflict, message).advise("nothing was stored; repeat when no process writes to it")
            }
            PutError::Refused(reason) => Failure::new(Exit::Conflict, reason.to_string())
                .advise("nothing was stored; repeat when no process writes to it"),
            error => Failure::of_kind(error.kind(), error.to_string()),
        }
    }
}

impl From<GetError> for Failure {
    fn from(error: GetError) -> Failure {
        match error {
            GetError::Master(error) => error.into(),
            GetError::Encrypted { .. } => {
                let failure = Failure::new(Exit::Unsupported, error.to_string());
                failure.advise("say where the HTTP API is, with --endpoint or in the profile (and no --direct=always): gateways decrypt")
            }
            error => Failure::of_kind(error.kind(), error.to_string()),
        }
    }
}

impl From<NameError> for Failure {
    fn from(error: NameError) -> Failure {
        Failure::new(Exit::Usage, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::BucketId;
    use cairn_common::name::FilePath;

    #[test]
    fn a_long_failure_fits_a_terminal_and_stays_text() {
        let shown = Failure::new(Exit::Network, "word ".repeat(60)).at("a\nb").advise("cairn ls").wrapped("error: ");
        assert!(shown.starts_with("error: a\\nb: word") && shown.ends_with("\n  cairn ls\n"), "{shown}");
        assert!(shown.lines().all(|line| line.len() <= 100), "{shown}");
    }

    #[test]
    fn a_file_is_named_once() {
        let damaged = GetError::InlineDamaged { path: FilePath::new("abc", "file").unwrap() };
        let shown = Failure::from(damaged).at("cairn://abc/file").to_string();
        assert!(shown.starts_with("cairn://abc/file: the body"), "{shown}");
    }

    #[test]
    fn a_full_master_is_not_mended_by_more_disks() {
        let advice = Failure::from(MasterError::NoRoom).advice.unwrap();
        assert!(advice.contains("master's data directory") && !advice.contains("add a disk"), "{advice}");
    }

    #[test]
    fn every_kind_of_error_has_its_exit_code() {
        let code = |kind| Exit::of(kind) as u8;
        assert_eq!(code(ErrorKind::Invalid), 2);
        assert_eq!(code(ErrorKind::Unavailable), 3);
        assert_eq!(code(ErrorKind::Unknown), 3);
        assert_eq!(code(ErrorKind::Denied), 4);
        assert_eq!(code(ErrorKind::NotFound), 5);
        assert_eq!(code(ErrorKind::Conflict), 6);
        assert_eq!(code(ErrorKind::Corrupt), 9);
        assert_eq!(code(ErrorKind::NoSpace), 10);
        assert_eq!(code(ErrorKind::Bug), 1);
        assert_eq!((Exit::Unsupported as u8, Exit::SomeFailed as u8, Exit::Interrupted as u8), (7, 8, 130));
    }

    #[test]
    fn an_error_says_what_happened_to_what_and_what_to_do() {
        let path = FilePath::new("photos", "a").unwrap();
        let failure = Failure::from(MasterError::Refused(Refusal::NoSuchFile(path))).at("cairn://photos/a");
        assert_eq!(failure.exit, Exit::NotFound);
        assert_eq!(failure.to_string(), "cairn://photos/a: there is no file photos/a\n  list what exists: cairn ls");
        let bucket = BucketName::new("photos").unwrap();
        let failure = Failure::from(MasterError::Refused(Refusal::BucketNotEmpty(bucket)));
        assert!(failure.to_string().contains("cairn rm -r --yes cairn://photos"), "{failure}");
        let failure = Failure::from(MasterError::Refused(Refusal::NodeExists("n1".to_owned())));
        assert_eq!(
            (failure.exit, failure.advice.as_deref().map(|advice| advice.contains("admin node replace n1"))),
            (Exit::Conflict, Some(true))
        );
        let full = MasterError::Refused(Refusal::QuotaBytes { bucket: BucketId(7), limit: 5 });
        let failure = Failure::from(full).at("cairn://photos/a").to_string();
        assert!(
            failure.contains("bucket photos is full") && failure.contains("cairn bucket quota photos"),
            "{failure}"
        );
        let failure = Failure::from(MasterError::Refused(Refusal::Unsupported("across buckets".to_owned())));
        assert_eq!(failure.exit, Exit::Unsupported);
    }

    #[test]
    fn a_remedy_in_the_text_of_a_master_becomes_advice() {
        let refusal = Refusal::Invalid("wait, or give --force if it will never come back".to_owned());
        let failure = Failure::from(AdminError::Master(refusal.into()));
        assert_eq!(failure.exit, Exit::Usage);
        assert_eq!(failure.to_string(), "wait\n  if the node will never return, give --force");
    }

    #[test]
    fn paths_in_errors_cannot_play_with_the_terminal() {
        let failure = Failure::new(Exit::Other, "broken").at("a\u{1b}[2Jb");
        assert_eq!(failure.to_string(), "a\\u{1b}[2Jb: broken");
    }

    #[test]
    fn a_certificate_that_is_not_trusted_names_the_ca_file() {
        let advice = |reason: &str| {
            Failure::from(ConnectError::Master(MasterError::Unavailable(reason.to_owned()))).advice.unwrap()
        };
        assert!(advice("https://a:1: invalid peer certificate: UnknownIssuer").contains("CAIRN_CA_FILE"));
        assert!(advice("https://a:1: connection refused").contains("CAIRN_MASTERS"));
    }
}
