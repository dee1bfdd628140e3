//! The sign-in logic that passwords, second factors and passkeys share. Wrong passwords and wrong codes count towards
//! one rate limit, and every method sets the same cookies.

use std::net::IpAddr;
use std::sync::Arc;

use hyper::HeaderMap;
use hyper::header::{HeaderValue, SET_COOKIE};
use symbolon_base::telemetry::{self, SignInMethod};
use symbolon_core::admin::DuringBootstrap;
use symbolon_core::apps::saml::requests_second_factor;
use symbolon_core::login::session::amr;
use symbolon_core::login::webauthn::PublicKeyCredential;
use symbolon_core::login::{
    AddPasskeyByLink, DemandSecondFactor, EnrolmentProof, FactorProof, FirstFactorResult, IssueBrowserSession,
    IssuedSession, LogIn, LogInWithPasskey, LoginFault, OpenSession, ReadEnrolment, ReadTicket, RenewSession,
    RenewedSession, SecondFactorOptions, Session, SetPasswordByLink, TRUSTED_BROWSER_TTL_MS, TrustBrowser,
    VerifySecondFactor, audit_user_name,
};
use symbolon_core::oauth::{IsKnownBrowser, RememberBrowser};
use symbolon_core::request::{Actor, Question, WriteConcern, try_from_view};
use symbolon_core::state::DenialReason;
use zeroize::Zeroizing;

use super::attribution::{self, AttributedRequest};
use super::enrolment::ENROLMENT_COOKIE;
use super::guesses::LimitedAttempt;
use crate::app::App;
use crate::app::cookies::find_cookie;
use crate::middleware::error::ApiError;
use crate::middleware::read::brief_write_concern;
use crate::session::{read_session_cookie, session_cookie};

/// The cookie that marks a browser in which a user has signed in before, and its lifetime.
const KNOWN_BROWSER_COOKIE: &str = "symbolon_browser";
const BROWSER_MAX_AGE_S: u64 = 365 * 24 * 3600;
/// The cookie that leads from the first factor to the second, and how long it stays.
pub(crate) const TICKET_COOKIE: &str = "symbolon_ticket";
pub(crate) const TICKET_MAX_AGE_S: u64 = 5 * 60;
/// The cookie that binds a passkey's challenge to the browser, if the passkey is the first step of a sign-in.
pub(crate) const PASSKEY_COOKIE: &str = "symbolon_passkey";
/// The cookie that accompanies a ticket if the user selected "Stay signed in".
const STAY_SIGNED_IN_COOKIE: &str = "symbolon_stays";
/// The cookie of a browser that a user trusts.
const TRUSTED_BROWSER_COOKIE: &str = "symbolon_trusted";
/// The query of the sign-in page after the first setup, for which that page says that the setup worked. `/ui/`
/// redirects without its query, so no bookmark of the overview brings the message back.
pub const AFTER_SETUP_QUERY: &str = "to=/ui/?done=setup";

/// The request context of a sign-in.
#[derive(Clone, Copy)]
pub(crate) struct SignInContext<'a> {
    pub(crate) app: &'a Arc<App>,
    pub(crate) address: IpAddr,
    pub(crate) headers: &'a HeaderMap,
    pub(crate) session_kind: SessionKind,
}

/// The kind of session that a sign-in opens.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SessionKind {
    /// A program logs in through the API.
    ApiClient,
    /// A program exchanges a password for tokens, and gets no cookie.
    Tokens,
    /// A user signs in on a page.
    Browser,
    /// A user signs in on a page, and selects "Stay signed in".
    Persistent,
}

impl<'a> SignInContext<'a> {
    pub(crate) fn in_browser(app: &'a Arc<App>, address: IpAddr, headers: &'a HeaderMap) -> SignInContext<'a> {
        SignInContext { app, address, headers, session_kind: SessionKind::Browser }
    }

    pub(crate) fn for_api_client(app: &'a Arc<App>, address: IpAddr, headers: &'a HeaderMap) -> SignInContext<'a> {
        SignInContext { app, address, headers, session_kind: SessionKind::ApiClient }
    }

    pub(crate) fn for_tokens(app: &'a Arc<App>, address: IpAddr, headers: &'a HeaderMap) -> SignInContext<'a> {
        SignInContext { app, address, headers, session_kind: SessionKind::Tokens }
    }

    /// The same context, with a persistent session if the user selected "Stay signed in": on this page, or before the
    /// second factor.
    pub(crate) fn with_stay_signed_in(self, is_ticked: bool) -> SignInContext<'a> {
        if is_ticked { SignInContext { session_kind: SessionKind::Persistent, ..self } } else { self }
    }

    /// Whether the box to stay signed in was ticked at the first step of the sign-in that this browser is in.
    pub(crate) fn chose_stay_signed_in(self) -> bool {
        self.read_cookie(STAY_SIGNED_IN_COOKIE)
            .zip(self.read_cookie(TICKET_COOKIE))
            .is_some_and(|(mark, ticket)| *mark == ticket_suffix(&ticket))
    }
}

