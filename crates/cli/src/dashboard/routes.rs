//! The paths that the dashboard serves.

use std::{collections::HashMap, sync::Arc, time::Instant};

use axum::{
    Router,
    extract::{Query, State},
    http::{StatusCode, header::CONTENT_TYPE},
    middleware,
    response::{IntoResponse as _, Response},
    routing::get,
};

use super::{
    access::{self, Access},
    api,
    assets::ASSETS,
    board::SharedBoard,
    deployment::Deployment,
    metrics,
    table::TableQuery,
};
use crate::{args::hex_bytes, json::Object};

/// Builds the router. Every request passes the checks of `access` first, even one for an unknown
/// path.
pub(super) fn router(board: SharedBoard, deployment: Deployment, access: Access) -> Router {
    let mut router = Router::new()
        .route("/api/locks", get(locks))
        .route("/api/lock", get(lock))
        .route("/api/servers", get(move |board| servers(board, deployment)))
        .route("/metrics", get(gauges))
        .fallback(async || (StatusCode::NOT_FOUND, "no such page\n"));
    for (path, media_type, content) in ASSETS {
        router = router.route(path, get(([(CONTENT_TYPE, *media_type)], *content)));
    }
    router.layer(middleware::from_fn_with_state(Arc::new(access), access::guard)).with_state(board)
}

type Parameters = Query<HashMap<String, String>>;

async fn locks(State(board): State<SharedBoard>, Query(parameters): Parameters) -> Response {
    board.refresh_for_page().await;
    match TableQuery::read(&parameters) {
        Ok(query) => json(api::locks(&board.lock(), &query, Instant::now())),
        Err(why) => bad_request(why),
    }
}

async fn lock(State(board): State<SharedBoard>, Query(parameters): Parameters) -> Response {
    board.refresh_for_page().await;
    match parameters.get("id").map(|id| hex_bytes(id)) {
        Some(Ok(name)) => json(api::lock(&board.lock(), &name, Instant::now())),
        _ => bad_request("id is not a key in hex"),
    }
}

async fn servers(State(board): State<SharedBoard>, deployment: Deployment) -> Response {
    board.refresh_for_page().await;
    json(api::servers(&board.lock(), Instant::now()).with("deployment", deployment.name()))
}

async fn gauges(State(board): State<SharedBoard>) -> Response {
    board.refresh_for_scrape().await;
    let text = metrics::text(&board.lock(), Instant::now());
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response()
}

fn json(object: Object) -> Response {
    ([(CONTENT_TYPE, "application/json")], object.line()).into_response()
}

fn bad_request(why: &str) -> Response {
    (StatusCode::BAD_REQUEST, format!("{why}\n")).into_response()
}
