//! The note that only an access control list allowed a request, which gateways write into bucket access logs.
//!
//! A gateway that wants to know says so among the facts of its request, where masters of earlier releases pass it over. The answer travels
//! encoded in one that says it. As a value, one could be nested in another, without end.

use super::{MasterError, MasterReply, RequestContext};
use crate::policy::ConditionKey;
use crate::wire::{decode, encode};

/// No header of any request: no policy speaks of it.
const NOTE: &str = "x-amz-acl-required";

impl RequestContext {
    /// Asks for the note with the answer, if there is something to note.
    pub fn ask_for_acl_note(&mut self) {
        self.facts.push((ConditionKey::Header(NOTE.to_owned()), String::new()));
    }

    /// Whether it was asked for.
    pub fn wants_acl_note(&self) -> bool {
        self.facts.iter().any(|(fact, _)| matches!(fact, ConditionKey::Header(name) if name == NOTE))
    }
}

impl MasterReply {
    /// This answer with the note. Only for callers that requested it.
    pub fn with_acl_note(&self) -> MasterReply {
        MasterReply::ByAcl(encode(self).into())
    }

    /// The answer itself, and whether the note came with it.
    pub fn without_acl_note(self) -> Result<(MasterReply, bool), MasterError> {
        match self {
            MasterReply::ByAcl(encoded) => match decode(&encoded) {
                Ok(reply) => Ok((reply, true)),
                Err(_) => Err(MasterError::Bug("an answer with a note cannot be read".to_owned())),
            },
            reply => Ok((reply, false)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_the_same_with_the_note() {
        let answer = MasterReply::Policy(Some("{}".to_owned()));
        assert_eq!(answer.with_acl_note().without_acl_note(), Ok((answer.clone(), true)));
        assert_eq!(answer.clone().without_acl_note(), Ok((answer, false)));
        assert!(MasterReply::ByAcl(vec![1, 2, 3].into()).without_acl_note().is_err());
    }

    #[test]
    fn who_does_not_ask_gets_no_note() {
        let mut context = RequestContext { access: None, action: None, owner: None, facts: Vec::new() };
        assert!(!context.wants_acl_note());
        context.ask_for_acl_note();
        assert!(context.wants_acl_note());
    }
}
