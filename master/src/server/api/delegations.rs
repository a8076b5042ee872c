//! Sign-ins and shares: the rights that their requests need, and their answers. And who the caller is.

use super::access::{Demand, Requirement};
use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use cairn_common::ids::Stamp;
use cairn_common::policy::Action;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{Command, CommandOutput, DeleteOutcome, Refusal};
use cairn_common::wire::delegation::{
    Delegation, DelegationChange, DelegationId, DelegationRequest, Delegations, NewDelegation, Purpose,
};
use cairn_common::wire::master::{MasterError, MasterReply};

/// What a request needs. Whose a delegation is, is checked with the delegation itself.
pub(super) fn need(request: &DelegationRequest) -> Requirement<'_> {
    match request {
        DelegationRequest::Create(new) => match &new.purpose {
            Purpose::SignIn | Purpose::Ticket => Requirement::Someone,
            Purpose::ShareFile { path, version } => Requirement::Rights(vec![Demand::read(path, *version)]),
            Purpose::ShareFolder { bucket, prefix } => {
                Requirement::Rights(vec![Demand::list(bucket, prefix, None, &[Action::ListBucket])])
            }
        },
        DelegationRequest::Revoke(_) | DelegationRequest::ListShares { owner: None, .. } => Requirement::Someone,
        DelegationRequest::ListShares { owner: Some(_), .. } => Requirement::ClusterAdmin,
        DelegationRequest::Find(_) => Requirement::Gateway,
    }
}

fn own_key<'a>(request: &Request<'a>) -> Result<&'a str, MasterError> {
    request.principal.access().ok_or_else(|| MasterError::BadRequest("only an access key can ask this".to_owned()))
}

fn command(change: DelegationChange) -> Command {
    Command::ChangeDelegation(Box::new(Extensible(change)))
}

impl MasterServer {
    pub(super) fn identity(&self, request: &Request<'_>) -> Result<MasterReply, MasterError> {
        let key = self.live_key(own_key(request)?)?;
        Ok(MasterReply::Keys(key.into_iter().map(query::without_secret).collect()))
    }

    pub(super) async fn delegations(
        &self,
        request: &Request<'_>,
        asked: DelegationRequest,
    ) -> Result<MasterReply, MasterError> {
        let found = match asked {
            DelegationRequest::Create(new) => Some(self.delegate(request, new).await?),
            DelegationRequest::Revoke(id) => self.revoke(request, id).await?,
            DelegationRequest::Find(id) => self.read(|view| query::usable_delegation(view, id, self.stamp_now()))?,
            DelegationRequest::ListShares { owner, after } => {
                let owner = owner.map_or_else(|| own_key(request).map(str::to_owned), Ok)?;
                let now = self.stamp_now();
                let page = self.read_on_pool(move |view| query::shares(view, &owner, after, now)).await?;
                return Ok(MasterReply::Delegations(Extensible(page)));
            }
        };
        Ok(MasterReply::Delegations(Extensible(Delegations { delegations: Vec::from_iter(found), next: None })))
    }

    fn live_delegation(&self, id: DelegationId) -> Result<Option<Delegation>, MasterError> {
        self.read(|view| query::delegation(view, id, self.stamp_now()))
    }

    async fn delegate(&self, request: &Request<'_>, new: NewDelegation) -> Result<Delegation, MasterError> {
        let owner = own_key(request)?.to_owned();
        new.purpose.check(new.lifetime_ms).map_err(Refusal::Invalid)?;
        self.execute_for(request, command(DelegationChange::Create { owner: owner.clone(), new: new.clone() })).await?;
        let (NewDelegation { id, lifetime_ms, purpose }, created) = (new, self.stamp_now());
        let expires = Stamp::from_ms(created.ms() + lifetime_ms);
        // A dry run has stored none.
        Ok(self.live_delegation(id)?.unwrap_or(Delegation { id, owner, created, expires, purpose }))
    }

    /// That of another key counts as missing.
    async fn revoke(&self, request: &Request<'_>, id: DelegationId) -> Result<Option<Delegation>, MasterError> {
        let caller = own_key(request)?;
        let may = |found: &Delegation| found.owner == caller || request.principal.cluster_admin;
        let Some(found) = self.live_delegation(id)?.filter(may) else { return Ok(None) };
        let output = self.execute_for(request, command(DelegationChange::Revoke(id))).await?;
        Ok((output == CommandOutput::Deleted(vec![DeleteOutcome::Removed])).then_some(found))
    }
}
