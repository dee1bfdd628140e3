//! Workload operations in which administrators manage apps and their access rules.

use symbolon_core::admin::*;
use symbolon_core::oauth::RevokeConsent;

use super::admin::Admin;
use super::app_profiles::{SECRET, app_profile, has_secret};
use super::*;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("add-app", 1, "CALLER adds APP", |cx| Box::pin(async { add(&cx.admin().await?, cx.app).await }))
        .after(&["delete-app"])
        .for_apps(APPS)
        .with_profiled_apps(),
    operation("delete-app", 1, "CALLER deletes APP", |cx| Box::pin(delete(cx))).for_apps(APPS).with_profiled_apps(),
    operation("restrict-app", 2, "CALLER sets the access rule of APP", |cx| Box::pin(set_access_rule(cx)))
        .for_apps(APPS)
        .with_profiled_apps(),
    operation("limit-scopes", 1, "CALLER changes the scopes of APP", |cx| Box::pin(limit_scopes(cx)))
        .for_apps(&[MCP_SERVER, AGENT, PHONE]),
    operation("deny-app", 2, "CALLER toggles USER's access to APP", |cx| Box::pin(toggle_denial(cx)))
        .for_users(USERS)
        .for_apps(APPS)
        .with_profiled_apps(),
    operation("revoke-access", 3, "CALLER revokes APP's access to USER", |cx| Box::pin(revoke_access(cx)))
        .for_users(USERS)
        .for_apps(APPS)
        .with_profiled_apps(),
];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] =
    &[operation("revoke-consent", 0, "USER revokes consent for APP", |cx| Box::pin(revoke_consent(cx)))
        .for_users(USERS)
        .for_apps(APPS)
        .with_profiled_apps()];

/// The wiki is an app from Keycloak, so it gets none of its own scopes by default until `default_scopes` is set.
pub(super) const DEFAULT_SCOPE_OPERATIONS: &[Operation] = &[
    operation("set-default-scopes", 2, "CALLER changes the default scopes of APP", |cx| {
        Box::pin(toggle_default_scopes(cx))
    })
    .for_apps(&[WIKI]),
    operation("omit-scope", 2, "APP requests a token without a scope", |cx| Box::pin(omit_scope(cx)))
        .for_apps(&[WIKI]),
];

pub(super) async fn define_scopes(admin: &Admin<'_>) -> Outcome {
    for scope in ["read", "write", "register_clients"] {
        let question = PutItem { kind: collection("scopes"), id: scope.into(), fields: json!({}) };
        admin.request().send(admin.change(question)).await?;
    }
    Ok(())
}

pub(super) async fn add(admin: &Admin<'_>, app: &'static str) -> Outcome {
    let mut body = app_profile(app);
    body["client_id"] = json!(app);
    if has_secret(app) {
        body["client_secret"] = json!(SECRET);
    }
    let route = api_route("POST clients", body.clone());
    let given = ClientOptions::take(&mut body)?;
    // The denials of a deleted app with this ID still apply, but not its access rule.
    let request = admin.request().needs(!exists(app)).sets(exists(app), true).sets(is_read_only(app), false);
    [reads_by_default(app), is_restricted(app), wants_factor(app), has_lost_staff(app)]
        .into_iter()
        .fold(request, |request, fact| request.sets(fact, false))
        .may_revoke([whole_app(app)])
        .send(admin.send_change(CreateClientWithOptions(new_client(&body)?, given), route))
        .await
}

/// Has the operator create an app on which an operation depends, unless it exists.
pub(super) async fn add_if_missing(cx: &Client, app: &'static str) -> Outcome {
    if cx.expected_value(exists(app)) == Some(true) {
        return Ok(());
    }
    add(&Admin { cx, credential: None }, app).await
}

async fn delete(cx: &Client) -> Outcome {
    let (admin, app) = (cx.admin().await?, cx.app);
    cx.workload.model().integrations.deleted_apps.note_intervention(app);
    let form = ConsoleForm::button(format!("apps/{app}/delete"), format!("sure={app}"));
    let request = admin.request().changes(exists(app), false).revokes([whole_app(app)]);
    request.send(admin.change_or_submit(DeleteClient { id: app.into() }, form)).await
}

