//! Patterns of policies: `*` is any text, also none and also over `/`; `?` is any one character.
//!
//! A pattern is taken apart at its stars, and each piece is looked for once, from left to right: that is linear, however pattern and text
//! are made. Only a piece with a `?` in it is tried at each place, and [`Steps`] bound how long.

use memchr::{memchr, memmem};
use std::cell::Cell;

/// The remaining budget for evaluating a request. If it runs out, the request is denied: see [`Steps::are_spent`].
#[derive(Debug)]
pub(crate) struct Steps(Cell<u32>);

impl Steps {
    pub(crate) fn new(most: u32) -> Steps {
        Steps(Cell::new(most))
    }

    /// Takes so many steps. `false`: there are not as many, and none from here on.
    pub(super) fn take(&self, steps: usize) -> bool {
        let left = u32::try_from(steps).ok().and_then(|steps| self.0.get().checked_sub(steps));
        self.0.set(left.unwrap_or(0));
        left.is_some()
    }

    /// Whether something was not looked at, so that nothing follows from what was found.
    pub(crate) fn are_spent(&self) -> bool {
        self.0.get() == 0
    }
}

/// The wildcards. No text has these bytes, so that nothing that is put into a pattern as text can be one.
const ANY_TEXT: u8 = 0xff;
const ANY_CHARACTER: u8 = 0xfe;

/// UTF-8, with wildcards between its characters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Pattern(Vec<u8>);

impl Pattern {
    /// A pattern as policies write it.
    pub(super) fn new(written: &str) -> Pattern {
        let byte = |byte| match byte {
            b'*' => ANY_TEXT,
            b'?' => ANY_CHARACTER,
            byte => byte,
        };
        Pattern(written.bytes().map(byte).collect())
    }

    /// One that matches this text alone.
    pub(super) fn literal(text: &str) -> Pattern {
        Pattern(text.into())
    }

    pub(super) fn append(&mut self, other: &Pattern) {
        self.0.extend_from_slice(&other.0);
    }

    /// The text before its first wildcard.
    pub(super) fn start(&self) -> &str {
        self.0.utf8_chunks().next().map_or("", |chunk| chunk.valid())
    }

    /// Its text, if it has no wildcard.
    pub(super) fn as_literal(&self) -> Option<&str> {
        str::from_utf8(&self.0).ok()
    }

    /// Whether it demands any character in particular.
    pub(super) fn has_text(&self) -> bool {
        self.0.iter().any(|byte| *byte < ANY_CHARACTER)
    }

    pub(super) fn matches(&self, text: &str, steps: &Steps) -> bool {
        matches(&self.0, text, steps)
    }

    /// Whether each of the six parts of an ARN matches: no `*` goes across two parts.
    pub(super) fn matches_arn(&self, arn: &str, steps: &Steps) -> bool {
        let (wanted, parts) = (|| self.0.splitn(6, |byte| *byte == b':'), || arn.splitn(6, ':'));
        wanted().count() == 6
            && parts().count() == 6
            && wanted().zip(parts()).all(|(one, part)| matches(one, part, steps))
    }

    /// Whether it matches a text that begins with `start`.
    pub(super) fn reaches(&self, start: &str) -> bool {
        match split(&self.0) {
            Some((first, _)) => agrees(first, start).is_some(),
            None => agrees(&self.0, start) == Some(""),
        }
    }

    /// Whether it matches every text that begins with `start`.
    pub(super) fn covers(&self, start: &str, steps: &Steps) -> bool {
        self.0.last() == Some(&ANY_TEXT) && self.matches(start, steps)
    }

    /// Whether it matches a beginning of `text`.
    pub(super) fn begins(&self, text: &str, steps: &Steps) -> bool {
        matches(&[&self.0[..], &[ANY_TEXT]].concat(), text, steps)
    }

    pub(super) fn has_slash(&self) -> bool {
        self.0.contains(&b'/')
    }
}

/// What is before and behind the first star.
fn split(pattern: &[u8]) -> Option<(&[u8], &[u8])> {
    memchr(ANY_TEXT, pattern).map(|star| (&pattern[..star], &pattern[star + 1..]))
}

/// The characters of a piece, which has no stars. `None` is any character.
fn characters(piece: &[u8]) -> impl Iterator<Item = Option<char>> {
    // One at a time: a comparison that fails early must not pay for the length of the piece.
    let is_continuation = |byte: u8| byte & 0xc0 == 0x80;
    piece.chunk_by(move |_, next| is_continuation(*next)).map(|bytes| str::from_utf8(bytes).ok()?.chars().next())
}

