//! The profile section of the account page, where users edit their display name and change their email address, and
//! the page on which a link confirms a new address.

use std::net::SocketAddr;
use std::sync::Arc;

use askama::Template;
use axum::extract::{ConnectInfo, Request};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_base::formats::mail_message::is_email_address;
use symbolon_base::mail::mask_address;
use symbolon_core::admin::EditTarget;
use symbolon_core::login::{
    CancelEmailChange, ConfirmEmailChange, EmailConfirmation, EmailLink, EmailLinkFault, ReadEmailLink,
    RequestEmailChange, SetDisplayName,
};
use symbolon_core::request::{Actor, Question};
use symbolon_core::state::{Profile, ProfileSource, View};
use zeroize::Zeroizing;

use super::form::AccountForm;
use super::{AccountOwner, EarlyResponse};
use crate::app::component::Component;
use crate::edit_form::{self, FormBaseline, SaveAttempt, Snapshot};
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::{self, FormFields, PathParams, brief_write_concern};
use crate::middleware::routing::{Routes, get, post};
use crate::pages::dates::time_element;
use crate::pages::mails::{MailKind, Recipient};
use crate::pages::problem::{message_page, unavailable_page};
use crate::pages::response::{render, see_other};
use crate::pages::{PageContext, Site};

/// The fields of the form for the user's name.
const NAME_FIELDS: [&str; 3] = ["name", "given_name", "family_name"];
/// The maximum number of confirmation links that one user can request in a burst.
const CONFIRMATIONS_BURST: u64 = 5;
/// The time until one more link is allowed. It is multiplied by the number of nodes, since each counts separately.
const CONFIRMATION_REFILL_MS: u64 = 20 * 60 * 1000;

/// Limits the confirmation links that one user requests for new email addresses.
struct ConfirmationLimiter(Limiter<String>);

impl Component for ConfirmationLimiter {
    fn new(key: BucketHashKey) -> ConfirmationLimiter {
        ConfirmationLimiter(Limiter::new(CONFIRMATIONS_BURST, key))
    }
}

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/account/name", post(set_name))
        .route("/ui/account/email", post(request_email_change))
        .route("/ui/account/email/cancel", post(cancel_email_change))
        .route("/ui/confirm-email/{link}", get(show_confirmation_page))
        .route("/ui/confirm-email", post(confirm_email))
}

/// The values of `templates/account/profile.html`.
pub(super) struct ProfileSection<'a> {
    pub(super) display_name: String,
    pub(super) given_name: String,
    pub(super) family_name: String,
    /// The content of the email form's field.
    pub(super) typed_email: String,
    pub(super) basis: FormBaseline,
    pub(super) is_verified: bool,
    /// Explains which source manages the profile, if the user cannot edit it.
    pub(super) managed: Option<SafeHtml<'a>>,
    pub(super) has_mail: bool,
    /// Administrators can set their own address in the console.
    pub(super) is_admin: bool,
    pub(super) allows_name_change: bool,
    pub(super) allows_email_change: bool,
    /// The label of the email form; `None` if the user can neither change nor verify an address.
    pub(super) email_action: Option<SafeHtml<'a>>,
    /// Describes the address that awaits confirmation.
    pub(super) pending: Option<SafeHtml<'a>>,
    /// Explains that a revocation has invalidated the link for an address.
    pub(super) revoked: Option<SafeHtml<'a>>,
}

impl<'a> ProfileSection<'a> {
    pub(super) fn for_user(app: &'a PageContext, view: &View, user: &str) -> ProfileSection<'a> {
        let (text, profile) = (&app.text.own_profile, view.user(user).map(|user| user.profile));
        let pending = view.pending_email(user, app.now());
        let revoked = view.revoked_email_change(user, app.now());
        let is_verified = profile.is_some_and(|profile| profile.verified_address().is_some());
        let has_address = profile.is_some_and(|profile| profile.email.is_some());
        let email_action = match view.allows_email_change() {
            true if !has_address => Some(text.add_email()),
            true if is_verified => Some(text.change_email()),
            true => Some(text.verify_email()),
            false => (has_address && !is_verified).then(|| text.verify_only()),
        };
        ProfileSection {
            display_name: profile.and_then(|profile| profile.name.clone()).unwrap_or_default(),
            given_name: profile.and_then(|profile| profile.given_name.clone()).unwrap_or_default(),
            family_name: profile.and_then(|profile| profile.family_name.clone()).unwrap_or_default(),
            typed_email: profile
                .and_then(|profile| profile.email.clone())
                .filter(|_| !is_verified)
                .unwrap_or_default(),
            revoked: revoked.map(|change| text.revoked(&change.address)),
            basis: name_snapshot(view, user).unwrap_or_default().baseline(),
            is_verified,
            allows_name_change: view.allows_name_change(),
            allows_email_change: view.allows_email_change(),
            email_action: email_action.filter(|_| app.mailer.is_configured()),
            managed: view.profile_source(user).map(|source| match source {
                ProfileSource::Directory => text.in_directory(),
                ProfileSource::Provider(provider) => text.at_provider(provider.label()),
                ProfileSource::Scim(source) => text.at_provider(source),
            }),
            has_mail: app.mailer.is_configured(),
            is_admin: view.is_admin(user),
            pending: pending.map(|change| text.pending(&change.address, time_element(&app.text, change.expires))),
        }
    }
}

#[derive(Template)]
#[template(path = "confirm-email.html")]
struct ConfirmPage<'a> {
    site: Site,
    link: &'a str,
    change: &'a EmailLink,
}

