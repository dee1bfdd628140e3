//! Workload operations in which administrators and the help desk create password reset links, and users open them.

use symbolon_core::login::{LinkPurpose, MakeLink, ReadLink, SetPasswordByLink};

use super::admin::Response;
use super::*;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("add-link", 4, "CALLER creates a reset link for USER", |cx| Box::pin(create(cx)))
        .routine()
        .for_users(LOCAL_USERS),
    operation("use-link", 1, "a user sets a password with a link", |cx| {
        Box::pin(async { set_password(cx, cx.pick_of_type(&LINK)?).await })
    })
    .after(&["add-link"]),
];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] =
    &[operation("use-latest-link", 0, "USER sets a password with a link", |cx| {
        Box::pin(async { set_password(cx, cx.latest_usable(&LINK, cx.user)?).await })
    })
    .for_users(LOCAL_USERS)];

pub(super) static LINK: CredentialType = CredentialType::new("reset link", CredentialKind::Link, |cx, it| {
    Box::pin(async {
        match cx.is_http() {
            true => cx.send(with_link_cookie(it, get("/ui/link"))).await.map(drop),
            false => cx.try_execute(ReadLink { link: it.secret.clone().into(), session: None }).await.map(drop),
        }
    })
});

fn with_link_cookie(link: &Credential, request: HttpRequest) -> HttpRequest {
    HttpRequest { cookie: Some(format!("symbolon_link={}", link.secret)), ..request }
}

pub(super) async fn create(cx: &Client) -> Outcome {
    let (admin, user) = (cx.admin().await?, cx.user);
    let question = |maker| MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker };
    let route = api_route(format!("POST users/{user}/reset?mail=false"), Value::Null);
    let url = match admin.request_for(user).needs(is_active(user)).send(admin.call(question, route)).await? {
        Response::Core(link) => link.map(|link| link.address.to_string()),
        Response::Http(created) => string_field(&created, "link").ok(),
    };
    // The help desk does not see a link that can be emailed.
    let Some(url) = url else { return Ok(()) };
    let link = LINK.issued_to(user, last_segment(&url)).ends_with_sessions().revoked_with(admin.link_scopes());
    let link = link.requires(providers::is_confirmed(user));
    let has_grant = Condition::from(admin.credential.as_ref().is_none_or(|it| !it.is_limited_token()));
    cx.record_issued(
        link.requires(admin.is_permitted(has_no_role(user)) & (has_grant | has_no_role(user))).with_lifetime(DAY_S),
    );
    Ok(())
}

async fn set_password(cx: &Client, link: Arc<Credential>) -> Outcome {
    let secret = cx.new_password();
    cx.retitle(format!("{} sets a password with a link", link.user));
    let send = async {
        if !cx.is_http() {
            let (user, password) = (link.user.into(), secret.clone().into());
            return cx
                .try_execute(SetPasswordByLink { link: link.secret.clone().into(), user, session: None, password })
                .await
                .map(drop);
        }
        let page = cx.send(with_link_cookie(&link, get("/ui/link"))).await?;
        let form = page.form("/ui/link").map_err(|_| OperationError::Refused(page.redacted_summary()))?;
        let page = cx.send(with_link_cookie(&link, form.submit("/ui/link", &[("new", &secret)]))).await?;
        page.cookie("symbolon_session").map(drop).ok_or_else(|| OperationError::Inconclusive(page.redacted_summary()))
    };
    let request = cx.request_with(&link).needs(!has_factor(link.user));
    request.sets_password(link.user).revokes([recovery(link.user)]).send(send).await?;
    cx.issue_password(link.user, &secret);
    Ok(())
}
