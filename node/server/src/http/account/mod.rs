//! The page on which people look after their own account: sessions, passkeys, password, second step. Each part has its own template in
//! `templates/account/`. A change of password or factors, other than a new passkey, ends all sessions, and this browser gets a new one.

pub(super) mod app_passwords;
pub(super) mod enrolment;
mod form;
pub(super) mod notifications;
pub(super) mod profile;
pub(super) mod rate_limit;
pub(super) mod ways_in;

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
use serde::Deserialize;
use serde_json::json;
use symbolon_core::admin::{
    EndListedSession, EndSessions, {Conditional, Precondition},
};
use symbolon_core::ask::{Actor, Question, Receipt};
use symbolon_core::config::Upstream;
use symbolon_core::login::webauthn::Answer;
use symbolon_core::login::{
    AccountFault, AddPasskey, ChangePassword, Codes, ContinueAfter, NewAuthenticator, NewPasskey, NewRecoveryCodes,
    RemovePasskey, Session, SetUpAuthenticator, SetUpStarted, StopSecondFactor, UntieUpstream, totp,
};
use symbolon_core::oauth::{Form, TakeBack};
use symbolon_core::state::{Credential, ListedApp, ListedSession, Passkey, Scope, View};
use symbolon_core::time::Wall;
use time::Month;
use zeroize::Zeroizing;

use self::app_passwords::AppPasswordSection;
use self::form::AccountForm;
use self::profile::ProfileSection;
use super::pages::{Pages, Site};
use super::{ApiError, App};
use crate::crypto::password::MAX_PASSWORD_BYTES;
use crate::date;
use crate::http::login::browsers::{self, SignInSource};
use crate::http::login::consent::{place_of, words_of};
use crate::http::login::new_password;
use crate::http::login::pending::Onward;
use crate::http::login::people::{first_step, go, go_on, leave, not_now, render};
use crate::http::login::session::{Signed, open, session_id};
use crate::http::login::shown_user;
use crate::http::login::sign_in::Cookies;
use crate::http::middleware::error::no_store;
use crate::http::middleware::read::{Json, soon};
use crate::http::middleware::routing::{Routes, get, post};
use crate::i18n::{Texts, Words};

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/account", get(show))
        .merge(profile::routes())
        .merge(app_passwords::routes())
        .route("/ui/account/sign-out", post(sign_out_everywhere))
        .route("/ui/account/sessions/end", post(end_session))
        .route("/ui/account/apps/remove", post(remove_app))
        .route("/ui/account/password", post(change_password))
        .route("/ui/account/authenticator", post(set_up_app))
        .route("/ui/account/authenticator/confirm", post(confirm_app))
        .route("/ui/account/recovery-codes", post(make_codes))
        .route("/ui/account/second-step/stop", post(stop_second_step))
        .route("/ui/account/passkeys", post(ask_for_new_passkey))
        .route("/ui/account/passkeys/answer", post(add_passkey))
        .route("/ui/account/passkeys/remove", post(remove_passkey))
        .route("/ui/account/upstreams/remove", post(remove_account))
        .merge(enrolment::routes())
}

