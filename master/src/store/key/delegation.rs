//! Sign-ins and shares, by the hash of their token and by their access key.

use super::{KeyBytes, KeyReader, KeyWriter, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use cairn_common::ids::Stamp;
use cairn_common::wire::Extensible;
use cairn_common::wire::delegation::{Delegation, DelegationId};

/// A delegation: its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DelegationKey(pub DelegationId);

impl RowKey for DelegationKey {
    const TABLE: Table = Table::System;
    type Row = Extensible<Delegation>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Delegation).last(&self.0.0).finish()
    }
}

/// A delegation among those of its access key: key, whether it is a share, id. The value is when it expires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelegationOfKey {
    /// The access key.
    pub owner: String,
    /// Shares and sign-ins are counted apart.
    pub is_share: bool,
    /// Which.
    pub id: DelegationId,
}

impl DelegationOfKey {
    /// Key prefix of the shares, or of the sign-ins and tickets, of an access key.
    pub(crate) fn all(owner: &str, is_share: bool) -> Vec<u8> {
        KeyWriter::system(SystemKind::DelegationOfKey).text(owner).byte(is_share.into()).prefix()
    }
}

impl From<&Delegation> for DelegationOfKey {
    fn from(Delegation { owner, purpose, id, .. }: &Delegation) -> DelegationOfKey {
        DelegationOfKey { owner: owner.clone(), is_share: purpose.is_share(), id: *id }
    }
}

impl RowKey for DelegationOfKey {
    const TABLE: Table = Table::System;
    type Row = Stamp;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().last(&DelegationOfKey::all(&self.owner, self.is_share)).last(&self.id.0).finish()
    }
}

impl ScannedKey for DelegationOfKey {
    fn decode(bytes: &[u8]) -> Option<DelegationOfKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::DelegationOfKey)?;
        let (owner, is_share, id) = (reader.text()?, reader.byte()? != 0, DelegationId(*reader.array()?));
        reader.end(DelegationOfKey { owner, is_share, id })
    }
}

postcard_records!(Extensible<Delegation>);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_are_pinned() {
        let id = DelegationId(*b"0123456789abcdef");
        assert_eq!(&DelegationKey(id).encode()[..], b"\x3a0123456789abcdef");
        let key = DelegationOfKey { owner: "k".to_owned(), is_share: true, id };
        assert_eq!(&key.encode()[..], b"\x3bk\0\0\x010123456789abcdef");
        assert_eq!(DelegationOfKey::decode(&key.encode()), Some(key));
    }
}
