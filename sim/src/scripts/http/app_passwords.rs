//! The requests that create and revoke app passwords: on the account page, in the console and at the admin API.

use symbolon_core::login::{CreateAppPassword, CreatedAppPassword, RevokeAppPasswords};

use super::sign_in::ResponseOf;
use super::*;

impl HttpNode {
    pub(super) async fn create_app_password(&self, question: &CreateAppPassword) -> ResponseOf<CreateAppPassword> {
        let CreateAppPassword { session, client, name, lifetime } = question;
        let days = lifetime.map(|lifetime| (lifetime.as_secs() / DAY_S).to_string()).unwrap_or_default();
        let send = async {
            let request = post_form("/ui/account/app-passwords", &[("app", client), ("name", name), ("days", &days)]);
            let page = self.browse(&mut self.browser_for_session(session.sid)?, request).await?;
            if page.status != 200 {
                return Ok(None);
            }
            let password = page.text_between("<code id=\"app-password\">", "</code>")?;
            let path = format!("users/{}/app-passwords", session.user);
            let list = self.admin_api(Method::GET, &path, &Value::Null).await?;
            ensure!(!list.text.contains(&password), "the admin API reveals an app password");
            let list = list.json()?;
            let listed = list["app_passwords"].as_array().into_iter().flatten().find(|one| one["name"] == **name);
            let id = string_field(listed.context("a new app password is not listed")?, "id")?;
            Ok(Some(CreatedAppPassword { id, password: password.into() }))
        };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn revoke_app_passwords(
        &self,
        RevokeAppPasswords { user, id }: &RevokeAppPasswords,
    ) -> Result<bool> {
        if let Some((id, mut browser)) = id.as_ref().zip(self.pick_user_browser(user)) {
            let request = post_form("/ui/account/app-passwords/revoke", &[("revoke", id)]);
            return Ok(self.browse(&mut browser, request).await?.confirms_change());
        }
        let (page, path) = (format!("/ui/people/{user}/app-passwords"), format!("users/{user}/app-passwords"));
        match (id, self.one_in(2)) {
            (Some(id), true) => self.press_button(&page, &[("revoke", id)]).await,
            (None, true) => self.press_button(&page, &[("all", "yes")]).await,
            (Some(id), false) => self.admin_api_accepts(Method::DELETE, &format!("{path}/{id}")).await,
            (None, false) => self.admin_api_accepts(Method::DELETE, &path).await,
        }
    }
}
