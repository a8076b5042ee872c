//! `--include` and `--exclude`: which files of a directory or a prefix are selected.
//!
//! A file is selected if no exclude matches it or a directory above it and, where there are includes, one of them matches it; their order is
//! irrelevant. A pattern without a slash is compared with the last component, one with a slash with the whole name below the source. `*` and
//! `?` stay within a component, `**` crosses them. One that ends with a slash matches only directories, with their contents. `/` or `./` in front
//! stands for the source, and so does the whole path of a local one.

use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use cairn_common::text::read_text;
use clap::Args;
use glob::{MatchOptions, Pattern};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Patterns that matched nothing and are named; the others are counted.
const UNMATCHED_NAMED_MAX: usize = 5;

/// The options as they are given.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FilterArgs {
    /// Only names that match (quote it; may be repeated)
    #[arg(long, value_name = "PATTERN")]
    include: Vec<String>,
    /// Skip names that match, and the contents of directories that match; wins over --include
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<String>,
    /// Patterns for --include, one per line
    #[arg(long, value_name = "FILE")]
    include_from: Vec<PathBuf>,
    /// Patterns for --exclude, one per line
    #[arg(long, value_name = "FILE")]
    exclude_from: Vec<PathBuf>,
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
    /// Reads and checks the patterns. Those that match nothing are named at the end of the command. Blocks on the disk.
    pub(crate) fn build(&self, session: &CommandContext) -> Result<Filter, Failure> {
        let (include, exclude) = (rules(&self.include, &self.include_from)?, rules(&self.exclude, &self.exclude_from)?);
        if include.is_empty() && !self.include_from.is_empty() {
            let failure =
                Failure::new(Exit::Usage, "it holds no pattern, and without one everything would be included");
            return Err(failure.at(self.include_from[0].display()));
        }
        if !include.is_empty() && exclude.iter().any(|rule| ["*", "**"].contains(&rule.given.text.as_str())) {
            let failure = Failure::new(Exit::Usage, "--exclude wins over --include in any order, so nothing is left");
            return Err(failure.advise("leave --exclude '*' out: --include alone takes only what it matches"));
        }
        let filter = Filter { include, exclude };
        session.filter.get_or_init(|| filter.clone());
        Ok(filter)
    }
}

/// The rules of these patterns, and of those in these files.
fn rules(patterns: &[String], files: &[PathBuf]) -> Result<Vec<Rule>, Failure> {
    let mut rules = patterns.iter().map(|text| Rule::new(text)).collect::<Result<Vec<Rule>, Failure>>()?;
    for file in files {
        let text = read_text(file).map_err(|error| Failure::local(file, "read the patterns", &error))?;
        for (index, line) in text.lines().map(str::trim).enumerate() {
            let at = |failure: Failure| failure.at(format!("{}:{}", file.display(), index + 1));
            if ["!", "+ ", "- "].iter().any(|sign| line.starts_with(sign)) {
                let failure = Failure::new(Exit::Usage, "a line is a pattern, without !, + or - in front");
                return Err(at(failure.advise("if a name begins so, write **/ before it")));
            }
            if !line.is_empty() && !line.starts_with('#') {
                rules.push(Rule::new(line).map_err(at)?);
            }
        }
    }
    Ok(rules)
}

/// A pattern as it was given. All copies of a filter share it.
#[derive(Debug)]
struct Given {
    text: String,
    has_matched: AtomicBool,
}

#[derive(Clone, Debug)]
struct Rule {
    given: Arc<Given>,
    pattern: Pattern,
    /// Of `DIRECTORY/**`, the directory.
    emptied: Option<Pattern>,
    /// Compared with the whole name.
    is_whole: bool,
    /// Matches only directories.
    is_folder: bool,
}

impl Rule {
    fn new(text: &str) -> Result<Rule, Failure> {
        let (name, is_folder) = text.strip_suffix('/').map_or((text, false), |name| (name, true));
        let is_whole = name.contains('/');
        let name = name.trim_start_matches("./").trim_start_matches('/');
        let read =
            |name| Pattern::new(name).map_err(|error| Failure::new(Exit::Usage, format!("pattern {text:?}: {error}")));
        let (pattern, emptied) = (read(name)?, name.strip_suffix("/**").filter(|_| !is_folder).map(read).transpose()?);
        let given = Arc::new(Given { text: text.to_owned(), has_matched: AtomicBool::new(false) });
        Ok(Rule { given, pattern, emptied, is_whole, is_folder })
    }

    /// What it means if it begins with the whole path of the directory `root`.
    fn below(&self, root: &str) -> Option<Rule> {
        let rest = self.given.text.strip_prefix(root.trim_end_matches('/')).filter(|rest| rest.starts_with('/'))?;
        Some(Rule { given: Arc::clone(&self.given), ..Rule::new(rest).ok()? })
    }

    fn noted(&self, is_match: bool) -> bool {
        if is_match {
            self.given.has_matched.store(true, Ordering::Relaxed);
        }
        is_match
    }

    fn matches(&self, name: &str) -> bool {
        let compared = if self.is_whole { name } else { name.rsplit('/').next().unwrap_or(name) };
        self.noted(self.pattern.matches_with(compared, OPTIONS))
    }

    /// Whether it matches a directory above the name.
    fn matches_above(&self, name: &str) -> bool {
        name.match_indices('/').any(|(slash, _)| self.matches(&name[..slash]))
    }

