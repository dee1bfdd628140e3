//! Email addresses, the links that are sent to them, and a mail server that fails.

use symbolon_core::admin::EditUser;
use symbolon_core::login::{ConfirmEmailChange, ForgotPassword, ReadEmailLink, RequestEmailChange};

use super::edits::Target;
use super::general_settings::forbids_address_changes;
use super::links::LINK;
use super::*;
use crate::environment::MailFault;

/// How long the mail server fails, and the time until a node has tried each of them again.
const OUTAGE_MS: u64 = 12_000;
const RETRY_MS: u64 = 61_000;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("set-address", 1, "CALLER sets USER's email address", |cx| Box::pin(set_address(cx)))
        .users(LOCAL_USERS),
    operation("change-address", 2, "USER requests a new email address", |cx| Box::pin(request_change(cx)))
        .routine()
        .users(LOCAL_USERS),
    operation("confirm-address", 1, "a user confirms an email address", |cx| Box::pin(confirm(cx)))
        .after(&["change-address"]),
    operation("forget-password", 2, "USER requests a reset link", |cx| Box::pin(forget_password(cx)))
        .routine()
        .users(LOCAL_USERS),
    Operation {
        duration_ms: OUTAGE_MS + RETRY_MS,
        ..operation("mail-outage", 2, "the mail server fails while USER requests a link", |cx| Box::pin(outage(cx)))
            .users(&["jan", "jana"])
            .over_http()
    },
];

static CONFIRMATION: CredentialType =
    CredentialType::new("confirmation link", CredentialKind::EmailLink, |cx, it| {
        Box::pin(async {
            match cx.is_http() {
                true => cx.send(get(&format!("/ui/confirm-email/{}", it.secret))).await.map(drop),
                false => cx.decide(ReadEmailLink { link: it.secret.clone().into() }).await.map(drop),
            }
        })
    });

/// The messages that arrive now for an address with this prefix.
pub(super) async fn receive(cx: &Client, to: &str) -> String {
    cx.gateway().sleep(50).await;
    let mails = cx.gateway().outside(cx.node).take_mails_to(to);
    mails.iter().map(|mail| format!("To: {}\nSubject: {}\n{}\n", mail.to, mail.subject, mail.text)).collect()
}

async fn mailed_link(cx: &Client, to: &str, path: &str) -> Outcome<String> {
    let link = receive(cx, to).await.split_whitespace().rfind(|word| word.contains(path)).map(str::to_owned);
    link.ok_or_else(|| OperationError::Inconclusive("no email arrives".into()))
}

fn new_address(cx: &Client) -> String {
    format!("{}@mail{}.example", cx.user, cx.serial())
}

async fn set_address(cx: &Client) -> Outcome {
    let (admin, user) = (cx.admin().await?, cx.user);
    let profile = json!({ "email": new_address(cx), "email_verified": true });
    let route = api(format!("PATCH users/{user}"), profile.clone());
    admin
        .request()
        .may_edit(Target::User(user))
        .replaces([address(user)])
        .send(admin.change(EditUser { name: user.into(), profile, password: None }, route))
        .await
}

async fn request_change(cx: &Client) -> Outcome {
    let (session, email) = (cx.session_of(cx.user).await?, new_address(cx));
    let send = async {
        if cx.is_http() {
            cx.browse(&session, post_form("/ui/account/email", &[("email", &email)])).await?;
            return mailed_link(cx, &email, "/ui/confirm-email/").await;
        }
        Ok(cx
            .decide(RequestEmailChange { session: cx.open(&session).await?, address: email })
            .await?
            .link
            .address
            .to_string())
    };
    let pending = Scope(format!("the requested address of {}", cx.user));
    let url = cx.with(&session).needs(!forbids_address_changes()).replaces([pending.clone()]).send(send).await?;
    cx.issue(
        CONFIRMATION
            .of(cx.user, last_segment(&url))
            .of_sign_in()
            .ends_with([pending, address(cx.user)])
            .needs(!forbids_address_changes())
            .lasts(DAY_S),
    );
    Ok(())
}

async fn confirm(cx: &Client) -> Outcome {
    let link = cx.any_of(&CONFIRMATION)?;
    let send = async {
        if !cx.is_http() {
            return cx
                .decide(ConfirmEmailChange { link: link.secret.clone().into(), user: link.user.into() })
                .await
                .map(drop);
        }
        let page = cx.send(get(&format!("/ui/confirm-email/{}", link.secret))).await?;
        cx.send(page.form("/ui/confirm-email")?.submit("/ui/confirm-email", &[])).await.map(drop)
    };
    cx.with(&link).may_edit(Target::User(link.user)).replaces([address(link.user)]).send(send).await
}

async fn forget_password(cx: &Client) -> Outcome {
    let (user, was_diverted) = (cx.user, sections::is_mail_diverted(cx));
    let send = async {
        if cx.is_http() {
            cx.gateway().outside(cx.node).take_mails_to(&format!("{user}@"));
            cx.send(post_form("/ui/forgot-password", &[("username", user)])).await?;
            return mailed_link(cx, &format!("{user}@"), "/ui/link/").await;
        }
        let mailed = cx.ask(ForgotPassword { typed: user.into() }).await?;
        mailed
            .map(|mailed| mailed.link.address.to_string())
            .ok_or_else(|| OperationError::Refused("no email is sent".into()))
    };
    let url = cx.request().needs(is_active(user) & !has_role(user, ADMINS)).send(send).await?;
    let link = LINK.of(user, last_segment(&url)).of_sign_in().ends_with([address(user)]);
    let link = Credential { is_limited: was_diverted && sections::is_mail_diverted(cx), ..link };
    cx.issue(link.needs(!has_role(user, ADMINS)).lasts(DAY_S));
    Ok(())
}

/// The queue is in memory, and this operation ends with it when the node stops.
async fn outage(cx: &Client) -> Outcome {
    let server = cx.gateway().outside(cx.node);
    if server.mail_fault().is_some() {
        return Err(OperationError::Skipped("the mail server is already failing".into()));
    }
    let fault = cx.one_of(&[MailFault::Unconfirmed, MailFault::Defers(cx.one_of(&["EHLO", "AUTH", "RCPT", "."]))]);
    *server.mail_fault() = Some(fault);
    let earlier = server.mail_attempts().clone();
    let requested = forget_password(cx).await;
    cx.gateway().sleep(OUTAGE_MS).await;
    *server.mail_fault() = None;
    let attempts = |of: &_, all: &[_]| all.iter().filter(|it| Arc::ptr_eq(it, of)).count();
    // Later attempts have longer pauses, and test messages are not queued.
    let mut failed = server.mail_attempts().clone();
    failed.retain(|message| attempts(message, &earlier) == 0 && message.text.contains("/ui/link/"));
    cx.gateway().sleep(RETRY_MS).await;
    let mut counts = failed.iter().map(|message| attempts(message, &server.mail_attempts()));
    match fault {
        MailFault::Defers(_) => {
            verify(counts.all(|count| count > 1), "a deferred email is not sent again after a minute")?
        }
        MailFault::Unconfirmed => verify(counts.all(|count| count == 1), "an unconfirmed email is sent again")?,
    }
    tolerate(requested)
}
