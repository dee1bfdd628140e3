//! Scripts for services: client credentials, token exchange (RFC 8693) and external tokens (RFC 7523).

use symbolon_core::admin::{EditClient, RemoveItem};
use symbolon_core::oauth::IssueToken;

use super::apps::{FILES_API, STOCK_API, collection};
use super::grants::{GrantTerms, token_scopes};
use super::keys::{HONEST_KEY, Jwt, tamper, unverified_claims};
use super::request::Request;
use super::*;

pub(super) const EXCHANGE: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
pub(super) const JWT_BEARER: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";

fn exchange_request(probe: &Probe, ledger: &Ledger, by: App, token: &str) -> Request {
    Request::for_grant(probe, ledger, by, EXCHANGE)
        .with("subject_token", token)
        .with("subject_token_type", ACCESS_TOKEN)
}

/// A credential for this token, which counts as accepted if introspection reports the token as active.
fn token_credential(label: String, token: String) -> Credential {
    Credential::new(label, move |probe, ledger| Ok(probe.introspect(ledger, App::Auditor, &token).is_some()))
}

impl ScriptRunner {
    pub(crate) async fn service_token(&mut self) -> Result<()> {
        let (app, probe) = (self.app, self.probe());
        let valid = Request::for_grant(&probe, &self.ledger, app, "client_credentials").with("scope", "read");
        if app.is_public() {
            return probe.expect_rejected("client_credentials", [("requested by a public client", valid)]);
        }
        let invalid = [
            ("with a scope that the client does not have", valid.with("scope", "read payroll")),
            ("with an unregistered resource", valid.with("resource", "https://evil.example")),
        ];
        probe.expect_rejected("client_credentials", invalid)?;
        probe.expect_rejected("client_credentials", valid.invalid_auth_variants(&probe, app))?;
        let token = self.request_tokens(&valid).await?.access_token;
        ensure!(unverified_claims(&token)["scope"] == "read", "{app} received scopes other than those it requested");
        ensure!(
            probe.userinfo(&Request::for_userinfo(&probe, &self.ledger, app, &token)).is_none(),
            "userinfo accepts a service token issued to {app}"
        );
        let credential = token_credential(format!("a token issued to {app}"), token.clone());
        let credential = credential.revoked_with([Dependency::Everything, Dependency::App(app)]);
        let number = self.track(credential.expires_at(self.now_s() + app.access_ttl_s()))?;
        if self.once_in(2) {
            self.revoke_token(&token, Dependency::Credential(number)).await
        } else {
            self.add_sequel("temporarily loses a permission");
            self.withdraw_permission(&valid).await
        }
    }

    /// Temporarily takes the scope `read` or its grant types away from the app, and checks that the app gets no token
    /// with that scope meanwhile.
    async fn withdraw_permission(&mut self, request: &Request) -> Result<()> {
        let app = self.app;
        let grant = self.pick_grant().await?;
        let edit = |profile| EditClient { id: app.to_string(), profile };
        match self.random_below(3) {
            0 => drop(self.request(edit(json!({ "scope": "write" }))).await?),
            1 => drop(self.request(edit(json!({ "grant_types": ["authorization_code"] }))).await?),
            _ => self.request(RemoveItem { kind: collection("scopes"), id: "read".into() }).await?,
        }
        let probe = self.probe();
        for request in grant.map(|grant| grant.refresh_request(&probe, &self.ledger)).iter().chain([request]) {
            let claims = probe.evaluate(IssueToken(request.to_core(&probe))).map(|issued| json!(issued.sign()));
            ensure!(
                !claims.is_ok_and(|claims| token_scopes(&claims).contains("read")),
                "{app} received a scope that it is no longer allowed to request"
            );
        }
        self.put_item("scopes", "read", json!({ "description": "read" })).await?;
        self.request(edit(app.profile())).await.map(drop)
    }

