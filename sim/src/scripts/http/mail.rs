//! A script for emailed password links, requested by the help desk or through the forgotten-password form.

use symbolon_core::testkit::USER;

use super::roles::{HELP_DESK, TEST_USER_PASSWORD};
use super::*;
use crate::client::Message;

/// The mails that a user gets in a row for a forgotten password.
const RESET_MAIL_BURST: usize = 3;
/// The node sends a mail within this time after its response.
pub(super) const DELIVERY_MS: u64 = 50;
pub(super) const FORGOT_PASSWORD_PATH: &str = "/ui/forgot-password";

/// The value of the password link in a page or a mail. The link must lead to the issuer.
pub(super) fn extract_link_token(text: &str) -> Option<String> {
    let (_, rest) = text.split_once(&format!("{ISSUER}/ui/link/"))?;
    Some(rest.chars().take_while(|letter| letter.is_ascii_alphanumeric() || "-_".contains(*letter)).collect())
}

impl HttpNode {
    pub(super) fn take_mails(&self) -> Vec<Arc<Message>> {
        self.gateway.external_services(self.index).take_mails()
    }

    /// The links in the mails that arrive now, all of which must go to this user's address.
    async fn links_mailed_to(&self, user: &str) -> Result<Vec<String>> {
        self.gateway.sleep(DELIVERY_MS).await;
        let link = |mail: &Arc<Message>| {
            ensure!(
                mail.to == format!("{user}@example.org"),
                "a link for {user} was emailed to the wrong address: {}",
                mail.to
            );
            ensure!(!mail.html.contains("<evil"), "an email contains unescaped input");
            extract_link_token(&mail.text).context("an email has no link to the issuer")
        };
        self.take_mails().iter().map(link).collect()
    }

    /// Sets a password by a link. Opening the link must not use it up, and setting the password must.
    async fn use_link_once(&self, user: &str, link: &str) -> Result<()> {
        let (mut browser, password) = (Browser::default(), "password set via link");
        self.open_link(&mut Browser::default(), link).await?.expect(200)?;
        ensure!(
            !self.set_password_by_link(&mut browser, link, "too short").await?,
            "a link accepted a short password"
        );
        ensure!(self.set_password_by_link(&mut browser, link, password).await?, "a valid emailed link is rejected");
        self.open_link(&mut Browser::default(), link).await?.expect(410).context("reusing a link")?;
        self.sign_in_as(self.random_user_agent(), user, password).await.map(drop)
    }

    async fn ask_help_desk(&self, user: &str) -> Result<()> {
        let mut browser = self.sign_in_as(Browser::default(), HELP_DESK, TEST_USER_PASSWORD).await?;
        let paths = |user: &str| {
            let api = format!("/api/admin/users/{user}/reset");
            [format!("/ui/people/{user}/link"), format!("{api}?mail=false"), api]
        };
        for path in paths(self.choose(&[USER, HELP_DESK])) {
            let page = self.browse(&mut browser, post_form(&path, &[])).await?;
            ensure!(!page.is_success(), "{} for the help desk", page.summary());
        }
        let page = self.browse(&mut browser, post_form(&paths(user)[self.random_below(3)], &[])).await?;
        ensure!(page.is_success(), "a valid request is rejected: {}", page.summary());
        ensure!(
            extract_link_token(&page.text).is_none(),
            "the help desk was shown a link that should only be emailed"
        );
        let links = self.links_mailed_to(user).await?;
        ensure!(links.len() == 1, "a help desk request sent {} emails, expected 1", links.len());
        self.use_link_once(user, &links[0]).await
    }

    async fn use_forgot_password(&self, user: &str) -> Result<()> {
        let ask = async |typed: &str| {
            let mut request = post_form(FORGOT_PASSWORD_PATH, &[("username", typed)]);
            request.headers.push(("x-forwarded-host", "evil.example".into()));
            let page = self.browse(&mut Browser::default(), request).await?.expect(200)?;
            anyhow::Ok(page.text.replace(typed, ""))
        };
        let for_unknown = ask("unknown-user").await?;
        ensure!(ask(USER).await? == for_unknown, "the forgot-password page reveals that a user is an administrator");
        ensure!(
            self.links_mailed_to(user).await?.is_empty(),
            "a link is emailed to a user for whom none was requested"
        );
        for _ in 0..=RESET_MAIL_BURST {
            let spellings = [user.to_owned(), user.to_uppercase(), format!("{user}@example.org")];
            let page = ask(&spellings[self.random_below(spellings.len())]).await?;
            ensure!(page == for_unknown, "the forgot-password page reveals that a user exists");
        }
        let links = self.links_mailed_to(user).await?;
        ensure!(links.len() == RESET_MAIL_BURST, "four password reset requests resulted in {} emails", links.len());
        self.use_link_once(user, &links[self.random_below(RESET_MAIL_BURST)]).await
    }
}

impl ScriptRunner {
    pub(crate) async fn request_link_by_mail(&mut self) -> Result<()> {
        let node = self.http()?;
        let user = node.unique_name("reader");
        node.add_test_user(&user, &[]).await?;
        node.take_mails();
        if node.one_in(2) { node.ask_help_desk(&user).await } else { node.use_forgot_password(&user).await }
    }
}
