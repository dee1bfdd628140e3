//! A script that submits the console's larger forms and verifies the stored values through the admin API.

use super::*;
use crate::client::ADMINS;
use crate::client::api::basic_auth_header;
use crate::scripts::apps::GROUPS;
use crate::scripts::request::Request;

/// The client secret that a console page shows once.
pub(super) fn client_secret(page: &Page) -> Result<String> {
    page.text_between("Client secret</dt><dd><span class=\"copy\"><code>", "</code>")
}

impl HttpNode {
    /// Checks that an object of the admin API has these fields.
    async fn expect_stored(&self, path: &str, expected: Value) -> Result<()> {
        let stored = self.admin_api(Method::GET, path, &Value::Null).await?.json()?;
        for (field, value) in expected.as_object().into_iter().flatten() {
            ensure!(
                stored[field] == *value,
                "the console stores {field} of {path} as {}, not {value}",
                stored[field]
            );
        }
        Ok(())
    }

    async fn edit_and_expect(&self, page: &str, changed: &[(&str, &str)], path: &str, expected: Value) -> Result<()> {
        let saved = self.submit_console_form(page, changed).await?;
        ensure!(saved.confirms_change(), "a valid form is rejected: {}", saved.summary());
        self.expect_stored(path, expected).await
    }

    async fn connect_app(&self, name: &str) -> Result<()> {
        let (kind, group) = (self.choose(&["web", "public", "service", "device"]), self.choose(&["", GROUPS[0]]));
        let fields = [("kind", kind), ("name", name), ("redirect_uris", "https://own.example/back"), ("for", group)];
        let connected = self.submit_console_form("/ui/apps/new?recipe=none", &fields).await?.expect(200)?;
        let (path, page) = (format!("clients/{name}"), format!("/ui/apps/{name}"));
        let rule = json!((!group.is_empty()).then_some([group]));
        self.expect_stored(&path, json!({ "client_name": name, "for": rule })).await?;
        let secret = client_secret(&connected).ok();
        ensure!(
            secret.is_some() == matches!(kind, "web" | "service"),
            "a client secret is missing or unexpected for an app of type {kind}"
        );
        self.submit_console_form("/ui/apps/new?recipe=none", &fields)
            .await?
            .expect(400)
            .context("creating a duplicate app")?;
        if let Some(secret) = secret {
            let request = Request { authorization: Some(basic_auth_header(name, &secret)), ..Request::default() };
            let token = self.post_as_app("/token", &request.with("grant_type", "client_credentials")).await?;
            ensure!(token.is_success() == (kind == "service"), "{} for an app of type {kind}", token.summary());
            let settings = self.browse(&mut self.console_browser().await?, get(&format!("{page}/settings"))).await?;
            ensure!(!settings.text.contains(&secret), "the console shows a client secret a second time");
        }
        if kind == "web" {
            self.edit_app(&page, &path).await?;
        }
        if kind != "service" {
            self.edit_and_expect(
                &format!("{page}/access"),
                &[("second_factor", "required")],
                &path,
                json!({ "for": rule }),
            )
            .await?;
            match self.one_in(2) {
                true => self.press_button(&format!("{page}/use"), &[("for", "nobody")]).await?,
                false => {
                    self.submit_console_form(&format!("{page}/access"), &[("who", "nobody")]).await?.confirms_change()
                }
            };
            self.expect_stored(&path, json!({ "for": [] })).await?;
            self.press_button(&format!("{page}/use"), &[("for", if group.is_empty() { "all" } else { "former" })])
                .await?;
            self.expect_stored(&path, json!({ "for": rule, "second_factor": "required" })).await?;
            let empty =
                self.submit_console_form(&format!("{page}/access"), &[("who", "groups"), ("groups", "")]).await?;
            empty.expect(400).context("restricting an app to an empty list of groups")?;
        }
        Ok(())
    }

