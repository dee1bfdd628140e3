//! The tokens that an app holds for a person: checks of their claims, and the errands that refresh and revoke them.

use std::collections::BTreeSet;

use symbolon_core::oauth::TokenReply;

use super::apps::{FILES, GROUPS, ORDERS};
use super::keys::{altered, certificate, claims_of};
use super::request::{KIOSK_HOST, Request};
use super::sessions::SignedIn;
use super::*;

const OFFLINE: &str = "offline_access";
const OFFLINE_S: u64 = 29 * DAY_S;
/// A refresh token ends after this time without use.
const IDLE_S: u64 = 15 * DAY_S;
/// A rotated refresh token may be presented again for this long, because the response with its successor may have been
/// lost.
const RETRY_S: u64 = 5 * MINUTE_S;

/// The terms of an authorization: the app, the session, and the access that the person granted.
#[derive(Clone)]
pub(super) struct Terms {
    pub app: App,
    pub browser: SignedIn,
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
    pub terms: Terms,
    pub access: (usize, String),
    /// All refresh tokens so far, the latest one last.
    refresh: Vec<(usize, String)>,
}

pub(super) fn payment(amount: u64) -> Value {
    json!([{ "type": "payment", "amount": amount }])
}

/// The scopes in the claims of a token.
pub(super) fn scopes_in(claims: &Value) -> BTreeSet<&str> {
    claims["scope"].as_str().unwrap_or_default().split_whitespace().collect()
}

fn refreshing(probe: &Probe, ledger: &Ledger, by: App, token: &str) -> Request {
    Request::grant(probe, ledger, by, "refresh_token").with("refresh_token", token)
}

impl Grant {
    /// The request in which the app presents its latest refresh token.
    pub fn refreshing(&self, probe: &Probe, ledger: &Ledger) -> Request {
        refreshing(probe, ledger, self.terms.app, &self.refresh.last().expect("a grant has a refresh token").1)
    }
}

impl Terms {
    pub fn are_of(&self, who: Who, app: App) -> bool {
        self.browser.who == who && self.app == app
    }

    /// Makes a code or a refresh token end with the session in which it was granted. With `offline_access` the
    /// credential outlives the session.
    pub fn bind(&self, credential: Credential, expires_s: u64) -> Credential {
        let credential = credential.at(self.browser.who, self.app, self.browser.factors);
        if self.scopes.contains(&OFFLINE) {
            return credential.until(expires_s.min(self.given_s + OFFLINE_S));
        }
        credential.ends_with([Tie::Credential(self.browser.number)]).until(expires_s.min(self.browser.expires_s()))
    }

    /// Copies of a token request that ask for more than the person granted, each with a description of the excess.
    pub fn exceeded(&self, request: &Request) -> [(&'static str, Request); 2] {
        let resource = if self.is_narrow { FILES } else { "https://evil.example" };
        [
            ("with a different resource", request.with("resource", resource)),
            ("with a different payment", request.with("authorization_details", payment(500))),
        ]
    }

    /// Checks the claims about the person: those of granted scopes must have their current values, and the others must
    /// be absent.
    fn check_claims(&self, ledger: &Ledger, claims: &Value) -> Result<()> {
        let who = self.browser.who;
        let Some(account) = ledger.people.get(&who) else { return Ok(()) };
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
            let due = if self.scopes.contains(&scope) { value } else { Value::Null };
            ensure!(claims[claim] == due, "the claim {claim} is {}, expected {due}", claims[claim]);
        }
        Ok(())
    }

    /// Checks the claims about the person in an access token or its introspection response. Only apps with
    /// `access_token_claims` get any.
    pub fn check_access_claims(&self, ledger: &Ledger, claims: &Value) -> Result<()> {
        let scopes = if self.app.has_access_token_claims() { self.scopes.clone() } else { Vec::new() };
        Terms { scopes, ..self.clone() }.check_claims(ledger, claims)
    }
}

impl Caller {
    pub fn draw_terms(&self, browser: &SignedIn) -> Terms {
        let mut scopes = vec!["openid"];
        scopes.extend(["email", "profile", "groups", "read", OFFLINE].into_iter().filter(|_| self.once_in(2)));
        let browser = browser.clone();
        Terms { app: self.app, browser, scopes, given_s: self.now_s(), is_narrow: false, is_payment: false }
    }

