//! Bytes that count against a bound for as long as anyone has them.

use bytes::Bytes;

struct HeldBytes<P> {
    bytes: Bytes,
    _permit: P,
}

impl<P> AsRef<[u8]> for HeldBytes<P> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The same bytes, which keep `permit` until the last clone or slice of them is dropped. Nothing is copied.
pub fn with_permit(bytes: Bytes, permit: impl Send + 'static) -> Bytes {
    Bytes::from_owner(HeldBytes { bytes, _permit: permit })
}
