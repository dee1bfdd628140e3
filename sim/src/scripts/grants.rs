//! Checks the claims of tokens issued for a user, and scripts their refresh and revocation.

use std::collections::BTreeSet;

use symbolon_core::oauth::TokenReply;

use super::apps::{FILES_API, GROUPS, ORDERS_API};
use super::keys::{certificate, tamper, unverified_claims};
use super::request::{KIOSK_HOST, Request};
use super::sessions::BrowserSession;
use super::*;

const OFFLINE_SCOPE: &str = "offline_access";
const OFFLINE_TTL_S: u64 = 29 * DAY_S;
/// A refresh token ends after this time without use.
const REFRESH_IDLE_TTL_S: u64 = 15 * DAY_S;
/// A rotated refresh token may be presented again for this long, because the response with its successor may have been
/// lost.
const REFRESH_RETRY_WINDOW_S: u64 = 5 * MINUTE_S;

/// The app, session and access that a user authorized.
#[derive(Clone)]
pub(super) struct GrantTerms {
    pub app: App,
    pub browser: BrowserSession,
    pub scopes: Vec<&'static str>,
    pub given_s: u64,
    /// True if the app asked for only one of its two resources (RFC 8707).
    pub is_narrow: bool,
    /// True if the app asked for a payment in `authorization_details` (RFC 9396).
    pub is_payment: bool,
}

/// The tokens that came from one code, each with its number in the ledger.
#[derive(Clone)]
pub(super) struct Grant {
    pub code: usize,
    pub terms: GrantTerms,
    pub access: (usize, String),
    /// All refresh tokens so far, the latest one last.
    refresh: Vec<(usize, String)>,
}

pub(super) fn payment_details(amount: u64) -> Value {
    json!([{ "type": "payment", "amount": amount }])
}

/// The scopes in the claims of a token.
pub(super) fn token_scopes(claims: &Value) -> BTreeSet<&str> {
    claims["scope"].as_str().unwrap_or_default().split_whitespace().collect()
}

fn refresh_request(probe: &Probe, ledger: &Ledger, by: App, token: &str) -> Request {
    Request::for_grant(probe, ledger, by, "refresh_token").with("refresh_token", token)
}

impl Grant {
    /// The request in which the app presents its latest refresh token.
    pub(crate) fn refresh_request(&self, probe: &Probe, ledger: &Ledger) -> Request {
        refresh_request(probe, ledger, self.terms.app, &self.refresh.last().expect("a grant has a refresh token").1)
    }
}

impl GrantTerms {
    pub(crate) fn is_for_user_and_app(&self, who: ScriptUser, app: App) -> bool {
        self.browser.who == who && self.app == app
    }

    /// Makes a code or a refresh token end with the session in which it was granted. With `offline_access` the
    /// credential outlives the session.
    pub(crate) fn bind_to_session(&self, credential: Credential, expires_s: u64) -> Credential {
        let mut credential = credential.for_app(self.browser.who, self.app, self.browser.factors);
        if self.is_narrow {
            credential =
                credential.requires(Precondition::MayUse(self.browser.who, App::Orders, self.browser.factors));
        }
        if self.scopes.contains(&OFFLINE_SCOPE) {
            return credential.expires_at(expires_s.min(self.given_s + OFFLINE_TTL_S));
        }
        credential
            .revoked_with([Dependency::Credential(self.browser.number)])
            .expires_at(expires_s.min(self.browser.expires_s()))
    }

