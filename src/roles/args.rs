//! Flags of the roles, their environment variables, and the same names in a TOML file.

use super::audit_log::Destination;
use super::caches::parse_read_cache_size;
use anyhow::{Context as _, anyhow, bail};
use cairn_cli::{parse_age, parse_size};
use cairn_common::limits::REPLICAS_MAX;
use cairn_common::listen::TrustedProxy;
use cairn_common::membership::Roles;
use cairn_common::policy::ObjectOwnership;
use cairn_common::text::{curly_quotes, read_text};
use cairn_gateway::SignatureVersion2;
use clap::builder::Resettable;
use clap::{ArgMatches, Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum, value_parser};
use std::ffi::OsString;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::time::Duration;

#[derive(Parser)]
#[command(name = "cairn", version, about = "The server roles of Cairn", disable_help_subcommand = true)]
pub(super) struct RoleCommand {
    #[command(subcommand)]
    pub(super) role: Role,
}

#[derive(Subcommand)]
pub(super) enum Role {
    /// All roles in one process: a whole cluster on one machine, which others can join
    Server(RoleArgs),
    /// Stores buckets, keys and manifests
    Master(RoleArgs),
    /// Stores chunks on its disks
    Chunkserver(RoleArgs),
    /// Serves S3 and the HTTP API
    Gateway(RoleArgs),
}

impl Role {
    pub(super) fn split(self) -> (Roles, RoleArgs) {
        let only = Roles::default();
        match self {
            Role::Server(args) => (Roles { master: true, chunkserver: true, gateway: true }, args),
            Role::Master(args) => (Roles { master: true, ..only }, args),
            Role::Chunkserver(args) => (Roles { chunkserver: true, ..only }, args),
            Role::Gateway(args) => (Roles { gateway: true, ..only }, args),
        }
    }
}

/// No pause is longer, in seconds: 136 years.
const PAUSE_MAX: u64 = 1 << 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum LogFormat {
    Text,
    Json,
}

/// Which Signature Version 2 requests S3 accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum SignatureVersion2Arg {
    Off,
    Presigned,
    All,
}

impl From<SignatureVersion2Arg> for SignatureVersion2 {
    fn from(arg: SignatureVersion2Arg) -> SignatureVersion2 {
        match arg {
            SignatureVersion2Arg::Off => SignatureVersion2::Off,
            SignatureVersion2Arg::Presigned => SignatureVersion2::Presigned,
            SignatureVersion2Arg::All => SignatureVersion2::All,
        }
    }
}

/// Object ownership, with S3's names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum OwnershipArg {
    #[value(name = "BucketOwnerEnforced")]
    BucketOwnerEnforced,
    #[value(name = "BucketOwnerPreferred")]
    BucketOwnerPreferred,
    #[value(name = "ObjectWriter")]
    ObjectWriter,
}

impl From<OwnershipArg> for ObjectOwnership {
    fn from(arg: OwnershipArg) -> ObjectOwnership {
        match arg {
            OwnershipArg::BucketOwnerEnforced => ObjectOwnership::BucketOwnerEnforced,
            OwnershipArg::BucketOwnerPreferred => ObjectOwnership::BucketOwnerPreferred,
            OwnershipArg::ObjectWriter => ObjectOwnership::ObjectWriter,
        }
    }
}

// The roles that use a setting, as headings of the help and in docs/settings.md. Without one, all do.
const MASTERS: &str = "Masters";
const CHUNKSERVERS: &str = "Chunkservers";
const GATEWAYS: &str = "Gateways";
const MASTERS_AND_CHUNKSERVERS: &str = "Masters and chunkservers";
const MASTERS_AND_GATEWAYS: &str = "Masters and gateways";