#[derive(Template)]
#[template(path = "account.html")]
struct AccountPage<'a> {
    site: Site,
    /// The login name.
    user: &'a str,
    /// The display name, or the login name if there is none.
    name: String,
    email: Option<String>,
    profile: ProfileSection<'a>,
    /// Administrators get a link to the console.
    is_admin: bool,
    /// The confirmation of a change that was just made.
    done: Option<Words<'a>>,
    problem: Option<Words<'a>>,
    /// The name of the page section whose form is open.
    open: &'a str,
    /// Whether the sign-in is recent, and had a second factor if the person has one. Only then may they change how they sign in.
    may_change: bool,
    since: Words<'a>,
    until: Words<'a>,
    sessions: Vec<ShownSession<'a>>,
    apps: Vec<ShownApp<'a>>,
    app_passwords: AppPasswordSection<'a>,
    passkeys: Vec<ShownPasskey<'a>>,
    /// How many of the passkeys work at the issuer URL.
    usable_passkeys: usize,
    /// Whether passkeys are the user's only sign-in method.
    is_passkey_only: bool,
    password_changed: Option<Words<'a>>,
    /// Whether the password is that of the organisation's directory, where people also change it.
    has_directory_password: bool,
    min_password_chars: usize,
    has_app: bool,
    /// Whether a policy requires two-factor authentication of the user.
    is_required: bool,
    /// How many recovery codes are left; `None` without a second step.
    codes_left: Option<usize>,
    /// Other providers at which people may sign in.
    upstreams: Vec<&'a Upstream>,
    /// The accounts at other providers with which this person signs in.
    accounts: Vec<ShownAccount<'a>>,
}

/// An account at another provider.
pub(super) struct ShownAccount<'a> {
    pub(super) id: String,
    pub(super) provider: String,
    pub(super) name: String,
    pub(super) added: Words<'a>,
}

/// A browser in which the person is signed in.
pub(super) struct ShownSession<'a> {
    pub(super) id: String,
    pub(super) browser: Words<'a>,
    pub(super) address: Option<String>,
    pub(super) since: Words<'a>,
    is_this: bool,
}

/// An app that has access to the account.
pub(super) struct ShownApp<'a> {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) since: Words<'a>,
    pub(super) may: Vec<Words<'a>>,
}

struct ShownPasskey<'a> {
    id: String,
    name: String,
    added: Words<'a>,
    is_synced: bool,
    is_usable: bool,
}

#[derive(Template)]
#[template(path = "authenticator.html")]
struct AuthenticatorPage<'a> {
    site: Site,
    /// The login name.
    user: &'a str,
    start: Option<AuthenticatorSecret>,
    hidden: &'a str,
    /// The authorization request of an app that requires a second factor, with which the person goes on afterwards. Empty if no app sent them.
    request: &'a str,
    /// Whether the user has an enrolment ticket instead of a session.
    is_enrolment: bool,
    problem: Option<Words<'a>>,
}

/// The secret of a new authenticator app, in three forms.
struct AuthenticatorSecret {
    picture: String,
    secret: String,
    /// The `otpauth:` address, for an app on the same device.
    address: Zeroizing<String>,
}

impl AuthenticatorSecret {
    fn of(site: &Site, user: &str, started: &SetUpStarted) -> AuthenticatorSecret {
        let address = match site.name == site.host {
            true => started.address.clone(),
            false => Zeroizing::new(totp::key_uri(&site.name, user, &started.secret)),
        };
        let picture = QrCode::new(address.as_bytes()).map(|code| code.render::<svg::Color<'_>>().build());
        let picture = picture.unwrap_or_default();
        // An XML declaration is not allowed inside an HTML page.
        let picture = picture.split_once("?>").map_or(picture.as_str(), |(_, picture)| picture).to_owned();
        let secret: Vec<&str> = (0..started.secret.len()).step_by(4).map(|at| &started.secret[at..at + 4]).collect();
        AuthenticatorSecret { picture, secret: secret.join(" "), address }
    }
}

#[derive(Template)]
#[template(path = "recovery-codes.html")]
struct RecoveryCodesPage {
    site: Site,
    codes: Codes,
    /// Where the person goes on.
    next: String,
}

impl AccountPage<'_> {
    fn opens(&self, part: &str) -> bool {
        self.open == part
    }
}

/// A signed-in person on a page about their account. People without a session are sent to sign in, and come back.
pub(super) struct Person {
    pub(super) app: Pages,
    pub(super) session: Session,
    /// The browser and the network address of the request.
    place: SignInSource,
}

/// The answer to a request that cannot be served, such as a redirect to the sign-in page.
type Instead = Response;

