//! Access keys, and grants as text.

use super::moment;
use cairn_common::name::BucketName;
use cairn_common::wire::command::{Grant, Rights};
use cairn_common::wire::master::KeyInfo;
use serde::Serialize;

/// An access key that was just made.
#[derive(Clone, Serialize)]
pub struct NewKeyRecord {
    /// Its id.
    pub access_key: String,
    /// Its secret, which is shown this once. Absent if it was written to a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_key: Option<String>,
    /// Its human-readable name.
    pub name: String,
}

/// An access key.
#[derive(Clone, Debug, Serialize)]
pub struct KeyRecord {
    /// Its id.
    pub access_key: String,
    /// Its human-readable name.
    pub name: String,
    /// Number of the tenant whose buckets it sees.
    pub tenant: u32,
    /// Whether it has admin rights.
    pub cluster_admin: bool,
    /// What it may do: see [`parse_grant`].
    pub grants: Vec<String>,
    /// When it was made.
    pub created: String,
    /// When it ends; absent: never.
    pub expires: Option<String>,
}

impl From<KeyInfo> for KeyRecord {
    fn from(info: KeyInfo) -> KeyRecord {
        KeyRecord {
            access_key: info.access,
            name: info.name,
            tenant: info.tenant.0,
            cluster_admin: info.cluster_admin,
            grants: info.grants.iter().map(grant_text).collect(),
            created: moment(info.created.ms()),
            expires: info.expires.map(|stamp| moment(stamp.ms())),
        }
    }
}

/// What lets a key see how the cluster is.
const MONITORING: &str = "monitoring";

/// Reads a grant: `BUCKET[/PREFIX]=RIGHT,…`, `*=RIGHT,…` for all buckets, or `monitoring`. The error says what is wrong with it.
pub fn parse_grant(text: &str) -> Result<Grant, String> {
    if text == MONITORING {
        return Ok(Grant::monitoring());
    }
    let (place, rights) = text.rsplit_once('=').ok_or("write BUCKET[/PREFIX]=RIGHT,…, or monitoring")?;
    let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
    let bucket = match bucket {
        "*" => None,
        name => Some(BucketName::new(name).map_err(|error| error.to_string())?),
    };
    let mut granted = Rights::default();
    for right in rights.split(',') {
        match right {
            "read" => granted.read = true,
            "write" => granted.write = true,
            "list" => granted.list = true,
            "delete" => granted.delete = true,
            "admin" => granted.admin = true,
            "all" => granted = Rights::ALL,
            other => return Err(format!("{other:?} is none of read, write, list, delete, admin, all")),
        }
    }
    Ok(Grant { bucket, prefix: prefix.to_owned(), rights: granted })
}

/// Reverse of [`parse_grant`].
fn grant_text(grant: &Grant) -> String {
    if grant.is_monitoring() {
        return MONITORING.to_owned();
    }
    let Rights { read, write, list, delete, admin } = grant.rights;
    let all = [(read, "read"), (write, "write"), (list, "list"), (delete, "delete"), (admin, "admin")];
    let rights = match grant.rights == Rights::ALL {
        true => "all".to_owned(),
        false => all.into_iter().filter(|(given, _)| *given).map(|(_, name)| name).collect::<Vec<_>>().join(","),
    };
    let bucket = grant.bucket.as_ref().map_or("*", BucketName::as_str);
    let slash = if grant.prefix.is_empty() { "" } else { "/" };
    format!("{bucket}{slash}{}={rights}", grant.prefix)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grants_are_written_as_they_are_read() {
        for text in
            ["monitoring", "*=all", "photos=read,list", "photos/2026/a=b=write", "photos/x=read,write,list,delete"]
        {
            assert_eq!(grant_text(&parse_grant(text).unwrap()), text);
        }
        for bad in ["photos", "photos=", "photos=fly", "P=read", "=read", "*=read,"] {
            assert!(parse_grant(bad).is_err(), "{bad}");
        }
    }
}
