//! Describes the operations for administrators in the OpenAPI document: signing in, and the declared admin routes.

use serde_json::json;
use symbolon_api::auth::{Credentials, CurrentSession};

use crate::api_schema::operation::AllowedCaller::Session;
use crate::api_schema::operation::{Operation, get, post};

pub(super) fn operations() -> Vec<Operation> {
    let sign_in = "Signs a user in. The response sets the session cookie that the other operations require.";
    let sessions = [
        post("/api/auth/login", sign_in)
            .body::<Credentials>(json!({ "username": "ada", "password": "…" }))
            .errors(&[401, 403, 429, 503])
            .returns::<CurrentSession>(200),
        get("/api/auth/session", "Returns the signed-in user.").auth(Session).returns::<CurrentSession>(200),
        post("/api/auth/logout", "Ends the session.").auth(Session).responds_empty(&[204]),
    ];
    sessions.into_iter().chain(crate::admin::operations()).collect()
}