impl Person {
    pub(super) async fn find(app: Pages, peer: SocketAddr, headers: &HeaderMap) -> Result<Person, Instead> {
        let place = app.place_of(peer.ip(), headers);
        match open(&app, headers, peer.ip().to_string()).await {
            Ok(session) => Ok(Person { app, session, place }),
            Err(none) if none.status == 401 => Err(sign_in_again(&app)),
            Err(other) => Err(not_now(&app, &other.message)),
        }
    }

    /// Changes how the person signs in, and writes a refusal to the audit log.
    async fn apply<Q, T>(&self, question: Q) -> Result<T, ApiError>
    where
        Q: Question<Answer = Result<T, AccountFault>>,
    {
        Ok(self.apply_if(Vec::new(), question).await?.0)
    }

    async fn apply_if<Q, T>(&self, preconditions: Vec<Precondition>, question: Q) -> Result<(T, Receipt), ApiError>
    where
        Q: Question<Answer = Result<T, AccountFault>>,
    {
        let actor = Actor::User(self.session.user.clone());
        let (answer, receipt) = self
            .app
            .change_own_account(&self.session.user, Conditional(preconditions, question), Some(soon()))
            .await?;
        let answer = answer?;
        if let Err(fault) = &answer {
            self.app.note_refusal(&actor, Q::NAME, self.session.user.clone(), &fault.to_string());
        }
        Ok((answer?, receipt))
    }

    /// Changes how the person signs in. That ends all their sessions, so this browser gets new cookies with the answer.
    async fn change<Q, T>(&self, question: Q) -> Result<(T, Cookies), ApiError>
    where
        Q: Question<Answer = Result<T, AccountFault>>,
    {
        let (answer, receipt) = self.apply_if(Vec::new(), question).await?;
        let actor = Actor::User(self.session.user.clone());
        self.app.tell_all_apps(&self.session.user);
        let next = self.app.ask(actor, ContinueAfter { session: self.session.clone(), receipt }, None).await?.0?;
        self.app.list_session(&next.session, self.place);
        let left_s = next.session.expires.seconds().saturating_sub(self.app.now().seconds());
        let mut cookies = Cookies::of_session(&self.app, &next.cookie, left_s);
        cookies.remember_browser(&self.app, &self.session.user).await?;
        Ok((answer, cookies))
    }

    /// Makes a change, and shows the account again with what was done. A user who is on the way to an app returns to the
    /// list of their sign-in methods instead, which leads on to the app.
    async fn change_and_show<Q>(&self, question: Q, form: &Form, done: &str) -> Response
    where
        Q: Question<Answer = Result<(), AccountFault>>,
    {
        let next = match form.get("onward").and_then(Onward::parse) {
            Some(onward) => ways_in::redirect(&self.app, Some(onward)),
            None => go(&format!("{}/ui/account?done={done}", self.app.site().root)),
        };
        match self.change(question).await {
            Ok(((), cookie)) => with(next, cookie),
            Err(error) => self.refuse(&error),
        }
    }

    fn refuse(&self, error: &ApiError) -> Response {
        match error.status {
            403 => sign_in_again(&self.app),
            503 => not_now(&self.app, &error.message),
            401 => self.again(self.app.text.account.too_late()),
            status => {
                let page = self.again(self.app.text.account.refused(&*self.app.text.say(&error.message)));
                if status == 429 { (StatusCode::TOO_MANY_REQUESTS, page).into_response() } else { page }
            }
        }
    }

    fn again(&self, problem: Words<'_>) -> Response {
        (StatusCode::BAD_REQUEST, self.page("", Some(problem))).into_response()
    }

    fn page(&self, query: &str, problem: Option<Words<'_>>) -> Response {
        self.page_with(query, problem, ProfileSection::of(&self.app, &self.app.handle.view(), &self.session.user))
    }

