//! Workload operations for email: address changes, mailed links, and mail server outages.

use symbolon_core::admin::EditUser;
use symbolon_core::login::{
    CancelEmailChange, ConfirmEmailChange, ForgotPassword, LinkPurpose, MakeLink, MakeMailedLink, ReadEmailLink,
    RequestEmailChange,
};
use symbolon_core::request::Actor;

use super::admin::Admin;
use super::edits::EditedObject;
use super::general_settings::forbids_address_changes;
use super::links::LINK;
use super::*;
use crate::environment::MailFault;

/// How long the mail server fails, and the time until a node has tried each of them again.
const OUTAGE_MS: u64 = 12_000;
const RETRY_MS: u64 = 61_000;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("set-address", 1, "CALLER sets USER's email address", |cx| Box::pin(set_address(cx)))
        .for_users(LOCAL_USERS),
    operation("change-address", 2, "USER requests a new email address", |cx| Box::pin(request_email_change(cx)))
        .routine()
        .for_users(LOCAL_USERS),
    operation("confirm-address", 1, "a user confirms an email address", |cx| {
        Box::pin(async { confirm_address(cx, cx.pick_of_type(&EMAIL_CONFIRMATION)?).await })
    })
    .after(&["change-address"]),
    operation("forget-password", 2, "USER requests a reset link", |cx| Box::pin(use_forgot_password(cx)))
        .routine()
        .for_users(LOCAL_USERS),
    Operation {
        duration_ms: OUTAGE_MS + RETRY_MS,
        ..operation("mail-outage", 2, "the mail server fails while USER requests a link", |cx| {
            Box::pin(simulate_mail_outage(cx))
        })
        .for_users(&["jan", "jana"])
        .over_http()
    },
];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    operation("confirm-latest-address", 0, "USER confirms an email address", |cx| {
        Box::pin(async { confirm_address(cx, cx.latest_usable(&EMAIL_CONFIRMATION, cx.user)?).await })
    })
    .for_users(LOCAL_USERS),
    operation("cancel-address", 0, "USER cancels the change of their email address", |cx| {
        Box::pin(cancel_email_change(cx))
    })
    .for_users(LOCAL_USERS),
    operation("mail-link", 0, "the operator emails a reset link to USER", |cx| Box::pin(mail_link(cx)))
        .for_users(LOCAL_USERS),
];

static EMAIL_CONFIRMATION: CredentialType =
    CredentialType::new("confirmation link", CredentialKind::EmailLink, |cx, it| {
        Box::pin(async {
            match cx.is_http() {
                true => cx.send(get(&format!("/ui/confirm-email/{}", it.secret))).await.map(drop),
                false => cx.try_execute(ReadEmailLink { link: it.secret.clone().into() }).await.map(drop),
            }
        })
    });

/// The messages that arrive now for an address with this prefix.
pub(super) async fn receive_mail(cx: &Client, to: &str) -> String {
    cx.gateway().sleep(50).await;
    let mails = cx.gateway().external_services(cx.node).take_mails_to(to);
    mails.iter().map(|mail| format!("To: {}\nSubject: {}\n{}\n", mail.to, mail.subject, mail.text)).collect()
}

async fn mailed_link(cx: &Client, to: &str, path: &str) -> Outcome<String> {
    let link = receive_mail(cx, to).await.split_whitespace().rfind(|word| word.contains(path)).map(str::to_owned);
    link.ok_or_else(|| OperationError::Inconclusive("no email arrives".into()))
}

fn new_address(cx: &Client) -> String {
    format!("{}@mail{}.example", cx.user, cx.next_serial())
}

fn requested_address(user: &str) -> RevocationScope {
    RevocationScope(format!("the requested address of {user}"))
}

async fn set_address(cx: &Client) -> Outcome {
    let (admin, user) = (cx.admin().await?, cx.user);
    let profile = json!({ "email": new_address(cx), "email_verified": true });
    admin
        .request()
        .may_edit(EditedObject::User(user))
        .replaces([address(user)])
        .send(admin.change(EditUser { name: user.into(), profile, password: None }))
        .await
}

async fn request_email_change(cx: &Client) -> Outcome {
    let (session, email) = (cx.session_of(cx.user).await?, new_address(cx));
    let send = async {
        if cx.is_http() {
            cx.browse(&session, post_form("/ui/account/email", &[("email", &email)])).await?;
            return mailed_link(cx, &email, "/ui/confirm-email/").await;
        }
        Ok(cx
            .try_execute(RequestEmailChange { session: cx.open_session(&session).await?, address: email })
            .await?
            .link
            .address
            .to_string())
    };
    let pending = requested_address(cx.user);
    let url =
        cx.request_with(&session).needs(!forbids_address_changes()).replaces([pending.clone()]).send(send).await?;
    cx.record_issued(
        EMAIL_CONFIRMATION
            .issued_to(cx.user, last_segment(&url))
            .ends_with_sessions()
            .revoked_with([pending, address(cx.user)])
            .requires(!forbids_address_changes())
            .with_lifetime(DAY_S),
    );
    Ok(())
}

