//! Old stores of buckets, as administrators name them and gateways ask for them.

use super::access::Requirement;
use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use cairn_common::name::BucketName;
use cairn_common::old_store::OldStore;
use cairn_common::wire::command::{Command, CommandOutput, Refusal};
use cairn_common::wire::master::{MasterError, MasterReply};

impl MasterServer {
    pub(super) fn old_store(&self, request: &Request<'_>, bucket: &BucketName) -> Result<MasterReply, MasterError> {
        let (found, any) = self.read(|view| {
            let found = query::old_store(view, bucket)?;
            let any = found.is_some() || query::is_any_with_old_store(view)?;
            Ok::<_, query::QueryError>((found, any))
        })?;
        let store = found.map(|(id, store)| {
            let secret = match Requirement::Gateway.is_met_by(request.principal) {
                true => self.keyring.open_old_store_secret(id, &store.secret).unwrap_or_default(),
                false => Vec::new(),
            };
            Box::new(OldStore { secret, ..store })
        });
        Ok(MasterReply::OldStore { store, any })
    }

    pub(super) async fn set_old_store(
        &self,
        request: &Request<'_>,
        bucket: BucketName,
        store: Option<Box<OldStore>>,
    ) -> Result<MasterReply, MasterError> {
        let principal = request.principal;
        let Some(writer) = principal.access().filter(|_| principal.cluster_admin) else {
            return Err(MasterError::Denied);
        };
        if let Some(store) = store {
            store.check().map_err(|problem| MasterError::BadRequest(problem.to_owned()))?;
            let rules = self.read(|view| query::rules(view, &bucket))?;
            let id = rules.ok_or_else(|| Refusal::NoSuchBucket(bucket.clone()))?.id;
            let secret = self.keyring.seal_old_store_secret(self.random.as_ref(), id, &store.secret);
            let store = Box::new(OldStore { secret, writer: writer.to_owned(), ..*store });
            let set = Command::SetOldStore { bucket, store };
            return self.execute_for(request, set).await.map(MasterReply::Done);
        }
        let end = Command::EndOldStore { bucket };
        let mut done = self.execute_for(request, end.clone()).await?;
        while !request.dry_run && matches!(done, CommandOutput::Purged { more: true, .. }) {
            done = self.execute(end.clone()).await?;
        }
        Ok(MasterReply::Done(done))
    }
}
