//! `GET /v1/shared?token=`: what a share gives, read with the rights that its key has now.
//!
//! The token is in the query, which the access log leaves out.

use super::problem::{Outcome, Problem};
use super::resource::Query;
use super::{Call, archive, files, sign_in};
use crate::shares::Sharer;
use axum::response::Response;
use cairn_common::policy::Action;
use cairn_common::wire::delegation::Purpose;
use http::{HeaderValue, StatusCode, header};

/// One answer for every reason: the holder of a link learns nothing about its key or its bucket.
fn ended() -> Problem {
    let detail = "This link has expired or was revoked, or its file is gone. Ask the sender for a new one.";
    Problem::new(StatusCode::NOT_FOUND, "no-such-share", "The link does not work", detail)
}

pub(super) async fn get(call: Call) -> Outcome<Response> {
    let context = &call.features.context;
    let share = sign_in::find(context, call.query.get("token").unwrap_or_default()).await?.ok_or_else(ended)?;
    let identity = call.identity.with_key(sign_in::owner_of(context, &share).await?.ok_or_else(ended)?);
    call.log.iter().for_each(|log| log.set_access(&share.owner, "link"));
    let call = Call { client: context.client_of(&identity), identity, query: Query::default(), ..call };
    let mut response = serve(call, share.purpose).await.map_err(|problem| match problem.status() {
        StatusCode::FORBIDDEN | StatusCode::NOT_FOUND => ended(),
        _ => problem,
    })?;
    // A cache would go on serving what was revoked.
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    Ok(response)
}

async fn serve(mut call: Call, purpose: Purpose) -> Outcome<Response> {
    match purpose {
        Purpose::ShareFile { path, version } => {
            call.notes().iter().for_each(|notes| notes.set_subject(&path.bucket, Some(path.key.as_str())));
            match version {
                Some(version) => call.query = Query::parse(&format!("version={version}"))?,
                None => call.features.old_stores.settle(&call.client, Action::GetObject, &path).await?,
            }
            let mut response = files::get(call, path.clone()).await?;
            files::show_as_stored(&mut response, &path);
            Ok(response)
        }
        Purpose::ShareFolder { bucket, prefix } => {
            call.notes().iter().for_each(|notes| notes.set_subject(&bucket, None));
            // The holders of all links count as one client, so that keys always get a turn.
            archive::of_folder(call, Sharer::Network(None), bucket, prefix).await
        }
        Purpose::SignIn | Purpose::Ticket => Err(ended()),
    }
}