    /// Whether it matches all that is in a directory, which then need not be read.
    fn empties(&self, folder: &str) -> bool {
        self.noted(self.emptied.as_ref().is_some_and(|emptied| emptied.matches_with(folder, OPTIONS)))
    }
}

/// Whether any rule matches. All are asked, so that none seems to match nothing.
fn any(rules: &[Rule], matches: impl Fn(&Rule) -> bool) -> bool {
    rules.iter().filter(|rule| matches(rule)).count() > 0
}

impl Filter {
    /// Whether everything takes part.
    pub(crate) fn is_empty(&self) -> bool {
        self.include.is_empty() && self.exclude.is_empty()
    }

    /// Whether the file called `name` below its source is selected. A directory marker ends with a slash.
    pub(crate) fn takes(&self, name: &str) -> bool {
        let is_included = |rule: &Rule| if rule.is_folder { rule.matches_above(name) } else { rule.matches(name) };
        !self.leaves_out(name) && (self.include.is_empty() || any(&self.include, is_included))
    }

    /// Whether `name` is excluded, be it a file or a directory.
    pub(crate) fn leaves_out(&self, name: &str) -> bool {
        any(&self.exclude, |rule| rule.matches_above(name) || !rule.is_folder && rule.matches(name))
    }

    /// Whether everything in the directory called `name` is excluded.
    pub(crate) fn leaves_out_folder(&self, name: &str) -> bool {
        any(&self.exclude, |rule| rule.matches_above(name) || rule.matches(name) || rule.empties(name))
    }

    /// The same for a local directory, whose whole path a pattern may begin with.
    pub(crate) fn below(&self, root: &Path) -> Filter {
        let paths = [std::path::absolute(root), root.canonicalize()];
        let roots: Vec<String> = paths
            .iter()
            .flatten()
            .filter_map(|path| Some(path.to_str()?.replace(std::path::MAIN_SEPARATOR, "/")))
            .collect();
        let with_rooted = |rules: &[Rule]| {
            let rooted = rules.iter().filter_map(|rule| roots.iter().find_map(|root| rule.below(root)));
            rules.iter().cloned().chain(rooted).collect()
        };
        Filter { include: with_rooted(&self.include), exclude: with_rooted(&self.exclude) }
    }

    /// What to say about the patterns that have matched nothing so far.
    pub(crate) fn unmatched(&self) -> Option<String> {
        let all = [("--include", &self.include), ("--exclude", &self.exclude)];
        let mut unmatched = all.into_iter().flat_map(|(option, rules)| {
            let idle = rules.iter().filter(|rule| !rule.given.has_matched.load(Ordering::Relaxed));
            idle.map(move |rule| format!("{option} '{}'", rule.given.text))
        });
        let named: Vec<String> = unmatched.by_ref().take(UNMATCHED_NAMED_MAX).collect();
        let more = match unmatched.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        (!named.is_empty()).then(|| format!("nothing matches {}{more}", named.join(", ")))
    }
}

#[cfg(test)]
impl Filter {
    /// A filter of these patterns.
    pub(crate) fn of(include: &[&str], exclude: &[&str]) -> Filter {
        let own = |patterns: &[&str]| patterns.iter().map(ToString::to_string).collect();
        let args = FilterArgs { include: own(include), exclude: own(exclude), ..FilterArgs::default() };
        args.build(&CommandContext::for_tests()).unwrap()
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
        for (include, exclude) in [("a[", "b"), ("*.sql", "*")] {
            let bad = FilterArgs { include: vec![include.into()], exclude: vec![exclude.into()], ..Default::default() };
            assert_eq!(bad.build(&CommandContext::for_tests()).unwrap_err().exit, Exit::Usage);
        }
    }

    #[test]
    fn a_pattern_may_begin_at_the_top() {
        for pattern in ["/keys", "/keys/", "/keys/*", "./keys", "./keys/**", "/srv/[site]/keys", "/srv/[site]/keys/**"]
        {
            let without = filter(&[], &[pattern]).below(Path::new("/srv/[site]/"));
            assert!(!without.takes("keys/id") && without.takes("a/keys/id"), "{pattern}");
        }
        assert!(filter(&[], &["/srv/site2/keys"]).below(Path::new("/srv/site")).takes("2/keys"));
    }

    #[test]
    fn patterns_that_match_nothing_are_named_and_no_others() {
        let some = filter(&["*.txt", "*.{a,b}"], &["*.pem", "id.*", "tmp/**"]);
        let copy = some.clone();
        assert!(copy.takes("a.txt") && !copy.takes("id.pem") && copy.leaves_out_folder("tmp"));
        assert_eq!(some.unmatched().unwrap(), "nothing matches --include '*.{a,b}'");
    }

    #[test]
    fn lists_are_read_as_people_save_them_and_not_misread() {
        let folder = tempfile::tempdir().unwrap();
        let (list, text) = (folder.path().join("list"), "\u{feff}cache/\r\n\r\n# logs\r\n*.log \r\n");
        let read = |bytes: &[u8]| {
            std::fs::write(&list, bytes).unwrap();
            FilterArgs { include_from: vec![list.clone()], ..FilterArgs::default() }.build(&CommandContext::for_tests())
        };
        for bytes in [text.as_bytes().to_vec(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
            let only = read(&bytes).unwrap();
            assert!(only.takes("cache/a") && only.takes("a.log") && !only.takes("# logs"));
        }
        assert!(read(b"*.log\n!keep.log").unwrap_err().to_string().contains("list:2"));
        assert!(read(b"# none").is_err());
    }
}
