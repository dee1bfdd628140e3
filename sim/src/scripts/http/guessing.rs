//! Scripts that guess passwords, second factors and device codes until they are rate limited.

use data_encoding::BASE32_NOPAD;
use symbolon_core::login::{ConfirmAuthenticator, SetUpAuthenticator, totp};

use super::browser::{KNOWN_BROWSER_COOKIE, SESSION_COOKIE};
use super::roles::{HELP_DESK, TEST_USER_PASSWORD};
use super::sign_in::SECOND_FACTOR_PATH;
use super::*;
use crate::scripts::request::Request;

/// The wrong guesses that a node allows for one user before it refuses further attempts.
const MAX_GUESSES: usize = 10;

impl HttpNode {
    /// Gives a user an authenticator app, and returns their recovery codes.
    pub(super) async fn add_own_authenticator(&self, user: &str) -> Result<Vec<String>> {
        let session =
            self.keep_session(&self.sign_in_as(Browser::default(), user, TEST_USER_PASSWORD).await?)?.session;
        let started = self.request(SetUpAuthenticator { session: session.clone() }).await??;
        let code = totp::code(&BASE32_NOPAD.decode(started.secret.as_bytes())?, self.gateway.now(self.index).wall);
        let codes = self.request(ConfirmAuthenticator { session, hidden: started.hidden, code }).await??;
        Ok(codes.iter().map(|code| code.to_string()).collect())
    }

    /// Tries a password in a copy of this browser: on the page, or through one of the two APIs. The user's name is
    /// spelled in one of the ways that sign them in. Returns whether the password is accepted.
    async fn try_password(&self, browser: &Browser, user: &str, password: &str) -> Result<bool> {
        let spellings = [user.to_owned(), user.to_uppercase(), format!("{user} "), format!("{user}@example.org")];
        let (mut browser, name) = (browser.clone(), spellings[self.random_below(spellings.len())].as_str());
        let body = json!({ "username": name, "password": password });
        let mut request = match self.random_below(3) {
            0 if password != TEST_USER_PASSWORD => with_json(Method::POST, "/api/login", &body),
            1 => with_json(Method::POST, "/api/auth/login", &body),
            _ => post_form(sign_in::SIGN_IN, &[("username", name), ("password", password)]),
        };
        request.headers.push(("x-forwarded-for", format!("198.51.100.{}", self.random_below(200))));
        let page = self.browse(&mut browser, request).await?;
        Ok(page.is_success() || page.leads_to(SECOND_FACTOR_PATH) || page.text.contains("\"second_factor_required\""))
    }

    async fn send_wrong_passwords(&self, browser: &Browser, user: &str, times: usize) -> Result<()> {
        for _ in 0..times {
            ensure!(
                !self.try_password(browser, user, "a guess").await?,
                "{user} signed in with an incorrect password"
            );
        }
        Ok(())
    }

    async fn guess_passwords(&self, user: &str) -> Result<()> {
        let known =
            self.sign_in_as(Browser::default(), user, TEST_USER_PASSWORD).await?.without_cookie(SESSION_COOKIE);
        let others =
            self.sign_in_as(Browser::default(), HELP_DESK, TEST_USER_PASSWORD).await?.without_cookie(SESSION_COOKIE);
        let unknown = [Browser::default(), others, Browser::default().with_cookie(KNOWN_BROWSER_COOKIE, "forged")];
        for _ in 1..MAX_GUESSES {
            self.send_wrong_passwords(&unknown[self.random_below(unknown.len())], user, 1).await?;
        }
        // A correct password neither counts as a guess nor resets the count.
        for _ in 0..2 {
            ensure!(
                self.try_password(&unknown[0], user, TEST_USER_PASSWORD).await?,
                "a user was locked out after only nine incorrect passwords"
            );
        }
        self.send_wrong_passwords(&unknown[0], user, 1).await?;
        ensure!(
            self.try_password(&known, user, TEST_USER_PASSWORD).await?,
            "failed attempts from other browsers locked out a known browser"
        );
        ensure!(
            self.try_password(&unknown[0], HELP_DESK, TEST_USER_PASSWORD).await?,
            "failed attempts for one user locked out another user"
        );
        self.gateway.sleep(self.choose(&[0, 1000])).await;
        for browser in &unknown {
            ensure!(
                !self.try_password(browser, user, TEST_USER_PASSWORD).await?,
                "a password is still checked after ten failed attempts"
            );
        }
        self.send_wrong_passwords(&known, user, MAX_GUESSES).await?;
        ensure!(
            !self.try_password(&known, user, TEST_USER_PASSWORD).await?,
            "password attempts from a known browser are not rate limited"
        );
        Ok(())
    }

