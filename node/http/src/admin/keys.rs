//! Signing keys and wrapping keys. Private keys are set here, and never shown.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::StatusCode;
use serde_json::json;
use symbolon_api::keys::{KeyList, NewWrappingKey, SigningKeyInfo, WrappingKeyInfo};
use symbolon_core::admin::{RotateSigningKey, SetWrappingKey, WithdrawSigningKey};
use symbolon_core::crypto::JwsAlgorithm;
use symbolon_core::keys::signing::max_keys;
use symbolon_core::state::{KeyStage, TokenKey, View};
use zeroize::Zeroizing;

use super::page::{MAX_PAGE_SIZE, Page};
use super::routing::{Routes, describe_action};
use super::{apply_change, render_receipt};
use crate::api_schema::{DraftOperation, response, schema_ref};
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;

pub(super) fn routes() -> Routes {
    let lists = |summary| move |op: DraftOperation| op.summary(summary).returns::<KeyList<WrappingKeyInfo>>(200);
    let adds = |summary| {
        move |op: DraftOperation| op.summary(summary).body::<NewWrappingKey>(json!({ "key": "…" })).empty_or_receipt()
    };
    Routes::new()
        .at("/api/admin/keys")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists the signing keys.").paginated_by_default(1000, "keys", response::<SigningKeyInfo>())
        })
        .at("/api/admin/keys/rotate")
        .post(rotate_signing_key, Requirement::CHANGE, |op| {
            op.summary("Rotates this node's signing key.")
                .with_write_concern()
                .example_response(202, schema_ref("Receipt"))
        })
        .at("/api/admin/keys/wrapping")
        .get(
            list_wrapping_keys,
            Requirement::VIEW,
            lists("Lists the wrapping keys, which encrypt cookies, codes and refresh tokens."),
        )
        .put(set_wrapping_key, Requirement::ADMINISTRATORS, adds("Adds a wrapping key: 32 bytes in base64url."))
        .at("/api/admin/keys/cluster")
        .get(list_wrapping_keys, Requirement::VIEW, lists("Equivalent to `GET /api/admin/keys/wrapping`."))
        .put(set_wrapping_key, Requirement::ADMINISTRATORS, adds("Equivalent to `PUT /api/admin/keys/wrapping`."))
        .at("/api/admin/keys/{kid}")
        .delete(
            withdraw_signing_key,
            Requirement::CHANGE,
            describe_action("Revokes a compromised signing key. All tokens signed with it become invalid."),
        )
}

async fn list(State(app): State<Arc<App>>, _: Admin, mut page: Page) -> Response {
    let (view, after) = (app.handle.view(), page.query.after.clone());
    // Callers that send no limit expect all keys.
    page.query.limit.get_or_insert(MAX_PAGE_SIZE);
    let keys = view.listed_token_keys(app.now()).map(|key| render(&view, key));
    page.respond("keys", keys.filter(|key| key.kid > after))
}

fn render(view: &View, key: &TokenKey) -> SigningKeyInfo {
    let published = &key.published;
    let (stage, retires) = match published.stage {
        _ if view.key_is_withdrawn(&published.kid) => ("withdrawn", None),
        KeyStage::Upcoming => ("upcoming", None),
        KeyStage::Active => ("active", None),
        KeyStage::Retiring(until) => ("retiring", Some(until.seconds())),
    };
    SigningKeyInfo {
        kid: published.kid.to_string(),
        alg: published.algorithm().name().to_owned(),
        owner: key.owner.to_string(),
        stage: stage.to_owned(),
        published: published.published.seconds(),
        retires,
    }
}

async fn rotate_signing_key(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let warning = key_limit_warning(&app.handle.view());
    let ((), receipt) = commit_change(&app, admin, RotateSigningKey, &wait).await?;

    let mut receipt = render_receipt(&receipt);
    receipt.warning = warning;
    Ok((StatusCode::ACCEPTED, to_json(receipt)).into_response())
}

/// Names the algorithms for which this node publishes as many keys as it may, none of which is a successor.
fn key_limit_warning(view: &View) -> Option<String> {
    let record = view.nodes.get(&view.identity.node)?;
    let is_full = |algorithm: &JwsAlgorithm| {
        let keys = record.token_keys.iter().filter(|key| key.algorithm() == *algorithm);
        keys.filter(|key| key.stage != KeyStage::Upcoming).count() >= max_keys(*algorithm)
    };

    let names = Vec::from_iter(JwsAlgorithm::ALL.into_iter().filter(is_full).map(|algorithm| algorithm.name()));
    (!names.is_empty()).then(|| {
        format!(
            "this node has reached its limit of {} keys: if `symbolon key list` shows no new one, rotate again after \
             a retiring key has expired or been withdrawn",
            names.join(" and ")
        )
    })
}

async fn withdraw_signing_key(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(kid): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, WithdrawSigningKey { kid }, &wait).await
}

async fn list_wrapping_keys(State(app): State<Arc<App>>, _: Admin) -> Response {
    let view = app.handle.view();
    let sealing = view.wrapping.sealing().map(|key| key.id);
    let keys = view
        .wrapping_keys()
        .map(|(id, meta)| WrappingKeyInfo {
            id: id.to_string(),
            created: meta.created.seconds(),
            held: view.wrapping.get(id).is_some(),
            sealing: sealing == Some(id),
        })
        .collect();
    to_json(KeyList { keys }).into_response()
}

async fn set_wrapping_key(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    Json(NewWrappingKey { key }): Json<NewWrappingKey>,
) -> Result<Response, ApiError> {
    let invalid = || ApiError::new(400, "invalid", "key: must be 32 bytes in base64url without padding");
    let bytes = Zeroizing::new(URL_SAFE_NO_PAD.decode(key.as_bytes()).map_err(|_| invalid())?);
    let mut secret = Zeroizing::new([0; 32]);
    if bytes.len() != secret.len() {
        return Err(invalid());
    }
    secret.copy_from_slice(&bytes);
    apply_change(&app, admin, SetWrappingKey { key: secret }, &wait).await
}