/// What can be set. Flags win over `CAIRN_*` variables, those over the file; names in the file are those of the flags, with `-` or `_`.
#[derive(Args, Clone, Debug, Default)]
// Or each heading would have a layout of its own, with `[env: NAME]` broken across lines.
#[command(next_line_help = true)]
pub(super) struct RoleArgs {
    /// TOML file with any of these settings
    #[arg(long, env = "CAIRN_CONFIG", value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// Directory for identity, metadata and, unless --disk is given, chunks
    #[arg(long, env = "CAIRN_DATA", value_name = "DIR")]
    pub(super) data: Option<PathBuf>,
    /// Refuse to start if the data directory holds no node yet, for instance because it is not mounted: no cluster is
    /// created or joined
    #[arg(long, env = "CAIRN_REQUIRE_DATA", num_args = 0..=1, default_missing_value = "true")]
    pub(super) require_data: Option<bool>,
    /// Number of disks, DIR/disk-1 and so on [default: 1]
    #[arg(long, env = "CAIRN_DISKS", value_name = "K", conflicts_with = "disk")]
    #[arg(help_heading = CHUNKSERVERS)]
    pub(super) disks: Option<u16>,
    /// A directory on a disk of its own; may be repeated
    #[arg(long, env = "CAIRN_DISK", value_name = "PATH", value_delimiter = ',')]
    #[arg(help_heading = CHUNKSERVERS)]
    pub(super) disk: Option<Vec<PathBuf>>,
    /// Use at most this much of each disk: bytes, or a size such as 500G [default: its size]
    #[arg(long, env = "CAIRN_DISK_CAPACITY", value_name = "BYTES", value_parser = parse_size)]
    #[arg(help_heading = CHUNKSERVERS)]
    pub(super) disk_capacity: Option<u64>,
    /// Display name of this node [default: the host's]
    #[arg(long, env = "CAIRN_NAME")]
    pub(super) name: Option<String>,
    /// Failure domain of this node when it joins: replicas are spread over zones first; change it later with
    /// `cairn admin node set` [default: its name]
    #[arg(long, env = "CAIRN_ZONE")]
    pub(super) zone: Option<String>,
    /// Share of the data this node should hold when it joins, by convention its capacity in GiB; change it later with
    /// `cairn admin node set` [default: the size of its disks]
    #[arg(long, env = "CAIRN_WEIGHT", value_name = "GIB")]
    #[arg(help_heading = CHUNKSERVERS)]
    pub(super) weight: Option<u32>,
    /// Replica count of a new cluster; if omitted, 1 at first and 3 as soon as three nodes serve
    #[arg(long, env = "CAIRN_REPLICAS", value_name = "R", value_parser = value_parser!(u8).range(1..=i64::from(REPLICAS_MAX)))]
    #[arg(help_heading = MASTERS)]
    pub(super) replicas: Option<u8>,
    /// Erasure code of a new cluster: `auto` follows its disks and machines, `K+M` is fixed; change it later with
    /// `cairn admin code set` [default: auto if this node has several disks and --replicas is not given, else replicas]
    #[arg(long, env = "CAIRN_CODE", value_name = "CODE")]
    #[arg(help_heading = MASTERS)]
    pub(super) code: Option<cairn_common::coding::CodeSetting>,
    /// Listen address for nodes and clients [default: 127.0.0.1:7070]
    #[arg(long, env = "CAIRN_LISTEN", value_name = "HOST:PORT")]
    #[arg(help_heading = MASTERS_AND_CHUNKSERVERS)]
    pub(super) listen: Option<String>,
    /// Listen address for S3 [default: 127.0.0.1:9000]
    #[arg(long, env = "CAIRN_S3_LISTEN", value_name = "HOST:PORT")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) s3_listen: Option<String>,
    /// Listen address for the HTTP API [default: 127.0.0.1:7080]
    #[arg(long, env = "CAIRN_API_LISTEN", value_name = "HOST:PORT")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) api_listen: Option<String>,
    /// Listen address for public bucket websites, each under its own host name [default: nowhere]
    #[arg(long, env = "CAIRN_WEBSITE_LISTEN", value_name = "HOST:PORT")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) website_listen: Option<String>,
    /// Domain for websites: a sub-domain's first part names the bucket; any other host names the bucket in full.
    /// Masters and gateways need the same value [default: a host is either, and of two tenants' buckets the older
    /// one's]
    #[arg(long, env = "CAIRN_WEBSITE_DOMAIN", value_name = "DOMAIN")]
    #[arg(help_heading = MASTERS_AND_GATEWAYS)]
    pub(super) website_domain: Option<String>,
    /// Base URL that others use to reach --listen, if it is not the address itself
    #[arg(long, env = "CAIRN_ADVERTISE", value_name = "URL")]
    #[arg(help_heading = MASTERS_AND_CHUNKSERVERS)]
    pub(super) advertise: Option<String>,
    /// Domain whose sub-domains are buckets (virtual-host style S3)
    #[arg(long, env = "CAIRN_S3_DOMAIN", value_name = "DOMAIN")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) s3_domain: Option<String>,
    /// URL at which clients reach S3, which the command line learns [default: the host that it asked, unless a proxy is between]
    #[arg(long, env = "CAIRN_S3_URL", value_name = "URL")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) s3_url: Option<String>,
    /// Region that S3 clients must sign for; a request for another gets an error that names it
    /// [default: any, and buckets are in us-east-1]
    #[arg(long, env = "CAIRN_S3_REGION", value_name = "REGION", value_parser = parse_region)]
    #[arg(help_heading = GATEWAYS)]
    pub(super) s3_region: Option<String>,
    /// What S3 accepts with Signature Version 2, which relies on SHA-1: nothing, presigned URLs and forms (boto3's
    /// default for them), or all requests [default: presigned]
    #[arg(long, env = "CAIRN_SIGNATURE_VERSION_2", value_name = "WHAT")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) signature_version_2: Option<SignatureVersion2Arg>,
    /// Who owns objects in buckets created through S3: the bucket's owner, or the writer, which lets buckets and
    /// objects have ACLs (for one bucket: `cairn bucket set BUCKET --acls on`) [default: BucketOwnerEnforced]
    #[arg(long, env = "CAIRN_NEW_BUCKET_OWNERSHIP", value_name = "WHAT", ignore_case = true)]
    #[arg(help_heading = GATEWAYS)]
    pub(super) new_bucket_ownership: Option<OwnershipArg>,
    /// Address or network of a proxy in front of S3, the HTTP API or websites: its `X-Forwarded-For` is trusted as the
    /// client's address for policies, limits and the access log; may be repeated [default: nobody's word counts]
    #[arg(long, env = "CAIRN_TRUSTED_PROXY", value_name = "ADDRESS", value_delimiter = ',')]
    #[arg(help_heading = GATEWAYS)]
    pub(super) trusted_proxy: Option<Vec<TrustedProxy>>,
    /// Join the cluster of the master at this base URL; may be repeated
    #[arg(long, env = "CAIRN_JOIN", value_name = "URL", value_delimiter = ',')]
    pub(super) join: Option<Vec<String>>,
    /// File with a token from `cairn admin join-token create`
    #[arg(long, env = "CAIRN_JOIN_TOKEN", value_name = "FILE")]
    pub(super) join_token: Option<PathBuf>,
    /// Certificate chain (PEM), for TLS on every port
    #[arg(long, env = "CAIRN_TLS_CERT", value_name = "FILE", requires = "tls_key")]
    pub(super) tls_cert: Option<PathBuf>,
    /// Private key of that certificate (PEM)
    #[arg(long, env = "CAIRN_TLS_KEY", value_name = "FILE", requires = "tls_cert")]
    pub(super) tls_key: Option<PathBuf>,
    /// TLS on every port with the cluster's own certificate authority: clients must trust DIR/tls/ca.pem. If --tls-cert
    /// is also given, it serves S3 and the HTTP API, and this serves the nodes
    #[arg(long, env = "CAIRN_TLS_SELF_SIGNED", num_args = 0..=1, default_missing_value = "true")]
    pub(super) tls_self_signed: Option<bool>,
    /// Additional name or address for the self-signed certificate; may be repeated
    #[arg(long, env = "CAIRN_TLS_NAME", value_name = "NAME", value_delimiter = ',')]
    pub(super) tls_name: Option<Vec<String>>,
    /// CA certificates (PEM) to verify other nodes' certificates [default: those of the system]
    #[arg(long, env = "CAIRN_CA_FILE", value_name = "FILE")]
    pub(super) ca_file: Option<PathBuf>,
    /// Serve plain HTTP on addresses other than loopback. Anyone on the network path can read and alter the traffic
    #[arg(long, env = "CAIRN_INSECURE_PLAIN_HTTP", num_args = 0..=1, default_missing_value = "true")]
    pub(super) insecure_plain_http: Option<bool>,
    /// A chunkserver that is unresponsive for this long leaves the ring, if the others can do without it [default: 600]
    #[arg(long, env = "CAIRN_DEAD_AFTER", value_name = "SECONDS", value_parser = value_parser!(u64).range(1..PAUSE_MAX))]
    #[arg(help_heading = MASTERS)]
    pub(super) dead_after: Option<u64>,
    /// Pause between repair rounds, which compare what this node holds with what it should hold [default: 60]
    #[arg(long, env = "CAIRN_REPAIR_PAUSE", value_name = "SECONDS", value_parser = value_parser!(u64).range(1..PAUSE_MAX))]
    #[arg(help_heading = CHUNKSERVERS)]
    pub(super) repair_pause: Option<u64>,
    /// Maximum rate of fetching from other nodes. Without it, each disk has the default rate [default: 64]
    #[arg(long, env = "CAIRN_REPAIR_RATE", value_name = "MIB/S", value_parser = value_parser!(u64).range(1..1 << 20))]
    #[arg(help_heading = CHUNKSERVERS)]
    pub(super) repair_rate: Option<u64>,
    /// Pause before each scrub pass, which verifies all data [default: 86400]
    #[arg(long, env = "CAIRN_SCRUB_PAUSE", value_name = "SECONDS", value_parser = value_parser!(u64).range(1..PAUSE_MAX))]
    #[arg(help_heading = CHUNKSERVERS)]
    pub(super) scrub_pause: Option<u64>,
    /// Maximum read rate of the scrub, on all disks together. Without it, each disk has the default rate [default: 8]
    #[arg(long, env = "CAIRN_SCRUB_RATE", value_name = "MIB/S", value_parser = value_parser!(u64).range(1..1 << 20))]
    #[arg(help_heading = CHUNKSERVERS)]
    pub(super) scrub_rate: Option<u64>,
    /// Pause between automatic backups of the masters' whole state; the log is stored every minute. 0: neither [default: 21600]
    #[arg(long, env = "CAIRN_BACKUP_PAUSE", value_name = "SECONDS", value_parser = value_parser!(u64).range(..PAUSE_MAX))]
    #[arg(help_heading = MASTERS)]
    pub(super) backup_pause: Option<u64>,
    /// Below this percentage of free space on all disks, bucket history is trimmed, oldest first; 0: never
    /// [default: 20]
    #[arg(long, env = "CAIRN_FREE_SPACE", value_name = "PERCENT", value_parser = value_parser!(u8).range(0..=90))]
    #[arg(help_heading = MASTERS)]
    pub(super) free_space: Option<u8>,
    /// History younger than this is never trimmed for space, such as 1d or 6h [default: 1d]
    #[arg(long, env = "CAIRN_HISTORY_FLOOR", value_name = "AGE", value_parser = parse_age)]
    #[arg(help_heading = MASTERS)]
    pub(super) history_floor: Option<Duration>,
    /// With so many bytes of files of up to 16 KiB in the masters, further ones go to the chunkservers: bytes, or a size
    /// such as 10G [default: a tenth of the smallest master's disk, at most 32G]
    #[arg(long, env = "CAIRN_INLINE_BUDGET", value_name = "BYTES", value_parser = parse_size)]
    #[arg(help_heading = MASTERS)]
    pub(super) inline_budget: Option<u64>,
    /// Memory for caching the masters' state and the indexes of disks: bytes, or a size such as 4G. A master takes at
    /// least 24M, a chunkserver 16M [default: a sixteenth of the memory of the machine or container]
    #[arg(long, env = "CAIRN_CACHE_SIZE", value_name = "BYTES", value_parser = parse_size)]
    pub(super) cache_size: Option<u64>,
    /// Memory for the contents of files that were downloaded lately: bytes, or a size such as 4G; 0 for none
    /// [default: a sixteenth of the memory of the machine or container beyond its first GiB]
    #[arg(long, env = "CAIRN_READ_CACHE_SIZE", value_name = "BYTES", value_parser = parse_read_cache_size)]
    #[arg(help_heading = GATEWAYS)]
    pub(super) read_cache_size: Option<u64>,
    /// Trust this machine's clock although it is months ahead of the last log entry. For a single master that was off
    /// that long
    #[arg(long, env = "CAIRN_BELIEVE_CLOCK", num_args = 0..=1, default_missing_value = "true")]
    #[arg(help_heading = MASTERS)]
    pub(super) believe_clock: Option<bool>,
    /// File of named keys for encrypting objects (SSE-KMS), one per line: NAME:KEY, 32 bytes in base64 or wrapped by
    /// Vault. Every gateway needs the same keys
    #[arg(long, env = "CAIRN_KMS_KEYS", value_name = "FILE")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) kms_keys: Option<PathBuf>,
    /// Vault or OpenBao that unwraps the wrapped keys of --kms-keys: https, or a loopback address
    #[arg(long, env = "CAIRN_VAULT_ADDRESS", value_name = "URL")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) vault_address: Option<String>,
    /// File with the token for Vault. It is read for each call, so it can be replaced at any time
    #[arg(long, env = "CAIRN_VAULT_TOKEN_FILE", value_name = "FILE")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) vault_token_file: Option<PathBuf>,
    /// Where Vault's transit engine is mounted [default: transit]
    #[arg(long, env = "CAIRN_VAULT_MOUNT", value_name = "PATH")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) vault_mount: Option<String>,
    /// The transit key that has wrapped the named keys [default: cairn]
    #[arg(long, env = "CAIRN_VAULT_KEY", value_name = "NAME")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) vault_key: Option<String>,
    /// Vault's namespace of that mount [default: the root]
    #[arg(long, env = "CAIRN_VAULT_NAMESPACE", value_name = "NAME")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) vault_namespace: Option<String>,
    /// CA certificates (PEM) to verify Vault's certificate [default: those of the system]
    #[arg(long, env = "CAIRN_VAULT_CA_FILE", value_name = "FILE")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) vault_ca_file: Option<PathBuf>,
    /// Pause before keys are unwrapped again; a key that Vault then refuses is dropped [default: 300]
    #[arg(long, env = "CAIRN_VAULT_REFRESH", value_name = "SECONDS", value_parser = value_parser!(u64).range(1..PAUSE_MAX))]
    #[arg(help_heading = GATEWAYS)]
    pub(super) vault_refresh: Option<u64>,
    /// FOR TESTS ONLY: lifecycle rules count this many seconds as a day, and so remove what they should keep
    #[arg(long, env = "CAIRN_TEST_LIFECYCLE_DAY", value_name = "SECONDS")]
    #[arg(help_heading = MASTERS)]
    pub(super) test_lifecycle_day: Option<NonZeroU32>,
    /// After SIGTERM, keep serving for this long while `/readyz` reports that this node is stopping, so that load
    /// balancers send requests elsewhere. If nothing polls it, there is no delay [default: 10]
    #[arg(long, env = "CAIRN_SHUTDOWN_DELAY", value_name = "SECONDS", value_parser = value_parser!(u64).range(0..=3600))]
    pub(super) shutdown_delay: Option<u64>,
    /// Write a line for each gateway request to standard output. Requests that fail with a server error are logged in
    /// any case
    #[arg(long, env = "CAIRN_ACCESS_LOG", num_args = 0..=1, default_missing_value = "true")]
    #[arg(help_heading = GATEWAYS)]
    pub(super) access_log: Option<bool>,
    /// Where to write the audit log, as JSON lines: `file:PATH` (relative to --data), `journald`, `journald:SOCKET`,
    /// `bucket:NAME` or `bucket:NAME/PREFIX` [default: nowhere]
    #[arg(long, env = "CAIRN_AUDIT_LOG", value_name = "SINK")]
    #[arg(help_heading = MASTERS)]
    pub(super) audit_log: Option<Destination>,
    /// Write only administrative changes to the audit log, and no requests for files
    #[arg(long, env = "CAIRN_AUDIT_LOG_CHANGES_ONLY", num_args = 0..=1, default_missing_value = "true")]
    #[arg(help_heading = MASTERS)]
    pub(super) audit_log_changes_only: Option<bool>,
    /// Size at which the file of the audit log is rotated: bytes, or a size such as 1G [default: 100M]
    #[arg(long, env = "CAIRN_AUDIT_LOG_FILE_SIZE", value_name = "BYTES", value_parser = parse_size)]
    #[arg(help_heading = MASTERS)]
    pub(super) audit_log_file_size: Option<u64>,
    /// Files of the audit log that are kept, with the current one [default: 10]
    #[arg(long, env = "CAIRN_AUDIT_LOG_FILES", value_name = "N", value_parser = value_parser!(u16).range(2..=1000))]
    #[arg(help_heading = MASTERS)]
    pub(super) audit_log_files: Option<u16>,
    /// Account that the bucket of the audit log must belong to [default: 1]
    #[arg(long, env = "CAIRN_AUDIT_LOG_ACCOUNT", value_name = "NUMBER", value_parser = value_parser!(u32).range(1..))]
    #[arg(help_heading = MASTERS)]
    pub(super) audit_log_account: Option<u32>,
    /// Format of the log, which is written to standard error; RUST_LOG selects what is logged [default: text]
    #[arg(long, env = "CAIRN_LOG_FORMAT")]
    pub(super) log_format: Option<LogFormat>,
}