fn matches(pattern: &[u8], text: &str, steps: &Steps) -> bool {
    let Some((start, rest)) = split(pattern) else { return behind(pattern, text, steps) == Some("") };
    let Some(mut text) = behind(start, text, steps) else { return false };
    let mut pieces = rest.split(|byte| *byte == ANY_TEXT);
    let end = pieces.next_back().unwrap_or_default();
    for piece in pieces.filter(|piece| !piece.is_empty()) {
        let Some(left) = behind_first(piece, text, steps) else { return false };
        text = left;
    }
    let Some(last) = characters(end).count().checked_sub(1) else { return true };
    let start = text.char_indices().rev().nth(last).map(|(start, _)| start);
    start.is_some_and(|start| behind(end, &text[start..], steps) == Some(""))
}

/// What follows a piece that `text` begins with.
fn behind<'a>(piece: &[u8], text: &'a str, steps: &Steps) -> Option<&'a str> {
    if !piece.contains(&ANY_CHARACTER) {
        let begins = text.as_bytes().starts_with(piece) && steps.take(1 + piece.len() / 16);
        return begins.then(|| &text[piece.len()..]);
    }
    let mut left = text.chars();
    let fits = |wanted: Option<char>| {
        left.next().is_some_and(|found| wanted.is_none_or(|wanted| wanted == found)) && steps.take(1)
    };
    characters(piece).all(fits).then_some(left.as_str())
}

/// What follows the first match of a piece in `text`.
fn behind_first<'a>(piece: &[u8], text: &'a str, steps: &Steps) -> Option<&'a str> {
    if !piece.contains(&ANY_CHARACTER) {
        let end = memmem::find(text.as_bytes(), piece).map(|start| start + piece.len());
        // Getting ready to look is the larger part of looking at little.
        let may_go_on = steps.take(16 + end.unwrap_or(text.len()) / 16);
        return end.filter(|_| may_go_on).map(|end| &text[end..]);
    }
    text.char_indices().take_while(|_| steps.take(1)).find_map(|(start, _)| behind(piece, &text[start..], steps))
}

/// What is left of `text`, if it agrees with a piece as far as both go.
fn agrees<'a>(piece: &[u8], text: &'a str) -> Option<&'a str> {
    let mut left = text.chars();
    let fits = |wanted: Option<char>| left.next().is_none_or(|found| wanted.is_none_or(|wanted| wanted == found));
    characters(piece).all(fits).then_some(left.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::POLICY_STEPS_MAX;
    use proptest::prelude::*;

    fn matches(pattern: &str, text: &str) -> bool {
        Pattern::new(pattern).matches(text, &Steps::new(POLICY_STEPS_MAX))
    }

    fn reaches(pattern: &str, start: &str) -> bool {
        Pattern::new(pattern).reaches(start)
    }

    #[test]
    fn stars_and_question_marks_stand_for_text() {
        for (pattern, text) in
            [("*", ""), ("a*", "a"), ("a*c", "abcbc"), ("a?c", "aéc"), ("*/*", "a/b/c"), ("**", "x"), ("", "")]
        {
            assert!(matches(pattern, text), "{pattern} {text}");
        }
        for (pattern, text) in [("", "a"), ("?", ""), ("a*c", "ab"), ("a", "ab"), ("a?", "a"), ("A", "a"), ("a*a", "a")]
        {
            assert!(!matches(pattern, text), "{pattern} {text}");
        }
        assert!(reaches("a*", "a/") && reaches("*", "a/") && reaches("a/b", "a/") && reaches("?/*", "a/"));
        assert!(!reaches("a", "a/") && !reaches("b/*", "a/"));
    }

    /// The obvious way, exponential.
    fn slowly(pattern: &[char], text: &[char]) -> bool {
        match (pattern.split_first(), text.split_first()) {
            (None, None) => true,
            (Some((&'*', rest)), _) if slowly(rest, text) => true,
            (Some((&'*', _)), Some((_, left))) => slowly(pattern, left),
            (Some((wanted, rest)), Some((found, left))) => {
                *wanted != '*' && (*wanted == '?' || wanted == found) && slowly(rest, left)
            }
            _ => false,
        }
    }

    proptest! {
        #[test]
        fn matching_is_what_the_obvious_way_finds(pattern in "[aé*?]{0,8}", text in "[aé]{0,8}", more in "[aé]{0,4}") {
            let chars = |text: &str| text.chars().collect::<Vec<char>>();
            let found = matches(&pattern, &text);
            prop_assert_eq!(found, slowly(&chars(&pattern), &chars(&text)));
            if matches(&pattern, &format!("{text}{more}")) {
                prop_assert!(reaches(&pattern, &text));
            }
        }
    }
}
