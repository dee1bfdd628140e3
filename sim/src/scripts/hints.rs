//! The script that rotates a signing key. An ID token must remain a valid logout hint for its session's lifetime,
//! unless its key is withdrawn.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use symbolon_core::admin::{RotateSigningKey, WithdrawSigningKey};
use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{LogoutOutcome, SignOut, jwks};
use zeroize::Zeroizing;

use super::request::Request;
use super::sessions::BrowserSession;
use super::*;

/// Nodes in turmoil mode run for this long after a rotation, so that the new key can take over before they are stopped.
const KEY_ACTIVATION_WAIT_MS: u64 = 4000;

fn kid_of(token: &str) -> Option<String> {
    let header: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.split('.').next()?).ok()?).ok()?;
    Some(header["kid"].as_str()?.to_owned())
}

impl Probe {
    /// Whether a logout request with this hint returns to the app without a confirmation page.
    fn accepts_logout_hint(&self, app: App, id_token: &str, cookie: Option<Zeroizing<String>>) -> bool {
        let request = Request::default().with("id_token_hint", id_token);
        let query = request.with("post_logout_redirect_uri", app.url("bye")).query();
        matches!(self.evaluate(SignOut { query, cookie }), LogoutOutcome::AtOnce(_, Some(_)))
    }
}

impl ScriptRunner {
    /// Gets an ID token in a session that lasts for weeks, and then rotates the key that signed it.
    pub(crate) async fn rotate_key(&mut self) -> Result<()> {
        self.withdraw_retired_key().await?;
        let Some(former) = self.signed_in_browser().await? else { return Ok(()) };
        let Some(browser) = self.sign_in_over_session(&former, true).await? else { return Ok(()) };
        self.redeem().await?;
        if let Some((app, id_token)) = self.ledger.id_tokens_of(&browser).pop() {
            self.track_logout_hint(&browser, app, id_token)?;
        }
        self.request(RotateSigningKey).await?;
        if let Some(node) = self.replica.http() {
            node.gateway.sleep(KEY_ACTIVATION_WAIT_MS).await;
        }
        Ok(())
    }

    fn track_logout_hint(&mut self, browser: &BrowserSession, app: App, id_token: String) -> Result<()> {
        let (who, cookie) = (browser.who, browser.cookie.clone());
        let credential = Credential::new(format!("{who}'s ID token for {app}"), move |probe, ledger| {
            let is_open = probe.evaluate(OpenSession { cookie: cookie.clone() }).is_ok();
            let is_due = is_open && ledger.secrets.contains_key(&app);
            ensure!(
                !is_due || probe.accepts_logout_hint(app, &id_token, Some(cookie.clone())),
                "it is rejected as a logout hint, although its session is still open"
            );
            Ok(is_open)
        });
        let credential = credential.for_user(who).revoked_with([Dependency::Credential(browser.number)]);
        self.track(credential.expires_at(browser.expires_s())).map(drop)
    }

    /// Withdraws a key that has left the JWK Set and still verifies a hint, if there is one. The ledger does not know
    /// which refresh tokens the key signed, so the administrator also revokes everything.
    async fn withdraw_retired_key(&mut self) -> Result<()> {
        let view = self.replica.view().context("the node stopped during the operation")?;
        let (published, probe) = (jwks(&view, self.replica.now().wall), self.probe());
        let is_published =
            |kid: &str| published["keys"].as_array().into_iter().flatten().any(|key| key["kid"] == kid);
        let retired = self.ledger.sessions.iter().flat_map(|browser| &browser.id_tokens).find_map(|(app, token)| {
            let kid = kid_of(token).filter(|kid| !is_published(kid))?;
            probe.advanced_by(MINUTE_S).accepts_logout_hint(*app, token, None).then(|| (*app, token.clone(), kid))
        });
        let Some((app, id_token, kid)) = retired else { return Ok(()) };
        self.request(WithdrawSigningKey { kid }).await?;
        ensure!(
            !self.probe().accepts_logout_hint(app, &id_token, None),
            "a withdrawn key still verifies a logout hint"
        );
        self.end_everything().await?;
        self.replica.await_agreement().await;
        Ok(())
    }
}