    fn page_with(&self, query: &str, problem: Option<Words<'_>>, section: ProfileSection<'_>) -> Response {
        let (view, now, text) = (self.app.handle.view(), self.app.now(), &*self.app.text);
        let Session { user, authenticated, expires, .. } = &self.session;
        let profile = view.user(user).map(|user| user.profile.clone()).unwrap_or_default();
        let credential = view.credential(user);
        let value = |name: &str| query.strip_prefix(name).and_then(|rest| rest.strip_prefix('='));
        let shown = |key: &&Passkey| ShownPasskey {
            id: URL_SAFE_NO_PAD.encode(&key.credential),
            name: key.name.clone(),
            added: shown_day(text, key.added),
            is_synced: key.is_synced,
            is_usable: view.is_usable_passkey(key),
        };
        render(&AccountPage {
            site: self.app.site(),
            user,
            name: profile.name.unwrap_or_else(|| view.user_name(user).to_owned()),
            email: profile.email,
            profile: section,
            is_admin: view.is_admin(user),
            done: value("done").and_then(|what| done(&self.app, what)),
            problem,
            open: value("open").unwrap_or_default(),
            may_change: self.session.may_change(&view, now),
            since: shown_moment(text, *authenticated),
            until: shown_moment(text, *expires),
            sessions: self.sessions(&view, now),
            apps: apps(text, &view, user, now),
            app_passwords: AppPasswordSection::of(&self.app, &view, &self.session),
            passkeys: view.passkeys(user).iter().map(shown).collect(),
            usable_passkeys: view.usable_passkeys(user).len(),
            is_passkey_only: view.is_passkey_only(user),
            password_changed: credential.map(|credential| shown_day(text, credential.changed)),
            has_directory_password: credential.is_some_and(Credential::is_in_directory),
            upstreams: view.upstreams().collect(),
            accounts: accounts(text, &view, user),
            min_password_chars: view.min_password_chars(),
            has_app: view.authenticator(user).is_some(),
            is_required: view.requires_two_factors(user),
            // An imported authenticator app comes without recovery codes.
            codes_left: view
                .has_second_factor(user)
                .then(|| view.recovery_codes(user).map_or(0, |codes| codes.len())),
        })
    }

    /// The person's sessions. This browser's session comes first, even if the stored list lacks it.
    fn sessions(&self, view: &View, now: Wall) -> Vec<ShownSession<'_>> {
        let (text, own) = (&*self.app.text, &self.session);
        let mut listed = view.sessions_of(&own.user, now);
        if listed.iter().all(|session| session.sid != own.sid) {
            listed.push(self.place.of(own));
        }
        listed.sort_by_key(|session| session.sid != own.sid);
        listed.iter().map(|session| shown_session(text, session, own)).collect()
    }
}

/// A session for a list that is shown to the owner of the session `own`.
pub(super) fn shown_session<'a>(text: &'a Texts, session: &ListedSession, own: &Session) -> ShownSession<'a> {
    ShownSession {
        id: session.id(),
        browser: browsers::words(text, session.browser),
        address: session.address.map(|address| address.to_string()),
        since: shown_moment(text, session.since),
        is_this: session.sid == own.sid,
    }
}

/// The accounts at other providers with which a person signs in.
pub(super) fn accounts<'a>(text: &'a Texts, view: &View, user: &str) -> Vec<ShownAccount<'a>> {
    let provider = |issuer: &str| {
        let known = view.upstreams().find(|upstream| upstream.account_issuer() == issuer);
        known.map_or(issuer, Upstream::label).to_owned()
    };
    let shown = view.upstream_identities(user).into_iter().map(|(id, account)| ShownAccount {
        id,
        provider: provider(&account.issuer),
        name: account.name.clone(),
        added: shown_day(text, account.added),
    });
    shown.collect()
}

