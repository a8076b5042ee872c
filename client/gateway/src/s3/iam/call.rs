//! A request that is admitted, and the entities that its parameters name.

use super::fault::Fault;
use super::parameters::Parameters;
use super::providers;
use super::xml::Xml;
use crate::features::Features;
use cairn_client::{Client, Iam};
use cairn_common::iam::{Aspect, Edit, EntityKind, Target, View, builtin_policies};
use cairn_common::ids::TenantId;
use http::request::Parts;

/// What is inside the result of an operation.
pub(super) type Answer = Result<Xml, Fault>;

/// What an operation works with.
pub(super) struct Call<'a> {
    pub(super) features: &'a Features,
    pub(super) parts: &'a Parts,
    /// Acts on behalf of the caller.
    pub(super) client: Client,
    /// The caller's account.
    pub(super) tenant: Option<TenantId>,
    pub(super) parameters: Parameters,
}

impl Call<'_> {
    /// The identities of the caller's account.
    pub(super) fn iam(&self) -> Iam<'_> {
        self.client.iam(None)
    }

    /// The entity of this kind that the request is about.
    pub(super) async fn target(&self, kind: EntityKind) -> Result<Target, Fault> {
        match kind {
            EntityKind::Policy => self.policy(),
            EntityKind::Provider => providers::named(self).await,
            EntityKind::User | EntityKind::Group | EntityKind::Role => {
                Ok(kind.named(self.parameters.required(&format!("{}Name", kind.in_actions()))?))
            }
        }
    }

    /// An aspect of that entity.
    pub(super) async fn view(&self, kind: EntityKind, aspect: Aspect) -> Result<View, Fault> {
        Ok(self.iam().get(self.target(kind).await?, vec![aspect]).await?)
    }

    /// Edits that entity, for an operation without a result.
    pub(super) async fn edit(&self, kind: EntityKind, edits: Vec<Edit>) -> Answer {
        self.iam().edit(self.target(kind).await?, edits).await?;
        Ok(Xml::new())
    }

    /// The managed policy of `PolicyArn`. The masters know policies by name, so the account in the ARN is checked here.
    pub(super) fn policy(&self) -> Result<Target, Fault> {
        let arn = self.parameters.required("PolicyArn")?;
        let (owner, target) = Target::of_arn(arn)
            .filter(|(_, target)| target.kind == EntityKind::Policy)
            .ok_or_else(|| Fault::invalid("PolicyArn must be arn:aws:iam::ACCOUNT:policy/NAME"))?;
        let is_builtin = builtin_policies().any(|policy| policy.name.name.eq_ignore_ascii_case(&target.name));
        let exists = if is_builtin { owner.is_none() } else { owner.is_some() && owner == self.tenant };
        if exists { Ok(target) } else { Err(Fault::missing(format!("there is no policy {arn:.700}"))) }
    }
}
