//! Sends the administrator's requests in scripts over HTTP. Each change randomly uses either a console form or the
//! admin API.

use symbolon_core::admin::*;
use symbolon_core::login::{Link, LinkPurpose, MakeLink};
use symbolon_core::testkit::{PASSWORD, USER};
use symbolon_core::time::Wall;

use super::sign_in::ResponseOf;
use super::*;
use crate::client::ADMINS;
use crate::scripts::keys::base64url;

/// For this long after signing in, a browser may make the most powerful changes.
pub(super) const RECENT_SIGN_IN_S: u64 = 15 * MINUTE_S;

fn with_password(mut body: Value, password: Option<&Password>) -> Value {
    match password {
        Some(Password::Plain(password)) => body["password"] = json!(password.as_str()),
        Some(Password::Hash(hash)) => body["password_hash"] = json!(hash),
        None => {}
    }
    body
}

/// The names of the fields that an edit changes, in alphabetical order.
fn edited_fields(fields: &Value) -> Vec<&str> {
    let mut names: Vec<&str> = fields.as_object().into_iter().flatten().map(|(name, _)| name.as_str()).collect();
    names.sort_unstable();
    names
}

impl HttpNode {
    fn has_recent_sign_in(&self, browser: &Browser) -> bool {
        let session = browser.session(&self.probe());
        session.is_some_and(|session| self.now_s() + MINUTE_S < session.authenticated.seconds() + RECENT_SIGN_IN_S)
    }

    /// The administrator's browser, with a recent sign-in.
    pub(super) async fn console_browser(&self) -> Result<Browser> {
        let browser = self.browsers.borrow().console.clone();
        if self.has_recent_sign_in(&browser) {
            return Ok(browser);
        }
        let browser = self.sign_in_as(Browser::default(), USER, PASSWORD).await?;
        self.browsers.borrow_mut().console = browser.clone();
        Ok(browser)
    }

    /// The administrator's script, with a recent sign-in.
    async fn admin_api_client(&self) -> Result<Browser> {
        let script = self.browsers.borrow().script.clone();
        if self.has_recent_sign_in(&script) {
            return Ok(script);
        }
        let script = self.sign_in_as(Browser::api_client(), USER, PASSWORD).await?;
        self.browsers.borrow_mut().script = script.clone();
        Ok(script)
    }

    /// Calls a path below `/api/admin/`.
    pub(super) async fn admin_api(&self, method: Method, path: &str, body: &Value) -> Result<Page> {
        let mut client = if self.one_in(4) { self.console_browser().await? } else { self.admin_api_client().await? };
        self.browse(&mut client, with_json(method, &format!("/api/admin/{path}"), body)).await
    }

    pub(super) async fn admin_api_accepts(&self, method: Method, path: &str) -> Result<bool> {
        Ok(self.admin_api(method, path, &Value::Null).await?.is_success())
    }

    /// Presses a button of the console that submits these fields. Returns whether the console confirms a change.
    pub(super) async fn press_button(&self, action: &str, fields: &[(&str, &str)]) -> Result<bool> {
        Ok(self.browse(&mut self.console_browser().await?, post_form(action, fields)).await?.confirms_change())
    }

    /// Opens a console page, changes some fields of the form that posts to the same address, and submits it.
    pub(super) async fn submit_console_form(&self, path: &str, changed: &[(&str, &str)]) -> Result<Page> {
        let mut browser = self.console_browser().await?;
        let page = self.browse(&mut browser, get(path)).await?;
        if page.status != 200 {
            return Ok(page);
        }
        self.submit(&mut browser, &page, path.split('?').next().unwrap_or(path), changed).await
    }

    async fn save_form(&self, path: &str, changed: &[(&str, &str)]) -> Result<bool> {
        Ok(self.submit_console_form(path, changed).await?.confirms_change())
    }

    /// Confirms an action on the user's console page, or calls the matching path below the user in the admin API.
    pub(super) async fn act_on_user(&self, user: &str, action: &str, method: Method, path: &str) -> Result<bool> {
        match self.one_in(2) {
            true => self.save_form(&format!("/ui/people/{user}/{action}"), &[]).await,
            false => self.admin_api_accepts(method, &format!("users/{user}{path}")).await,
        }
    }

