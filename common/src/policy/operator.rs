//! The conditions of a statement: their operators, read and applied ("IAM JSON policy elements: Condition operators", AWS IAM User Guide).
//!
//! A fact that is not known meets no condition, except those that ask for it to be other than something, as in S3: a `Deny` that requires a
//! value also denies a request that lacks it.

use super::condition::{AddressBlock, ConditionKey};
use super::fact::{CallerFact, Fact, Facts, Type};
use super::names::{canonical_arn, same_account};
use super::pattern::Pattern;
use super::template::Template;
use std::cmp::Ordering;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// A condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Condition {
    pub(super) fact: Fact,
    test: Test,
    /// A value passes where the test fails.
    negated: bool,
    /// It holds of what is not known.
    if_exists: bool,
    /// `ForAllValues:` or `ForAnyValue:`.
    quantifier: Option<Quantifier>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Quantifier {
    All,
    Any,
}

/// What is asked of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Test {
    Text(Compare, Vec<Template>),
    Truth(Vec<bool>),
    /// That the fact is not known, or is.
    Unknown(bool),
    Address(Vec<AddressBlock>),
    /// That it is in one of these orders to one of these numbers, in thousandths.
    Number(&'static [Ordering], Vec<i128>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Compare {
    /// Of `StringEquals` too, whose patterns have no wildcards.
    Pattern,
    AnyCase,
    Arn,
}

impl Condition {
    /// Reads one. The error says what is wrong.
    pub(super) fn parse(written: &str, key: &str, values: &[String]) -> Result<Condition, String> {
        let fact = Fact::parse(key).ok_or_else(|| format!("there is no condition key {key:?} here"))?;
        let unknown = || format!("there is no operator {written:?}");
        let (quantifier, operator) = match written.split_once(':') {
            Some(("ForAllValues", operator)) => (Some(Quantifier::All), operator),
            Some(("ForAnyValue", operator)) => (Some(Quantifier::Any), operator),
            Some(_) => return Err(unknown()),
            None => (None, written),
        };
        let (operator, if_exists) = operator.strip_suffix("IfExists").map_or((operator, false), |rest| (rest, true));
        if values.is_empty() {
            return Err(format!("{key} is compared with no value"));
        }
        let (operator, negated) = match operator {
            "NotIpAddress" => ("IpAddress".to_owned(), true),
            "StringNotEquals"
            | "StringNotEqualsIgnoreCase"
            | "StringNotLike"
            | "ArnNotEquals"
            | "ArnNotLike"
            | "NumericNotEquals"
            | "DateNotEquals" => (operator.replace("Not", ""), true),
            _ => (operator.to_owned(), false),
        };
        let (test, types) = Test::parse(&operator, &fact, values).ok_or_else(unknown)?;
        if fact.value_type() != Type::Any && !types.is_empty() && !types.contains(&fact.value_type()) {
            return Err(format!("the operator {written} does not apply to {key}"));
        }
        let test = test.map_err(|reason| format!("{key}: {reason}"))?;
        if matches!(test, Test::Unknown(_)) && (if_exists || quantifier.is_some()) {
            return Err(unknown());
        }
        Ok(Condition { fact, test, negated, if_exists, quantifier })
    }

    /// Whether it holds of a request.
    pub(super) fn holds(&self, facts: Facts<'_>) -> bool {
        let values = self.fact.of(facts);
        if let Test::Unknown(unknown) = self.test {
            return values.is_empty() == unknown;
        }
        if values.is_empty() && self.if_exists {
            return true;
        }
        let mut each = values.iter().map(|value| self.test.passes(value, facts) != self.negated);
        // Without a quantifier one value must be as wanted, or, negated, none may be.
        match self.quantifier.unwrap_or(if self.negated { Quantifier::All } else { Quantifier::Any }) {
            Quantifier::All => each.all(|passes| passes),
            Quantifier::Any => each.any(|passes| passes),
        }
    }

