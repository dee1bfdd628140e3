//! Scripts for the authorization endpoint: requests, consent and the issuing of codes.

use std::collections::BTreeMap;

use symbolon_core::oauth::{Authorization, Authorize, GrantConsent, PushRequest};

use super::apps::{LOOPBACK_REDIRECT, ORDERS_API};
use super::codes::{IssuedCode, VERIFIER};
use super::grants::{GrantTerms, payment_details};
use super::keys::{Jwt, sha256};
use super::request::Request;
use super::sessions::BrowserSession;
use super::*;

/// The authorization request of a client.
pub(super) fn authorization_params(id: impl ToString, redirect_uri: &str, scope: &str) -> Request {
    Request::default()
        .with("client_id", id)
        .with("response_type", "code")
        .with("redirect_uri", redirect_uri)
        .with("scope", scope)
        .with("state", "a b&c")
        .with("code_challenge", sha256(VERIFIER))
        .with("code_challenge_method", "S256")
}

/// The value of a parameter in the authorization response, with which the browser returns to the app.
pub(super) fn response_param(answer: &Authorization, name: &str) -> Option<String> {
    let Authorization::Back(address) = answer else { return None };
    serde_urlencoded::from_str::<BTreeMap<String, String>>(address.split_once('?')?.1).ok()?.remove(name)
}

impl Probe {
    pub(super) fn visit_authorize(&self, query: &str, browser: &BrowserSession) -> Authorization {
        self.evaluate(Authorize::new(query, Some(browser.cookie.clone())))
    }

    fn issues_code(&self, query: &str, browser: &BrowserSession) -> bool {
        response_param(&self.visit_authorize(query, browser), "code").is_some()
    }
}

impl ScriptRunner {
    /// The query string with which the app sends a browser to the authorization endpoint. [`App::Bank`] pushes its
    /// request first (RFC 9126), and its query is empty if the node refuses the push.
    fn authorization_query(&self, request: &Request) -> String {
        if self.app != App::Bank {
            return request.query();
        }
        let probe = self.probe();
        let push =
            Request { form: request.form.clone(), ..Request::from_app(&probe, &self.ledger, self.app, "/par") };
        let Ok(pushed) = probe.evaluate(PushRequest(push.to_core(&probe))) else { return String::new() };
        Request::default().with("client_id", self.app).with("request_uri", pushed.request_uri).query()
    }

    /// Obtains a code. Returns `None` if the user cannot sign in or may not use the app.
    pub async fn authorize(&mut self) -> Result<Option<IssuedCode>> {
        let Some(browser) = self.signed_in_browser().await? else { return Ok(None) };
        let (who, app) = (self.who, self.app);
        let (nonce, has_pkce) = (self.probe().unique_string(), app != App::Wiki || self.once_in(2));
        let mut terms = self.random_grant_terms(&browser);
        terms.is_narrow = app != App::Stock && self.once_in(3) && self.may_use(App::Orders, browser.factors);
        terms.is_payment = self.once_in(6);
        // The scope `payroll` exists, but no app is allowed to have it.
        let scope = format!("{} payroll", terms.scopes.join(" "));
        let mut request = authorization_params(app, &app.url("back"), &scope).with("nonce", &nonce);
        request.form.retain(|name, _| has_pkce || !name.starts_with("code_challenge"));
        request.form.extend(terms.is_narrow.then(|| ("resource", ORDERS_API.into())));
        request.form.extend(terms.is_payment.then(|| ("authorization_details", payment_details(5).to_string())));
        if !self.may_use(app, browser.factors) {
            for request in [request.with("prompt", "none"), request] {
                let gives = self.probe().issues_code(&self.authorization_query(&request), &browser);
                ensure!(!gives, "{app} received a code for {who}, who does not have access to the app");
            }
            self.note_obstacle(format!("rejected, {NO_ACCESS}"));
            return Ok(None);
        }
        let answer = self.complete_authorization(&request, &terms).await?;
        let value =
            response_param(&answer, "code").with_context(|| format!("{app} did not receive a code for {who}"))?;
        ensure!(
            response_param(&answer, "state").as_ref() == request.form.get("state"),
            "the authorization response does not return the request's state"
        );
        ensure!(
            response_param(&answer, "iss").as_deref() == Some(ISSUER),
            "the authorization response does not identify the issuer"
        );
        let request = request.without("authorization_details");
        self.try_invalid_redirects(&request, &browser)?;
        self.try_wrong_requests(&request, &browser)?;
        let issuer = self.replica.view().context("the node stopped during the operation")?.identity.clone();
        self.track_code(IssuedCode { number: 0, value, nonce, has_pkce, issuer, terms }).map(Some)
    }

