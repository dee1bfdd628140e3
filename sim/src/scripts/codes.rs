//! Scripts in which apps redeem authorization codes.

use symbolon_core::oauth::IssueToken;
use symbolon_core::state::Identity;

use super::grants::{Grant, GrantTerms};
use super::keys::{sha256, tamper, unverified_claims};
use super::request::Request;
use super::*;

pub(super) const VERIFIER: &str = "the-verifier-that-only-the-honest-app-of-an-errand-knows";
const CODE_TTL_S: u64 = 50;

#[derive(Clone)]
pub(super) struct IssuedCode {
    /// The number of the code in the ledger.
    pub number: usize,
    pub value: String,
    pub nonce: String,
    pub has_pkce: bool,
    /// The process that issued the code.
    pub issuer: Identity,
    pub terms: GrantTerms,
}

impl IssuedCode {
    fn token_request(&self, probe: &Probe, ledger: &Ledger, by: App) -> Request {
        let request = Request::for_grant(probe, ledger, by, "authorization_code");
        let request = request.with("code", &self.value).with("redirect_uri", self.terms.app.url("back"));
        if self.has_pkce { request.with("code_verifier", VERIFIER) } else { request }
    }
}

impl ScriptRunner {
    pub(crate) fn track_code(&mut self, mut code: IssuedCode) -> Result<IssuedCode> {
        let (who, app, tracked) = (self.who, self.app, code.clone());
        let credential = Credential::new(format!("{who}'s code for {app}"), move |probe, ledger| {
            Ok(probe.issues_tokens(&tracked.token_request(probe, ledger, app)))
        });
        code.number = self.track(code.terms.bind_to_session(credential, self.now_s() + CODE_TTL_S))?;
        self.ledger.codes.push(code.clone());
        Ok(code)
    }

    /// Redeems a code that is still valid, or a new one. Returns `None` if the app gets no code.
    pub async fn redeem(&mut self) -> Result<Option<Grant>> {
        let (who, app) = (self.who, self.app);
        let is_usable = |code: &&IssuedCode| self.is_valid(code.number) && !self.may_have_lost_code(code);
        let waiting =
            self.ledger.codes.iter().filter(|code| code.terms.is_for_user_and_app(who, app)).find(is_usable);
        let code = if waiting.is_some() { waiting.cloned() } else { self.authorize().await? };
        let Some(code) = code else { return Ok(None) };
        let request = code.token_request(&self.probe(), &self.ledger, app);
        self.try_wrong_redemptions(&code, &request).await?;
        let reply = self.request_tokens(&request).await?;
        self.ledger.revoke_dependents(Dependency::Credential(code.number), "it was already redeemed");
        let id_token = reply.id_token.clone().context("the response contains no ID token")?;
        let claims = unverified_claims(&id_token);
        ensure!(claims["nonce"] == code.nonce, "the ID token lacks the nonce from the authorization request");
        ensure!(json!(reply.session_state) == claims["sid"], "session_state differs from the ID token's sid");
        for browser in self.ledger.sessions.iter_mut().filter(|browser| browser.number == code.terms.browser.number) {
            let is_shared =
                |(other, token): &(App, String)| *other != app && unverified_claims(token)["sid"] == claims["sid"];
            ensure!(!browser.id_tokens.iter().any(is_shared), "two apps received the same sid for a session");
            browser.id_tokens.push((app, id_token.clone()));
        }
        self.track_grant(code.number, code.terms, reply).map(Some)
    }

    /// Whether the code has no PKCE and its issuing node has restarted since, which may invalidate it.
    fn may_have_lost_code(&self, code: &IssuedCode) -> bool {
        let running = self.replica.view().and_then(|view| Some(view.nodes.get(&code.issuer.node)?.incarnation));
        !code.has_pkce && running != Some(code.issuer.incarnation)
    }

    async fn try_wrong_redemptions(&self, code: &IssuedCode, valid: &Request) -> Result<()> {
        let (app, probe) = (self.app, self.probe());
        let mut invalid = vec![
            ("presented by another app", code.token_request(&probe, &self.ledger, App::Stranger)),
            ("that was altered", valid.with("code", tamper(&code.value))),
            ("with a different redirect URI", valid.with("redirect_uri", app.url("back/more"))),
            ("without its redirect URI", valid.without("redirect_uri")),
            ("with an incorrect verifier", valid.with("code_verifier", tamper(VERIFIER))),
            ("with its challenge used as the verifier", valid.with("code_verifier", sha256(VERIFIER))),
            (
                "presented as a refresh token",
                valid.with("grant_type", "refresh_token").with("refresh_token", &code.value),
            ),
        ];
        invalid.extend(code.has_pkce.then(|| ("without its verifier", valid.without("code_verifier"))));
        invalid.extend((app == App::Bank).then(|| ("with a different DPoP key", valid.with_attacker_key(&probe))));
        // One flawed attempt is a real request instead of a probe, to check that it does not use up the code.
        let attempt = invalid[self.random_below(invalid.len() as u64) as usize].1.clone();
        probe.expect_rejected("a code", invalid.into_iter().chain(code.terms.excessive_requests(valid)))?;
        probe.expect_rejected("a code", valid.invalid_auth_variants(&probe, app))?;
        if app.uses_dpop() {
            let [first, second, third] = [(); 3].map(|()| probe.unique_string());
            let grants =
                |assertion, proof| probe.evaluate(IssueToken(valid.to_core_with_ids(assertion, proof))).is_ok();
            ensure!(
                grants(&first, &first) && !grants(&second, &first),
                "a DPoP proof was rejected on first use or accepted when replayed"
            );
            ensure!(app != App::Bank || !grants(&first, &third), "a client assertion is accepted twice");
        }
        self.token_status(&attempt).await.map(drop)
    }

    pub(crate) async fn replay_code(&mut self) -> Result<()> {
        let Some(grant) = self.redeem().await? else { return self.blocked() };
        let code = self.ledger.codes.iter().find(|code| code.number == grant.code).expect("it was just redeemed");
        let request = code.token_request(&self.probe(), &self.ledger, self.app);
        ensure!(self.request_tokens(&request).await.is_err(), "a code can be redeemed twice");
        self.ledger.revoke_dependents(Dependency::Grant(grant.code), "its code was redeemed twice");
        Ok(())
    }
}
