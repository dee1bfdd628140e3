//! Workload operations in which administrators manage users and groups.

use symbolon_core::admin::*;
use symbolon_core::request::Actor;

use super::admin::Admin;
use super::sessions::PASSWORD;
use super::*;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("add-user", 1, "CALLER adds USER", |cx| {
        Box::pin(async { add_user(&cx.admin().await?, cx.user).await })
    })
    .after(&["delete-user"])
    .for_users(LOCAL_USERS),
    operation("delete-user", 1, "CALLER deletes USER", |cx| Box::pin(delete(cx))).for_users(LOCAL_USERS),
    operation("disable-user", 2, "CALLER toggles whether USER is disabled", |cx| Box::pin(toggle_disabled(cx)))
        .for_users(USERS),
    operation("offboard-now", 1, "CALLER offboards USER", |cx| Box::pin(offboard(cx))).for_users(USERS),
    operation("set-password", 1, "CALLER sets USER's password", |cx| Box::pin(set_password(cx)))
        .for_users(LOCAL_USERS),
    operation("end-sessions", 2, "CALLER signs USER out everywhere", |cx| Box::pin(end_sessions(cx)))
        .for_users(USERS),
    operation("rename-user", 1, "CALLER renames USER", |cx| Box::pin(rename_user(cx))).for_users(LOCAL_USERS),
    operation("change-group", 3, "CALLER toggles USER's membership in staff", |cx| {
        Box::pin(toggle_membership(cx, STAFF))
    })
    .for_users(USERS),
    operation("change-role", 2, "CALLER toggles USER's role", |cx| Box::pin(toggle_membership(cx, role_of(cx.user))))
        .for_users(LOCAL_USERS),
    operation("recreate-group", 1, "CALLER deletes and re-creates staff", |cx| Box::pin(recreate_group(cx))),
];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[operation("keep-disabled", 0, "CALLER disables USER", |cx| {
    Box::pin(async { set_disabled(&cx.admin().await?, true).await })
})
.for_users(USERS)];

fn role_of(user: &str) -> &'static str {
    if user == HELP_DESK { HELPERS } else { ADMINS }
}

impl Client {
    pub(super) fn new_password(&self) -> String {
        format!("violet harbor quartz {}", self.next_serial())
    }

    pub(super) fn issue_password(&self, user: &'static str, secret: &str) {
        let issued = PASSWORD.issued_to(user, secret).revoked_with([identity(user), password(user)]);
        self.record_issued(issued.requires(is_active(user)).requires(providers::is_confirmed(user)));
    }

    /// Authenticates the caller, and chooses the value for a switch: usually the opposite of its present one. The
    /// operation gets the first title for true, and the second for false.
    pub(super) async fn begin_toggle(&self, fact: Condition, [on, off]: [&str; 2]) -> Outcome<(Admin<'_>, bool)> {
        let opposite = || self.expected_value(fact.clone()).is_some_and(|value| !value);
        // If the caller cannot sign in, the title shows what they intended.
        self.retitle(if opposite() { on } else { off });
        let admin = self.admin().await?;
        let value = opposite() != (self.one_in(8) && self.is_varied);
        self.retitle(if value { on } else { off });
        Ok((admin, value))
    }
}

impl Request<'_> {
    /// Declares a new account. If two nodes create it concurrently, only one of the accounts remains.
    /// It is disabled if its predecessor was disabled and deleted concurrently; see `docs/concepts/consistency.md`.
    pub(super) fn creates_user(self, user: &str, groups: &[&str]) -> Self {
        self.replaces_accounts(user, [identity(user), account(user)].into_iter().chain(sign_out_scopes(user)))
            .resets_user(user, groups)
            .sets(exists(user), true)
            .chooses_password(user)
    }

    fn chooses_password(self, user: &str) -> Self {
        if self.exposes_credentials(user) { self.sets(is_exposed(user), true) } else { self }
    }

    fn resets_user(mut self, user: &str, groups: &[&str]) -> Self {
        for group in [STAFF, ADMINS, HELPERS] {
            self = self.sets(is_member(user, group), groups.contains(&group));
        }
        self = self.sets(is_appointed(user), groups.contains(&ADMINS));
        let facts = all_apps().map(|app| is_denied(user, app)).chain([has_factor(user), is_applied(user)]);
        facts.fold(self, |request, fact| request.sets(fact, false))
    }

    pub(super) fn sets_password(self, user: &str) -> Self {
        self.revokes(sign_out_scopes(user)).replaces([password(user)]).chooses_password(user)
    }
}

pub(super) async fn add_user(admin: &Admin<'_>, user: &'static str) -> Outcome {
    let (cx, secret) = (admin.cx, admin.cx.new_password());
    let groups =
        Vec::from_iter([ROOT, HELP_DESK].contains(&user).then(|| role_of(user)).or((user == "jan").then_some(STAFF)));
    let profile = json!({ "name": user, "email": format!("{user}@example.org"), "email_verified": true });
    let password = Some(Password::Plain(secret.clone().into()));
    let question =
        AddUser { name: user.into(), profile, groups: groups.iter().map(|it| (*it).into()).collect(), password };
    let request = admin.request().needs(!exists(user)).creates_user(user, &groups);
    request.send(admin.change(question)).await?;
    cx.issue_password(user, &secret);
    Ok(())
}

pub(super) async fn delete(cx: &Client) -> Outcome {
    let (admin, user) = (cx.admin().await?, cx.user);
    let form = ConsoleForm::page(format!("people/{user}/delete"));
    let request = admin.request().changes(exists(user), false).sets(is_disabled(user), false).resets_user(user, &[]);
    let request = request.revokes(sign_out_scopes(user)).replaces_accounts(user, [identity(user), account(user)]);
    request.send(admin.change_or_submit(DeleteUser { name: user.into() }, form)).await
}

