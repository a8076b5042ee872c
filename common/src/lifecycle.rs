//! Lifecycle: rules that automatically remove files, noncurrent versions, expired delete markers and incomplete uploads.
//!
//! Rules are evaluated here for one file at one point in time, by a pure function that serves both the scan for work and
//! the command that does it. Days end at midnight UTC, as in S3: a file is due at the first midnight after its days have passed.

use crate::bucket::{Tags, check_file_tags};
use crate::ids::Stamp;
use crate::limits::{
    KEY_MAX_BYTES, LIFECYCLE_DAYS_MAX, LIFECYCLE_ID_MAX_CHARS, LIFECYCLE_KEPT_MAX, LIFECYCLE_RULES_MAX,
};
pub use crate::old_names::lifecycle::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::num::{NonZeroU32, NonZeroU64};

const DAY_MS: u64 = 86_400_000;

/// Length of a lifecycle day: 24 hours, except in tests. The leader includes it in its proposals, so all masters use the
/// same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DayLength(NonZeroU64);

impl Default for DayLength {
    fn default() -> DayLength {
        DayLength(NonZeroU64::new(DAY_MS).expect("a day is not over at once"))
    }
}

impl DayLength {
    /// A very short day, for tests.
    pub fn of_seconds(seconds: NonZeroU32) -> DayLength {
        DayLength(NonZeroU64::from(seconds).saturating_mul(NonZeroU64::new(1000).expect("a second has milliseconds")))
    }

    /// In milliseconds.
    pub fn ms(self) -> u64 {
        self.0.get()
    }
}

/// The time at which rules are evaluated.
#[derive(Clone, Copy, Debug)]
pub struct EvaluationTime {
    /// The time.
    pub now: Stamp,
    /// How long days are.
    pub day: DayLength,
}

/// A rule of a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LifecycleRule {
    /// Its name, unique in its bucket.
    pub id: String,
    /// Whether it is in force.
    pub enabled: bool,
    /// Which files it is for.
    pub scope: LifecycleFilter,
    /// When current versions expire.
    pub expire: Option<Expiration>,
    /// When noncurrent versions expire.
    pub noncurrent: Option<NoncurrentExpiration>,
    /// Days after which an incomplete upload is aborted.
    pub abort_uploads_days: Option<u32>,
}

/// Which files a rule is for: those for which all of this holds.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LifecycleFilter {
    /// How the rule was written, so that it is shown as it was given.
    pub form: ScopeForm,
    /// Keys that start with this.
    pub prefix: String,
    /// Files with all of these tags.
    pub tags: Tags,
    /// Files larger than this, in bytes.
    pub larger_than: Option<u64>,
    /// Files smaller than this, in bytes.
    pub smaller_than: Option<u64>,
}

/// How a scope is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum ScopeForm {
    /// A prefix beside the rule's other elements, as in the first version of the API.
    Prefix,
    /// A filter of at most one condition.
    #[default]
    Filter,
    /// A filter of several conditions, or of none.
    And,
}

/// When current versions expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Expiration {
    /// So many days after their commit.
    Days(u32),
    /// From this moment on, in milliseconds since 1970.
    Date(u64),
    /// Never; but a delete marker with no versions under it expires.
    LonelyMarks,
}

/// When noncurrent versions expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoncurrentExpiration {
    /// So many days after another version or a delete marker replaced them.
    pub days: u32,
    /// But for so many of the newest of them.
    pub keep: u32,
}

/// Rules that cannot be kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum LifecycleError {
    /// Too many.
    #[error("a lifecycle has at most {LIFECYCLE_RULES_MAX} rules")]
    Count,
    /// A name is missing, too long, or there twice.
    #[error("every rule has an id of its own, of at most {LIFECYCLE_ID_MAX_CHARS} characters")]
    Id,
    /// A rule does nothing.
    #[error("a rule says what is to be done")]
    Nothing,
    /// A number of days out of its range.
    #[error("days are from 1 to {LIFECYCLE_DAYS_MAX}")]
    Days,
    /// A number of versions out of its range.
    #[error("at most {LIFECYCLE_KEPT_MAX} noncurrent versions are kept")]
    Kept,
    /// A date that is no midnight.
    #[error("a date of a rule is midnight UTC")]
    Date,
    /// A prefix that no key can have.
    #[error("a prefix has at most {KEY_MAX_BYTES} bytes")]
    Prefix,
    /// A filter on something that neither delete markers nor uploads have.
    #[error("uploads and delete markers have no tags and no size")]
    Scope,
    /// Tags that no file can have.
    #[error("a rule asks for tags that a file can have")]
    Tags,
}

