//! The account page, where users manage their sessions, passkeys, password and second factor. Each section has a
//! template in `templates/account/`. Changing the password or a factor, other than adding a passkey, ends all
//! sessions and gives this browser a new one.

mod access;
pub mod app_passwords;
pub(crate) mod enrolment;
mod form;
pub mod notifications;
pub(crate) mod profile;
pub mod sign_in_methods;

use std::net::SocketAddr;
use std::sync::Arc;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery, State};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::StatusCode;
use hyper::header::HeaderMap;
use qrcode::QrCode;
use qrcode::render::svg;
use serde_json::json;
use symbolon_base::crypto::password::MAX_PASSWORD_BYTES;
use symbolon_core::admin::{Conditional, Precondition};
use symbolon_core::config::Upstream;
use symbolon_core::fault::Message;
use symbolon_core::login::{
    AccountFault, AddPasskey, AuthenticatorSetup, BeginPasskeyRegistration, ChangePassword, ConfirmAuthenticator,
    DemandSecondFactor, DisableSecondFactor, NewRecoveryCodes, PlainRecoveryCodes, ReissueSession, RemovePasskey,
    Session, SetUpAuthenticator, UnlinkUpstream, totp,
};
use symbolon_core::oauth::Form;
use symbolon_core::request::{Actor, Context, Question, Receipt, WorkResults};
use symbolon_core::state::{Credential, Passkey, View};
use zeroize::Zeroizing;

pub use self::access::{AuthorizedAppRow, SessionRow, authorized_app_rows, session_row};
use self::app_passwords::AppPasswordSection;
use self::form::AccountForm;
use self::profile::ProfileSection;
use crate::app::App;
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::login::browsers::SignInSource;
use crate::login::interrupted_form::UNSAVED_PASSWORD_QUERY;
use crate::login::link::PasskeyRegistration;
use crate::login::pending::{self, ReturnTarget};
use crate::login::sign_in::Cookies;
use crate::login::sign_in_pages::{first_step_url, redirect_page};
use crate::login::{new_password, second_factor, shown_user};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::read::{Json, brief_write_concern};
use crate::middleware::routing::{Routes, get, post};
use crate::pages::dates::{date_element, time_element};
use crate::pages::problem::unavailable_page;
use crate::pages::response::{render, render_with_logos, see_other};
use crate::pages::{PageContext, Site};
use crate::session::{CallerSession, from_cookie, sign_in_and_return};

pub fn routes() -> Routes {
    Routes::new()
        .route("/ui/account", get(show_page))
        .merge(access::routes())
        .merge(profile::routes())
        .merge(app_passwords::routes())
        .route("/ui/account/password", post(change_password))
        .route("/ui/account/authenticator", post(set_up_authenticator))
        .route("/ui/account/authenticator/confirm", post(confirm_authenticator))
        .route("/ui/account/recovery-codes", post(create_recovery_codes))
        .route("/ui/account/second-step/stop", post(disable_second_factor))
        .route("/ui/account/passkeys", post(passkey_options))
        .route("/ui/account/passkeys/answer", post(add_passkey))
        .route("/ui/account/passkeys/remove", post(remove_passkey))
        .route("/ui/account/upstreams/remove", post(unlink_upstream_account))
        .merge(enrolment::routes())
}

#[derive(Template)]
#[template(path = "account.html")]
struct AccountPage<'a> {
    site: Site,
    /// The origin of the issuer, at which passkeys work.
    origin: &'a str,
    /// The login name.
    user: &'a str,
    /// The display name, or the login name if there is none.
    name: String,
    email: Option<String>,
    profile: ProfileSection<'a>,
    /// Administrators get a link to the console.
    is_admin: bool,
    /// The confirmation of a change that was just made.
    done: Option<SafeHtml<'a>>,
    problem: Option<SafeHtml<'a>>,
    /// The name of the page section whose form is open.
    open: &'a str,
    /// Whether the sign-in is recent, and used a second factor if the user has one. Only then may they change their
    /// sign-in methods.
    may_change: bool,
    until: SafeHtml<'a>,
    sessions: Vec<SessionRow<'a>>,
    apps: Vec<AuthorizedAppRow<'a>>,
    app_passwords: AppPasswordSection<'a>,
    passkeys: Vec<PasskeyRow<'a>>,
    /// How many of the passkeys work at the issuer URL.
    usable_passkeys: usize,
    /// Whether passkeys are the user's only sign-in method.
    is_passkey_only: bool,
    password_changed: Option<SafeHtml<'a>>,
    /// Whether the password is managed in the organisation's directory, where users also change it.
    has_directory_password: bool,
    min_password_chars: usize,
    /// Names the API tokens that the user created, which their own password change does not revoke.
    kept_tokens: Option<SafeHtml<'a>>,
    has_app: bool,
    /// Whether a policy requires two-factor authentication of the user.
    is_required: bool,
    /// The number of remaining recovery codes, or `None` without a second factor.
    codes_left: Option<usize>,
    /// The upstream providers at which users may sign in.
    upstreams: Vec<&'a Upstream>,
    /// The upstream accounts with which this user signs in.
    accounts: Vec<UpstreamAccountRow<'a>>,
}

