//! `GET /v1/addresses`: tells a client at one port of this process where the others are.

use super::ports::Ports;
use super::settings::RoleSettings;
use axum::routing::get;
use axum::{Json, Router};
use cairn_common::addresses::{Addresses, PATH};
use cairn_common::listen::Listener;

/// The route for the port `asked`. It needs no key: it names no host, and only ports that whoever reaches this one can find by trying.
pub(super) fn route(settings: &RoleSettings, ports: &Ports, asked: Option<&Listener>) -> Router {
    let Some(Ok(asked)) = asked.map(Listener::local_addr) else { return Router::new() };
    let port = |other: &Option<Listener>| {
        let bound = other.as_ref()?.local_addr().ok()?;
        (bound.ip().is_unspecified() || bound.ip() == asked.ip()).then_some(bound.port())
    };
    let tls = ports.api.as_ref().is_some_and(|api| api.base_url().is_ok_and(|url| url.starts_with("https:")));
    let (api_port, s3_port, s3_url) = (port(&ports.api), port(&ports.s3), settings.s3_url.clone());
    let addresses = Addresses { port: asked.port(), api_port, s3_port, tls, s3_url };
    Router::new().route(PATH, get(move || std::future::ready(Json(addresses.clone()))))
}