impl App {
    /// The cookie that carries the "Stay signed in" choice to the second factor page.
    pub(crate) fn stay_signed_in_cookie(&self, ticket: &str) -> HeaderValue {
        self.set_cookie(&self.cookie_name(STAY_SIGNED_IN_COOKIE), ticket_suffix(ticket), "Strict", TICKET_MAX_AGE_S)
    }
}

/// The end of a ticket. It binds [`STAY_SIGNED_IN_COOKIE`] to one sign-in, so that the browser's next user does not inherit the
/// choice.
fn ticket_suffix(ticket: &str) -> &str {
    ticket.get(ticket.len().saturating_sub(16)..).unwrap_or_default()
}

/// The outcome of one step of a sign-in.
pub(crate) enum SignInStep {
    /// The user is signed in.
    Complete(Session, Cookies),
    /// The user must still present a second factor, with this ticket.
    NeedsSecondFactor(Zeroizing<String>),
}

/// The result of a sign-in step. The inner error is about the user's credentials. The outer one is about the request:
/// too many attempts, or an unavailable node.
type SignInResult<T> = Result<Result<T, LoginFault>, ApiError>;

impl SignInContext<'_> {
    /// Checks a password, unless too many were wrong.
    pub(crate) async fn log_in(self, username: &str, password: Zeroizing<String>) -> SignInResult<SignInStep> {
        // Wrong guesses count against the resolved user, whichever spelling, alias or email address was typed.
        let user = self.app.handle.view().resolve_login_name(username);
        let request = LogIn { username: username.to_owned(), password };
        let result = match self.session_kind {
            SessionKind::ApiClient | SessionKind::Tokens => {
                // `node bootstrap` signs in through the API, before a joining node has imported its users file.
                self.check_credential(&user, DuringBootstrap(request), None).await
            }
            SessionKind::Browser | SessionKind::Persistent => self.check_credential(&user, request, None).await,
        };
        if let Some(cause) = failure_label(&result) {
            self.app.metrics.count_sign_in(self.app.password_method(&user), cause);
        }
        Ok(match result? {
            Ok(FirstFactorResult::In(logged_in)) => Ok(self.complete_sign_in(logged_in, LogIn::NAME).await?),
            Ok(FirstFactorResult::Half(ticket)) => Ok(SignInStep::NeedsSecondFactor(ticket.0)),
            Err(fault) => Err(fault),
        })
    }

    /// Checks a code that follows a password, unless too many were wrong.
    pub(crate) async fn verify_code(
        self,
        ticket: Zeroizing<String>,
        code: Zeroizing<String>,
    ) -> SignInResult<SignInStep> {
        let user = match self.read_ticket(ticket.clone()).await? {
            Ok(SecondFactorOptions { user, .. }) => user,
            Err(fault) => return Ok(Err(fault)),
        };
        let proof = FactorProof::Code(code);
        let kind = proof.kind();
        // Replicate that the code was used before the user is signed in.
        let result = self
            .check_credential(
                &user,
                AttributedRequest(user.clone(), VerifySecondFactor { ticket, proof }),
                Some(brief_write_concern()),
            )
            .await;
        self.app.metrics.count_second_factor(kind, failure_label(&result).unwrap_or(telemetry::OK));
        Ok(match result? {
            Ok(logged_in) => Ok(self.complete_sign_in(logged_in, VerifySecondFactor::NAME).await?),
            Err(fault) => Err(fault),
        })
    }

    /// Signs a user in without a second factor if their browser is trusted; `None` if it is not, or if the request
    /// with this query needs the factor itself.
    pub(crate) async fn try_trusted_browser(
        self,
        query: &str,
        ticket: Zeroizing<String>,
    ) -> Result<Option<SignInStep>, ApiError> {
        let Some(presented) = self.read_cookie(TRUSTED_BROWSER_COOKIE) else { return Ok(None) };
        if requests_second_factor(&self.app.handle.view(), query) {
            return Ok(None);
        }
        let proof = FactorProof::TrustedBrowser(presented);
        let kind = proof.kind();
        match self.app.execute(self.actor(), VerifySecondFactor { ticket, proof }, None).await?.0 {
            Ok(logged_in) => {
                self.app.metrics.count_second_factor(kind, telemetry::OK);
                self.complete_sign_in(logged_in, LogIn::NAME).await.map(Some)
            }
            Err(_) => Ok(None),
        }
    }

    /// Verifies a passkey assertion, and signs its owner in. Its challenge is bound to the cookie with this name.
    pub(crate) async fn log_in_with_passkey(
        self,
        cookie: &str,
        result: PublicKeyCredential,
    ) -> SignInResult<SignInStep> {
        let browser = self.read_cookie(cookie).unwrap_or_default();
        let owner = self.app.handle.view().passkey(&result.id).map(|key| key.owner.clone()).unwrap_or_default();
        let request = AttributedRequest(owner.clone(), LogInWithPasskey { browser, answer: result });
        let result =
            self.app.execute(self.actor(), request, Some(brief_write_concern())).await.map(|(result, _)| result);
        let result = result.map_err(ApiError::from);
        if let Some(cause) = failure_label(&result) {
            self.app.metrics.count_sign_in(SignInMethod::Passkey, cause);
        }
        match result? {
            Ok(logged_in) => {
                if self.app.first_factor_method(&logged_in.session) != SignInMethod::Passkey {
                    self.app.metrics.count_second_factor("passkey", telemetry::OK);
                }
                Ok(Ok(self.complete_sign_in(logged_in, LogInWithPasskey::NAME).await?))
            }
            Err(fault) => {
                self.app.audit_refusal_message(&self.actor(), LogInWithPasskey::NAME, owner, &fault.message());
                Ok(Err(fault))
            }
        }
    }

    /// Reads the ticket of the first factor: whose it is, and which second factors they have.
    pub(crate) async fn read_ticket(self, ticket: Zeroizing<String>) -> SignInResult<SecondFactorOptions> {
        Ok(self.app.execute(self.actor(), ReadTicket { ticket }, None).await?.0)
    }

    /// Whether this is a valid enrolment ticket.
    pub(crate) async fn is_enrolment_ticket(self, ticket: &Zeroizing<String>) -> bool {
        let request = ReadEnrolment(EnrolmentProof { ticket: ticket.clone(), link: None });
        matches!(self.app.execute(self.actor(), request, None).await, Ok((Ok(_), _)))
    }

    /// Checks a password for an API. A user who must set up a second factor is refused, because that needs a browser.
    pub(crate) async fn log_in_via_api(
        self,
        username: &str,
        password: Zeroizing<String>,
    ) -> Result<SignInStep, ApiError> {
        let step = self.log_in(username, password).await??;
        if let SignInStep::NeedsSecondFactor(ticket) = &step
            && self.is_enrolment_ticket(ticket).await
        {
            let how =
                "a policy requires two-factor authentication for this user: sign in with a browser to set it up";
            return Err(ApiError::new(403, "enrollment_required", how));
        }
        Ok(step)
    }

    /// Deletes the cookies of this browser's unfinished sign-in. Only a sign-in or a sign-out does that, because the
    /// browser's tabs share them.
    pub(crate) fn delete_unfinished_sign_in(self) -> impl Iterator<Item = HeaderValue> {
        let names = [TICKET_COOKIE, PASSKEY_COOKIE, ENROLMENT_COOKIE].into_iter();
        let present = names.filter(move |name| self.read_cookie(name).is_some());
        present.map(move |name| self.app.set_cookie(&self.app.cookie_name(name), "", "Strict", 0))
    }

    /// Reads one of this server's cookies from the request. See [`App::read_cookie`] for the `__Host-` prefix.
    pub(crate) fn read_cookie(self, name: &str) -> Option<Zeroizing<String>> {
        self.app.read_cookie(self.headers, name)
    }

    pub(crate) fn actor(self) -> Actor {
        Actor::Anonymous(self.address.to_string())
    }

    /// Checks a password or a code, and counts it if it is wrong.
    async fn check_credential<Q, T>(self, user: &str, request: Q, concern: Option<WriteConcern>) -> SignInResult<T>
    where
        Q: Question<Answer = Result<T, LoginFault>>,
        T: Send + 'static,
    {
        let app = self.app;
        let known = self.known_browser(user).await?;
        let Some(reservation) = app.reserve_guess(user, known, self.address).await? else {
            let reason = "too many incorrect passwords or codes for this user or from this IP address: wait a few \
                 minutes, or use another browser in which the user has signed in before";
            app.audit_refusal(&self.actor(), Q::NAME, audit_user_name(&app.handle.view(), user), reason);
            return Err(ApiError::new(429, "too_many_guesses", reason));
        };
        let (result, _) = app.execute(self.actor(), LimitedAttempt(request, reservation), concern).await?;
        if let Err(fault) = &result {
            let view = app.handle.view();
            let name = audit_user_name(&view, user);
            // The caller does not learn that an account is disabled, but administrators see it in the audit log.
            let is_disabled =
                *fault == LoginFault::BadCredentials && view.user(&name).is_some_and(|user| user.is_disabled);
            let reason = if is_disabled {
                DenialReason::Disabled.name().to_owned()
            } else {
                attribution::failure_reason(&view, user, *fault)
            };
            app.audit_refusal(&self.actor(), Q::NAME, name, &reason);
        }
        Ok(result)
    }

    /// The cookie of a browser with which this user signed in before.
    async fn known_browser(self, user: &str) -> Result<Option<String>, ApiError> {
        let Some(presented) = find_cookie(self.headers, KNOWN_BROWSER_COOKIE) else { return Ok(None) };
        let request = IsKnownBrowser { cookie: Zeroizing::new(presented.to_owned()), user: user.to_owned() };
        let is_known = self.app.execute(self.actor(), request, None).await?.0;
        Ok(is_known.then(|| presented.to_owned()))
    }

    /// Ends a sign-in: writes it to the audit log, lists the session, and makes the cookies. A sign-in that has just
    /// added its user to a group may fall under a policy, and then continues with a ticket instead.
    pub(crate) async fn complete_sign_in(
        self,
        logged_in: IssuedSession,
        how: &'static str,
    ) -> Result<SignInStep, ApiError> {
        let app = self.app;
        if !logged_in.session.meets_policy(&app.handle.view()) {
            let request = DemandSecondFactor { session: logged_in.session, is_permitted: false };
            return Ok(SignInStep::NeedsSecondFactor(app.execute(self.actor(), request, None).await?.0?.0));
        }
        let logged_in = match self.session_kind {
            SessionKind::ApiClient | SessionKind::Tokens => logged_in,
            kind @ (SessionKind::Browser | SessionKind::Persistent) => {
                let stays = kind == SessionKind::Persistent;
                let request = IssueBrowserSession { session: logged_in.session, stays };
                app.execute(self.actor(), request, None).await?.0?
            }
        };
        let IssuedSession { cookie, session } = self.renew_or_replace_session(logged_in).await?;
        let remaining_s = session.expires.seconds().saturating_sub(app.now().seconds());
        let mut cookies =
            Cookies::new(app, &cookie, remaining_s, session.stays || self.session_kind == SessionKind::ApiClient);
        // After a link and a second factor, the sign-in is complete only when the link is used.
        if !session.is_only_for_link() {
            app.audit_sign_in(&self.actor(), how, &session);
            app.add_to_session_list(&session, app.sign_in_source(self.address, self.headers));
            let is_link = [SetPasswordByLink::NAME, AddPasskeyByLink::NAME].contains(&how);
            let method = if is_link { SignInMethod::Link } else { app.first_factor_method(&session) };
            app.metrics.count_sign_in(method, telemetry::OK);
            // A valid cookie is not replaced, because a new one would reset its count of wrong guesses.
            if self.known_browser(&session.user).await?.is_none() {
                cookies.remember_browser(app, &session.user).await?;
            }
        }
        cookies.0.extend(self.delete_unfinished_sign_in());
        Ok(SignInStep::Complete(session, cookies))
    }

    /// Continues the session whose cookie came with the request, or else ends it.
    async fn renew_or_replace_session(self, logged_in: IssuedSession) -> Result<IssuedSession, ApiError> {
        let Some(former) = read_session_cookie(self.app, self.headers) else { return Ok(logged_in) };
        let actor = Actor::User(logged_in.session.user.clone());
        let request = RenewSession { session: logged_in.session, former };
        let RenewedSession { logged_in, replaced } = self.app.execute(actor, request, None).await?.0?;
        // A program may keep the cookies of several users, so only a browser loses the former one.
        let is_browser = matches!(self.session_kind, SessionKind::Browser | SessionKind::Persistent);
        if let Some(replaced) = replaced.filter(|_| is_browser) {
            self.app.end_session(replaced).await?;
        }
        Ok(logged_in)
    }
}