/// An account at another provider.
pub(crate) struct UpstreamAccountRow<'a> {
    pub(crate) id: String,
    pub(crate) provider: String,
    pub(crate) name: String,
    pub(crate) added: SafeHtml<'a>,
}

struct PasskeyRow<'a> {
    id: String,
    name: String,
    added: SafeHtml<'a>,
    is_synced: bool,
    is_usable: bool,
}

#[derive(Template)]
#[template(path = "authenticator.html")]
struct AuthenticatorPage<'a> {
    site: Site,
    /// The login name.
    user: &'a str,
    start: AuthenticatorSecret,
    hidden: &'a str,
    /// The authorization request of an app that requires a second factor, with which the user continues afterwards.
    /// Empty if no app sent them.
    request: &'a str,
    /// Whether the user has an enrolment ticket instead of a session.
    is_enrolment: bool,
    problem: Option<SafeHtml<'a>>,
}

/// The secret of a new authenticator app, in three forms.
struct AuthenticatorSecret {
    picture: String,
    secret: String,
    /// The `otpauth:` URI, for an app on the same device.
    address: Zeroizing<String>,
}

impl AuthenticatorSecret {
    /// The secret of a setup that is in progress. `None` if the setup has expired.
    fn restore(app: &PageContext, user: &str, hidden: &str) -> Option<AuthenticatorSecret> {
        let view = app.handle.view();
        let on = Context::new(&view, WorkResults::none(), app.clock.now(), &app.crypto);
        Some(AuthenticatorSecret::from_setup(&app.site(), user, &AuthenticatorSetup::restore(&on, user, hidden)?))
    }

    fn from_setup(site: &Site, user: &str, setup: &AuthenticatorSetup) -> AuthenticatorSecret {
        let address = match site.name == site.host {
            true => setup.address.clone(),
            false => Zeroizing::new(totp::key_uri(&site.name, &site.names.user(user), &setup.secret)),
        };
        let qr_svg = QrCode::new(address.as_bytes()).map(|code| code.render::<svg::Color<'_>>().build());
        let qr_svg = qr_svg.unwrap_or_default();
        // An XML declaration is not allowed inside an HTML page.
        let qr_svg = qr_svg.split_once("?>").map_or(qr_svg.as_str(), |(_, qr_svg)| qr_svg).to_owned();
        let secret: Vec<&str> = (0..setup.secret.len()).step_by(4).map(|at| &setup.secret[at..at + 4]).collect();
        AuthenticatorSecret { picture: qr_svg, secret: secret.join(" "), address }
    }
}

#[derive(Template)]
#[template(path = "recovery-codes.html")]
struct RecoveryCodesPage {
    site: Site,
    codes: PlainRecoveryCodes,
    /// The URL at which the user continues.
    next: String,
}

impl AccountPage<'_> {
    fn is_section_open(&self, part: &str) -> bool {
        self.open == part
    }

    /// Whether the open form shows the problem. Otherwise it is at the top of the page.
    fn is_problem_in_form(&self) -> bool {
        let has_form = match self.open {
            "password" => !self.has_directory_password,
            "email" => self.profile.managed.is_none() && self.profile.email_action.is_some(),
            _ => false,
        };
        has_form && self.may_change && self.problem.is_some()
    }

    fn has_form_problem(&self, part: &str) -> bool {
        self.is_section_open(part) && self.is_problem_in_form()
    }

    fn password_status(&self) -> SafeHtml<'_> {
        let text = &self.site.text.password;
        match &self.password_changed {
            _ if self.has_directory_password => text.in_directory(),
            Some(changed) => text.changed_on(changed),
            None => text.none(),
        }
    }

    fn password_action(&self) -> SafeHtml<'_> {
        let text = &self.site.text.password;
        if self.password_changed.is_some() { text.change() } else { text.set() }
    }
}

