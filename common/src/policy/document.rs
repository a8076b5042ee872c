//! The JSON of a policy: its elements and their types, before anything is made of them.

use serde::Deserialize;
use serde::de::{Deserializer, Error as _, MapAccess, Visitor};
use std::marker::PhantomData;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct RawPolicy {
    pub(super) version: Option<String>,
    #[serde(rename = "Id")]
    _id: Option<String>,
    pub(super) statement: Many<RawStatement>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct RawStatement {
    pub(super) sid: Option<String>,
    pub(super) effect: Effect,
    pub(super) principal: Option<RawPrincipal>,
    #[serde(default, deserialize_with = "present")]
    pub(super) not_principal: Option<RawPrincipal>,
    pub(super) action: Option<Many<String>>,
    pub(super) not_action: Option<Many<String>>,
    pub(super) resource: Option<Many<String>>,
    pub(super) not_resource: Option<Many<String>>,
    pub(super) condition: Option<Pairs<Pairs<Many<Scalar>>>>,
}

#[derive(Deserialize, PartialEq)]
pub(super) enum Effect {
    Allow,
    Deny,
}

#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum RawPrincipal {
    Text(String),
    Named(RawNames),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawNames {
    #[serde(rename = "AWS")]
    pub(super) aws: Option<Many<String>>,
    #[serde(rename = "CanonicalUser")]
    pub(super) canonical: Option<Many<String>>,
    #[serde(rename = "Service")]
    pub(super) service: Option<Many<String>>,
    #[serde(rename = "Federated", default, deserialize_with = "present")]
    pub(super) federated: Option<Many<String>>,
}

/// For an element that may be absent, but not `null`.
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<Option<T>, D::Error> {
    T::deserialize(value).map(Some)
}

/// One, or a list.
#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum Many<T> {
    One(T),
    List(Vec<T>),
}

impl<T> Many<T> {
    pub(super) fn list(self) -> Vec<T> {
        match self {
            Many::One(one) => vec![one],
            Many::List(list) => list,
        }
    }

    fn as_slice(&self) -> &[T] {
        match self {
            Many::One(one) => std::slice::from_ref(one),
            Many::List(list) => list,
        }
    }
}

/// A value, which users also write without quotes.
#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum Scalar {
    Text(String),
    Truth(bool),
    Number(i64),
    Fraction(f64),
}

impl Scalar {
    pub(super) fn text(self) -> String {
        match self {
            Scalar::Text(text) => text,
            Scalar::Truth(truth) => truth.to_string(),
            Scalar::Number(number) => number.to_string(),
            Scalar::Fraction(number) => number.to_string(),
        }
    }
}

/// An object with arbitrary names, each of which occurs once.
pub(super) struct Pairs<T>(pub(super) Vec<(String, T)>);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Pairs<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Pairs<T>, D::Error> {
        struct Reader<T>(PhantomData<T>);
        impl<'de, T: Deserialize<'de>> Visitor<'de> for Reader<T> {
            type Value = Pairs<T>;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Pairs<T>, A::Error> {
                let mut pairs: Vec<(String, T)> = Vec::new();
                while let Some((name, value)) = map.next_entry::<String, T>()? {
                    if pairs.iter().any(|(known, _)| *known == name) {
                        return Err(A::Error::custom("a name is there twice"));
                    }
                    pairs.push((name, value));
                }
                Ok(Pairs(pairs))
            }
        }
        deserializer.deserialize_map(Reader(PhantomData))
    }
}

impl RawStatement {
    /// Whether release 0.2.0 knows its elements and their types.
    pub(super) fn is_released(&self) -> bool {
        let operators = self.condition.iter().flat_map(|operators| &operators.0);
        let mut values = operators.flat_map(|(_, keys)| &keys.0).flat_map(|(_, values)| values.as_slice());
        let is_federated = matches!(&self.principal, Some(RawPrincipal::Named(names)) if names.federated.is_some());
        self.principal.is_some()
            && self.not_principal.is_none()
            && !is_federated
            && !values.any(|value| matches!(value, Scalar::Fraction(_)))
    }
}
