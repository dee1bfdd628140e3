//! Workload operations in which users sign in, sign out and change their passwords.

use hyper::Method;
use symbolon_core::admin::EndSession;
use symbolon_core::login::*;
use symbolon_core::oauth::{IsKnownBrowser, RememberBrowser};
use symbolon_core::state::Activity;

use super::factors::{TRUSTED_BROWSER, second_factor};
use super::*;
use crate::client::http::with_json;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("sign-in", 6, "USER signs in", |cx| Box::pin(async { sign_in(cx, cx.user).await.map(drop) }))
        .routine()
        .for_users(USERS),
    operation("mistype", 2, "USER mistypes their credentials", |cx| Box::pin(enter_wrong_password(cx)))
        .routine()
        .for_users(LOCAL_USERS),
    operation("sign-out", 3, "USER signs out", |cx| Box::pin(sign_out(cx))).for_users(USERS),
    operation("change-password", 1, "USER changes their password", |cx| Box::pin(change_password(cx)))
        .for_users(LOCAL_USERS),
];

pub(super) static PASSWORD: CredentialType = CredentialType::secret("password", |cx, it| {
    Box::pin(async { enter_password(cx, it.user, &it.secret, &Browser::default()).await.map(drop) })
});

/// A browser session. The credential's details record whether the user entered a second factor.
pub(super) static SESSION: CredentialType = CredentialType::new("session", CredentialKind::Session, |cx, it| {
    Box::pin(async {
        match cx.is_http() {
            true => {
                cx.browse(it, get(cx.choose(&["/api/auth/session", "/ui/account", "/ui/my-apps"]))).await.map(drop)
            }
            false => cx.open_session(it).await.map(drop),
        }
    })
});

/// The right of a new session to change how its user signs in.
static RECENT_SIGN_IN: CredentialType = CredentialType::secret("permission to change sign-in methods", |cx, it| {
    Box::pin(async { cx.try_execute(SetUpAuthenticator { session: cx.open_session(it).await? }).await.map(drop) })
})
.probe_only();

static KNOWN_BROWSER: CredentialType =
    CredentialType::new("known browser", CredentialKind::KnownBrowser, |cx, it| {
        Box::pin(async {
            let is_known =
                cx.execute(IsKnownBrowser { cookie: it.secret.clone().into(), user: it.user.into() }).await?;
            // Such a node returns 503 for the sign-in that carries the cookie.
            if !is_known && !cx.snapshot().view.may(Activity::Validate) {
                return Err(OperationError::Unavailable("the node does not validate".into()));
            }
            refuse_unless(is_known, "the browser has no allowance of its own")
        })
    })
    .probe_only();

/// The state of a browser during a sign-in.
#[derive(Default)]
pub(super) struct Browser {
    pub stays: bool,
    /// Whether the user has just proved a factor, which a provider's existing session does not show.
    pub is_present: bool,
    pub trusted: Option<Arc<Credential>>,
    /// The session that the browser already has, and that a new cookie continues.
    pub former: Option<Arc<Credential>>,
}

/// The result of a first factor.
pub(super) enum SignInProgress {
    Session(String),
    /// Empty if the user must enroll a second factor.
    Ticket(String),
}

impl Credential {
    pub(in crate::workload) fn is_mfa(&self) -> bool {
        *self.details()
    }

    /// Makes the credential end with a session.
    pub(super) fn bound_to_session(self, session: &Credential) -> Credential {
        let deadline = Some((session.event, session.lifetime_s.clone()));
        Credential { deadline, ..self.revoked_with([session.scope()]) }
    }
}

impl Browser {
    pub fn cookie(&self) -> Option<String> {
        let trusted = self.trusted.iter().map(|trusted| format!("symbolon_trusted={}", trusted.secret));
        let session = self.former.iter().map(|session| format!("symbolon_session={}", session.secret));
        trusted.chain(session).reduce(|cookies, next| cookies + "; " + &next)
    }

    /// Continues after the core has accepted a first factor, as the sign-in page does.
    pub(crate) async fn after_first_factor(&self, cx: &Client, passed: FirstFactorResult) -> Outcome<SignInProgress> {
        let mut logged_in = match (passed, &self.trusted) {
            (FirstFactorResult::In(logged_in), _) => logged_in,
            (FirstFactorResult::Half(Ticket(ticket)), None) => return Ok(SignInProgress::Ticket(ticket.to_string())),
            (FirstFactorResult::Half(Ticket(ticket)), Some(trusted)) => {
                let proof = FactorProof::TrustedBrowser(trusted.secret.clone().into());
                let answer = cx.execute(VerifySecondFactor { ticket: ticket.clone(), proof }).await;
                let Ok(Ok(logged_in)) = answer else { return Ok(SignInProgress::Ticket(ticket.to_string())) };
                logged_in
            }
        };
        if self.stays {
            logged_in = cx.try_execute(IssueBrowserSession { session: logged_in.session, stays: true }).await?;
        }
        Ok(SignInProgress::Session(logged_in.cookie.to_string()))
    }
}