    /// Variants of a token request that exceed the grant, each with a description.
    pub(crate) fn excessive_requests(&self, request: &Request) -> [(&'static str, Request); 2] {
        let resource = if self.is_narrow { FILES_API } else { "https://evil.example" };
        [
            ("with a different resource", request.with("resource", resource)),
            ("with a different payment", request.with("authorization_details", payment_details(500))),
        ]
    }

    /// Checks the user's claims. Those of granted scopes must have their current values, and all others must be
    /// absent.
    fn check_claims(&self, ledger: &Ledger, claims: &Value) -> Result<()> {
        let who = self.browser.who;
        let Some(account) = ledger.users.get(&who) else { return Ok(()) };
        let groups = account.groups.iter().filter(|group| self.app != App::Wiki || **group == GROUPS[0]);
        let known = [
            ("email", "email", json!(account.email)),
            ("email", "email_verified", json!(account.is_email_verified)),
            ("profile", "name", json!(who)),
            ("profile", "preferred_username", json!(who)),
            ("phone", "phone_number", Value::Null),
            ("groups", "groups", json!(groups.collect::<Vec<_>>())),
        ];
        for (scope, claim, value) in known {
            let expected = if self.scopes.contains(&scope) { value } else { Value::Null };
            ensure!(claims[claim] == expected, "the claim {claim} is {}, expected {expected}", claims[claim]);
        }
        Ok(())
    }

    /// Checks the user's claims in an access token or introspection response. Only apps with `access_token_claims`
    /// receive any.
    pub(crate) fn check_access_claims(&self, ledger: &Ledger, claims: &Value) -> Result<()> {
        let scopes = if self.app.has_access_token_claims() { self.scopes.clone() } else { Vec::new() };
        GrantTerms { scopes, ..self.clone() }.check_claims(ledger, claims)
    }
}

impl ScriptRunner {
    pub(crate) fn random_grant_terms(&self, browser: &BrowserSession) -> GrantTerms {
        let mut scopes = vec!["openid"];
        scopes.extend(["email", "profile", "groups", "read", OFFLINE_SCOPE].into_iter().filter(|_| self.once_in(2)));
        let browser = browser.clone();
        GrantTerms { app: self.app, browser, scopes, given_s: self.now_s(), is_narrow: false, is_payment: false }
    }

    /// Checks a response of the token endpoint, and records its tokens in the ledger under this code.
    pub(crate) fn track_grant(&mut self, code: usize, terms: GrantTerms, reply: TokenReply) -> Result<Grant> {
        let (who, app) = (self.who, self.app);
        self.check_id_token(&terms, &reply)?;
        self.check_access_token(&terms, &reply)?;
        self.try_stolen_access_token(&reply)?;
        let access =
            self.access_token(terms.clone(), reply.access_token.clone()).revoked_with([Dependency::Grant(code)]);
        let access = (self.track(access)?, reply.access_token);
        let former = self.ledger.grants.extract_if(.., |grant| grant.code == code).next();
        let mut refresh = former.map(|grant| grant.refresh).unwrap_or_default();
        // A token that is only repeated keeps its entry in the ledger, and so its expiry.
        if let Some(token) = reply.refresh_token.filter(|token| refresh.last().is_none_or(|last| last.1 != *token)) {
            let tracked = token.clone();
            let credential = Credential::new(format!("{who}'s refresh token for {app}"), move |probe, ledger| {
                Ok(probe.issues_tokens(&refresh_request(probe, ledger, app, &tracked)))
            });
            let credential = terms.bind_to_session(
                credential.revoked_with([Dependency::Grant(code)]),
                self.now_s() + REFRESH_IDLE_TTL_S,
            );
            refresh.push((self.track(credential)?, token));
        }
        ensure!(!refresh.is_empty(), "{app} did not receive a refresh token");
        let grant = Grant { code, terms, access, refresh };
        self.ledger.grants.push(grant.clone());
        Ok(grant)
    }

    fn access_token(&self, terms: GrantTerms, token: String) -> Credential {
        let (who, app, own) = (self.who, self.app, unverified_claims(&token));
        let factors = terms.browser.factors;
        let credential = Credential::new(format!("{who}'s access token for {app}"), move |probe, ledger| {
            let userinfo = probe.userinfo(&Request::for_userinfo(probe, ledger, app, &token));
            let found = probe.introspect(ledger, App::Auditor, &token);
            ensure!(
                userinfo.is_some() == found.is_some(),
                "userinfo and introspection disagree on whether the token is valid"
            );
            let Some((userinfo, found)) = userinfo.zip(found) else { return Ok(false) };
            for name in ["sub", "scope", "aud", "exp", "client_id", "cnf", "authorization_details"] {
                ensure!(found[name] == own[name], "introspection returns a {name} that differs from the token's");
            }
            ensure!(userinfo["sub"] == own["sub"], "userinfo returns a sub that differs from the token's");
            terms.check_access_claims(ledger, &found).context("the introspection response")?;
            terms.check_claims(ledger, &userinfo).map(|()| true)
        });
        credential.for_app(who, app, factors).expires_at(self.now_s() + app.access_ttl_s())
    }