    /// Wrong codes count together with wrong passwords, whichever ticket they come with.
    async fn guess_codes(&self, user: &str) -> Result<()> {
        let codes = self.add_own_authenticator(user).await?;
        let mut browser = Browser::default();
        let page = self.enter_password(&mut browser, "", (user, TEST_USER_PASSWORD)).await?;
        ensure!(page.leads_to(SECOND_FACTOR_PATH), "{}, expected the second-factor page", page.summary());
        let passwords = self.random_below(MAX_GUESSES / 2);
        self.send_wrong_passwords(&Browser::default(), user, passwords).await?;
        for _ in passwords..MAX_GUESSES {
            let page = match self.random_below(3) {
                0 => {
                    let body = json!({ "username": user, "password": TEST_USER_PASSWORD, "code": "no code" });
                    self.send(with_json(Method::POST, "/api/auth/login", &body)).await?
                }
                1 => {
                    self.browse(
                        &mut browser,
                        post_form(SECOND_FACTOR_PATH, &[("code", "no code"), ("recovers", "on")]),
                    )
                    .await?
                }
                _ => self.browse(&mut browser, post_form(SECOND_FACTOR_PATH, &[("code", "no code")])).await?,
            };
            ensure!(!page.is_success(), "{user} signed in with an incorrect code");
        }
        self.browse(&mut browser, post_form(SECOND_FACTOR_PATH, &[("code", &codes[0]), ("recovers", "on")])).await?;
        ensure!(browser.cookie(SESSION_COOKIE).is_none(), "a code is still checked after ten failed attempts");
        Ok(())
    }

    async fn guess_device_codes(&self, user: &str, code: &str) -> Result<()> {
        let browser = self.sign_in_as(Browser::default(), user, TEST_USER_PASSWORD).await?;
        let is_found = async |code: &str| {
            let request = post_form("/ui/device/confirm", &[("user_code", code)]);
            self.browse(&mut browser.clone(), request).await.map(|page| page.status == 200)
        };
        for _ in 1..MAX_GUESSES {
            ensure!(!is_found("BCDF-GHJK").await?, "an incorrect user code matched a device");
        }
        ensure!(is_found(code).await?, "a user was locked out after only nine incorrect user codes");
        is_found(XSS_PAYLOAD).await?;
        ensure!(!is_found(code).await?, "a user code is still checked after ten failed attempts");
        Ok(())
    }
}

impl ScriptRunner {
    pub(crate) async fn guess_until_limited(&mut self) -> Result<()> {
        let node = self.http()?;
        let user = node.unique_name("guessed");
        node.add_test_user(&user, &[]).await?;
        match node.random_below(5) {
            0 | 1 => node.guess_passwords(&user).await,
            2 | 3 => node.guess_codes(&user).await,
            _ => {
                let probe = self.probe();
                let request = Request::from_app(&probe, &self.ledger, App::Stranger, "").with("scope", "openid");
                let (device_code, user_code) = self.begin_device(&request).await?;
                let poll = Request::for_grant(&probe, &self.ledger, App::Stranger, devices::GRANT)
                    .with("device_code", device_code);
                for expected in ["authorization_pending", "authorization_pending", "slow_down"] {
                    let page = node.post_as_app("/token", &poll).await?;
                    ensure!(page.text.contains(expected), "{}, expected {expected}", page.summary());
                }
                node.guess_device_codes(&user, &user_code).await
            }
        }
    }
}
