//! The documents of answers. They have elements and text, and nothing else.

use super::fault::Fault;
use super::operation::{Operation, Service};
use crate::s3::xml_text::written;
use axum::response::{IntoResponse as _, Response};
use cairn_common::ids::Stamp;
use cairn_import::s3_client::UNRESERVED;
use http::StatusCode;
use percent_encoding::utf8_percent_encode;
use quick_xml::escape::escape;
use std::fmt::Display;

/// What is inside an element.
#[derive(Default)]
#[must_use]
pub(super) struct Xml(String);

impl Xml {
    pub(super) fn new() -> Xml {
        Xml::default()
    }

    /// Only a text.
    pub(super) fn of(text: impl Display) -> Xml {
        Xml(escape(text.to_string()).into_owned())
    }

    pub(super) fn child(mut self, name: &str, inner: Xml) -> Xml {
        self.0.extend(["<", name, ">", inner.0.as_str(), "</", name, ">"]);
        self
    }

    pub(super) fn text(self, name: &str, text: impl Display) -> Xml {
        self.child(name, Xml::of(text))
    }

    pub(super) fn optional(self, name: &str, text: Option<impl Display>) -> Xml {
        text.into_iter().fold(self, |xml, text| xml.text(name, text))
    }

    pub(super) fn time(self, name: &str, stamp: Stamp) -> Xml {
        self.text(name, cairn_admin::moment(stamp.ms()))
    }

    /// The text of a policy, which IAM percent-encodes.
    pub(super) fn policy(self, name: &str, text: &str) -> Xml {
        self.text(name, utf8_percent_encode(text, UNRESERVED))
    }

    pub(super) fn list(self, name: &str, members: impl IntoIterator<Item = Xml>) -> Xml {
        self.child(name, members.into_iter().fold(Xml::new(), |list, member| list.child("member", member)))
    }

    /// Ends a page. `marker`: where the next one begins.
    pub(super) fn until(self, marker: Option<String>) -> Xml {
        self.text("IsTruncated", marker.is_some()).optional("Marker", marker)
    }
}

/// The answer of an operation. `id`: of the request.
pub(super) fn success(operation: &Operation, result: Xml, id: &str) -> Response {
    let metadata = Xml::new().text("RequestId", id);
    let inner = Xml::new().child(&format!("{}Result", operation.name), result).child("ResponseMetadata", metadata);
    respond(StatusCode::OK, operation.service, &format!("{}Response", operation.name), &inner, id)
}

/// The answer to a request that failed.
pub(super) fn failure(service: Service, fault: &Fault, id: &str) -> Response {
    let side = if fault.status.is_server_error() { "Receiver" } else { "Sender" };
    let error = Xml::new().text("Type", side).text("Code", fault.code).text("Message", &fault.message);
    respond(fault.status, service, "ErrorResponse", &Xml::new().child("Error", error).text("RequestId", id), id)
}

fn respond(status: StatusCode, service: Service, root: &str, Xml(inner): &Xml, id: &str) -> Response {
    let namespace = format!("https://{}.amazonaws.com/doc/{}/", service.name(), service.version());
    let document = format!("<{root} xmlns=\"{namespace}\">{}</{root}>", written(inner));
    // Some have secrets, and can be asked for with a GET.
    let headers = [("content-type", "text/xml"), ("cache-control", "no-store"), ("x-amzn-requestid", id)];
    (status, headers, document).into_response()
}
