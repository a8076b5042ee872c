//! Requests about identities that change nothing.

use super::issue::is_working;
use super::rights::action_to_see;
use crate::query;
use crate::query::standing::{self, Stopped};
use crate::server::MasterServer;
use crate::server::api::request::Request;
use crate::state::iam::rows::by_id;
use crate::store::key::{AccessKeyKey, AccountKey, KeyRow};
use cairn_common::iam::IamFault::NoSuchEntity;
use cairn_common::iam::{
    Aspect, Details, Entity, EntityKind, GatewayRequest, IamReply, IamRequest, KeyFilter, Page, SecretText, Standing,
    View,
};
use cairn_common::ids::TenantId;
use cairn_common::policy::Who;
use cairn_common::wire::master::MasterError;

/// Bytes of a key's policies that a gateway gets, every second while the key is in use.
const SENT_POLICIES_MAX_BYTES: usize = 64 << 10;

impl MasterServer {
    pub(super) async fn read_iam(&self, request: &Request<'_>, asked: IamRequest) -> Result<IamReply, MasterError> {
        let now = self.stamp_now();
        Ok(match asked {
            IamRequest::Get(account, target, aspects) => {
                let asker = self.asker(request, account)?;
                let wanted = if aspects.is_empty() { &[Aspect::Itself] } else { &aspects[..] };
                let actions: Vec<String> =
                    wanted.iter().take(16).map(|aspect| action_to_see(target.kind, *aspect)).collect();
                let (entity, tenant, aspects) =
                    (asker.find(&target, &actions)?, asker.tenant, wanted[..actions.len()].to_vec());
                IamReply::Entity(Box::new(
                    self.read_on_pool(move |view| Ok(query::iam::view_of(view, tenant, entity, &aspects, now)?))
                        .await?,
                ))
            }
            IamRequest::List(account, kind, path, page) => {
                let asker = self.asker(request, account)?;
                let plural =
                    if kind == EntityKind::Policy { "Policies".to_owned() } else { format!("{}s", kind.in_actions()) };
                asker.must(&format!("iam:List{plural}"), "*")?;
                let of = (asker.tenant, kind);
                let (views, next) =
                    self.read_on_pool(move |view| Ok(query::iam::entities(view, of, &path, &page, now)?)).await?;
                IamReply::Entities(views, next)
            }
            IamRequest::Related(account, target, page) => {
                let asker = self.asker(request, account)?;
                let action =
                    if target.kind == EntityKind::Policy { "iam:ListEntitiesForPolicy" } else { "iam:GetGroup" };
                let (id, tenant) = (asker.find(&target, &[action.to_owned()])?.name.id, asker.tenant);
                let (names, next) =
                    self.read_on_pool(move |view| Ok(query::iam::related(view, tenant, id, &page)?)).await?;
                IamReply::Names(names, next)
            }
            IamRequest::Keys(account, filter, page) => self.iam_keys(request, account, filter, page).await?,
            IamRequest::Account(account, is_counted) => {
                let asker = self.asker(request, account)?;
                asker.must(if is_counted { "iam:GetAccountSummary" } else { "iam:ListAccountAliases" }, "*")?;
                let mut account = self.read(|view| Ok(view.row(&AccountKey(asker.tenant))?))?.unwrap_or_default().0;
                if !is_counted {
                    (account.entities, account.keys) = Default::default();
                }
                IamReply::Accounts(vec![(asker.tenant, account)])
            }
            IamRequest::Accounts => IamReply::Accounts(self.read_on_pool(query::iam::accounts).await?),
            IamRequest::Caller => {
                let mut standing =
                    self.standing(request.principal.access().unwrap_or_default())?.ok_or(MasterError::Denied)?;
                standing.policies.iter_mut().for_each(|(_, text)| text.clear());
                let places = request
                    .principal
                    .places()
                    .into_iter()
                    .map(|(bucket, prefix)| (bucket.map(|it| it.to_string()), prefix));
                IamReply::Caller(Box::new(standing), places.collect())
            }
            IamRequest::OwnUser => {
                let no_user = || MasterError::from(NoSuchEntity.because("the access key has no user"));
                let Some(Who::User(own)) = request.principal.who() else { return Err(no_user()) };
                let user = self.read(|view| Ok(by_id(view, own.id)?))?.ok_or_else(no_user)?;
                let (tenant, aspects) = (own.tenant, [Aspect::Attached, Aspect::Groups]);
                IamReply::Entity(Box::new(
                    self.read_on_pool(move |view| Ok(query::iam::view_of(view, tenant, user, &aspects, now)?)).await?,
                ))
            }
            IamRequest::Explain(account, explain) => IamReply::Explanation(self.explain(request, account, &explain)?),
            IamRequest::Gateway(GatewayRequest::Credential(access)) => {
                IamReply::Credential(self.standing_with_secret(&access)?)
            }
            IamRequest::Gateway(GatewayRequest::Providers(tenant)) => {
                let mut all = self.read_on_pool(move |view| Ok(query::iam::providers(view, tenant)?)).await?;
                all.retain(is_working);
                IamReply::Entities(all.into_iter().map(|provider| self.with_secret(provider)).collect(), None)
            }
            IamRequest::Gateway(GatewayRequest::Subjects(provider, page)) => {
                let subjects = self.read_on_pool(move |view| {
                    Ok(by_id(view, provider)?
                        .map(|provider| query::iam::subjects(view, &provider.name, &page))
                        .transpose()?)
                });
                let (subjects, next) = subjects.await?.unwrap_or_default();
                IamReply::Subjects(subjects, next)
            }
            _ => return Err(MasterError::Bug("a change was taken for a read".to_owned())),
        })
    }

