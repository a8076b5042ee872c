//! The operations as OpenAPI 3.1 describes them, from their routes, types and doc comments.
//!
//! Only a test of the gateway runs this: it keeps the document that is served up to date.
//!
//! A record is a named schema unless it has `#[schemars(inline)]`. Generated clients have types of these names, so they never
//! change.

use crate::operation::{BodyUse, Endpoint, Parameter};
use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform as _};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

const DRY_RUN: &str =
    "Change nothing, and report whether the request would succeed now. If not, return the error that it would get.";

/// Makes the schemas of requests and responses, and collects those that have names.
pub struct Schemas {
    requests: SchemaGenerator,
    responses: SchemaGenerator,
}

impl Default for Schemas {
    fn default() -> Schemas {
        let settings = SchemaSettings::draft2020_12().with(|all| all.definitions_path = "/components/schemas".into());
        Schemas {
            requests: settings.clone().with(|all| all.inline_subschemas = true).for_deserialize().into_generator(),
            responses: settings.for_serialize().into_generator(),
        }
    }
}

impl Schemas {
    /// The schema of what is accepted as a `T`, without references.
    pub fn request<T: JsonSchema>(&mut self) -> Value {
        let mut schema = T::json_schema(&mut self.requests);
        RecursiveTransform(bound_integer).transform(&mut schema);
        tidied(schema)
    }

    /// The schema of a `T` that is sent, or a reference to it.
    pub fn record<T: JsonSchema>(&mut self) -> Value {
        tidied(self.responses.subschema_for::<T>())
    }

    /// The response object for a `T`, described by the type's doc comment.
    pub(crate) fn response<T: JsonSchema>(&mut self) -> Value {
        let description = tidied(T::json_schema(&mut self.responses))["description"].take();
        json!({ "description": description, "content": { "application/json": { "schema": self.record::<T>() } } })
    }

    /// The schemas that references lead to, for `components`.
    pub fn into_named(mut self) -> Map<String, Value> {
        let named = self.responses.take_definitions(false).into_iter();
        let open = |(name, schema): (String, Value)| {
            let mut schema: Schema = schema.try_into().expect("it was made as a schema");
            // A type that is also read refuses unknown fields. Later releases add fields to what is sent.
            if schema.get("additionalProperties") == Some(&Value::Bool(false)) {
                schema.remove("additionalProperties");
            }
            (name, tidied(schema))
        };
        named.map(open).collect()
    }
}

/// Says where an integer ends, which schemars leaves to its format.
fn bound_integer(schema: &mut Schema) {
    let maximum = match schema.get("format").and_then(Value::as_str) {
        Some("uint32") => u64::from(u32::MAX),
        Some("uint64") => u64::MAX,
        _ => return,
    };
    schema.ensure_object().entry("maximum").or_insert(maximum.into());
}

/// Removes what schemars takes from Rust and would mislead generated clients: formats of numbers that OpenAPI does not know, `null`
/// as the default of fields where it differs from leaving them out, and the line breaks of doc comments.
fn tidied(mut schema: Schema) -> Value {
    let tidy = |schema: &mut Schema| {
        schema.remove("default");
        let is_of_number = |format: &str| format.contains("int") || matches!(format, "float" | "double");
        if schema.get("format").and_then(Value::as_str).is_some_and(is_of_number) {
            schema.remove("format");
        }
        if let Some(Value::String(text)) = schema.get_mut("description") {
            *text = text.split("\n\n").map(|paragraph| paragraph.replace('\n', " ")).collect::<Vec<_>>().join("\n\n");
        }
    };
    RecursiveTransform(tidy).transform(&mut schema);
    schema.to_value()
}

/// The path items of all operations, by path. Error responses are the server's to add.
pub fn paths(schemas: &mut Schemas) -> Map<String, Value> {
    let mut paths = Map::new();
    for endpoint in crate::endpoints() {
        let (mut arguments, responses) = (endpoint.describe)(schemas);
        let item = paths.entry(endpoint.route.template()).or_insert(json!({}));
        let in_path = endpoint.route.path_parameters().map(|name| {
            let description = take_field(&mut arguments, name)["description"].take();
            let schema = match name {
                "bucket" => json!({ "$ref": "#/components/schemas/BucketName" }),
                _ => json!({ "type": "string", "minLength": 1 }),
            };
            json!({ "name": name, "in": "path", "required": true, "description": description, "schema": schema })
        });
        let in_path: Vec<Value> = in_path.collect();
        if !in_path.is_empty() && item.get("parameters").is_none() {
            item["parameters"] = in_path.into();
        }
        item[endpoint.route.method.to_lowercase()] = operation(endpoint, arguments, responses);
    }
    paths
}

