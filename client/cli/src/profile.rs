//! Which cluster, as whom: the flags of every verb, which come before the environment and `$XDG_CONFIG_HOME/cairn/config.toml`.
//! [`cairn_client::settings`] reads those, for this program as for those that use the library; `cairn profile` changes the file
//! (`config_editor`).
//!
//! An address `cairn://NAME@bucket/key` means profile NAME as the file has it, whatever flags and environment say, so that two clusters can meet in
//! one command.

pub(crate) use crate::platform::keep_output_private;
pub(crate) use cairn_client::settings::{
    ConfigFile, ConnectionSettings, Credential, KeySource, Overrides, is_exposed, variable,
};

use clap::Args;
use std::path::PathBuf;

/// Whether data is transferred directly to and from the chunkservers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Direct {
    /// Directly; through the HTTP API if no chunkserver is reachable and --endpoint is set
    #[default]
    Auto,
    /// Directly, or fail
    Always,
    /// Through the HTTP API at --endpoint
    Never,
}

/// Connection flags.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct ConnectionArgs {
    /// Profile to use from the configuration file [env: CAIRN_PROFILE]
    #[arg(long, global = true, value_name = "NAME", help_heading = "Connection")]
    pub(crate) profile: Option<String>,
    /// Node URLs of masters, separated by commas; one reachable master is enough [env: CAIRN_MASTERS]
    #[arg(long, global = true, value_name = "URL,…", value_delimiter = ',', help_heading = "Connection")]
    pub(crate) masters: Vec<String>,
    /// URL of the HTTP API. Without masters it is the one address of the cluster, as cairn login saves it
    /// [env: CAIRN_ENDPOINT]
    #[arg(long, global = true, value_name = "URL", help_heading = "Connection")]
    pub(crate) endpoint: Option<String>,
    /// URL of the S3 API, if the cluster does not tell it [env: CAIRN_S3_ENDPOINT, or
    /// AWS_ENDPOINT_URL_S3]
    #[arg(long, global = true, value_name = "URL", help_heading = "Connection")]
    pub(crate) s3_endpoint: Option<String>,
    /// Whether file data is transferred directly to and from the chunkservers, or through the HTTP API
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN", help_heading = "Connection")]
    pub(crate) direct: Direct,
    /// File with the access key and the secret, one per line, like the admin.key that servers write [env:
    /// CAIRN_ACCESS_KEY and CAIRN_SECRET_KEY, CAIRN_KEY_FILE, or AWS_…]
    #[arg(long, global = true, value_name = "FILE", help_heading = "Connection")]
    pub(crate) key_file: Option<PathBuf>,
    /// Certificates to trust, in PEM [env: CAIRN_CA_FILE]
    #[arg(long, global = true, value_name = "FILE", help_heading = "Connection")]
    pub(crate) ca_file: Option<PathBuf>,
}

impl From<&ConnectionArgs> for Overrides {
    fn from(flags: &ConnectionArgs) -> Overrides {
        let ConnectionArgs { profile, masters, endpoint, s3_endpoint, direct: _, key_file, ca_file } = flags.clone();
        Overrides { profile, masters, endpoint, s3_endpoint, key_file, ca_file }
    }
}

/// A profile that is to be written down.
#[derive(Default)]
pub(crate) struct NewProfile {
    /// Base URLs of masters.
    pub(crate) masters: Vec<String>,
    /// URL of the HTTP API.
    pub(crate) endpoint: Option<String>,
    /// URL of the S3 API.
    pub(crate) s3_endpoint: Option<String>,
    /// Certificates to trust, by their path from the root.
    pub(crate) ca_file: Option<String>,
    /// What prints the key.
    pub(crate) credential_command: Option<String>,
    /// Access key and secret.
    pub(crate) key: Option<(String, String)>,
}