    /// Completes an authorization request, granting consent if prompted.
    async fn complete_authorization(&mut self, request: &Request, terms: &GrantTerms) -> Result<Authorization> {
        let (who, app, browser) = (self.who, self.app, terms.browser.clone());
        let (query, probe) = (self.authorization_query(request), self.probe());
        let is_allowed = terms.scopes.iter().all(|scope| self.account().consents.contains(&(app, *scope)));
        let must_ask = terms.is_payment || app == App::Shop && !is_allowed;
        for query in [&query, &self.authorization_query(&request.with("prompt", "none"))] {
            ensure!(
                !must_ask || !probe.issues_code(query, &browser),
                "{app} was granted more access than {who} consented to"
            );
        }
        let pushed = (app == App::Bank).then(|| self.track_pushed_request(query.clone())).transpose()?;
        let mut answer = self.open_authorization(&query, Some(&browser)).await?;
        if let Authorization::Consent(page) = answer {
            ensure!(must_ask || app == App::Shop, "{who} is asked to consent to {app}, which requires no consent");
            ensure!(
                !probe.issues_code(&page.request, &browser),
                "a code is issued although the user only viewed the consent page"
            );
            let allow = |request: &str, by: &BrowserSession| GrantConsent {
                request: request.into(),
                cookie: by.cookie.clone(),
            };
            ensure!(
                probe.evaluate(allow(&query, &browser)).is_none(),
                "consent is accepted although the consent page was never shown"
            );
            let next =
                self.replica.request(allow(&page.request, &browser)).await?.context("valid consent is rejected")?;
            if let Some(other) = self.latest_active_session(who.other()) {
                ensure!(
                    probe.evaluate(allow(&page.request, &other)).is_none(),
                    "a consent form was accepted for a different user"
                );
                let is_borrowed = probe.issues_code(&next, &other) && !probe.issues_code(&query, &other);
                ensure!(!is_borrowed, "{who}'s consent was applied to a different user");
            }
            let wider = next.replace("payroll", "phone");
            ensure!(
                wider == next || !probe.issues_code(&wider, &browser),
                "consent was applied to a different request"
            );
            self.account().consents.extend(terms.scopes.iter().map(|scope| (app, *scope)));
            answer = self.open_authorization(&next, Some(&browser)).await?;
        }
        pushed
            .into_iter()
            .for_each(|number| self.ledger.revoke_dependents(Dependency::Credential(number), "it was already used"));
        Ok(answer)
    }

    fn track_pushed_request(&mut self, query: String) -> Result<usize> {
        let is_read = |probe: &Probe, query: &str| {
            !matches!(probe.evaluate(Authorize::new(query, None)), Authorization::Broken { .. })
        };
        let foreign = query.replace("client_id=bank", "client_id=stranger");
        ensure!(!is_read(&self.probe(), &foreign), "a pushed request was accepted for a different app");
        ensure!(
            !is_read(&self.probe().advanced_by(90), &query),
            "a pushed request was still accepted after 90 seconds"
        );
        self.track(Credential::new("a pushed request".into(), move |probe, _| Ok(is_read(probe, &query))))
    }

