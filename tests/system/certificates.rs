//! Certificates that an operator gives to a server, and replaces while it serves.

use crate::operation::{soon, start};
use base64::Engine as _;
use cairn_common::auth::{ClusterKey, Secret};
use cairn_common::limits::CERTIFICATE_TTL_MS;
use cairn_common::listen::{CertificateAuthority, LeafKey};
use cairn_common::seam::{Clock as _, OsRandom, SystemClock};
use cairn_tests::cluster::new_folder;
use rustix::process::{Pid, Signal, kill_process};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

fn new_authority() -> CertificateAuthority {
    CertificateAuthority::of(&ClusterKey::new(Secret::random(&OsRandom)))
}

/// Writes `tls.crt`, `tls.key` and `ca.pem`.
fn issue(folder: &Path, authority: &CertificateAuthority, issued_ms: u64) {
    let key = LeafKey::new(&OsRandom);
    let certificate = authority.issue(&["127.0.0.1".to_owned()], key.public(), issued_ms, &OsRandom).unwrap();
    let encoded = base64::engine::general_purpose::STANDARD.encode(key.pkcs8());
    let key = format!("-----BEGIN PRIVATE KEY-----\n{encoded}\n-----END PRIVATE KEY-----\n");
    for (name, text) in [("tls.crt", certificate), ("tls.key", key), ("ca.pem", authority.certificate_pem().unwrap())] {
        std::fs::write(folder.join(name), text).unwrap();
        std::fs::set_permissions(folder.join(name), std::fs::Permissions::from_mode(0o600)).unwrap();
    }
}

#[test]
fn a_reload_takes_another_authority_and_neither_an_expired_certificate_nor_a_broken_file() {
    let folder = new_folder().unwrap();
    let path = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
    let (old, now_ms) = (new_authority(), SystemClock::new().wall_ms());
    issue(&folder, &old, now_ms);
    let mut server =
        start(&folder, &["--tls-cert", &path("tls.crt"), "--tls-key", &path("tls.key"), "--ca-file", &path("ca.pem")]);
    soon("it does not start", || folder.join("data/ready").exists());
    let ready: serde_json::Value = serde_json::from_str(&read("data/ready")).unwrap();
    let is_trusted = || {
        let url = format!("{}/v1/buckets", ready["api"].as_str().unwrap());
        let options = ["--silent", "--noproxy", "*", "--max-time", "10", "--cacert", &path("ca.pem"), &url];
        Command::new("curl").args(options).output().unwrap().status.success()
    };
    let reload = || kill_process(Pid::from_child(&server), Signal::HUP).unwrap();

    issue(&folder, &old, now_ms - 2 * CERTIFICATE_TTL_MS);
    reload();
    soon("an expired certificate is not named", || read("log").contains("this certificate has expired"));
    assert!(is_trusted());

    issue(&folder, &new_authority(), now_ms);
    reload();
    soon("the certificate of the new authority is not shown", is_trusted);

    std::fs::remove_file(folder.join("ca.pem")).unwrap();
    reload();
    soon("the CA file is not read again", || read("log").contains("cannot read the trusted certificates again"));
    kill_process(Pid::from_child(&server), Signal::INT).unwrap();
    assert!(server.wait().unwrap().success());
    std::fs::remove_dir_all(&folder).unwrap();
}
