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
            Event::CData(text) => written.extend(text.iter().flat_map(|byte| escaped(*byte))),
            Event::Eof => return Ok(written),
            _ => written.extend_from_slice(&document[start..end]),
        }
        start = end;
    }
}

/// The well-formed document without the elements of a name.
pub(super) fn without_elements(document: Vec<u8>, name: &str) -> Vec<u8> {
    if memchr::memmem::find(&document, name.as_bytes()).is_none() {
        return document;
    }
    let mut reader = Reader::from_reader(document.as_slice());
    let mut written = Vec::with_capacity(document.len());
    let (mut start, mut is_in) = (0, false);
    while let Ok(event) = reader.read_event() {
        let end = usize::try_from(reader.buffer_position()).unwrap_or(usize::MAX).min(document.len());
        let is_dropped = match &event {
            Event::Start(tag) if tag.name().as_ref() == name.as_bytes() => {
                is_in = true;
                true
            }
            Event::End(tag) if tag.name().as_ref() == name.as_bytes() => std::mem::take(&mut is_in),
            Event::Empty(tag) => is_in || tag.name().as_ref() == name.as_bytes(),
            Event::Eof => break,
            _ => is_in,
        };
        if !is_dropped {
            written.extend_from_slice(&document[start..end]);
        }
        start = end;
    }
    written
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
    let is_wrong = |letter: char| matches!(letter, '\0'..='\x08' | '\x0b'..='\x1f' | '\u{fffe}' | '\u{ffff}');
    let is_listing = LISTINGS.iter().any(|name| document.contains(name));
    let mut written = String::with_capacity(document.len() + 64);
    for letter in document.chars() {
        match letter {
            '\r' => written.push_str("&#13;"),
            letter if is_wrong(letter) && !is_listing => written.push(char::REPLACEMENT_CHARACTER),
            letter => written.push(letter),
        }
    }
    Cow::Owned(written)
}

/// Whether there may be such a character. Checks many bytes at a time: listings are long, and almost none has one.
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
    fn an_element_is_taken_out_with_all_that_is_in_it() {
        for (text, left) in [
            ("<a><b>x<c/></b ><c>y</c><b/></a>", "<a><c>y</c></a>"),
            ("<a><bb>b</bb></a>", "<a><bb>b</bb></a>"),
            ("<a>x</a>", "<a>x</a>"),
        ] {
            assert_eq!(without_elements(text.as_bytes().to_vec(), "b"), left.as_bytes(), "{text}");
        }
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
