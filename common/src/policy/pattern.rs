//! Patterns of policies: `*` is any text, also none and also over `/`; `?` is any one character.
//!
//! A pattern is taken apart at its stars, and each piece is looked for once, from left to right: that is linear, however pattern and text
//! are made. Only a piece with a `?` in it is tried at each place, and [`Steps`] bound how long.

use memchr::memmem;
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

/// Whether a pattern matches `text`.
pub(crate) fn matches(pattern: &str, text: &str, steps: &Steps) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return behind(pattern, text, steps) == Some("") };
    let Some(mut text) = behind(start, text, steps) else { return false };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    for piece in middle.split('*').filter(|piece| !piece.is_empty()) {
        let Some(left) = behind_first(piece, text, steps) else { return false };
        text = left;
    }
    let Some(last) = end.chars().count().checked_sub(1) else { return true };
    let start = text.char_indices().rev().nth(last).map(|(start, _)| start);
    start.is_some_and(|start| behind(end, &text[start..], steps) == Some(""))
}

/// What follows a piece that `text` begins with. A piece has no stars.
fn behind<'a>(piece: &str, text: &'a str, steps: &Steps) -> Option<&'a str> {
    if !piece.contains('?') {
        return text.strip_prefix(piece).filter(|_| steps.take(1 + piece.len() / 16));
    }
    let mut left = text.chars();
    let fits = |wanted: char| left.next().is_some_and(|found| wanted == '?' || wanted == found) && steps.take(1);
    piece.chars().all(fits).then_some(left.as_str())
}

/// What follows the first match of a piece in `text`.
fn behind_first<'a>(piece: &str, text: &'a str, steps: &Steps) -> Option<&'a str> {
    if !piece.contains('?') {
        let end = memmem::find(text.as_bytes(), piece.as_bytes()).map(|start| start + piece.len());
        // Getting ready to look is the larger part of looking at little.
        let may_go_on = steps.take(16 + end.unwrap_or(text.len()) / 16);
        return end.filter(|_| may_go_on).map(|end| &text[end..]);
    }
    text.char_indices().take_while(|_| steps.take(1)).find_map(|(start, _)| behind(piece, &text[start..], steps))
}

/// Whether a pattern matches any text that begins with `start`.
pub(crate) fn reaches(pattern: &str, start: &str) -> bool {
    let mut start = start.chars();
    for wanted in pattern.chars() {
        match start.next() {
            _ if wanted == '*' => return true,
            Some(found) if wanted != '?' && wanted != found => return false,
            Some(_) => {}
            None => return true,
        }
    }
    start.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::POLICY_STEPS_MAX;
    use proptest::prelude::*;

    fn matches(pattern: &str, text: &str) -> bool {
        super::matches(pattern, text, &Steps::new(POLICY_STEPS_MAX))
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
