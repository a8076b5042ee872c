//! The forms in which a chunk is stored, the rows of its stripes, and the cluster's coding.
//!
//! Stripes have rows of their own among the references, because chunkservers ask by the address of what they hold.

use super::{KeyBytes, Record, ReferenceKey, ReferenceRow, RowKey, ScannedKey, postcard_records};
use crate::store::Table;
use bytes::Bytes;
use cairn_common::chunk::ChunkAddress;
use cairn_common::coding::Coding;
use cairn_common::ids::Stamp;
use cairn_common::stripe::{Code, StripeId};
use cairn_common::wire::{self, DecodeError, Extensible};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// First byte of the row of a chunk that has, or has had, other forms than its replicas.
const FORMS_FORMAT: u8 = 2;
/// First byte of the row of a stripe.
const STRIPE_FORMAT: u8 = 3;

/// Whether a form counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FormState {
    /// It does.
    Listed,
    /// Another has replaced it then. It is still kept and repaired, for readers that know only it, and for backups of that time (C4).
    Retired(Stamp),
}

/// A stripe of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StripeForm {
    /// Which.
    pub id: StripeId,
    /// Length of each fragment with its head, in bytes.
    pub fragment_length: u32,
    /// Whether compressing the chunk would gain nothing more.
    pub is_compressed: bool,
    /// Whether it counts.
    pub state: FormState,
}

/// How a chunk is stored: usually in one form, and always in one that is listed. The default is that of a cluster without a code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forms {
    /// Whole replicas, if there are any.
    pub replicas: Option<FormState>,
    /// The oldest first.
    pub stripes: Vec<StripeForm>,
}

impl Default for Forms {
    fn default() -> Forms {
        Forms { replicas: Some(FormState::Listed), stripes: Vec::new() }
    }
}

impl Forms {
    /// Those of a chunk that is about to get its first.
    pub const NONE: Forms = Forms { replicas: None, stripes: Vec::new() };

    /// Whether its replicas count.
    pub fn has_replicas(&self) -> bool {
        self.replicas == Some(FormState::Listed)
    }

    /// The stripes that count.
    pub fn listed_stripes(&self) -> impl Iterator<Item = &StripeForm> {
        self.stripes.iter().filter(|stripe| stripe.state == FormState::Listed)
    }

    /// The state of the form that a chunk's or a stripe's address names.
    pub fn state(&self, form: &ChunkAddress) -> Option<FormState> {
        let Some(id) = StripeId::of(form) else { return self.replicas };
        self.stripes.iter().find(|stripe| stripe.id == id).map(|stripe| stripe.state)
    }
}

impl Record for ReferenceRow {
    fn to_bytes(&self, scratch: &mut Vec<u8>) -> Bytes {
        let ReferenceRow { count, length, last, asked, follows, forms } = self;
        let (fields, mut bytes) = ((count, length, last, asked, follows), std::mem::take(scratch));
        bytes.clear();
        *scratch = match *forms == Forms::default() {
            true => wire::encode_into(&fields, bytes),
            false => wire::encode_format(FORMS_FORMAT, &(fields, forms), bytes),
        };
        Bytes::copy_from_slice(scratch)
    }

    fn from_slice(bytes: &[u8]) -> Result<ReferenceRow, DecodeError> {
        let ((count, length, last, asked, follows), forms) = match bytes.first() {
            Some(&FORMS_FORMAT) => wire::decode_format(FORMS_FORMAT, bytes)?,
            _ => (wire::decode(bytes)?, Forms::default()),
        };
        Ok(ReferenceRow { count, length, last, asked, follows, forms })
    }
}

/// A stripe that is a form of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StripeKey(pub StripeId);

/// While the row exists, no chunkserver may collect the stripe's fragments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StripeRow {
    /// Whose form it is.
    pub chunk: ChunkAddress,
    /// Length of each fragment with its head, in bytes.
    pub fragment_length: u32,
}

impl RowKey for StripeKey {
    const TABLE: Table = Table::References;
    type Row = StripeRow;

    fn encode(&self) -> KeyBytes {
        ReferenceKey::of(self.0.address()).encode()
    }
}

impl Record for StripeRow {
    fn to_bytes(&self, _: &mut Vec<u8>) -> Bytes {
        wire::encode_format(STRIPE_FORMAT, self, Vec::new()).into()
    }

    fn from_slice(bytes: &[u8]) -> Result<StripeRow, DecodeError> {
        wire::decode_format(STRIPE_FORMAT, bytes)
    }
}

/// The key of a chunk or of a stripe, for whoever takes both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AnyReferenceKey(pub ReferenceKey);

/// Its row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnyReference {
    /// That of a chunk.
    Chunk(ReferenceRow),
    /// That of a stripe.
    Stripe(StripeRow),
}

impl RowKey for AnyReferenceKey {
    const TABLE: Table = Table::References;
    type Row = AnyReference;

    fn encode(&self) -> KeyBytes {
        self.0.encode()
    }
}

impl ScannedKey for AnyReferenceKey {
    fn decode(bytes: &[u8]) -> Option<AnyReferenceKey> {
        ReferenceKey::decode(bytes).map(AnyReferenceKey)
    }
}

impl Record for AnyReference {
    fn to_bytes(&self, scratch: &mut Vec<u8>) -> Bytes {
        match self {
            AnyReference::Chunk(row) => row.to_bytes(scratch),
            AnyReference::Stripe(row) => row.to_bytes(scratch),
        }
    }

    fn from_slice(bytes: &[u8]) -> Result<AnyReference, DecodeError> {
        match bytes.first() {
            Some(&STRIPE_FORMAT) => StripeRow::from_slice(bytes).map(AnyReference::Stripe),
            _ => ReferenceRow::from_slice(bytes).map(AnyReference::Chunk),
        }
    }
}

/// The rows of stripes, counted by code. None has a count of 0.
pub type StripeCounts = BTreeMap<Code, u64>;

postcard_records!(StripeCounts, Extensible<Arc<Coding>>);
