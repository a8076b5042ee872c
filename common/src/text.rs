//! Text files as users save them: with a byte-order mark, in UTF-16, with the line ends of another system.
//!
//! Keys, tokens, certificates, policies and settings all come in such files, and what reads them knows plain UTF-8 alone. Everything
//! that a user wrote is read here.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

/// Most bytes of a text file: a bundle of certificates has a few hundred thousand.
const TEXT_MAX_BYTES: u64 = 16 << 20;

/// Reads a text file. An error says what is wrong with it, and in which line.
pub fn read_text(path: &Path) -> io::Result<String> {
    read_text_from(File::open(path)?)
}

/// The same of any source, such as standard input.
pub fn read_text_from(source: impl io::Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(TEXT_MAX_BYTES + 1).read_to_end(&mut bytes)?;
    decode_text(bytes)
}

/// A path from a file of settings, where `~` in front is the home directory, as for ssh and git. If the path exists as it is written, it
/// stays: releases before 0.3.0 made a directory `~`, and a cluster may be in it.
pub fn expand_home(path: PathBuf) -> PathBuf {
    match (path.strip_prefix("~"), std::env::home_dir()) {
        (Ok(below), Some(home)) if !path.exists() => home.join(below),
        _ => path,
    }
}

/// The text of such a file: UTF-8 without a byte-order mark, its lines ended by `\n`.
pub fn decode_text(bytes: Vec<u8>) -> io::Result<String> {
    let wrong = |reason: String| io::Error::new(io::ErrorKind::InvalidData, reason);
    if bytes.len() as u64 > TEXT_MAX_BYTES {
        return Err(wrong(format!(
            "it is larger than {} MiB, which no text is that belongs here",
            TEXT_MAX_BYTES >> 20
        )));
    }
    let text = match bytes[..] {
        [0xff, 0xfe, ref rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, ref rest @ ..] => utf16(rest, u16::from_be_bytes),
        // Without a mark: what is meant for us begins with a letter, a quote or a dash.
        [1..=255, 0, ..] => utf16(&bytes, u16::from_le_bytes),
        [0, 1..=255, ..] => utf16(&bytes, u16::from_be_bytes),
        _ => String::from_utf8(bytes).map_err(|error| {
            let line =
                1 + error.as_bytes()[..error.utf8_error().valid_up_to()].iter().filter(|byte| **byte == b'\n').count();
            format!("line {line} is not UTF-8: save the file as UTF-8")
        }),
    };
    let text = text.map_err(wrong)?;
    Ok(text.strip_prefix('\u{feff}').unwrap_or(&text).replace("\r\n", "\n"))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, String> {
    let units = bytes.as_chunks().0.iter().copied().map(unit);
    let text: Result<String, _> = char::decode_utf16(units).collect();
    match text {
        Ok(text) if bytes.len().is_multiple_of(2) => Ok(text),
        _ => Err("it looks like UTF-16 and is damaged: save the file as UTF-8".to_owned()),
    }
}

/// What to say of a text that does not parse, if word processors' quotation marks are the likely cause.
pub fn curly_quotes(text: &str) -> Option<String> {
    let (number, line) = text
        .lines()
        .enumerate()
        .find(|(_, line)| line.contains(['\u{201c}', '\u{201d}', '\u{201e}', '\u{2018}', '\u{2019}']))?;
    let quote = line.chars().find(|character| ('\u{2018}'..='\u{201e}').contains(character))?;
    Some(format!("line {} has the quotation mark {quote}, where a plain \" or ' is needed", number + 1))
}

/// A text as one word of a shell's command line. Every name and path in a command that Cairn prints goes through this.
pub fn shell_word(text: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "_-./:@%+=,".contains(character);
    if !text.is_empty() && text.chars().all(is_plain) {
        text.to_owned()
    } else {
        // No backslash: what is escaped for a terminal would have it twice.
        format!("'{}'", text.replace('\'', "'\"'\"'"))
    }
}

/// The same for a path.
pub fn shell_path(path: &Path) -> String {
    shell_word(&path.to_string_lossy())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_the_same_however_it_was_saved() {
        let text = "k\u{e4}se:1\nb:2\n";
        let wide = |mark: &[u8], unit: fn(u16) -> [u8; 2]| {
            [mark.to_vec(), text.encode_utf16().flat_map(unit).collect()].concat()
        };
        for bytes in [
            text.as_bytes().to_vec(),
            format!("\u{feff}{text}").into_bytes(),
            text.replace('\n', "\r\n").into_bytes(),
            wide(&[0xff, 0xfe], u16::to_le_bytes),
            wide(&[0xfe, 0xff], u16::to_be_bytes),
            wide(&[], u16::to_le_bytes),
            wide(&[], u16::to_be_bytes),
        ] {
            assert_eq!(decode_text(bytes.clone()).unwrap(), text, "{bytes:?}");
        }
        assert_eq!((decode_text(vec![]).unwrap(), decode_text(vec![b'a']).unwrap()), (String::new(), "a".to_owned()));
    }

    #[test]
    fn what_is_no_text_is_told_with_its_line() {
        let told = |bytes: &[u8]| decode_text(bytes.to_vec()).unwrap_err().to_string();
        assert!(told(b"a\nb\nk\xe4se").starts_with("line 3 is not UTF-8"));
        assert!(told(&[0xff, 0xfe, b'a']).contains("UTF-16"));
        assert!(
            curly_quotes("{\n  \u{201c}a\u{201d}: 1}").unwrap().starts_with("line 2 has the quotation mark \u{201c}")
        );
        assert_eq!(curly_quotes("{\"a\": 1}"), None);
    }
}