pub(super) fn progress_from_page(page: &Page) -> Outcome<SignInProgress> {
    let ticket = page.cookie("symbolon_ticket").or(page.leads_to("/ui/sign-in/enroll").then(String::new));
    let progress =
        page.cookie("symbolon_session").map(SignInProgress::Session).or(ticket.map(SignInProgress::Ticket));
    progress.ok_or_else(|| OperationError::Refused(page.redacted_summary()))
}

impl Client {
    /// A session of the user, who signs in if necessary.
    pub(super) async fn session_of(&self, user: &'static str) -> Outcome<Arc<Credential>> {
        match self.latest_usable(&SESSION, user) {
            Ok(session) if !self.one_in(4) => Ok(session),
            _ => Box::pin(sign_in(self, user)).await,
        }
    }

    /// Signs in from a new browser, so that the session may change the user's sign-in methods.
    pub(super) async fn sign_in_with_all_factors(&self, user: &'static str) -> Outcome<Arc<Credential>> {
        Box::pin(sign_in_from(self, user, Browser { is_present: true, ..Browser::default() })).await
    }

    pub(super) async fn open_session(&self, session: &Credential) -> Outcome<Session> {
        self.try_execute(OpenSession { cookie: session.secret.clone().into() }).await
    }

    /// Sends a request with a session cookie. A redirect to the sign-in page is a refusal.
    pub(super) async fn browse(&self, session: &Credential, request: HttpRequest) -> Outcome<Page> {
        let page = self
            .send(HttpRequest { cookie: Some(format!("symbolon_session={}", session.secret)), ..request })
            .await?;
        refuse_unless(!page.leads_to("/ui/sign-in"), "the browser is sent to the sign-in page").map(|()| page)
    }

    /// A new session without a sign-in, for a probe of a credential that is used only together with one.
    pub(super) fn synthetic_session(&self, user: &str) -> Outcome<IssuedSession> {
        let sealed =
            self.snapshot().call_core(|on| session::issue_session(on, user, on.state.user(user)?.sub, &["pwd"]));
        let (cookie, session) =
            sealed.ok_or_else(|| OperationError::Inconclusive("the user cannot sign in".into()))?;
        Ok(IssuedSession { cookie, session })
    }

    pub(super) fn issue_session(
        &self,
        user: &'static str,
        cookie: &str,
        browser: &Browser,
        is_mfa: bool,
    ) -> Arc<Credential> {
        let session = SESSION
            .issued_to(user, cookie)
            .ends_with_sessions()
            .requires(meets_policy(user, is_mfa))
            .with_details(is_mfa);
        let continues = browser.former.as_ref().map(|former| former.continues.unwrap_or(former.number));
        let session = Credential { continues, ..session };
        // A node that lacks the record of an exposure rejects the session if its user has a role.
        let is_unexposed = Condition::from(self.expected_value(is_exposed(user)) == Some(false));
        let session = session.requires(is_unexposed.clone() | has_no_role(user) | UNKNOWN);
        self.response_implies(!is_disabled(user) & meets_policy(user, is_mfa), "a session is opened");
        let session = self.record_issued(match browser.stays {
            true => session.with_lifetime(29 * DAY_S),
            false => session.with_lifetime_range(general_settings::session_lifetime_s(self)),
        });
        let opened = self.snapshot().evaluate(OpenSession { cookie: cookie.to_owned().into() });
        if opened.is_ok_and(|session| session.authenticated.seconds().abs_diff(self.now().wall.seconds()) < MINUTE_S)
        {
            self.response_implies(
                (browser.is_present || is_mfa).into(),
                "auth_time is renewed without any proof from the user",
            );
        }
        // "Changing a sign-in method requires a sign-in with all factors within five minutes." A provider reports the
        // time of the first factor.
        let has_all_factors = Condition::from(is_mfa) | !has_factor(user) | UNKNOWN;
        let is_fresh = Condition::from(browser.is_present || is_mfa && user != UPSTREAM_USER)
            | Condition::from(is_mfa) & UNKNOWN;
        let recent = RECENT_SIGN_IN.issued_to(user, cookie).revoked_with(session.scopes.clone());
        let condition = session.condition.clone() & is_fresh & has_all_factors & (is_unexposed | UNKNOWN);
        self.record_issued(recent.requires(condition).with_lifetime(5 * MINUTE_S));
        session
    }
}

