//! The entries of a listing as XML. `s3s` writes the rest of the document. It would take as long for a thousand entries as everything else about a
//! listing together, and would put all delete markers before all versions, whereas programs such as `mc` rely on their order.

use super::dto;
use super::list::Encoding;
use cairn_common::file::ETags;
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::name::Key;
use cairn_common::wire::master::{ListedFile, ListingDetails, Version};
use cairn_import::origin;
use quick_xml::escape::escape;
use s3s::S3Response;
use s3s::dto::Owner;
use std::fmt::Write as _;
use time::OffsetDateTime;

/// Bytes of an entry with a key of usual length.
const ENTRY_BYTES: usize = 256;

/// Appends pieces to a string. Literals are copied in place; `extend` would call `memcpy` for each.
macro_rules! append {
    ($text:expr, $($piece:expr),+) => { $($text.push_str($piece);)+ };
}

/// In the extensions of an answer: elements that belong into its document.
#[derive(Clone)]
pub(super) struct ListEntries(String);

impl ListEntries {
    /// Current objects.
    pub(super) fn new(
        files: &[ListedFile],
        details: &ListingDetails,
        encoding: Encoding,
        shows_owners: bool,
    ) -> ListEntries {
        let element = |tenant| if shows_owners { owner_element(tenant, None) } else { String::new() };
        let usual = element(details.owner);
        let mut entries = ListEntries(String::with_capacity((files.len() + 4) * (ENTRY_BYTES + usual.len())));
        for file in files {
            let (owner, class) = details.of(&file.key, file.stamp.0);
            let other = (owner != details.owner).then(|| element(owner));
            entries.begin("Contents", &file.key, file.stamp, encoding);
            entries.content(file.length, &file.tags, class);
            append!(entries.0, other.as_ref().unwrap_or(&usual), "</Contents>");
        }
        entries
    }

    /// Versions and delete markers, in one sequence. `marks_imported`: whether the name of the owner tells what an import has brought.
    pub(super) fn of_versions(
        versions: &[Version],
        details: &ListingDetails,
        encoding: Encoding,
        marks_imported: bool,
    ) -> ListEntries {
        let mut entries = ListEntries(String::with_capacity((versions.len() + 2) * 2 * ENTRY_BYTES));
        for Version { key, id, stamp, latest, file } in versions {
            let (owner, class) = details.of(key, stamp.0);
            let name = if file.is_some() { "Version" } else { "DeleteMarker" };
            entries.begin(name, key, *stamp, encoding);
            write!(entries.0, "<VersionId>{id}</VersionId><IsLatest>{latest}</IsLatest>")
                .expect("a string takes everything");
            if let Some((length, tags)) = file {
                entries.content(*length, tags, class);
            }
            let called = (marks_imported && stamp.is_imported()).then_some(origin::OWNER);
            append!(entries.0, &owner_element(owner, called), "</", name, ">");
        }
        entries
    }

    fn begin(&mut self, element: &str, key: &Key, stamp: Stamp, encoding: Encoding) {
        let key = match encoding {
            // A parser would read it as a line feed.
            Encoding::Literal if key.as_str().contains('\r') => escape(key.as_str()).replace('\r', "&#13;").into(),
            Encoding::Literal => escape(key.as_str()),
            Encoding::Url => encoding.borrowed(key.as_str()),
        };
        append!(self.0, "<", element, "><Key>", &key, "</Key><LastModified>");
        write_time(&mut self.0, stamp.ms());
        self.0.push_str("</LastModified>");
    }

    fn content(&mut self, length: u64, tags: &ETags, class: Option<&str>) {
        self.0.push_str("<ETag>\"");
        tags.append_s3(&mut self.0);
        append!(self.0, "\"</ETag><Size>", itoa::Buffer::new().format(length));
        append!(self.0, "</Size><StorageClass>", super::dto::class(class), "</StorageClass>");
    }

    /// The answer that has them in the document of `output`.
    pub(super) fn answer<T>(self, output: T) -> S3Response<T> {
        let mut answer = S3Response::new(output);
        answer.extensions.insert(self);
        answer
    }

