//! The media type that a file's name suggests, for uploads that state none.
//!
//! Only the name counts, never the bytes: a file gets the same type by every way in, before any byte is read.

/// The type for the extension of a key's last component, in any case; `None` if it has none or an unknown one. Text gets no
/// `charset`, which a name cannot tell.
pub fn content_type_of(key: &str) -> Option<&'static str> {
    let name = key.rsplit('/').next()?;
    let (_, extension) = name.rsplit_once('.').filter(|(stem, _)| !stem.is_empty())?;
    mime_guess::from_ext(extension).first_raw().filter(|known| *known != "application/octet-stream")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_extension_of_the_last_component_gives_the_type() {
        for (key, expected) in [
            ("site/index.html", "text/html"),
            ("a.css", "text/css"),
            ("a.min.js", "text/javascript"),
            ("IMG_1.JPG", "image/jpeg"),
            ("a.svg", "image/svg+xml"),
            ("a.wasm", "application/wasm"),
            ("a.mp4", "video/mp4"),
            ("a.tar.gz", "application/gzip"),
        ] {
            assert_eq!(content_type_of(key), Some(expected), "{key}");
        }
        for key in ["", "html", ".html", "d/.html", "a.html/", "a.html/b", "a.", "a.no-such-type", "a.bin"] {
            assert_eq!(content_type_of(key), None, "{key}");
        }
    }
}