/// The apps that have access to an account, each with its scopes in words.
pub(super) fn apps<'a>(text: &'a Texts, view: &View, user: &str, now: Wall) -> Vec<ShownApp<'a>> {
    let may = |scope: &String| {
        let description = view.get::<Scope>(scope).map(|scope| scope.description.as_str()).unwrap_or_default();
        words_of(text, scope, description).0
    };
    let shown = view.apps_of(user, now).into_iter().map(|app| {
        let ListedApp { client, name, since, mut scopes, is_device, stays_connected, .. } = app;
        scopes.extend(stays_connected.then(|| "offline_access".to_owned()));
        let mut scopes: Vec<&String> = scopes.iter().collect();
        scopes.sort_by_key(|name| place_of(name));
        let device = is_device.then(|| text.apps.device());
        let may = device.into_iter().chain(scopes.into_iter().map(may)).collect();
        ShownApp { id: client, name, since: shown_day(text, since), may }
    });
    shown.collect()
}

/// The confirmation for the parameter `done` in the address of the page.
fn done<'a>(app: &'a Pages, what: &str) -> Option<Words<'a>> {
    let text = &app.text;
    Some(match what {
        "password" => text.password.changed(),
        "app" => and_signed_out(text, text.second_steps.app_is_on()),
        "second-step" => and_signed_out(text, text.second_steps.is_off()),
        "passkey" => text.passkeys.added(),
        "session-ended" => text.sessions.ended(),
        "app-removed" => text.apps.removed(),
        "app-password-revoked" => text.app_passwords.revoked(),
        "passkey-removed" => and_signed_out(text, text.passkeys.removed()),
        "account-removed" => and_signed_out(text, text.upstreams.removed()),
        _ => return profile::done(text, what),
    })
}

/// The confirmation of a change that also ended the user's other sessions.
fn and_signed_out(text: &Texts, done: Words<'_>) -> Words<'static> {
    Words::joined([done, text.account.sessions_ended()], " ")
}

fn sign_in_again(app: &Pages) -> Response {
    go(&format!("{}/ui/sign-in?to=/ui/account", app.site().root))
}

fn with(mut response: Response, cookies: Cookies) -> Response {
    cookies.set(response.headers_mut());
    response
}

/// A timestamp for a page. A script converts it to the reader's time zone.
pub(super) fn shown_moment(text: &Texts, at: Wall) -> Words<'static> {
    Words::time(at, &moment(text, at))
}

/// The date of a timestamp, which is also shown in the reader's time zone.
pub(super) fn shown_day(text: &Texts, at: Wall) -> Words<'static> {
    Words::date(at, &day(text, at))
}

/// Formats a timestamp, such as `6 Nov 2026, 08:49 UTC`.
pub(super) fn moment(text: &Texts, at: Wall) -> Words<'_> {
    text.dates.moment(day(text, at), date::hour_and_minute(at))
}

/// Such as `6 Nov 2026`.
pub(super) fn day(text: &Texts, at: Wall) -> Words<'_> {
    let (date, text) = (date::utc(at), &text.dates);
    let month = match date.month() {
        Month::January => text.january(),
        Month::February => text.february(),
        Month::March => text.march(),
        Month::April => text.april(),
        Month::May => text.may(),
        Month::June => text.june(),
        Month::July => text.july(),
        Month::August => text.august(),
        Month::September => text.september(),
        Month::October => text.october(),
        Month::November => text.november(),
        Month::December => text.december(),
    };
    text.day(date.day().to_string(), month, date.year().to_string())
}