/// What is known about a version that a rule may be for.
#[derive(Clone, Copy, Debug)]
pub struct LifecycleObject<'a> {
    /// Its key.
    pub key: &'a str,
    /// Its tags.
    pub tags: &'a Tags,
    /// Its length, in bytes.
    pub length: u64,
}

impl LifecycleFilter {
    pub(crate) fn covers(&self, subject: LifecycleObject<'_>) -> bool {
        subject.key.starts_with(&self.prefix)
            && self.tags.iter().all(|(name, value)| subject.tags.get(name) == Some(value))
            && self.larger_than.is_none_or(|bound| subject.length > bound)
            && self.smaller_than.is_none_or(|bound| subject.length < bound)
    }

    /// Whether it asks for what only versions with bytes have.
    fn is_of_files(&self) -> bool {
        !self.tags.is_empty() || self.larger_than.is_some() || self.smaller_than.is_some()
    }
}

/// The midnight at which so many days have passed, in milliseconds since 1970.
fn end_ms(since: Stamp, days: u32, day: DayLength) -> u64 {
    let day_ms = day.ms();
    since.ms().saturating_add(u64::from(days) * day_ms).div_ceil(day_ms) * day_ms
}

pub(crate) fn over(since: Stamp, days: u32, at: EvaluationTime) -> bool {
    at.now.ms() >= end_ms(since, days, at.day)
}

/// When a current version that was committed at `since` expires, in milliseconds since 1970, and the rule that expires it. `None`: never.
pub fn ends_at<'a>(rules: &'a [LifecycleRule], subject: LifecycleObject<'_>, since: Stamp) -> Option<(u64, &'a str)> {
    let ends = rules.iter().filter_map(|rule| {
        let end_ms = rule.current_end_ms(subject, since, DayLength::default())?;
        Some((end_ms, rule.id.as_str()))
    });
    ends.min_by_key(|(end_ms, _)| *end_ms)
}

/// When an upload that was begun at `since` is aborted, in milliseconds since 1970, and the rule that aborts it. `None`: by no rule.
pub fn upload_ends_at<'a>(rules: &'a [LifecycleRule], key: &str, since: Stamp) -> Option<(u64, &'a str)> {
    let ends = rules
        .iter()
        .filter(|rule| rule.enabled && key.starts_with(&rule.scope.prefix))
        .filter_map(|rule| Some((end_ms(since, rule.abort_uploads_days?, DayLength::default()), rule.id.as_str())));
    ends.min_by_key(|(end_ms, _)| *end_ms)
}

impl LifecycleRule {
    /// Whether a current version that was committed at `since` has ended.
    pub fn ends_current(&self, subject: LifecycleObject<'_>, since: Stamp, at: EvaluationTime) -> bool {
        self.current_end_ms(subject, since, at.day).is_some_and(|end_ms| at.now.ms() >= end_ms)
    }

    fn current_end_ms(&self, subject: LifecycleObject<'_>, since: Stamp, day: DayLength) -> Option<u64> {
        match self.expire.filter(|_| self.enabled && self.scope.covers(subject))? {
            Expiration::Days(days) => Some(end_ms(since, days, day)),
            Expiration::Date(date) => Some(date),
            Expiration::LonelyMarks => None,
        }
    }

    /// Whether a delete marker created at `since`, with no versions under it, has expired.
    pub fn ends_lonely_mark(&self, key: &str, since: Stamp, at: EvaluationTime) -> bool {
        self.enabled
            && key.starts_with(&self.scope.prefix)
            && !self.scope.is_of_files()
            && match self.expire {
                Some(Expiration::LonelyMarks) => true,
                Some(Expiration::Days(days)) => over(since, days, at),
                Some(Expiration::Date(date)) => at.now.ms() >= date,
                None => false,
            }
    }