/// The API error name for a failed sign-in.
fn failure_label<T>(result: &SignInResult<T>) -> Option<&'static str> {
    match result {
        Ok(Ok(_)) => None,
        Ok(Err(fault)) => Some(ApiError::from(*fault).error),
        Err(error) => Some(error.error),
    }
}

/// The cookies that a browser gets after a sign-in; that of the session comes first.
pub(crate) struct Cookies(Vec<HeaderValue>);

impl Cookies {
    /// Without "Stay signed in" the session cookie has no lifetime, so the browser discards it when it closes.
    fn new(app: &App, cookie: &str, remaining_s: u64, stays: bool) -> Cookies {
        Cookies(vec![session_cookie(app, cookie, stays.then_some(remaining_s))])
    }

    /// Replaces the session cookie outside a sign-in. The cookie itself records whether the user stays signed in.
    pub(crate) fn for_session(app: &App, cookie: &str, remaining_s: u64) -> Cookies {
        let request = OpenSession { cookie: Zeroizing::new(cookie.to_owned()) };
        let session = try_from_view(&request, &app.handle.view(), app.clock.now(), &app.crypto).and_then(Result::ok);
        Cookies::new(app, cookie, remaining_s, session.is_some_and(|session| session.stays))
    }

    /// Adds the cookie of a known browser, whose wrong guesses are counted separately.
    pub(crate) async fn remember_browser(&mut self, app: &App, user: &str) -> Result<(), ApiError> {
        let request = RememberBrowser { user: user.to_owned() };
        let browser = app.execute(Actor::User(user.to_owned()), request, None).await?.0;
        self.0.extend(browser.map(|value| app.set_cookie(KNOWN_BROWSER_COOKIE, &value, "Lax", BROWSER_MAX_AGE_S)));
        Ok(())
    }

