//! The lines of the audit log: a JSON object each. docs/audit-log.md describes them to users, whose programs read them.

use cairn_common::audit_log::{AuditNote, AuditRecord, RequestRecord};
use serde::Serialize;
use std::sync::Arc;
use time::OffsetDateTime;

/// What a line tells.
#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(super) enum Event<'a> {
    /// The process has begun to write. If the line before it is not `Stopped`, requests may be missing that nobody counted.
    Started,
    Stopped,
    Change {
        /// Its stamp, as text: JSON's numbers are too short for it.
        id: String,
        sequence: u64,
        #[serde(flatten)]
        note: Note<'a>,
    },
    /// The masters have dropped the records from `first` to `last` before they were written.
    ChangesLost {
        first: u64,
        last: u64,
    },
    Request {
        request_id: Option<&'a str>,
        #[serde(flatten)]
        note: Note<'a>,
        outcome: &'a str,
    },
    RequestsLost {
        count: u64,
    },
}

/// Who did what, with the names that the search of the HTTP API has.
#[derive(Serialize)]
pub(super) struct Note<'a> {
    account: Option<u32>,
    principal: &'a str,
    access_key: Option<&'a str>,
    address: Option<&'a str>,
    action: &'a str,
    target: &'a str,
    detail: &'a str,
}

impl<'a> From<&'a AuditNote> for Note<'a> {
    fn from(AuditNote { account, principal, access, address, action, target, detail }: &'a AuditNote) -> Note<'a> {
        let (account, access_key, address) = (account.map(|tenant| tenant.0), access.as_deref(), address.as_deref());
        Note { account, principal, access_key, address, action, target, detail }
    }
}

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    node: &'a str,
    #[serde(flatten)]
    event: Event<'a>,
}

/// Lines that are written together.
pub(super) struct Batch {
    node: Arc<str>,
    text: Vec<u8>,
    lines: u64,
}

impl Batch {
    /// An empty batch of the node with this name.
    pub(super) fn new(node: Arc<str>) -> Batch {
        Batch { node, text: Vec::new(), lines: 0 }
    }

    pub(super) fn push(&mut self, time_ms: u64, event: Event<'_>) {
        let line = Line { time: rfc_3339(time_ms), node: &self.node, event };
        serde_json::to_writer(&mut self.text, &line).expect("a line has only text and numbers");
        self.text.push(b'\n');
        self.lines += 1;
    }

    pub(super) fn push_request(&mut self, record: &RequestRecord) {
        let RequestRecord { time_ms, request_id, note, outcome } = record;
        self.push(*time_ms, Event::Request { request_id: request_id.as_deref(), note: note.into(), outcome });
    }

    /// Adds the record that was found after the number `previous`. Returns how many are missing between them, which a line says too.
    pub(super) fn push_change(&mut self, previous: u64, record: &AuditRecord) -> u64 {
        let (sequence, time_ms) = (record.sequence, record.stamp.ms());
        assert!(sequence > previous, "record {sequence} came after {previous}");
        let lost = sequence - previous - 1;
        if lost > 0 {
            self.push(time_ms, Event::ChangesLost { first: previous + 1, last: sequence - 1 });
        }
        self.push(time_ms, Event::Change { id: record.stamp.0.to_string(), sequence, note: Note::from(&record.note) });
        lost
    }

    /// Its length in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.text.len()
    }

    pub(super) fn lines(&self) -> u64 {
        self.lines
    }

    pub(super) fn into_text(self) -> bytes::Bytes {
        self.text.into()
    }
}

/// A time in UTC, always with milliseconds, so that times sort as text.
pub(super) fn rfc_3339(ms: u64) -> String {
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(ms) * 1_000_000);
    let time = time.unwrap_or(OffsetDateTime::UNIX_EPOCH);
    let (hour, minute, second, millisecond) = time.to_hms_milli();
    format!("{}T{hour:02}:{minute:02}:{second:02}.{millisecond:03}Z", time.date())
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::{Stamp, TenantId};

    #[test]
    fn a_gap_has_a_line_and_no_name_begins_one() {
        let note = AuditNote {
            account: Some(TenantId(7)),
            principal: "anonymous".to_owned(),
            access: None,
            address: None,
            action: "CreateBucket".to_owned(),
            target: "a\n\"b\"".to_owned(),
            detail: String::new(),
        };
        let record = AuditRecord { sequence: 9, stamp: Stamp::from_ms(1_709_251_199_050), note };
        let mut batch = Batch::new("n".into());
        assert_eq!(batch.push_change(3, &record), 5);
        let expected = concat!(
            r#"{"time":"2024-02-29T23:59:59.050Z","node":"n","kind":"changes_lost","first":4,"last":8}"#,
            "\n",
            r#"{"time":"2024-02-29T23:59:59.050Z","node":"n","kind":"change","id":"STAMP","sequence":9,"account":7,"#,
            r#""principal":"anonymous","access_key":null,"address":null,"action":"CreateBucket","target":"a\n\"b\"","detail":""}"#,
            "\n",
        );
        assert_eq!(batch.into_text(), expected.replace("STAMP", &record.stamp.0.to_string()));
        let mut batch = Batch::new("n".into());
        assert_eq!((batch.push_change(8, &record), batch.lines()), (0, 1));
    }
}
