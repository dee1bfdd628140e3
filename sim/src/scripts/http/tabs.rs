//! A script in which two users share a browser. The first user's page stays open while the second opens a link or
//! signs in in another tab. The first tab's form must never act on the second user.

use super::browser::SESSION_COOKIE;
use super::mail::extract_link_token;
use super::oauth::CONSENT;
use super::roles::TEST_USER_PASSWORD;
use super::sign_in::SECOND_FACTOR_PATH;
use super::*;
use crate::scripts::authorization::authorization_params;

const DEVICE_CONFIRM_PATH: &str = "/ui/device/confirm";

/// A browser shared by two users, both created for this script.
struct SharedBrowser<'a> {
    node: &'a HttpNode,
    browser: Browser,
    first: String,
    second: String,
}

impl SharedBrowser<'_> {
    async fn open(&mut self, path: &str) -> Result<Page> {
        self.node.browse(&mut self.browser, get(path)).await
    }

    async fn enter_password(&mut self, user: String) -> Result<Page> {
        self.node.enter_password(&mut self.browser, "", (&user, TEST_USER_PASSWORD)).await
    }

    /// Submits a form of the first user's page, which must be refused and leave the browser's session as it is.
    async fn expect_refusal(&mut self, page: &Page, action: &str, changed: &[(&str, &str)]) -> Result<()> {
        let before = self.browser.cookie(SESSION_COOKIE).map(str::to_owned);
        let answer = self.node.submit(&mut self.browser, page, action, changed).await?;
        ensure!(answer.status == 409, "{}, although the form was shown to another user", answer.summary());
        ensure!(
            self.browser.cookie(SESSION_COOKIE) == before.as_deref(),
            "a refused form changed the session cookie"
        );
        Ok(())
    }

    /// Each of two links sets the password of its own user, in either order.
    async fn use_links(&mut self) -> Result<()> {
        let (node, mut tabs) = (self.node, Vec::new());
        for user in [self.first.clone(), self.second.clone()] {
            let created =
                node.admin_api(Method::POST, &format!("users/{user}/reset?mail=false"), &Value::Null).await?;
            let link = extract_link_token(&string_field(&created.json()?, "link")?)
                .context("the link does not lead to the issuer")?;
            tabs.push((user, node.open_link(&mut self.browser, &link).await?.expect(200)?));
        }
        if node.one_in(4) {
            tabs.reverse();
        }
        for (user, page) in tabs {
            let password = format!("the new password of {user}");
            node.submit(&mut self.browser, &page, "/ui/link", &[("new", &password)]).await?.expect(303)?;
            let is_own = node.new_session(&self.browser)?.session.user == user;
            ensure!(is_own, "the form of a link signed in another user than the one whom it shows");
            ensure!(node.probe().log_in(&user, &password).is_some(), "the form of a link did not set its password");
        }
        Ok(())
    }

    async fn change_account(&mut self) -> Result<()> {
        self.enter_password(self.first.clone()).await?.expect(200)?;
        let page = self.open("/ui/account").await?.expect(200)?;
        self.enter_password(self.second.clone()).await?.expect(200)?;
        for action in ["password", "authenticator", "sessions/end", "sign-out"] {
            self.expect_refusal(&page, &format!("/ui/account/{action}"), &[("new", "a long new password")]).await?;
        }
        let is_intact = self.node.probe().log_in(&self.second, TEST_USER_PASSWORD).is_some();
        ensure!(is_intact, "a refused form changed the password of another user");
        Ok(())
    }

    async fn enter_code(&mut self) -> Result<()> {
        self.node.add_own_authenticator(&self.first).await?;
        let codes = self.node.add_own_authenticator(&self.second).await?;
        let redirect = self.enter_password(self.first.clone()).await?;
        let page = self.node.follow_redirect(&mut self.browser, &redirect).await?.expect(200)?;
        self.enter_password(self.second.clone()).await?;
        self.expect_refusal(&page, SECOND_FACTOR_PATH, &[("code", &codes[0])]).await
    }

    async fn allow_app(&mut self) -> Result<()> {
        self.node.add_temporary_app(&self.first, true).await?;
        self.enter_password(self.first.clone()).await?.expect(200)?;
        let request = authorization_params(&self.first, "https://own.example/back", "openid");
        let redirect = self.open(&format!("/authorize?{}", request.query())).await?;
        let page = self.node.follow_redirect(&mut self.browser, &redirect).await?.expect(200)?;
        self.enter_password(self.second.clone()).await?.expect(200)?;
        self.expect_refusal(&page, CONSENT, &[("answer", "allow")]).await
    }

    async fn approve_device(&mut self) -> Result<()> {
        let (node, id) = (self.node, self.first.clone());
        let grants = ["urn:ietf:params:oauth:grant-type:device_code"];
        let app = json!({ "client_id": id, "client_name": XSS_PAYLOAD, "token_endpoint_auth_method": "none", "grant_types": grants });
        node.admin_api(Method::POST, "clients", &app).await?.json()?;
        let begun = node.send(post_form("/device_authorization", &[("client_id", &id)])).await?;
        // Earlier scripts may have exhausted this address's rate limits.
        if begun.status == 429 {
            return Ok(());
        }
        let typed = string_field(&begun.json()?, "user_code")?;
        self.enter_password(self.first.clone()).await?.expect(200)?;
        let page = node.browse(&mut self.browser, post_form(DEVICE_CONFIRM_PATH, &[("user_code", &typed)])).await?;
        if page.status == 400 {
            return Ok(());
        }
        self.enter_password(self.second.clone()).await?.expect(200)?;
        self.expect_refusal(&page, DEVICE_CONFIRM_PATH, &[("answer", "allow")]).await
    }
}

impl ScriptRunner {
    pub(crate) async fn share_browser(&mut self) -> Result<()> {
        let node = self.http()?;
        let (first, second) = (node.unique_name("first"), node.unique_name("second"));
        for user in [&first, &second] {
            node.add_test_user(user, &[]).await?;
        }
        let mut tabs = SharedBrowser { node, browser: Browser::default(), first, second };
        match node.random_below(6) {
            0 | 1 => tabs.use_links().await,
            2 => tabs.change_account().await,
            3 => tabs.enter_code().await,
            4 => tabs.allow_app().await,
            _ => tabs.approve_device().await,
        }
    }
}