    async fn iam_keys(
        &self,
        request: &Request<'_>,
        account: Option<TenantId>,
        filter: KeyFilter,
        page: Page,
    ) -> Result<IamReply, MasterError> {
        let asker = self.asker(request, account)?;
        let (tenant, administers) = (asker.tenant, request.principal.cluster_admin);
        let filter = match (filter, request.principal.who()) {
            (KeyFilter::Own, Some(Who::User(user))) => KeyFilter::User(user.name.clone()),
            (filter, _) => filter,
        };
        let (keys, next) = match filter {
            KeyFilter::User(name) => {
                let user = asker.find(&EntityKind::User.named(name), &["iam:ListAccessKeys".to_owned()])?.name;
                self.read_on_pool(move |view| Ok(query::iam::keys_of_user(view, &user, &page)?)).await?
            }
            KeyFilter::One(access) => {
                let is_visible = |row: &KeyRow| row.record.tenant == tenant || (administers && account.is_none());
                let row = self.read(|view| Ok(view.row(&AccessKeyKey(&access))?))?.filter(is_visible);
                let found =
                    self.read(|view| Ok(row.map(|row| query::iam::key_details(view, row)).transpose()?))?.flatten();
                match found.as_ref().map(|key| &key.user) {
                    Some(Some(user)) => asker.must("iam:ListAccessKeys", &user.arn())?,
                    Some(None) => asker.must_be_root()?,
                    None => {}
                }
                (Vec::from_iter(found), None)
            }
            filter => {
                if filter == KeyFilter::Cluster {
                    asker.must_administer("list the keys of all accounts; name a user to see its keys")
                } else {
                    asker.must_be_root()
                }?;
                let is_wanted = move |row: &KeyRow| match filter {
                    KeyFilter::Cluster => true,
                    KeyFilter::Own if row.terms().is_some_and(|terms| terms.user.is_some()) => false,
                    _ => row.record.tenant == tenant,
                };
                self.read_on_pool(move |view| Ok(query::iam::keys(view, &page, is_wanted)?)).await?
            }
        };
        Ok(IamReply::Keys(keys, next))
    }

    /// What the key of an id may do now; `None`: it does not work.
    fn standing(&self, access: &str) -> Result<Option<Standing>, MasterError> {
        let now = self.key_time();
        self.read(|view| Ok(Stopped::split(standing::of_access(view, access, now))?.ok()))
    }

    /// A record that does not open is no key, and never equal to anything.
    fn standing_with_secret(&self, access: &str) -> Result<Option<(Box<Standing>, SecretText)>, MasterError> {
        let now = self.key_time();
        self.read(|view| {
            let Some(row) = view.row(&AccessKeyKey(access))? else { return Ok(None) };
            let secret = self.keyring.open_key_secret(access, &row.record.sealed_secret);
            let Ok(mut standing) = Stopped::split(standing::of_key(view, row, now))? else { return Ok(None) };
            if standing.policies.iter().map(|(_, text)| text.len()).sum::<usize>() > SENT_POLICIES_MAX_BYTES {
                standing.policies.clear();
            }
            Ok(secret.map(|secret| (Box::new(standing), SecretText::Plain(secret))))
        })
    }

    fn with_secret(&self, mut entity: Entity) -> View {
        if let Details::Provider(provider) = &mut entity.details
            && let Some(SecretText::Sealed(sealed)) = &provider.secret
        {
            provider.secret =
                self.keyring.open_provider_secret(entity.name.tenant, &entity.name.name, sealed).map(SecretText::Plain);
        }
        View { entity, attached: Vec::new(), groups: Vec::new(), provider: None, related: 0, stopped: None }
    }
}
