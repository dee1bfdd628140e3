//! API tokens over HTTP: the requests that manage them, and a script that checks the limits of their permissions.

use symbolon_core::admin::{CreateApiToken, CreatedApiToken, RevokeApiToken, SetMembership, TransferApiToken};
use symbolon_core::login::ReadLink;
use symbolon_core::state::{TokenGrant, TokenRole};

use super::roles::HELP_DESK;
use super::sign_in::ResponseOf;
use super::*;
use crate::client::ADMINS;
use crate::scripts::api_tokens::TrackedToken;

const PAGE: &str = "/ui/settings/tokens";

impl HttpNode {
    /// Calls a path below `/api/admin/` with a recent sign-in.
    pub(super) async fn fresh_admin_api(&self, method: Method, path: &str, body: &Value) -> Result<Page> {
        self.browse(&mut self.console_browser().await?, with_json(method, &format!("/api/admin/{path}"), body)).await
    }

    pub(super) async fn create_api_token(&self, question: &CreateApiToken) -> ResponseOf<CreateApiToken> {
        let CreateApiToken { name, role, grants, lifetime, owner, .. } = question;
        let grants: Vec<&str> = grants.iter().map(|grant| grant.name()).collect();
        let send = async {
            let token = if owner.is_none() && self.one_in(2) {
                let days = (lifetime.as_secs() / DAY_S).to_string();
                let mut fields = vec![("name", name.as_str()), ("role", role.name()), ("days", days.as_str())];
                fields.extend(grants.iter().map(|grant| (*grant, "yes")));
                self.submit_console_form(&format!("{PAGE}/new"), &fields)
                    .await?
                    .text_between("<code id=\"token\">", "</code>")
            } else {
                let mut body = json!({ "name": name, "role": role.name(), "grants": grants, "owner": owner });
                body["expires_in"] = json!(lifetime.as_secs());
                let page = self.fresh_admin_api(Method::POST, "tokens", &body).await?;
                page.json().and_then(|created| string_field(&created, "token"))
            };
            let Ok(token) = token else { return Ok(None) };
            let id = token.split('_').nth(2).context("an API token has no ID")?.to_owned();
            Ok(Some(CreatedApiToken { id, token: token.into() }))
        };
        self.compare_and_extract(question, send).await
    }

    pub(super) async fn revoke_api_token(&self, RevokeApiToken { id }: &RevokeApiToken) -> Result<bool> {
        match self.one_in(2) {
            true => Ok(self.submit_console_form(&format!("{PAGE}/{id}/revoke"), &[]).await?.confirms_change()),
            false => self.admin_api_accepts(Method::DELETE, &format!("tokens/{id}")).await,
        }
    }

    pub(super) async fn transfer_api_token(
        &self,
        TransferApiToken { id, owner, .. }: &TransferApiToken,
    ) -> Result<bool> {
        if self.one_in(2) {
            return Ok(self
                .submit_console_form(&format!("{PAGE}/{id}/transfer"), &[("owner", owner)])
                .await?
                .confirms_change());
        }
        let body = json!({ "owner": owner });
        Ok(self.fresh_admin_api(Method::PUT, &format!("tokens/{id}/owner"), &body).await?.is_success())
    }

    /// Calls a path below `/api/admin/` with an API token.
    pub(super) async fn call_with_token(
        &self,
        tracked: &TrackedToken,
        method: Method,
        path: &str,
        body: &Value,
    ) -> Result<Page> {
        let authorization = Some(format!("Bearer {}", tracked.token));
        self.send(HttpRequest { authorization, ..with_json(method, &format!("/api/admin/{path}"), body) }).await
    }

    /// Without the grant, no request may create or take over an account with a role.
    async fn try_privilege_escalation(&self, tracked: &TrackedToken, admin: &str, user: &str) -> Result<()> {
        let attempts = [
            (Method::POST, "users".to_owned(), json!({ "username": format!("new-{user}"), "groups": [ADMINS] })),
            (Method::PUT, format!("users/{user}/groups/{ADMINS}"), Value::Null),
            (Method::PATCH, format!("users/{user}"), json!({ "groups": [HELP_DESK_GROUP] })),
            (Method::PATCH, format!("users/{admin}"), json!({ "password": "a password for the script" })),
            (Method::PATCH, format!("users/{HELP_DESK}"), json!({ "email": "script@example.org" })),
            (Method::DELETE, format!("users/{admin}/factors"), Value::Null),
            (Method::POST, format!("users/{admin}/reset?mail=false"), Value::Null),
            (Method::DELETE, format!("users/{admin}"), Value::Null),
        ];
        for (method, path, body) in attempts {
            let page = self.call_with_token(tracked, method, &path, &body).await?;
            page.expect(403).context("an API token without the grant affects a user with a role")?;
        }
        Ok(())
    }
}

impl ScriptRunner {
    /// A token has only the grants that it was created with, and never more rights than its owner has now.
    pub(crate) async fn use_api_token(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        let (owner, user) = (self.add_token_owner("owner").await?, node.unique_name("managed"));
        let plain = self.create_api_token(&owner, TokenRole::Admin, &[]).await?;
        node.call_with_token(&plain, Method::POST, "users", &json!({ "username": user })).await?.expect(201)?;
        node.try_privilege_escalation(&plain, &owner, &user).await?;
        self.check_link_ends_with_token(&node, &plain, &user).await?;

        let granted = self.create_api_token(&owner, TokenRole::Admin, &[TokenGrant::Administrators]).await?;
        for method in [Method::PUT, Method::DELETE] {
            node.call_with_token(&granted, method, &format!("users/{user}/groups/{ADMINS}"), &Value::Null)
                .await?
                .json()?;
        }
        // Each step changes one membership of the owner, and gives the statuses for reading apps and users.
        let steps =
            [(HELP_DESK_GROUP, true, [200, 200]), (ADMINS, false, [403, 200]), (HELP_DESK_GROUP, false, [403, 403])];
        for (group, belongs, statuses) in steps {
            self.request(SetMembership { user: owner.clone(), group: group.into(), belongs }).await?;
            for (path, status) in ["clients", "users"].into_iter().zip(statuses) {
                let page = node.call_with_token(&granted, Method::GET, path, &Value::Null).await?;
                page.expect(status).context("an API token's rights do not follow its owner's role")?;
            }
        }
        Ok(())
    }

    /// A password link ends with the revocation of the token that created it.
    async fn check_link_ends_with_token(
        &mut self,
        node: &HttpNode,
        tracked: &TrackedToken,
        user: &str,
    ) -> Result<()> {
        let created =
            node.call_with_token(tracked, Method::POST, &format!("users/{user}/invitation"), &Value::Null).await?;
        let address = string_field(&created.json()?, "link")?;
        let link = address.rsplit('/').next().unwrap_or_default();
        let works = || node.probe().evaluate(ReadLink { link: link.to_owned().into(), session: None }).is_ok();
        ensure!(works(), "a link that an API token created is rejected");
        self.request(tracked.revoke_request()).await?;
        ensure!(!works(), "a link is accepted, although the API token that created it was revoked");
        let page = node.call_with_token(tracked, Method::GET, "users", &Value::Null).await?;
        ensure!(matches!(page.status, 401 | 429), "{}, although the API token was revoked", page.summary());
        self.expect_token_ended(tracked, "it was revoked")
    }
}
