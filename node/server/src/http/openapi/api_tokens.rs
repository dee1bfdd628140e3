//! The operations on API tokens.

use serde_json::json;
use symbolon_api::api_tokens::{ApiTokenInfo, CreatedApiToken, NewApiToken, NewOwner};

use super::derived::{request, response};
use super::operation::AllowedCaller::Admin;
use super::operation::{Operation, delete, get, post, put};
use super::shape::{a, all};

pub(super) fn operations() -> Vec<Operation> {
    let (list, one) = ("/api/admin/tokens", "/api/admin/tokens/{id}");
    vec![
        get(list, "Lists API tokens, without their secrets.").by(Admin).paged("tokens", response::<ApiTokenInfo>()),
        post(
            list,
            "Creates an API token, which is returned only once. Requires a sign-in within the last 15 minutes.",
        )
        .by(Admin)
        .waits()
        .json(request::<NewApiToken>(), json!({ "name": "monitoring", "role": "read-only" }))
        .fails(&[404, 409])
        .gives(201, all(&[response::<CreatedApiToken>(), a("Receipt")])),
        get(one, "Returns an API token's metadata.").by(Admin).fails(&[404]).gives(200, response::<ApiTokenInfo>()),
        delete(one, "Revokes an API token.").by(Admin).fails(&[404]).done(),
        put("/api/admin/tokens/{id}/owner", "Transfers an API token. Requires a sign-in within the last 15 minutes.")
            .by(Admin)
            .json(request::<NewOwner>(), json!({ "owner": "ada" }))
            .fails(&[404])
            .done(),
    ]
}