/// The signed-in user of an account page. A request without a session is redirected to the sign-in page, and returns
/// afterwards.
pub(crate) struct AccountOwner {
    pub(crate) app: PageContext,
    pub(crate) session: Session,
    /// The browser and the network address of the request.
    place: SignInSource,
}

/// The answer to a request that cannot be served, such as a redirect to the sign-in page.
type EarlyResponse = Response;

impl AccountOwner {
    pub(crate) async fn find(
        app: PageContext,
        peer: SocketAddr,
        headers: &HeaderMap,
    ) -> Result<AccountOwner, EarlyResponse> {
        let source = app.sign_in_source(peer.ip(), headers);
        match from_cookie(&app, headers, peer.ip().to_string()).await {
            Ok(session) => Ok(AccountOwner { app, session, place: source }),
            Err(error) if error.status == 401 => Err(sign_in_again(&app)),
            Err(other) => Err(unavailable_page(&app, &other.message)),
        }
    }

    /// Changes the user's sign-in methods, and writes a refusal to the audit log.
    async fn apply_change<Q, T>(&self, request: Q) -> Result<T, ApiError>
    where
        Q: Question<Answer = Result<T, AccountFault>>,
    {
        Ok(self.apply_if(Vec::new(), request).await?.0)
    }

    async fn apply_if<Q, T>(&self, preconditions: Vec<Precondition>, request: Q) -> Result<(T, Receipt), ApiError>
    where
        Q: Question<Answer = Result<T, AccountFault>>,
    {
        let actor = Actor::User(self.session.user.clone());
        let (answer, receipt) = self
            .app
            .change_own_account(&self.session.user, Conditional(preconditions, request), Some(brief_write_concern()))
            .await?;
        let answer = answer?;
        if let Err(fault) = &answer {
            self.app.audit_refusal_message(&actor, Q::NAME, self.session.user.clone(), &fault.message());
        }
        Ok((answer?, receipt))
    }

    /// Changes the user's sign-in methods. That ends all their sessions, so the response sets new cookies for this
    /// browser.
    async fn change_credentials<Q, T>(&self, request: Q) -> Result<(T, Cookies), ApiError>
    where
        Q: Question<Answer = Result<T, AccountFault>>,
    {
        let (answer, _, cookies) = self.change_and_reissue(request, self.session.clone()).await?;
        Ok((answer, cookies))
    }

    /// Like [`AccountOwner::change_credentials`], for a browser that continues with `session`. Also returns the
    /// reissued session.
    async fn change_and_reissue<Q, T>(&self, request: Q, session: Session) -> Result<(T, Session, Cookies), ApiError>
    where
        Q: Question<Answer = Result<T, AccountFault>>,
    {
        let (answer, receipt) = self.apply_if(Vec::new(), request).await?;
        let actor = Actor::User(self.session.user.clone());
        self.app.notify_user_logout(&self.session.user);
        let next = self.app.execute(actor, ReissueSession { session, receipt }, None).await?.0?;
        self.app.add_to_session_list(&next.session, self.place);
        let remaining_s = next.session.expires.seconds().saturating_sub(self.app.now().seconds());
        let mut cookies = Cookies::for_session(&self.app, &next.cookie, remaining_s);
        cookies.remember_browser(&self.app, &self.session.user).await?;
        Ok((answer, next.session, cookies))
    }

    /// Makes a change, and redirects to the account page with a confirmation. A user who is signing in to an app
    /// returns to the list of their sign-in methods instead, which links to the app.
    async fn change_and_show<Q>(&self, request: Q, form: &Form, done: &str) -> Response
    where
        Q: Question<Answer = Result<(), AccountFault>>,
    {
        let next = match form.get("onward").and_then(ReturnTarget::parse) {
            Some(return_target) => pending::redirect_to_sign_in_methods(&self.app, Some(return_target)),
            None => see_other(&format!("{}/ui/account?done={done}", self.app.site().root)),
        };
        match self.change_credentials(request).await {
            Ok(((), cookie)) => with_cookies(next, cookie),
            Err(error) => self.error_response(&error),
        }
    }

