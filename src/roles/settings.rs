//! Settings, checked once and turned into what the roles need.

use super::added_disks::is_same_folder;
use super::args::{LogFormat, RoleArgs};
use super::audit_log::AuditLogSettings;
use super::caches::CacheSizes;
use super::vault::VaultSettings;
use anyhow::{Context as _, anyhow, bail};
use cairn_chunkserver::UpkeepSettings;
use cairn_client::settings::{is_exposed, variable};
use cairn_common::coding::CodeSetting;
use cairn_common::lifecycle::DayLength;
use cairn_common::limits::{DEAD_AFTER_MS, REPLICAS_MAX};
use cairn_common::listen::{TlsFiles, TrustedProxy};
use cairn_common::membership::{Roles, check_name};
use cairn_common::policy::ObjectOwnership;
use cairn_common::seam::{Disk as _, RealDisk};
use cairn_common::text::expand_home;
use cairn_common::text::{read_text, shell_path};
use cairn_gateway::{NamedKeys, SignatureVersion2};
use cairn_master::RoomPolicy;
use std::net::ToSocketAddrs as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const GIB: u64 = 1 << 30;
/// Seconds between two backups of the masters' state, unless another number is set.
const BACKUP_PAUSE_S: u64 = 6 * 3600;
/// Seconds in which load balancers see that a node is stopping, unless another number is set: most ask every five.
const SHUTDOWN_DELAY_S: u64 = 10;

/// The configuration of a process.
#[derive(Clone, Debug)]
pub(super) struct RoleSettings {
    pub(super) roles: Roles,
    pub(super) data: PathBuf,
    /// The data directory must have an identity.
    pub(super) require_data: bool,
    pub(super) disks: Vec<PathBuf>,
    /// Those among them that no setting names: see [`super::added_disks`].
    pub(super) added_disks: Vec<PathBuf>,
    pub(super) disk_capacity: Option<u64>,
    pub(super) name: String,
    pub(super) zone: String,
    /// `None`: as large as its disks, once they exist.
    pub(super) weight: Option<u32>,
    pub(super) replicas: Option<u8>,
    pub(super) code: Option<CodeSetting>,
    pub(super) listen: String,
    pub(super) s3_listen: String,
    pub(super) api_listen: String,
    /// `None`: no websites are shown.
    pub(super) website_listen: Option<String>,
    pub(super) website_domain: Option<String>,
    pub(super) advertise: Option<String>,
    pub(super) s3_domain: Option<String>,
    pub(super) s3_url: Option<String>,
    pub(super) s3_region: Option<String>,
    pub(super) signature_version_2: SignatureVersion2,
    pub(super) new_bucket_ownership: ObjectOwnership,
    /// Proxies trusted to name the client of a request.
    pub(super) trusted_proxies: Arc<[TrustedProxy]>,
    /// Masters of the cluster to join.
    pub(super) join: Option<Vec<String>>,
    /// File with the token for that.
    pub(super) join_token: Option<PathBuf>,
    pub(super) tls: Option<TlsFiles>,
    pub(super) tls_self_signed: bool,
    pub(super) tls_names: Vec<String>,
    pub(super) ca_file: Option<PathBuf>,
    pub(super) log_format: LogFormat,
    /// Whether each request has a line.
    pub(super) access_log: bool,
    /// `None`: no audit log is written.
    pub(super) audit_log: Option<AuditLogSettings>,
    /// Time from reporting not ready to stopping, if readiness is polled.
    pub(super) shutdown_delay: Duration,
    /// A chunkserver that is unresponsive this long leaves the ring.
    pub(super) dead_after: Duration,
    /// A lone master trusts this machine's clock, whatever it says.
    pub(super) believe_clock: bool,
    /// What objects can be encrypted under by name.
    pub(super) named_keys: NamedKeys,
    /// What unwraps those of them that are wrapped.
    pub(super) vault: Option<VaultSettings>,
    /// How long a day is to lifecycles.
    pub(super) lifecycle_day: DayLength,
    pub(super) upkeep: UpkeepSettings,
    /// Between two backups of the masters' state that chunkservers keep; `None`: none are made.
    pub(super) backup_pause: Option<Duration>,
    /// When history gives way to new files.
    pub(super) room: RoomPolicy,
    /// Bytes of inline bodies; `None`: by the masters' disks.
    pub(super) inline_budget: Option<u64>,
    pub(super) caches: CacheSizes,
}

