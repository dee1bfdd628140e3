//! Imports and configurations name the same users and apps that administrators change by hand.

use symbolon_core::admin::apply::{self, ApplySteps, Object, Run};
use symbolon_core::admin::import::{Import, Options, Records, UserRecord};
use symbolon_core::state::ObjectKind;

use super::admin::Response;
use super::*;
use crate::scripts::http::imported_hashes::salted_sha256;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("import", 2, "CALLER imports USER", |cx| Box::pin(import(cx)))
        .after(&["delete-user"])
        .users(LOCAL_USERS),
    operation("apply", 2, "CALLER applies a configuration with USER", |cx| Box::pin(apply(cx))).users(LOCAL_USERS),
];

/// An import creates a missing user, and leaves an existing one unchanged.
async fn import(cx: &Client) -> Outcome {
    let (admin, user, secret) = (cx.admin().await?, cx.user, cx.new_password());
    let (source, hash) = (cx.one_of(&["csv", "authelia", "keycloak"]), salted_sha256(&secret, user));
    let body =
        json!({ "options": { "source": source }, "records": { "users": [{ "name": user, "password_hash": hash }] } });
    let record = UserRecord {
        name: user.into(),
        profile: json!({}),
        password_hash: Some(hash.into()),
        ..UserRecord::default()
    };
    let records = Records { users: vec![record], ..Records::default() };
    let question =
        Import { options: Options { source: source.into(), ..Options::default() }, records, is_partial: false };
    let send = async {
        let is_created = match admin.call(|_| question, api("POST import", body)).await? {
            Response::Core(report) => report.users.created == 1,
            Response::Http(report) => report["users"]["created"] == 1,
        };
        refuse_unless(is_created, "the user exists, or was imported before")
    };
    admin.request().needs(!exists(user)).creates_user(user, &[]).send(send).await?;
    cx.issue_password(user, &secret);
    Ok(())
}

/// The files put an existing user in staff. Only adopting or overwriting removes the user's other groups, and only
/// overwriting enables the user.
async fn apply(cx: &Client) -> Outcome {
    let (admin, user, overwrite) = (cx.admin().await?, cx.user, cx.once_in(3));
    let (fields, options) = (json!({ "groups": [STAFF] }), json!({ "adopt": true, "overwrite": overwrite }));
    let listed = json!({ "kind": "user", "name": user, "fields": fields });
    let object = || Object::new(ObjectKind::User, user, fields.as_object().cloned());
    let run =
        |actor| Run { configuration: user.into(), actor, adopt: true, delete: false, overwrite, same_users: false };
    let step = if cx.is_http() {
        let body = json!({ "name": user, "options": options, "objects": [listed] });
        admin.http(api("POST configuration/plan", body)).await?["steps"][0].clone()
    } else {
        let run = run(admin.actor().await?);
        let plan = cx.snapshot().read(|on| apply::plan(on, &run, &[object()])).map_err(|refusal| refusal.stop())?;
        json!(plan.steps.first().map(|(_, step)| json!({ "action": step.action.name(), "digest": step.digest })))
    };
    let action = step["action"].as_str().unwrap_or_default();
    if !["adopt", "update", "record"].contains(&action) {
        return Ok(());
    }
    let mut request = admin.request().sets(is_member(user, STAFF), overwrite.then_some(true));
    for group in [ADMINS, HELPERS].into_iter().filter(|_| overwrite || action == "adopt") {
        request =
            request.sets(is_member(user, group), overwrite.then_some(false)).may_revoke([membership(user, group)]);
    }
    if overwrite {
        request = request.sets(is_disabled(user), false);
    }
    let body = json!({ "name": user, "options": options, "steps": [{ "object": listed, "digest": step["digest"] }] });
    let steps = vec![(object(), text_in(&step, "digest")?)];
    request
        .send(admin.call(|actor| ApplySteps { run: run(actor), steps }, api("POST configuration/apply", body)))
        .await
        .map(drop)
}