#[derive(Template)]
#[template(path = "email-confirmed.html")]
struct ConfirmedPage<'a> {
    site: Site,
    change: &'a EmailLink,
}

/// The confirmation for the parameter `done` of the account page.
pub(super) fn success_message<'a>(text: &'a Texts, action: &str) -> Option<SafeHtml<'a>> {
    match action {
        "name" => Some(text.own_profile.name_saved()),
        "email-sent" => Some(text.own_profile.sent()),
        "email-cancelled" => Some(text.own_profile.cancelled()),
        _ => None,
    }
}

impl AccountOwner {
    fn redirect_with_success(&self, done: &str) -> Response {
        see_other(&format!("{}/ui/account?done={done}", self.app.site().root))
    }

    /// Shows the email form again, with the address that it refused.
    fn show_email_error(&self, status: StatusCode, typed: &str, problem: SafeHtml<'_>) -> Response {
        let stored = ProfileSection::for_user(&self.app, &self.app.handle.view(), &self.session.user);
        let section = ProfileSection { typed_email: typed.to_owned(), ..stored };
        (status, self.render_page_with("open=email", Some(problem), section)).into_response()
    }
}

fn name_snapshot(view: &View, user: &str) -> Option<Snapshot> {
    let Profile { name, given_name, family_name, .. } = view.user(user)?.profile;
    let fields = NAME_FIELDS.into_iter().zip([name, given_name, family_name]);
    Some(
        fields.fold(Snapshot::default(), |all, (field, value)| all.text(field, value.as_deref().unwrap_or_default())),
    )
}

async fn set_name(AccountForm(owner, submitted): AccountForm) -> Response {
    let (mut form, user) = (FormFields::default(), &owner.session.user);
    for name in NAME_FIELDS.into_iter().chain([edit_form::BASELINE_FIELD]) {
        form.set(name, submitted.get(name));
    }
    let (object, save) = (EditTarget::User(user.clone()), |edit| save_name(&owner, edit));
    edit_form::submit(&owner.app, &form, object, |view| name_snapshot(view, user), save).await
}

async fn save_name(owner: &AccountOwner, edit: Arc<SaveAttempt>) -> Response {
    let [name, given_name, family_name] = NAME_FIELDS.map(|field| edit.form.get(field).map(str::to_owned));
    let display_name = name.unwrap_or_default();
    let question = SetDisplayName {
        session: owner.session.clone(),
        name: display_name.clone(),
        given_name: given_name.clone(),
        family_name: family_name.clone(),
    };

    let (status, problem) = match edit.commit(|precondition| owner.apply_if(vec![precondition], question)).await {
        Ok(_) => return owner.redirect_with_success("name"),
        Err(error) if error.status == 409 => (StatusCode::CONFLICT, None),
        Err(error) if error.field().is_some() => (StatusCode::BAD_REQUEST, Some(owner.refusal_text(&error))),
        Err(error) => return owner.error_response(&error),
    };

    let stored = ProfileSection::for_user(&owner.app, &edit.view, &owner.session.user);
    let section = ProfileSection {
        display_name,
        given_name: given_name.unwrap_or_else(|| stored.given_name.clone()),
        family_name: family_name.unwrap_or_else(|| stored.family_name.clone()),
        basis: edit.basis.clone(),
        ..stored
    };
    (status, owner.render_page_with("open=name", problem, section)).into_response()
}

