//! What an argument points at: `cairn://[profile@]bucket/key`, a local path, or `-`.
//!
//! In `put`, `get`, `cp` and `mv` a bare path is always local, so buckets and directories cannot be confused. Verbs with
//! only remote addresses also take a plain `bucket/key`. Keys are literal: nothing is decoded or folded.

use crate::failure::{Exit, Failure};
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::text::shell_word;
use std::ffi::OsStr;
use std::fmt;
use std::path::PathBuf;

const SCHEME: &str = "cairn://";

/// An argument of a verb that moves bytes between here and there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    /// On this machine.
    Local(PathBuf),
    /// `-`: standard input or output.
    Standard,
    /// In a cluster.
    Remote(Remote),
}

/// A bucket, or something in one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Remote {
    /// Which cluster; `None`: that of the current profile.
    pub(crate) profile: Option<String>,
    /// The bucket.
    pub(crate) bucket: BucketName,
    /// The key as it was given: empty for the bucket itself, with a slash at its end for what is below it.
    pub(crate) key: String,
    /// Whether the text ended with a slash: "into" as a destination, "what is in it" as a source of `-r`.
    pub(crate) slash: bool,
}

impl Address {
    /// Reads an argument. A bare path is local, unless it looks like an address that is spelt as for another program.
    pub(crate) fn parse(text: &OsStr) -> Result<Address, Failure> {
        if text == "-" {
            return Ok(Address::Standard);
        }
        if !text.as_encoded_bytes().starts_with(SCHEME.as_bytes()) {
            refuse_other_scheme(&text.to_string_lossy())?;
            return Ok(Address::Local(PathBuf::from(text)));
        }
        let Some(text) = text.to_str() else {
            let message = format!("{}: keys are UTF-8, this is not", text.to_string_lossy());
            return Err(Failure::new(Exit::Usage, message));
        };
        Remote::parse(text).map(Address::Remote)
    }

    /// The remote address, for arguments that must be one. `instead`: what to do with a local path.
    pub(crate) fn into_remote(self, instead: &str) -> Result<Remote, Failure> {
        match self {
            Address::Remote(remote) => Ok(remote),
            Address::Standard => Err(Failure::new(Exit::Usage, "-: not a file in a bucket").advise(instead)),
            Address::Local(path) => {
                let message = format!("{}: a bare path is a local one", path.display());
                Err(Failure::new(Exit::Usage, message).advise(instead))
            }
        }
    }
}

/// Refuses `s3://bucket`, `Cairn://bucket`, and `cairn:/bucket`, which is left when a program has joined paths. As local paths they would
/// put the copy on the wrong side.
fn refuse_other_scheme(text: &str) -> Result<(), Failure> {
    let Some((scheme, rest)) = text.split_once(":/") else { return Ok(()) };
    // One letter is a drive.
    let is_scheme = scheme.len() > 1 && scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'+');
    let is_bucket = ["cairn", "s3"].iter().any(|known| scheme.eq_ignore_ascii_case(known));
    if !(is_bucket || (is_scheme && rest.starts_with('/'))) {
        return Ok(());
    }
    let meant = if is_bucket { rest.trim_start_matches('/') } else { "BUCKET/KEY" };
    let (remote, local) = (shell_word(&format!("{SCHEME}{meant}")), shell_word(&format!("./{text}")));
    let failure = Failure::new(Exit::Usage, "this is no address in Cairn").at(text);
    Err(failure.advise(format!("write {remote}, or {local} for a local path of that name")))
}

impl Remote {
    /// Reads the address of a bucket.
    pub(crate) fn parse_bucket(text: &str) -> Result<Remote, Failure> {
        let remote = Remote::parse(text)?;
        if remote.is_bucket() {
            return Ok(remote);
        }
        Err(Failure::new(Exit::Usage, "a bucket is required here, not a file in one").at(text))
    }

    /// Reads `cairn://[profile@]bucket[/key]` or `bucket[/key]`.
    pub(crate) fn parse(text: &str) -> Result<Remote, Failure> {
        let parsed = text.parse::<cairn_client::Address>();
        let cairn_client::Address { profile, bucket, key } = parsed.map_err(|error| {
            Failure::new(Exit::Usage, format!("{text:?}: {error}")).advise("write cairn://bucket/key")
        })?;
        let slash = key.as_ref().is_some_and(|key| key.is_empty() || key.ends_with('/'));
        Ok(Remote { profile, bucket, key: key.unwrap_or_default(), slash })
    }

    /// Whether this is the bucket itself.
    pub(crate) fn is_bucket(&self) -> bool {
        self.key.is_empty()
    }

