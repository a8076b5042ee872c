//! The certificates of a process: those it was given, or those of the cluster's own authority.
//!
//! With `--tls-self-signed` every node gets a certificate by the authority that all masters derive from the cluster's key: a
//! master makes its own, any other node asks the masters once it has an identity. A join token carries the authority's
//! certificate, so a new node knows whom it talks to before it sends anything. A node keeps them in its data directory:
//! `tls/ca.pem`, whom it trusts and clients should; `tls/node.json`, its certificate and key in one file, so that a crash never
//! leaves one without the other.
//!
//! Certificates are replaced while the process serves: its own when a third of their life is left, given and trusted ones when their files
//! change (checked every minute, and immediately on SIGHUP). Open connections stay.

use super::cluster;
use super::identity::{DataFolder, Identity};
use super::server::Shared;
use super::settings::RoleSettings;
use anyhow::{Context as _, bail};
use async_trait::async_trait;
use axum::http::{Request, Response};
use bytes::Bytes;
use cairn_common::limits::CERTIFICATE_TTL_MS;
use cairn_common::listen::{Certificate, CertificateAuthority, CertificateSlot, LeafKey, Shutdown, TlsFiles};
use cairn_common::seam::{
    BodyStream, BoxedIo, CallError, Clock, Disk as _, HttpTransport, Random, RealDisk, TlsTrust, Transport,
    check_system_certificates,
};
use cairn_common::text::{read_text, shell_word};
use cairn_common::wire::master::{Call as _, Caller, Master, call};
use serde::{Deserialize, Serialize};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// The certificate of an authority whose key this node still has, and the cluster no longer.
const RETIRED: &str = "tls/retired.pem";
/// How often certificates are looked at.
const LOOK: Duration = Duration::from_secs(60);
/// Pause between tries to get a certificate that the process cannot start without.
const RETRY: Duration = Duration::from_secs(1);
const FORMAT: u8 = 1;

/// The certificates that the ports of a process show; `None`: plain HTTP.
#[derive(Clone, Default)]
pub(super) struct Slots {
    /// For nodes and clients.
    pub(super) node: Option<CertificateSlot>,
    /// For S3 and the HTTP API: given files come before the cluster's own.
    pub(super) public: Option<CertificateSlot>,
}

impl Slots {
    /// The slots that the settings ask for; given files are read immediately.
    pub(super) fn new(settings: &RoleSettings, now_ms: u64) -> anyhow::Result<Slots> {
        let own = settings.tls_self_signed.then(CertificateSlot::new);
        let given = match &settings.tls {
            Some(files) => {
                let slot = CertificateSlot::new();
                super::settings::check_secret_path("--tls-key", &files.key)?;
                let certificate = files.load().context("--tls-cert, --tls-key")?;
                if certificate.is_authority(now_ms) {
                    tracing::warn!(
                        file = %files.certificate.display(),
                        "this certificate is that of an authority (CA:TRUE), and many clients refuse such a one from a server. Make one with \
                         `openssl req -x509 -addext basicConstraints=critical,CA:FALSE …`, or use --tls-self-signed"
                    );
                }
                if std::env::var_os("CREDENTIALS_DIRECTORY").is_some_and(|copies| files.certificate.starts_with(copies))
                {
                    tracing::warn!(
                        file = %files.certificate.display(),
                        "systemd copies this certificate only at a start: a renewal needs a restart. For a reload, name the file itself"
                    );
                }
                slot.set(&certificate);
                Some(slot)
            }
            None => None,
        };
        Ok(Slots { node: own.clone().or_else(|| given.clone()), public: given.or(own) })
    }
}

/// The network, by whom this process trusts now: that changes while it serves.
pub(super) struct TrustingTransport(RwLock<(Vec<u8>, Arc<HttpTransport>)>);

impl TrustingTransport {
    pub(super) fn new(settings: &RoleSettings, data: &DataFolder) -> anyhow::Result<TrustingTransport> {
        let trusted = all_trusted(settings, data)?;
        let transport = transport(&trusted)?;
        Ok(TrustingTransport(RwLock::new((trusted, transport))))
    }

    /// Trusts from here on what the files say now. Connections that are open stay.
    pub(super) fn renew(&self, settings: &RoleSettings, data: &DataFolder) -> anyhow::Result<()> {
        let trusted = all_trusted(settings, data)?;
        if trusted != self.0.read().unwrap_or_else(PoisonError::into_inner).0 {
            let transport = transport(&trusted)?;
            *self.0.write().unwrap_or_else(PoisonError::into_inner) = (trusted, transport);
        }
        Ok(())
    }

    fn current(&self) -> Arc<HttpTransport> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner).1)
    }
}

