//! What a file's name means in HTTP: the media type that it suggests for uploads that state none, and the name of a download.
//!
//! Only the name counts, never the bytes: a file gets the same type by every way in, before any byte is read.

/// The type for the extension of a key's last component, in any case; `None` if it has none or an unknown one. Text gets no
/// `charset`, which a name cannot tell.
pub fn content_type_of(key: &str) -> Option<&'static str> {
    let name = key.rsplit('/').next()?;
    let (_, extension) = name.rsplit_once('.').filter(|(stem, _)| !stem.is_empty())?;
    mime_guess::from_ext(extension).first_raw().filter(|known| *known != "application/octet-stream")
}

/// The `Content-Disposition` that makes a browser save a download as `name` (RFC 6266). All of it is ASCII, and no name can end it early.
pub fn attachment(name: &str) -> String {
    let is_plain =
        |character: char| character == ' ' || (character.is_ascii_graphic() && !"\"\\%;".contains(character));
    let plain: String = name.chars().map(|character| if is_plain(character) { character } else { '_' }).collect();
    let exact = percent_encoding::utf8_percent_encode(name, percent_encoding::NON_ALPHANUMERIC);
    let exact = if plain == name { String::new() } else { format!("; filename*=UTF-8''{exact}") };
    format!("attachment; filename=\"{plain}\"{exact}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_download_stays_a_name() {
        assert_eq!(attachment("Q1 report.pdf"), "attachment; filename=\"Q1 report.pdf\"");
        assert_eq!(attachment("é\"\r\n"), "attachment; filename=\"____\"; filename*=UTF-8''%C3%A9%22%0D%0A");
    }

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
