//! Text in XML 1.0, where `s3s` reads and writes it wrong: CDATA is text (2.7), a carriage return must be written as a reference (2.11), and other
//! control characters cannot be written at all (2.2).

use super::error::error;
use quick_xml::Reader;
use quick_xml::events::Event;
use s3s::{S3ErrorCode, S3Result};
use std::borrow::Cow;

const CDATA: &[u8] = b"<![CDATA[";

/// The document with its CDATA written as text, which `s3s` would leave out.
pub(super) fn without_cdata(document: Vec<u8>) -> S3Result<Vec<u8>> {
    if memchr::memmem::find(&document, CDATA).is_none() {
        return Ok(document);
    }
    let malformed = || error(S3ErrorCode::MalformedXML, "The XML you provided was not well-formed");
    let mut reader = Reader::from_reader(document.as_slice());
    let mut written = Vec::with_capacity(document.len());
    let mut start = 0;
    loop {
        let event = reader.read_event().map_err(|_| malformed())?;
        let end = usize::try_from(reader.buffer_position()).ok().filter(|end| *end <= document.len());
        let end = end.ok_or_else(malformed)?;
        match event {
            Event::CData(text) => written.extend(text.bytes().flat_map(escaped)),
            Event::Eof => return Ok(written),
            _ => written.extend_from_slice(&document[start..end]),
        }
        start = end;
    }
}

fn escaped(byte: u8) -> impl Iterator<Item = u8> {
    let (reference, itself): (&[u8], _) = match byte {
        b'&' => (b"&amp;", None),
        b'<' => (b"&lt;", None),
        other => (b"", Some(other)),
    };
    reference.iter().copied().chain(itself)
}

/// Listings of names. Programs that do not ask for them URL-encoded, such as rclone, read other control characters in them all the same, and
/// would look for a name with a mark in it in vain.
const LISTINGS: [&str; 2] = ["<ListBucketResult", "<ListVersionsResult"];

/// A document of `s3s` as XML: a carriage return as a reference, and but for listings a mark in place of each character that XML has no way to
/// write.
pub(super) fn written(document: &str) -> Cow<'_, str> {
    if !may_have_wrong(document.as_bytes()) {
        return Cow::Borrowed(document);
    }
    let is_listing = LISTINGS.iter().any(|name| document.contains(name));
    let mut written = String::with_capacity(document.len() + 64);
    for letter in document.chars() {
        match letter {
            '\r' => written.push_str("&#13;"),
            letter if is_unwritable(letter) && !is_listing => written.push(char::REPLACEMENT_CHARACTER),
            letter => written.push(letter),
        }
    }
    Cow::Owned(written)
}

/// The message of an error with a mark in place of each character that XML has no way to write. `s3s` would answer with an internal error instead.
pub(super) fn writable(message: Cow<'static, str>) -> Cow<'static, str> {
    if message.contains(is_unwritable) { message.replace(is_unwritable, "\u{fffd}").into() } else { message }
}

fn is_unwritable(letter: char) -> bool {
    matches!(letter, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}')
}

/// Whether there may be such a character, or a carriage return. Checks many bytes at a time: listings are long, and almost none has one.
fn may_have_wrong(document: &[u8]) -> bool {
    let is_control = |byte: &u8| *byte < b' ' && *byte != b'\t' && *byte != b'\n';
    let has_control = |bytes: &[u8]| bytes.iter().fold(false, |found, byte| found | is_control(byte));
    let is_no_letter = |at: usize| ["\u{fffe}", "\u{ffff}"].iter().any(|it| document[at..].starts_with(it.as_bytes()));
    // Both begin with this byte.
    document.chunks(256).any(has_control) || memchr::memchr_iter(0xef, document).any(is_no_letter)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use s3s::dto::Delete;
    use s3s::xml::{Deserialize as _, Deserializer};

    fn key(text: &str) -> String {
        let document = format!("<Delete><Object><Key>{text}</Key></Object></Delete>");
        let document = without_cdata(document.into_bytes()).unwrap();
        Delete::deserialize(&mut Deserializer::new(&document)).unwrap().objects[0].key.clone()
    }

    #[test]
    fn cdata_is_text_wherever_it_stands() {
        for (text, right) in [
            ("foo<![CDATA[bar]]>", "foobar"),
            ("<![CDATA[foo]]>bar", "foobar"),
            ("<![CDATA[a&amp;<b>]]>&amp;", "a&amp;<b>&"),
            ("a<![CDATA[]]>b", "ab"),
            ("<![CDATA[]]]]><![CDATA[>]]>", "]]>"),
            ("a<!-- <![CDATA[no]]> -->b<![CDATA[c]]>", "abc"),
        ] {
            assert_eq!(key(text), right, "{text}");
        }
        for bad in ["<a><![CDATA[b</a>", "<a><![CDATA[b]]></b>"] {
            assert!(without_cdata(bad.as_bytes().to_vec()).is_err(), "{bad}");
        }
        assert_eq!(without_cdata(b"<a> b</a>".to_vec()).unwrap(), b"<a> b</a>");
    }

    #[test]
    fn what_xml_cannot_have_is_not_written() {
        assert_eq!(written("<Key>a\rb\n\tc</Key>"), "<Key>a&#13;b\n\tc</Key>");
        assert_eq!(written("a\x01b\0\x1f\u{ffff}é\u{7f}"), "a\u{fffd}b\u{fffd}\u{fffd}\u{fffd}é\u{7f}");
        assert!(matches!(written("<Key>a b</Key>"), Cow::Borrowed(_)));
    }

    proptest! {
        #[test]
        fn any_text_can_be_in_cdata(text in "[ -~äö]{0,40}") {
            prop_assume!(!text.contains("]]>"));
            prop_assert_eq!(key(&format!("<![CDATA[{text}]]>")), text);
        }
    }
}
