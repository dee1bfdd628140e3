//! Imports and configurations name the same users and apps that administrators change by hand.

use symbolon_core::admin::apply::{self, ApplySteps, Object, Run};
use symbolon_core::admin::import::{Import, Options, Records, UserRecord};
use symbolon_core::state::ObjectKind;

use super::admin::Response;
use super::*;
use crate::scripts::http::imported_hashes::salted_sha256;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("import", 2, "CALLER imports USER", |cx| Box::pin(import(cx))).users(LOCAL_USERS),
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

/// The files add an existing user to staff. Only with `overwrite` do they enable the user and remove other groups.
async fn apply(cx: &Client) -> Outcome {
    let (admin, user, overwrite) = (cx.admin().await?, cx.user, cx.once_in(2));
    let fields = json!({ "groups": [STAFF] });
    let is_edit = |action: &str| {
        refuse_unless(["adopt", "update", "record"].contains(&action), format!("the plan's action is `{action}`"))
    };
    let send = async {
        if cx.is_http() {
            let (object, options) = (
                json!({ "kind": "user", "name": user, "fields": fields }),
                json!({ "adopt": true, "overwrite": overwrite }),
            );
            let plan = admin
                .http(api(
                    "POST configuration/plan",
                    json!({ "name": user, "options": options, "objects": [object] }),
                ))
                .await?;
            is_edit(plan["steps"][0]["action"].as_str().unwrap_or_default())?;
            let body = json!({ "name": user, "options": options, "steps": [{ "object": object, "digest": plan["steps"][0]["digest"] }] });
            return admin.http(api("POST configuration/apply", body)).await.map(drop);
        }
        let (actor, object) =
            (admin.actor().await?, Object::new(ObjectKind::User, user, fields.as_object().cloned()));
        let run = Run { configuration: user.into(), actor, adopt: true, delete: false, overwrite, same_users: false };
        let plan = cx
            .snapshot()
            .read(|on| apply::plan(on, &run, std::slice::from_ref(&object)))
            .map_err(|refusal| refusal.stop())?;
        is_edit(plan.steps.first().map_or("", |(_, step)| step.action.name()))?;
        cx.decide(ApplySteps { run, steps: vec![(object, plan.steps[0].1.digest.clone())] }).await
    };
    let mut request = admin.request().sets(is_member(user, STAFF), overwrite.then_some(true));
if overwrite {
 request = request.sets(is_disabled(user), false);
 for group in [ADMINS, HELPERS] {
  request = request.sets(is_member(user, group), false).may_revoke([membership(user, group)]);
 }
}
request.send(send).await
}
