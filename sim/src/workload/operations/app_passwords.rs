//! Workload operations in which users create app passwords, and administrators revoke them.

use std::time::Duration;

use symbolon_core::login::{CreateAppPassword, RevokeAppPasswords};

use super::*;
use crate::client::api::basic_auth_header;
use crate::workload::credential::Condition;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("add-app-password", 4, "USER creates an app password for APP", |cx| Box::pin(create(cx)))
        .routine()
        .for_users(USERS)
        .for_apps(&[MAIL, PORTAL]),
    operation("revoke-app-passwords", 1, "CALLER revokes USER's app passwords", |cx| Box::pin(revoke(cx)))
        .for_users(USERS),
];

/// An app password. The credential's details contain its ID, which the account page does not show.
pub(super) static APP_PASSWORD: CredentialType =
    CredentialType::new("app password", CredentialKind::AppPassword, |cx, it| {
        Box::pin(async {
            match it.app {
                MAIL => ldap::bind(cx, it).await.map(drop),
                _ => {
                    sites::check_access(cx, it.user, ("authorization", &basic_auth_header(it.user, &it.secret))).await
                }
            }
        })
    });

async fn create(cx: &Client) -> Outcome {
    let (user, app, session) = (cx.user, cx.app, cx.session_of(cx.user).await?);
    let (name, days) = (format!("device {}", cx.next_serial()), cx.one_in(4).then_some(30));
    // Creating the password requires a sign-in, whose record a node may not have received.
    let is_new = Condition::Recent(format!("the password for {name} is new"), 0..30 * DAY_S);
    let has_known_factors = Condition::Constant(cx.expected_value(session.has_known_factors()));
    let send = async {
        if cx.is_http() {
            let days = days.map(|days| days.to_string()).unwrap_or_default();
            let form = post_form("/ui/account/app-passwords", &[("app", app), ("name", &name), ("days", &days)]);
            return Ok((
                cx.browse(&session, form).await?.text_between("<code id=\"app-password\">", "</code>")?,
                None,
            ));
        }
        let (session, lifetime) =
            (cx.open_session(&session).await?, days.map(|days| Duration::from_secs(days * DAY_S)));
        let created = cx.try_execute(CreateAppPassword { session, client: app.into(), name, lifetime }).await?;
        Ok((created.password.to_string(), Some(created.id)))
    };
    let (secret, id) = cx
        .request_with(&session)
        .needs(exists(app) & has_app_access(user, app))
        .sets(is_new.clone(), true)
        .send(send)
        .await?;
    let password = APP_PASSWORD
        .issued_to(user, secret)
        .with_details(id)
        .for_app(app, session.is_mfa())
        .revoked_with([app_passwords(user)]);
    let password =
        password.requires(has_known_factors | may_use(user, app, false)).requires(if user == UPSTREAM_USER {
            providers::has_recent_sign_in() | is_new & UNKNOWN
        } else {
            true.into()
        });
    cx.present(&cx.record_issued(password.with_lifetime(days.map_or(UNLIMITED_S, |days| days * DAY_S)))).await
}

async fn revoke(cx: &Client) -> Outcome {
    let (admin, user) = (cx.admin().await?, cx.user);
    let one = cx.latest_usable(&APP_PASSWORD, user).ok().filter(|_| cx.one_in(2));
    let (id, scope) = one.and_then(|one| Some((one.details::<Option<String>>().clone()?, one.scope()))).unzip();
    let route = api_route(format!("DELETE users/{user}/app-passwords"), Value::Null);
    let route = route.or_console(ConsoleForm::button(format!("people/{user}/app-passwords"), "all=yes".into()));
    let request = admin.request_for(user).revokes([scope.unwrap_or_else(|| app_passwords(user))]);
    request.send(admin.send_change(RevokeAppPasswords { user: user.into(), id }, route)).await
}
