//! What an operation is, and its form for a router: an [`Endpoint`], which has no type parameter.

mod answer;
mod arguments;
mod route;

pub use answer::{Answer, Body, Changed, Done, Planned, Response, Secret};
pub(crate) use answer::{json_response, no_content};
pub use arguments::{Arguments, PageLimit, nullable};
pub use route::{BodyUse, Needs, Parameter, Route};

use crate::AdminError;
use crate::openapi::Schemas;
use cairn_client::Client;
use futures::future::BoxFuture;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// A request whose arguments and answer are JSON: of the administration of a cluster, or about buckets and their files.
///
/// Its fields are all its arguments: those that [`Operation::ROUTE`] places in the path or the query, and the rest, which are the
/// JSON body. The name of the type is the operation's name in metrics, logs and OpenAPI, and never changes. The first paragraph of
/// its doc comment is the summary in OpenAPI.
pub trait Operation: Listed + DeserializeOwned + JsonSchema + Send + 'static {
    /// Where the HTTP API has it, and who may call it.
    const ROUTE: Route;

    /// What it returns. The type decides the status of the HTTP response.
    type Output: Answer;

    /// Runs it with the rights of `client`. A change is durable when this returns. If the future is dropped, the change may or may
    /// not be made.
    fn run(self, client: &Client) -> impl Future<Output = Result<Self::Output, AdminError>> + Send;
}

/// Implemented by `operations!` alone, so that an operation that is in no list does not compile.
pub trait Listed {}

/// Lists the operations of a resource as its `ENDPOINTS`. Methods of one path are in this order in `Allow`.
macro_rules! operations {
    ($($operation:ident),+ $(,)?) => {
        $(impl $crate::operation::Listed for $operation {})+

        pub(crate) const ENDPOINTS: &[$crate::operation::Endpoint] =
            &[$($crate::operation::Endpoint::of::<$operation>(stringify!($operation))),+];
    };
}
pub(crate) use operations;

/// An operation as a router sees it.
#[derive(Debug)]
pub struct Endpoint {
    /// Its name in metrics, logs and OpenAPI.
    pub name: &'static str,
    /// Where it is, and who may call it.
    pub route: Route,
    parse: fn(Arguments) -> Result<Box<dyn Request>, AdminError>,
    /// The schema of its arguments, and its responses by status.
    pub(crate) describe: fn(&mut Schemas) -> (Value, Value),
}

impl Endpoint {
    pub(crate) const fn of<O: Operation>(name: &'static str) -> Endpoint {
        Endpoint {
            name,
            route: O::ROUTE,
            parse: |arguments| Ok(Box::new(arguments.parse::<O>()?)),
            describe: |schemas| (schemas.request::<O>(), O::Output::responses(schemas)),
        }
    }

    /// Makes the request of these arguments.
    ///
    /// # Errors
    /// [`AdminError::Invalid`], which names the argument that is missing, unknown or wrong.
    pub fn parse(&self, arguments: Arguments) -> Result<Box<dyn Request>, AdminError> {
        (self.parse)(arguments)
    }
}

impl PartialEq for Endpoint {
    fn eq(&self, other: &Endpoint) -> bool {
        self.name == other.name
    }
}

impl Eq for Endpoint {}

/// A request of any operation.
pub trait Request: Send {
    /// Runs it as [`Operation::run`] does, and makes the HTTP response.
    fn respond(self: Box<Self>, client: &Client) -> BoxFuture<'_, Result<Response, AdminError>>;
}

impl<O: Operation> Request for O {
    fn respond(self: Box<Self>, client: &Client) -> BoxFuture<'_, Result<Response, AdminError>> {
        Box::pin(async move {
            let output = (*self).run(client).await?;
            if client.is_dry_run() { output.respond_to_dry_run(client).await } else { output.respond(client).await }
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::endpoints;

    #[test]
    fn no_request_fits_two_operations() {
        let is_name = |segment: &str| segment.starts_with('{');
        for (at, one) in endpoints().enumerate() {
            for other in endpoints().take(at) {
                assert_ne!(one.name, other.name);
                let templates = [one, other].map(|one| one.route.template());
                let [path, other_path] = templates.each_ref().map(|path| path.split('/').collect::<Vec<_>>());
                let overlap = path.len() == other_path.len()
                    && path.iter().zip(&other_path).all(|(a, b)| a == b || is_name(a) || is_name(b));
                let is_other_method = path == other_path && one.route.method != other.route.method;
                assert!(!overlap || is_other_method, "{} and {}", one.name, other.name);
            }
        }
    }
}