pub(super) async fn enter_password(
    cx: &Client,
    name: &str,
    password: &str,
    browser: &Browser,
) -> Outcome<SignInProgress> {
    if !cx.is_http() {
        let passed = cx.try_execute(LogIn { username: name.into(), password: password.to_owned().into() }).await?;
        return browser.after_first_factor(cx, passed).await;
    }
    let fields = [("username", name), ("password", password), ("stay", "on")];
    let form = post_form("/ui/sign-in", &fields[..2 + usize::from(browser.stays)]);
    progress_from_page(&cx.send(HttpRequest { cookie: browser.cookie(), ..form }).await?)
}

pub(super) async fn sign_in(cx: &Client, user: &'static str) -> Outcome<Arc<Credential>> {
    let trusted = cx.latest_usable(&TRUSTED_BROWSER, user).ok().filter(|_| !cx.one_in(3));
    let stays = user != UPSTREAM_USER && cx.one_in(2);
    sign_in_from(cx, user, Browser { stays, is_present: true, trusted, former: None }).await
}

async fn sign_in_from(cx: &Client, user: &'static str, mut browser: Browser) -> Outcome<Arc<Credential>> {
    let progress = match user {
        UPSTREAM_USER => providers::sign_in_at_provider(cx, &mut browser, false).await?,
        DIRECTORY_USER => providers::sign_in_at_directory(cx, &browser).await?,
        _ => {
            let password = cx
                .latest_usable(&PASSWORD, user)
                .or_else(|_| cx.pick_credential(|it| it.of.name == PASSWORD.name && it.user == user))?;
            let name = cx.choose(&[user.to_owned(), format!("{user} ").to_uppercase()]);
            cx.request_with(&password)
                .otherwise_succeeds()
                .send(enter_password(cx, &name, &password.secret, &browser))
                .await?
        }
    };
    let session = match progress {
        SignInProgress::Session(cookie) => {
            cx.response_implies(!has_factor(user) | browser.trusted.is_some().into(), "one factor opens a session");
            cx.issue_session(user, &cookie, &browser, false)
        }
        SignInProgress::Ticket(ticket) => {
            cx.response_implies(has_factor(user) | !meets_policy(user, false), "a second factor is demanded");
            second_factor(cx, user, &ticket).await?
        }
    };
    if cx.one_in(4)
        && let Some(cookie) = cx.request().send(cx.execute(RememberBrowser { user: user.into() })).await?
    {
        let known = KNOWN_BROWSER.issued_to(user, cookie).revoked_with([cluster_scope(), sessions(user)]);
        cx.record_issued(known.requires(is_active(user) | UNKNOWN));
    }
    Ok(session)
}

async fn enter_wrong_password(cx: &Client) -> Outcome {
    let (name, browser) = (cx.choose(&[cx.user, cx.user, "unknown"]), Browser::default());
    cx.retitle(if name == cx.user { "USER mistypes their password" } else { "USER mistypes their name" });
    let request = cx.request().needs(false.into()).counts_as_guess();
    report_refusal(cx, request.send(enter_password(cx, name, "a wrong password", &browser)).await)
}

async fn sign_out(cx: &Client) -> Outcome {
    end_session(cx, &cx.session_of(cx.user).await?).await
}

pub(super) async fn end_session(cx: &Client, session: &Arc<Credential>) -> Outcome {
    let send = async {
        if cx.is_http() {
            let requests =
                [post_form("/ui/sign-out", &[]), with_json(Method::POST, "/api/auth/logout", &Value::Null)];
            return cx.browse(session, cx.choose(&requests)).await.map(drop);
        }
        let Session { sid, expires, .. } = cx.open_session(session).await?;
        cx.try_execute(EndSession { sid, expires: Some(expires) }).await
    };
    cx.request_with(session).hides_refusal().revokes([session.scope()]).send(send).await
}

async fn change_password(cx: &Client) -> Outcome {
    let (session, secret) = (cx.session_of(cx.user).await?, cx.new_password());
    let send = async {
        match cx.is_http() {
            true => cx.browse(&session, post_form("/ui/account/password", &[("new", &secret)])).await.map(drop),
            false => {
                cx.try_execute(ChangePassword {
                    session: cx.open_session(&session).await?,
                    password: secret.clone().into(),
                })
                .await
            }
        }
    };
    cx.request_with(&session).sets_password(cx.user).send(send).await?;
    cx.issue_password(cx.user, &secret);
    Ok(())
}
