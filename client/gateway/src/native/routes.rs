//! The routes: a method and a resource make an operation, with the parameters it takes and the rights it needs.

use super::link;
use super::problem::{Outcome, Problem, bad_request};
use super::resource::{self, Query, Resource, SignInPath};
use crate::federation::Callback;
use cairn_admin::operation::{self as admin, Endpoint};
use cairn_admin::shares::SHARED_PATH;
use cairn_common::policy::Action;
use http::{HeaderMap, Method, StatusCode, Uri, header};
use std::borrow::Cow;

/// Makes the list of operations, each under its name in logs and metrics.
macro_rules! operations {
    ($($name:ident)*) => {
        /// An operation of the API.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Operation {
            $($name,)*
            /// One of [`cairn_admin`].
            Admin(&'static Endpoint),
        }

        impl Operation {
            /// All but those of administration.
            #[cfg(test)]
            pub(crate) const ALL: &[Operation] = &[$(Operation::$name),*];

            /// Its name, in logs and metrics.
            pub(crate) fn name(self) -> &'static str {
                match self {
                    $(Operation::$name => stringify!($name),)*
                    Operation::Admin(endpoint) => endpoint.name,
                }
            }
        }
    };
}

operations! {
    PutFile PostFile GetFile HeadFile DeleteFile CopyFile MoveFile WhereFile ListFiles ListBuckets GetBucket PutBucket
    PatchBucket DeleteBucket ListEvents Commit ListSnapshots MakeSnapshot RemoveSnapshot Status
    UploadOptions CreateUpload HeadUpload AppendUpload DeleteUpload Presign OpenApi GetArchive GetShared SignIn SignOut
    ListSignInProviders StartSignIn FinishSignIn SignInForKey
}

/// What an operation needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Needs {
    /// No key: it has a credential of its own.
    Nothing,
    AnyKey,
    Read,
    Write,
    Delete,
    List,
    BucketAdmin,
    /// To see how the cluster is: a key that may monitor it, or administer it.
    Monitor,
    ClusterAdmin,
}

impl Operation {
    /// Whether its body is bytes of a file.
    pub(crate) fn takes_file(self) -> bool {
        matches!(self, Operation::PutFile | Operation::PostFile | Operation::CreateUpload | Operation::AppendUpload)
    }

    /// Its action, if what it does follows from what is under its name now.
    pub(crate) fn looks_at_file(self, headers: &HeaderMap, query: &Query) -> Option<Action> {
        let is_conditional = || headers.keys().any(|name| name.as_str().starts_with("if-")) || query.has("strict");
        match self {
            Operation::GetFile | Operation::HeadFile | Operation::WhereFile => {
                (query.get("version").is_none() && query.get("at").is_none()).then_some(Action::GetObject)
            }
            Operation::PutFile | Operation::CopyFile | Operation::MoveFile => {
                is_conditional().then_some(Action::PutObject)
            }
            Operation::DeleteFile => is_conditional().then_some(Action::DeleteObject),
            _ => None,
        }
    }

    /// What a key must allow. Copies and moves also read, or remove, what they are made of; that is checked with its name. So is
    /// the file of an upload that is begun, which its metadata may name, and so are those of a commit. A link allows what its key does when it is used.
    pub(crate) fn needs(self) -> Needs {
        match self {
            Operation::GetFile | Operation::HeadFile | Operation::WhereFile => Needs::Read,
            Operation::PutFile | Operation::PostFile | Operation::CopyFile | Operation::MoveFile => Needs::Write,
            Operation::DeleteFile => Needs::Delete,
            Operation::ListFiles | Operation::ListEvents | Operation::GetArchive => Needs::List,
            Operation::GetShared
            | Operation::SignIn
            | Operation::SignOut
            | Operation::ListSignInProviders
            | Operation::StartSignIn
            | Operation::FinishSignIn
            | Operation::SignInForKey => Needs::Nothing,
            Operation::CreateUpload | Operation::HeadUpload | Operation::AppendUpload | Operation::DeleteUpload => {
                Needs::Write
            }
            Operation::ListBuckets
            | Operation::GetBucket
            | Operation::Commit
            | Operation::ListSnapshots
            | Operation::UploadOptions
            | Operation::Presign
            | Operation::OpenApi => Needs::AnyKey,
            Operation::PutBucket
            | Operation::PatchBucket
            | Operation::DeleteBucket
            | Operation::MakeSnapshot
            | Operation::RemoveSnapshot => Needs::BucketAdmin,
            Operation::Status => Needs::Monitor,
            Operation::Admin(endpoint) => match endpoint.route.needs {
                admin::Needs::AnyKey => Needs::AnyKey,
                admin::Needs::Monitor => Needs::Monitor,
                admin::Needs::ClusterAdmin => Needs::ClusterAdmin,
            },
        }
    }

