//! The profiles in `~/.aws/config` and `~/.aws/credentials`, read as Amazon's tools read them.

use crate::failure::Failure;
use crate::profile::variable;
use cairn_common::text::read_text;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// The settings of a profile, by their names in lower case.
pub(super) type AwsProfile = BTreeMap<String, String>;

/// All profiles, by name.
#[derive(Debug, Default)]
pub(super) struct AwsConfig(BTreeMap<String, AwsProfile>);

impl AwsConfig {
    /// Those of the user. A file that does not exist has none.
    pub(super) fn of_user() -> Result<AwsConfig, Failure> {
        let read = |name: &str, usual: &str| {
            let file = variable(name).map_or_else(|| Path::new("~").join(usual), PathBuf::from);
            let file = match (file.strip_prefix("~"), variable("HOME")) {
                (Ok(rest), Some(home)) => PathBuf::from(home).join(rest),
                (Ok(_), None) => return Ok(String::new()),
                (Err(_), _) => file,
            };
            match read_text(&file) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
                text => text.map_err(|error| Failure::local(&file, "read the profiles", &error)),
            }
        };
        let config = read("AWS_CONFIG_FILE", ".aws/config")?;
        Ok(AwsConfig::parse(&config, &read("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials")?))
    }

    /// Where both files have a setting, that of `credentials` counts.
    pub(super) fn parse(config: &str, credentials: &str) -> AwsConfig {
        let profile = |section: &str| match section.split_once(char::is_whitespace) {
            Some(("profile", name)) => Some(name.trim().trim_matches(['"', '\'']).to_owned()),
            _ => (section == "default").then(|| section.to_owned()),
        };
        let of_config =
            sections(config).into_iter().filter_map(|(section, settings)| Some((profile(&section)?, settings)));
        let mut profiles = BTreeMap::<String, AwsProfile>::new();
        for (name, settings) in of_config.chain(sections(credentials)) {
            profiles.entry(name).or_default().extend(settings);
        }
        AwsConfig(profiles)
    }

    pub(super) fn get(&self, name: &str) -> Option<&AwsProfile> {
        self.0.get(name)
    }
}

/// The sections of an INI file. Settings without a value are left out, and so are those that are indented below another.
fn sections(text: &str) -> Vec<(String, AwsProfile)> {
    let (mut sections, mut depth) = (Vec::<(String, AwsProfile)>::new(), usize::MAX);
    for line in text.lines().filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with(['#', ';'])) {
        let indent = line.len() - line.trim_start().len();
        if let Some((name, _)) = line.trim().strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            sections.push((name.trim().to_owned(), AwsProfile::new()));
            depth = usize::MAX;
        } else if let Some(((name, value), (_, settings))) = line.split_once(['=', ':']).zip(sections.last_mut())
            && indent <= depth
        {
            depth = indent;
            let value = Some(value.trim()).filter(|value| !value.is_empty());
            settings.extend(value.map(|value| (name.trim().to_ascii_lowercase(), value.to_owned())));
        }
    }
    sections
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles_are_read_as_other_programs_write_them() {
        let config = "[default]\r\nregion=a\r\n[profile \"old one\"] # the old store\ns3 =\n  region = nested\nRegion: b\n\
                      ; role_arn = none\naws_access_key_id = A\n[sso-session x]\nregion = c\n[bare]\nregion = d\n";
        let all = AwsConfig::parse(config, "[ old one ]\naws_access_key_id = B\naws_secret_access_key = c=\n");
        let settings = |name| all.get(name).map(|profile| profile.values().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(settings("default"), Some(vec!["a"]));
        assert_eq!(settings("old one"), Some(vec!["B", "c=", "b"]));
        assert_eq!((settings("x"), settings("bare")), (None, None));
    }
}