/// Arguments that set the same thing in two ways: giving one counts for both.
const SAME: [&str; 2] = ["disk", "disks"];
/// Arguments that no file can set.
pub(super) const NOT_IN_FILES: [&str; 3] = ["config", "help", "version"];

/// Reads flags, then variables, then the file that they name. What the file says is read as if it were flags, so that one check is that of
/// all three. The outer error is of the flags, the inner one of the file.
pub(super) fn parse(arguments: Vec<OsString>) -> Result<anyhow::Result<RoleCommand>, clap::Error> {
    let command = without_empty_variables(RoleCommand::command());
    // The file may have the other half of a pair.
    let unpaired = |role: clap::Command| role.mut_args(|argument| argument.requires(Resettable::<clap::Id>::Reset));
    let matches = command.clone().mut_subcommands(unpaired).try_get_matches_from(&arguments)?;
    let config =
        matches.subcommand().and_then(|(role, given)| Some((role, given, given.get_one::<PathBuf>("config")?)));
    let Some((role, given_to_role, file)) = config else {
        return RoleCommand::from_arg_matches(&command.try_get_matches_from(&arguments)?).map(Ok);
    };
    let with_file = || {
        let of_role = command.find_subcommand(role).context("every role has arguments")?;
        let added = flags_of_file(file, of_role, given_to_role)?;
        let all = command.clone().try_get_matches_from(arguments.iter().cloned().chain(added));
        let all = all.and_then(|all| RoleCommand::from_arg_matches(&all));
        all.map_err(|error| anyhow!("{}", in_one_line(&error)))
    };
    Ok(with_file().with_context(|| format!("in {}", file.display())))
}