async fn cancel_email_change(cx: &Client) -> Outcome {
    let session = cx.session_of(cx.user).await?;
    let send = async {
        if cx.is_http() {
            return cx.browse(&session, post_form("/ui/account/email/cancel", &[])).await.map(drop);
        }
        cx.try_execute(CancelEmailChange { session: cx.open_session(&session).await? }).await
    };
    cx.request_with(&session).replaces([requested_address(cx.user)]).send(send).await
}

async fn confirm_address(cx: &Client, link: Arc<Credential>) -> Outcome {
    cx.retitle(format!("{} confirms an email address", link.user));
    let send = async {
        if !cx.is_http() {
            return cx
                .try_execute(ConfirmEmailChange { link: link.secret.clone().into(), user: link.user.into() })
                .await
                .map(drop);
        }
        let page = cx.send(get(&format!("/ui/confirm-email/{}", link.secret))).await?;
        cx.send(page.form("/ui/confirm-email")?.submit("/ui/confirm-email", &[])).await.map(drop)
    };
    cx.request_with(&link).may_edit(EditedObject::User(link.user)).replaces([address(link.user)]).send(send).await
}

async fn use_forgot_password(cx: &Client) -> Outcome {
    let (user, was_diverted) = (cx.user, sections::is_mail_diverted(cx));
    let send = async {
        if cx.is_http() {
            cx.gateway().external_services(cx.node).take_mails_to(&format!("{user}@"));
            cx.send(post_form("/ui/forgot-password", &[("username", user)])).await?;
            return mailed_link(cx, &format!("{user}@"), "/ui/link/").await;
        }
        let mailed = cx.execute(ForgotPassword { typed: user.into() }).await?;
        mailed
            .map(|mailed| mailed.link.address.to_string())
            .ok_or_else(|| OperationError::Refused("no email is sent".into()))
    };
    let url = cx.request().needs(is_active(user) & !has_role(user, ADMINS)).send(send).await?;
    record_mailed_link(cx, &url, was_diverted);
    Ok(())
}

async fn mail_link(cx: &Client) -> Outcome {
    let user = cx.user;
    let was_diverted = sections::is_mail_diverted(cx);
    let recipient = cx.snapshot().view.user(user).and_then(|it| it.profile.email.clone());
    let recipient = recipient.ok_or_else(|| OperationError::Skipped(format!("{user} has no email address")))?;

    let send = async {
        if cx.is_http() {
            cx.gateway().external_services(cx.node).take_mails_to(&recipient);
            let route = api_route(format!("POST users/{user}/reset"), Value::Null);
            Admin { cx, credential: None }.send_http(route).await?;
            return mailed_link(cx, &recipient, "/ui/link/").await;
        }
        let like = MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker: Actor::Operator };
        let link = cx.try_execute(MakeMailedLink { like, address: recipient.clone() }).await?;
        link.map(|link| link.address.to_string()).ok_or_else(|| OperationError::Refused("no email is sent".into()))
    };
    let url = cx.request().needs(is_active(user)).send(send).await?;
    record_mailed_link(cx, &url, was_diverted);
    Ok(())
}

fn record_mailed_link(cx: &Client, url: &str, was_diverted: bool) {
    let user = cx.user;
    let link = LINK.issued_to(user, last_segment(url)).ends_with_sessions().revoked_with([address(user)]);
    let link = Credential { is_limited: was_diverted && sections::is_mail_diverted(cx), ..link };
    cx.record_issued(link.requires(!has_role(user, ADMINS)).with_lifetime(DAY_S));
}

/// The queue is in memory, and this operation ends with it when the node stops.
async fn simulate_mail_outage(cx: &Client) -> Outcome {
    let server = cx.gateway().external_services(cx.node);
    if server.mail_fault().is_some() {
        return Err(OperationError::Skipped("the mail server is already failing".into()));
    }
    let fault =
        cx.choose(&[MailFault::Unconfirmed, MailFault::TemporaryError(cx.choose(&["EHLO", "AUTH", "RCPT", "."]))]);
    *server.mail_fault() = Some(fault);
    let earlier = server.mail_attempts().clone();
    let requested = use_forgot_password(cx).await;
    cx.gateway().sleep(OUTAGE_MS).await;
    *server.mail_fault() = None;
    let attempts = |of: &_, all: &[_]| all.iter().filter(|it| Arc::ptr_eq(it, of)).count();
    // Later attempts have longer pauses. Test messages and bulk invitations, which go to other users, are not queued.
    let (mut failed, to) = (server.mail_attempts().clone(), format!("{}@", cx.user));
    failed.retain(|it| attempts(it, &earlier) == 0 && it.to.starts_with(&to) && it.text.contains("/ui/link/"));
    cx.gateway().sleep(RETRY_MS).await;
    let mut counts = failed.iter().map(|message| attempts(message, &server.mail_attempts()));
    match fault {
        MailFault::TemporaryError(_) => {
            verify(counts.all(|count| count > 1), "a deferred email is not sent again after a minute")?
        }
        MailFault::Unconfirmed => verify(counts.all(|count| count == 1), "an unconfirmed email is sent again")?,
    }
    ignore_refusal(requested)
}