#[async_trait]
impl Transport for TrustingTransport {
    async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
        self.current().connect(address).await
    }

    async fn http(&self, address: &str, request: Request<Bytes>) -> Result<Response<BodyStream>, CallError> {
        self.current().http(address, request).await
    }
}

/// What `tls/ca.pem` and `--ca-file` hold now.
fn all_trusted(settings: &RoleSettings, data: &DataFolder) -> anyhow::Result<Vec<u8>> {
    let mut trusted = Vec::new();
    let own = data.file("tls/ca.pem");
    if RealDisk.exists(&own)? {
        trusted = RealDisk.read(&own).with_context(|| format!("cannot read {}", own.display()))?;
    }
    if let Some(file) = &settings.ca_file {
        let given = read_text(file).with_context(|| format!("--ca-file {}", file.display()))?;
        trusted.push(b'\n');
        trusted.extend(given.as_bytes());
    }
    Ok(trusted)
}

/// The network by these certificates, or by those of the system if there are none.
fn transport(trusted: &[u8]) -> anyhow::Result<Arc<HttpTransport>> {
    let trust = if trusted.is_empty() { TlsTrust::System } else { TlsTrust::Pem(trusted.to_vec()) };
    HttpTransport::new(&trust).map(Arc::new).map_err(anyhow::Error::msg).context("trusted certificates")
}

/// The network outside of the cluster, where webhooks are: it trusts whom the system trusts. Where there are no certificates of a system, whom the
/// cluster trusts must do.
pub(super) fn outside(cluster: &Arc<dyn Transport>) -> Arc<dyn Transport> {
    match check_system_certificates().and_then(|()| HttpTransport::new(&TlsTrust::System)) {
        Ok(transport) => Arc::new(transport),
        Err(problem) => {
            tracing::warn!(problem, "webhooks are trusted as the cluster's nodes are: the system has no certificates");
            Arc::clone(cluster)
        }
    }
}

/// The certificates that this node trusts, in PEM.
fn trusted(data: &DataFolder) -> anyhow::Result<Vec<u8>> {
    let path = data.file("tls/ca.pem");
    RealDisk.read(&path).with_context(|| format!("cannot read {}", path.display()))
}

/// The first of several certificates in PEM: that of the authority which makes certificates now.
fn first_of(pem: &[u8]) -> &[u8] {
    let end = b"-----END CERTIFICATE-----";
    let at = pem.windows(end.len()).position(|window| window == end);
    at.map_or(pem, |at| &pem[..at + end.len()])
}

/// Makes sure that these certificates are trusted. Where they are, there may be others for a while, as the cluster's key is replaced.
fn trust_as_well(data: &DataFolder, pem: &str) -> anyhow::Result<()> {
    let is_trusted = trusted(data).is_ok_and(|trusted| String::from_utf8_lossy(&trusted).contains(pem));
    if is_trusted { Ok(()) } else { store_authority(data, pem) }
}

/// Keeps the certificates to trust. Everyone may read them.
pub(super) fn store_authority(data: &DataFolder, pem: &str) -> anyhow::Result<()> {
    let path = data.file("tls/ca.pem");
    if RealDisk.exists(&path)? && RealDisk.read(&path)? == pem.as_bytes() {
        return Ok(());
    }
    RealDisk.create_dir_all(&data.file("tls")).context("cannot create the directory `tls`")?;
    RealDisk.replace(&path, pem.as_bytes()).context("cannot write tls/ca.pem")?;
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).context("cannot share tls/ca.pem")
}

/// Notes, durably, if the key in this data directory is of none of the cluster's `authorities`. Returns whether that is news.
pub(super) fn note_retired_key(data: &DataFolder, authorities: &str) -> anyhow::Result<bool> {
    let own = CertificateAuthority::of(&cluster::read_key(data)?).certificate_pem()?;
    let path = data.file(RETIRED);
    if authorities.contains(&own) || RealDisk.read(&path).is_ok_and(|noted| noted == own.as_bytes()) {
        return Ok(false);
    }
    RealDisk.replace(&path, own.as_bytes()).with_context(|| format!("cannot write {RETIRED}"))?;
    Ok(true)
}

/// Certificates by the cluster's own authority, for this node.
pub(super) struct OwnCertificates {
    /// It issues them itself, unless it was taken out of the group and the cluster's key was replaced since.
    is_master: bool,
    /// Whom it asks otherwise.
    masters: Arc<dyn Master>,
    caller: Caller,
    /// The node's display name.
    node_name: String,
    names: Vec<String>,
    /// Names that it has no certificate for, as the log has it.
    told: Mutex<Vec<String>>,
    slot: CertificateSlot,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
}

/// A certificate with its key, as they are kept.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct CertificateFile {
    format: u8,
    names: Vec<String>,
    expires_ms: u64,
    certificate: String,
    key: String,
}

