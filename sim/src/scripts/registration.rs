//! The script in which an app registers itself (RFC 7591, RFC 7592) and requests excessive privileges.

use symbolon_core::admin::{ManageRegistration, Register, RegistrationAction};
use symbolon_core::oauth::{Authorization, GrantConsent, Introspect};

use super::authorization::{authorization_params, response_param};
use super::keys::unverified_claims;
use super::request::Request;
use super::*;

const REDIRECT_URI: &str = "https://guest.example/back";

impl ScriptRunner {
    pub async fn register(&mut self) -> Result<()> {
        let mut document = json!({
            "redirect_uris": [REDIRECT_URI],
            "subject_type": "pairwise",
            "grant_types": ["authorization_code", "client_credentials"],
            "scope": "openid groups payroll",
            "audience": [ISSUER],
            "introspects_all": true,
            "consent_required": false,
            "access_token_claims": true,
        });
        let own = Request::for_grant(&self.probe(), &self.ledger, App::Stranger, "client_credentials");
        let ordinary = self.request_tokens(&own.with("scope", "read")).await?.access_token;
        for token in [None, Some(ordinary.clone())] {
            // While an MCP server exists, a caller without a token gets a client ID that is valid only for MCP.
            let answer = self.probe().evaluate(Register::new(document.clone(), token));
            ensure!(
                !answer.is_ok_and(|answer| answer["registration_access_token"].is_string()),
                "an app can be registered without a valid token"
            );
        }
        let initial_token = self.request_tokens(&own.with("scope", "register_clients")).await?.access_token;
        let answer = self.register_app(&document, initial_token).await?;
        ensure!(answer["access_token_claims"] != true, "a self-registered app enabled access_token_claims");
        let [id, secret, token] = ["client_id", "client_secret", "registration_access_token"]
            .map(|name| answer[name].as_str().unwrap_or_default());
        let manage =
            |id: &str, token: &str, wish| ManageRegistration { id: id.into(), token: token.to_owned().into(), wish };
        for (id, token) in [(id, secret), (id, ""), ("stranger", token)] {
            ensure!(
                self.probe().evaluate(manage(id, token, RegistrationAction::Read)).is_err(),
                "an app can be managed with the wrong token"
            );
        }
        if self.once_in(2) {
            document["client_id"] = json!(id);
            self.request(manage(id, token, RegistrationAction::Replace(document))).await?;
        }
        let (probe, guest) = (self.probe(), Request::default().with("client_id", id).with("client_secret", secret));
        ensure!(
            !probe.issues_tokens(&guest.with("grant_type", "client_credentials")),
            "a self-registered app received service tokens"
        );
        let found = probe.evaluate(Introspect::new(guest.with("token", ordinary).to_core(&probe)))?;
        ensure!(json!(found)["active"] == false, "a self-registered app can introspect other apps' tokens");
        let access = self.authorize_registered_app(&guest).await?;
        self.request(manage(id, token, RegistrationAction::Delete)).await?;
        let found = access.and_then(|access| self.probe().introspect(&self.ledger, App::Auditor, &access));
        ensure!(found.is_none(), "a token is still valid after its app's registration was deleted");
        Ok(())
    }

    /// The user authorizes the self-registered app, which must receive only the `openid` scope. Returns its access
    /// token.
    async fn authorize_registered_app(&mut self, guest: &Request) -> Result<Option<String>> {
        let Some(browser) = self.signed_in_browser().await? else { return Ok(None) };
        let request = authorization_params(&guest.form["client_id"], REDIRECT_URI, "openid groups payroll");
        let request = request.with("claims", json!({ "userinfo": { "groups": null } }));
        let Authorization::Consent(page) = self.probe().visit_authorize(&request.query(), &browser) else {
            bail!("a self-registered app does not require consent");
        };
        let next =
            self.replica.request(GrantConsent { request: page.request, cookie: browser.cookie.clone() }).await?;
        let code = next.and_then(|next| response_param(&self.probe().visit_authorize(&next, &browser), "code"));
        let redemption = guest
            .with("grant_type", "authorization_code")
            .with("code", code.context("the response contains no code")?);
        let redemption = redemption.with("redirect_uri", REDIRECT_URI).with("code_verifier", codes::VERIFIER);
        let token = self.request_tokens(&redemption).await?.access_token;
        let claims = self.probe().userinfo(&guest.with("token", &token)).context("userinfo rejects a new token")?;
        let is_restricted = unverified_claims(&token)["scope"] == "openid" && claims["groups"].is_null();
        ensure!(is_restricted, "a self-registered app received groups or service scopes");
        ensure!(self.ledger.subjects.keys().all(|sub| claims["sub"] != *sub), "two sectors share a pairwise sub");
        Ok(Some(token))
    }
}