    /// Parameters of its query.
    pub(crate) fn parameters(self) -> Cow<'static, [&'static str]> {
        Cow::Borrowed(match self {
            Operation::GetFile => &["version", "at", "as-stored"],
            Operation::HeadFile => &["version", "at"],
            Operation::DeleteFile => &["strict", "version", "now"],
            Operation::CopyFile => &["copy", "at"],
            Operation::MoveFile => &["move"],
            Operation::WhereFile => &["where", "offset", "at"],
            Operation::ListFiles => &["list", "prefix", "delimiter", "after", "limit", "cursor", "at"],
            Operation::GetArchive => &["prefix", "at"],
            Operation::GetShared => &["token"],
            Operation::StartSignIn => &["provider", "return", "login"],
            Operation::FinishSignIn => &["state", "code", "iss", "error", "error_description"],
            Operation::ListEvents => &["after", "prefix", "limit"],
            Operation::HeadUpload | Operation::AppendUpload | Operation::DeleteUpload => &["metadata"],
            Operation::Admin(endpoint) => return endpoint.route.query_parameters().collect(),
            _ => &[],
        })
    }
}

/// Finds the operation. HEAD is answered wherever GET is, by the same operation: the sender of the response omits its body. That of a file is one
/// of its own, which reads nothing, and that of an upload says how far it is.
pub(crate) fn resolve(method: &Method, target: &Resource, query: &Query) -> Outcome<Operation> {
    let is_own = matches!(target, Resource::Upload(..)) || matches!(target, Resource::File(_)) && !query.has("where");
    let method = if *method == Method::HEAD && !is_own { &Method::GET } else { method };
    let operation = match target {
        Resource::File(_) => file(method, query)?,
        Resource::Files(_) => match *method {
            Method::GET if query.has("list") => Operation::ListFiles,
            Method::GET => {
                let detail = "Add ?list to see the files of the bucket, or a key to read one.";
                return Err(bad_request(detail));
            }
            Method::POST => Operation::PostFile,
            _ => return Err(not_allowed("GET, POST")),
        },
        Resource::Buckets => match *method {
            Method::GET => Operation::ListBuckets,
            _ => return Err(not_allowed("GET")),
        },
        Resource::Bucket(_) => match *method {
            Method::GET => Operation::GetBucket,
            Method::PUT => Operation::PutBucket,
            Method::PATCH => Operation::PatchBucket,
            Method::DELETE => Operation::DeleteBucket,
            _ => return Err(not_allowed("GET, PUT, PATCH, DELETE")),
        },
        Resource::Events(_) if method == Method::GET => Operation::ListEvents,
        Resource::Commit(_) if method == Method::POST => Operation::Commit,
        Resource::Snapshots(_) if method == Method::GET => Operation::ListSnapshots,
        Resource::Events(_) | Resource::Snapshots(_) => return Err(not_allowed("GET")),
        Resource::Snapshot(..) => match *method {
            Method::PUT => Operation::MakeSnapshot,
            Method::DELETE => Operation::RemoveSnapshot,
            _ => return Err(not_allowed("PUT, DELETE")),
        },
        Resource::Uploads(_) | Resource::NewUpload(_) => match *method {
            Method::POST => Operation::CreateUpload,
            Method::OPTIONS => Operation::UploadOptions,
            _ => return Err(not_allowed("POST, OPTIONS")),
        },
        Resource::Upload(..) => match *method {
            Method::HEAD => Operation::HeadUpload,
            Method::PATCH => Operation::AppendUpload,
            Method::DELETE => Operation::DeleteUpload,
            Method::OPTIONS => Operation::UploadOptions,
            _ => return Err(not_allowed("HEAD, PATCH, DELETE, OPTIONS")),
        },
        Resource::Presign if method == Method::POST => Operation::Presign,
        Resource::Presign | Resource::Commit(_) => return Err(not_allowed("POST")),
        Resource::OpenApi if method == Method::GET => Operation::OpenApi,
        Resource::Status if method == Method::GET => Operation::Status,
        Resource::Archive(_) if method == Method::GET => Operation::GetArchive,
        Resource::Shared if method == Method::GET => Operation::GetShared,
        Resource::SignIn(path) => sign_in(method, *path)?,
        Resource::Status | Resource::OpenApi | Resource::Archive(_) | Resource::Shared => {
            return Err(not_allowed("GET"));
        }
        Resource::Admin(path) => Operation::Admin(path.resolve(method)?),
    };
    query.only(&operation.parameters())?;
    Ok(operation)
}

