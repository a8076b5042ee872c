//! The context of a call as 0.2.0 sends and reads it: an [`Actor`], with options among the facts under the names of invented headers.
//!
//! Only this file knows those names, and it gets no more of them. Among the facts of a [`CallContext`] they mean nothing.

use super::{Actor, CallContext, CallOptions, MasterError, MasterRequest, RequestContext, ServedRequest, Subject};
use crate::file::Attributes;
use crate::policy::ConditionKey;
use crate::system_attributes::{SystemAttributes, released_fact};
use crate::wire::command::Refusal;
use std::sync::Arc;

const ACL_NOTE: &str = "x-amz-acl-required";
const LISTING_DETAILS: &str = "x-amz-listing-details";
const REQUEST_ID: &str = "x-amz-request-id";
const REGION: &str = "x-amz-bucket-region";
const INVENTED: [&str; 4] = [ACL_NOTE, LISTING_DETAILS, REQUEST_ID, REGION];

impl From<Option<Actor>> for CallContext {
    /// The context of a call, in the form of whichever release it comes.
    fn from(actor: Option<Actor>) -> CallContext {
        let mut options = CallOptions::default();
        let mut served = |mut context: RequestContext| {
            options.acl_note = context.take(ACL_NOTE).is_some();
            options.listing_details = context.take(LISTING_DETAILS).is_some();
            Arc::new(ServedRequest { id: context.take(REQUEST_ID), region: context.take(REGION), context })
        };
        let subject = match actor {
            Some(Actor::Context(context)) => return context,
            None => Subject::Caller,
            Some(Actor::Anonymous) => Subject::Anonymous,
            Some(Actor::Key(access)) => Subject::Key(access),
            Some(Actor::Asking(context)) => Subject::Client(served(*context)),
            Some(Actor::LogDelivery(context)) => Subject::LogDelivery(served(*context)),
        };
        CallContext { level: 0, subject, options }
    }
}

impl CallContext {
    /// The same for masters of 0.2.0.
    pub fn to_earlier(&self) -> Option<Actor> {
        // A new option does not compile here. If leaving it out could allow more than was asked, the call must fail instead.
        // `unseen_object` is the exception: under a leader of 0.2.0 a switched bucket goes on as in that release.
        // `system` goes into the command: see `request_to_earlier`.
        let CallOptions {
            acl_note,
            listing_details,
            unseen_object: _,
            system: _,
            encryption_checked: _,
            only_asks: _,
            likely_nodes: _,
            membership_changes: _,
            listed_metadata: _,
            empty_metrics: _,
            compressed_metrics: _,
        } = self.options;
        let context = |served: &ServedRequest| {
            let mut context = served.context.clone();
            context.facts.retain(|(fact, _)| fact.is_released() && !INVENTED.iter().any(|name| is_header(fact, name)));
            context.put(ACL_NOTE, acl_note.then(String::new));
            context.put(LISTING_DETAILS, listing_details.then(String::new));
            context.put(REQUEST_ID, served.id.clone());
            context.put(REGION, served.region.clone());
            Box::new(context)
        };
        match &self.subject {
            Subject::Caller => None,
            // `request_to_earlier` has refused a relayed call.
            Subject::Anonymous | Subject::Relayed(_) => Some(Actor::Anonymous),
            Subject::Key(access) => Some(Actor::Key(access.clone())),
            Subject::Client(served) => Some(Actor::Asking(context(served))),
            Subject::LogDelivery(served) => Some(Actor::LogDelivery(context(served))),
        }
    }

    /// The request of this call for masters of 0.2.0. Fails as [`CallContext::put_released`] does.
    pub fn request_to_earlier(&self, mut request: MasterRequest) -> Result<MasterRequest, MasterError> {
        if matches!(self.subject, Subject::Relayed(_)) {
            return Err(MasterError::Unavailable("one address is enough only when all masters run 0.3.0".to_owned()));
        }
        if let MasterRequest::Write { command, .. } = &mut request
            && let Some(attributes) = command.attributes_mut()
        {
            CallContext::put_released(self.options.system.as_deref(), attributes)?;
        }
        Ok(request)
    }

    /// Brings the attributes of a write into the released form, as long as a master of 0.2.0 may have to apply it. Refuses user metadata
    /// that such a master would take for a system attribute.
    pub fn put_released(system: Option<&SystemAttributes>, attributes: &mut Attributes) -> Result<(), Refusal> {
        if let Some(name) = released_fact(&attributes.user) {
            return Err(Refusal::Unsupported(format!(
                "release 0.2.0 takes the user metadata {name} for the header of that name. Give it another name, or finish the upgrade \
                 first: `cairn admin upgrade status` says when it will be"
            )));
        }
        if let Some(system) = system {
            system.put_released(attributes);
        }
        Ok(())
    }
}

