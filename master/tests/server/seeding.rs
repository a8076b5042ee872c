//! Writes the rows of many files into the state of a stopped master, as table files. Committing 10⁸ would take hours.
//!
//! Nearly all lie on the last level, as in a master that has fetched its state from another. The store must be opened anew afterwards.

use super::many_files::{FOLDERS, chunk_of, key_of};
use super::receipts::LENGTH;
use cairn_common::file::ETags;
use cairn_common::ids::{ManifestId, Stamp};
use cairn_common::manifest::{Entry, RootHasher};
use cairn_common::name::BucketName;
use cairn_common::wire::master::Usage;
use cairn_master::store::key::{
    BodyLocation, BucketKey, ChangeKey, CurrentKey, CurrentRow, ManifestKey, ManifestRow, Record as _, ReferenceKey,
    ReferenceRow, RowKey, UsageKey,
};
use cairn_master::store::{Loader, MetaStore as _, MetaView, RocksStore, RowPage, WriteBatch};

const PAGE_BYTES: usize = 1 << 20;

/// Takes rows in the order of tables and keys.
struct Rows<'a> {
    loader: Loader<'a>,
    page: RowPage,
    scratch: Vec<u8>,
}

impl Rows<'_> {
    fn put<K: RowKey>(&mut self, key: &K, row: &K::Row) {
        self.page.push(K::TABLE, &key.encode(), &row.to_bytes(&mut self.scratch));
        if self.page.row_bytes() >= PAGE_BYTES {
            self.loader.add(&std::mem::take(&mut self.page)).unwrap();
        }
    }

    fn finish(mut self) {
        self.loader.add(&self.page).unwrap();
        self.loader.finish().unwrap();
    }
}

/// Brings a bucket that has file 0 alone to so many `files`. The rows of that one are the pattern for the others.
pub(super) fn add_files(store: &RocksStore, files: u64) {
    let view: &dyn MetaView = store;
    let bucket = view.expect_row(&BucketKey(&BucketName::new("photos").unwrap())).unwrap().id;
    let current = view.expect_row(&CurrentKey { bucket, key: &key_of(0) }).unwrap();
    let manifest = view.expect_row(&ManifestKey(ManifestId(current.stamp.0))).unwrap();
    let reference = view.expect_row(&ReferenceKey::of(chunk_of(0))).unwrap();
    let cause = view.expect_row(&ChangeKey { bucket, stamp: current.stamp, key: key_of(0) }).unwrap();

    // Stamps have room for a million files in a millisecond, and this takes longer: later commands get later ones.
    let stamp = |number: u64| Stamp(current.stamp.0 + number);
    let id = |number| ManifestId(stamp(number).0);
    let entries = |number| vec![Entry::chunk(chunk_of(number), LENGTH)];
    let mut rows = Rows { loader: store.loader(), page: RowPage::default(), scratch: Vec::new() };
    let by_name = (0..FOLDERS).flat_map(|folder| (folder..files).step_by(FOLDERS as usize));
    for number in by_name.filter(|number| *number > 0) {
        let tags = ETags { root: RootHasher::of(&entries(number)), ..current.tags };
        let row = CurrentRow { stamp: stamp(number), tags, body: BodyLocation::Manifest(id(number)), ..current };
        rows.put(&CurrentKey { bucket, key: &key_of(number) }, &row);
    }
    for number in 1..files {
        let embedded = entries(number);
        rows.put(&ManifestKey(id(number)), &ManifestRow { root: RootHasher::of(&embedded), embedded, ..manifest });
    }
    let mut by_chunk = Vec::from_iter(
        (1..files).map(|number| (chunk_of(number), number)).map(|(chunk, number)| (chunk.slot(), chunk, number)),
    );
    by_chunk.sort_unstable();
    for (slot, address, number) in by_chunk {
        rows.put(&ReferenceKey { slot, address }, &ReferenceRow { last: id(number), ..reference.clone() });
    }
    for number in 1..files {
        rows.put(&ChangeKey { bucket, stamp: stamp(number), key: key_of(number) }, &cause);
    }
    rows.finish();

    let usage = Usage { files, bytes: files * u64::from(LENGTH), ..view.expect_row(&UsageKey(bucket)).unwrap() };
    let mut batch = WriteBatch::new();
    batch.put(UsageKey::TABLE, UsageKey(bucket).encode(), usage.to_bytes(&mut Vec::new()));
    store.write(&batch, &store.applied().unwrap()).unwrap();
    store.flush().unwrap();
}
