//! S3 documents as element trees: enough to read a store's responses.

use cairn_common::bucket::Tags;
use percent_encoding::percent_decode_str;
use quick_xml::Reader;
use quick_xml::events::Event;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Maximum nesting depth of elements. S3's are nested six deep.
const DEPTH_MAX: usize = 32;

/// An element: its name without namespace, the text in it, and the elements in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Element {
    /// Its name.
    pub name: String,
    text: String,
    /// What is in it, in order.
    pub elements: Vec<Element>,
}

impl Element {
    /// Reads a document; the message says what is wrong with it.
    pub fn parse(text: &[u8]) -> Result<Element, String> {
        let mut reader = Reader::from_reader(text);
        // The last one is the innermost that is open; the first holds the document.
        let mut open = vec![Element::default()];
        loop {
            let event = reader.read_event().map_err(|error| error.to_string())?;
            let innermost = open.last_mut().expect("the first one stays");
            match event {
                Event::Start(start) => {
                    if open.len() > DEPTH_MAX {
                        return Err("its elements are nested too deeply".to_owned());
                    }
                    open.push(Element::named(start.local_name().as_ref()));
                }
                Event::Empty(start) => innermost.elements.push(Element::named(start.local_name().as_ref())),
                Event::End(_) => {
                    let ended = open.pop().expect("the reader checks that it was begun");
                    open.last_mut().ok_or("an element ends that was not begun")?.elements.push(ended);
                }
                Event::Text(text) => innermost.text.push_str(&text),
                Event::CData(text) => innermost.text.push_str(&text),
                Event::GeneralRef(reference) => {
                    let named = || quick_xml::escape::resolve_predefined_entity(&reference);
                    match reference.resolve_char_ref().map_err(|error| error.to_string())? {
                        Some(character) => innermost.text.push(character),
                        None => innermost.text.push_str(named().ok_or("an entity in it is not known")?),
                    }
                }
                Event::Eof => break,
                Event::Comment(_) | Event::Decl(_) | Event::PI(_) | Event::DocType(_) => {}
            }
        }
        match (open.len(), open.remove(0).elements.pop()) {
            (1, Some(document)) => Ok(document),
            _ => Err("it ends too early".to_owned()),
        }
    }

    /// Of a listing: a name as it stands in it, decoded if the listing is encoded. That is done as in forms.
    pub fn listed_name(&self, text: &str) -> String {
        // Most names have nothing to decode, and the page has a thousand elements to look through.
        if !text.contains(['%', '+']) || self.text_of("EncodingType") != Some("url") {
            return text.to_owned();
        }
        percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
    }

    /// Of an entry of a listing: its time, in milliseconds since 1970; 0 if it has none.
    pub fn modified_ms(&self) -> u64 {
        let time = OffsetDateTime::parse(self.text_of("LastModified").unwrap_or_default().trim(), &Rfc3339);
        time.ok().and_then(|time| u64::try_from(time.unix_timestamp_nanos() / 1_000_000).ok()).unwrap_or(0)
    }

    /// Of a document of tags: these.
    pub fn tags(&self) -> Tags {
        let text = |tag: &Element, name| tag.text_of(name).unwrap_or_default().to_owned();
        let tags = self.get("TagSet").into_iter().flat_map(|set| set.all("Tag"));
        tags.map(|tag| (text(tag, "Key"), text(tag, "Value"))).collect()
    }

    /// The document, without attributes and namespaces.
    pub(crate) fn to_xml(&self) -> String {
        let inner = match self.elements.is_empty() {
            true => quick_xml::escape::escape(&self.text).into_owned(),
            false => self.elements.iter().map(Element::to_xml).collect(),
        };
        format!("<{0}>{inner}</{0}>", self.name)
    }

    /// Takes out the elements of a name at any depth, and returns them.
    pub(crate) fn remove(&mut self, name: &str) -> Vec<Element> {
        let mut removed: Vec<Element> = self.elements.extract_if(.., |element| element.name == name).collect();
        removed.extend(self.elements.iter_mut().flat_map(|element| element.remove(name)));
        removed
    }

    fn named(name: &str) -> Element {
        Element { name: name.to_owned(), ..Element::default() }
    }

    /// The first element of that name in it.
    pub fn get(&self, name: &str) -> Option<&Element> {
        self.all(name).next()
    }

    /// All elements of that name in it.
    pub fn all(&self, name: &str) -> impl Iterator<Item = &Element> {
        self.elements.iter().filter(move |element| element.name == name)
    }

    /// The text of the first element of that name in it.
    pub fn text_of(&self, name: &str) -> Option<&str> {
        self.get(name).map(Element::text)
    }

    /// The text in it.
    pub fn text(&self) -> &str {
        &self.text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_decoded_as_forms_are_where_the_listing_says_so() {
        let name = |page: &str| Element::parse(page.as_bytes()).unwrap().listed_name("a+b%2Bc/%C3%BC%01");
        assert_eq!(name("<List><EncodingType>url</EncodingType></List>"), "a b+c/ü\u{1}");
        assert_eq!(name("<List/>"), "a+b%2Bc/%C3%BC%01");
    }

    #[test]
    fn documents_are_read_with_whatever_names_are_in_them() {
        let text =
            "<?xml version=\"1.0\"?>\n<s3:R xmlns:s3=\"x\"><K>a &amp;&#x3c;b <![CDATA[<c>]]></K><E/><K>2</K></s3:R>";
        let document = Element::parse(text.as_bytes()).unwrap();
        assert_eq!((document.name.as_str(), document.text_of("K")), ("R", Some("a &<b <c>")));
        assert_eq!((document.all("K").count(), document.text_of("E"), document.text_of("X")), (2, Some(""), None));
        for bad in ["", "<a>", "<a></b>", "text", "<a>&what;</a>"] {
            assert!(Element::parse(bad.as_bytes()).is_err(), "{bad}");
        }
        assert!(Element::parse("<a>".repeat(100).as_bytes()).is_err());
    }
}