impl RoleSettings {
    /// Checks what was given, and puts in what was not.
    pub(super) fn new(roles: Roles, args: RoleArgs) -> anyhow::Result<RoleSettings> {
        let audit_log = AuditLogSettings::new(roles, &args)?;
        let vault = VaultSettings::new(&args)?;
        // systemd names the directory that it keeps for a service (`StateDirectory=`).
        let data = args.data.map(expand_home).or_else(|| variable("STATE_DIRECTORY").map(PathBuf::from));
        let data = data.context("--data DIR is needed: the directory that keeps this node's identity and data")?;
        let name = args.name.unwrap_or_else(|| rustix::system::uname().nodename().to_string_lossy().into_owned());
        let disks = match args.disk {
            Some(disks) => disks.into_iter().map(expand_home).collect(),
            None => (1..=args.disks.unwrap_or(1)).map(|k| data.join(format!("disk-{k}"))).collect(),
        };
        let (upkeep, room) = (UpkeepSettings::default(), RoomPolicy::default());
        if let Some(url) = &args.s3_url {
            cairn_import::s3_client::Endpoint::parse(url).context("--s3-url")?;
        }
        let tls = args.tls_cert.map(expand_home).zip(args.tls_key.map(expand_home));
        let settings = RoleSettings {
            roles,
            disks: if roles.chunkserver { disks } else { Vec::new() },
            added_disks: Vec::new(),
            require_data: args.require_data.unwrap_or(false),
            disk_capacity: args.disk_capacity,
            zone: args.zone.unwrap_or_else(|| name.clone()),
            weight: args.weight,
            replicas: args.replicas,
            code: args.code,
            listen: args.listen.unwrap_or_else(|| "127.0.0.1:7070".to_owned()),
            s3_listen: args.s3_listen.unwrap_or_else(|| "127.0.0.1:9000".to_owned()),
            api_listen: args.api_listen.unwrap_or_else(|| "127.0.0.1:7080".to_owned()),
            website_listen: args.website_listen,
            website_domain: args.website_domain.map(|domain| domain.trim_matches('.').to_ascii_lowercase()),
            advertise: args.advertise,
            s3_domain: args.s3_domain,
            s3_url: args.s3_url,
            s3_region: args.s3_region,
            signature_version_2: args.signature_version_2.map(Into::into).unwrap_or_default(),
            new_bucket_ownership: args.new_bucket_ownership.map(Into::into).unwrap_or_default(),
            trusted_proxies: args.trusted_proxy.unwrap_or_default().into(),
            join: args.join.filter(|masters| !masters.is_empty()),
            join_token: args.join_token.map(expand_home),
            tls: tls.map(|(certificate, key)| TlsFiles { certificate, key }),
            tls_self_signed: args.tls_self_signed.unwrap_or(false),
            tls_names: args.tls_name.unwrap_or_default(),
            ca_file: args.ca_file.map(expand_home),
            log_format: args.log_format.unwrap_or(LogFormat::Text),
            access_log: args.access_log.unwrap_or(false),
            audit_log,
            shutdown_delay: Duration::from_secs(args.shutdown_delay.unwrap_or(SHUTDOWN_DELAY_S)),
            dead_after: args.dead_after.map_or(Duration::from_millis(DEAD_AFTER_MS), Duration::from_secs),
            believe_clock: args.believe_clock.unwrap_or(false),
            named_keys: args.kms_keys.map(expand_home).as_deref().map(read_named_keys).transpose()?.unwrap_or_default(),
            vault,
            lifecycle_day: args.test_lifecycle_day.map_or_else(DayLength::default, DayLength::of_seconds),
            upkeep: UpkeepSettings {
                pause: args.repair_pause.map_or(upkeep.pause, Duration::from_secs),
                fetch_bytes_per_second: args.repair_rate.map(|mib| mib << 20),
                scrub_pause: args.scrub_pause.map_or(upkeep.scrub_pause, Duration::from_secs),
                scrub_bytes_per_second: args.scrub_rate.map(|mib| mib << 20),
            },
            backup_pause: Some(args.backup_pause.unwrap_or(BACKUP_PAUSE_S)).filter(|s| *s > 0).map(Duration::from_secs),
            inline_budget: args.inline_budget,
            caches: CacheSizes::new(roles, args.cache_size, args.read_cache_size)?,
            room: RoomPolicy {
                free_percent: args.free_space.unwrap_or(room.free_percent),
                history_floor: args.history_floor.unwrap_or(room.history_floor),
            },
            data,
            name,
        };
        settings.check(args.insecure_plain_http.unwrap_or(false))?;
        Ok(settings)
    }

