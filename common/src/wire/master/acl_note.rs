//! The note that only an access control list allowed a request, which gateways write into bucket access logs.
//!
//! A gateway that wants to know sets [`CallOptions::acl_note`](super::CallOptions::acl_note). The answer travels encoded in one that says
//! it. As a value, one could be nested in another, without end.

use super::{MasterError, MasterReply};
use crate::wire::{decode, encode};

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
}