/// A variable that is set and empty counts as none: that is how files of services and containers leave one out.
pub(super) fn without_empty_variables(command: clap::Command) -> clap::Command {
    let unset = |argument: clap::Arg| {
        let is_empty = argument.get_env().and_then(std::env::var_os).is_some_and(|value| value.is_empty());
        if is_empty { argument.env(None::<&str>) } else { argument }
    };
    command.mut_args(unset).mut_subcommands(move |role| role.mut_args(unset))
}

/// The settings of a file as flags, but for those that were given otherwise.
pub(super) fn flags_of_file(file: &Path, role: &clap::Command, given: &ArgMatches) -> anyhow::Result<Vec<OsString>> {
    let text = read_text(file)?;
    // The library's own text quotes the line, which may hold a secret.
    let table: toml::Table = toml::from_str(&text).map_err(|error: toml::de::Error| {
        let line = error.span().map_or(1, |span| text[..span.start].matches('\n').count() + 1);
        let error = anyhow::anyhow!("line {line}: {}", error.message());
        match curly_quotes(&text) {
            Some(cause) => error.context(cause),
            None => error,
        }
    })?;
    // None has a value of its own accord.
    let has_value = |name: &str| given.value_source(&name.replace('-', "_")).is_some();
    let is_given = |name: &str| has_value(name) || (SAME.contains(&name) && SAME.into_iter().any(has_value));
    let mut names: Vec<&str> = role.get_arguments().filter_map(clap::Arg::get_long).collect();
    names.retain(|name| !NOT_IN_FILES.contains(name));
    let mut flags = Vec::new();
    for (key, value) in table {
        let name = key.replace('_', "-");
        if !names.contains(&name.as_str()) {
            let names: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
            bail!("there is no setting {key}, expected one of {}", names.join(", "));
        }
        if is_given(&name) {
            continue;
        }
        let values = if let toml::Value::Array(values) = value { values } else { vec![value] };
        for value in values {
            let text = match value {
                toml::Value::String(text) if text.is_empty() => continue,
                toml::Value::String(text) => text,
                toml::Value::Array(_) | toml::Value::Table(_) => {
                    bail!("{key}: a text, a number, or a list of them is expected")
                }
                simple => simple.to_string(),
            };
            flags.push(format!("--{name}={text}").into());
        }
    }
    Ok(flags)
}

