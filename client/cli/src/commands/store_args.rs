//! What is stored with a file beside its bytes.

use crate::platform;
use crate::units::{MODE, MTIME, mtime_text};
use cairn_common::content_type::content_type_of;
use cairn_common::file::Attributes;
use clap::Args;
use std::fs::Metadata;

/// How files are stored.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct StoreArgs {
    /// Do not overwrite: an existing file is a conflict (exit code 6)
    #[arg(long)]
    pub(super) no_clobber: bool,
    /// Content type to store with each file [default: by the extension of its key]
    #[arg(long, value_name = "TYPE")]
    pub(super) content_type: Option<String>,
    /// Metadata to store with each file (may be repeated)
    #[arg(long, value_name = "NAME=VALUE", value_parser = name_and_value)]
    pub(super) meta: Vec<(String, String)>,
}

impl StoreArgs {
    /// What is stored with the file of `key`; `local`: the one that it comes from.
    pub(super) fn attributes(&self, key: &str, local: Option<&Metadata>) -> Attributes {
        let mtime = local.and_then(|local| local.modified().ok()).map(|mtime| (MTIME, mtime_text(mtime)));
        let mode = local.and_then(platform::mode).map(|mode| (MODE, format!("{mode:o}")));
        let own = mtime.into_iter().chain(mode).map(|(name, value)| (name.to_owned(), value));
        // An explicit value wins.
        let user = own.chain(self.meta.iter().cloned()).collect();
        let content_type = self.content_type.as_deref().or_else(|| content_type_of(key)).map(str::to_owned);
        Attributes { content_type, user, ..Attributes::default() }
    }
}

fn name_and_value(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("write NAME=VALUE")?;
    Ok((name.to_ascii_lowercase(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_is_a_name_and_a_value() {
        assert_eq!(name_and_value("Owner=me=you"), Ok(("owner".to_owned(), "me=you".to_owned())));
        assert!(name_and_value("=x").is_err() && name_and_value("x").is_err());
    }
}