    /// The file of exactly this key.
    pub(crate) fn file(&self) -> Result<FilePath, Failure> {
        self.file_at(&self.key)
    }

    /// A file of the same bucket.
    pub(crate) fn file_at(&self, key: &str) -> Result<FilePath, Failure> {
        let key = Key::new(key).map_err(|error| {
            let advice = "name a file: cairn://bucket/key";
            Failure::new(Exit::Usage, format!("{SCHEME}{}/{key}: {error}", self.bucket)).advise(advice)
        })?;
        Ok(FilePath { bucket: self.bucket.clone(), key })
    }

    /// What the keys below this address start with: by component, so that `a` covers `a/b` and not `ab`.
    pub(crate) fn prefix(&self) -> String {
        if self.key.is_empty() || self.key.ends_with('/') { self.key.clone() } else { format!("{}/", self.key) }
    }

    /// The last component: of the key, or the bucket's name.
    pub(crate) fn base_name(&self) -> &str {
        let key = self.key.trim_end_matches('/');
        if key.is_empty() { self.bucket.as_str() } else { key.rsplit('/').next().unwrap_or(key) }
    }

    /// A file of the same bucket as an address.
    pub(crate) fn with_key(&self, key: impl Into<String>) -> Remote {
        let key = key.into();
        Remote { slash: key.ends_with('/'), key, ..self.clone() }
    }
}

impl fmt::Display for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(SCHEME)?;
        if let Some(profile) = &self.profile {
            write!(f, "{profile}@")?;
        }
        write!(f, "{}", self.bucket)?;
        if self.key.is_empty() && !self.slash { Ok(()) } else { write!(f, "/{}", self.key) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStrExt as _;

    #[test]
    fn addresses_of_other_programs_are_no_local_paths() {
        for text in ["s3://b/k", "S3:/b/k", "cairn:/b/k", "Cairn://b/k"] {
            let advice = Address::parse(text.as_ref()).unwrap_err().advice.unwrap();
            assert!(advice.contains("cairn://b/k"), "{advice}");
        }
        assert!(Address::parse("https://host/k".as_ref()).is_err());
        for text in ["./s3://b", "C://x", "12:00/a", "notes:/a", "a/b://c"] {
            assert_eq!(Address::parse(text.as_ref()).unwrap(), Address::Local(text.into()));
        }
    }

    fn remote(text: &str) -> Remote {
        Remote::parse(text).unwrap()
    }

    #[test]
    fn every_form_of_an_address_is_read_and_printed() {
        for text in
            ["cairn://abc", "cairn://abc/", "cairn://abc/k", "cairn://p@abc/k/", "cairn://abc//k//", "cairn://abc/a@b"]
        {
            assert_eq!(remote(text).to_string(), text);
        }
        let address = remote("cairn://work@photos/2026/summit.jpg");
        assert_eq!(address.profile.as_deref(), Some("work"));
        assert_eq!((address.bucket.as_str(), address.key.as_str()), ("photos", "2026/summit.jpg"));
        assert_eq!(remote("photos/x"), remote("cairn://photos/x"));
    }

    #[test]
    fn bare_paths_are_local_whatever_they_look_like() {
        for text in ["photos/x", "./-", "./cairn:/x", "/etc", "--", ""] {
            assert_eq!(Address::parse(OsStr::new(text)).unwrap(), Address::Local(PathBuf::from(text)));
        }
        assert_eq!(Address::parse(OsStr::new("-")).unwrap(), Address::Standard);
        assert!(Address::parse(OsStr::from_bytes(b"cairn://abc/\xff")).is_err());
        assert!(Address::parse(OsStr::from_bytes(b"/tmp/\xff")).is_ok());
    }

    #[test]
    fn what_is_no_address_is_refused() {
        for text in ["cairn://", "cairn:///k", "cairn://@abc/k", "cairn://AB/k", "/etc/passwd", "./x", "-"] {
            assert!(Remote::parse(text).is_err(), "{text}");
        }
        assert!(Remote::parse(&format!("abc/{}", "k".repeat(1025))).is_err());
        assert!(remote("cairn://abc").file().is_err());
    }

    #[test]
    fn folders_are_compared_by_component() {
        assert_eq!(remote("cairn://abc").prefix(), "");
        assert_eq!(remote("cairn://abc/a").prefix(), "a/");
        assert_eq!(remote("cairn://abc/a/").prefix(), "a/");
        assert_eq!(remote("cairn://abc/a/b/").base_name(), "b");
        assert_eq!(remote("cairn://abc/").base_name(), "abc");
    }
}