    fn try_invalid_redirects(&self, request: &Request, browser: &BrowserSession) -> Result<()> {
        let (probe, right) = (self.probe(), self.app.url("back"));
        let wrong = [
            format!("{right}/more"),
            format!("{right}?more"),
            right.replace("back", "BACK"),
            right.replace("back", "bye"),
            right.replace("https", "http"),
            right.replace(".example", ".example:8443"),
            right.replace(".example", ".example.evil.example"),
            LOOPBACK_REDIRECT.replace("/back", ":81/other"),
            LOOPBACK_REDIRECT.replace("/back", ".evil.example/back"),
            LOOPBACK_REDIRECT.replace("/back", ":81@evil.example/back"),
        ];
        let visit = |address: &str| {
            probe.visit_authorize(&self.authorization_query(&request.with("redirect_uri", address)), browser)
        };
        for address in wrong {
            ensure!(
                matches!(visit(&address), Authorization::Broken { .. }),
                "the browser was redirected to {address}"
            );
        }
        if self.app == App::Phone {
            let is_asked =
                matches!(visit(&LOOPBACK_REDIRECT.replace("/back", ":81/back")), Authorization::Consent(_));
            ensure!(is_asked, "an app with a loopback redirect URI does not require consent");
        }
        Ok(())
    }

    fn try_wrong_requests(&self, request: &Request, browser: &BrowserSession) -> Result<()> {
        let (app, probe) = (self.app, self.probe().advanced_by(ledger::EXPIRY_MARGIN_S));
        // A node whose clock is behind may date a consent before the app's registration, and then prompts for consent
        // again.
        let may_ask = app == App::Shop && self.now_s() < self.ledger.registered_s + ledger::EXPIRY_MARGIN_S;
        ensure!(
            may_ask || probe.issues_code(&self.authorization_query(request), browser),
            "{app} did not receive a second code for the same request"
        );
        let mut invalid = vec![
            ("through the implicit flow", request.with("response_type", "token")),
            ("with plain PKCE", request.with("code_challenge_method", "plain")),
            ("for an unregistered resource", request.with("resource", "https://evil.example")),
            ("without the sign-in that prompt=login requires", request.with("prompt", "login")),
            ("without the consent that prompt=consent requires", request.with("prompt", "consent")),
            ("for a sign-in older than max_age", request.with("max_age", self.random_below(2))),
            (
                "for a user other than the expected one",
                request.with("id_token_hint", Jwt::new(&probe, ISSUER, "x").to_signed()),
            ),
        ];
        if app != App::Wiki {
            invalid.push(("without PKCE", request.without("code_challenge").without("code_challenge_method")));
        }
        if app == App::Shop {
            let claims = json!({ self.one_of(&["userinfo", "id_token"]): { "phone_number": null } });
            invalid.push(("for a claim that the user did not consent to", request.with("claims", claims)));
        }
        for (defect, request) in invalid {
            ensure!(
                !probe.issues_code(&self.authorization_query(&request), browser),
                "{app} received a code {defect}"
            );
        }
        ensure!(
            app != App::Bank || !probe.issues_code(&request.query(), browser),
            "{app} received a code without a pushed authorization request"
        );
        Ok(())
    }

    /// Sends a signed request object (RFC 9101) together with a query parameter that was tampered with. Only the signed
    /// parameters may count, and a flawed request object must get no code.
    pub(crate) async fn send_signed_request(&mut self) -> Result<()> {
        self.select_app(App::Wiki).await?;
        let Some(browser) =
            self.signed_in_browser().await?.filter(|browser| self.may_use(App::Wiki, browser.factors))
        else {
            return self.skip("PERSON cannot sign in to APP");
        };
        let (probe, plain) = (self.probe(), authorization_params(self.app, &self.app.url("back"), "openid"));
        let object =
            plain.form.iter().fold(Jwt::new(&probe, "wiki", ""), |jwt, (name, value)| jwt.with_claim(name, &**value));
        let query = |object: &Jwt| plain.with("state", "changed").with("request", object.to_signed()).query();
        let answer = probe.visit_authorize(&query(&object), &browser);
        ensure!(response_param(&answer, "code").is_some(), "no code was issued for a signed request");
        ensure!(
            response_param(&answer, "state").as_ref() == plain.form.get("state"),
            "an unsigned parameter overrode the request object"
        );
        for (defect, object) in object.invalid_variants(&probe) {
            ensure!(!probe.issues_code(&query(&object), &browser), "a code is issued for a request object {defect}");
        }
        Ok(())
    }
}
