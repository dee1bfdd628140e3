//! Sends the scripts' HTTP requests for reusable invitations: the administrator's, in the console or the admin API,
//! and the visitor's.

use symbolon_core::admin::{CreateInvitation, NewInvitation, RevokeInvitation, UseInvitation};
use symbolon_core::time::Wall;

use super::sign_in::ResponseOf;
use super::*;

impl HttpNode {
    pub(super) async fn create_invitation(&self, question: &CreateInvitation) -> ResponseOf<CreateInvitation> {
        let (lifetime_s, groups) = (question.lifetime.as_secs(), &question.groups);
        let send = async {
            let (id, link) = if self.one_in(2) {
                let (uses, days) = (question.max_uses.to_string(), (lifetime_s / DAY_S).to_string());
                let mut fields = vec![("description", XSS_PAYLOAD), ("uses", &uses), ("days", &days)];
                fields.extend(groups.iter().map(|group| ("group", group.as_str())));
                let page = self.submit_console_form("/ui/invitations/new", &fields).await?;
                if page.status != 200 {
                    return Ok(None);
                }
                (page.text_between("id=\"invitation\">", "<")?, page.text_between("id=\"link\">", "<")?)
            } else {
                let body = json!({ "expires_in_s": lifetime_s, "max_uses": question.max_uses, "groups": groups });
                let Ok(created) = self.admin_api(Method::POST, "invitations", &body).await?.json() else {
                    return Ok(None);
                };
                (string_field(&created, "id")?, string_field(&created, "link")?)
            };
            let list = self.browse(&mut self.console_browser().await?, get("/ui/invitations")).await?.expect(200)?;
            ensure!(
                list.text.contains(&id) && !list.text.contains(&link),
                "the console must list an invitation without its link"
            );
            Ok(Some(NewInvitation { id, link: link.into(), expires: Wall::from_seconds(self.now_s() + lifetime_s) }))
        };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn revoke_invitation(&self, RevokeInvitation { id }: &RevokeInvitation) -> Result<bool> {
        match self.one_in(2) {
            true => {
                Ok(self.submit_console_form(&format!("/ui/invitations/{id}/revoke"), &[]).await?.confirms_change())
            }
            false => self.admin_api_accepts(Method::DELETE, &format!("invitations/{id}")).await,
        }
    }

    /// Opens the link and submits the form. The form is submitted even if the page reports that the link is invalid,
    /// like one that was opened earlier.
    pub(super) async fn use_invitation(&self, question: &UseInvitation) -> Result<bool> {
        let UseInvitation { secret, username, name, email, password } = question;
        let (path, mut browser) = (format!("/ui/join/{}", secret.as_str()), Browser::default());
        let fields = [("username", &**username), ("name", name), ("email", email), ("password", password.as_str())];
        let page = self.browse(&mut browser, get(&path)).await?;
        let page = match page.status {
            200 => self.submit(&mut browser, &page, &path, &fields).await?,
            _ => self.browse(&mut browser, post_form(&path, &fields)).await?,
        };
        let user = browser.session(&self.probe()).map(|session| session.user);
        let expected = (page.status == 303).then(|| username.to_lowercase());
        ensure!(user == expected, "a visitor must be signed in exactly if the invitation created their account");
        Ok(page.status == 303)
    }

    pub(in crate::scripts) async fn listed_uses(&self, id: &str) -> Result<(usize, usize)> {
        let listed = self.admin_api(Method::GET, &format!("invitations/{id}"), &Value::Null).await?.json()?;
        Ok(serde_json::from_value(json!([listed["uses"], listed["excess_uses"]]))?)
    }

    pub(in crate::scripts) async fn listed_groups(&self, user: &str) -> Result<Value> {
        Ok(self.admin_api(Method::GET, &format!("users/{user}"), &Value::Null).await?.json()?["groups"].take())
    }
}
