//! What a volume does for fragments beyond what it does for every chunk.

use super::super::index::IndexError;
use super::{AppendError, FragmentClaim, Prepared, Volume, VolumeIdentity};
use cairn_common::chunk::ChunkAddress;
use cairn_common::seam::Shortage;
use cairn_common::stripe::StripeId;
use std::io::ErrorKind;
use std::sync::PoisonError;

impl Volume {
    /// The numbers of the fragments of a stripe that are here, or on their way. Blocks on the index.
    pub(crate) fn fragments_of(&self, stripe: StripeId) -> Result<Vec<u8>, IndexError> {
        // In this order: a claim ends only when the index has the fragment.
        let mut numbers = self.shared.arrivals.claimed(stripe);
        for number in stripe.code().numbers() {
            numbers.extend(self.find(&stripe.fragment(number))?.map(|_| number));
        }
        Ok(numbers)
    }

    /// As [`Volume::prepare`] for a touch, without reading the fragment; `None`: it is not here. Blocks on the index.
    pub(crate) fn prepare_unread(&self, address: &ChunkAddress) -> Result<Option<Prepared>, IndexError> {
        let arrival = self.shared.arrivals.expect();
        Ok(self.find(address)?.map(|row| Prepared {
            trusted_from: row.position,
            verified_ms: row.verified_ms,
            row: Some(row),
            arrival,
        }))
    }

    /// Has [`Volume::fragments_of`] count a fragment from now on.
    pub(crate) fn claim(&self, fragment: ChunkAddress) -> FragmentClaim {
        self.shared.arrivals.claim(fragment)
    }

    /// Raises the format of the volume, once and durably, so that no release that would take fragments for damage starts with it. Blocks on
    /// the disk.
    pub(crate) fn allow_fragments(&self) -> Result<(), AppendError> {
        self.shared.hangs.check_writes()?;
        let mut has_fragments = self.shared.has_fragments.lock().unwrap_or_else(PoisonError::into_inner);
        if !*has_fragments {
            let _writing = self.shared.hangs.writing(self.shared.clock.monotonic());
            let identity = VolumeIdentity { has_fragments: true, ..self.shared.identity.clone() };
            self.shared.folder.write_identity(&identity).map_err(|error| match Shortage::of(&error) {
                Some(shortage) => AppendError::Short(shortage),
                None if error.kind() == ErrorKind::StorageFull => AppendError::Full,
                None => AppendError::Failed(error.to_string()),
            })?;
            *has_fragments = true;
        }
        Ok(())
    }
}

impl Prepared {
    /// The same for a write that holds a claim until it has ended.
    pub(crate) fn with_claim(mut self, claim: FragmentClaim) -> Prepared {
        self.arrival.claim = Some(claim);
        self
    }
}
