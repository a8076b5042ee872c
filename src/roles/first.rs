//! What a new cluster begins with, if the environment says so: its first access key and its first buckets.
//!
//! Containers and scripts that set up a whole system know the key before there is a cluster. They pass it in variables, not in flags,
//! which every user of the machine can see. They do not change an existing cluster.

use anyhow::{Context as _, anyhow, bail};
use cairn_client::settings::{Credential, key_file, pair};
use cairn_common::name::BucketName;
use cairn_master::check_key_pair;

/// What the variables say.
#[derive(Default, PartialEq, Eq)]
pub(super) struct First {
    /// Id and secret of the first access key; `None`: new ones are made.
    pub(super) key: Option<(String, String)>,
    /// Buckets created with the cluster.
    pub(super) buckets: Vec<BucketName>,
}

impl First {
    /// Reads and checks them; none of them has to be set.
    pub(super) fn read(env: impl Fn(&str) -> Option<String>) -> anyhow::Result<First> {
        let given = pair(&env, "CAIRN_FIRST_ACCESS_KEY", "CAIRN_FIRST_SECRET_KEY")?;
        let credential = match (given, key_file(&env, "CAIRN_FIRST_KEY_FILE")) {
            (Some(_), Some(_)) => {
                bail!("CAIRN_FIRST_KEY_FILE and CAIRN_FIRST_ACCESS_KEY are both set: one of them says the first key")
            }
            (given, file) => given.or(file).unwrap_or(Credential::None),
        };
        let key = credential.load().map_err(|failure| anyhow!("CAIRN_FIRST_KEY_FILE: {failure}"))?;
        if let Some((access, secret)) = &key {
            check_key_pair(access, secret).context("the first access key")?;
        }
        let names = env("CAIRN_FIRST_BUCKETS").unwrap_or_default();
        let names = names.split([',', ' ', '\n']).map(str::trim).filter(|name| !name.is_empty());
        let buckets: Result<_, _> = names.map(BucketName::new).collect();
        Ok(First { key, buckets: buckets.context("CAIRN_FIRST_BUCKETS")? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(set: &[(&str, &str)]) -> anyhow::Result<First> {
        First::read(|name| set.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned()))
    }

    #[test]
    fn the_first_key_and_buckets_are_what_the_variables_say() {
        assert!(read(&[]).unwrap() == First::default());
        let both = [("CAIRN_FIRST_ACCESS_KEY", "ACCESS"), ("CAIRN_FIRST_SECRET_KEY", "four")];
        assert!(read(&both).err().unwrap().to_string().contains("first access key"), "a secret of four letters");
        let both = [
            ("CAIRN_FIRST_ACCESS_KEY", "ACCESS"),
            ("CAIRN_FIRST_SECRET_KEY", "longsecret"),
            ("CAIRN_FIRST_BUCKETS", "abc, def"),
        ];
        let first = read(&both).unwrap();
        assert_eq!(first.key, Some(("ACCESS".to_owned(), "longsecret".to_owned())));
        assert_eq!(first.buckets.iter().map(ToString::to_string).collect::<Vec<_>>(), ["abc", "def"]);
    }

    #[test]
    fn what_makes_no_sense_is_named() {
        for (set, named) in [
            (&[("CAIRN_FIRST_ACCESS_KEY", "ACCESS")][..], "CAIRN_FIRST_SECRET_KEY"),
            (&[("CAIRN_FIRST_KEY_FILE", "/nowhere/key")][..], "/nowhere/key"),
            (&[("CAIRN_FIRST_BUCKETS", "A")][..], "CAIRN_FIRST_BUCKETS"),
        ] {
            let told = format!("{:#}", read(set).err().unwrap());
            assert!(told.contains(named), "{told}");
        }
    }
}