async fn show(
    app: Pages,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, Instead> {
    Ok(Person::find(app, peer, &headers).await?.page(&query.unwrap_or_default(), None))
}

async fn sign_out_everywhere(AccountForm(Person { app, session, .. }, _): AccountForm) -> Result<Response, Instead> {
    let question = EndSessions { user: session.user.clone() };
    match app.revoke_own_access(&session.user, question).await {
        Ok((Ok(()), _)) => {
            app.tell_all_apps(&session.user);
            Ok(leave(&app, Some(session), None).await)
        }
        Ok((Err(refusal), _)) => Err(ApiError::from(refusal).into_response()),
        Err(unavailable) => Err(not_now(&app, &unavailable.to_string())),
    }
}

/// Signs another browser out. That takes no fresh sign-in, because people who lost a device are in a hurry.
async fn end_session(AccountForm(person, form): AccountForm) -> Result<Response, Instead> {
    let (app, user) = (&person.app, &person.session.user);
    let over = || person.again(app.text.sessions.already_over());
    let sid = session_id(form.get("end").unwrap_or_default()).ok_or_else(over)?;
    let question = EndListedSession { user: user.clone(), sid };
    match app.revoke_own_access(user, question).await {
        Ok((Ok(()), _)) => {
            app.tell_apps(sid);
            Ok(go(&format!("{}/ui/account?done=session-ended", app.site().root)))
        }
        Ok((Err(_), _)) => Err(over()),
        Err(unavailable) => Err(not_now(app, &unavailable.to_string())),
    }
}

/// Takes away an app's access to the account. That takes no fresh sign-in, since nobody gains anything by it.
async fn remove_app(AccountForm(Person { app, session, .. }, form): AccountForm) -> Result<Response, Instead> {
    let question = TakeBack { user: session.user.clone(), client: form.get("remove").unwrap_or_default().to_owned() };
    match app.revoke_own_access(&session.user, question).await {
        Ok(_) => Ok(go(&format!("{}/ui/account?done=app-removed", app.site().root))),
        Err(unavailable) => Err(not_now(&app, &unavailable.to_string())),
    }
}

async fn change_password(AccountForm(person, form): AccountForm) -> Result<Response, Instead> {
    let password = Zeroizing::new(form.get("new").unwrap_or_default().to_owned());
    let refused = || person.again(new_password::refusal(&person.app, &person.session.user, &password));
    if password.len() > MAX_PASSWORD_BYTES {
        return Err(refused());
    }
    let question = ChangePassword { session: person.session.clone(), password: password.clone() };
    match person.change(question).await {
        Ok(((), cookie)) => Ok(with(go(&format!("{}/ui/account?done=password", person.app.site().root)), cookie)),
        Err(error) if error.error == "invalid" => Err(refused()),
        Err(error) => Err(person.refuse(&error)),
    }
}

/// Shows the secret for an authenticator app. Nothing is turned on before the person enters a code from it.
async fn set_up_app(AccountForm(person, form): AccountForm) -> Result<Response, Instead> {
    let request = form.get("request").unwrap_or_default();
    let (app, session) = (&person.app, person.session.clone());
    let answer = app.ask(Actor::User(session.user.clone()), SetUpAuthenticator { session }, None).await;
    let started = match answer {
        Ok((Ok(started), _)) => started,
        Ok((Err(AccountFault::SignInAgain), _)) if !request.is_empty() => return Err(go(&first_step(app, request))),
        Ok((Err(fault), _)) => return Err(person.refuse(&fault.into())),
        Err(unavailable) => return Err(not_now(app, &unavailable.to_string())),
    };
    let (site, user) = (app.site(), &person.session.user);
    let start = Some(AuthenticatorSecret::of(&site, &site.names.user(user), &started));
    let hidden = started.hidden.as_str();
    Ok(render(&AuthenticatorPage { site, user, start, hidden, request, is_enrolment: false, problem: None }))
}

async fn confirm_app(AccountForm(person, form): AccountForm) -> Result<Response, Instead> {
    let hidden = Zeroizing::new(form.get("hidden").unwrap_or_default().to_owned());
    let code = form.get("code").unwrap_or_default().to_owned();
    let question = NewAuthenticator { session: person.session.clone(), hidden: hidden.clone(), code };
    let (site, request) = (person.app.site(), form.get("request").unwrap_or_default());
    let next = after_factor(&site, request);
    match person.change(question).await {
        Ok((codes, cookie)) if codes.is_empty() && request.is_empty() => {
            Ok(with(go(&format!("{next}?done=app")), cookie))
        }
        Ok((codes, cookie)) if codes.is_empty() => {
            let text = &person.app.text;
            Ok(with(go_on(&person.app, and_signed_out(text, text.second_steps.app_is_on()), next), cookie))
        }
        Ok((codes, cookie)) => Ok(with(render(&RecoveryCodesPage { site, codes, next }), cookie)),
        Err(error) if error.error == "bad_code" => {
            let problem = Some(person.app.text.authenticator.wrong());
            let page = AuthenticatorPage {
                site,
                user: &person.session.user,
                start: None,
                hidden: &hidden,
                request,
                is_enrolment: false,
                problem,
            };
            Ok((StatusCode::BAD_REQUEST, render(&page)).into_response())
        }
        Err(error) => Err(person.refuse(&error)),
    }
}

/// The address at which people go on after they set up a second factor: the request of the app that requires one, or else the account page.
fn after_factor(site: &Site, request: &str) -> String {
    match request {
        "" => site.at("/ui/account"),
        request => site.at(&format!("/authorize?{request}")),
    }
}

/// Makes recovery codes. The first ones turn the second step on; people without an authenticator app then use a passkey for it.
async fn make_codes(AccountForm(person, form): AccountForm) -> Result<Response, Instead> {
    let request = form.get("request").unwrap_or_default();
    let question = NewRecoveryCodes { session: person.session.clone() };
    let (codes, cookie) = person.change(question).await.map_err(|error| match error.status {
        403 if !request.is_empty() => go(&first_step(&person.app, request)),
        _ => person.refuse(&error),
    })?;
    let site = person.app.site();
    let next = after_factor(&site, request);
    Ok(with(render(&RecoveryCodesPage { site, codes, next }), cookie))
}

async fn stop_second_step(AccountForm(person, form): AccountForm) -> Result<Response, Instead> {
    let question = StopSecondFactor { session: person.session.clone() };
    Ok(person.change_and_show(question, &form, "second-step").await)
}

/// Options for `navigator.credentials.create()`.
async fn ask_for_new_passkey(
    State(app): State<Arc<App>>,
    Signed(session): Signed,
    RawQuery(query): RawQuery,
) -> Result<Response, ApiError> {
    shown_user::check_query(query.as_deref(), &session.user)?;
    let options = app.ask(Actor::User(session.user.clone()), NewPasskey { session }, None).await?.0?;
    let mut response = axum::Json(options).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

/// A passkey that a browser made, and what its owner calls it.
#[derive(Deserialize)]
pub(super) struct MadePasskey {
    pub(super) name: String,
    pub(super) credential: Answer,
}

async fn add_passkey(
    app: Pages,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    Signed(session): Signed,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    Json(MadePasskey { name, credential }): Json<MadePasskey>,
) -> Result<Response, ApiError> {
    shown_user::check_query(query.as_deref(), &session.user)?;
    let person = Person { place: app.place_of(peer.ip(), &headers), app, session };
    let question = AddPasskey { session: person.session.clone(), name, answer: credential };
    person.apply(question).await?;
    let next = format!("{}/ui/account?done=passkey", person.app.site().root);
    let mut response = axum::Json(json!({ "next": next })).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

async fn remove_passkey(AccountForm(person, form): AccountForm) -> Result<Response, Instead> {
    let credential = URL_SAFE_NO_PAD.decode(form.get("remove").unwrap_or_default()).unwrap_or_default();
    let question = RemovePasskey { session: person.session.clone(), credential };
    Ok(person.change_and_show(question, &form, "passkey-removed").await)
}

/// Removes an account at another provider from the ways in which the person signs in.
async fn remove_account(AccountForm(person, form): AccountForm) -> Result<Response, Instead> {
    let account = form.get("remove").unwrap_or_default().to_owned();
    let question = UntieUpstream { session: person.session.clone(), account };
    Ok(person.change_and_show(question, &form, "account-removed").await)
}
