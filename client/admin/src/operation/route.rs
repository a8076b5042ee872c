//! Where an operation is in the HTTP API, where its arguments stand, and who may call it.

/// Makes the request a dry run. It is no argument of the operation: it selects the client.
const DRY_RUN: &str = "dry_run";

/// The route of an operation. By default it needs admin rights and takes no body, and unless it is a GET it has a dry run.
#[derive(Clone, Copy, Debug)]
pub struct Route {
    /// The HTTP method.
    pub method: &'static str,
    /// What its path begins with: `/v1/admin/`, or `/v1/` for what is not about the cluster.
    pub base: &'static str,
    /// The path below that. A segment `{name}` is the argument of that name.
    pub path: &'static str,
    /// The arguments in the query.
    pub query: &'static [Parameter],
    /// Whether the other arguments come as a JSON body.
    pub body: BodyUse,
    /// What the caller's key must allow. The masters check it again.
    pub needs: Needs,
    /// Whether it takes `?dry_run`.
    pub has_dry_run: bool,
    /// What OpenAPI groups it under.
    pub tag: &'static str,
}

/// An argument in the query, by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parameter {
    /// `true` if it is present, whatever its value. Its field needs `#[serde(default)]`.
    Flag(&'static str),
    /// A string.
    Text(&'static str),
    /// A string that must be there.
    Required(&'static str),
}

/// Whether a request has a JSON body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyUse {
    /// A body is not read.
    None,
    /// Every field has a default.
    Optional,
    /// It is pointless or invalid without one.
    Required,
}

/// What an access key must allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// Nothing that is known beforehand: the masters authorize each thing that it does.
    AnyKey,
    /// To monitor the cluster, or to administer it.
    Monitor,
    /// To administer the cluster.
    ClusterAdmin,
}

impl Parameter {
    /// Its name.
    pub fn name(self) -> &'static str {
        let (Parameter::Flag(name) | Parameter::Text(name) | Parameter::Required(name)) = self;
        name
    }
}

impl Route {
    const fn change(method: &'static str, path: &'static str) -> Route {
        Route {
            method,
            base: "/v1/admin/",
            path,
            query: &[],
            body: BodyUse::None,
            needs: Needs::ClusterAdmin,
            has_dry_run: true,
            tag: "administration",
        }
    }

    pub(crate) const fn get(path: &'static str) -> Route {
        Route::change("GET", path).without_dry_run()
    }

    pub(crate) const fn put(path: &'static str) -> Route {
        Route::change("PUT", path)
    }

    pub(crate) const fn post(path: &'static str) -> Route {
        Route::change("POST", path)
    }

    pub(crate) const fn patch(path: &'static str) -> Route {
        Route::change("PATCH", path)
    }

    pub(crate) const fn delete(path: &'static str) -> Route {
        Route::change("DELETE", path)
    }

    pub(crate) const fn needs(self, needs: Needs) -> Route {
        Route { needs, ..self }
    }

    /// Directly below `/v1/`, for any key.
    pub(crate) const fn for_users(self) -> Route {
        Route { base: "/v1/", needs: Needs::AnyKey, tag: "files", ..self }
    }

    /// As [`Route::for_users`], among the operations on identities.
    pub(crate) const fn about_identities(self) -> Route {
        Route { tag: "identities", ..self.for_users() }
    }

    pub(crate) const fn query(self, query: &'static [Parameter]) -> Route {
        Route { query, ..self }
    }

    pub(crate) const fn body(self) -> Route {
        Route { body: BodyUse::Required, ..self }
    }

    pub(crate) const fn optional_body(self) -> Route {
        Route { body: BodyUse::Optional, ..self }
    }

    pub(crate) const fn without_dry_run(self) -> Route {
        Route { has_dry_run: false, ..self }
    }

    /// The whole path, with `{name}` for its arguments.
    pub fn template(&self) -> String {
        format!("{}{}", self.base, self.path)
    }

    /// The names of the arguments in the path, in their order.
    pub fn path_parameters(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'))
    }

    /// The names of everything that the query may have.
    pub fn query_parameters(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.query.iter().map(|parameter| parameter.name()).chain(self.has_dry_run.then_some(DRY_RUN))
    }

    /// If `path` is this route's: its segments that are arguments, still percent-encoded.
    pub fn match_path<'a>(&self, path: &'a str) -> Option<Vec<&'a str>> {
        let (mut given, mut values) = (path.strip_prefix(self.base)?.split('/'), Vec::new());
        for segment in self.path.split('/') {
            match given.next()? {
                value if segment.starts_with('{') && !value.is_empty() => values.push(value),
                literal if literal == segment => {}
                _ => return None,
            }
        }
        given.next().is_none().then_some(values)
    }
}