    /// Checks a response of the token endpoint, and records its tokens in the ledger under this code.
    pub fn hold_grant(&mut self, code: usize, terms: Terms, reply: TokenReply) -> Result<Grant> {
        let (who, app) = (self.who, self.app);
        self.check_id_token(&terms, &reply)?;
        self.check_access_token(&terms, &reply)?;
        self.try_stolen_access_token(&reply)?;
        let access = self.access_token(terms.clone(), reply.access_token.clone()).ends_with([Tie::Grant(code)]);
        let access = (self.hold(access)?, reply.access_token);
        let former = self.ledger.grants.extract_if(.., |grant| grant.code == code).next();
        let mut refresh = former.map(|grant| grant.refresh).unwrap_or_default();
        // A token that is only repeated keeps its entry in the ledger, and so its expiry.
        if let Some(token) = reply.refresh_token.filter(|token| refresh.last().is_none_or(|last| last.1 != *token)) {
            let held = token.clone();
            let credential = Credential::new(format!("{who}'s refresh token for {app}"), move |probe, ledger| {
                Ok(probe.grants(&refreshing(probe, ledger, app, &held)))
            });
            let credential = terms.bind(credential.ends_with([Tie::Grant(code)]), self.now_s() + IDLE_S);
            refresh.push((self.hold(credential)?, token));
        }
        ensure!(!refresh.is_empty(), "{app} did not receive a refresh token");
        let grant = Grant { code, terms, access, refresh };
        self.ledger.grants.push(grant.clone());
        Ok(grant)
    }

