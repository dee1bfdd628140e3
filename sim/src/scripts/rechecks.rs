//! A script in which the directory changes while its users are signed in. A user who is removed or locked must lose
//! access permanently, and an outage or a partial response must not sign any user out.

use symbolon_core::admin::{ClientOptions, CreateClientWithOptions, new_client};
use symbolon_core::login::{IssuedSession, LogIn, OpenSession, Recheck, RecheckUser};
use symbolon_core::oauth::{Authorize, SendLogoutTokens};
use symbolon_core::request::{DirectoryQuery, Work};

use super::authorization::{authorization_params, response_param};
use super::codes::VERIFIER;
use super::jobs;
use super::keys::unverified_claims;
use super::request::Request;
use super::*;
use crate::environment::directory::{COLLEAGUE, DIRECTORY_PASSWORD, EMPLOYEE};

const REDIRECT_URI: &str = "https://intranet.example/back";
/// The time in which a running node must complete a recheck, and the pause between two looks at its progress.
const DEADLINE_MS: u64 = 3000;
const POLL_MS: u64 = 20;

/// What the employee received at one sign-in.
struct EmployeeCredentials {
    /// The numbers of the session and the refresh token in the ledger.
    credentials: [usize; 2],
    sid: [u8; 16],
    cookie: String,
    refresh: Request,
    id_token: Value,
}

impl Probe {
    pub(super) fn accepts_cookie(&self, cookie: &str) -> bool {
        self.evaluate(OpenSession { cookie: cookie.to_owned().into() }).is_ok()
    }
}

impl ScriptRunner {
    pub(crate) async fn leave_directory(&mut self) -> Result<()> {
        use DirectoryState::*;
        let app = self.add_intranet().await?;
        let colleague = self.sign_in_to_directory(COLLEAGUE).await?.cookie;
        let access = self.use_intranet(&app).await?;

        let fault = self.one_of(&[Unreachable, Partial, Empty]);
        self.recheck_with(fault).await?;
        self.ledger.present_all(&self.probe()).with_context(|| format!("the directory's answer is {fault:?}"))?;

        if self.once_in(2) {
            self.recheck_with(EmployeeLeftGroup).await?;
            ensure!(
                !self.probe().issues_tokens(&access.refresh),
                "a user keeps a group that the directory no longer gives"
            );
            ensure!(
                self.probe().accepts_cookie(&access.cookie),
                "a user was signed out for leaving a directory group"
            );
            self.recheck_with(Normal).await?;
            self.ledger.present_all(&self.probe())?;
        }

        self.remove_employee(&access).await?;
        if self.once_in(2) {
            // The user returns and leaves again, possibly without a recheck in between.
            self.set_directory(Normal);
            let access = self.use_intranet(&app).await?;
            self.remove_employee(&access).await?;
        }
        self.recheck_with(Normal).await?;
        ensure!(
            self.probe().accepts_cookie(&colleague),
            "a user was signed out although their directory account is active"
        );
        ensure!(self.probe().log_in(EMPLOYEE, DIRECTORY_PASSWORD).is_some(), "a restored user cannot sign in");
        Ok(())
    }

    /// Registers an app that admits only the mapped group, and returns its client ID.
    async fn add_intranet(&self) -> Result<String> {
        let profile = json!({
            "client_name": "Intranet",
            "token_endpoint_auth_method": "none",
            "grant_types": ["authorization_code", "refresh_token"],
            "redirect_uris": [REDIRECT_URI],
            "backchannel_logout_uri": "https://intranet.example/logout",
        });
        let id = Some(format!("intranet-{}", self.ledger.script_count));
        let given = ClientOptions { id, rule: json!({ "for": [HELP_DESK_GROUP] }), ..ClientOptions::default() };
        Ok(self.request(CreateClientWithOptions(new_client(&profile)?, given)).await?.id)
    }

    pub(super) async fn sign_in_to_directory(&self, name: &str) -> Result<IssuedSession> {
        let passed =
            self.request(LogIn { username: name.into(), password: DIRECTORY_PASSWORD.to_owned().into() }).await?;
        passed.signed_in().context("a second factor is required, but the user has none")
    }

