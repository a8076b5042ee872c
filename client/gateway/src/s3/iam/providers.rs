//! Issuers of OpenID Connect tokens. IAM knows one by its URL, and the masters by a name.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::shapes;
use super::xml::Xml;
use cairn_common::error::ErrorKind;
use cairn_common::iam::{
    Aspect, Edit, Entity, EntityKind, OpenId, Page, Protocol, ProviderSettings, Target, issuer_name,
};
use cairn_common::limits::PROVIDERS_MAX;
use cairn_common::logging::account;
use ring::digest::{SHA256, digest};

const ARN: &str = "OpenIDConnectProviderArn";

pub(super) async fn create(call: &Call<'_>) -> Answer {
    let given = &call.parameters;
    let issuer = given.required("Url")?.to_owned();
    let target = target_of(issuer_name(&issuer));
    let (audiences, thumbprints) = (given.list("ClientIDList")?, given.list("ThumbprintList")?);
    let protocol = Protocol::OpenId(OpenId { issuer, audiences, thumbprints, ..OpenId::default() });
    let mut edits = vec![Edit::Settings(Box::new(ProviderSettings { protocol, ..ProviderSettings::default() }))];
    edits.extend(Some(given.tags()?).filter(|tags| !tags.is_empty()).map(Edit::Tag));
    let entity = call.iam().create(target, edits).await?.entity;
    Ok(Xml::new().text(ARN, entity.arn()).list("Tags", shapes::tags(&entity.tags)))
}

pub(super) async fn get(call: &Call<'_>) -> Answer {
    let entity = call.view(EntityKind::Provider, Aspect::Itself).await?.entity;
    let issuer = open_id(&entity).ok_or_else(|| Fault::missing(format!("{} is no issuer of tokens", entity.name)))?;
    // IAM leaves out the only scheme that it has, and configurations make condition keys of the rest.
    let url = issuer.issuer.strip_prefix("https://").unwrap_or(&issuer.issuer);
    Ok(Xml::new()
        .text("Url", url)
        .list("ClientIDList", issuer.audiences.iter().map(Xml::of))
        .list("ThumbprintList", issuer.thumbprints.iter().map(Xml::of))
        .time("CreateDate", entity.name.id.created())
        .list("Tags", shapes::tags(&entity.tags)))
}

pub(super) async fn list(call: &Call<'_>) -> Answer {
    let issuers = issuers(call).await?;
    Ok(Xml::new().list("OpenIDConnectProviderList", issuers.iter().map(|issuer| Xml::new().text("Arn", issuer.arn()))))
}

pub(super) async fn add_audience(call: &Call<'_>) -> Answer {
    call.edit(EntityKind::Provider, vec![Edit::AddAudience(call.parameters.required("ClientID")?.to_owned())]).await
}

pub(super) async fn remove_audience(call: &Call<'_>) -> Answer {
    call.edit(EntityKind::Provider, vec![Edit::RemoveAudience(call.parameters.required("ClientID")?.to_owned())]).await
}

pub(super) async fn set_thumbprints(call: &Call<'_>) -> Answer {
    call.edit(EntityKind::Provider, vec![Edit::Thumbprints(call.parameters.list("ThumbprintList")?)]).await
}

/// The provider of the request's ARN. A caller that may not list providers finds those that [`create`] made.
pub(super) async fn named(call: &Call<'_>) -> Result<Target, Fault> {
    let arn = call.parameters.required(ARN)?;
    let parts = arn.strip_prefix("arn:aws:iam::").and_then(|rest| rest.split_once(":oidc-provider/"));
    let (owner, issuer) =
        parts.ok_or_else(|| Fault::invalid(format!("{ARN} must be arn:aws:iam::ACCOUNT:oidc-provider/ISSUER")))?;
    let missing = || Fault::missing(format!("there is no provider {arn:.400}"));
    if call.tenant.map(account).as_deref() != Some(owner) {
        return Err(missing());
    }
    let all = match issuers(call).await {
        Err(error) if error.kind() == ErrorKind::Denied => return Ok(target_of(issuer)),
        all => all?,
    };
    let found = all.into_iter().find(|entity| entity.arn().eq_ignore_ascii_case(arn.trim_end_matches('/')));
    found.map(|entity| EntityKind::Provider.named(entity.name.name)).ok_or_else(missing)
}

/// The account's providers, without its directories.
async fn issuers(call: &Call<'_>) -> Result<Vec<Entity>, cairn_client::Error> {
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let (views, next) = call.iam().list(EntityKind::Provider, "/", Page { after, limit: PROVIDERS_MAX }).await?;
        all.extend(views.into_iter().map(|view| view.entity).filter(|entity| open_id(entity).is_some()));
        if next.is_none() {
            return Ok(all);
        }
        after = next;
    }
}

fn open_id(entity: &Entity) -> Option<&OpenId> {
    entity.provider()?.settings.open_id()
}

/// The provider that [`create`] makes for an issuer. It is called like that, or if that is no name, as much like it as can be.
fn target_of(issuer: &str) -> Target {
    let issuer = issuer.trim_end_matches('/').to_ascii_lowercase();
    let plain = |letter: char| if letter.is_ascii_alphanumeric() || letter == '.' { letter } else { '-' };
    let mut name: String = issuer.chars().take(100).map(plain).collect();
    if name != issuer {
        name = format!("{name}-{}", hex::encode(&digest(&SHA256, issuer.as_bytes()).as_ref()[..6]));
    }
    EntityKind::Provider.named(name)
}