    async fn edit_app(&self, page: &str, path: &str) -> Result<()> {
        let (back, bye) = (["https://own.example/one", "https://own.example/two"], "https://own.example/bye");
        let lines = back.join("\r\n");
        let fields =
            [("redirect_uris", &*lines), ("post_logout_redirect_uris", bye), ("ttl", "2.5"), ("scope", "write")];
        let expected =
            json!({ "redirect_uris": back, "post_logout_redirect_uris": [bye], "access_token_ttl_s": 150 });
        self.edit_and_expect(page, &fields, path, expected.clone()).await?;
        self.edit_and_expect(page, &[("name", XSS_PAYLOAD)], path, expected).await?;
        for (scope, is_allowed) in [("write", true), ("", false)] {
            self.submit_console_form(page, &[("scope", scope)]).await?;
            let stored = self.admin_api(Method::GET, path, &Value::Null).await?.json()?;
            let has_scope = stored["scope"].as_str().is_some_and(|scopes| scopes.contains("write"));
            ensure!(has_scope == is_allowed, "the console did not store the scopes selected for an app");
        }
        Ok(())
    }

    async fn invite_user(&self, name: &str) -> Result<()> {
        let (email, group) = (format!("{name}@example.org"), self.choose(&["", GROUPS[1]]));
        // A crafted address must not preselect the administrators' group.
        let crafted = self
            .browse(&mut self.console_browser().await?, get(&format!("/ui/people/new?typed=group%3D{ADMINS}")))
            .await?;
        ensure!(
            crafted.form("/ui/people/new")?.get("group").is_empty(),
            "a URL can preselect the administrators' group"
        );
        let fields = [("name", XSS_PAYLOAD), ("email", &email), ("group", group)];
        let link =
            mail::extract_link_token(&self.submit_console_form("/ui/people/new", &fields).await?.expect(200)?.text);
        let (path, page) = (format!("users/{name}"), format!("/ui/people/{name}"));
        let groups = Vec::from_iter((!group.is_empty()).then_some(group));
        let invited = json!({ "name": XSS_PAYLOAD, "email": email, "email_verified": null, "groups": groups });
        self.expect_stored(&path, invited.clone()).await?;
        let (link, mut browser) = (link.context("the console shows no link")?, Browser::default());
        ensure!(
            self.set_password_by_link(&mut browser, &link, roles::TEST_USER_PASSWORD).await?,
            "a valid invitation link is rejected"
        );
        self.edit_and_expect(&format!("{page}/edit"), &[("given_name", "Eva")], &path, invited).await?;
        let verified = json!({ "given_name": "Eva", "email_verified": true });
        self.edit_and_expect(&format!("{page}/edit"), &[("email_verified", "yes")], &path, verified.clone()).await?;
        self.edit_and_expect(&format!("{page}/edit"), &[("family_name", XSS_PAYLOAD)], &path, verified).await?;
        self.press_button(&format!("{page}/claims"), &[("claim", "team"), ("value", "blue")]).await?;
        self.expect_stored(&path, json!({ "claims": { "team": ["blue"] } })).await
    }

    async fn create_group(&self, name: &str) -> Result<()> {
        let (path, page) = (format!("groups/{name}"), format!("/ui/groups/{name}"));
        ensure!(
            self.press_button("/ui/groups", &[("name", name), ("description", "first")]).await?,
            "a valid new group is rejected"
        );
        ensure!(!self.press_button("/ui/groups", &[("name", name)]).await?, "a group is created twice");
        self.press_button(&format!("{page}/claims"), &[("claim", "team"), ("value", "blue")]).await?;
        self.expect_stored(&path, json!({ "description": "first" })).await?;
        let expected = json!({ "description": XSS_PAYLOAD, "claims": { "team": ["blue"] } });
        self.edit_and_expect(&page, &[("description", XSS_PAYLOAD)], &path, expected).await
    }
}

impl ScriptRunner {
    pub(crate) async fn exercise_console_forms(&mut self) -> Result<()> {
        let node = self.http()?;
        let name = node.unique_name("new");
        match node.random_below(6) {
            0..=2 => node.connect_app(&name).await,
            3 | 4 => node.invite_user(&name).await,
            _ => node.create_group(&name).await,
        }
    }
}
