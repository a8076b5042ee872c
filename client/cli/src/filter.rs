//! `--include` and `--exclude`: which files of a directory or a prefix are selected.
//!
//! A file is selected if no exclude matches it or a directory above it and, where there are includes, one of them matches it; their order is
//! irrelevant. A pattern without a slash is compared with the last component, one with a slash with the whole name below the source. `*` and
//! `?` stay within a component, `**` crosses them. One that ends with a slash matches only directories, with their contents.

use crate::failure::{Exit, Failure};
use clap::Args;
use glob::{MatchOptions, Pattern};

/// The options as they are given.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FilterArgs {
    /// Only names that match (quote it; may be repeated)
    #[arg(long, value_name = "PATTERN")]
    include: Vec<String>,
    /// Skip names that match, and the contents of directories that match; wins over --include
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<String>,
}

/// The patterns, checked.
#[derive(Clone, Debug, Default)]
pub(crate) struct Filter {
    include: Vec<Rule>,
    exclude: Vec<Rule>,
}

/// How all patterns are compared.
pub(crate) const OPTIONS: MatchOptions =
    MatchOptions { case_sensitive: true, require_literal_separator: true, require_literal_leading_dot: false };

impl FilterArgs {
    /// Checks the patterns.
    pub(crate) fn build(&self) -> Result<Filter, Failure> {
        let rules = |texts: &[String]| texts.iter().map(|text| Rule::new(text)).collect::<Result<Vec<Rule>, Failure>>();
        let (include, mut exclude) = (rules(&self.include)?, rules(&self.exclude)?);
        // A directory whose contents are all excluded need not be read.
        let folders = self.exclude.iter().filter_map(|text| text.strip_suffix("/**"));
        for text in folders.filter(|text| !text.is_empty()) {
            exclude.push(Rule { is_folder: true, is_whole: true, ..Rule::new(text)? });
        }
        Ok(Filter { include, exclude })
    }
}

#[derive(Clone, Debug)]
struct Rule {
    pattern: Pattern,
    /// Compared with the whole name.
    is_whole: bool,
    /// Matches only directories.
    is_folder: bool,
}

impl Rule {
    fn new(text: &str) -> Result<Rule, Failure> {
        let (name, is_folder) = text.strip_suffix('/').map_or((text, false), |name| (name, true));
        let pattern = Pattern::new(name);
        let pattern = pattern.map_err(|error| Failure::new(Exit::Usage, format!("pattern {text:?}: {error}")))?;
        Ok(Rule { pattern, is_whole: name.contains('/'), is_folder })
    }

    fn matches(&self, name: &str) -> bool {
        let compared = if self.is_whole { name } else { name.rsplit('/').next().unwrap_or(name) };
        self.pattern.matches_with(compared, OPTIONS)
    }

    /// Whether it matches a directory above the name.
    fn matches_above(&self, name: &str) -> bool {
        name.match_indices('/').any(|(slash, _)| self.matches(&name[..slash]))
    }
}

impl Filter {
    /// Whether everything takes part.
    pub(crate) fn is_empty(&self) -> bool {
        self.include.is_empty() && self.exclude.is_empty()
    }

    /// Whether the file called `name` below its source is selected. A directory marker ends with a slash.
    pub(crate) fn takes(&self, name: &str) -> bool {
        let is_included = |rule: &Rule| if rule.is_folder { rule.matches_above(name) } else { rule.matches(name) };
        !self.leaves_out(name) && (self.include.is_empty() || self.include.iter().any(is_included))
    }

    /// Whether `name` is excluded, be it a file or a directory.
    pub(crate) fn leaves_out(&self, name: &str) -> bool {
        self.exclude.iter().any(|rule| rule.matches_above(name) || !rule.is_folder && rule.matches(name))
    }

    /// Whether everything in the directory called `name` is excluded.
    pub(crate) fn leaves_out_folder(&self, name: &str) -> bool {
        self.exclude.iter().any(|rule| rule.matches_above(name) || rule.matches(name))
    }
}

#[cfg(test)]
impl Filter {
    /// A filter of these patterns.
    pub(crate) fn of(include: &[&str], exclude: &[&str]) -> Filter {
        let own = |patterns: &[&str]| patterns.iter().map(ToString::to_string).collect();
        FilterArgs { include: own(include), exclude: own(exclude) }.build().unwrap()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filter(include: &[&str], exclude: &[&str]) -> Filter {
        Filter::of(include, exclude)
    }

    #[test]
    fn exclude_wins_and_order_means_nothing() {
        assert!(filter(&[], &[]).takes("a/b.txt"));
        let logs = filter(&["*.log", "*.txt"], &["secret*"]);
        assert!(logs.takes("a/b.log") && logs.takes("b.txt"));
        assert!(!logs.takes("a/secret.log") && !logs.takes("a/b.jpg"));
    }

    #[test]
    fn a_pattern_with_a_slash_sees_the_whole_name() {
        let below = filter(&["a/**/*.rs"], &[]);
        assert!(below.takes("a/b/c/d.rs") && below.takes("a/d.rs") && !below.takes("b/a/d.rs"));
        assert!(!filter(&["a/*.rs"], &[]).takes("a/b/c.rs"));
        assert!(!filter(&[], &["target/**"]).takes("target/x/y"));
        assert!(filter(&["?"], &[]).takes("x/é") && !filter(&["?"], &[]).takes("éé"));
    }

    #[test]
    fn a_name_that_is_left_out_may_be_a_folder() {
        for pattern in [".ssh", ".ssh/", ".ssh/**", ".s*", "**/.ssh"] {
            let without = filter(&[], &[pattern]);
            assert!(
                !without.takes(".ssh/id") && !without.takes(".ssh/a/b") && without.leaves_out_folder(".ssh"),
                "{pattern}"
            );
            assert!(
                !without.takes(".ssh/") && without.takes("ssh/id") && !without.leaves_out_folder("ssh"),
                "{pattern}"
            );
        }
        let modules = filter(&[], &["node_modules/", "a/b"]);
        assert!(!modules.takes("app/node_modules/x/f") && modules.takes("node_modules"));
        assert!(!modules.takes("a/b/c") && !modules.takes("a/b") && modules.takes("x/a/b/c"));
    }

    #[test]
    fn what_is_wanted_is_a_file_unless_a_slash_says_a_folder() {
        assert!(!filter(&["tmp*"], &[]).takes("tmp1/f") && filter(&["tmp*/"], &[]).takes("x/tmp1/f"));
        assert!(!filter(&["tmp/"], &[]).takes("tmp") && !filter(&["tmp/"], &["tmp/f"]).takes("tmp/f"));
    }

    #[test]
    fn a_bad_pattern_is_a_usage_error() {
        let bad = FilterArgs { include: vec!["a[".to_owned()], exclude: Vec::new() };
        assert_eq!(bad.build().unwrap_err().exit, Exit::Usage);
    }
}
