//! What all tenants share, no one of them uses up.

use super::{admin, ask, start};
use cairn_common::ids::TenantId;
use cairn_common::limits::SESSIONS_MAX;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{Call as _, Caller, MasterError, MasterRequest, call};
use futures::future::join_all;

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_with_half_of_all_sessions_gets_no_more_and_another_one_does() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let (name, tenant) = (String::new(), Some(TenantId(2)));
    let key = call::CreateKey { name, given: None, cluster_admin: false, grants: Vec::new(), tenant, expires_ms: None };
    let greedy = Caller::Key(key.send(server.as_ref(), &admin()).await.unwrap().0);
    let open = async |caller: &Caller| {
        let command = Command::OpenSession { ttl_ms: u64::MAX, owner: Caller::Anonymous };
        ask(&server, caller, MasterRequest::Write { session: None, command }).await.map(drop)
    };
    for _ in 0..SESSIONS_MAX / 2 / 1000 {
        assert!(join_all((0..1000).map(|_| open(&greedy))).await.iter().all(Result::is_ok));
    }
    assert_eq!(open(&greedy).await, Err(MasterError::Refused(Refusal::TooManySessions)));
    assert_eq!(open(&admin()).await, Ok(()));
    server.stop().await;
}