    fn check(&self, plain_allowed: bool) -> anyhow::Result<()> {
        for (what, text) in [("--name", &self.name), ("--zone", &self.zone)] {
            check_name(text).map_err(|reason| anyhow!("{what} {reason}"))?;
        }
        if let Some(replicas) = self.replicas
            && !(1..=REPLICAS_MAX).contains(&replicas)
        {
            bail!("--replicas {replicas}: 1 to {REPLICAS_MAX} are allowed");
        }
        if self.weight == Some(0) {
            bail!("--weight 0: a node that should hold nothing needs no disks");
        }
        if self.roles.chunkserver && self.disks.is_empty() {
            bail!("--disks 0: a chunkserver needs a disk");
        }
        let is_repeated =
            |(at, disk): &(usize, &PathBuf)| self.disks[..*at].iter().any(|other| is_same_folder(other, disk));
        if let Some((_, disk)) = self.disks.iter().enumerate().find(is_repeated) {
            bail!("--disk {} names a directory that is named already: give each disk once", disk.display());
        }
        if let Some((name, _)) = self.named_keys.wrapped().next()
            && self.roles.gateway
            && self.vault.is_none()
        {
            bail!("--kms-keys: the key {name} is wrapped by Vault; set --vault-address and --vault-token-file");
        }
        if let Some(file) = &self.ca_file {
            super::tls::check_file(file)?;
        }
        if self.tls.is_none() && !self.tls_self_signed && !plain_allowed {
            self.check_loopback()?;
        }
        Ok(())
    }

    fn check_loopback(&self) -> anyhow::Result<()> {
        let mut ports = vec![("--listen", &self.listen)];
        if self.roles.gateway {
            ports.extend([("--s3-listen", &self.s3_listen), ("--api-listen", &self.api_listen)]);
            ports.extend(self.website_listen.iter().map(|address| ("--website-listen", address)));
        }
        for (flag, address) in ports {
            let mut resolved = address.to_socket_addrs().with_context(|| format!("{flag} {address}"))?;
            if !resolved.all(|address| address.ip().is_loopback()) {
                bail!(
                    "{flag} {address} is not a loopback address, and no certificate is given. Give --tls-self-signed, or --tls-cert \
                     and --tls-key, or allow plain HTTP with --insecure-plain-http if everyone on that network may read and alter the data"
                );
            }
        }
        Ok(())
    }

    /// The code with which this node makes a cluster. Replicas lie on distinct nodes, so several disks in one are of use only with a code.
    pub(super) fn code_of_new_cluster(&self) -> CodeSetting {
        let is_auto = self.disks.len() > 1 && self.replicas.is_none();
        self.code.unwrap_or(if is_auto { CodeSetting::Auto } else { CodeSetting::Replicas })
    }

