//! The arguments of an HTTP request, from its path, query and body, read into the one struct of its operation.
//!
//! Unknown and repeated fields are refused here for all operations, because most are misspelt and ignoring one does something else
//! than was meant. A body cannot set what belongs in the path or the query.

use super::{Parameter, Route};
use crate::AdminError;
use cairn_common::iam::Page;
use cairn_common::limits::LIST_MAX_KEYS;
use schemars::JsonSchema;
use serde::de::{DeserializeOwned, DeserializeSeed, Error as _, IntoDeserializer as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Error, Value};
use std::fmt;
use std::num::NonZeroUsize;

/// Named values, not yet checked against an operation.
pub struct Arguments {
    /// Names that the route has in its path or query, given or not.
    url_names: Vec<&'static str>,
    url: Vec<(String, Value)>,
    body: Vec<(String, Value)>,
}

impl Arguments {
    /// `path`: the decoded arguments of the path, in their order. `query`: looks up a decoded parameter. An empty `body` is one
    /// without fields.
    ///
    /// # Errors
    /// [`AdminError::Invalid`] if the body is no JSON object.
    pub fn new<'a>(
        route: &Route,
        path: Vec<String>,
        query: &dyn Fn(&str) -> Option<&'a str>,
        body: &[u8],
    ) -> Result<Arguments, AdminError> {
        let in_path = route.path_parameters().zip(path).map(|(name, value)| (name.to_owned(), value.into()));
        let in_query = route.query.iter().filter_map(|parameter| {
            let text = query(parameter.name())?;
            let value = if matches!(parameter, Parameter::Flag(_)) { true.into() } else { text.into() };
            Some((parameter.name().to_owned(), value))
        });
        let body = if body.is_empty() { Ok(Fields(Vec::new())) } else { serde_json::from_slice(body) };
        let Fields(body) =
            body.map_err(|error| AdminError::Invalid(format!("the body must be a JSON object: {error}")))?;
        Ok(Arguments {
            url_names: route.path_parameters().chain(route.query_parameters()).collect(),
            url: in_path.chain(in_query).collect(),
            body,
        })
    }

    /// The request that they make.
    ///
    /// # Errors
    /// [`AdminError::Invalid`], which names the argument that is missing, unknown or wrong.
    pub fn parse<T: DeserializeOwned>(self) -> Result<T, AdminError> {
        T::deserialize(self).map_err(|error| AdminError::Invalid(error.to_string()))
    }

    /// All values, if the body has only those of `fields` that are not in the URL.
    fn checked(mut self, fields: &[&str]) -> Result<FieldReader, Error> {
        let known: Vec<&str> = fields.iter().copied().filter(|field| !self.url_names.contains(field)).collect();
        if let Some((name, _)) = self.body.iter().find(|(name, _)| !known.contains(&name.as_str())) {
            return Err(Error::custom(format!("the body has no field {name:?}; there are: {}", known.join(", "))));
        }
        self.url.append(&mut self.body);
        Ok(FieldReader { fields: self.url.into_iter(), current: None })
    }
}

impl<'de> Deserializer<'de> for Arguments {
    type Error = Error;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_map(self.checked(fields)?)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _name: &'static str, visitor: V) -> Result<V::Value, Error> {
        self.checked(&[])?;
        visitor.visit_unit()
    }

    fn deserialize_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Error> {
        Err(Error::custom("an operation must be a struct without flattened fields"))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit newtype_struct seq
        tuple tuple_struct map enum identifier ignored_any
    }
}

/// Hands fields to a struct, and puts the name of a field before an error in its value.
struct FieldReader {
    fields: std::vec::IntoIter<(String, Value)>,
    current: Option<(String, Value)>,
}

impl<'de> MapAccess<'de> for FieldReader {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        self.current = self.fields.next();
        self.current.as_ref().map(|(name, _)| seed.deserialize(name.as_str().into_deserializer())).transpose()
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        let (name, value) = self.current.take().expect("serde asks for a key before its value");
        seed.deserialize(value).map_err(|error| Error::custom(format_args!("{name}: {error}")))
    }
}

/// The fields of a JSON object. A map would hide repeated ones.
struct Fields(Vec<(String, Value)>);