    /// Whether it may hold, so that its statement counts: an object of which not all is known yet is denied nothing.
    pub(super) fn may_hold(&self, denies: bool, facts: Facts<'_>) -> bool {
        let context = facts.context;
        match &self.fact {
            Fact::Request(ConditionKey::ExistingTag(_)) if context.tags_unknown => denies,
            Fact::Request(key @ ConditionKey::Delimiter) if context.is_early && context.get(key).is_none() => !denies,
            Fact::Request(key @ ConditionKey::Header(_)) if context.may_learn_from_upload(key) => !denies,
            Fact::Time if context.now_ms.is_none() => denies,
            fact if context.is_early && fact.is_of_object() => !denies,
            _ => self.holds(facts),
        }
    }

    /// Whether it fails for a request that lacks its fact.
    fn demands_value(&self) -> bool {
        !self.negated && !self.if_exists && self.quantifier != Some(Quantifier::All)
    }

    /// Whether it holds only of requests from few addresses, or of callers that it names.
    pub(super) fn names_callers(&self) -> bool {
        use CallerFact::{Account, Arn, UserId};
        let is_literal = |value: &Template| value.fixed().is_some_and(|value| value.as_literal().is_some());
        self.demands_value()
            && match (&self.fact, &self.test) {
                (Fact::Request(_), Test::Address(blocks)) => blocks.iter().all(|block| !block.is_broad()),
                (Fact::Caller(Account | Arn | UserId), Test::Text(_, values)) => values.iter().all(is_literal),
                _ => false,
            }
    }

    /// Whether it tells some tokens of an issuer from others. Their audience does not: whoever asks for a token chooses it.
    pub(super) fn restricts_tokens(&self) -> bool {
        let (Fact::Caller(CallerFact::Claim(name)), Test::Text(_, values)) = (&self.fact, &self.test) else {
            return false;
        };
        let is_narrow = |value: &Template| value.fixed().is_some_and(Pattern::has_text);
        let is_of_all = [":aud", ":iss"].iter().any(|claim| name.ends_with(claim));
        self.demands_value() && !is_of_all && values.iter().all(is_narrow)
    }

    /// Whether release 0.2.0 understands it, variables aside.
    pub(super) fn is_released(&self) -> bool {
        self.quantifier.is_none() && matches!(&self.fact, Fact::Request(key) if key.is_released())
    }
}

impl Test {
    /// The test of an operator without its `Not`, and the types that it applies to (none: all). `None`: there is no such operator.
    fn parse(operator: &str, fact: &Fact, values: &[String]) -> Option<(Result<Test, String>, &'static [Type])> {
        const TEXTS: &[Type] = &[Type::Text, Type::Arn];
        fn each<T>(values: &[String], what: &str, read: impl Fn(&str) -> Option<T>) -> Result<Vec<T>, String> {
            values.iter().map(|value| read(value).ok_or_else(|| format!("{value:?} is not {what}"))).collect()
        }
        let truths = || each(values, "true or false", |value| value.to_ascii_lowercase().parse::<bool>().ok());
        let text = |compare, read: fn(&str) -> Pattern| {
            let templates = values.iter().map(|value| Template::parse(&canonical(fact, value), read));
            templates.collect::<Result<_, _>>().map(|values| Test::Text(compare, values))
        };
        Some(match operator {
            "Null" if values.len() > 1 => (Err("Null takes one value".to_owned()), &[]),
            "Null" => (truths().map(|truths| Test::Unknown(truths == [true])), &[]),
            "Bool" => (truths().map(Test::Truth), &[Type::Truth]),
            "IpAddress" => {
                (each(values, "a block of addresses", AddressBlock::parse).map(Test::Address), &[Type::Address])
            }
            "ArnEquals" | "ArnLike" => (text(Compare::Arn, Pattern::new), &[Type::Arn]),
            "StringEquals" => (text(Compare::Pattern, Pattern::literal), TEXTS),
            "StringEqualsIgnoreCase" => (text(Compare::AnyCase, Pattern::literal), TEXTS),
            "StringLike" => (text(Compare::Pattern, Pattern::new), TEXTS),
            _ => match operator.strip_prefix("Date") {
                Some(order) => {
                    let (orders, dates) = (orders(order)?, each(values, "a time such as 2030-12-31T23:59:59Z", date));
                    (dates.map(|dates| Test::Number(orders, dates)), &[Type::Date])
                }
                None => {
                    let (orders, numbers) =
                        (orders(operator.strip_prefix("Numeric")?)?, each(values, "a number", thousandths));
                    (numbers.map(|numbers| Test::Number(orders, numbers)), &[Type::Number, Type::Date])
                }
            },
        })
    }

