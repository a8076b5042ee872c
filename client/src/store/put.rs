//! Storing one file.

use super::error::OrPath as _;
use super::{Body, PutResult, StoreError, file};
use crate::client::Client;
use crate::error::PutError;
use crate::options::PutOptions;
use cairn_common::file::{Condition, ETagCondition};
use cairn_common::name::FilePath;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use futures::future::BoxFuture;
use std::future::IntoFuture;

/// A file that is stored when this is awaited; [`Store::put`](super::Store::put) makes it.
///
/// ```no_run
/// # async fn example(store: cairn_client::Store) -> Result<(), cairn_client::StoreError> {
/// let stored = store.put("photos/index.html", "<h1>Photos</h1>").content_type("text/html").if_absent().await?;
/// store.put("photos/index.html", "<h1>More</h1>").content_type("text/html").if_match(stored.etag).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "nothing is stored before it is awaited"]
pub struct Put {
    client: Client,
    path: Result<FilePath, StoreError>,
    body: Body,
    options: PutOptions,
}

impl Put {
    pub(super) fn new(client: &Client, path: &str, body: Body) -> Put {
        let options = PutOptions { length: body.length(), ..PutOptions::default() };
        Put { client: client.clone(), path: file(path), body, options }
    }

    /// Only if there is no such file: otherwise [`StoreError::AlreadyExists`]. Of several concurrent attempts, one succeeds.
    pub fn if_absent(mut self) -> Put {
        let if_none_match = Some(ETagCondition::Any);
        self.options.condition = Condition { if_none_match, ..Condition::default() };
        self
    }

    /// Only if the file has these bytes now, by the `etag` of an earlier answer: otherwise [`StoreError::Conflict`]. So no unseen version is
    /// replaced.
    pub fn if_match(mut self, etag: impl Into<String>) -> Put {
        let if_match = Some(ETagCondition::OneOf(vec![etag.into()]));
        self.options.condition = Condition { if_match, ..Condition::default() };
        self
    }

    /// Stored with the file, and sent by gateways as `Content-Type`.
    pub fn content_type(mut self, content_type: impl Into<String>) -> Put {
        self.options.attributes.content_type = Some(content_type.into());
        self
    }

    /// Stored with the file, and sent by gateways as `Content-Encoding`. The bytes stay as they are.
    pub fn content_encoding(mut self, encoding: impl Into<String>) -> Put {
        self.options.attributes.content_encoding = Some(encoding.into());
        self
    }

    /// Stored with the file, and sent by gateways as `Content-Language`.
    pub fn content_language(mut self, language: impl Into<String>) -> Put {
        self.options.attributes.content_language = Some(language.into());
        self
    }

    /// Stored with the file, and sent by gateways as `Content-Disposition`.
    pub fn content_disposition(mut self, disposition: impl Into<String>) -> Put {
        self.options.attributes.content_disposition = Some(disposition.into());
        self
    }

    /// Stored with the file, and sent by gateways as `Cache-Control`.
    pub fn cache_control(mut self, control: impl Into<String>) -> Put {
        self.options.attributes.cache_control = Some(control.into());
        self
    }

    /// Stored with the file; may be repeated. The name is kept in lower case, as HTTP headers have it.
    pub fn metadata(mut self, name: impl AsRef<str>, value: impl Into<String>) -> Put {
        self.options.attributes.user.insert(name.as_ref().to_ascii_lowercase(), value.into());
        self
    }
}

impl IntoFuture for Put {
    type Output = Result<PutResult, StoreError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let Put { client, path, body, options } = self;
            let path = path?;
            let only_new = options.condition.if_none_match.is_some();
            match client.put(&path, body, options).await {
                Err(PutError::Master(MasterError::Refused(Refusal::ConditionFailed { .. }))) if only_new => {
                    let reason = "there is a file already".to_owned();
                    Err(StoreError::AlreadyExists { path: path.to_string(), reason })
                }
                stored => Ok(stored.or_path(&path)?.into()),
            }
        })
    }
}