    fn check_id_token(&mut self, terms: &GrantTerms, reply: &TokenReply) -> Result<()> {
        let (app, claims) =
            (self.app, unverified_claims(reply.id_token.as_deref().context("the response contains no ID token")?));
        ensure!(
            claims["iss"] == ISSUER && claims["aud"] == json!(app),
            "the ID token for {app} has the wrong issuer or audience"
        );
        let is_at = |name: &str, due_s: u64| claims[name].as_u64().is_some_and(|at_s| at_s.abs_diff(due_s) <= 2);
        ensure!(is_at("auth_time", terms.browser.since_s), "auth_time does not match the sign-in time");
        ensure!(is_at("exp", self.now_s() + app.access_ttl_s()), "the ID token has the wrong lifetime");
        ensure!(
            claims["acr"] == json!(terms.browser.factors.to_string()),
            "acr does not match the number of factors used"
        );
        let scopes = if app == App::Wiki { terms.scopes.clone() } else { Vec::new() };
        GrantTerms { scopes, ..terms.clone() }.check_claims(&self.ledger, &claims).context("the ID token")?;
        let sub = claims["sub"].as_str().context("the ID token has no sub")?;
        ensure!(
            unverified_claims(&reply.access_token)["sub"] == sub,
            "the access token and the ID token identify different users"
        );
        let identity = (self.account().number, app == App::Shop);
        for (known, owner) in &self.ledger.subjects {
            ensure!(
                known != sub || *owner == identity,
                "{app} received a sub that was used for another user or sector"
            );
            ensure!(known == sub || *owner != identity, "{app} received a different sub for the same user");
        }
        self.ledger.subjects.insert(sub.to_owned(), identity);
        Ok(())
    }

    fn check_access_token(&self, terms: &GrantTerms, reply: &TokenReply) -> Result<()> {
        let claims = unverified_claims(&reply.access_token);
        let (scopes, given) = (token_scopes(&claims), terms.scopes.iter().copied().collect());
        ensure!(scopes == given, "the access token has the scopes {scopes:?}, expected {given:?}");
        ensure!(
            !terms.is_narrow || claims["aud"] == ORDERS_API,
            "the access token's audience is not limited to the requested resource"
        );
        let details = json!(terms.is_payment.then(|| payment_details(5)));
        ensure!(claims["authorization_details"] == details, "the access token is for another payment");
        ensure!(reply.expires_in == self.app.access_ttl_s(), "expires_in does not match the token's lifetime");
        terms.check_access_claims(&self.ledger, &claims).context("the access token")
    }

    fn try_stolen_access_token(&self, reply: &TokenReply) -> Result<()> {
        let (app, probe, token) = (self.app, self.probe(), &reply.access_token);
        for by in [App::Stranger, App::Phone] {
            ensure!(
                probe.introspect(&self.ledger, by, token).is_none(),
                "{by} can introspect a token issued to {app}"
            );
        }
        let bearing = |token: &str| Request::for_userinfo(&probe, &self.ledger, app, token);
        let valid = bearing(token);
        let mut invalid = vec![
            ("an altered token", bearing(&tamper(token))),
            ("an ID token", bearing(reply.id_token.as_deref().unwrap_or_default())),
        ];
        if let Some(proof) = &valid.proof {
            invalid.push(("a bound token without a proof", valid.with_proof(None)));
            invalid.push(("a proof signed with another key", valid.with_attacker_key(&probe)));
            invalid.push(("a proof for another token", valid.with_proof(Some(proof.with_claim("ath", "other")))));
            invalid.push((
                "a proof without a token hash",
                valid.with_proof(Some(keys::HONEST_KEY.dpop_proof(&probe, "/userinfo"))),
            ));
        }
        if valid.certificate.is_some() {
            for certificate in [None, certificate(KIOSK_HOST, 2041, true)] {
                invalid.push(("a bound token without its certificate", Request { certificate, ..valid.clone() }));
            }
        }
        for (defect, request) in invalid {
            ensure!(probe.userinfo(&request).is_none(), "userinfo accepts {defect}");
        }
        Ok(())
    }

    /// Picks a grant of the current user and app with a valid refresh token, or redeems a code if there is none.
    pub(crate) async fn pick_grant(&mut self) -> Result<Option<Grant>> {
        let is_good = |grant: &&Grant| {
            grant.terms.is_for_user_and_app(self.who, self.app)
                && grant.refresh.last().is_some_and(|last| self.is_valid(last.0))
        };
        let good: Vec<&Grant> = self.ledger.grants.iter().filter(is_good).collect();
        if good.is_empty() { self.redeem().await } else { Ok(Some(self.one_of(&good).clone())) }
    }