    /// The document of a listing with them in it.
    pub(super) fn into_document(mut self, document: &str) -> String {
        let place = document.find("<CommonPrefixes>").or_else(|| document.rfind("</List"));
        let (before, behind) = document.split_at(place.expect("entries come with the document of a listing"));
        self.0.insert_str(0, before);
        self.0 + behind
    }
}

fn owner_element(tenant: TenantId, called: Option<&str>) -> String {
    let Owner { display_name, id } = dto::owner(tenant);
    let [name, id] = [called.map(str::to_owned).or(display_name), id].map(|text| escape(text.unwrap_or_default()));
    format!("<Owner><DisplayName>{name}</DisplayName><ID>{id}</ID></Owner>")
}

/// `YYYY-MM-DDTHH:MM:SS.mmmZ`.
fn write_time(text: &mut String, ms: u64) {
    let time = OffsetDateTime::from_unix_timestamp((ms / 1000).cast_signed()).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    let ((year, month, day), (hour, minute, second)) = (time.to_calendar_date(), time.to_hms());
    let mut written = *b"0000-00-00T00:00:00.000Z";
    let (year, fraction) = (year.unsigned_abs(), (ms % 1000) as u32);
    let mut put = |at: usize, two_digits: u32| {
        written[at] += (two_digits / 10 % 10) as u8;
        written[at + 1] += (two_digits % 10) as u8;
    };
    put(0, year / 100);
    put(2, year % 100);
    for (at, number) in [(5, u8::from(month)), (8, day), (11, hour), (14, minute), (17, second)] {
        put(at, number.into());
    }
    put(20, fraction / 10);
    written[22] += (fraction % 10) as u8;
    text.push_str(str::from_utf8(&written).expect("digits are text"));
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::file::S3ETag;
    use cairn_common::manifest::Root;
    use cairn_import::s3_client::Element;
    use proptest::prelude::{any, prop_assert_eq, proptest};
    use s3s::dto::{Object, ObjectStorageClass};

    fn members(entry: &[u8]) -> Vec<Element> {
        let mut members = Element::parse(entry).unwrap().elements;
        members.sort_by(|one, other| one.name.cmp(&other.name));
        members
    }

    #[test]
    fn entries_stand_before_the_prefixes_and_have_a_carriage_return_as_a_reference() {
        let tags = ETags { root: Root([1; 32]), s3: S3ETag::Root };
        let file = ListedFile { key: Key::new("a\r<b").unwrap(), stamp: Stamp(0), length: 0, tags };
        let details = ListingDetails { owner: TenantId(7), entries: Vec::new() };
        let entries = ListEntries::new(&[file], &details, Encoding::Literal, false);
        for rest in ["</ListBucketResult>", "<CommonPrefixes></CommonPrefixes></ListBucketResult>"] {
            let document = entries.clone().into_document(&format!("<ListBucketResult>{rest}"));
            assert!(document.starts_with("<ListBucketResult><Contents><Key>a&#13;&lt;b</Key>"), "{document}");
            assert!(document.ends_with(&format!("</Contents>{rest}")), "{document}");
        }
    }

    proptest! {
        #[test]
        fn an_entry_says_what_s3s_would_write(
            key in "[a-z<>&\"' +%/ü]{1,20}",
            (stamp, length, is_encoded) in any::<(u64, u32, bool)>(),
        ) {
            let encoding = if is_encoded { Encoding::Url } else { Encoding::Literal };
            let (tags, owner) = (ETags { root: Root([1; 32]), s3: S3ETag::Multipart([2; 16], 3) }, dto::owner(TenantId(7)));
            let object = Object {
                key: Some(encoding.name(&key)),
                e_tag: Some(dto::tag(&tags)),
                last_modified: Some(dto::time(Stamp(stamp))),
                owner: Some(owner),
                size: Some(length.into()),
                storage_class: Some(ObjectStorageClass::from_static(ObjectStorageClass::STANDARD)),
                ..Object::default()
            };
            let mut theirs = Vec::new();
            s3s::xml::Serializer::new(&mut theirs).content("Contents", &object).unwrap();
            let file = ListedFile { key: Key::new(key).unwrap(), stamp: Stamp(stamp), length: length.into(), tags };
            let details = ListingDetails { owner: TenantId(7), entries: Vec::new() };
            prop_assert_eq!(members(ListEntries::new(&[file], &details, encoding, true).0.as_bytes()), members(&theirs));
        }
    }
}