    fn access_token(&self, terms: Terms, token: String) -> Credential {
        let (who, app, own) = (self.who, self.app, claims_of(&token));
        let factors = terms.browser.factors;
        let credential = Credential::new(format!("{who}'s access token for {app}"), move |probe, ledger| {
            let userinfo = probe.userinfo(&Request::bearing(probe, ledger, app, &token));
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
        credential.at(who, app, factors).until(self.now_s() + app.access_ttl_s())
    }

    fn check_id_token(&mut self, terms: &Terms, reply: &TokenReply) -> Result<()> {
        let (app, claims) =
            (self.app, claims_of(reply.id_token.as_deref().context("the response contains no ID token")?));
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
        Terms { scopes, ..terms.clone() }.check_claims(&self.ledger, &claims).context("the ID token")?;
        let sub = claims["sub"].as_str().context("the ID token has no sub")?;
        ensure!(
            claims_of(&reply.access_token)["sub"] == sub,
            "the access token and the ID token identify different users"
        );
        let meant = (self.account().number, app == App::Shop);
        for (known, whose) in &self.ledger.subjects {
            ensure!(known != sub || *whose == meant, "{app} received a sub that was used for another user or sector");
            ensure!(known == sub || *whose != meant, "{app} received a different sub for the same user");
        }
        self.ledger.subjects.insert(sub.to_owned(), meant);
        Ok(())
    }

    fn check_access_token(&self, terms: &Terms, reply: &TokenReply) -> Result<()> {
        let claims = claims_of(&reply.access_token);
        let (scopes, given) = (scopes_in(&claims), terms.scopes.iter().copied().collect());
        ensure!(scopes == given, "the access token has the scopes {scopes:?}, expected {given:?}");
        ensure!(
            !terms.is_narrow || claims["aud"] == ORDERS,
            "the access token's audience is not limited to the requested resource"
        );
        let details = json!(terms.is_payment.then(|| payment(5)));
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
        let bearing = |token: &str| Request::bearing(&probe, &self.ledger, app, token);
        let right = bearing(token);
        let mut flawed = vec![
            ("an altered token", bearing(&altered(token))),
            ("an ID token", bearing(reply.id_token.as_deref().unwrap_or_default())),
        ];
        if let Some(proof) = &right.proof {
            flawed.push(("a bound token without a proof", right.proving(None)));
            flawed.push(("a proof signed with another key", right.by_key_of_thief(&probe)));
            flawed.push(("a proof for another token", right.proving(Some(proof.with("ath", "other")))));
            flawed.push(("a proof without a token hash", right.proving(Some(keys::OWN.proof(&probe, "/userinfo")))));
        }
        if right.certificate.is_some() {
            for certificate in [None, certificate(KIOSK_HOST, 2041, true)] {
                flawed.push(("a bound token without its certificate", Request { certificate, ..right.clone() }));
            }
        }
        for (flaw, request) in flawed {
            ensure!(probe.userinfo(&request).is_none(), "userinfo accepts {flaw}");
        }
        Ok(())
    }

    /// Picks a grant of the current person and app whose refresh token is still valid. If there is none, redeems a
    /// code.
    pub async fn grant(&mut self) -> Result<Option<Grant>> {
        let is_good = |grant: &&Grant| {
            grant.terms.are_of(self.who, self.app) && grant.refresh.last().is_some_and(|last| self.is_good(last.0))
        };
        let good: Vec<&Grant> = self.ledger.grants.iter().filter(is_good).collect();
        if good.is_empty() { self.redeem().await } else { Ok(Some(self.one_of(&good).clone())) }
    }

    pub async fn refresh(&mut self) -> Result<()> {
        let Some(Grant { code, terms, refresh, .. }) = self.grant().await? else { return Ok(()) };
        let ((number, token), older) = refresh.split_last().expect("a grant has a refresh token");
        let (app, probe) = (self.app, self.probe());
        let right = refreshing(&probe, &self.ledger, app, token);
        let mut flawed = vec![
            ("presented by another app", refreshing(&probe, &self.ledger, App::Stranger, token)),
            ("that was altered", right.with("refresh_token", altered(token))),
            ("with additional scopes", right.with("scope", "openid write")),
            ("with additional claims", right.with("scope", "openid phone")),
        ];
        flawed.extend((app == App::Wallet).then(|| ("with a different DPoP key", right.by_key_of_thief(&probe))));
        probe.grants_none("a refresh token", flawed.into_iter().chain(terms.exceeded(&right)))?;
        probe.grants_none("a refresh token", right.unproven(&probe, app))?;
        // Some apps send a list that includes scopes which they cannot get.
        let listed = right.with("scope", format!("{} payroll unknown", terms.scopes.join(" ")));
        let reply = self.tokens(if matches!(app, App::Shop | App::Phone) { &listed } else { &right }).await?;
        let next = reply.refresh_token.as_ref().context("the response to a refresh contains no refresh token")?;
        ensure!(app != App::Phone || next != token, "the refresh token for {app} was not rotated");
        self.hold_grant(code, terms, reply)?;
        if app != App::Phone {
            return Ok(());
        }
        self.ledger.shorten(*number, self.now_s() + RETRY_S);
        let Some((number, copy)) = older.last() else { return Ok(()) };
        self.ledger.end(Tie::Credential(*number), "its successor was used");
        // An old token that has expired is only refused. Its reuse does not end the grant, so that case is skipped.
        if self.once_in(2) && probe.grants(&right.with("refresh_token", copy)) {
            ensure!(
                self.tokens(&right.with("refresh_token", copy)).await.is_err(),
                "an old refresh token is accepted"
            );
            self.ledger.end(Tie::Grant(code), "an old refresh token was reused");
        }
        Ok(())
    }

    pub async fn revoke(&mut self) -> Result<()> {
        let Some(Grant { code, access, refresh, .. }) = self.grant().await? else { return Ok(()) };
        match refresh.last().filter(|_| self.once_in(2)) {
            Some((_, token)) => self.revoke_token(token, Tie::Grant(code)).await,
            None => self.revoke_token(&access.1, Tie::Credential(access.0)).await,
        }
    }

    /// The app revokes a token. Sometimes another app tries that instead, which ends nothing.
    pub async fn revoke_token(&mut self, token: &str, tie: Tie) -> Result<()> {
        let (by, probe) = (if self.once_in(4) { App::Stranger } else { self.app }, self.probe());
        let request = Request::by(&probe, &self.ledger, by, "/revoke").with("token", token);
        if by == App::Stranger {
            return self.send_revocation(&request, false).await.map(drop);
        }
        ensure!(self.send_revocation(&request, self.once_in(2)).await?, "a valid revocation request is rejected");
        self.ledger.end(tie, "it was revoked");
        Ok(())
    }
}