/// Takes out of the address of a file what was added on its way to a reader: `utm_source`, `fbclid`, `v=4.7`. For callers without a key;
/// what those with one get wrong is mostly misspelt, and stays an error.
pub(super) fn drop_foreign_parameters(uri: &mut Uri) {
    let operations: &[Operation] = match uri.path() {
        SHARED_PATH => &[Operation::GetShared],
        // Issuers add their own: `session_state`, `scope`, `authuser`.
        Callback::PATH => &[Operation::FinishSignIn],
        path if path.starts_with(resource::OBJECTS) => &[Operation::GetFile, Operation::WhereFile],
        _ => return,
    };
    let Some(query) = uri.query() else { return };
    let is_ours = |pair: &&str| {
        let name = resource::decode(pair.split('=').next().unwrap_or_default()).unwrap_or_default();
        let name = name.as_str();
        name == "key"
            || link::PARAMETERS.contains(&name)
            || operations.iter().any(|known| known.parameters().contains(&name))
    };
    let ours: Vec<&str> = query.split('&').filter(is_ours).collect();
    if let Ok(shorter) = format!("{}?{}", uri.path(), ours.join("&")).parse() {
        *uri = shorter;
    }
}

fn sign_in(method: &Method, path: SignInPath) -> Outcome<Operation> {
    Ok(match (path, method) {
        (SignInPath::Itself, &Method::POST) => Operation::SignIn,
        (SignInPath::Itself, &Method::DELETE) => Operation::SignOut,
        (SignInPath::Itself, _) => return Err(not_allowed("POST, DELETE")),
        (SignInPath::Key, &Method::POST) => Operation::SignInForKey,
        (SignInPath::Key, _) => return Err(not_allowed("POST")),
        (SignInPath::Providers, &Method::GET) => Operation::ListSignInProviders,
        (SignInPath::Start, &Method::GET) => Operation::StartSignIn,
        (SignInPath::Callback, &Method::GET) => Operation::FinishSignIn,
        (SignInPath::Providers | SignInPath::Start | SignInPath::Callback, _) => return Err(not_allowed("GET")),
    })
}

fn file(method: &Method, query: &Query) -> Outcome<Operation> {
    Ok(match *method {
        Method::GET if query.has("where") => Operation::WhereFile,
        Method::GET => Operation::GetFile,
        Method::HEAD => Operation::HeadFile,
        Method::PUT => Operation::PutFile,
        Method::DELETE => Operation::DeleteFile,
        Method::POST if query.has("copy") => Operation::CopyFile,
        Method::POST if query.has("move") => Operation::MoveFile,
        Method::POST => Operation::PostFile,
        _ => return Err(not_allowed("GET, HEAD, PUT, DELETE, POST")),
    })
}

/// The resource does not answer to this method; `allowed`: those that it answers to. HEAD goes with GET.
pub(super) fn not_allowed(allowed: &str) -> Problem {
    let allowed = if allowed.contains("HEAD") { allowed.to_owned() } else { allowed.replace("GET", "GET, HEAD") };
    let detail = format!("This resource answers to {allowed}.");
    Problem::new(StatusCode::METHOD_NOT_ALLOWED, "method-not-allowed", "The method is not allowed", detail)
        .with(header::ALLOW, &allowed)
}

#[cfg(test)]
mod tests {
    use super::super::resource;
    use super::*;

    fn of(method: &str, uri: &str) -> Outcome<Operation> {
        let (target, query) = resource::read(&uri.parse().unwrap())?;
        resolve(&method.parse().unwrap(), &target, &query)
    }