async fn request_email_change(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let (app, user, text) = (&owner.app, &owner.session.user, &owner.app.text.own_profile);
    let typed = form.get("email").unwrap_or_default().trim();
    // Without a fresh sign-in, the core refuses the request whatever else is wrong with it.
    if owner.session.may_change(&app.handle.view(), app.now()) {
        if !app.mailer.is_configured() {
            return Err(owner.show_email_error(StatusCode::BAD_REQUEST, typed, text.no_mail()));
        }
        if !is_email_address(typed) {
            return Err(owner.show_email_error(StatusCode::BAD_REQUEST, typed, text.wrong_address()));
        }
    }
    let refill_ms = CONFIRMATION_REFILL_MS * app.node_count();
    if !app.component::<ConfirmationLimiter>().0.try_acquire(user.clone(), refill_ms, app.clock.now().tick) {
        let reason = "too many email confirmation links were requested for this user";
        app.audit_refusal(&Actor::User(user.clone()), RequestEmailChange::NAME, user.clone(), reason);
        return Err(owner.show_email_error(StatusCode::TOO_MANY_REQUESTS, typed, text.too_many()));
    }
    let requested =
        owner.apply_change(RequestEmailChange { session: owner.session.clone(), address: typed.to_owned() }).await;
    let EmailConfirmation { address, link } = requested.map_err(|error| {
        // No email was sent, so the attempt does not count toward the rate limit.
        app.component::<ConfirmationLimiter>().0.refund(user, refill_ms);
        match error.field() {
            Some(_) => owner.show_email_error(StatusCode::BAD_REQUEST, typed, owner.refusal_text(&error)),
            None => owner.error_response(&error),
        }
    })?;
    let recipient = Recipient { user: user.clone(), email: address };
    let mail = app.compose_mail(recipient, &app.accept_language, &MailKind::ConfirmEmail((&link).into()));
    if app.mailer.submit(mail).await.is_err() {
        // The page must not show an address as pending whose link will never arrive.
        drop(owner.apply_change(CancelEmailChange { session: owner.session.clone() }).await);
        return Err(owner.show_email_error(StatusCode::BAD_GATEWAY, typed, text.not_sent()));
    }
    Ok(owner.redirect_with_success("email-sent"))
}

async fn cancel_email_change(AccountForm(owner, _): AccountForm) -> Result<Response, EarlyResponse> {
    let cancelled = owner.apply_change(CancelEmailChange { session: owner.session.clone() }).await;
    cancelled.map(|()| owner.redirect_with_success("email-cancelled")).map_err(|error| owner.error_response(&error))
}

fn link_error_page(app: &PageContext, fault: EmailLinkFault) -> Response {
    let (site, text) = (app.site(), &app.text.confirm_email);
    let account = site.url_for("/ui/account");
    match fault {
        EmailLinkFault::Invalid => message_page(site, StatusCode::GONE, (text.invalid(), text.invalid_lead(account))),
        EmailLinkFault::Taken => message_page(site, StatusCode::CONFLICT, (text.taken(), text.taken_lead(account))),
        EmailLinkFault::NotReady => unavailable_page(app, &fault.to_string()),
    }
}

async fn read_link(app: &PageContext, actor: Actor, link: &str) -> Result<EmailLink, EarlyResponse> {
    let answer = app.execute(actor, ReadEmailLink { link: link.to_owned().into() }, None).await;
    let (read, _) = answer.map_err(|unavailable| unavailable_page(app, &unavailable.to_string()))?;
    read.map_err(|fault| link_error_page(app, fault))
}

/// Only shows the change, because mail scanners open links.
async fn show_confirmation_page(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    PathParams(link): PathParams,
) -> Result<Response, EarlyResponse> {
    let change = read_link(&app, Actor::Anonymous(peer.ip().to_string()), &link).await?;
    Ok(render(&ConfirmPage { site: app.site(), link: &link, change: &change }))
}

async fn confirm_email(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    request: Request,
) -> Result<Response, EarlyResponse> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let link = Zeroizing::new(form.get("link").unwrap_or_default().to_owned());
    let actor = Actor::Anonymous(peer.ip().to_string());
    let user = read_link(&app, actor.clone(), &link).await?.user;
    let answer = app
        .execute(actor.clone(), ConfirmEmailChange { link, user: user.clone() }, Some(brief_write_concern()))
        .await;
    let (confirmed, _) = answer.map_err(|unavailable| unavailable_page(&app, &unavailable.to_string()))?;
    let change = confirmed.map_err(|fault| {
        app.audit_refusal(&actor, ConfirmEmailChange::NAME, user.clone(), &fault.to_string());
        link_error_page(&app, fault)
    })?;
    if let Some(email) = change.replaced.clone().filter(|email| app.mailer.is_configured() && is_email_address(email))
    {
        // An unverified address may not belong to the user.
        let address = if change.was_verified { change.address.clone() } else { mask_address(&change.address) };
        app.mailer.send_in_background(app.compose_mail(
            Recipient { user, email },
            &app.accept_language,
            &MailKind::EmailChanged(&address),
        ));
    }
    Ok(render(&ConfirmedPage { site: app.site(), change: &change }))
}
