//! Attributes of a file stored through a gateway: sent in headers, or in a resumable upload's more limited metadata.

use crate::failure::{Exit, Failure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::file::Attributes;
use cairn_common::name::FilePath;
use cairn_common::system_attributes::SystemAttributes;

/// A file that is to be stored.
#[derive(Clone, Debug)]
pub(crate) struct NewFile {
    /// Where.
    pub(crate) path: FilePath,
    /// What is stored with it. Checksums are computed anew, and locks and keys are not for this way.
    pub(crate) attributes: Attributes,
    /// Its storage class and its redirect.
    pub(crate) system: SystemAttributes,
    /// Only if there is none yet.
    pub(crate) only_new: bool,
}

/// Headers of a request.
pub(super) type Headers = Vec<(String, String)>;

impl NewFile {
    /// Headers that a PUT and the beginning of a resumable upload have alike.
    pub(super) fn common_headers(&self) -> Headers {
        let headers = [
            ("if-none-match", self.only_new.then(|| "*".to_owned())),
            ("x-storage-class", self.system.storage_class.clone()),
            ("x-redirect-location", self.system.redirect.clone()),
        ];
        headers.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }

    /// Headers of a PUT.
    pub(super) fn headers(&self) -> Result<Headers, Failure> {
        if !self.attributes.tags.is_empty() {
            return Err(self.untold("labels"));
        }
        let kind = [("content-type", &self.attributes.content_type)];
        let standard = kind.into_iter().chain(self.only_headers());
        let standard = standard.filter_map(|(name, value)| Some((name.to_owned(), value.clone()?)));
        let user = self.attributes.user.iter().map(|(name, value)| (format!("x-meta-{name}"), value.clone()));
        Ok(standard.chain(user).collect())
    }

    /// `Upload-Metadata`; `None`: there is nothing to send.
    pub(super) fn metadata(&self) -> Result<Option<String>, Failure> {
        let untold = self.only_headers().into_iter().find(|(_, value)| value.is_some()).map(|(name, _)| name);
        if let Some(name) = untold.or((!self.attributes.tags.is_empty()).then_some("labels")) {
            return Err(self.untold(name));
        }
        // It would become the type, be split, or have its line ends escaped.
        let is_altered =
            |name: &str, value: &str| name == "filetype" || name.contains([',', ' ']) || value.contains(['\r', '\n']);
        if let Some((name, _)) = self.attributes.user.iter().find(|(name, value)| is_altered(name, value)) {
            return Err(self.untold(&format!("metadata {name:?}")));
        }
        let kind = self.attributes.content_type.iter().map(|kind| ("filetype", kind));
        let named = kind.chain(self.attributes.user.iter().map(|(name, value)| (name.as_str(), value)));
        let named: Vec<String> = named.map(|(name, value)| format!("{name} {}", STANDARD.encode(value))).collect();
        Ok((!named.is_empty()).then(|| named.join(",")))
    }

    /// What headers alone have words for.
    fn only_headers(&self) -> [(&'static str, &Option<String>); 5] {
        let Attributes { content_encoding, content_language, content_disposition, cache_control, expires, .. } =
            &self.attributes;
        [
            ("content-encoding", content_encoding),
            ("content-language", content_language),
            ("content-disposition", content_disposition),
            ("cache-control", cache_control),
            ("expires", expires),
        ]
    }

    /// Nothing that belongs to a file is left out in silence.
    fn untold(&self, what: &str) -> Failure {
        let message = format!("its {what} cannot be sent through the HTTP API");
        Failure::new(Exit::Unsupported, message)
            .advise("copy it over S3, for example with aws s3 cp (cairn s3-config aws)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_file(attributes: Attributes) -> NewFile {
        NewFile {
            path: FilePath::new("abc", "k").unwrap(),
            attributes,
            system: SystemAttributes::default(),
            only_new: false,
        }
    }

    #[test]
    fn what_is_stored_with_a_file_is_told_or_refused() {
        let attributes = Attributes {
            content_type: Some("text/plain".to_owned()),
            user: [("colour".to_owned(), "blue".to_owned())].into(),
            ..Attributes::default()
        };
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let plain = new_file(attributes.clone());
        let expected = [pair("content-type", "text/plain"), pair("x-meta-colour", "blue")];
        assert_eq!(plain.headers().unwrap(), expected);
        assert_eq!(plain.metadata().unwrap().unwrap(), "filetype dGV4dC9wbGFpbg==,colour Ymx1ZQ==");
        assert_eq!(new_file(Attributes::default()).metadata().unwrap(), None);
        let cached = new_file(Attributes { cache_control: Some("no-store".to_owned()), ..attributes.clone() });
        assert!(cached.headers().unwrap().contains(&pair("cache-control", "no-store")));
        assert_eq!(cached.metadata().unwrap_err().exit, Exit::Unsupported);
        for (name, value) in [("filetype", "c"), ("a,b", "c"), ("a b", "c"), ("a", "b\nc")] {
            let odd = new_file(Attributes { user: [pair(name, value)].into(), ..Attributes::default() });
            assert_eq!(odd.metadata().unwrap_err().exit, Exit::Unsupported, "{name}");
        }
        let labelled = new_file(Attributes { tags: [pair("a", "b")].into(), ..attributes });
        assert!(labelled.headers().is_err() && labelled.metadata().is_err());
    }
}
