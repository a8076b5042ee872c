//! Long messages in lines that fit a terminal.

use crate::units::printable;
use unicode_width::UnicodeWidthStr as _;

/// Columns that text is wrapped at.
const WIDTH: usize = 100;

/// `text` behind `head`, in lines that end with a line break. A command stays on one line, so that it can be copied: what is in backticks,
/// and all that follows `: cairn`.
pub(crate) fn wrapped(head: &str, text: &str) -> String {
    let (mut words, mut in_backticks, mut in_tail) = (Vec::<String>::new(), false, false);
    for word in printable(text).split(' ') {
        let follows_colon = words.last().is_some_and(|last| last.ends_with(':'));
        match words.last_mut().filter(|_| in_backticks || in_tail) {
            Some(last) => *last = format!("{last} {word}"),
            None => words.push(word.to_owned()),
        }
        in_backticks ^= word.matches('`').count() % 2 == 1;
        in_tail |= follows_colon && word == "cairn";
    }
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        match lines.last_mut() {
            Some(line) if line.width() + 1 + word.width() <= WIDTH => *line = format!("{line} {word}"),
            Some(_) => lines.push(format!("{}{word}", " ".repeat(head.len()))),
            None => lines.push(format!("{head}{word}")),
        }
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_short_and_commands_stay_whole() {
        for words in 1..40 {
            let text = format!("{}run `cairn admin node rm a` or: cairn admin node replace a", "word ".repeat(words));
            let shown = wrapped("- ", &text);
            assert!(shown.lines().all(|line| line.len() <= WIDTH), "{shown}");
            assert!(
                shown.contains("`cairn admin node rm a`") && shown.contains("cairn admin node replace a"),
                "{shown}"
            );
            assert_eq!(shown.replace("\n  ", " "), format!("- {text}\n"));
        }
    }
}
