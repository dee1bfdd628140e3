//! Sends the requests with which a simulated user sets up a required second factor on the enrolment pages.

use data_encoding::BASE32_NOPAD;
use symbolon_core::login::totp;
use symbolon_core::time::Wall;

use super::browser::SESSION_COOKIE;
use super::*;
use crate::scripts::policies::{Enrollee, NEXT_CODE_S};

const BEGIN_PATH: &str = "/ui/sign-in/enroll/authenticator";
const CONFIRM_PATH: &str = "/ui/sign-in/enroll/authenticator/confirm";

impl HttpNode {
    /// Signs in with the password, and follows the redirects to the enrolment page.
    async fn enrolment_page(&self, browser: &mut Browser, user: &Enrollee) -> Result<Page> {
        let first = self.enter_password(browser, "", (&user.name, &user.password)).await?;
        let second = self.follow_redirect(browser, &first).await?;
        ensure!(browser.cookie(SESSION_COOKIE).is_none(), "a session cookie was set before the enrolment");
        self.follow_redirect(browser, &second).await
    }

    /// A user who needs an enrolment link is refused without it, and sets up an authenticator app with it.
    pub(in crate::scripts) async fn enrol_with_link(&self, user: &Enrollee, link: &str) -> Result<()> {
        let credentials = (user.name.as_str(), user.password.as_str());
        self.enter_password(&mut Browser::api_client(), "", credentials).await?.expect(403)?;
        let mut browser = Browser::default();
        self.enrolment_page(&mut browser, user).await?.expect(403)?;
        self.browse(&mut browser, get(&format!("/ui/enroll/{link}"))).await?.expect(200)?;
        let page = self.enrolment_page(&mut browser, user).await?.expect(200)?;
        self.browse(&mut browser.clone(), get("/api/auth/session")).await?.expect(401)?;
        let page = self.submit(&mut browser, &page, BEGIN_PATH, &[]).await?.expect(200)?;
        let secret = BASE32_NOPAD.decode(page.text_between("<code>", "</code>")?.replace(' ', "").as_bytes())?;
        let code = totp::code(&secret, Wall::from_seconds(self.now_s() + NEXT_CODE_S));
        self.submit(&mut browser, &page, CONFIRM_PATH, &[("code", &code)]).await?.expect(200)?;
        self.browse(&mut browser, get("/api/auth/session")).await?.expect(200).map(drop)
    }
}
