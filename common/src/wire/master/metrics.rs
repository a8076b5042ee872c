//! The cluster's metrics on their way from the leader. Those of ten thousand disks fit into a frame only compressed.

use super::{MasterError, MasterReply};
use bytes::Bytes;
use std::io::Read as _;

/// The longest text that is accepted.
const TEXT_MAX_BYTES: u64 = 256 << 20;

/// The content of [`MasterReply::CompressedMetrics`]. Fails only for want of memory.
pub fn compress_metrics(text: &str) -> Result<Bytes, MasterError> {
    let compressed = zstd::bulk::compress(text.as_bytes(), 1);
    compressed.map(Bytes::from).map_err(|error| MasterError::Bug(format!("metrics cannot be compressed: {error}")))
}

/// The text of a reply in either form.
pub(super) fn text_of(reply: MasterReply) -> Result<String, MasterError> {
    let compressed = match reply {
        MasterReply::Metrics(text) => return Ok(text),
        MasterReply::CompressedMetrics(compressed) => compressed,
        _ => return Err(MasterError::wrong_reply()),
    };
    let mut text = String::new();
    match zstd::Decoder::new(&compressed[..]).and_then(|it| it.take(TEXT_MAX_BYTES + 1).read_to_string(&mut text)) {
        Ok(length) if length as u64 <= TEXT_MAX_BYTES => Ok(text),
        Ok(_) => Err(MasterError::Bug(format!("the metrics have more than {TEXT_MAX_BYTES} bytes"))),
        Err(error) => Err(MasterError::Bug(format!("the metrics cannot be read: {error}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_that_is_cut_off_is_an_error() {
        let text = "cairn_disk_up 1\n".repeat(100_000);
        let whole = compress_metrics(&text).unwrap();
        assert!(text_of(MasterReply::CompressedMetrics(whole.slice(..whole.len() - 1))).is_err());
        assert!(text_of(MasterReply::CompressedMetrics(whole)).unwrap() == text);
    }
}