async fn toggle_disabled(cx: &Client) -> Outcome {
    let (admin, disabled) =
        cx.begin_toggle(is_disabled(cx.user), ["CALLER disables USER", "CALLER enables USER"]).await?;
    set_disabled(&admin, disabled).await
}

async fn set_disabled(admin: &Admin<'_>, disabled: bool) -> Outcome {
    let cx = admin.cx;
    let user = cx.user;
    let page = if disabled { "disable" } else { "enable" };
    let form = ConsoleForm::page(format!("people/{user}/{page}"));
    // "If two nodes enable a user concurrently, API tokens and app passwords that the user creates before they
    // synchronize are revoked."
    let unsynchronized = [delegations(user), app_passwords(user)];
    let request = admin.request().changes(is_disabled(user), disabled);
    let request = match disabled {
        true => request.revokes(sign_out_scopes(user)).revokes([account(user)]),
        false => request.revokes(unsynchronized.clone()),
    };
    request.send(admin.change_or_submit(SetDisabled { name: user.into(), disabled }, form)).await?;
    // "Writing the stored value records nothing."
    if !disabled && cx.value_during_request(is_disabled(user)) == Some(false) {
        unsynchronized.iter().for_each(|scope| cx.retract_revocation(scope));
    }
    Ok(())
}

async fn offboard(cx: &Client) -> Outcome {
    let (admin, user) = (cx.admin().await?, cx.user);
    let route = api_route(format!("PUT users/{user}/offboarding"), json!({}))
        .or_console(ConsoleForm::page(format!("people/{user}/offboard")));
    let request =
        admin.request().changes(is_disabled(user), true).revokes(sign_out_scopes(user)).revokes([account(user)]);
    let question = |actor: Actor| OffboardUser { name: user.into(), by: actor.to_string() };
    request.send(admin.call(question, route)).await.map(drop)
}

pub(super) async fn set_password(cx: &Client) -> Outcome {
    let (admin, user, secret) = (cx.admin().await?, cx.user, cx.new_password());
    let question =
        EditUser { name: user.into(), profile: json!({}), password: Some(Password::Plain(secret.clone().into())) };
    let request = admin.request().sets(is_edited(user), true).sets_password(user).revokes([recovery(user)]);
    request.send(admin.change(question)).await?;
    cx.issue_password(user, &secret);
    Ok(())
}

pub(super) async fn end_sessions(cx: &Client) -> Outcome {
    let (admin, user) = (cx.admin().await?, cx.user);
    let form = ConsoleForm::page(format!("people/{user}/sessions"));
    admin
        .request()
        .revokes(sign_out_scopes(user))
        .revokes([recovery(user)])
        .send(admin.change_or_submit(EndSessions { user: user.into() }, form))
        .await
}

/// Users compete for two new names. A rename revokes nothing, and the original name keeps working.
async fn rename_user(cx: &Client) -> Outcome {
    let (admin, user, name) = (cx.admin().await?, cx.user, cx.choose(&["jo", "joan", cx.user]));
    cx.retitle(format!("CALLER renames USER to {name}"));
    let form = ConsoleForm::button(format!("people/{user}/rename"), format!("name={name}"));
    admin
        .request()
        .sets(is_edited(user), true)
        .chooses_password(user)
        .send(admin.change_or_submit(RenameUser { user: user.into(), name: name.into() }, form))
        .await
}

async fn toggle_membership(cx: &Client, group: &str) -> Outcome {
    let (add, remove) = (format!("CALLER adds USER to {group}"), format!("CALLER removes USER from {group}"));
    let (admin, belongs) = cx.begin_toggle(is_member(cx.user, group), [&add, &remove]).await?;
    set_membership(&admin, admin.request(), group, belongs).await
}

pub(super) async fn set_membership(admin: &Admin<'_>, request: Request<'_>, group: &str, belongs: bool) -> Outcome {
    let user = admin.cx.user;
    let (field, page) = if belongs { ("join", "administrator") } else { ("leave", "dismiss") };
    let form = match group {
        ADMINS => ConsoleForm::page(format!("people/{user}/{page}")),
        HELPERS if belongs => ConsoleForm::page(format!("people/{user}/help-desk")),
        _ => ConsoleForm::button(format!("people/{user}/groups"), format!("{field}={group}")),
    };
    let request = if group == ADMINS { request.sets(is_appointed(user), belongs) } else { request };
    let request =
        request.changes(is_member(user, group), belongs).replaces((!belongs).then(|| membership(user, group)));
    request
        .send(admin.change_or_submit(SetMembership { user: user.into(), group: group.into(), belongs }, form))
        .await
}

pub(super) async fn add_group(admin: &Admin<'_>, group: &str) -> Outcome {
    let question = EditGroup { name: group.into(), fields: json!({}) };
    admin.request().send(admin.change(question)).await
}

async fn recreate_group(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let form = ConsoleForm::page("groups/staff/delete".into());
    let request = USERS.iter().fold(admin.request(), |request, user| request.sets(is_member(user, STAFF), false));
    let restricted = all_apps().filter(|app| cx.expected_value(is_restricted(app)) != Some(false));
    let request =
        restricted.fold(request, |request, app| request.sets(has_lost_staff(app), true).sets(is_edited(app), true));
    report_refusal(cx, request.send(admin.change_or_submit(DeleteGroup { name: STAFF.into() }, form)).await)?;
    add_group(&admin, STAFF).await
}
