//! Access keys. A request without `UserName` is about those of its caller.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::paging;
use super::xml::Xml;
use cairn_common::iam::{EntityName, IamChange, KeyDetails, KeyFilter, KeyUpdate, NewKey};
use cairn_common::ids::Stamp;

const ACTIVE: &str = "Active";
const INACTIVE: &str = "Inactive";
/// IAM has no names for keys, and `cairn admin` shows one.
const KEY_NAME: &str = "iam";

pub(super) async fn create(call: &Call<'_>) -> Answer {
    let new = NewKey { user: call.parameters.owned("UserName"), name: KEY_NAME.to_owned(), ..NewKey::default() };
    let key = call.iam().create_key(new).await?;
    let shown = show(&key.access, key.entity.as_ref(), ACTIVE, key.created);
    Ok(Xml::new().child("AccessKey", shown.text("SecretAccessKey", key.secret.plain())))
}

pub(super) async fn update(call: &Call<'_>) -> Answer {
    let status = call.parameters.choice("Status", &[ACTIVE, INACTIVE])?;
    let update = KeyUpdate {
        access: call.parameters.required("AccessKeyId")?.to_owned(),
        user: call.parameters.owned("UserName"),
        disabled: Some(status.ok_or_else(|| Fault::invalid("the parameter Status is required"))? == INACTIVE),
        ..KeyUpdate::default()
    };
    call.iam().change(IamChange::UpdateKey(update)).await?;
    Ok(Xml::new())
}

pub(super) async fn delete(call: &Call<'_>) -> Answer {
    let access = call.parameters.required("AccessKeyId")?.to_owned();
    call.iam().change(IamChange::DeleteKey { access, user: call.parameters.owned("UserName") }).await?;
    Ok(Xml::new())
}

pub(super) async fn list(call: &Call<'_>) -> Answer {
    let filter = call.parameters.owned("UserName").map_or(KeyFilter::Own, KeyFilter::User);
    let (keys, marker) = call.iam().keys(filter, paging::page(call)?).await?;
    let shown = keys.iter().map(|KeyDetails { key, user, terms }| {
        show(&key.access, user.as_ref(), if terms.disabled { INACTIVE } else { ACTIVE }, key.created)
    });
    Ok(Xml::new().list("AccessKeyMetadata", shown).until(marker))
}

fn show(access: &str, user: Option<&EntityName>, status: &str, created: Stamp) -> Xml {
    let owner = Xml::new().optional("UserName", user.map(|user| &user.name));
    owner.text("AccessKeyId", access).text("Status", status).time("CreateDate", created)
}
