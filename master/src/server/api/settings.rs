//! What the settings of a bucket must not take from others: hosts of their websites, and the operator's webhooks.

use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use cairn_common::bucket::BucketChange;
use cairn_common::name::{BucketName, WebhookName};
use cairn_common::notify::names_tenant;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;

impl MasterServer {
    pub(super) fn check_settings(
        &self,
        request: &Request<'_>,
        bucket: &BucketName,
        change: &BucketChange,
    ) -> Result<(), MasterError> {
        if matches!(change.website, Some(Some(_)))
            && self.website_domain.is_none()
            && let Some(other) = self.read(|view| query::displaced(view, bucket))?
        {
            let reason = format!("its host shows the website of bucket {other}, which is another tenant's");
            return Err(Refusal::Invalid(reason).into());
        }
        let webhooks = change.notifications.iter().flatten().map(|rule| &rule.webhook);
        self.check_webhooks(request, bucket, webhooks.collect())
    }

    /// Webhooks are called with the operator's tokens: for the tenants that they name, and for those that have an administrator of the
    /// cluster. What a bucket sends already it may keep sending.
    fn check_webhooks(
        &self,
        request: &Request<'_>,
        bucket: &BucketName,
        wanted: Vec<&WebhookName>,
    ) -> Result<(), MasterError> {
        if wanted.is_empty() || request.principal.cluster_admin {
            return Ok(());
        }
        let members = self.members()?;
        let (keys, info) = self.read(|view| Ok((query::keys(view)?, query::bucket(view, &members, bucket)?)))?;
        if keys.iter().any(|other| other.cluster_admin && other.tenant == info.tenant) {
            return Ok(());
        }
        for name in wanted {
            let sends = info.settings.notifications.iter().any(|rule| rule.webhook == *name);
            let webhook = self.read(|view| query::webhook(view, name))?;
            if !sends && !webhook.is_some_and(|webhook| names_tenant(&webhook.url, info.tenant)) {
                let reason = format!(
                    "webhook {name} is not for tenant {}; an administrator can name it with `cairn admin webhook set --tenant`",
                    info.tenant.0
                );
                return Err(Refusal::Invalid(reason).into());
            }
        }
        Ok(())
    }
}
