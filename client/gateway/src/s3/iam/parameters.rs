//! The parameters of a request, from its query and its body together. A list is `NAME.member.1`, `NAME.member.2` and so on, or if it is empty
//! `NAME=`. Pure.
//!
//! Errors name parameters and never repeat values: some are passwords and tokens.

use super::fault::Fault;
use crate::s3::head::pairs;
use crate::s3::operation::Query;
use cairn_common::bucket::Tags;
use std::collections::BTreeMap;

/// Values by name.
pub(super) struct Parameters(BTreeMap<String, String>);

impl Parameters {
    /// Those of a request, without the ones of a signature.
    pub(super) fn read(query: Query<'_>, body: &[u8]) -> Result<Parameters, Fault> {
        let body = str::from_utf8(body).map_err(|_| Fault::invalid("the body is no form: it is not UTF-8"))?;
        let mut values = BTreeMap::new();
        for (name, value) in query.iter().filter(|(name, _)| !name.starts_with("X-Amz-")).cloned().chain(pairs(body)) {
            if values.contains_key(&name) {
                return Err(Fault::invalid(format!("the parameter {name:.64} is given twice")));
            }
            values.insert(name, value);
        }
        Ok(Parameters(values))
    }

    /// Refuses all but the `known` ones: to pass over a boundary or a second factor would give more than was asked for. An empty one asks for nothing.
    pub(super) fn check_only(&self, operation: &str, known: &[&str]) -> Result<(), Fault> {
        let given = self.0.iter().filter(|(_, value)| !value.is_empty());
        let mut names = given.map(|(name, _)| name.split_once(".member.").map_or(name.as_str(), |(list, _)| list));
        match names.find(|name| !known.contains(name) && !["Action", "Version"].contains(name)) {
            Some(name) => Err(Fault::invalid(format!("{name:.64} is not supported in {operation}: leave it out"))),
            None => Ok(()),
        }
    }

    pub(super) fn optional(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn owned(&self, name: &str) -> Option<String> {
        self.0.get(name).cloned()
    }

    pub(super) fn required(&self, name: &str) -> Result<&str, Fault> {
        self.optional(name).ok_or_else(|| Fault::invalid(format!("the parameter {name} is required")))
    }

    pub(super) fn number(&self, name: &str) -> Result<Option<u32>, Fault> {
        let parse = |text: &str| text.parse().map_err(|_| Fault::invalid(format!("{name} must be a whole number")));
        self.optional(name).map(parse).transpose()
    }

    /// One of these words.
    pub(super) fn choice(&self, name: &str, words: &[&str]) -> Result<Option<&str>, Fault> {
        match self.optional(name) {
            Some(word) if !words.contains(&word) => {
                Err(Fault::invalid(format!("{name} must be one of {}", words.join(", "))))
            }
            word => Ok(word),
        }
    }

    /// False unless it is given.
    pub(super) fn flag(&self, name: &str) -> Result<bool, Fault> {
        Ok(self.choice(name, &["true", "false"])? == Some("true"))
    }

    /// A list of texts; empty unless it is given.
    pub(super) fn list(&self, name: &str) -> Result<Vec<String>, Fault> {
        (1..=self.count_in(name)?).map(|at| self.required(&format!("{name}.member.{at}")).map(str::to_owned)).collect()
    }

    /// The list `Tags`. Their names do not differ by case.
    pub(super) fn tags(&self) -> Result<Tags, Fault> {
        let mut tags = Tags::new();
        for at in 1..=self.count_in("Tags")?.div_ceil(2) {
            let part = |part: &str| self.required(&format!("Tags.member.{at}.{part}"));
            let (name, value) = (part("Key")?, part("Value")?);
            if name.is_empty() || tags.keys().any(|other| other.eq_ignore_ascii_case(name)) {
                return Err(Fault::invalid("each tag needs a key of its own, in which case does not matter"));
            }
            tags.insert(name.to_owned(), value.to_owned());
        }
        Ok(tags)
    }

    /// How many parameters belong to a list.
    fn count_in(&self, list: &str) -> Result<usize, Fault> {
        let prefix = format!("{list}.member.");
        if self.optional(list).is_some_and(|value| !value.is_empty()) {
            return Err(Fault::invalid(format!("{list} is a list: begin with {prefix}1")));
        }
        Ok(self.0.keys().filter(|name| name.starts_with(&prefix)).count())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(body: &str) -> Parameters {
        Parameters::read(&[], body.as_bytes()).unwrap()
    }

    #[test]
    fn no_member_of_a_list_is_passed_over() {
        let ten: String = (1..=10).map(|at| format!("&L.member.{at}={at}")).collect();
        assert_eq!(of(&ten).list("L").unwrap().join(" "), "1 2 3 4 5 6 7 8 9 10");
        assert!(of("L=").list("L").unwrap().is_empty());
        for body in ["L=x", "L.member.2=x", "L.member.0=x", "L.member.1=x&L.member.1.Key=y"] {
            assert!(of(body).list("L").is_err(), "{body}");
        }
        let tag = "Tags.member.1.Key=a&Tags.member.1.Value=";
        assert_eq!(of(tag).tags().unwrap(), Tags::from([("a".to_owned(), String::new())]));
        for more in ["Tags.member.2.Key=b", "Tags.member.1.Other=b", "Tags.member.2.Key=A&Tags.member.2.Value=b"] {
            assert!(of(&format!("{tag}&{more}")).tags().is_err(), "{more}");
        }
    }

    #[test]
    fn a_parameter_is_known_and_given_once() {
        assert!(of("Action=A&Known=1&List.member.1=x&Empty=").check_only("A", &["Known", "List"]).is_ok());
        assert!(of("Other.member.1.arn=x").check_only("A", &["Known"]).unwrap_err().message.starts_with("Other is"));
        assert!(Parameters::read(&pairs("Action=A"), b"Action=B").is_err());
    }
}
