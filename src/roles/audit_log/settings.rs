//! Where the audit log goes.

use crate::roles::args::RoleArgs;
use anyhow::ensure;
use cairn_common::ids::TenantId;
use cairn_common::limits::LOG_PREFIX_MAX_BYTES;
use cairn_common::membership::Roles;
use cairn_common::name::BucketName;
use cairn_common::text::expand_home;
use std::fmt;
use std::path::PathBuf;

const JOURNAL_SOCKET: &str = "/run/systemd/journal/socket";
/// The size and number of files, unless others are set.
const FILE_BYTES: u64 = 100 << 20;
const FILES: u16 = 10;
/// Half a file has room for the longest lines.
const FILE_MIN_BYTES: u64 = 64 << 10;

/// The value of `--audit-log`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::roles) enum Destination {
    /// A relative path is below the data directory.
    File(PathBuf),
    /// The socket of journald.
    Journal(PathBuf),
    /// The prefix is empty, or ends with a slash.
    Bucket { name: BucketName, prefix: String },
}

impl std::str::FromStr for Destination {
    type Err = String;

    fn from_str(text: &str) -> Result<Destination, String> {
        match text.split_once(':') {
            None if text == "journald" => Ok(Destination::Journal(JOURNAL_SOCKET.into())),
            Some(("journald", socket)) if !socket.is_empty() => Ok(Destination::Journal(expand_home(socket.into()))),
            Some(("file", path)) if !path.is_empty() && !path.ends_with('/') => {
                Ok(Destination::File(expand_home(path.into())))
            }
            Some(("bucket", place)) => {
                let (name, prefix) = place.split_once('/').unwrap_or((place, ""));
                if prefix.len() > LOG_PREFIX_MAX_BYTES {
                    return Err(format!("the prefix may have at most {LOG_PREFIX_MAX_BYTES} bytes"));
                }
                let slash = if prefix.is_empty() || prefix.ends_with('/') { "" } else { "/" };
                let name = BucketName::new(name).map_err(|error| error.to_string())?;
                Ok(Destination::Bucket { name, prefix: format!("{prefix}{slash}") })
            }
            _ => Err("write file:PATH, journald, journald:SOCKET, bucket:NAME or bucket:NAME/PREFIX".to_owned()),
        }
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Destination::File(path) => write!(f, "file:{}", path.display()),
            Destination::Journal(socket) => write!(f, "journald:{}", socket.display()),
            Destination::Bucket { name, prefix } => write!(f, "bucket:{name}/{prefix}"),
        }
    }
}

/// What bounds a log in files.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rotation {
    pub(super) file_bytes: u64,
    /// With the one that is being written; at least 2.
    pub(super) files: u16,
}

/// The settings `--audit-log*`.
#[derive(Clone, Debug)]
pub(in crate::roles) struct AuditLogSettings {
    pub(super) destination: Destination,
    pub(super) rotation: Rotation,
    /// Whose a bucket must be. Otherwise whoever took its name first would get the log.
    pub(super) account: TenantId,
    /// Whether requests for files are left out.
    pub(super) changes_only: bool,
}

impl AuditLogSettings {
    /// Checks what was given; `None`: this process writes no audit log.
    pub(in crate::roles) fn new(roles: Roles, args: &RoleArgs) -> anyhow::Result<Option<AuditLogSettings>> {
        let Some(destination) = args.audit_log.clone().filter(|_| roles.master) else { return Ok(None) };
        ensure!(
            roles.gateway || !matches!(destination, Destination::Bucket { .. }),
            "--audit-log {destination}: only a master that is also a gateway (`cairn server`) can store in a bucket; choose \
             file:PATH or journald"
        );
        let file_bytes = args.audit_log_file_size.unwrap_or(FILE_BYTES);
        ensure!(file_bytes >= FILE_MIN_BYTES, "--audit-log-file-size must be at least {}K", FILE_MIN_BYTES >> 10);
        Ok(Some(AuditLogSettings {
            destination,
            rotation: Rotation { file_bytes, files: args.audit_log_files.unwrap_or(FILES) },
            account: args.audit_log_account.map_or(TenantId::FIRST, TenantId),
            changes_only: args.audit_log_changes_only.unwrap_or(false),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_destination_has_one_of_three_forms() {
        for (text, meaning) in [
            ("file:a:b.log", "file:a:b.log"),
            ("journald", "journald:/run/systemd/journal/socket"),
            ("bucket:logs", "bucket:logs/"),
            ("bucket:logs/a/b", "bucket:logs/a/b/"),
            ("bucket:logs/a/", "bucket:logs/a/"),
        ] {
            assert_eq!(text.parse::<Destination>().unwrap().to_string(), meaning);
        }
        for text in ["", "/var/log/audit", "file:", "file:logs/", "journald:", "bucket:", "bucket:a b", "syslog"] {
            assert!(text.parse::<Destination>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_bucket_needs_a_master_that_is_a_gateway() {
        let args = RoleArgs { audit_log: "bucket:logs".parse().ok(), ..RoleArgs::default() };
        let of = |master, gateway| AuditLogSettings::new(Roles { master, gateway, chunkserver: false }, &args);
        assert!(of(true, true).unwrap().is_some() && of(false, true).unwrap().is_none());
        assert!(of(true, false).unwrap_err().to_string().contains("cairn server"));
    }
}