/// The operation object. `arguments`: the schema of the request, without the fields in the path.
fn operation(Endpoint { name, route, .. }: &Endpoint, mut arguments: Value, mut responses: Value) -> Value {
    let text = take(&mut arguments, "description");
    let text = text.as_str().expect("an operation has a doc comment");
    let (summary, description) = text.split_once("\n\n").unwrap_or((text, ""));
    let mut query: Vec<Value> = route.query.iter().map(|one| query_parameter(*one, &mut arguments)).collect();
    if route.has_dry_run {
        query.push(flag("dry_run", DRY_RUN.into()));
        if responses.get("204").is_none() {
            responses["204"] = json!({ "description": "With dry_run: the request would succeed." });
        }
    }
    let mut operation = json!({
        "operationId": name,
        "x-operations": { "": name },
        "x-needs": format!("{:?}", route.needs),
        "tags": [route.tag],
        "summary": summary.trim_end_matches('.'),
        "responses": responses,
    });
    if !description.is_empty() {
        operation["description"] = description.into();
    }
    if !query.is_empty() {
        operation["parameters"] = query.into();
    }
    let has_fields = arguments["properties"].as_object().is_some_and(|fields| !fields.is_empty());
    assert_eq!(has_fields, route.body != BodyUse::None, "{name}: fields outside the path and the query are the body");
    if has_fields {
        let example = take(&mut arguments, "example");
        assert!(example.is_object(), "{name} needs #[schemars(extend(\"example\" = {{…}}))] for its body");
        arguments["additionalProperties"] = false.into();
        let content = json!({ "application/json": { "schema": arguments, "example": example } });
        operation["requestBody"] = json!({ "required": route.body == BodyUse::Required, "content": content });
    }
    operation
}

fn query_parameter(parameter: Parameter, arguments: &mut Value) -> Value {
    let mut schema = take_field(arguments, parameter.name());
    let description = take(&mut schema, "description");
    match parameter {
        Parameter::Flag(name) => flag(name, description),
        Parameter::Text(name) | Parameter::Required(name) => {
            // A query has no null.
            schema["type"] = "string".into();
            let mut described = json!({ "name": name, "in": "query", "description": description, "schema": schema });
            if parameter == Parameter::Required(name) {
                described["required"] = true.into();
            }
            described
        }
    }
}

fn flag(name: &str, description: Value) -> Value {
    let schema = json!({ "type": "string", "enum": [""] });
    json!({ "name": name, "in": "query", "description": description, "schema": schema, "allowEmptyValue": true })
}

/// Takes a field out of the schema of a struct.
fn take_field(schema: &mut Value, name: &str) -> Value {
    if let Value::Array(mut required) = take(schema, "required") {
        required.retain(|field| field != name);
        if !required.is_empty() {
            schema["required"] = required.into();
        }
    }
    let field = take(&mut schema["properties"], name);
    assert!(field.is_object(), "the route names {name}, and the operation has no such field");
    field
}

fn take(object: &mut Value, key: &str) -> Value {
    object.as_object_mut().and_then(|object| object.remove(key)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operation::Arguments;

    #[test]
    fn every_operation_accepts_its_example() {
        let paths = paths(&mut Schemas::default());
        for endpoint in crate::endpoints() {
            let route = &endpoint.route;
            let operation = &paths[&route.template()][route.method.to_lowercase()];
            let example = operation.pointer("/requestBody/content/application~1json/example");
            let example = example.map(Value::to_string).unwrap_or_default();
            let without_body = (route.body == BodyUse::Optional).then_some("");
            for (body, query) in [(&*example, None), (without_body.unwrap_or(&example), Some("1"))] {
                let path = route.path_parameters().map(str::to_owned).collect();
                let is_required =
                    |name: &str| route.query.iter().any(|it| matches!(it, Parameter::Required(it) if *it == name));
                let query = |name: &str| if is_required(name) { Some("1") } else { query };
                let arguments = Arguments::new(route, path, &query, body.as_bytes()).unwrap();
                assert_eq!(endpoint.parse(arguments).err(), None, "{}", endpoint.name);
            }
        }
    }
}
