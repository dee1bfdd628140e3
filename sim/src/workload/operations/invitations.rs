//! Workload operations in which administrators create and revoke reusable invitations, and visitors use them.

use std::time::Duration;

use symbolon_core::admin::{CreateInvitation, ReadInvitation, RevokeInvitation, UseInvitation};

use super::admin::Response;
use super::*;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("add-invitation", 3, "CALLER creates an invitation", |cx| Box::pin(create(cx))).routine(),
    operation("revoke-invitation", 1, "CALLER revokes an invitation", |cx| Box::pin(revoke_invitation(cx)))
        .after(&["add-invitation"]),
    operation("use-invitation", 1, "a visitor uses an invitation", |cx| Box::pin(sign_up(cx)))
        .after(&["add-invitation", "delete-user"])
        .for_users(&["jan", "jana"]),
];

/// A reusable invitation. The credential's details contain its ID.
static INVITATION: CredentialType = CredentialType::new("invitation", CredentialKind::UserInvitation, |cx, it| {
    Box::pin(async {
        match cx.is_http() {
            true => cx.send(get(&format!("/ui/join/{}", it.secret))).await.map(drop),
            false => cx.try_execute(ReadInvitation { secret: it.secret.clone().into() }).await,
        }
    })
});

async fn create(cx: &Client) -> Outcome {
    let (admin, lifetime) = (cx.admin().await?, Duration::from_secs(cx.choose(&[1, 28, 28]) * DAY_S));
    let question =
        |creator| CreateInvitation { description: String::new(), lifetime, max_uses: 1, groups: [].into(), creator };
    let route = api_route("POST invitations", json!({ "expires_in_s": lifetime.as_secs(), "max_uses": 1 }));
    let (id, url) = match admin.request().send(admin.call(question, route)).await? {
        Response::Core(created) => (created.id, created.link.to_string()),
        Response::Http(created) => (string_field(&created, "id")?, string_field(&created, "link")?),
    };
    let invitation = INVITATION
        .issued_to("", last_segment(&url))
        .with_details(id)
        .revoked_with([cluster_scope()])
        .revoked_with(admin.link_scopes());
    cx.record_issued(invitation.requires(admin.is_permitted(false.into())).with_lifetime(lifetime.as_secs()));
    Ok(())
}

async fn revoke_invitation(cx: &Client) -> Outcome {
    let (admin, invitation) = (cx.admin().await?, cx.pick_of_type(&INVITATION)?);
    let id: &String = invitation.details();
    let route = api_route(format!("DELETE invitations/{id}"), Value::Null)
        .or_console(ConsoleForm::page(format!("invitations/{id}/revoke")));
    admin
        .request()
        .revokes([invitation.scope()])
        .send(admin.send_change(RevokeInvitation { id: id.clone() }, route))
        .await
}

async fn sign_up(cx: &Client) -> Outcome {
    let (invitation, password) = (cx.pick_of_type(&INVITATION)?, cx.new_password());
    // A name of the population is refused unless its user has never existed.
    let unused = format!("x{}x", cx.next_serial());
    let user = if cx.one_in(4) { cx.user } else { unused.as_str() };
    cx.retitle(format!("a visitor uses an invitation to join as {user}"));
    let send = join(cx, &invitation.secret, user, &password);
    if user != cx.user {
        return cx.request_with(&invitation).revokes([invitation.scope()]).send(send).await;
    }
    cx.request_with(&invitation)
        .needs(!exists(user))
        .creates_user(user, &[])
        .revokes([invitation.scope()])
        .send(send)
        .await?;
    cx.issue_password(cx.user, &password);
    Ok(())
}

/// Creates an account with an invitation.
pub(super) async fn join(cx: &Client, secret: &str, user: &str, password: &str) -> Outcome {
    if cx.is_http() {
        let fields = [("username", user), ("name", user), ("password", password)];
        return cx.send(post_form(&format!("/ui/join/{secret}"), &fields)).await.map(drop);
    }

    let question = UseInvitation {
        secret: secret.to_owned().into(),
        username: user.into(),
        name: user.into(),
        email: String::new(),
        password: password.to_owned().into(),
    };
    cx.try_execute(question).await.map(drop)
}
