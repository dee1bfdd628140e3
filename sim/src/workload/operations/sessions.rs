//! Users sign in and out, and change their passwords.

use hyper::Method;
use symbolon_core::admin::EndSession;
use symbolon_core::login::*;
use symbolon_core::oauth::{IsKnownBrowser, RememberBrowser};

use super::factors::{TRUSTED_BROWSER, second_factor};
use super::*;
use crate::scripts::http::with_json;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("sign-in", 6, "USER signs in", |cx| Box::pin(async { sign_in(cx, cx.user).await.map(drop) }))
        .routine()
        .users(USERS),
    operation("mistype", 2, "USER mistypes their name or password", |cx| Box::pin(mistype(cx)))
        .routine()
        .users(LOCAL_USERS),
    operation("sign-out", 3, "USER signs out", |cx| Box::pin(sign_out(cx))).users(USERS),
    operation("change-password", 1, "USER changes their password", |cx| Box::pin(change_password(cx)))
        .users(LOCAL_USERS),
];

pub(super) static PASSWORD: CredentialType = CredentialType::secret("password", |cx, it| {
    Box::pin(async { enter_password(cx, it.user, &it.secret, &Browser::default()).await.map(drop) })
});

/// Its details are whether the user entered a second factor.
pub(super) static SESSION: CredentialType = CredentialType::new("session", CredentialKind::Session, |cx, it| {
    Box::pin(async {
        match cx.is_http() {
            true => {
                cx.browse(it, get(cx.one_of(&["/api/auth/session", "/ui/account", "/ui/my-apps"]))).await.map(drop)
            }
            false => cx.open(it).await.map(drop),
        }
    })
});

/// The right of a new session to change how its user signs in.
static FRESHNESS: CredentialType = CredentialType::secret("permission to change sign-in methods", |cx, it| {
    Box::pin(async { cx.decide(SetUpAuthenticator { session: cx.open(it).await? }).await.map(drop) })
})
.probe_only();

