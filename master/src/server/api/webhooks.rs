//! Creating and removing webhooks, and the request details that their events carry.

use super::access::{Demand, Requirement, need};
use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use crate::server::webhooks::Requester;
use cairn_common::bucket_setting::SettingKind;
use cairn_common::name::WebhookName;
use cairn_common::notify::{Webhook, check_webhook};
use cairn_common::policy::{Action, ConditionKey, Scope};
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{MasterError, MasterReply, MasterRequest, Right};

impl MasterServer {
    /// Before a command that causes events: records the caller; if it changes the rules, first delivers earlier events under the old rules.
    pub(super) async fn prepare_events(&self, request: &Request<'_>, body: &MasterRequest) {
        let MasterRequest::Write { command, .. } = body else { return };
        if let Some((name, values)) = command.bucket_settings()
            && values.iter().any(|value| value.kind() == SettingKind::Notifications)
            && self.leads()
        {
            self.webhooks.requests.expect(name);
            if let Err(error) = Box::pin(self.finish_telling(name)).await {
                tracing::debug!(bucket = %name, %error, "new notifications may announce what happened before them");
            }
            return;
        }
        let Requirement::Rights(demands) = need(body, request.context.action) else { return };
        let changes = |action: &Action| matches!(action.right(), Right::Write | Right::Delete);
        let changed = demands.into_iter().filter(|demand| demand.actions.iter().any(changes));
        for Demand { bucket, scope, .. } in changed {
            let Scope::Key(key) = scope else { continue };
            if !self.webhooks.requests.are_wanted(bucket) {
                return;
            }
            let served = request.call.subject.served();
            if let Some(region) = served.and_then(|served| served.region.as_deref()) {
                self.webhooks.requests.set_region(region);
            }
            let address = request.context.facts.iter().find(|(fact, _)| *fact == ConditionKey::SourceIp);
            let requester = Requester {
                access: request.principal.access().map(str::to_owned),
                address: address.map(|(_, address)| address.clone()),
                request: served.and_then(|served| served.id.clone()),
            };
            self.webhooks.requests.remember(bucket, key, self.seen.stamp(), requester);
        }
    }

    pub(super) async fn set_webhook(
        &self,
        request: &Request<'_>,
        name: WebhookName,
        url: String,
        token: Option<String>,
    ) -> Result<MasterReply, MasterError> {
        check_webhook(&url, token.as_deref()).map_err(|problem| MasterError::BadRequest(problem.to_owned()))?;
        let seal = |token: String| self.keyring.seal_webhook_token(self.random.as_ref(), &name, &token);
        let sealed_token = token.map(seal);
        let webhook = Webhook { name, url, sealed_token };
        self.execute_for(request, Command::SetWebhook(Box::new(webhook))).await.map(MasterReply::Done)
    }

    pub(super) async fn move_webhook(
        &self,
        request: &Request<'_>,
        name: WebhookName,
        url: String,
    ) -> Result<MasterReply, MasterError> {
        check_webhook(&url, None).map_err(|problem| MasterError::BadRequest(problem.to_owned()))?;
        let known = self.read(|view| query::webhook(view, &name))?.ok_or(Refusal::NoSuchWebhook(name))?;
        self.execute_for(request, Command::SetWebhook(Box::new(Webhook { url, ..known }))).await.map(MasterReply::Done)
    }

    pub(super) async fn remove_webhook(
        &self,
        request: &Request<'_>,
        name: WebhookName,
    ) -> Result<MasterReply, MasterError> {
        self.execute_for(request, Command::RemoveWebhook { name }).await.map(MasterReply::Done)
    }
}
