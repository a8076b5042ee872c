//! Grants as text.

use cairn_common::name::BucketName;
use cairn_common::wire::command::{Grant, Rights};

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
pub(crate) fn grant_text(grant: &Grant) -> String {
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
