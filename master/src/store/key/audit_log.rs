//! The records of the audit log.

use super::{KeyBytes, KeyReader, KeyWriter, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use cairn_common::audit_log::AuditRecord;
use cairn_common::wire::Extensible;

/// A record: its sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuditRecordKey(pub u64);

impl RowKey for AuditRecordKey {
    const TABLE: Table = Table::System;
    type Row = Extensible<AuditRecord>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::AuditRecord).u64(self.0).finish()
    }
}

impl ScannedKey for AuditRecordKey {
    fn decode(bytes: &[u8]) -> Option<AuditRecordKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::AuditRecord)?;
        let sequence = reader.u64()?;
        reader.end(AuditRecordKey(sequence))
    }
}

/// The sequence number of the newest record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuditEndKey;

impl RowKey for AuditEndKey {
    const TABLE: Table = Table::System;
    type Row = Extensible<u64>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::AuditEnd).finish()
    }
}

postcard_records!(Extensible<AuditRecord>, Extensible<u64>);