    /// Adds the cookie of a trusted browser, in which no second factor is asked for.
    pub(crate) async fn trust_browser(&mut self, app: &App, user: &str) -> Result<(), ApiError> {
        let request = TrustBrowser { user: user.to_owned() };
        let trusted = app.execute(Actor::User(user.to_owned()), request, None).await?.0;
        let name = app.cookie_name(TRUSTED_BROWSER_COOKIE);
        self.0.extend(trusted.map(|value| app.set_cookie(&name, &value, "Strict", TRUSTED_BROWSER_TTL_MS / 1000)));
        Ok(())
    }

    /// Adds the deletion of cookies, each given by its name and its `SameSite` attribute.
    pub(crate) fn delete(&mut self, app: &App, cookies: &[(&str, &str)]) {
        self.0
            .extend(cookies.iter().map(|(name, same_site)| app.set_cookie(&app.cookie_name(name), "", same_site, 0)));
    }

    pub(crate) fn append_to(self, headers: &mut HeaderMap) {
        for cookie in self.0 {
            headers.append(SET_COOKIE, cookie);
        }
    }
}

impl App {
    /// The first factor of a session.
    fn first_factor_method(&self, session: &Session) -> SignInMethod {
        match session.amr.first().map(String::as_str) {
            Some(amr::UPSTREAM) => SignInMethod::Provider,
            Some(amr::KERBEROS) => SignInMethod::Kerberos,
            Some(amr::HARDWARE_KEY | amr::SOFTWARE_KEY) => SignInMethod::Passkey,
            _ => self.password_method(&session.user),
        }
    }

    /// Whether this server or the directory checks a user's password. The directory also has users who are unknown
    /// here.
    fn password_method(&self, user: &str) -> SignInMethod {
        let view = self.handle.view();
        let is_local = view.credential(user).is_some_and(|credential| !credential.is_in_directory());
        if view.directory().is_none() || is_local { SignInMethod::Password } else { SignInMethod::Directory }
    }
}
