//! Stands between the gateway and the master: counts calls, and makes them fail. It decides nothing itself.

use async_trait::async_trait;
use cairn_common::iam::IamRequest;
use cairn_common::wire::master::{Caller, Master, MasterCall, MasterError, MasterReply, MasterRequest};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};

/// What a gateway asks by itself, or before it knows whether a request is allowed.
const LOOKUPS: [&str; 4] = ["Credential", "Membership", "Logging", "OldStore"];

/// See the module. It sees only the gateway's calls, not those that set a test up.
pub(crate) struct MasterSpy {
    master: Arc<dyn Master>,
    state: Mutex<SpyState>,
}

#[derive(Default)]
struct SpyState {
    calls: BTreeMap<String, usize>,
    failure: Option<MasterError>,
    refusals: BTreeMap<String, MasterError>,
    alter: Option<fn(&mut MasterReply)>,
}

impl MasterSpy {
    pub(super) fn new(master: Arc<dyn Master>) -> Arc<MasterSpy> {
        Arc::new(MasterSpy { master, state: Mutex::default() })
    }

    /// The calls since this was last asked, by the variant of their request, or of their command if they write.
    pub(crate) fn take_calls(&self) -> BTreeMap<String, usize> {
        std::mem::take(&mut self.state.lock().unwrap().calls)
    }

    /// The same without [`LOOKUPS`], each as often as it was made: what a refused request must not lead to.
    pub(crate) fn take_work(&self) -> Vec<String> {
        // The client library renews its session by the machine's clock.
        let is_work = |name: &str| !LOOKUPS.contains(&name) && name != "RenewSession";
        let calls = self.take_calls().into_iter().filter(|(name, _)| is_work(name));
        calls.flat_map(|(name, count)| vec![name; count]).collect()
    }

    /// From now on no call reaches the master, and each gets this error.
    pub(crate) fn fail_with(&self, error: MasterError) {
        self.state.lock().unwrap().failure = Some(error);
    }

    /// The same for the calls of one name only.
    pub(crate) fn refuse(&self, name: &str, error: MasterError) {
        self.state.lock().unwrap().refusals.insert(name.to_owned(), error);
    }

    /// From now on `alter` changes each reply: for what a sound master never says.
    pub(crate) fn alter_replies(&self, alter: fn(&mut MasterReply)) {
        self.state.lock().unwrap().alter = Some(alter);
    }
}

#[async_trait]
impl Master for MasterSpy {
    async fn call(&self, caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        let name = match &call.request {
            MasterRequest::Write { command, .. } => variant(command),
            MasterRequest::Iam(request) => match &request.0 {
                IamRequest::Gateway(request) => variant(request),
                request => variant(request),
            },
            request => variant(request),
        };
        let (failure, alter) = {
            let mut state = self.state.lock().unwrap();
            let failure = state.failure.as_ref().or(state.refusals.get(&name)).cloned();
            *state.calls.entry(name).or_default() += 1;
            (failure, state.alter)
        };
        if let Some(error) = failure {
            return Err(error);
        }
        let mut reply = self.master.call(caller, call).await?;
        if let Some(alter) = alter {
            alter(&mut reply);
        }
        Ok(reply)
    }
}

fn variant(value: &impl Debug) -> String {
    format!("{value:?}").chars().take_while(char::is_ascii_alphanumeric).collect()
}
