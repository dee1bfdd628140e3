//! Maps administrative core requests to the admin API, for scenario steps, workload operations and benchmarks alike.

use hyper::Method;
use serde_json::{Value, json};
use symbolon_core::admin::*;

use super::api::path_segment;

/// One request to the admin API.
pub struct ApiCall {
    pub method: Method,
    pub path: String,
    /// Null if the request has no body.
    pub body: Value,
}

/// A core request whose fields determine its form in the admin API.
pub trait AdminRoute {
    /// The equivalent HTTP request.
    fn api_call(&self) -> ApiCall;
}

/// The path below `/api/admin/` with these segments.
pub(crate) fn admin_path(segments: &[&str]) -> String {
    format!("/api/admin/{}", Vec::from_iter(segments.iter().map(|segment| path_segment(segment))).join("/"))
}

impl ApiCall {
    fn new(method: Method, segments: &[&str], body: Value) -> ApiCall {
        ApiCall { method, path: admin_path(segments), body }
    }

    fn delete(segments: &[&str]) -> ApiCall {
        ApiCall::new(Method::DELETE, segments, Value::Null)
    }

    /// Sets or clears a flag, which the API represents as a resource without a body.
    fn switch(is_on: bool, segments: &[&str]) -> ApiCall {
        ApiCall::new(if is_on { Method::PUT } else { Method::DELETE }, segments, Value::Null)
    }
}

/// The fields of a user, with the new password if there is one.
fn user_body(profile: &Value, password: Option<&Password>) -> Value {
    let mut body = profile.clone();
    match password {
        Some(Password::Plain(text)) => body["password"] = json!(text.as_str()),
        Some(Password::Hash(hash)) => body["password_hash"] = json!(hash),
        None => {}
    }
    body
}

impl AdminRoute for AddUser {
    fn api_call(&self) -> ApiCall {
        let mut body = user_body(&self.profile, self.password.as_ref());
        body["username"] = json!(self.name);
        if !self.groups.is_empty() {
            body["groups"] = json!(self.groups);
        }
        ApiCall::new(Method::POST, &["users"], body)
    }
}

macro_rules! routes {
    ($($request:ty: |$it:pat_param| $call:expr,)*) => {$(
        impl AdminRoute for $request {
            fn api_call(&self) -> ApiCall {
                let $it = self;
                $call
            }
        }
    )*};
}

routes! {
    EditUser: |it| ApiCall::new(Method::PATCH, &["users", &it.name], user_body(&it.profile, it.password.as_ref())),
    RenameUser: |it| ApiCall::new(Method::PUT, &["users", &it.user, "name"], json!({ "name": it.name })),
    MergeUsers: |it| ApiCall::new(Method::POST, &["users", &it.user, "merge"], json!({ "duplicate": it.duplicate })),
    SetDisabled: |it| ApiCall::switch(it.disabled, &["users", &it.name, "disabled"]),
    SetMembership: |it| ApiCall::switch(it.belongs, &["users", &it.user, "groups", &it.group]),
    EndSessions: |it| ApiCall::delete(&["users", &it.user, "sessions"]),
    CancelOffboarding: |it| ApiCall::delete(&["users", &it.name, "offboarding"]),
    DeleteUser: |it| ApiCall::delete(&["users", &it.name]),

    EditGroup: |it| ApiCall::new(Method::PUT, &["groups", &it.name], it.fields.clone()),
    DeleteGroup: |it| ApiCall::delete(&["groups", &it.name]),

    EditClient: |it| ApiCall::new(Method::PATCH, &["clients", &it.id], it.profile.clone()),
    SetDenial: |it| ApiCall::switch(it.denied, &["clients", &it.client, "denied", &it.user]),
    DeleteClient: |it| ApiCall::delete(&["clients", &it.id]),
    ReleaseHost: |it| ApiCall::delete(&["retired-hosts", &it.host]),

    PutItem: |it| ApiCall::new(Method::PUT, &[it.kind.name, &it.id], it.fields.clone()),
    RemoveItem: |it| ApiCall::delete(&[it.kind.name, &it.id]),
    RevokeApiToken: |it| ApiCall::delete(&["tokens", &it.id]),

    RevokeEverything: |_| ApiCall::delete(&["sessions"]),
    RotateSigningKey: |_| ApiCall::new(Method::POST, &["keys", "rotate"], Value::Null),
    WithdrawSigningKey: |it| ApiCall::delete(&["keys", &it.kid]),
    RevokeNodeInvitation: |it| ApiCall::delete(&["members", "invitations", &it.id]),
    Leave: |_| ApiCall::new(Method::POST, &["members", "leave"], Value::Null),
}
