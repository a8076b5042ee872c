//! Sign-ins and shares: tokens that stand in for the client's access key. And who the client is.

use crate::client::Client;
use crate::error::Error;
use cairn_common::seam::OsRandom;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::delegation::{
    Delegation, DelegationId, DelegationRequest, DelegationToken, Delegations, NewDelegation, Purpose,
};
use cairn_common::wire::figures::Figures;
use cairn_common::wire::master::{Call, KeyInfo, MasterError, call};

impl Client {
    /// The client's own access key, without its secret.
    pub async fn identity(&self) -> Result<KeyInfo, Error> {
        Ok(self.call_since_0_3_0(call::Identity).await?.ok_or(MasterError::Denied)?)
    }

    /// The figures of the last hour, or since the leading master began to lead. Needs a key that may monitor the cluster.
    pub async fn figures(&self) -> Result<Figures, Error> {
        self.call_since_0_3_0(call::Figures).await
    }

    /// Makes a token that stands in for the client's key for `lifetime_ms` milliseconds. It is durable on return, and cannot be shown again.
    /// If the future is dropped, a delegation may exist whose token nobody has.
    pub async fn delegate(&self, purpose: Purpose, lifetime_ms: u64) -> Result<(DelegationToken, Delegation), Error> {
        let token = DelegationToken::draw(&OsRandom);
        let new = NewDelegation { id: token.id(), lifetime_ms, purpose };
        let made = self.delegations(DelegationRequest::Create(new)).await?.delegations.pop();
        Ok((token, made.ok_or_else(MasterError::wrong_reply)?))
    }

    /// Ends a delegation of the client's key, or of any key if it administers the cluster. No request that begins afterwards is served by it.
    /// Returns whether this call ended it.
    pub async fn revoke_delegation(&self, id: DelegationId) -> Result<bool, Error> {
        Ok(!self.delegations(DelegationRequest::Revoke(id)).await?.delegations.is_empty())
    }

    /// Gateways only: the delegation of an id, unless it has expired or was revoked. Linearizable (P2).
    pub async fn find_delegation(&self, id: DelegationId) -> Result<Option<Delegation>, Error> {
        Ok(self.delegations(DelegationRequest::Find(id)).await?.delegations.pop())
    }

    /// All shares of a key that have not expired, the newest first. `owner`: another key than the client's, for administrators of the cluster.
    pub async fn shares(&self, owner: Option<String>) -> Result<Vec<Delegation>, Error> {
        let (mut shares, mut after) = (Vec::new(), None);
        loop {
            let page = self.delegations(DelegationRequest::ListShares { owner: owner.clone(), after }).await?;
            shares.extend(page.delegations);
            after = page.next;
            if after.is_none() {
                shares.sort_by_key(|share| std::cmp::Reverse(share.created));
                return Ok(shares);
            }
        }
    }

    async fn delegations(&self, request: DelegationRequest) -> Result<Delegations, Error> {
        self.call_since_0_3_0(call::Delegation(Extensible(request))).await
    }

    pub(crate) async fn call_since_0_3_0<C: Call>(&self, call: C) -> Result<C::Reply, Error> {
        match self.call(call).await {
            Err(error) if error.is_unknown_request() => {
                let reason = "the masters run an earlier release, which does not have this: finish their upgrade first";
                Err(MasterError::from(Refusal::Unsupported(reason.to_owned())).into())
            }
            reply => Ok(reply?),
        }
    }
}