    #[test]
    fn every_operation_has_a_request() {
        let requests = [
            ("PUT", "/v1/objects/one/a", Operation::PutFile),
            ("POST", "/v1/objects/one/a", Operation::PostFile),
            ("GET", "/v1/objects/one/a", Operation::GetFile),
            ("HEAD", "/v1/objects/one?key=a", Operation::HeadFile),
            ("DELETE", "/v1/objects/one/a?strict", Operation::DeleteFile),
            ("POST", "/v1/objects/one/a?copy", Operation::CopyFile),
            ("POST", "/v1/objects/one/a?move", Operation::MoveFile),
            ("GET", "/v1/objects/one/a?where&offset=0", Operation::WhereFile),
            ("GET", "/v1/objects/one?list&prefix=a&delimiter=/&limit=5&cursor=x", Operation::ListFiles),
            ("GET", "/v1/buckets", Operation::ListBuckets),
            ("GET", "/v1/buckets/one", Operation::GetBucket),
            ("PUT", "/v1/buckets/one", Operation::PutBucket),
            ("PATCH", "/v1/buckets/one", Operation::PatchBucket),
            ("DELETE", "/v1/buckets/one", Operation::DeleteBucket),
            ("GET", "/v1/buckets/one/events?after=1.&prefix=a&limit=5", Operation::ListEvents),
            ("POST", "/v1/buckets/one/commit", Operation::Commit),
            ("GET", "/v1/buckets/one/snapshots", Operation::ListSnapshots),
            ("PUT", "/v1/buckets/one/snapshots/a", Operation::MakeSnapshot),
            ("DELETE", "/v1/buckets/one/snapshots/a", Operation::RemoveSnapshot),
            ("GET", "/v1/status", Operation::Status),
            ("OPTIONS", "/v1/uploads/one", Operation::UploadOptions),
            ("POST", "/v1/uploads/one/a", Operation::CreateUpload),
            ("POST", "/v1/uploads/one", Operation::CreateUpload),
            ("HEAD", "/v1/uploads/one/a?upload=0000000000000001&metadata=a", Operation::HeadUpload),
            ("PATCH", "/v1/uploads/one?key=a&upload=0000000000000001", Operation::AppendUpload),
            ("DELETE", "/v1/uploads/one/a?upload=0000000000000001", Operation::DeleteUpload),
            ("POST", "/v1/presign", Operation::Presign),
            ("GET", "/v1/openapi.json", Operation::OpenApi),
            ("GET", "/v1/buckets/one/archive?prefix=a/&at=b", Operation::GetArchive),
            ("GET", "/v1/shared?token=a", Operation::GetShared),
            ("POST", "/v1/sign-in", Operation::SignIn),
            ("DELETE", "/v1/sign-in", Operation::SignOut),
            ("GET", "/v1/sign-in/providers", Operation::ListSignInProviders),
            ("GET", "/v1/sign-in/start?provider=a&return=/files", Operation::StartSignIn),
            ("GET", "/v1/sign-in/callback?state=a&code=b", Operation::FinishSignIn),
            ("POST", "/v1/sign-in/key", Operation::SignInForKey),
        ];
        for (method, uri, operation) in requests {
            assert_eq!(of(method, uri).unwrap(), operation, "{method} {uri}");
        }
        let known = |operation| requests.iter().any(|(_, _, found)| *found == operation);
        assert!(Operation::ALL.iter().all(|operation| known(*operation)));
    }

    #[test]
    fn head_is_answered_wherever_get_is() {
        for uri in [
            "/v1/status",
            "/v1/buckets",
            "/v1/buckets/one",
            "/v1/buckets/one/events",
            "/v1/buckets/one/snapshots",
            "/v1/objects/one?list",
            "/v1/objects/one/a?where",
            "/v1/openapi.json",
            "/v1/admin/nodes/n1",
        ] {
            assert_eq!(of("HEAD", uri).unwrap(), of("GET", uri).unwrap(), "{uri}");
        }
        let refusal = of("PUT", "/v1/status").unwrap_err();
        assert_eq!(refusal.headers()[header::ALLOW], "GET, HEAD");
        assert!(of("HEAD", "/v1/presign").is_err());
    }

    #[test]
    fn what_is_not_in_the_table_is_refused() {
        for (method, uri) in [
            ("PATCH", "/v1/objects/one/a"),
            ("PUT", "/v1/objects/one"),
            ("DELETE", "/v1/objects/one"),
            ("GET", "/v1/objects/one"),
            ("POST", "/v1/buckets"),
            ("POST", "/v1/buckets/one/events"),
            ("GET", "/v1/buckets/one/events?list"),
            ("POST", "/v1/buckets/one/snapshots"),
            ("GET", "/v1/buckets/one/commit"),
            ("PUT", "/v1/buckets/one/snapshots/2026"),
            ("GET", "/v1/buckets/one/snapshots/a"),
            ("PUT", "/v1/objects/one/a?at=a"),
            ("PUT", "/v1/status"),
            ("GET", "/v1/objects/one/a?prefix=x"),
            ("PUT", "/v1/objects/one/a?strict"),
            ("POST", "/v1/objects/one/a?copy&move"),
            ("GET", "/v1/status?all"),
            ("PUT", "/v1/uploads/one/a"),
            ("POST", "/v1/uploads/one/a?upload=0000000000000001"),
            ("PATCH", "/v1/uploads/one/a"),
            ("GET", "/v1/uploads/one/a?upload=0000000000000001"),
            ("HEAD", "/v1/uploads/one/a?upload=0000000000000001&x"),
            ("GET", "/v1/presign"),
            ("POST", "/v1/openapi.json"),
        ] {
            assert!(of(method, uri).is_err(), "{method} {uri}");
        }
    }
}