    /// Signs the employee in to the app, and records the session and the refresh token in the ledger.
    async fn use_intranet(&mut self, app: &str) -> Result<EmployeeCredentials> {
        let IssuedSession { cookie, session } = self.sign_in_to_directory(EMPLOYEE).await?;
        let query = authorization_params(app, REDIRECT_URI, "openid").query();
        let answer = self.replica.request(Authorize::new(&query, Some(cookie.clone()))).await?;
        let code =
            response_param(&answer, "code").context("a directory user in a mapped group did not receive a code")?;
        let grant = |kind: &str| Request::default().with("client_id", app).with("grant_type", kind);
        let redeem = grant("authorization_code").with("code", code).with("code_verifier", VERIFIER);
        let reply = self.request_tokens(&redeem.with("redirect_uri", REDIRECT_URI)).await?;
        let refresh_token = reply.refresh_token.context("the response contains no refresh token")?;
        let id_token = unverified_claims(&reply.id_token.context("the response contains no ID token")?);
        let (cookie, refresh) = (cookie.to_string(), grant("refresh_token").with("refresh_token", refresh_token));
        let (shown, sent) = (cookie.clone(), refresh.clone());
        let credentials = [
            self.track(Credential::new("a directory user's session".into(), move |probe, _| {
                Ok(probe.accepts_cookie(&shown))
            }))?,
            self.track(Credential::new("a directory user's refresh token".into(), move |probe, _| {
                Ok(probe.issues_tokens(&sent))
            }))?,
        ];
        Ok(EmployeeCredentials { credentials, sid: session.sid, cookie, refresh, id_token })
    }

    async fn remove_employee(&mut self, access: &EmployeeCredentials) -> Result<()> {
        let (state, change) = self.one_of(&[
            (DirectoryState::EmployeeLocked, "locked in"),
            (DirectoryState::EmployeeRemoved, "removed from"),
        ]);
        self.retitle(Task::LeaveDirectory, format!("a signed-in user is {change} the directory"));
        self.recheck_with(state).await?;
        for number in access.credentials {
            self.ledger.revoke_dependents(
                Dependency::Credential(number),
                "the user was removed from the directory or locked there",
            );
        }
        self.ledger.present_just_revoked(&self.probe())?;
        let fits = |token: &Value| ["aud", "sub", "sid"].iter().all(|name| token[name] == access.id_token[name]);
        let mut is_notified = false;
        match self.replica.http() {
            Some(node) => is_notified = node.sends_logout_token(fits).await,
            None => {
                self.probe().evaluate_with(SendLogoutTokens { sid: access.sid }, &mut |work| {
                    is_notified |= matches!(&work, Work::Tell { text, .. } if fits(&unverified_claims(text)));
                    jobs::run_job(work)
                });
            }
        }
        ensure!(is_notified, "an app did not receive a logout token for a user who left the directory");
        Ok(())
    }

    fn set_directory(&self, state: DirectoryState) {
        if let Some(node) = self.replica.http() {
            (0..node.gateway.node_count())
                .for_each(|index| node.gateway.external_services(index).set_directory(state));
        }
    }

    /// Changes the directory, and waits for a recheck. In turmoil mode the nodes run it on their own schedule. A bare
    /// replica has no timer for it, so the operation drives it.
    pub(super) async fn recheck_with(&self, state: DirectoryState) -> Result<()> {
        self.replica.await_agreement().await;
        let Some(node) = self.replica.http() else { return self.drive_recheck(state).await };
        self.set_directory(state);
        let gateway = &node.gateway;
        let before: Vec<u64> =
            (0..gateway.node_count()).map(|index| gateway.external_services(index).account_scan_count()).collect();
        // When a node begins its second account scan, its first complete one has been applied.
        let is_done = |index: usize| gateway.external_services(index).account_scan_count() >= before[index] + 2;
        for _ in 0..DEADLINE_MS / POLL_MS {
            if (0..gateway.node_count()).all(|index| is_done(index) || gateway.view(index).is_none()) {
                break;
            }
            gateway.sleep(POLL_MS).await;
        }
        ensure!(is_done(node.index), "the node does not recheck directory users periodically");
        self.replica.await_agreement().await;
        Ok(())
    }

    async fn drive_recheck(&self, state: DirectoryState) -> Result<()> {
        let view = self.replica.view().context("the node stopped during the operation")?;
        let mut recheck = Recheck::default();
        while let Some(subjects) = recheck.next_batch(&view) {
            recheck.receive(&view, self.replica.now().wall, state.respond_to_scan(&subjects));
        }
        for user in recheck.finish(0).users {
            let answer = state.respond_to_query(&DirectoryQuery::Person { subject: user.subject.clone() });
            self.replica.request(RecheckUser { user, answer }).await?;
        }
        Ok(())
    }
}