static KNOWN_BROWSER: CredentialType =
    CredentialType::new("known browser", CredentialKind::KnownBrowser, |cx, it| {
        Box::pin(async {
            let is_known = cx.ask(IsKnownBrowser { cookie: it.secret.clone().into(), user: it.user.into() }).await?;
            is_known
                .then_some(())
                .ok_or_else(|| OperationError::Inconclusive("the browser has no allowance of its own".into()))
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
}

/// The result of a first factor.
pub(super) enum Progress {
    Session(String),
    /// Empty if the user must enroll a second factor.
    Ticket(String),
}

impl Credential {
    pub(in crate::workload) fn is_mfa(&self) -> bool {
        *self.details()
    }

    /// Makes the credential end with a session.
    pub(super) fn during(self, session: &Credential) -> Credential {
        Credential { expires_with: Some(session.number), ..self.ends_with([session.scope()]) }
    }
}

impl Browser {
    pub fn cookie(&self) -> Option<String> {
        self.trusted.as_ref().map(|trusted| format!("symbolon_trusted={}", trusted.secret))
    }

    /// Continues after the core has accepted a first factor, as the sign-in page does.
    pub async fn after(&self, cx: &Client, passed: FirstFactorResult) -> Outcome<Progress> {
        let mut logged_in = match (passed, &self.trusted) {
            (FirstFactorResult::In(logged_in), _) => logged_in,
            (FirstFactorResult::Half(Ticket(ticket)), None) => return Ok(Progress::Ticket(ticket.to_string())),
            (FirstFactorResult::Half(Ticket(ticket)), Some(trusted)) => {
                let proof = FactorProof::TrustedBrowser(trusted.secret.clone().into());
                let answer = cx.ask(VerifySecondFactor { ticket: ticket.clone(), proof }).await;
                let Ok(Ok(logged_in)) = answer else { return Ok(Progress::Ticket(ticket.to_string())) };
                logged_in
            }
        };
        if self.stays {
            logged_in = cx.decide(IssueBrowserSession { session: logged_in.session, stays: true }).await?;
        }
        Ok(Progress::Session(logged_in.cookie.to_string()))
    }
}

pub(super) fn progress(page: &Page) -> Outcome<Progress> {
    let ticket = page.cookie("symbolon_ticket").or(page.leads_to("/ui/sign-in/enroll").then(String::new));
    let progress = page.cookie("symbolon_session").map(Progress::Session).or(ticket.map(Progress::Ticket));
    progress.ok_or_else(|| OperationError::Refused(page.outline()))
}

impl Client {
    /// A session of the user, who signs in if necessary.
    pub(super) async fn session_of(&self, user: &'static str) -> Outcome<Arc<Credential>> {
        match self.usable(&SESSION, user) {
            Ok(session) if !self.once_in(4) => Ok(session),
            _ => Box::pin(sign_in(self, user)).await,
        }
    }

    pub(super) async fn open(&self, session: &Credential) -> Outcome<Session> {
        self.decide(OpenSession { cookie: session.secret.clone().into() }).await
    }

    /// Sends a request with a session cookie. A redirect to the sign-in page is a refusal.
    pub(super) async fn browse(&self, session: &Credential, request: HttpRequest) -> Outcome<Page> {
        let page = self
            .send(HttpRequest { cookie: Some(format!("symbolon_session={}", session.secret)), ..request })
            .await?;
        refuse_unless(!page.leads_to("/ui/sign-in"), "the browser is sent to the sign-in page").map(|()| page)
    }

    /// A new session without a sign-in, for a probe of a credential that is used only together with one.
    pub(super) fn assume_session(&self, user: &str) -> Outcome<IssuedSession> {
        let sealed = self.snapshot().read(|on| session::issue(on, user, on.state.user(user)?.sub, &["pwd"]));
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
        let session = SESSION.of(user, cookie).of_sign_in().needs(meets_policy(user, is_mfa)).with(is_mfa);
        // A node that lacks the record of an exposure rejects the session if its user has a role.
        let is_unexposed = Condition::from(self.expects(is_exposed(user)) == Some(false));
        let session = session.needs(is_unexposed | has_no_role(user) | UNKNOWN);
        self.implies(!is_disabled(user) & meets_policy(user, is_mfa), "a session is opened");
        let session = self.issue(match self.expects(is_edited("lifetimes")) {
            _ if browser.stays => session.lasts(29 * DAY_S),
            Some(false) => session.lasts(8 * HOUR_S),
            _ => session.lasts_between(HOUR_S..29 * DAY_S),
        });
        let opened = self.snapshot().ask(OpenSession { cookie: cookie.to_owned().into() });
        if opened.is_ok_and(|session| session.authenticated.seconds().abs_diff(self.now().wall.seconds()) < MINUTE_S)
        {
            self.implies(
                (browser.is_present || is_mfa).into(),
                "auth_time is renewed without any proof from the user",
            );
        }
        let fresh_s = if browser.is_present || is_mfa { 5 * MINUTE_S } else { 0 };
        self.issue(FRESHNESS.of(user, cookie).needs(UNKNOWN).lasts(fresh_s));
        session
    }
}

pub(super) async fn enter_password(cx: &Client, name: &str, password: &str, browser: &Browser) -> Outcome<Progress> {
    if !cx.is_http() {
        let passed = cx.decide(LogIn { username: name.into(), password: password.to_owned().into() }).await?;
        return browser.after(cx, passed).await;
    }
    let fields = [("username", name), ("password", password), ("stay", "on")];
    let form = post_form("/ui/sign-in", &fields[..2 + usize::from(browser.stays)]);
    progress(&cx.send(HttpRequest { cookie: browser.cookie(), ..form }).await?)
}

pub(super) async fn sign_in(cx: &Client, user: &'static str) -> Outcome<Arc<Credential>> {
    let trusted = cx.usable(&TRUSTED_BROWSER, user).ok().filter(|_| !cx.once_in(3));
    let mut browser = Browser { stays: user != GUEST && cx.once_in(2), is_present: true, trusted };
    let progress = match user {
        GUEST => providers::sign_in_at_provider(cx, &mut browser, false).await?,
        EMPLOYEE => providers::sign_in_at_directory(cx, &browser).await?,
        _ => {
            let password = cx
                .usable(&PASSWORD, user)
                .or_else(|_| cx.any(|it| it.of.name == PASSWORD.name && it.user == user))?;
            let name = cx.one_of(&[user.to_owned(), format!("{user} ").to_uppercase()]);
            cx.with(&password).and_nothing_else().send(enter_password(cx, &name, &password.secret, &browser)).await?
        }
    };
    let session = match progress {
        Progress::Session(cookie) => {
            cx.implies(!has_factor(user) | browser.trusted.is_some().into(), "one factor opens a session");
            cx.issue_session(user, &cookie, &browser, false)
        }
        Progress::Ticket(ticket) => {
            cx.implies(has_factor(user) | !meets_policy(user, false), "a second factor is demanded");
            second_factor(cx, user, &ticket).await?
        }
    };
    // The cutoff of an older member expires before this cookie.
    let has_marks = !cx.has_older_member();
    if has_marks
        && cx.once_in(4)
        && let Some(cookie) = cx.request().send(cx.ask(RememberBrowser { user: user.into() })).await?
    {
        cx.issue(KNOWN_BROWSER.of(user, cookie).ends_with([cluster(), sessions(user)]).needs(UNKNOWN));
    }
    Ok(session)
}

async fn mistype(cx: &Client) -> Outcome {
    let (name, browser) = (cx.one_of(&[cx.user, cx.user, "unknown"]), Browser::default());
    let request = cx.request().needs(false.into()).counts_as_guess();
    tolerate(request.send(enter_password(cx, name, "a wrong password", &browser)).await)
}

async fn sign_out(cx: &Client) -> Outcome {
    let session = cx.session_of(cx.user).await?;
    let send = async {
        if cx.is_http() {
            let requests =
                [post_form("/ui/sign-out", &[]), with_json(Method::POST, "/api/auth/logout", &Value::Null)];
            return cx.browse(&session, cx.one_of(&requests)).await.map(drop);
        }
        let Session { sid, expires, .. } = cx.open(&session).await?;
        cx.decide(EndSession { sid, expires: Some(expires) }).await
    };
    cx.with(&session).hides_refusal().revokes([session.scope()]).send(send).await
}

async fn change_password(cx: &Client) -> Outcome {
    let (session, secret) = (cx.session_of(cx.user).await?, cx.new_password());
    let send = async {
        match cx.is_http() {
            true => cx.browse(&session, post_form("/ui/account/password", &[("new", &secret)])).await.map(drop),
            false => {
                cx.decide(ChangePassword { session: cx.open(&session).await?, password: secret.clone().into() }).await
            }
        }
    };
    cx.with(&session).sets_password(cx.user).send(send).await?;
    cx.issue_password(cx.user, &secret);
    Ok(())
}
