//! Users, groups, roles, policies, providers and their keys; temporary keys; the audit log.

use crate::client::Client;
use crate::error::Error;
use cairn_common::audit_log::{AuditLogPage, SearchAuditLog};
use cairn_common::iam::{
    Account, Aspect, Assume, Edit, Entity, EntityKind, EntityName, Explain, Explanation, GatewayRequest, IamChange,
    IamId, IamReply, IamRequest, IssuedKey, KeyDetails, KeyFilter, NewKey, Page, SessionTerms, Standing, Target, View,
};
use cairn_common::ids::TenantId;
use cairn_common::wire::Extensible;
use cairn_common::wire::master::{MasterError, call};

/// What a reply of the expected kind holds.
macro_rules! expect {
    ($reply:expr, $pattern:pat => $value:expr) => {
        match $reply {
            $pattern => Ok($value),
            _ => Err(Error::from(MasterError::wrong_reply())),
        }
    };
}

/// A page of a list, and [`Page::after`] for the next one; `None`: it is the last.
pub type IamPage<T> = (Vec<T>, Option<String>);

/// The identities of one account, with the rights of a client.
///
/// A change is durable when it returns, and holds for every request that begins afterwards. If its future is dropped, it may or may not be made.
/// What is refused is a `Refusal::Iam`, which says why.
#[derive(Clone, Copy)]
pub struct Iam<'a> {
    client: &'a Client,
    account: Option<TenantId>,
}

impl Iam<'_> {
    /// Makes an entity, and returns it as far as `edits` say it.
    pub async fn create(self, target: Target, edits: Vec<Edit>) -> Result<View, Error> {
        expect!(self.ask(IamRequest::Change(self.account, IamChange::Create(target, edits))).await?, IamReply::Entity(view) => *view)
    }

    /// Edits an entity, and returns it as far as `edits` say it.
    pub async fn edit(self, target: Target, edits: Vec<Edit>) -> Result<View, Error> {
        expect!(self.ask(IamRequest::Change(self.account, IamChange::Edit(target, edits))).await?, IamReply::Entity(view) => *view)
    }

    /// Makes any change.
    pub async fn change(self, change: IamChange) -> Result<(), Error> {
        self.ask(IamRequest::Change(self.account, change)).await.map(drop)
    }

    /// Makes an access key. Its secret cannot be shown again.
    pub async fn create_key(self, new: NewKey) -> Result<IssuedKey, Error> {
        self.client.issue(IamRequest::CreateKey(self.account, new)).await
    }

    /// An entity, with these aspects.
    pub async fn get(self, target: Target, aspects: Vec<Aspect>) -> Result<View, Error> {
        expect!(self.ask(IamRequest::Get(self.account, target, aspects)).await?, IamReply::Entity(view) => *view)
    }

    /// The entities of a kind whose path begins with `path`, by name. Built-in policies are not among them.
    pub async fn list(self, kind: EntityKind, path: &str, page: Page) -> Result<IamPage<View>, Error> {
        let request = IamRequest::List(self.account, kind, path.to_owned(), page);
        expect!(self.ask(request).await?, IamReply::Entities(views, next) => (views, next))
    }

    /// The members of a group, or what a policy is attached to.
    pub async fn related(self, target: Target, page: Page) -> Result<IamPage<EntityName>, Error> {
        expect!(self.ask(IamRequest::Related(self.account, target, page)).await?, IamReply::Names(names, next) => (names, next))
    }

    /// Access keys by id, without secrets, and without temporary ones.
    pub async fn keys(self, filter: KeyFilter, page: Page) -> Result<IamPage<KeyDetails>, Error> {
        expect!(self.ask(IamRequest::Keys(self.account, filter, page)).await?, IamReply::Keys(keys, next) => (keys, next))
    }

    /// The account's number and name, and with `counted` how many identities it has.
    pub async fn account(self, counted: bool) -> Result<(TenantId, Account), Error> {
        self.client.one_account(IamRequest::Account(self.account, counted)).await
    }

    /// Why a request would be allowed or refused now.
    pub async fn explain(self, explain: Explain) -> Result<Explanation, Error> {
        expect!(self.ask(IamRequest::Explain(self.account, explain)).await?, IamReply::Explanation(explanation) => explanation)
    }

    async fn ask(self, request: IamRequest) -> Result<IamReply, Error> {
        self.client.ask_iam(request).await
    }
}

