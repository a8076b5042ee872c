//! Fetching the whole state of the masters, as of one point in time, as the bytes of a backup.

use crate::client::Client;
use crate::error::Error;
use bytes::Bytes;
use cairn_common::backup::{BackupHeader, BackupWriter};
use cairn_common::ids::Stamp;
use cairn_common::wire;
use cairn_common::wire::command::Command;
use cairn_common::wire::master::{BackupPage, MasterError, call};
use futures::Stream;
use futures::stream;
use std::time::Duration;

/// A backup that is begun.
pub struct Backup {
    client: Client,
    id: u64,
    header: BackupHeader,
    encoded: Bytes,
}

/// Where the stream of a backup is.
enum At {
    Start,
    Page(Box<BackupWriter>, u64),
    End,
}

impl Client {
    /// Begins a backup of the masters' state. Requires cluster admin rights: it holds all of the cluster's secrets.
    pub async fn begin_backup(&self) -> Result<Backup, Error> {
        let (id, encoded) = self.call(call::BeginBackup).await?;
        let header = wire::decode(&encoded).map_err(|error| MasterError::Bug(error.to_string()))?;
        Ok(Backup { client: self.clone(), id, header, encoded })
    }

    /// Keeps the data of all files that existed at a backup's stamp, for this long from now; zero releases the hold. Without a
    /// hold, it is kept for some hours after the backup began.
    pub async fn hold(&self, stamp: Stamp, time: Duration, purpose: &str) -> Result<(), Error> {
        let ttl_ms = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        self.write(Command::SetHold { stamp, ttl_ms, purpose: purpose.to_owned() }).await?;
        Ok(())
    }
}

impl Backup {
    /// The backup's header.
    pub fn header(&self) -> &BackupHeader {
        &self.header
    }

    /// The bytes of the file, in pieces of about 1 MiB. They are a backup only if the stream comes to its end without an error;
    /// after one, begin anew.
    pub fn into_pieces(self) -> impl Stream<Item = Result<Bytes, Error>> + Send {
        stream::unfold((self, At::Start), |(backup, at)| async move {
            let (piece, at) = match at {
                At::End => return None,
                At::Start => {
                    let (writer, piece) = BackupWriter::begin(&backup.encoded);
                    (Ok(piece), At::Page(Box::new(writer), 0))
                }
                At::Page(writer, page) => match backup.page(page).await {
                    Err(error) => (Err(error), At::End),
                    Ok(None) => (Ok(writer.end()), At::End),
                    Ok(Some(rows)) => {
                        let mut writer = writer;
                        (Ok(writer.page(&rows)), At::Page(writer, page + 1))
                    }
                },
            };
            Some((piece, (backup, at)))
        })
    }

    /// A page; `None` after the last.
    async fn page(&self, page: u64) -> Result<Option<Bytes>, Error> {
        match self.client.call(call::BackupPage { id: self.id, page }).await? {
            BackupPage::Rows(rows, hash) if *blake3::hash(&rows).as_bytes() == hash => Ok(Some(rows)),
            BackupPage::Rows(..) => {
                Err(MasterError::Bug("a page of the backup was altered on the way".to_owned()).into())
            }
            BackupPage::End => Ok(None),
            BackupPage::Gone => {
                let reason = "the masters' leader has changed while the backup was fetched; begin it again";
                Err(MasterError::Unavailable(reason.to_owned()).into())
            }
        }
    }
}
