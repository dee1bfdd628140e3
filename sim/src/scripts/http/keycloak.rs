//! A script for an app migrated from Keycloak, which must receive its realm's issuer if and only if the realm's URLs
//! are enabled.

use symbolon_core::oauth::pkce_challenge;
use symbolon_core::testkit::ISSUER;

use super::roles::TEST_USER_PASSWORD;
use super::*;
use crate::scripts::keys::unverified_claims;

const SECRET: &str = "the-secret-of-an-app-from-keycloak";
const VERIFIER: &str = "the-verifier-of-an-app-from-keycloak-0123456789";
const REDIRECT_URI: &str = "https://shop.example/orders/7";
const REALM: &str = "/realms/acme";
const PROTOCOL_PATH: &str = "/realms/acme/protocol/openid-connect";

/// An app, and the browser of a user who is signed in.
struct KeycloakApp {
    id: String,
    browser: Browser,
}

impl KeycloakApp {
    async fn post(&self, node: &HttpNode, path: &str, fields: &[(&str, &str)]) -> Result<Page> {
        let credentials = [("client_id", self.id.as_str()), ("client_secret", SECRET)];
        node.send(post_form(path, &[&credentials[..], fields].concat())).await
    }

    /// Gets a code at one node and redeems it at another, through the realm's URLs.
    async fn sign_in(&mut self, [first, second]: [&HttpNode; 2], issuer: &str) -> Result<Value> {
        let query = format!(
            "client_id={}&response_type=code&scope=openid&redirect_uri={REDIRECT_URI}&code_challenge_method=S256&\
             code_challenge={}",
            self.id,
            pkce_challenge(VERIFIER)
        );
        let page =
            first.browse(&mut self.browser, get(&format!("{PROTOCOL_PATH}/auth?{query}"))).await?.expect(303)?;
        let next = page.header("location").strip_prefix(ISSUER).context("the browser leaves the cluster")?;
        let page = first.browse(&mut self.browser, get(next)).await?.expect(303)?;
        let response = page.header("location").strip_prefix(REDIRECT_URI).and_then(|rest| rest.strip_prefix('?'));
        let response: BTreeMap<String, String> = serde_urlencoded::from_str(response.unwrap_or_default())?;
        let code = response.get("code").context("an app from Keycloak gets no code")?;
        ensure!(response.get("iss").is_some_and(|iss| iss == issuer), "the iss parameter has the wrong issuer");
        first.await_agreement().await;
        let form = [
            ("grant_type", "authorization_code"),
            ("code", code.as_str()),
            ("redirect_uri", REDIRECT_URI),
            ("code_verifier", VERIFIER),
        ];
        self.post(second, &format!("{PROTOCOL_PATH}/token"), &form).await?.json()
    }

    async fn refresh(&self, node: &HttpNode, path: &str, tokens: &Value) -> Result<Page> {
        let token = string_field(tokens, "refresh_token")?;
        self.post(node, path, &[("grant_type", "refresh_token"), ("refresh_token", &token)]).await
    }

    /// Requires this issuer in the tokens of a response, and in the introspection of its access token.
    async fn expect_issuer(&self, node: &HttpNode, tokens: &Value, issuer: &str) -> Result<()> {
        for name in ["id_token", "access_token"] {
            ensure!(
                unverified_claims(&string_field(tokens, name)?)["iss"] == issuer,
                "the {name} has the wrong issuer"
            );
        }
        let found =
            self.post(node, "/introspect", &[("token", &string_field(tokens, "access_token")?)]).await?.json()?;
        ensure!(found["active"] == true && found["iss"] == issuer, "introspection reports the wrong issuer");
        Ok(())
    }
}

impl ScriptRunner {
    /// Turns a realm's URLs on, uses them on two nodes, and turns them off.
    pub(crate) async fn use_keycloak_urls(&mut self) -> Result<()> {
        let node = &self.http()?.clone();
        node.rejoin().await;
        if (0..node.gateway.node_count()).any(|index| node.gateway.view(index).is_none()) {
            return self.skip("a node is down");
        }
        let peer = &HttpNode { index: (node.index + 1) % node.gateway.node_count(), ..node.clone() };
        let id = node.unique_name("shop");
        node.add_test_user(&id, &[]).await?;
        let profile = json!({
            "client_id": id,
            "client_secret": SECRET,
            "client_name": "Shop",
            "redirect_uris": ["https://shop.example/*"],
            "keycloak_realm": "acme",
        });
        node.admin_api(Method::POST, "clients", &profile).await?.json()?;
        let (base, realms) = (node.choose(&[ISSUER, "https://sso.example/auth"]), ["acme"]);
        let settings = json!({ "values": { "realms": realms, "base_url": base } });
        node.fresh_admin_api(Method::PUT, "settings/keycloak", &settings).await?.json()?;
        let mut shop =
            KeycloakApp { browser: node.sign_in_as(Browser::default(), &id, TEST_USER_PASSWORD).await?, id };
        node.await_agreement().await;

        let (issuer, token_path) = (format!("{base}{REALM}"), format!("{PROTOCOL_PATH}/token"));
        let discovery = format!("/auth{REALM}/.well-known/openid-configuration");
        ensure!(peer.send(get(&discovery)).await?.json()?["issuer"] == issuer, "discovery has the wrong issuer");
        let (first, kept) = (shop.sign_in([node, peer], &issuer).await?, shop.sign_in([peer, node], &issuer).await?);
        node.await_agreement().await;
        shop.expect_issuer(node, &first, &issuer).await?;
        shop.expect_issuer(node, &shop.refresh(peer, &token_path, &kept).await?.json()?, &issuer).await?;

        node.fresh_admin_api(Method::DELETE, "settings/keycloak", &Value::Null).await?.json()?;
        node.await_agreement().await;
        peer.send(get(&discovery)).await?.expect(404)?;
        shop.refresh(peer, &token_path, &kept).await?.expect(404)?;
        shop.expect_issuer(node, &shop.refresh(peer, "/token", &kept).await?.json()?, ISSUER).await
    }
}
