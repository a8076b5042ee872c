//! Writes a master's audit log to a file, to journald or to a bucket, as JSON [`line`](mod@line)s.
//!
//! It has two promises. Administrative changes are in the replicated state, so each reaches the [`sink`] at least once, whatever crashes
//! ([`cursor`]). Requests for files pass through memory and never wait for the log, so some can be lost, and those are counted ([`writer`]).

mod cursor;
mod line;
mod settings;
mod sink;
mod writer;

pub(super) use settings::{AuditLogSettings, Destination};

use super::identity::{DataFolder, Identity};
use super::server::Shared;
use cairn_common::listen::Shutdown;
use cairn_gateway::Gateway;
use cairn_master::MasterServer;
use cursor::{Cursor, Stream};
use sink::{BucketSink, FileSink, JournalSink, Sink};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::SetOnce;
use tokio::task::JoinHandle;
use writer::Writer;

/// How long the end of the process waits for the sink.
const FINISH_PATIENCE: Duration = Duration::from_secs(5);

/// The audit log of this process. Without the setting, or without a master, it does nothing.
pub(super) struct AuditLog<'a> {
    shared: &'a Shared,
    data: &'a DataFolder,
    identity: &'a Identity,
    gateway: Arc<SetOnce<Gateway>>,
    ending: Shutdown,
    task: OnceLock<JoinHandle<()>>,
}

impl<'a> AuditLog<'a> {
    pub(super) fn new(shared: &'a Shared, data: &'a DataFolder, identity: &'a Identity) -> AuditLog<'a> {
        AuditLog { shared, data, identity, gateway: Arc::default(), ending: Shutdown::new(), task: OnceLock::new() }
    }

    /// Begins to write. To be called before the master serves its first request.
    pub(super) fn start(&self, master: &Arc<MasterServer>) {
        let Some(settings) = &self.shared.settings.audit_log else { return };
        let stream = Stream { cluster: self.identity.cluster.to_string(), sink: settings.destination.to_string() };
        let writer = Writer {
            master: Arc::clone(master),
            requests: (!settings.changes_only).then(|| master.log_requests()),
            sink: self.sink(settings),
            cursor: Cursor::new(self.data.file(cursor::FILE), stream),
            node: self.shared.settings.name.as_str().into(),
            clock: Arc::clone(&self.shared.clock),
            outages: self.shared.outages.clone(),
            ending: self.ending.clone(),
        };
        assert!(self.task.set(tokio::spawn(writer.run())).is_ok(), "a process has one master");
    }

    /// Hands over what stores in a bucket.
    pub(super) fn set_gateway(&self, gateway: &Gateway) {
        assert!(self.gateway.set(gateway.clone()).is_ok(), "a process has one gateway");
    }

    /// Writes what waits. To be called when all requests are served, while master and gateway still work.
    pub(super) async fn finish(self) {
        let Some(mut task) = self.task.into_inner() else { return };
        self.ending.begin();
        tokio::select! {
            biased;
            _ = &mut task => {}
            () = self.shared.clock.sleep(FINISH_PATIENCE) => {
                task.abort();
                tracing::warn!("the audit log was not written in time: its last requests are lost, and its changes follow at the next start");
            }
        }
    }

    fn sink(&self, settings: &AuditLogSettings) -> Box<dyn Sink> {
        match &settings.destination {
            Destination::File(path) => Box::new(FileSink::new(self.shared.settings.data.join(path), settings.rotation)),
            Destination::Journal(socket) => Box::new(JournalSink::new(socket.clone())),
            Destination::Bucket { name, prefix } => Box::new(BucketSink {
                bucket: name.clone(),
                prefix: prefix.clone(),
                account: settings.account,
                node: self.shared.settings.name.as_str().into(),
                gateway: Arc::clone(&self.gateway),
                clock: Arc::clone(&self.shared.clock),
                random: Arc::clone(&self.shared.random),
                key: None,
            }),
        }
    }
}