    pub(crate) async fn refresh_grant(&mut self) -> Result<()> {
        let Some(Grant { code, terms, refresh, .. }) = self.pick_grant().await? else { return self.blocked() };
        let ((number, token), older) = refresh.split_last().expect("a grant has a refresh token");
        let (app, probe) = (self.app, self.probe());
        let valid = refresh_request(&probe, &self.ledger, app, token);
        let mut invalid = vec![
            ("presented by another app", refresh_request(&probe, &self.ledger, App::Stranger, token)),
            ("that was altered", valid.with("refresh_token", tamper(token))),
            ("with additional scopes", valid.with("scope", "openid write")),
            ("with additional claims", valid.with("scope", "openid phone")),
        ];
        invalid.extend((app == App::Wallet).then(|| ("with a different DPoP key", valid.with_attacker_key(&probe))));
        probe.expect_rejected("a refresh token", invalid.into_iter().chain(terms.excessive_requests(&valid)))?;
        probe.expect_rejected("a refresh token", valid.invalid_auth_variants(&probe, app))?;
        // Some apps send a list that includes scopes which they cannot get.
        let listed = valid.with("scope", format!("{} payroll unknown", terms.scopes.join(" ")));
        let reply = self.request_tokens(if matches!(app, App::Shop | App::Phone) { &listed } else { &valid }).await?;
        let next = reply.refresh_token.as_ref().context("the response to a refresh contains no refresh token")?;
        ensure!(app != App::Phone || next != token, "the refresh token for {app} was not rotated");
        self.track_grant(code, terms, reply)?;
        if app != App::Phone {
            return Ok(());
        }
        self.ledger.cap_expiry(*number, self.now_s() + REFRESH_RETRY_WINDOW_S);
        let Some((number, copy)) = older.last() else { return Ok(()) };
        self.ledger.revoke_dependents(Dependency::Credential(*number), "its successor was used");
        // An old token that has expired is only refused. Its reuse does not end the grant, so that case is skipped.
        if self.once_in(2) && probe.issues_tokens(&valid.with("refresh_token", copy)) {
            ensure!(
                self.request_tokens(&valid.with("refresh_token", copy)).await.is_err(),
                "an old refresh token is accepted"
            );
            self.add_sequel("reuses an old refresh token, which revokes them");
            self.ledger.revoke_dependents(Dependency::Grant(code), "an old refresh token was reused");
        }
        Ok(())
    }

    pub async fn revoke(&mut self) -> Result<()> {
        let Some(Grant { code, access, refresh, .. }) = self.pick_grant().await? else { return self.blocked() };
        match refresh.last().filter(|_| self.once_in(2)) {
            Some((_, token)) => self.revoke_token(token, Dependency::Grant(code)).await,
            None => self.revoke_token(&access.1, Dependency::Credential(access.0)).await,
        }
    }

    /// The app revokes a token. Sometimes another app tries that instead, which ends nothing.
    pub async fn revoke_token(&mut self, token: &str, dependency: Dependency) -> Result<()> {
        let (by, probe) = (if self.once_in(4) { App::Stranger } else { self.app }, self.probe());
        let request = Request::from_app(&probe, &self.ledger, by, "/revoke").with("token", token);
        let kind = if matches!(dependency, Dependency::Grant(_)) { "refresh" } else { "access" };
        let (title, sequel) = if by == App::Stranger {
            (
                "another app tries to revoke a token of APP, which must stay valid".into(),
                "another app fails to revoke a token".into(),
            )
        } else {
            (format!("APP revokes PERSON's {kind} token"), format!("APP revokes the {kind} token"))
        };
        if self.task == Task::Revoke {
            self.retitle(Task::Revoke, title)
        } else {
            self.add_sequel(sequel)
        }
        if by == App::Stranger {
            return self.send_revocation(&request, false).await.map(drop);
        }
        ensure!(self.send_revocation(&request, self.once_in(2)).await?, "a valid revocation request is rejected");
        self.ledger.revoke_dependents(dependency, "it was revoked");
        Ok(())
    }
}
