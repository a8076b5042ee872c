//! nginx at its defaults in front of a cluster's HTTP API, below a path.

use anyhow::{Context as _, Result, bail};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

/// The process. Dropping it ends it.
#[derive(Debug)]
pub(crate) struct Nginx {
    process: Child,
    /// The one address of the cluster.
    pub(crate) url: String,
}

impl Nginx {
    /// Starts it with its files in `folder`, and waits until it listens.
    pub(crate) fn start(folder: &Path, api: &str) -> Result<Nginx> {
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let settings = format!(
            "daemon off; master_process off; pid nginx.pid; error_log nginx.errors; user root; events {{}}
             http {{
                 access_log off; client_body_temp_path nginx-body; proxy_temp_path nginx-proxy;
                 server {{ listen {address}; location /store/ {{ proxy_pass {api}/; }} }}
             }}"
        );
        std::fs::write(folder.join("nginx.conf"), settings)?;
        let process = Command::new("/usr/sbin/nginx").arg("-p").arg(folder).args(["-c", "nginx.conf"]).spawn();
        let nginx = Nginx { process: process.context("starting nginx")?, url: format!("http://{address}/store") };
        for _ in 0..500 {
            if TcpStream::connect(address).is_ok() {
                return Ok(nginx);
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        bail!("nginx does not listen at {address}")
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