impl CertificateFile {
    fn read(data: &DataFolder) -> anyhow::Result<Option<CertificateFile>> {
        let path = data.file("tls/node.json");
        if !RealDisk.exists(&path)? {
            return Ok(None);
        }
        // One that cannot be read is made anew: nothing else depends on it.
        let stored = serde_json::from_slice(&RealDisk.read(&path)?).ok();
        Ok(stored.filter(|stored: &CertificateFile| stored.format == FORMAT))
    }

    fn open(&self) -> Result<Certificate, String> {
        let key = hex::decode(&self.key).map_err(|error| error.to_string())?;
        Certificate::from_pkcs8(self.certificate.as_bytes(), key)
    }
}

impl OwnCertificates {
    /// For a process with `--tls-self-signed`. `masters`: whom to ask, if it is none itself.
    pub(super) fn new(
        (settings, node_url): (&RoleSettings, Option<&str>),
        identity: &Identity,
        slot: CertificateSlot,
        masters: Arc<dyn Master>,
        (clock, random): (Arc<dyn Clock>, Arc<dyn Random>),
    ) -> OwnCertificates {
        let (caller, names) = (Caller::Node(identity.node), names(settings, node_url));
        let (node_name, told) = (settings.name.clone(), Mutex::default());
        OwnCertificates {
            is_master: settings.roles.master,
            masters,
            caller,
            node_name,
            names,
            told,
            slot,
            clock,
            random,
        }
    }

    /// Shows the certificate that is kept, or gets one. Waits for the masters as long as it takes.
    pub(super) async fn begin(&self, data: &DataFolder, shutdown: &Shutdown) -> anyhow::Result<()> {
        while !shutdown.has_begun() {
            match self.renew(data).await {
                Ok(()) => return Ok(()),
                Err(error) => tracing::warn!("no certificate yet: {error:#}"),
            }
            self.clock.sleep(RETRY).await;
        }
        bail!("ended before there was a certificate")
    }

