//! Workload operations that run imports and apply configurations, on the same users and apps that administrators
//! change manually.

use symbolon_core::admin::apply::{self, ApplyRun, ApplySteps, DesiredObject};
use symbolon_core::admin::import::{Import, Options, Records, UserRecord};
use symbolon_core::request::Actor;
use symbolon_core::state::ObjectKind;

use super::admin::{Admin, Response};
use super::edits::EditedObject;
use super::*;
use crate::client::jobs::salted_sha256;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("import", 2, "CALLER imports USER", |cx| Box::pin(import_user(cx)))
        .after(&["delete-user"])
        .for_users(LOCAL_USERS),
    operation("apply", 2, "CALLER applies a configuration with USER", |cx| Box::pin(apply(cx)))
        .for_users(LOCAL_USERS),
];

/// An import creates a missing user, and leaves an existing one unchanged.
async fn import_user(cx: &Client) -> Outcome {
    let (admin, user, secret) = (cx.admin().await?, cx.user, cx.new_password());
    let (source, hash) = (cx.choose(&["csv", "authelia", "keycloak"]), salted_sha256(&secret, user));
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
        let is_created = match admin.call(|_| question, api_route("POST import", body)).await? {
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
    let (admin, user, overwrite) = (cx.admin().await?, cx.user, cx.one_in(3));
    let planned = PlannedApply::new(&admin, ObjectKind::User, user, json!({ "groups": [STAFF] }), overwrite).await?;
    let Some(planned) = planned else { return Ok(()) };
    // The pipeline's files have the same configuration name. They grant a role, and set the profile.
    let replaces_files = cx.expected_value(is_applied(user)) != Some(false);
    let mut request = admin.request().privileged_if(is_applied(user)).sets(is_applied(user), false);
    request = request.sets(is_member(user, STAFF), overwrite.then_some(true)).may_edit(EditedObject::User(user));
    request = request.may_revoke(replaces_files.then(|| address(user))).sets(is_edited(user), true);
    for group in [ADMINS, HELPERS].into_iter().filter(|_| overwrite || replaces_files || !planned.is_owned()) {
        request =
            request.sets(is_member(user, group), overwrite.then_some(false)).may_revoke([membership(user, group)]);
    }
    if overwrite {
        request = request.sets(is_disabled(user), false).sets(is_appointed(user), false);
    }
    request.send(planned.apply(&admin)).await
}

/// The plan of a configuration with one object, whose name it has.
pub(super) struct PlannedApply {
    kind: ObjectKind,
    name: &'static str,
    fields: Value,
    overwrite: bool,
    step: Value,
}

impl PlannedApply {
    /// `None` if the plan is refused, writes nothing, or would create a user or an app.
    pub async fn new(
        admin: &Admin<'_>,
        kind: ObjectKind,
        name: &'static str,
        fields: Value,
        overwrite: bool,
    ) -> Outcome<Option<PlannedApply>> {
        let mut planned = PlannedApply { kind, name, fields, overwrite, step: Value::Null };
        planned.step = if admin.cx.is_http() {
            admin
                .send_http(api_route(
                    "POST configuration/plan",
                    planned.request_body("objects", &planned.object_json()),
                ))
                .await?["steps"][0]
                .clone()
        } else {
            let run = planned.run(admin.principal().await?.actor());
            let plan = admin.cx.snapshot().call_core(|on| apply::plan(on, &run, &[planned.object()]));
            let steps = plan.map_err(|refusal| refusal.to_operation_error())?.steps;
            json!(steps.first().map(|(_, step)| json!({ "action": step.action.name(), "digest": step.digest })))
        };
        let action = &planned.step["action"];
        let writes = planned.is_owned() || action == "adopt" || action == "create" && kind == ObjectKind::Settings;
        Ok(writes.then_some(planned))
    }

    pub(crate) fn is_owned(&self) -> bool {
        matches!(self.step["action"].as_str(), Some("update" | "record"))
    }

    pub async fn apply(&self, admin: &Admin<'_>) -> Outcome {
        let body =
            self.request_body("steps", &json!({ "object": self.object_json(), "digest": self.step["digest"] }));
        let steps = vec![(self.object(), string_field(&self.step, "digest")?)];
        admin
            .call(|actor| ApplySteps { run: self.run(actor), steps }, api_route("POST configuration/apply", body))
            .await
            .map(drop)
    }

    fn object(&self) -> DesiredObject {
        DesiredObject::new(self.kind, self.name, self.fields.as_object().cloned())
    }

    fn run(&self, actor: Actor) -> ApplyRun {
        let (configuration, overwrite) = (self.name.into(), self.overwrite);
        ApplyRun { configuration, actor, adopt: true, delete: false, overwrite, same_users: false }
    }

    fn object_json(&self) -> Value {
        json!({ "kind": self.kind.name(), "name": self.name, "fields": self.fields })
    }

    fn request_body(&self, key: &str, item: &Value) -> Value {
        json!({ "name": self.name, "options": { "adopt": true, "overwrite": self.overwrite }, key: [item] })
    }
}