/// The error from clap without the usage, which does not apply here.
pub(super) fn in_one_line(error: &clap::Error) -> String {
    let told = error.to_string();
    let first = told.split("\n\n").next().unwrap_or_default();
    first.trim_start_matches("error: ").split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A region as signatures can name it.
fn parse_region(text: &str) -> Result<String, String> {
    let is_of_name = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let is_region = !text.is_empty() && text.bytes().all(is_of_name);
    if is_region { Ok(text.to_owned()) } else { Err("a region has small letters, digits and hyphens".to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_file(text: &str, flags: &[&str]) -> anyhow::Result<RoleArgs> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        let config = ["cairn", "server", "--config", file.path().to_str().unwrap()];
        let arguments = config.iter().chain(flags).map(OsString::from).collect();
        parse(arguments).unwrap().map(|command| command.role.split().1)
    }

    #[test]
    fn flags_win_over_the_file_and_unknown_names_are_refused() {
        let both = with_file("zone = \"z1\"\ns3-listen = \"1.2.3.4:5\"\ndisks = 3\n", &["--zone", "z2"]).unwrap();
        assert_eq!(
            (both.zone.as_deref(), both.s3_listen.as_deref(), both.disks),
            (Some("z2"), Some("1.2.3.4:5"), Some(3))
        );
        assert!(with_file("disks = 3", &["--disk", "/a"]).unwrap().disks.is_none());
        for unknown in ["zones = \"z1\"", "config = \"other\"", "help = true"] {
            let told = format!("{:#}", with_file(unknown, &[]).unwrap_err());
            assert!(told.contains("there is no setting"), "{told}");
        }
    }

    #[test]
    fn a_certificate_may_be_a_flag_and_its_key_in_the_file() {
        let args = with_file("tls-key = \"k\"", &["--tls-cert", "c"]).unwrap();
        assert_eq!((args.tls_cert, args.tls_key), (Some("c".into()), Some("k".into())));
        assert!(with_file("", &["--tls-cert", "c"]).is_err());
        assert!(parse(["cairn", "server", "--tls-cert", "c"].map(OsString::from).into()).is_err());
    }

    #[test]
    fn a_file_is_checked_as_flags_are() {
        for (text, told) in [
            ("tls-cert = \"c\"", "--tls-key"),
            ("tls_key = \"k\"", "--tls-cert"),
            ("dead-after = 0", "0 is not in 1.."),
            ("scrub-rate = 99999999", "is not in 1.."),
            ("shutdown-delay = 3601", "3601 is not in 0..=3600"),
            ("replicas = 0", "0 is not in 1.."),
            ("disks = 2\ndisk = [\"/a\"]", "cannot be used with"),
            ("zone = \u{201c}z\u{201d}", "line 1 has the quotation mark"),
            ("zone = { a = 1 }", "zone: a text, a number"),
            ("zone = \"z\"\njoin-token = hush", "line 2: "),
        ] {
            let error = format!("{:#}", with_file(text, &[]).unwrap_err());
            assert!(error.contains(told) && !error.contains("Usage") && !error.contains("hush"), "{text}: {error}");
        }
    }

    #[test]
    fn a_file_may_say_things_as_people_write_them() {
        let text = "\u{feff}join = \"http://a:1\"\r\ndisk_capacity = \"50G\"\r\nca_file = \"/ca\"\r\ntls-self-signed = true\r\n";
        let args = with_file(text, &[]).unwrap();
        assert_eq!(args.join, Some(vec!["http://a:1".to_owned()]));
        assert_eq!((args.disk_capacity, args.tls_self_signed), (Some(50 << 30), Some(true)));
        assert_eq!(args.ca_file, Some("/ca".into()));
        let args = with_file("join = [\"http://a:1\", \"http://b:1\"]\ndisk-capacity = 100663296", &[]).unwrap();
        assert_eq!((args.join.unwrap().len(), args.disk_capacity), (2, Some(100_663_296)));
    }

    #[test]
    fn under_every_heading_of_the_help_an_option_has_a_line_to_itself() {
        for role in RoleCommand::command().get_subcommands() {
            let help = role.clone().term_width(100).render_help().to_string();
            let options: Vec<&str> = help.lines().filter(|line| line.starts_with("      --")).collect();
            assert!(!options.is_empty() && options.iter().all(|line| !line.trim().contains("  ")), "{help}");
        }
    }

    #[test]
    fn every_role_parses() {
        for role in ["server", "master", "chunkserver", "gateway"] {
            let command =
                RoleCommand::try_parse_from(["cairn", role, "--data", "/d", "--disk", "/a", "--disk", "/b"]).unwrap();
            let (_, args) = command.role.split();
            assert_eq!(args.disk, Some(vec!["/a".into(), "/b".into()]));
        }
        assert!(RoleCommand::try_parse_from(["cairn", "server", "--disks", "2", "--disk", "/a"]).is_err());
        assert!(RoleCommand::try_parse_from(["cairn", "server", "--tls-cert", "x"]).is_err());
    }
}