impl RequestContext {
    /// Asks for the note with the answer, if there is something to note.
    #[deprecated(note = "set CallOptions::acl_note")]
    pub fn ask_for_acl_note(&mut self) {
        self.put(ACL_NOTE, Some(String::new()));
    }

    /// Whether it was asked for.
    #[deprecated(note = "read CallOptions::acl_note")]
    pub fn wants_acl_note(&self) -> bool {
        self.facts.iter().any(|(fact, _)| is_header(fact, ACL_NOTE))
    }

    /// Requests that listings are answered with their details.
    #[deprecated(note = "set CallOptions::listing_details")]
    pub fn ask_for_details(&mut self) {
        self.put(LISTING_DETAILS, Some(String::new()));
    }

    /// Whether that was requested.
    #[deprecated(note = "read CallOptions::listing_details")]
    pub fn wants_details(&self) -> bool {
        self.facts.iter().any(|(fact, _)| is_header(fact, LISTING_DETAILS))
    }

    fn put(&mut self, name: &str, value: Option<String>) {
        self.facts.extend(value.map(|value| (ConditionKey::Header(name.to_owned()), value)));
    }

    fn take(&mut self, name: &str) -> Option<String> {
        let at = self.facts.iter().position(|(fact, _)| is_header(fact, name))?;
        Some(self.facts.remove(at).1)
    }
}

fn is_header(fact: &ConditionKey, name: &str) -> bool {
    matches!(fact, ConditionKey::Header(header) if header == name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::name::FilePath;
    use crate::wire::command::Command;

    #[test]
    fn an_earlier_master_gets_system_attributes_as_metadata_and_no_metadata_that_it_would_take_for_them() {
        let begin = |user: &[(&str, &str)]| {
            let user = user.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            let (path, attributes) = (FilePath::new("abc", "k").unwrap(), Attributes { user, ..Attributes::default() });
            let command =
                Command::BeginMultipart { path, attributes, checksum: None, length: None, condition: Box::default() };
            MasterRequest::Write { session: None, command }
        };
        let mut context = CallContext::default();
        assert!(context.request_to_earlier(begin(&[("x-amz-acl", "*=read")])).is_err());
        context.options.system.get_or_insert_default().set_acl("*=read".parse().unwrap());
        assert_eq!(context.request_to_earlier(begin(&[("a", "b")])), Ok(begin(&[("a", "b"), ("x-amz-acl", "*=read")])));
    }
    use crate::policy::HEADERS;

    fn with_headers(headers: &[(&str, &str)]) -> RequestContext {
        let facts = headers.iter().map(|(name, value)| (ConditionKey::Header(name.to_string()), value.to_string()));
        RequestContext { access: Some("k".to_owned()), action: None, owner: None, facts: facts.collect() }
    }

    #[test]
    fn what_a_gateway_of_0_2_0_sends_is_read_and_written_again() {
        let sent = with_headers(&[
            ("x-amz-acl", "private"),
            ("x-amz-acl-required", ""),
            ("x-amz-listing-details", ""),
            ("x-amz-request-id", "17"),
            ("x-amz-bucket-region", "eu"),
        ]);
        let context = CallContext::from(Some(Actor::Asking(Box::new(sent.clone()))));
        let (id, region) = (Some("17".to_owned()), Some("eu".to_owned()));
        let served = ServedRequest { context: with_headers(&[("x-amz-acl", "private")]), id, region };
        let options = CallOptions { acl_note: true, listing_details: true, ..CallOptions::default() };
        assert_eq!(context, CallContext { level: 0, subject: Subject::Client(Arc::new(served)), options });
        assert_eq!(context.to_earlier(), Some(Actor::Asking(Box::new(sent))));
        let delivery = Actor::LogDelivery(Box::new(with_headers(&[])));
        for actor in [None, Some(Actor::Anonymous), Some(Actor::Key("k".to_owned())), Some(delivery)] {
            assert_eq!(CallContext::from(actor.clone()).to_earlier(), actor);
        }
    }

    #[test]
    fn no_header_becomes_an_option_at_a_master_of_either_release() {
        let headers = with_headers(&INVENTED.map(|name| (name, "mine")));
        let context = CallContext::new(Subject::Client(Arc::new(headers.into())));
        assert_eq!(CallContext::from(Some(Actor::Context(context.clone()))), context);
        assert_eq!(context.to_earlier(), Some(Actor::Asking(Box::new(with_headers(&[])))));
        // Gateways of 0.2.0 pass on only these.
        assert!(!INVENTED.iter().any(|name| HEADERS.contains(name)));
    }
}