    fn passes(&self, value: &str, facts: Facts<'_>) -> bool {
        let steps = &facts.context.steps;
        match self {
            Test::Text(compare, wanted) => {
                let mut wanted = wanted.iter().take_while(|_| steps.take(1)).filter_map(|one| one.of(facts.principal));
                match compare {
                    Compare::Pattern => wanted.any(|wanted| wanted.matches(value, steps)),
                    Compare::Arn => wanted.any(|wanted| wanted.matches_arn(value, steps)),
                    Compare::AnyCase => {
                        let value = if steps.take(value.len()) { value.to_lowercase() } else { return false };
                        wanted.any(|wanted| wanted.as_literal().is_some_and(|wanted| wanted.to_lowercase() == value))
                    }
                }
            }
            Test::Truth(wanted) => value.parse().is_ok_and(|value| wanted.contains(&value)),
            Test::Unknown(_) => false,
            Test::Address(blocks) => {
                value.parse().is_ok_and(|address| blocks.iter().any(|block| block.contains(address)))
            }
            Test::Number(orders, wanted) => {
                thousandths(value).is_some_and(|value| wanted.iter().any(|wanted| orders.contains(&value.cmp(wanted))))
            }
        }
    }
}

/// However an account is written, it is the same.
fn canonical(fact: &Fact, value: &str) -> String {
    match fact {
        Fact::Request(ConditionKey::SourceAccount) | Fact::Caller(CallerFact::Account) | Fact::ResourceAccount => {
            same_account(value)
        }
        Fact::Request(ConditionKey::PolicyArn) | Fact::Caller(CallerFact::Arn) => canonical_arn(value),
        _ => value.to_owned(),
    }
}

fn orders(name: &str) -> Option<&'static [Ordering]> {
    use Ordering::{Equal, Greater, Less};
    Some(match name {
        "Equals" => &[Equal],
        "LessThan" => &[Less],
        "LessThanEquals" => &[Less, Equal],
        "GreaterThan" => &[Greater],
        "GreaterThanEquals" => &[Greater, Equal],
        _ => return None,
    })
}

/// A decimal number with up to three digits behind its point.
fn thousandths(text: &str) -> Option<i128> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let is_plain = whole.ends_with(|digit: char| digit.is_ascii_digit()) && fraction.len() <= 3;
    format!("{whole}{fraction:0<3}").parse().ok().filter(|_| is_plain)
}

/// Seconds since 1970, or the profile of ISO 8601 that W3C has, in milliseconds since 1970.
fn date(text: &str) -> Option<i128> {
    let with_seconds = || Some(format!("{}:00{}", text.get(..16)?, text.get(16..)?));
    let spellings = [Some(text.to_owned()), Some(format!("{text}T00:00:00Z")), with_seconds()];
    let time = spellings.into_iter().flatten().find_map(|text| OffsetDateTime::parse(&text, &Rfc3339).ok());
    time.map(|time| time.unix_timestamp_nanos() / 1_000_000).or_else(|| thousandths(text))
}
