//! Addresses of stored files, as users write them: `bucket/key`, `cairn://bucket/key`, `cairn://profile@bucket/key`.

use cairn_common::name::{BucketName, Key, NameError};
use std::str::FromStr;

const SCHEME: &str = "cairn://";

/// A bucket, or something in one. Keys are literal: nothing in them is decoded or folded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// The profile of its cluster; `None`: the current profile.
    pub profile: Option<String>,
    /// The bucket.
    pub bucket: BucketName,
    /// The text after the slash that follows the bucket, possibly empty. `None`: there is no slash.
    pub key: Option<String>,
}

/// The text is no address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ParseAddressError {
    /// The profile name before the `@` is empty.
    #[error("the profile before @ is empty")]
    EmptyProfile,
    /// The bucket name or the key is invalid.
    #[error(transparent)]
    Name(#[from] NameError),
}

impl FromStr for Address {
    type Err = ParseAddressError;

    fn from_str(text: &str) -> Result<Address, ParseAddressError> {
        let rest = text.strip_prefix(SCHEME).unwrap_or(text);
        let (authority, key) = rest.split_once('/').map_or((rest, None), |(authority, key)| (authority, Some(key)));
        let (profile, bucket) = match authority.split_once('@') {
            Some(("", _)) => return Err(ParseAddressError::EmptyProfile),
            Some((profile, bucket)) => (Some(profile.to_owned()), bucket),
            None => (None, authority),
        };
        let bucket = BucketName::new(bucket)?;
        if let Some(key) = key.filter(|key| !key.is_empty()) {
            Key::new(key)?;
        }
        Ok(Address { profile, bucket, key: key.map(str::to_owned) })
    }
}
