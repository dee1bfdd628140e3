//! Scripts for clients without a browser: the device grant (RFC 8628) and password login.

use symbolon_core::oauth::{AuthorizeDevice, DecideDeviceRequest, FindDeviceRequest, IssueForLogin, RenewLogin};

use super::request::Request;
use super::*;

pub(super) const GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// The network address of devices in core mode.
pub(super) const DEVICE_ADDRESS: &str = "198.51.100.24";
const DEVICE_CODE_TTL_S: u64 = 10 * MINUTE_S;

impl ScriptRunner {
    pub(crate) async fn run_device_flow(&mut self) -> Result<()> {
        let Some(browser) = self.signed_in_browser().await? else { return self.blocked() };
        let (who, app, probe, terms) = (self.who, self.app, self.probe(), self.random_grant_terms(&browser));
        let request = Request::from_app(&probe, &self.ledger, app, "/device_authorization");
        let request = request.with("scope", format!("{} payroll", terms.scopes.join(" ")));
        if app == App::Bank {
            let begin = AuthorizeDevice { presentation: request.to_core(&probe), address: DEVICE_ADDRESS.into() };
            ensure!(
                probe.evaluate(begin).is_err(),
                "{app} can start a device grant, which its profile does not allow"
            );
            return self.rejected("the profile of APP forbids the device grant");
        }
        let ((code, typed), probe) = (self.begin_device(&request).await?, self.probe());
        let poll = move |probe: &Probe, ledger: &Ledger, by| {
            Request::for_grant(probe, ledger, by, GRANT).with("device_code", &code)
        };
        let own = poll(&probe, &self.ledger, app);
        ensure!(!probe.issues_tokens(&own), "a device received tokens before the user approved it");
        let late = probe.advanced_by(DEVICE_CODE_TTL_S + ledger::EXPIRY_MARGIN_S);
        ensure!(
            late.evaluate(FindDeviceRequest { typed: typed.clone() }).is_err(),
            "a user code is accepted after it has expired"
        );
        let answer = |client: App, allows| DecideDeviceRequest {
            typed: typed.clone(),
            client: client.to_string(),
            session: browser.session.clone(),
            allows,
        };
        ensure!(
            probe.evaluate(answer(App::Stranger, true)).is_err(),
            "an approval applies to an app other than the one shown on the page"
        );
        let allows = !self.once_in(4);
        self.retitle(Task::Device, format!("PERSON {} a device of APP", if allows { "approves" } else { "denies" }));
        let is_answered = self.replica.request(answer(app, allows)).await?.is_ok();
        ensure!(
            !is_answered || self.probe().evaluate(answer(app, true)).is_err(),
            "a device request can be approved or denied twice"
        );
        if !allows || !self.may_use(app, browser.factors) {
            ensure!(
                !self.probe().issues_tokens(&own),
                "a device received tokens for {who}, who denied the request or has no access to {app}"
            );
            return if allows { self.rejected(NO_ACCESS) } else { Ok(()) };
        }
        ensure!(
            !self.probe().issues_tokens(&poll(&probe, &self.ledger, App::Stranger)),
            "a device code was accepted for a different app"
        );
        self.account().consents.extend(terms.scopes.iter().map(|scope| (app, *scope)));
        let credential = Credential::new(format!("{who}'s device code for {app}"), move |probe, ledger| {
            Ok(probe.issues_tokens(&poll(probe, ledger, app)))
        });
        let number = self.track(terms.bind_to_session(credential, probe.now_s() + DEVICE_CODE_TTL_S))?;
        let reply = self.request_tokens(&own).await?;
        self.track_grant(number, terms, reply)?;
        if self.once_in(3) { self.revoke().await } else { Ok(()) }
    }

    /// Gets tokens for a password, and refreshes them twice. Sometimes the first refresh token is then replayed, which
    /// must fail and must end the latest refresh token too.
    pub async fn password_login(&mut self) -> Result<()> {
        self.select_app(App::Wiki).await?;
        let Some(browser) = self.sign_in().await?.filter(|browser| browser.factors == 1) else {
            return self.skip("PERSON cannot sign in with only a password");
        };
        let (who, app) = (self.who, self.app);
        let issue = IssueForLogin { session: browser.session, wish: Default::default() };
        if !self.may_use(app, 1) {
            ensure!(
                self.probe().evaluate(issue).is_err(),
                "{who} obtained tokens for {app} with a password, despite having no access to it"
            );
            return self.rejected(NO_ACCESS);
        }
        let credentials = json!({ "username": who, "password": self.account().password });
        // Over HTTP the log-in opens a session of its own, so the renewal does not end with the browser's session.
        let (first, session) = match self.replica.http() {
            Some(node) => (node.password_api("/api/login", credentials).await?, None),
            None => (
                self.request(issue).await?.sign().refresh_token.context("the response contains no refresh token")?,
                Some(browser.number),
            ),
        };
        let mut renewal = first.clone();
        for _ in 0..2 {
            renewal = self.renew_login(renewal).await?;
        }
        let credential =
            Credential::new(format!("a refresh token from {who}'s password sign-in"), move |probe, _| {
                Ok(probe.evaluate(RenewLogin { renewal: renewal.clone() }).is_ok())
            });
        let credential = credential.for_app(who, app, 1).revoked_with(session.map(Dependency::Credential));
        let number = self.track(credential.expires_at(self.now_s() + app.access_ttl_s()))?;
        if self.once_in(2) {
            self.add_sequel("reuses an old refresh token, which revokes them");
            ensure!(self.renew_login(first).await.is_err(), "an old refresh token is accepted");
            self.ledger.revoke_dependents(Dependency::Credential(number), "an old refresh token was reused");
        }
        Ok(())
    }

    async fn renew_login(&self, renewal: String) -> Result<String> {
        match self.replica.http() {
            Some(node) => node.password_api("/api/refresh", json!({ "refresh": renewal })).await,
            None => self
                .request(RenewLogin { renewal })
                .await?
                .sign()
                .refresh_token
                .context("the response contains no refresh token"),
        }
    }
}
