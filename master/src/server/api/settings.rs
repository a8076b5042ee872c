//! The [settings of the table](cairn_common::bucket_setting): the rights that they need, their reply, and what they must not take from others.

use super::access::{Demand, Requirement};
use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use cairn_common::bucket_setting::SettingValue;
use cairn_common::name::{BucketName, WebhookName};
use cairn_common::policy::Scope;
use cairn_common::wire::Extensible;
use cairn_common::wire::bucket_setting::{GetSetting, SettingReply};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{MasterError, MasterReply};

/// What it takes to read a setting. Gateways read any for themselves, to serve requests by it.
pub(super) fn need_to_get(get: &GetSetting) -> Requirement<'_> {
    let action = get.kind.actions().get;
    Requirement::GatewayOr(Demand::new(&get.bucket, Scope::of(action, None), &[action]))
}

/// What it takes to give a bucket a value.
pub(super) fn need_to_set<'a>(bucket: &'a BucketName, value: &SettingValue) -> Requirement<'a> {
    Requirement::Rights(vec![Demand::configure(bucket, &[value.action()])])
}

impl MasterServer {
    pub(super) fn bucket_setting(&self, get: &GetSetting) -> Result<MasterReply, MasterError> {
        let value = self.read(|view| query::setting(view, &get.bucket, get.kind))?;
        Ok(MasterReply::BucketSetting(Extensible(SettingReply { value })))
    }

    /// Refuses a value that would take what belongs to others. Only a setting that can do so has an arm here.
    pub(super) fn check_setting(
        &self,
        request: &Request<'_>,
        bucket: &BucketName,
        value: &SettingValue,
    ) -> Result<(), MasterError> {
        match value {
            SettingValue::Website(Some(_)) => self.check_host(bucket),
            SettingValue::Notifications(rules) => {
                self.check_webhooks(request, bucket, rules.iter().map(|rule| &rule.webhook).collect())
            }
            _ => Ok(()),
        }
    }

    fn check_host(&self, bucket: &BucketName) -> Result<(), MasterError> {
        if self.website_domain.is_none()
            && let Some(other) = self.read(|view| query::displaced(view, bucket))?
        {
            let reason = format!("its host shows the website of bucket {other}, which is another tenant's");
            return Err(Refusal::Invalid(reason).into());
        }
        Ok(())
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
        let info = self.read(|view| query::bucket(view, &members, bucket))?;
        for name in wanted {
            let sends = info.settings.notifications.iter().any(|rule| rule.webhook == *name);
            if !sends && !self.read(|view| query::webhook_tenants(view, name))?.contains(&info.tenant) {
                if self.read(query::administrators)?.iter().any(|key| key.tenant == info.tenant) {
                    return Ok(());
                }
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