    pub async fn exchange(&mut self) -> Result<()> {
        let Some(grant) = self.pick_grant().await? else { return self.blocked() };
        if self.app == App::Stock {
            return self.skip("no service accepts the tokens of APP");
        }
        let (who, app, probe, (number, token)) = (self.who, self.app, self.probe(), grant.access);
        if !self.is_valid(number) {
            return self.skip("the token is no longer valid");
        }
        let (first, tracked) = (unverified_claims(&token), token.clone());
        let expires_s = first["exp"].as_u64().context("a token has no expiry")?;
        let factors = grant.terms.browser.factors;
        let is_active = probe.introspect(&self.ledger, App::Orders, &token).is_some();
        ensure!(
            !is_active || self.may_use(App::Orders, factors),
            "introspection reports {who}'s token as active to a service that the user cannot access"
        );
        let exchange = Credential::new(format!("the exchange of {who}'s token for {app}"), move |probe, ledger| {
            Ok(probe.issues_tokens(&exchange_request(probe, ledger, App::Orders, &tracked)))
        });
        let bind = |credential: Credential| {
            let credential = credential.for_app(who, app, factors).revoked_with([Dependency::Grant(grant.code)]);
            credential.requires(Precondition::MayUse(who, App::Orders, factors)).requires(Precondition::MayUse(
                who,
                App::Stock,
                factors,
            ))
        };
        let exchange =
            self.track(bind(exchange).revoked_with([Dependency::Credential(number)]).expires_at(expires_s))?;
        if !self.is_valid(exchange) {
            return self.rejected("PERSON may not use the service");
        }
        let valid = exchange_request(&probe, &self.ledger, App::Orders, &token);
        let mut invalid = vec![
            (
                "presented by a service outside its audience",
                exchange_request(&probe, &self.ledger, App::Stranger, &token),
            ),
            ("with an audience that the rule does not allow", valid.with("audience", FILES_API)),
            ("with a scope that the rule does not allow", valid.with("scope", "read write")),
            (
                "with a forged actor token",
                valid.with("actor_token", tamper(&token)).with("actor_token_type", ACCESS_TOKEN),
            ),
        ];
        invalid.extend(
            (!grant.terms.scopes.contains(&"email"))
                .then(|| ("with additional claims", valid.with("scope", "email"))),
        );
        probe.expect_rejected("a token exchange", invalid)?;
        let next = self.request_tokens(&valid).await?.access_token;
        let claims = unverified_claims(&next);
        ensure!(
            claims["sub"] == first["sub"] && claims["aud"] == STOCK_API,
            "a token exchange returns the wrong subject or audience"
        );
        ensure!(
            token_scopes(&claims) == &token_scopes(&first) & &["read", "email"].into(),
            "a token exchange returns the wrong scopes"
        );
        let scopes = grant.terms.scopes.iter().copied().filter(|scope| *scope == "email").collect();
        let terms = GrantTerms { app: App::Orders, scopes, ..grant.terms.clone() };
        terms.check_access_claims(&self.ledger, &claims).context("the exchanged token")?;
        let credential =
            bind(token_credential(format!("{who}'s exchanged token"), next)).for_app(who, App::Orders, factors);
        self.track(credential.expires_at(expires_s.min(self.now_s() + App::Orders.access_ttl_s())))?;
        if self.once_in(3) { self.revoke().await } else { Ok(()) }
    }

    pub(crate) async fn external_token(&mut self) -> Result<()> {
        let issuer = "https://builds.example";
        let subjects = json!({ "main": App::Orders, "release/*": App::Orders });
        self.put_item(
            "trusted_issuers",
            "builds",
            json!({ "issuer": issuer, "jwks": HONEST_KEY.jwks(), "subjects": subjects }),
        )
        .await?;
        let probe = self.probe();
        let valid = Jwt::new(&probe, issuer, self.one_of(&["main", "release/1"]));
        let request = |by, jwt: &Jwt| {
            Request::for_grant(&probe, &self.ledger, by, JWT_BEARER).with("assertion", jwt.to_signed())
        };
        let unknown = ["main2", "pre-release/1", ""]
            .map(|subject| ("with an unknown subject", valid.with_claim("sub", subject)));
        for (defect, jwt) in valid.invalid_variants(&probe).into_iter().chain(unknown) {
            ensure!(
                !probe.issues_tokens(&request(App::Orders, &jwt)),
                "tokens were issued for an external token {defect}"
            );
        }
        ensure!(
            !probe.issues_tokens(&request(App::Stranger, &valid)),
            "an external token is accepted for another client"
        );
        let found = probe.introspect(&self.ledger, App::Auditor, &valid.to_signed());
        ensure!(found.is_none(), "an external token can be introspected, although that option is not enabled");
        self.request_tokens(&request(App::Orders, &valid)).await?;
        self.request(RemoveItem { kind: collection("trusted_issuers"), id: "builds".into() }).await?;
        ensure!(
            !self.probe().issues_tokens(&request(App::Orders, &valid)),
            "an issuer that was removed is still trusted"
        );
        Ok(())
    }
}