    fn error_response(&self, error: &ApiError) -> Response {
        match error.status {
            403 => sign_in_again(&self.app),
            503 => unavailable_page(&self.app, &error.message),
            401 => self.show_error(self.app.text.account.too_late()),
            status => {
                let page = self.show_error(self.refusal_text(error));
                if status == 429 { (StatusCode::TOO_MANY_REQUESTS, page).into_response() } else { page }
            }
        }
    }

    /// Explains a refusal, without the name of the request's field.
    fn refusal_text(&self, error: &ApiError) -> SafeHtml<'_> {
        let text = error.reason.strip_field(&error.reason.text).to_owned();
        let reason = Message { field: None, text, ..Message::clone(&error.reason) };
        self.app.text.account.refused(&*self.app.text.localize(&reason))
    }

    fn show_error(&self, problem: SafeHtml<'_>) -> Response {
        (StatusCode::BAD_REQUEST, self.page("", Some(problem))).into_response()
    }

    fn page(&self, query: &str, problem: Option<SafeHtml<'_>>) -> Response {
        self.render_page_with(
            query,
            problem,
            ProfileSection::for_user(&self.app, &self.app.handle.view(), &self.session.user),
        )
    }

    fn render_page_with(&self, query: &str, problem: Option<SafeHtml<'_>>, section: ProfileSection<'_>) -> Response {
        let (view, now, text) = (self.app.handle.view(), self.app.now(), &*self.app.text);
        let Session { user, expires, .. } = &self.session;
        let profile = view.user(user).map(|user| user.profile.clone()).unwrap_or_default();
        let credential = view.credential(user);
        let value = |name: &str| query.strip_prefix(name).and_then(|rest| rest.strip_prefix('='));
        let shown = |key: &&Passkey| PasskeyRow {
            id: URL_SAFE_NO_PAD.encode(&key.credential),
            name: key.name.clone(),
            added: date_element(text, key.added),
            is_synced: key.is_synced,
            is_usable: view.is_usable_passkey(key),
        };
        let tokens: Vec<&str> = view.tokens_created_by(user, now).map(|(_, token)| token.name.as_str()).collect();
        let page = AccountPage {
            site: self.app.site(),
            origin: &self.app.origin,
            user,
            name: profile.name.unwrap_or_else(|| view.user_name(user).to_owned()),
            email: profile.email,
            profile: section,
            is_admin: view.is_admin(user),
            done: value("done").and_then(|action| success_message(&self.app, action)),
            problem,
            open: value("open").unwrap_or_default(),
            may_change: self.session.may_change(&view, now),
            until: time_element(text, *expires),
            sessions: self.sessions(&view, now),
            apps: authorized_app_rows(text, &view, user, now),
            app_passwords: AppPasswordSection::for_session(&self.app, &view, &self.session),
            passkeys: view.passkeys(user).iter().map(shown).collect(),
            usable_passkeys: view.usable_passkeys(user).len(),
            is_passkey_only: view.is_passkey_only(user),
            password_changed: credential.map(|credential| date_element(text, credential.changed)),
            has_directory_password: credential.is_some_and(Credential::is_in_directory),
            upstreams: view.upstreams().collect(),
            accounts: upstream_account_rows(text, &view, user),
            min_password_chars: view.min_password_chars(),
            kept_tokens: (!tokens.is_empty()).then(|| text.password.tokens_kept(tokens.join(", "))),
            has_app: view.authenticator(user).is_some(),
            is_required: view.requires_two_factors(user),
            // An imported authenticator app comes without recovery codes.
            codes_left: view
                .has_second_factor(user)
                .then(|| view.recovery_codes(user).map_or(0, |codes| codes.len())),
        };
        render_with_logos(render(&page), page.apps.iter().filter_map(|app| app.logo.as_deref()))
    }
}

/// The upstream accounts with which a user signs in.
pub(crate) fn upstream_account_rows<'a>(text: &'a Texts, view: &View, user: &str) -> Vec<UpstreamAccountRow<'a>> {
    let provider = |issuer: &str| {
        let known = view.upstreams().find(|upstream| upstream.account_issuer() == issuer);
        known.map_or(issuer, Upstream::label).to_owned()
    };
    let shown = view.upstream_identities(user).into_iter().map(|(id, account)| UpstreamAccountRow {
        id,
        provider: provider(&account.issuer),
        name: account.name.clone(),
        added: date_element(text, account.added),
    });
    shown.collect()
}