    /// The node's weight: as set, or the size of its disks in GiB. The disks must be there.
    pub(super) fn weight(&self) -> anyhow::Result<u32> {
        if let Some(weight) = self.weight {
            return Ok(weight);
        }
        let mut bytes = 0u64;
        for disk in &self.disks {
            let space = RealDisk.space(disk).with_context(|| format!("{}", disk.display()))?;
            bytes = bytes.saturating_add(self.disk_capacity.unwrap_or(u64::MAX).min(space.total_bytes));
        }
        Ok(u32::try_from(bytes.div_ceil(GIB)).unwrap_or(u32::MAX).max(1))
    }
}

/// Fails without showing `file` if that may be the secret itself, given in place of a path.
pub(super) fn check_secret_path(flag: &str, file: &Path) -> anyhow::Result<()> {
    if file.is_relative() && file.metadata().is_err_and(|error| error.kind() != std::io::ErrorKind::PermissionDenied) {
        bail!("{flag}: the working directory has no such file. Give the path of a file, not the secret that is in it");
    }
    Ok(())
}

/// A file of secrets that others can read is not taken.
fn read_named_keys(file: &Path) -> anyhow::Result<NamedKeys> {
    check_secret_path("--kms-keys", file)?;
    let context = || format!("--kms-keys {}", file.display());
    if is_exposed(file).with_context(context)? {
        bail!(
            "--kms-keys {}: it holds secrets, and others may read it; type: chmod 600 {}",
            file.display(),
            shell_path(file)
        );
    }
    let text = read_text(file).with_context(context)?;
    NamedKeys::parse(&text).with_context(context)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt as _;

    const ALL: Roles = Roles { master: true, chunkserver: true, gateway: true };

    fn settings(change: impl FnOnce(&mut RoleArgs)) -> anyhow::Result<RoleSettings> {
        let mut args = RoleArgs { data: Some("/data".into()), name: Some("n".to_owned()), ..RoleArgs::default() };
        change(&mut args);
        RoleSettings::new(ALL, args)
    }

    #[test]
    fn one_folder_is_enough() {
        let settings = settings(|_| ()).unwrap();
        assert_eq!(settings.disks, [PathBuf::from("/data/disk-1")]);
        assert_eq!(settings.zone, "n");
    }

    #[test]
    fn plain_http_stays_on_the_machine_unless_it_is_asked_for() {
        let error = settings(|args| args.s3_listen = Some("0.0.0.0:9000".to_owned())).unwrap_err();
        assert!(error.to_string().contains("--s3-listen 0.0.0.0:9000"), "{error}");
        let open = |args: &mut RoleArgs| {
            args.s3_listen = Some("0.0.0.0:9000".to_owned());
            args.insecure_plain_http = Some(true);
        };
        assert!(settings(open).is_ok());
    }

    #[test]
    fn a_file_of_keys_is_its_owners_alone() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("keys");
        std::fs::write(&file, "k:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=").unwrap();
        let outcome = |mode| {
            std::fs::set_permissions(&file, Permissions::from_mode(mode)).unwrap();
            settings(|args| args.kms_keys = Some(file.clone())).map(|settings| format!("{:?}", settings.named_keys))
        };
        assert!(outcome(0o644).unwrap_err().to_string().contains("chmod 600"));
        assert_eq!(outcome(0o600).unwrap(), "{KeyName(\"k\")}");
    }

    #[test]
    fn nonsense_is_named() {
        assert!(settings(|args| args.data = None).unwrap_err().to_string().contains("--data"));
        assert!(settings(|args| args.replicas = Some(0)).unwrap_err().to_string().contains("--replicas"));
        assert!(settings(|args| args.zone = Some("a b".to_owned())).unwrap_err().to_string().contains("--zone"));
        assert!(settings(|args| args.weight = Some(0)).unwrap_err().to_string().contains("--weight"));
    }
}