async fn set_access_rule(cx: &Client) -> Outcome {
    let (admin, app, for_staff, with_factor) = (cx.admin().await?, cx.app, cx.one_in(2), cx.one_in(5));
    let factor = with_factor.then_some("required");
    let (audience, suffix) =
        (if for_staff { "staff" } else { "all users" }, if with_factor { " with two factors" } else { "" });
    cx.retitle(format!("CALLER sets the access rule of APP to {audience}{suffix}"));
    let profile = json!({ "for": for_staff.then_some([STAFF]), "second_factor": factor });
    let who = if for_staff { "who=groups&groups=staff" } else { "who=all" };
    let fields = format!("{who}{}", if with_factor { "&second_factor=required" } else { "" });
    let form = ConsoleForm::button(format!("apps/{app}/access"), fields);
    let request = admin.request().sets(is_restricted(app), for_staff).sets(wants_factor(app), with_factor);
    request
        .sets(has_lost_staff(app), false)
        .sets(is_edited(app), true)
        .send(admin.change_or_submit(EditClient { id: app.into(), profile }, form))
        .await
}

async fn limit_scopes(cx: &Client) -> Outcome {
    let (app, titles) =
        (cx.app, ["CALLER limits APP to the scope read", "CALLER allows APP the scopes read and write"]);
    let (admin, is_limited) = cx.begin_toggle(is_read_only(app), titles).await?;
    let profile = json!({ "scope": if is_limited { "read" } else { "read write" } });
    admin
        .request()
        .sets(is_read_only(app), is_limited)
        .send(admin.change(EditClient { id: app.into(), profile }))
        .await
}

async fn toggle_default_scopes(cx: &Client) -> Outcome {
    let titles = ["CALLER makes read the default scope of APP", "CALLER clears the default scopes of APP"];
    let (admin, is_set) = cx.begin_toggle(reads_by_default(cx.app), titles).await?;
    let profile = json!({ "default_scopes": is_set.then_some(["read"]) });
    let request = admin.request().sets(reads_by_default(cx.app), is_set).sets(is_edited(cx.app), true);
    request.send(admin.change(EditClient { id: cx.app.into(), profile })).await
}

async fn omit_scope(cx: &Client) -> Outcome {
    let reply = cx.request().send(oauth::request_tokens(cx, cx.app, "grant_type=client_credentials")).await?;
    let scope = reply["scope"].as_str().unwrap_or_default();
    let has = |name| scope.split(' ').any(|it| it == name);
    cx.response_implies(reads_by_default(cx.app).equals(has("read")), format!("the token's scope is {scope:?}"));
    verify(!has("write"), "the token has a scope that is neither requested nor a default")
}

async fn toggle_denial(cx: &Client) -> Outcome {
    let (user, app) = (cx.user, cx.app);
    let titles = ["CALLER denies USER access to APP", "CALLER restores USER's access to APP"];
    let (admin, denied) = cx.begin_toggle(is_denied(user, app), titles).await?;
    let button = if denied { "denied" } else { "allowed" };
    let form = ConsoleForm::button(format!("apps/{app}/access/{button}"), format!("user={user}"));
    let question = SetDenial { user: user.into(), client: app.into(), denied, by: cx.caller.into() };
    let request = admin.request().changes(is_denied(user, app), denied).revokes(denied.then(|| access(user, app)));
    request.send(admin.change_or_submit(question, form)).await
}

async fn revoke_access(cx: &Client) -> Outcome {
    let (admin, user, app) = (cx.admin().await?, cx.user, cx.app);
    let route = api_route(format!("DELETE users/{user}/apps/{app}"), Value::Null)
        .or_console(ConsoleForm::button(format!("people/{user}/end"), format!("app={app}")));
    let send = admin.send_change(EndAppAccess(RevokeConsent { user: user.into(), client: app.into() }), route);
    admin.request().surely_revokes_if(exists(app)).revokes([access(user, app)]).send(send).await
}

async fn revoke_consent(cx: &Client) -> Outcome {
    let session = cx.session_of(cx.user).await?;
    let send = async {
        if cx.is_http() {
            return cx.browse(&session, post_form("/ui/account/apps/remove", &[("remove", cx.app)])).await.map(drop);
        }
        let user = cx.open_session(&session).await?.user;
        cx.execute(RevokeConsent { user, client: cx.app.into() }).await
    };

    let request = cx.request_with(&session).surely_revokes_if(exists(cx.app));
    request.revokes([access(cx.user, cx.app)]).send(send).await
}
