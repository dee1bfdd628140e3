//! The operation in which a browser signs in with a Kerberos ticket, and an attacker tries tickets that must not work.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use symbolon_core::admin::SetDisabled;
use symbolon_core::testkit::kerberos::TokenFraming;

use super::browser::SESSION_COOKIE;
use super::sign_in::SIGN_IN;
use super::*;
use crate::environment::kerberos::{USERS, ticket};
use crate::scripts::kerberos::REALM;

const SIGN_IN_PATH: &str = "/ui/sign-in/kerberos";
const USER: &str = USERS[0];

fn with_token(path: &str, token: &[u8]) -> HttpRequest {
    HttpRequest { authorization: Some(format!("Negotiate {}", STANDARD.encode(token))), ..get(path) }
}

impl HttpNode {
    /// A token with a new authenticator.
    fn negotiate_token(&self, principal: &str) -> Vec<u8> {
        self.choose(&TokenFraming::ALL).token(&ticket(principal), self.probe().unique_string().as_bytes())
    }

    fn running_nodes(&self) -> impl Iterator<Item = HttpNode> {
        let running = (0..self.gateway.node_count()).filter(|index| self.gateway.view(*index).is_some());
        running.map(|index| HttpNode { index, ..self.clone() })
    }

    /// Fails if a token opens a session, or if the browser gets no form instead.
    async fn expect_ticket_rejected(&self, token: &[u8], label: &str) -> Result<()> {
        let mut browser = Browser::default();
        let page = self.browse(&mut browser, with_token(SIGN_IN, token)).await?;
        ensure!(browser.cookie(SESSION_COOKIE).is_none(), "{label} opens a session");
        ensure!(page.status != 401, "{label} is answered with another challenge");
        page.form(SIGN_IN).map(drop)
    }

    /// Signs in at `path`, and then replays the authenticator in each wrapping. Returns the session cookie.
    async fn negotiate(&self, browser: &mut Browser, path: &str) -> Result<String> {
        self.browse(browser, get(path)).await?.expect(401)?.form(SIGN_IN)?;
        let (ticket, authenticator) = (ticket(&format!("{USER}@{REALM}")), self.probe().unique_string());
        let token = |wrapping: TokenFraming| wrapping.token(&ticket, authenticator.as_bytes());
        self.browse(browser, with_token(path, &token(self.choose(&TokenFraming::ALL)))).await?.expect(200)?;
        let session = browser.session(&self.probe()).context("a valid Kerberos ticket opens no session")?;
        ensure!(session.user == USER && session.amr == ["wia"], "a Kerberos session has the wrong user or method");
        self.await_agreement().await;
        let nodes: Vec<HttpNode> = self.running_nodes().collect();
        for (wrapping, node) in TokenFraming::ALL.into_iter().zip(nodes.iter().cycle()) {
            node.expect_ticket_rejected(&token(wrapping), "a replayed Kerberos token").await?;
        }
        Ok(browser.cookie(SESSION_COOKIE).unwrap_or_default().to_owned())
    }
}

impl ScriptRunner {
    pub(crate) async fn sign_in_with_kerberos(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        let set_keytabs = |is_on| {
            (0..node.gateway.node_count()).for_each(|index| node.gateway.external_services(index).set_keytab(is_on))
        };
        set_keytabs(true);
        let outcome = self.use_tickets(&node).await;
        set_keytabs(false);
        outcome
    }

    async fn use_tickets(&mut self, node: &HttpNode) -> Result<()> {
        for (token, label) in [
            (b"NTLMSSP\0\x01\0\0\0".to_vec(), "an NTLM message"),
            (TokenFraming::Spnego.token(b"forged", b"forged"), "a forged ticket"),
            (node.negotiate_token(&format!("{USER}@OTHER.EXAMPLE")), "a ticket of another realm"),
            (node.negotiate_token(&format!("{}@{REALM}", self.name())), "a ticket with a local user's name"),
        ] {
            node.expect_ticket_rejected(&token, label).await?;
        }

        let mut browser = Browser::default();
        let cookie = node.negotiate(&mut browser, SIGN_IN).await?;
        let (number, request) = (self.track_kerberos_session(&cookie)?, self.add_hbac_app().await?);
        ensure!(self.probe().issues_code_for_cookie(&request, &cookie), "a Kerberos session does not open an app");
        let is_fresh = self.probe().issues_code_for_cookie(&request.with("max_age", "3600"), &cookie)
            || !node.browse(&mut browser, get("/ui/upstream/partner/tie")).await?.leads_to(SIGN_IN);
        ensure!(!is_fresh, "a Kerberos session counts as a fresh sign-in");

        node.browse(&mut browser, post_form("/ui/sign-out", &[])).await?.expect(200)?;
        self.revoke_on_all_nodes(node, number, "the user signed out").await?;
        let page = node.browse(&mut browser, get(SIGN_IN)).await?;
        ensure!(page.status == 200, "the sign-in page requests a ticket right after signing out");
        ensure!(page.text.contains(SIGN_IN_PATH), "the sign-in page does not offer Kerberos after signing out");

        let cookie = node.negotiate(&mut browser, SIGN_IN_PATH).await?;
        let number = self.track_kerberos_session(&cookie)?;
        self.request(SetDisabled { name: USER.into(), disabled: true }).await?;
        self.revoke_on_all_nodes(node, number, "the user was disabled").await?;
        node.expect_ticket_rejected(&node.negotiate_token(&format!("{USER}@{REALM}")), "a disabled user's ticket")
            .await?;
        self.request(SetDisabled { name: USER.into(), disabled: false }).await.map(drop)
    }

    fn track_kerberos_session(&mut self, cookie: &str) -> Result<usize> {
        let cookie = cookie.to_owned();
        self.track(Credential::new("a Kerberos session".into(), move |probe, _| Ok(probe.accepts_cookie(&cookie))))
    }

    async fn revoke_on_all_nodes(&mut self, node: &HttpNode, number: usize, why: &'static str) -> Result<()> {
        self.ledger.revoke_dependents(Dependency::Credential(number), why);
        node.await_agreement().await;
        node.running_nodes().try_for_each(|node| self.ledger.present_just_revoked(&node.probe()))
    }
}
