//! Lifecycle transitions: rules that give ageing versions another storage class. Classes are names, so no byte moves.
//!
//! A [`LifecycleRule`] is stored by position and cannot take them. So a lifecycle that has any is a setting of its own, with all of its
//! rules. The masters keep the plain lifecycle in step with it, for the readers that know only that.

use crate::ids::Stamp;
use crate::lifecycle::{
    EvaluationTime, LifecycleError, LifecycleObject, LifecycleRule, check_ids, check_midnight, over,
};
use crate::limits::{LIFECYCLE_DAYS_MAX, LIFECYCLE_KEPT_MAX};
use crate::system_attributes::{CLASSES, storage_class};
use serde::{Deserialize, Serialize};

/// Transitions of one rule at most: to each class, one of current and one of noncurrent versions.
pub const TRANSITIONS_MAX: usize = 2 * CLASSES.len();

/// A rule with its transitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TieredRule {
    /// Its name, its filter and its other actions; with transitions it may have none.
    pub rule: LifecycleRule,
    /// In the order in which they were given.
    pub transitions: Vec<Transition>,
}

/// A change of the storage class.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Transition {
    /// The new class.
    pub class: String,
    /// Which versions get it, and when.
    pub when: TransitionTime,
}

/// When a transition is due. Days end at midnight UTC, and may be 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum TransitionTime {
    /// For current versions, so many days after their commit.
    Days(u32),
    /// For current versions, from this moment on, in milliseconds since 1970.
    Date(u64),
    /// For noncurrent versions.
    Noncurrent {
        /// So many days after they were replaced.
        days: u32,
        /// But for so many of the newest of them.
        keep: u32,
    },
}

/// What the age of a version counts from.
#[derive(Clone, Copy, Debug)]
pub enum VersionAge {
    /// It is current, and was committed then.
    Current(Stamp),
    /// It is noncurrent.
    Noncurrent {
        /// When it was replaced.
        replaced: Stamp,
        /// How many noncurrent versions are newer.
        newer: u64,
    },
}

impl From<LifecycleRule> for TieredRule {
    fn from(rule: LifecycleRule) -> TieredRule {
        TieredRule { rule, transitions: Vec::new() }
    }
}

impl Transition {
    fn is_due(&self, age: VersionAge, at: EvaluationTime) -> bool {
        match (self.when, age) {
            (TransitionTime::Days(days), VersionAge::Current(since)) => over(since, days, at),
            (TransitionTime::Date(date), VersionAge::Current(_)) => at.now.ms() >= date,
            (TransitionTime::Noncurrent { days, keep }, VersionAge::Noncurrent { replaced, newer }) => {
                newer >= u64::from(keep) && over(replaced, days, at)
            }
            _ => false,
        }
    }

    fn check(&self) -> Result<(), LifecycleError> {
        match self.when {
            _ if storage_class(&self.class).is_none() => Err(LifecycleError::Nothing),
            TransitionTime::Days(days) | TransitionTime::Noncurrent { days, .. } if days > LIFECYCLE_DAYS_MAX => {
                Err(LifecycleError::Days)
            }
            TransitionTime::Noncurrent { keep, .. } if keep > LIFECYCLE_KEPT_MAX => Err(LifecycleError::Kept),
            TransitionTime::Date(date) => check_midnight(date),
            _ => Ok(()),
        }
    }
}

/// The class that a version is to get: the coldest that is due, if that is colder than its `class` (`None`: the standard one).
pub fn due_class(
    rules: &[TieredRule],
    subject: LifecycleObject<'_>,
    class: Option<&str>,
    age: VersionAge,
    at: EvaluationTime,
) -> Option<&'static str> {
    let coldness = |class: &str| CLASSES.iter().position(|known| *known == class);
    let covering = rules.iter().filter(|tiered| tiered.rule.enabled && tiered.rule.scope.covers(subject));
    let due = covering.flat_map(|tiered| &tiered.transitions).filter(|transition| transition.is_due(age, at));
    let coldest = due.filter_map(|transition| coldness(&transition.class)).max()?;
    (Some(coldest) > class.and_then(coldness)).then_some(CLASSES[coldest])
}

/// The rules without their transitions, and without those that have no other action.
pub fn plain_rules(rules: &[TieredRule]) -> Vec<LifecycleRule> {
    rules.iter().map(|tiered| &tiered.rule).filter(|rule| rule.has_action()).cloned().collect()
}

/// The first rule that cannot be kept, if any.
pub fn check_tiered_rules(rules: &[TieredRule]) -> Result<(), LifecycleError> {
    check_ids(rules.iter().map(|tiered| &tiered.rule))?;
    for TieredRule { rule, transitions } in rules {
        rule.check_limits()?;
        match transitions.len() {
            0 if !rule.has_action() => return Err(LifecycleError::Nothing),
            0..=TRANSITIONS_MAX => transitions.iter().try_for_each(Transition::check)?,
            _ => return Err(LifecycleError::Count),
        }
    }
    Ok(())
}