    /// Whether a noncurrent version has expired that was replaced at `replaced` and has `newer` newer noncurrent
    /// versions.
    pub fn ends_noncurrent(
        &self,
        subject: LifecycleObject<'_>,
        replaced: Stamp,
        newer: u64,
        at: EvaluationTime,
    ) -> bool {
        self.enabled
            && self.scope.covers(subject)
            && self.noncurrent.is_some_and(|rule| newer >= u64::from(rule.keep) && over(replaced, rule.days, at))
    }

    /// Whether an upload that was begun at `since` is to be aborted.
    pub fn ends_upload(&self, key: &str, since: Stamp, at: EvaluationTime) -> bool {
        self.enabled
            && key.starts_with(&self.scope.prefix)
            && self.abort_uploads_days.is_some_and(|days| over(since, days, at))
    }

    pub(crate) fn has_action(&self) -> bool {
        self.expire.is_some() || self.noncurrent.is_some() || self.abort_uploads_days.is_some()
    }

    fn check(&self) -> Result<(), LifecycleError> {
        self.check_limits()?;
        if self.has_action() { Ok(()) } else { Err(LifecycleError::Nothing) }
    }

    pub(crate) fn check_limits(&self) -> Result<(), LifecycleError> {
        let length = self.id.chars().count();
        if length == 0 || length > LIFECYCLE_ID_MAX_CHARS {
            return Err(LifecycleError::Id);
        }
        if self.scope.prefix.len() > KEY_MAX_BYTES {
            return Err(LifecycleError::Prefix);
        }
        if check_file_tags(&self.scope.tags).is_err() {
            return Err(LifecycleError::Tags);
        }
        let days = |days: u32| (1..=LIFECYCLE_DAYS_MAX).contains(&days);
        match self.expire {
            Some(Expiration::Days(count)) if !days(count) => return Err(LifecycleError::Days),
            Some(Expiration::Date(date)) => check_midnight(date)?,
            Some(Expiration::LonelyMarks) if self.scope.is_of_files() => return Err(LifecycleError::Scope),
            _ => {}
        }
        if let Some(rule) = self.noncurrent {
            if !days(rule.days) {
                return Err(LifecycleError::Days);
            }
            if rule.keep > LIFECYCLE_KEPT_MAX {
                return Err(LifecycleError::Kept);
            }
        }
        if let Some(count) = self.abort_uploads_days {
            if !days(count) {
                return Err(LifecycleError::Days);
            }
            if self.scope.is_of_files() {
                return Err(LifecycleError::Scope);
            }
        }
        Ok(())
    }
}

/// Whether a date, in milliseconds since 1970, is one that a rule can have.
pub fn check_midnight(date: u64) -> Result<(), LifecycleError> {
    if date.is_multiple_of(DAY_MS) { Ok(()) } else { Err(LifecycleError::Date) }
}

/// The first rule that cannot be kept, if any. No rules at all is how a lifecycle is taken off.
pub fn check_rules(rules: &[LifecycleRule]) -> Result<(), LifecycleError> {
    check_ids(rules.iter())?;
    rules.iter().try_for_each(LifecycleRule::check)
}

