//! Texts with variables, such as `home/${aws:username}/*` ("IAM policy elements: Variables and tags", AWS IAM User Guide).
//!
//! A variable stands for a fact about the caller. Its value is text: a star in a name or a claim is no wildcard.

use super::fact::CallerFact;
use super::pattern::Pattern;
use super::principal::Principal;
use crate::iam::is_kept_claim;
use std::borrow::Cow;

/// A pattern, or a text, in which variables are replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Template {
    start: Pattern,
    /// Each variable, and what follows it.
    rest: Vec<(Variable, Pattern)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Variable {
    fact: CallerFact,
    default: Option<String>,
}

impl Template {
    /// Reads one. `read`: what the text between the variables is. The error says what is wrong.
    pub(super) fn parse(mut text: &str, read: fn(&str) -> Pattern) -> Result<Template, String> {
        let mut template = Template { start: Pattern::default(), rest: Vec::new() };
        while let Some((before, behind)) = text.split_once("${") {
            template.append(&read(before));
            let (inside, behind) = behind.split_once('}').ok_or("a variable begins with ${ and has no }")?;
            match inside {
                "*" | "?" | "$" => template.append(&Pattern::literal(inside)),
                _ => template.rest.push((Variable::parse(inside)?, Pattern::default())),
            }
            text = behind;
        }
        template.append(&read(text));
        Ok(template)
    }

    fn append(&mut self, pattern: &Pattern) {
        self.rest.last_mut().map_or(&mut self.start, |(_, last)| last).append(pattern);
    }

    /// What it is for a caller; `None`: the caller lacks one of its facts, and it matches nothing.
    pub(super) fn of(&self, principal: &Principal) -> Option<Cow<'_, Pattern>> {
        let mut pattern = Cow::Borrowed(&self.start);
        for (Variable { fact, default }, behind) in &self.rest {
            let values = fact.of(principal);
            let value = match &values[..] {
                [value] => value.as_ref(),
                _ => default.as_deref()?,
            };
            pattern.to_mut().append(&Pattern::literal(value));
            pattern.to_mut().append(behind);
        }
        Some(pattern)
    }

    /// It as it is for everybody, if it has no variable.
    pub(super) fn fixed(&self) -> Option<&Pattern> {
        self.rest.is_empty().then_some(&self.start)
    }

    /// A pattern for all that it can stand for.
    pub(super) fn widest(&self) -> Pattern {
        let mut pattern = self.start.clone();
        for (_, behind) in &self.rest {
            pattern.append(&Pattern::new("*"));
            pattern.append(behind);
        }
        pattern
    }
}

impl Variable {
    /// `KEY`, or `KEY, 'DEFAULT'`.
    fn parse(inside: &str) -> Result<Variable, String> {
        let (key, default) =
            inside.split_once(',').map_or((inside, None), |(key, default)| (key, Some(default.trim())));
        let unquoted = |default: &str| Some(default.strip_prefix('\'')?.strip_suffix('\'')?.to_owned());
        let default = default.map(|default| unquoted(default).ok_or("the default of a variable is in single quotes"));
        let unknown =
            || format!("there is no variable {key:?}; a variable is a fact about the caller, such as aws:username");
        let fact = CallerFact::parse(key.trim())
            .filter(|fact| !matches!(fact, CallerFact::Claim(name) if !is_kept_claim(name)));
        Ok(Variable { fact: fact.ok_or_else(unknown)?, default: default.transpose()? })
    }
}