    pub(super) async fn add_user(&self, question: &AddUser) -> ResponseOf<AddUser> {
        let mut body = with_password(question.profile.clone(), question.password.as_ref());
        (body["username"], body["groups"]) = (json!(question.name), json!(question.groups));
        let send = async {
            let Ok(added) = self.admin_api(Method::POST, "users", &body).await?.json() else { return Ok(None) };
            let view = self.gateway.view(self.index);
            let sub = view.and_then(|view| Some(view.user(&question.name)?.sub)).context("a new user is missing")?;
            ensure!(added["sub"] == sub.to_string(), "the admin API returned the wrong sub for a new user");
            Ok(Some(sub))
        };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn edit_user(&self, EditUser { name, profile, password }: &EditUser) -> Result<bool> {
        let path = format!("users/{name}");
        if let (["email", "email_verified"], None, true) = (&edited_fields(profile)[..], password, self.one_in(2)) {
            let (email, is_verified) =
                (profile["email"].as_str().unwrap_or_default(), profile["email_verified"] == true);
            // A box that was ticked for the former address does not verify the new one, so the form is saved twice.
            let fields = [("email", email), ("confirm_effect", "unverified-address")];
            let mut is_saved = self.save_address(name, &fields, email, false).await?;
            if is_saved && is_verified {
                is_saved = self.save_address(name, &[("email_verified", "yes")], email, true).await?;
            }
            // An unticked box leaves the flag unset. Only the API sets it to false.
            if is_verified || !is_saved {
                return Ok(is_saved);
            }
        }
        let body = with_password(profile.clone(), password.as_ref());
        Ok(self.admin_api(self.random_edit_method(), &path, &body).await?.is_success())
    }

    /// Changes some fields of a user's profile in the console, and checks which address is stored afterwards.
    async fn save_address(
        &self,
        user: &str,
        fields: &[(&str, &str)],
        email: &str,
        is_verified: bool,
    ) -> Result<bool> {
        let is_saved = self.save_form(&format!("/ui/people/{user}/edit"), fields).await?;
        let stored = self.admin_api(Method::GET, &format!("users/{user}"), &Value::Null).await?.json()?;
        let is_stored = stored["email"] == email && (stored["email_verified"] == true) == is_verified;
        ensure!(!is_saved || is_stored, "the console stores the wrong email address or verification status");
        Ok(is_saved)
    }

    fn random_edit_method(&self) -> Method {
        if self.one_in(2) { Method::PUT } else { Method::PATCH }
    }

    pub(super) async fn delete_user(&self, question: &DeleteUser) -> Result<bool> {
        self.act_on_user(&question.name, "delete", Method::DELETE, "").await
    }

    pub(super) async fn set_disabled(&self, SetDisabled { name, disabled }: &SetDisabled) -> Result<bool> {
        let (action, method) = if *disabled { ("disable", Method::PUT) } else { ("enable", Method::DELETE) };
        self.act_on_user(name, action, method, "/disabled").await
    }

    pub(super) async fn reset_factors(&self, question: &ResetFactors) -> Result<bool> {
        self.act_on_user(&question.name, "factors", Method::DELETE, "/factors").await
    }

    pub(super) async fn set_membership(
        &self,
        SetMembership { user, group, belongs }: &SetMembership,
    ) -> Result<bool> {
        let (of_user, of_group, method) =
            if *belongs { ("join", "add", Method::PUT) } else { ("leave", "remove", Method::DELETE) };
        let request = match self.random_below(4) {
            3 => return self.replace_groups(user, group, *belongs).await,
            0 => post_form(&format!("/ui/people/{user}/groups"), &[(of_user, group)]),
            1 => post_form(&format!("/ui/groups/{group}/people"), &[(of_group, user)]),
            _ => return self.admin_api_accepts(method, &format!("users/{user}/groups/{group}")).await,
        };
        let page = self.browse(&mut self.console_browser().await?, request).await?;
        match page.next_url().filter(|_| !page.confirms_change()) {
            Some(confirmation) => self.save_form(&confirmation, &[]).await,
            None if group == ADMINS && page.confirms_change() => {
                bail!("a user's administrator role was changed without confirmation")
            }
            None => Ok(page.confirms_change()),
        }
    }

    /// Changes one membership as a provisioning script does: reads the user, edits `groups`, and sends everything back.
    async fn replace_groups(&self, user: &str, group: &str, belongs: bool) -> Result<bool> {
        let path = format!("users/{user}");
        let Ok(mut copy) = self.admin_api(Method::GET, &path, &Value::Null).await?.json() else { return Ok(false) };
        let groups = copy["groups"].as_array_mut().context("the user has no list of groups")?;
        groups.retain(|other| other != group);
        groups.extend(belongs.then(|| json!(group)));
        Ok(self.admin_api(self.random_edit_method(), &path, &copy).await?.is_success())
    }

    pub(super) async fn edit_group(&self, EditGroup { name, fields }: &EditGroup) -> Result<bool> {
        // The console's form only creates groups, so the API follows if the group exists.
        if edited_fields(fields).is_empty()
            && self.one_in(2)
            && self.press_button("/ui/groups", &[("name", name)]).await?
        {
            return Ok(true);
        }
        Ok(self.admin_api(self.random_edit_method(), &format!("groups/{name}"), fields).await?.is_success())
    }

    pub(super) async fn delete_group(&self, DeleteGroup { name }: &DeleteGroup) -> Result<bool> {
        match self.one_in(2) {
            true => self.save_form(&format!("/ui/groups/{name}/delete"), &[]).await,
            false => self.admin_api_accepts(Method::DELETE, &format!("groups/{name}")).await,
        }
    }

    pub(super) async fn create_client(
        &self,
        question: &CreateClientWithOptions,
    ) -> ResponseOf<CreateClientWithOptions> {
        let CreateClientWithOptions(client, given) = question;
        let mut body = json!(client);
        for (field, value) in [("client_id", given.id.as_ref()), ("client_secret", given.secret.as_deref())] {
            value.into_iter().for_each(|value| body[field] = json!(value));
        }
        for (field, value) in given.rule.as_object().into_iter().flatten() {
            body[field] = value.clone();
        }
        let send = async {
            let Ok(created) = self.admin_api(Method::POST, "clients", &body).await?.json() else { return Ok(None) };
            let secret = string_field(&created, "client_secret").ok().map(Into::into);
            Ok(Some(NewClientCredentials { id: string_field(&created, "client_id")?, secret }))
        };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn edit_client(&self, EditClient { id, profile }: &EditClient) -> Result<bool> {
        let groups = profile["for"].as_array().map(|all| all.iter().filter_map(Value::as_str).collect::<Vec<_>>());
        let (who, lines) = match &groups {
            None => ("all", String::new()),
            Some(groups) if groups.is_empty() => ("nobody", String::new()),
            Some(groups) => ("groups", groups.join("\r\n")),
        };
        // With "everybody" or "nobody", the administrator leaves the list of groups as the page shows it.
        let mut rule = vec![("who", who)];
        rule.extend((who == "groups").then_some(("groups", lines.as_str())));
        match (&edited_fields(profile)[..], self.random_below(3)) {
            (["for"], 0) if who != "groups" => {
                self.press_button(&format!("/ui/apps/{id}/use"), &[("for", who)]).await
            }
            (["for"], 0 | 1) => self.save_form(&format!("/ui/apps/{id}/access"), &rule).await,
            (["for", "second_factor"], 0 | 1) => {
                rule.push(("second_factor", profile["second_factor"].as_str().unwrap_or_default()));
                self.save_form(&format!("/ui/apps/{id}/access"), &rule).await
            }
            (["client_name"], 0 | 1) => {
                self.save_form(
                    &format!("/ui/apps/{id}"),
                    &[("name", profile["client_name"].as_str().unwrap_or_default())],
                )
                .await
            }
            _ => Ok(self.admin_api(self.random_edit_method(), &format!("clients/{id}"), profile).await?.is_success()),
        }
    }

    pub(super) async fn rotate_secret(&self, question: &RotateSecret) -> ResponseOf<RotateSecret> {
        let id = &question.id;
        let send = async {
            let secret = if self.one_in(2) {
                let request = post_form(&format!("/ui/apps/{id}/secret"), &[]);
                console::client_secret(&self.browse(&mut self.console_browser().await?, request).await?)
            } else {
                let page = self.admin_api(Method::POST, &format!("clients/{id}/secret"), &Value::Null).await?;
                page.json().and_then(|rotated| string_field(&rotated, "client_secret"))
            };
            Ok(secret.ok().map(|secret| NewClientCredentials { id: id.clone(), secret: Some(secret.into()) }))
        };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn delete_client(&self, DeleteClient { id }: &DeleteClient) -> Result<bool> {
        let path = format!("clients/{id}");
        if self.one_in(2) {
            return self.admin_api_accepts(Method::DELETE, &path).await;
        }
        let Ok(client) = self.admin_api(Method::GET, &path, &Value::Null).await?.json() else { return Ok(false) };
        let page = format!("/ui/apps/{id}/delete");
        let unconfirmed = self.choose(&["", "another app"]);
        ensure!(
            !self.save_form(&page, &[("sure", unconfirmed)]).await?,
            "{id} was deleted although its name was not entered as confirmation"
        );
        self.save_form(&page, &[("sure", &string_field(&client, "client_name")?)]).await
    }

    pub(super) async fn set_denial(&self, SetDenial { user, client, denied, .. }: &SetDenial) -> Result<bool> {
        let (action, method) = if *denied { ("denied", Method::PUT) } else { ("allowed", Method::DELETE) };
        match self.random_below(3) {
            0 if !denied => self.press_button(&format!("/ui/people/{user}/why"), &[("app", client)]).await,
            0 | 1 => self.press_button(&format!("/ui/apps/{client}/access/{action}"), &[("user", user)]).await,
            _ => self.admin_api_accepts(method, &format!("clients/{client}/denied/{user}")).await,
        }
    }

    pub(super) async fn put_crud_item(&self, PutItem { kind, id, fields }: &PutItem) -> Result<bool> {
        if let ("scopes", Some(description), true) = (kind.name, fields["description"].as_str(), self.one_in(2)) {
            return self.press_button("/ui/advanced/scopes", &[("scope", id), ("description", description)]).await;
        }
        Ok(self.admin_api(self.random_edit_method(), &format!("{}/{id}", kind.name), fields).await?.is_success())
    }

    pub(super) async fn remove_crud_item(&self, RemoveItem { kind, id }: &RemoveItem) -> Result<bool> {
        match kind.name == "scopes" && self.one_in(2) {
            true => self.press_button(&format!("/ui/advanced/scopes/{id}/delete"), &[]).await,
            false => self.admin_api_accepts(Method::DELETE, &format!("{}/{id}", kind.name)).await,
        }
    }

    pub(super) async fn revoke_everything(&self, _: &RevokeEverything) -> Result<bool> {
        self.admin_api_accepts(Method::DELETE, "sessions").await
    }

    pub(super) async fn set_wrapping_key(&self, question: &SetWrappingKey) -> Result<bool> {
        let body = json!({ "key": base64url(question.key.as_slice()) });
        Ok(self.admin_api(Method::PUT, "keys/cluster", &body).await?.is_success())
    }

    /// Makes a link as the operator, who signs the request.
    pub(super) async fn make_link(&self, question: &MakeLink) -> ResponseOf<MakeLink> {
        let purpose = if question.purpose == LinkPurpose::Invitation { "invitation" } else { "reset" };
        let path = format!("/api/admin/users/{}/{purpose}?mail=false", question.user);
        let mut request = with_json(Method::POST, &path, &Value::Null);
        request.authorization = Some(self.gateway.sign_as_operator(self.index, &request, 0));
        let send = async {
            let Ok(made) = self.send(request).await?.json() else { return Ok(None) };
            let expires = Wall::from_seconds(made["expires"].as_u64().context("a link has no expiry")?);
            Ok(Some(Some(Link { needs_trusted_mail: true, address: string_field(&made, "link")?.into(), expires })))
        };
        self.compare_and_extract(question, send).await
    }
}