/// Refuses too many rules, and two of one name.
pub(crate) fn check_ids<'a>(rules: impl ExactSizeIterator<Item = &'a LifecycleRule>) -> Result<(), LifecycleError> {
    let count = rules.len();
    if count > LIFECYCLE_RULES_MAX {
        return Err(LifecycleError::Count);
    }
    let ids: BTreeSet<&str> = rules.map(|rule| rule.id.as_str()).collect();
    if ids.len() == count { Ok(()) } else { Err(LifecycleError::Id) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIDNIGHT: u64 = 20_000 * DAY_MS;

    fn rule() -> LifecycleRule {
        LifecycleRule { id: "r".to_owned(), enabled: true, ..LifecycleRule::default() }
    }

    fn at(ms: u64) -> Stamp {
        Stamp::from_ms(ms)
    }

    fn now(ms: u64) -> EvaluationTime {
        EvaluationTime { now: at(ms), day: DayLength::default() }
    }

    #[test]
    fn days_end_at_the_first_midnight_after_them() {
        let rule = LifecycleRule { expire: Some(Expiration::Days(1)), ..rule() };
        let (none, length) = (Tags::new(), 1);
        let subject = LifecycleObject { key: "k", tags: &none, length };
        let ends = |since: u64, end: u64| rule.ends_current(subject, at(since), now(end));
        assert!(!ends(MIDNIGHT + 1, MIDNIGHT + 2 * DAY_MS - 1) && ends(MIDNIGHT + 1, MIDNIGHT + 2 * DAY_MS));
        assert!(!ends(MIDNIGHT, MIDNIGHT + DAY_MS - 1) && ends(MIDNIGHT, MIDNIGHT + DAY_MS));
        let off = LifecycleRule { enabled: false, ..rule.clone() };
        assert!(!off.ends_current(subject, at(0), now(MIDNIGHT)));
        let date = LifecycleRule { expire: Some(Expiration::Date(MIDNIGHT)), ..rule };
        assert!(
            date.ends_current(subject, at(0), now(MIDNIGHT)) && !date.ends_current(subject, at(0), now(MIDNIGHT - 1))
        );
    }

    #[test]
    fn days_of_seconds_are_days_for_tests() {
        let rule = LifecycleRule { expire: Some(Expiration::Days(3)), ..rule() };
        let (none, length) = (Tags::new(), 1);
        let day = DayLength::of_seconds(NonZeroU32::new(10).unwrap());
        let ends = |ms| {
            let moment = EvaluationTime { now: at(MIDNIGHT + ms), day };
            rule.ends_current(LifecycleObject { key: "k", tags: &none, length }, at(MIDNIGHT + 1), moment)
        };
        assert!(!ends(39_999) && ends(40_000));
    }

    #[test]
    fn a_file_ends_by_the_rule_that_ends_it_first() {
        let named =
            |id: &str, expire, enabled| LifecycleRule { id: id.to_owned(), enabled, expire: Some(expire), ..rule() };
        let mut rules = vec![named("late", Expiration::Days(9), true), named("marks", Expiration::LonelyMarks, true)];
        rules.push(named("off", Expiration::Days(1), false));
        let none = Tags::new();
        let ends = |rules: &[LifecycleRule]| {
            let end = ends_at(rules, LifecycleObject { key: "k", tags: &none, length: 1 }, at(MIDNIGHT + 1));
            end.map(|(ms, rule)| ((ms - MIDNIGHT) / DAY_MS, rule.to_owned()))
        };
        assert_eq!(ends(&rules[1..]), None);
        assert_eq!(ends(&rules), Some((10, "late".to_owned())));
        rules.push(named("date", Expiration::Date(MIDNIGHT + 2 * DAY_MS), true));
        assert_eq!(ends(&rules), Some((2, "date".to_owned())));
    }

    #[test]
    fn an_upload_is_given_up_by_the_rule_that_does_it_first() {
        let rule = |id: &str, prefix: &str, days| LifecycleRule {
            id: id.to_owned(),
            scope: LifecycleFilter { prefix: prefix.to_owned(), ..LifecycleFilter::default() },
            abort_uploads_days: days,
            ..rule()
        };
        let rules = [rule("a", "x/", Some(1)), rule("b", "", Some(3)), rule("c", "", Some(2)), rule("d", "", None)];
        let ends = |key| upload_ends_at(&rules, key, at(MIDNIGHT)).map(|(ms, rule)| ((ms - MIDNIGHT) / DAY_MS, rule));
        assert_eq!((ends("x/y"), ends("y")), (Some((1, "a")), Some((2, "c"))));
        assert_eq!(upload_ends_at(&rules[3..], "y", at(MIDNIGHT)), None);
    }

    #[test]
    fn a_rule_is_for_files_that_fulfil_all_of_its_scope() {
        let tags = |pairs: &[(&str, &str)]| -> Tags {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let scope = LifecycleFilter {
            prefix: "a/".to_owned(),
            tags: tags(&[("x", "1"), ("y", "2")]),
            larger_than: Some(10),
            smaller_than: Some(20),
            ..LifecycleFilter::default()
        };
        let rule = LifecycleRule { expire: Some(Expiration::Days(1)), scope, ..rule() };
        let both = tags(&[("x", "1"), ("y", "2"), ("z", "3")]);
        let ends =
            |key, tags: &Tags, length| rule.ends_current(LifecycleObject { key, tags, length }, at(0), now(MIDNIGHT));
        assert!(ends("a/b", &both, 11) && ends("a/b", &both, 19));
        assert!(!ends("b", &both, 15) && !ends("a/b", &both, 10) && !ends("a/b", &both, 20));
        assert!(!ends("a/b", &tags(&[("x", "1")]), 15) && !ends("a/b", &tags(&[("x", "1"), ("y", "3")]), 15));
    }

    #[test]
    fn the_newest_earlier_versions_are_kept_as_asked() {
        let noncurrent = Some(NoncurrentExpiration { days: 1, keep: 2 });
        let rule = LifecycleRule { noncurrent, ..rule() };
        let none = Tags::new();
        let subject = LifecycleObject { key: "k", tags: &none, length: 0 };
        let ends = |newer| rule.ends_noncurrent(subject, at(0), newer, now(MIDNIGHT));
        assert!(!ends(0) && !ends(1) && ends(2));
        assert!(!rule.ends_noncurrent(subject, at(MIDNIGHT), 2, now(MIDNIGHT)));
    }

    #[test]
    fn only_marks_over_nothing_end_and_only_where_no_rule_asks_for_labels() {
        let marks = LifecycleRule { expire: Some(Expiration::LonelyMarks), ..rule() };
        assert!(marks.ends_lonely_mark("k", at(MIDNIGHT), now(MIDNIGHT)));
        let days = LifecycleRule { expire: Some(Expiration::Days(1)), ..rule() };
        assert!(!days.ends_lonely_mark("k", at(MIDNIGHT), now(MIDNIGHT)));
        assert!(days.ends_lonely_mark("k", at(0), now(MIDNIGHT)));
        let scope = LifecycleFilter { larger_than: Some(0), ..LifecycleFilter::default() };
        assert!(!LifecycleRule { scope, ..days }.ends_lonely_mark("k", at(0), now(MIDNIGHT)));
    }

    #[test]
    fn rules_that_cannot_be_kept_are_refused() {
        let good = LifecycleRule { expire: Some(Expiration::Days(1)), ..rule() };
        assert_eq!(check_rules(&[]), Ok(()));
        assert_eq!(check_rules(std::slice::from_ref(&good)), Ok(()));
        assert_eq!(check_rules(&[good.clone(), good.clone()]), Err(LifecycleError::Id));
        let tagged =
            LifecycleFilter { tags: Tags::from([("a".to_owned(), "b".to_owned())]), ..LifecycleFilter::default() };
        let nameless =
            LifecycleFilter { tags: Tags::from([(String::new(), String::new())]), ..LifecycleFilter::default() };
        for (wrong, problem) in [
            (rule(), LifecycleError::Nothing),
            (LifecycleRule { id: String::new(), ..good.clone() }, LifecycleError::Id),
            (LifecycleRule { id: "x".repeat(LIFECYCLE_ID_MAX_CHARS + 1), ..good.clone() }, LifecycleError::Id),
            (LifecycleRule { expire: Some(Expiration::Days(0)), ..rule() }, LifecycleError::Days),
            (LifecycleRule { expire: Some(Expiration::Date(MIDNIGHT + 1)), ..rule() }, LifecycleError::Date),
            (LifecycleRule { abort_uploads_days: Some(0), ..rule() }, LifecycleError::Days),
            (LifecycleRule { abort_uploads_days: Some(1), scope: tagged.clone(), ..rule() }, LifecycleError::Scope),
            (LifecycleRule { expire: Some(Expiration::LonelyMarks), scope: tagged, ..rule() }, LifecycleError::Scope),
            (LifecycleRule { scope: nameless, ..good.clone() }, LifecycleError::Tags),
            (
                LifecycleRule { noncurrent: Some(NoncurrentExpiration { days: 1, keep: 101 }), ..rule() },
                LifecycleError::Kept,
            ),
        ] {
            assert_eq!(check_rules(std::slice::from_ref(&wrong)), Err(problem), "{wrong:?}");
        }
    }
}