    /// Makes sure that the certificate shown is of this authority, for these names, and good for a while. Names that wait for an administrator are
    /// asked for again each time.
    async fn renew(&self, data: &DataFolder) -> anyhow::Result<()> {
        if let Some(authority) = self.own_authority(data)? {
            trust_as_well(data, &authority.certificate_pem()?)?;
        }
        let now = self.clock.wall_ms();
        let missing_before = self.show_stored(data, now)?;
        if missing_before == Some(0) {
            return Ok(());
        }
        let key = LeafKey::new(self.random.as_ref());
        let certificate = match self.issue(data, &key, now).await {
            Ok(certificate) => certificate,
            Err(error) if missing_before.is_some() => {
                tracing::debug!("the certificate is not for more names yet: {error:#}");
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        let (names, key) = (self.names.clone(), hex::encode(key.pkcs8()));
        let stored = CertificateFile { format: FORMAT, names, expires_ms: now + CERTIFICATE_TTL_MS, certificate, key };
        let opened = stored.open().map_err(anyhow::Error::msg).context("a new certificate")?;
        let missing = opened.missing(&self.names, first_of(&trusted(data)?), now);
        self.tell(&missing);
        if missing_before.is_some_and(|before| missing.len() >= before) {
            return Ok(());
        }
        RealDisk.create_dir_all(&data.file("tls")).context("cannot create the directory `tls`")?;
        let bytes = serde_json::to_vec(&stored).context("a certificate")?;
        RealDisk.replace(&data.file("tls/node.json"), &bytes).context("cannot write tls/node.json")?;
        self.slot.set(&opened);
        tracing::info!(names = ?self.names, "a new TLS certificate");
        Ok(())
    }

    /// Shows the certificate that is kept, if it will do for a while. Answers how many names it is not for.
    fn show_stored(&self, data: &DataFolder, now_ms: u64) -> anyhow::Result<Option<usize>> {
        let Some(stored) = CertificateFile::read(data)? else { return Ok(None) };
        if stored.names != self.names || stored.expires_ms <= now_ms + CERTIFICATE_TTL_MS / 3 {
            return Ok(None);
        }
        let Ok(certificate) = stored.open() else { return Ok(None) };
        // If the trusted certificates were removed, new ones come with a new certificate.
        let Ok(trusted) = trusted(data) else { return Ok(None) };
        let missing = certificate.missing(&self.names, first_of(&trusted), now_ms).len();
        // None at all: another authority made it.
        let is_good = missing < self.names.len();
        if is_good {
            self.slot.set(&certificate);
        }
        Ok(is_good.then_some(missing))
    }

    /// Says in the log, once, which names wait for an administrator.
    fn tell(&self, missing: &[String]) {
        let mut told = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        if *told == missing {
            return;
        }
        if !missing.is_empty() {
            let names = Vec::from_iter(missing.iter().map(|name| shell_word(name))).join(" ");
            let node = shell_word(&self.node_name);
            tracing::warn!(
                "clients that call this node {names} do not accept its certificate: an administrator has to approve these names. Type: \
                 cairn admin certificate approve {node} {names}"
            );
        }
        *told = missing.to_vec();
    }

    /// The cluster's authority, if this node has the key that it follows from.
    fn own_authority(&self, data: &DataFolder) -> anyhow::Result<Option<CertificateAuthority>> {
        if !self.is_master {
            return Ok(None);
        }
        let authority = CertificateAuthority::of(&cluster::read_key(data)?);
        let retired = data.file(RETIRED);
        let is_retired =
            RealDisk.exists(&retired)? && RealDisk.read(&retired)? == authority.certificate_pem()?.as_bytes();
        Ok((!is_retired).then_some(authority))
    }

    async fn issue(&self, data: &DataFolder, key: &LeafKey, now_ms: u64) -> anyhow::Result<String> {
        match self.own_authority(data)? {
            Some(authority) => Ok(authority.issue(&self.names, key.public(), now_ms, self.random.as_ref())?),
            None => {
                let public_key = bytes::Bytes::copy_from_slice(key.public());
                let request = call::Certificate { names: self.names.clone(), public_key };
                let (authority, certificate) = request.send(self.masters.as_ref(), &self.caller).await?;
                trust_as_well(data, &authority)?;
                Ok(certificate)
            }
        }
    }
}

/// Replaces certificates for as long as the process serves, immediately when `changed` fires. Also handles SIGHUP, which would end a process
/// without this.
pub(super) async fn keep_fresh(
    own: Option<&OwnCertificates>,
    files: Option<(&TlsFiles, &CertificateSlot)>,
    data: &DataFolder,
    shared: &Shared,
) -> anyhow::Result<()> {
    let (clock, changed) = (&shared.clock, &shared.certificates_changed);
    let mut hangup = signal(SignalKind::hangup()).context("cannot watch for SIGHUP")?;
    loop {
        tokio::select! {
            biased;
            _ = hangup.recv() => tracing::info!("SIGHUP: reading the certificates again"),
            () = changed.notified() => {}
            () = clock.sleep(LOOK) => {}
        }
        if let Some((files, slot)) = files {
            let has_expired = |expires_ms: Option<u64>| expires_ms.is_some_and(|ms| ms < clock.wall_ms());
            match files.load() {
                Ok(certificate) if has_expired(certificate.expires_ms()) && !has_expired(slot.expires_ms()) => {
                    tracing::error!(file = %files.certificate.display(), "this certificate has expired; the old one stays");
                }
                Ok(certificate) => slot.set(&certificate),
                Err(error) => tracing::error!(%error, "cannot read the certificate again; the old one stays"),
            }
        }
        if let Err(error) = shared.trust.renew(&shared.settings, data) {
            tracing::error!("cannot read the trusted certificates again; the old ones stay: {error:#}");
        }
        if let Some(own) = own
            && let Err(error) = own.renew(data).await
        {
            tracing::warn!("cannot renew the certificate yet; the old one stays: {error:#}");
        }
    }
}

/// The names that others may reach this process under.
fn names(settings: &RoleSettings, node_url: Option<&str>) -> Vec<String> {
    let mut names: Vec<String> = ["localhost", "127.0.0.1", "::1"].map(str::to_owned).to_vec();
    let mut add = |name: &str| {
        let name = name.trim_start_matches('[').trim_end_matches(']').to_ascii_lowercase();
        if !name.is_empty() && !["0.0.0.0", "::"].contains(&name.as_str()) && !names.contains(&name) {
            names.push(name);
        }
    };
    for address in [&settings.listen, &settings.s3_listen, &settings.api_listen] {
        add(address.rsplit_once(':').map_or(address.as_str(), |(host, _)| host));
    }
    let advertised = node_url.or(settings.advertise.as_deref()).and_then(|url| url.parse::<axum::http::Uri>().ok());
    add(advertised.as_ref().and_then(|url| url.host()).unwrap_or_default());
    if let Some(domain) = &settings.s3_domain {
        add(domain);
        add(&format!("*.{domain}"));
    }
    settings.tls_names.iter().for_each(|name| add(name));
    names
}

/// The certificates that a file with a join token carries after its first line.
pub(super) fn of_token(text: &str) -> Option<&str> {
    text.find("-----BEGIN CERTIFICATE-----").map(|at| &text[at..])
}

/// Whether a file holds certificates, to say early what is wrong with it.
pub(super) fn check_file(path: &Path) -> anyhow::Result<()> {
    HttpTransport::new(&TlsTrust::File(path.to_owned())).map(drop).map_err(anyhow::Error::msg).context("--ca-file")
}