impl<'de> Deserialize<'de> for Fields {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Fields, D::Error> {
        deserializer.deserialize_map(Fields(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Fields {
    type Value = Fields;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Fields, A::Error> {
        while let Some(field) = map.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}

/// For `deserialize_with`, beside `default`: tells `null` (`Some(None)`) from a field that is absent (`None`).
pub fn nullable<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<Option<Option<T>>, D::Error> {
    Option::deserialize(value).map(Some)
}

/// The maximum number of items in a page.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(extend("pattern" = "^(1000|[1-9][0-9]{0,2})$"))]
pub struct PageLimit(pub(crate) usize);

impl PageLimit {
    /// Everything in one page. HTTP requests cannot ask for that.
    pub const UNLIMITED: PageLimit = PageLimit(usize::MAX);

    /// For one call to the masters.
    pub(crate) fn of_page(self) -> u32 {
        u32::try_from(self.0).map_or(LIST_MAX_KEYS, |limit| limit.min(LIST_MAX_KEYS))
    }

    /// Fills a page from those of the masters, which may be short, and returns it with its cursor.
    pub(crate) async fn collect<T, E, F>(
        self,
        mut cursor: Option<String>,
        fetch: impl Fn(Page) -> F,
    ) -> Result<(Vec<T>, Option<String>), E>
    where
        F: Future<Output = Result<(Vec<T>, Option<String>), E>>,
    {
        let mut items = Vec::new();
        loop {
            let (more, next) = fetch(Page { after: cursor, limit: PageLimit(self.0 - items.len()).of_page() }).await?;
            items.extend(more);
            if next.is_none() || items.len() >= self.0 {
                return Ok((items, next));
            }
            cursor = next;
        }
    }
}

impl From<NonZeroUsize> for PageLimit {
    fn from(limit: NonZeroUsize) -> PageLimit {
        PageLimit(limit.get())
    }
}

impl Default for PageLimit {
    fn default() -> PageLimit {
        PageLimit(LIST_MAX_KEYS as usize)
    }
}

impl TryFrom<String> for PageLimit {
    type Error = String;

    fn try_from(text: String) -> Result<PageLimit, String> {
        let limit = text.parse().ok().filter(|limit| (1..=PageLimit::default().0).contains(limit));
        limit.map(PageLimit).ok_or_else(|| format!("a number from 1 to {LIST_MAX_KEYS} is required"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Deserialize)]
    struct Example {
        node: String,
        #[serde(default)]
        force: bool,
        weight: u32,
        #[serde(default, deserialize_with = "nullable")]
        zone: Option<Option<String>>,
    }

    fn parse(force: Option<&str>, body: &str) -> Result<Example, AdminError> {
        let route = Route::patch("nodes/{node}").query(&[Parameter::Flag("force")]).body();
        Arguments::new(&route, vec!["n1".to_owned()], &|_| force, body.as_bytes())?.parse()
    }

    #[test]
    fn path_query_and_body_fill_one_struct() {
        let example = |force, zone| Example { node: "n1".to_owned(), force, weight: 5, zone };
        assert_eq!(parse(None, r#"{"weight": 5}"#), Ok(example(false, None)));
        assert_eq!(parse(Some(""), r#"{"weight": 5, "zone": null}"#), Ok(example(true, Some(None))));
    }

    #[test]
    fn an_error_names_the_field() {
        for (body, expected) in [
            ("", "missing field `weight`"),
            (r#"{"wieght": 5}"#, "the body has no field \"wieght\"; there are: weight, zone"),
            (r#"{"weight": 5, "node": "n2"}"#, "the body has no field \"node\""),
            (r#"{"weight": 5, "force": true}"#, "the body has no field \"force\""),
            (r#"{"weight": 5, "weight": 6}"#, "duplicate field `weight`"),
            (r#"{"weight": -1}"#, "weight: invalid value"),
            ("null", "the body must be a JSON object"),
            (r#"{"weight": 5} x"#, "the body must be a JSON object"),
        ] {
            let error = parse(None, body).unwrap_err();
            assert!(matches!(&error, AdminError::Invalid(text) if text.starts_with(expected)), "{body}: {error}");
        }
    }

    #[test]
    fn a_page_is_bounded() {
        let limit = |text: &str| PageLimit::try_from(text.to_owned()).ok().map(|limit| limit.0);
        assert_eq!(["1", "1000", "0", "1001", "x", ""].map(limit), [Some(1), Some(1000), None, None, None, None]);
    }
}