impl Client {
    /// The identities of an account; `None`: of the client's own. Only administrators of the cluster name another.
    pub fn iam(&self, account: Option<TenantId>) -> Iam<'_> {
        Iam { client: self, account }
    }

    /// For administrators of the cluster: all accounts that have a name or identities.
    pub async fn accounts(&self) -> Result<Vec<(TenantId, Account)>, Error> {
        expect!(self.ask_iam(IamRequest::Accounts).await?, IamReply::Accounts(accounts) => accounts)
    }

    /// For the same: makes an account with a number that no key or bucket has. Durable on return.
    pub async fn create_account(&self, name: &str) -> Result<(TenantId, Account), Error> {
        self.one_account(IamRequest::CreateAccount(name.to_owned())).await
    }

    /// The client's key as it counts now, without the texts of its policies; and the folders that those name, by bucket (`None`: several).
    pub async fn standing(&self) -> Result<(Standing, Vec<(Option<String>, String)>), Error> {
        expect!(self.ask_iam(IamRequest::Caller).await?, IamReply::Caller(standing, places) => (*standing, places))
    }

    /// A temporary key with the client's rights on buckets, and none on identities or the cluster. It works as long as the client's key does.
    pub async fn temporary_key(&self, terms: SessionTerms) -> Result<IssuedKey, Error> {
        self.issue(IamRequest::Session(terms)).await
    }

    /// The user of the client's key, with only its managed policies and its groups. Fails for a key without a user.
    pub async fn own_user(&self) -> Result<View, Error> {
        expect!(self.ask_iam(IamRequest::OwnUser).await?, IamReply::Entity(view) => *view)
    }

    /// A temporary key with the rights of a role. It works as long as the client's key does.
    pub async fn assume_role(&self, assume: Assume) -> Result<IssuedKey, Error> {
        self.issue(IamRequest::Assume(assume)).await
    }

    /// Records of administrative changes.
    pub async fn audit_log(&self, search: SearchAuditLog) -> Result<AuditLogPage, Error> {
        self.call_since_0_3_0(call::AuditLog(Extensible(search))).await
    }

    /// Gateways only: an access key that works, with its secret. Linearizable (P2).
    pub async fn standing_of(&self, access: &str) -> Result<Option<(Standing, String)>, Error> {
        let request = IamRequest::Gateway(GatewayRequest::Credential(access.to_owned()));
        match self.call(call::Iam(Box::new(Extensible(request)))).await {
            Err(error) if error.is_unknown_request() => {
                Ok(self.credential(access).await?.map(|credential| (credential.key.into(), credential.secret)))
            }
            reply => {
                expect!(reply?, IamReply::Credential(found) => found.map(|(standing, secret)| (*standing, secret.plain().to_owned())))
            }
        }
    }

    /// Gateways only: registered providers that are not disabled, with their secrets. Those of an account, or of all.
    pub async fn providers(&self, account: Option<TenantId>) -> Result<Vec<Entity>, Error> {
        let reply = self.ask_iam(IamRequest::Gateway(GatewayRequest::Providers(account))).await?;
        expect!(reply, IamReply::Entities(views, _) => views.into_iter().map(|view| view.entity).collect())
    }

    /// Gateways only: what a provider knows its users by.
    pub async fn subjects(&self, provider: IamId, page: Page) -> Result<IamPage<String>, Error> {
        let reply = self.ask_iam(IamRequest::Gateway(GatewayRequest::Subjects(provider, page))).await?;
        expect!(reply, IamReply::Subjects(subjects, next) => (subjects, next))
    }

    /// Gateways only: passes on what a provider has said, in a sign-in or a token. Returns the key that its holder gets, if one was asked for.
    pub async fn vouch(&self, request: GatewayRequest) -> Result<Option<IssuedKey>, Error> {
        let reply = self.ask_iam(IamRequest::Gateway(request)).await?;
        Ok(if let IamReply::Key(key) = reply { Some(*key) } else { None })
    }

    async fn one_account(&self, request: IamRequest) -> Result<(TenantId, Account), Error> {
        let accounts = expect!(self.ask_iam(request).await?, IamReply::Accounts(accounts) => accounts)?;
        Ok(accounts.into_iter().next().ok_or_else(MasterError::wrong_reply)?)
    }

    async fn issue(&self, request: IamRequest) -> Result<IssuedKey, Error> {
        expect!(self.ask_iam(request).await?, IamReply::Key(key) => *key)
    }

    async fn ask_iam(&self, request: IamRequest) -> Result<IamReply, Error> {
        self.call_since_0_3_0(call::Iam(Box::new(Extensible(request)))).await
    }
}