/// The confirmation message for the query parameter `done`.
fn success_message<'a>(app: &'a PageContext, action: &str) -> Option<SafeHtml<'a>> {
    let text = &app.text;
    Some(match action {
        "password" => text.password.changed(),
        "app" => with_sign_out_notice(text, text.second_steps.app_is_on()),
        "second-step" => with_sign_out_notice(text, text.second_steps.is_off()),
        "passkey" => text.passkeys.added(),
        "session-ended" => text.sessions.ended(),
        "app-removed" => text.apps.removed(),
        "app-password-revoked" => text.app_passwords.revoked(),
        "passkey-removed" => with_sign_out_notice(text, text.passkeys.removed()),
        "account-removed" => with_sign_out_notice(text, text.upstreams.removed()),
        _ => return profile::success_message(text, action),
    })
}

/// The confirmation of a change that also ended the user's other sessions.
fn with_sign_out_notice(text: &Texts, done: SafeHtml<'_>) -> SafeHtml<'static> {
    SafeHtml::join([done, text.account.sessions_ended()], " ")
}

fn sign_in_again(app: &PageContext) -> Response {
    sign_in_and_return(app, "/ui/account")
}

fn with_cookies(mut response: Response, cookies: Cookies) -> Response {
    cookies.append_to(response.headers_mut());
    response
}

async fn show_page(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, EarlyResponse> {
    let owner = AccountOwner::find(app, peer, &headers).await?;
    Ok(match query.as_deref().unwrap_or_default() {
        UNSAVED_PASSWORD_QUERY => owner.page("open=password", Some(owner.app.text.save_bar.unsaved())),
        query => owner.page(query, None),
    })
}

async fn change_password(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let password = Zeroizing::new(form.get("new").unwrap_or_default().to_owned());
    let refused = || {
        let problem = new_password::rejection_message(&owner.app, &owner.session.user, &password);
        (StatusCode::BAD_REQUEST, owner.page("open=password", Some(problem))).into_response()
    };
    if password.len() > MAX_PASSWORD_BYTES {
        return Err(refused());
    }
    let request = ChangePassword { session: owner.session.clone(), password: password.clone() };
    match owner.change_credentials(request).await {
        Ok(((), cookie)) => {
            Ok(with_cookies(see_other(&format!("{}/ui/account?done=password", owner.app.site().root)), cookie))
        }
        Err(error) if error.error == "invalid" => Err(refused()),
        Err(error) => Err(owner.error_response(&error)),
    }
}

/// Shows the secret for an authenticator app. Nothing is enabled until the user enters a code from it.
async fn set_up_authenticator(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let request = form.get("request").unwrap_or_default();
    let (app, session) = (&owner.app, owner.session.clone());
    let answer = app.execute(Actor::User(session.user.clone()), SetUpAuthenticator { session }, None).await;
    let setup = match answer {
        Ok((Ok(setup), _)) => setup,
        Ok((Err(AccountFault::SignInAgain), _)) if !request.is_empty() => {
            return Err(see_other(&first_step_url(app, request)));
        }
        Ok((Err(fault), _)) => return Err(owner.error_response(&fault.into())),
        Err(unavailable) => return Err(unavailable_page(app, &unavailable.to_string())),
    };
    let (site, user) = (app.site(), &owner.session.user);
    let start = AuthenticatorSecret::from_setup(&site, user, &setup);
    let hidden = setup.hidden.as_str();
    Ok(render(&AuthenticatorPage { site, user, start, hidden, request, is_enrolment: false, problem: None }))
}

async fn confirm_authenticator(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let hidden = Zeroizing::new(form.get("hidden").unwrap_or_default().to_owned());
    let code = form.get("code").unwrap_or_default().to_owned();
    let question = ConfirmAuthenticator { session: owner.session.clone(), hidden: hidden.clone(), code };
    let (site, request) = (owner.app.site(), form.get("request").unwrap_or_default());
    let next = url_after_setup(&site, request);
    let changed = owner.change_and_reissue(question, owner.session.clone().with_confirmed_authenticator()).await;
    match changed.map(|(codes, _, cookie)| (codes, cookie)) {
        Ok((codes, cookie)) if codes.is_empty() && request.is_empty() => {
            Ok(with_cookies(see_other(&format!("{next}?done=app")), cookie))
        }
        Ok((codes, cookie)) if codes.is_empty() => {
            let text = &owner.app.text;
            Ok(with_cookies(
                redirect_page(&owner.app, with_sign_out_notice(text, text.second_steps.app_is_on()), next),
                cookie,
            ))
        }
        Ok((codes, cookie)) => Ok(with_cookies(render(&RecoveryCodesPage { site, codes, next }), cookie)),
        Err(error) if error.error == "bad_code" => {
            let start = AuthenticatorSecret::restore(&owner.app, &owner.session.user, &hidden);
            let start = start.ok_or_else(|| owner.error_response(&error))?;
            let problem = Some(owner.app.text.authenticator.wrong());
            let page = AuthenticatorPage {
                site,
                user: &owner.session.user,
                start,
                hidden: &hidden,
                request,
                is_enrolment: false,
                problem,
            };
            Ok((StatusCode::BAD_REQUEST, render(&page)).into_response())
        }
        Err(error) => Err(owner.error_response(&error)),
    }
}

/// The URL at which users continue after they set up a second factor: the request of the app that requires one, or
/// else the account page.
fn url_after_setup(site: &Site, request: &str) -> String {
    match request {
        "" => site.url_for("/ui/account"),
        request => site.url_for(&format!("/authorize?{request}")),
    }
}

/// Generates recovery codes. The first set enables two-factor authentication; a user without an authenticator app
/// then uses a passkey as the second factor.
async fn create_recovery_codes(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let request = form.get("request").unwrap_or_default();
    let question = NewRecoveryCodes { session: owner.session.clone() };
    let changed = owner.change_and_reissue(question, owner.session.clone()).await;
    let (codes, session, cookie) = changed.map_err(|error| match error.status {
        403 if !request.is_empty() => see_other(&first_step_url(&owner.app, request)),
        _ => owner.error_response(&error),
    })?;
    let site = owner.app.site();
    if request.is_empty() || session.is_mfa() {
        let next = url_after_setup(&site, request);
        return Ok(with_cookies(render(&RecoveryCodesPage { site, codes, next }), cookie));
    }

    // An app requires two factors, and the user has not presented their passkey yet. Without a ticket, that page asks
    // for the password first.
    let next = site.url_for(&format!("/ui/sign-in/second?{request}"));
    let mut response = render(&RecoveryCodesPage { site, codes, next });
    let (actor, stays) = (Actor::User(session.user.clone()), session.stays);
    let demand = DemandSecondFactor { session, is_permitted: false };
    if let Ok((Ok(ticket), _)) = owner.app.execute(actor, demand, None).await {
        second_factor::store_ticket(&owner.app, &mut response, &ticket.0, stays);
    }
    Ok(with_cookies(response, cookie))
}

async fn disable_second_factor(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let request = DisableSecondFactor { session: owner.session.clone() };
    Ok(owner.change_and_show(request, &form, "second-step").await)
}

/// Options for `navigator.credentials.create()`.
async fn passkey_options(
    State(app): State<Arc<App>>,
    CallerSession(session): CallerSession,
    RawQuery(query): RawQuery,
) -> Result<Response, ApiError> {
    shown_user::check_query(query.as_deref(), &session.user)?;
    let options =
        app.execute(Actor::User(session.user.clone()), BeginPasskeyRegistration { session }, None).await?.0?;
    let mut response = axum::Json(options).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

async fn add_passkey(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    CallerSession(session): CallerSession,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    Json(PasskeyRegistration { name, credential }): Json<PasskeyRegistration>,
) -> Result<Response, ApiError> {
    shown_user::check_query(query.as_deref(), &session.user)?;
    let owner = AccountOwner { place: app.sign_in_source(peer.ip(), &headers), app, session };
    let request = AddPasskey { session: owner.session.clone(), name, answer: credential };
    owner.apply_change(request).await.map_err(|error| error.translated(&owner.app.text))?;
    let next = format!("{}/ui/account?done=passkey", owner.app.site().root);
    let mut response = axum::Json(json!({ "next": next })).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

async fn remove_passkey(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let credential = URL_SAFE_NO_PAD.decode(form.get("remove").unwrap_or_default()).unwrap_or_default();
    let request = RemovePasskey { session: owner.session.clone(), credential };
    Ok(owner.change_and_show(request, &form, "passkey-removed").await)
}

/// Unlinks an upstream account from the user's sign-in methods.
async fn unlink_upstream_account(AccountForm(owner, form): AccountForm) -> Result<Response, EarlyResponse> {
    let account = form.get("remove").unwrap_or_default().to_owned();
    let request = UnlinkUpstream { session: owner.session.clone(), account };
    Ok(owner.change_and_show(request, &form, "account-removed").await)
}
