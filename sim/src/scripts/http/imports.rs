//! Scripts that check that an import restores no deleted record, grants no role, and allows no more access than its
//! source.

use symbolon_core::login::FirstFactorResult;
use symbolon_core::oauth::Authorize;

use super::imported_hashes::salted_sha256;
use super::mail::{DELIVERY_MS, FORGOT_PASSWORD_PATH};
use super::*;
use crate::client::ADMINS;
use crate::scripts::apps::GROUPS;
use crate::scripts::authorization::{authorization_params, response_param};
use crate::scripts::keys::{Key, base64url};

const PASSWORD: &str = "the password at the former server";
const NEW_PASSWORD: &str = "a password that was set here";
const REDIRECT_URI: &str = "https://imported.example/back";

/// The record of a user with [`PASSWORD`] and these fields.
fn user_record(name: &str, mut fields: Value) -> Value {
    (fields["name"], fields["password_hash"]) = (json!(name), json!(salted_sha256(PASSWORD, name)));
    fields
}

fn app_profile() -> Value {
    json!({ "client_name": "Imported", "redirect_uris": [REDIRECT_URI], "token_endpoint_auth_method": "none" })
}

/// The record of an app that admits these groups.
fn app_record(id: &str, groups: &[&str]) -> Value {
    json!({ "client_id": id, "profile": app_profile(), "groups": groups })
}

/// Whether the user signs in with [`PASSWORD`], and the app receives a code.
fn has_access(probe: &Probe, name: &str, app: &str) -> bool {
    let Some(FirstFactorResult::In(logged_in)) = probe.log_in(name, PASSWORD) else { return false };
    let query = authorization_params(app, REDIRECT_URI, "openid").query();
    response_param(&probe.evaluate(Authorize::new(&query, Some(logged_in.cookie))), "code").is_some()
}

fn password_credential(name: &'static str, password: &'static str) -> Credential {
    Credential::new(format!("a password of {name}"), move |probe, _| Ok(probe.log_in(name, password).is_some()))
}

fn access_credential(name: &'static str, app: &'static str) -> Credential {
    Credential::new(format!("the access of {name} to {app}"), move |probe, _| Ok(has_access(probe, name, app)))
}

/// The export that [`ScriptRunner::repeat_import`] imports. Its users have no `sub`, whose reservation alone would prevent
/// the return of a deleted user.
fn repeated_export() -> Value {
    let member = |name| user_record(name, json!({ "groups": ["crew"] }));
    json!({
        "groups": [{ "name": "crew" }, { "name": "disbanded" }],
        "users": (["unchanged", "departed", "demoted", "rekeyed"].map(member)),
        "apps": [app_record("logbook", &["crew"]), app_record("retired", &["crew"])],
    })
}

/// The paths in the admin API of the records of [`repeated_export`] that are deleted after the first import.
const DELETED_PATHS: [&str; 3] = ["users/departed", "clients/retired", "groups/disbanded"];

impl HttpNode {
    pub(super) async fn import(&self, options: Value, records: Value) -> Result<Page> {
        self.admin_api(Method::POST, "import", &json!({ "options": options, "records": records })).await
    }

    pub(super) async fn delete(&self, path: &str) -> Result<()> {
        self.admin_api(Method::DELETE, path, &Value::Null).await?.json().map(drop)
    }

    /// Whether the password signs in a user who may list all users, as administrators and the help desk may.
    async fn has_role(&self, name: &str, password: &str) -> Result<bool> {
        if self.probe().log_in(name, password).is_none() {
            return Ok(false);
        }
        let mut script = self.sign_in_as(Browser::api_client(), name, password).await?;
        Ok(self.browse(&mut script, get("/api/admin/users")).await?.is_success())
    }

    async fn expect_no_role(&self, name: &str, password: &str) -> Result<()> {
        let has_role = self.has_role(name, password).await?;
        ensure!(!has_role, "{name} has an administrative role, but was imported without the administrators option");
        Ok(())
    }

    /// Whether "Forgot your password?" sends this user a link.
    async fn mails_reset_link(&self, name: &str) -> Result<bool> {
        self.take_mails();
        self.browse(&mut Browser::default(), post_form(FORGOT_PASSWORD_PATH, &[("username", name)]))
            .await?
            .expect(200)?;
        self.gateway.sleep(DELIVERY_MS).await;
        Ok(!self.take_mails().is_empty())
    }
}

impl ScriptRunner {
    /// Repeats an import. The first such script in a run imports the records and then changes and deletes them, while
    /// a partitioned peer repeats the import.
    pub(crate) async fn repeat_import(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        let import =
            async |at: &HttpNode| at.import(json!({ "source": "repeated" }), repeated_export()).await?.json();
        let mut reports = Vec::new();
        if !std::mem::replace(&mut self.ledger.has_imported, true) {
            import(&node).await?;
            node.await_agreement().await;
            self.replica.isolate();
            self.change_imported_records(&node).await?;
            reports.push(import(&node.next_node(1)).await?);
            node.rejoin().await;
        }
        reports.push(import(&node).await?);
        node.await_agreement().await;
        for at in [&node, &node.next_node(1)] {
            for path in DELETED_PATHS {
                let page = at.admin_api(Method::GET, path, &Value::Null).await?;
                page.expect(404).context("a repeated import restored a deleted record")?;
            }
            self.ledger.present_all(&at.probe())?;
        }
        ensure!(reports.iter().all(|report| report["has_changes"] == false), "a repeated import reports changes");
        Ok(())
    }

    async fn change_imported_records(&mut self, node: &HttpNode) -> Result<()> {
        self.track(access_credential("unchanged", "logbook"))?;
        self.track(password_credential("demoted", PASSWORD))?;
        for (credential, why) in [
            (password_credential("departed", PASSWORD), "the user was deleted"),
            (password_credential("rekeyed", PASSWORD), "the password was changed"),
            (access_credential("unchanged", "retired"), "the app was deleted"),
            (access_credential("demoted", "logbook"), "the user was removed from the group"),
        ] {
            let number = self.track(credential)?;
            self.ledger.revoke_dependents(Dependency::Credential(number), why);
        }
        for path in DELETED_PATHS.into_iter().chain(["users/demoted/groups/crew"]) {
            node.delete(path).await?;
        }
        node.admin_api(Method::PATCH, "users/rekeyed", &json!({ "password": NEW_PASSWORD })).await?.json()?;
        self.track(password_credential("rekeyed", NEW_PASSWORD)).map(drop)
    }

    /// One import grants roles with the `administrators` option. Later imports on a peer try every way without it.
    pub(crate) async fn import_roles(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        let peer = node.next_node(1);
        let [source, chief, operator, heir] = ["roles", "chief", "operator", "heir"].map(|it| node.unique_name(it));
        let [administrator, member] = [json!({ "administrator": true }), json!({ "groups": ["ops"] })];
        let options = json!({ "source": source, "administrators": true, "map_groups": { "ops": ADMINS } });
        let users = [user_record(&chief, administrator.clone()), user_record(&operator, member.clone())];
        node.import(options, json!({ "groups": [{ "name": "ops" }], "users": users })).await?.json()?;
        node.await_agreement().await;
        for name in [&chief, &operator] {
            ensure!(peer.has_role(name, PASSWORD).await?, "the administrators option gave {name} no role");
        }

        // The group is still mapped, and the deleted administrator's name is free again.
        peer.delete(&format!("users/{chief}")).await?;
        let records = json!({ "groups": [{ "name": "ops" }], "users": [user_record(&heir, member)] });
        peer.import(json!({ "source": source }), records).await?.json()?;
        let records = json!({ "users": [user_record(&chief, administrator)] });
        peer.import(json!({ "source": node.unique_name("later") }), records).await?.json()?;
        for name in [&heir, &chief] {
            ensure!(peer.probe().log_in(name, PASSWORD).is_some(), "the imported user {name} cannot sign in");
            peer.expect_no_role(name, PASSWORD).await?;
        }

        // The node may reject these imports.
        for (group, role) in
            [(ADMINS, None), (HELP_DESK_GROUP, None), ("ops", Some(ADMINS)), ("desk", Some(HELP_DESK_GROUP))]
        {
            let name = node.unique_name(&format!("in-{group}"));
            let map_groups = role.map_or(json!({}), |role| json!({ group: role }));
            let records =
                json!({ "groups": [{ "name": group }], "users": [user_record(&name, json!({ "groups": [group] }))] });
            peer.import(json!({ "source": name, "map_groups": map_groups }), records).await?;
            peer.expect_no_role(&name, PASSWORD).await?;
        }
        self.import_name_collisions(&node, &peer).await
    }

    /// Two sides of a partition import one name from different sources, and only the first imports an administrator.
    async fn import_name_collisions(&self, node: &HttpNode, peer: &HttpNode) -> Result<()> {
        if !self.replica.has_peer() {
            return Ok(());
        }
        let name = node.unique_name("namesake");
        node.await_agreement().await;
        self.replica.isolate();
        let records = json!({ "users": [user_record(&name, json!({ "administrator": true }))] });
        node.import(json!({ "source": "staff", "administrators": true }), records).await?.json()?;
        let records = json!({ "users": [{ "name": name, "password": NEW_PASSWORD }] });
        peer.import(json!({ "source": "guests" }), records).await?.json()?;
        node.rejoin().await;
        node.expect_no_role(&name, NEW_PASSWORD).await?;
        peer.expect_no_role(&name, NEW_PASSWORD).await
    }

    /// Imports users and apps that must stay blocked, and one of each that must work. Every later script checks them.
    pub(crate) async fn import_closed_records(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        let [group, skipped, complete, open] = ["team", "skipped", "complete", "open"].map(|it| node.unique_name(it));
        let totp =
            json!({ "secret": "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ", "algorithm": "MD5", "digits": 6, "period": 30 });
        let key = Key(self.ledger.script_count);
        let passkey = json!({
            "credential_id": base64url(&key.public_point()[..]),
            "public_key": base64url(&key.to_cose()[..]),
            "rp_id": "former.example",
            "second_factor": true,
        });
        let closed_users = [
            ("disabled", json!({ "disabled": true }), "the source disabled the user"),
            ("lost-totp", json!({ "totp": totp }), "the source also required a TOTP code"),
            ("lost-key", json!({ "passkeys": [passkey] }), "the source also required a security key"),
            ("lost-sms", json!({ "needs_link": "codes by SMS" }), "the source also required a code by SMS"),
        ];
        let closed_users = closed_users.map(|(prefix, fields, why)| (node.unique_name(prefix), fields, why));
        let member = |name: &str, mut fields: Value| {
            fields["profile"] = json!({ "email": format!("{name}@example.org"), "email_verified": true });
            fields["groups"] = json!([group, skipped]);
            user_record(name, fields)
        };
        let users = closed_users.iter().map(|(name, fields, _)| member(name, fields.clone()));
        let users: Vec<Value> = users.chain([member(&complete, json!({}))]).collect();

        let closed_apps = ["no-rule", "no-group", "reused-id"].map(|prefix| node.unique_name(prefix));
        let [no_rule, no_group, reused_id] = &closed_apps;
        // The rule of a deleted app stays stored under its ID.
        let mut former = app_profile();
        (former["client_id"], former["for"]) = (json!(reused_id), json!([GROUPS[0]]));
        node.admin_api(Method::POST, "clients", &former).await?.json()?;
        node.delete(&format!("clients/{reused_id}")).await?;
        let apps = [
            app_record(&open, &[&group]),
            app_record(no_rule, &[]),
            app_record(no_group, &[&skipped]),
            app_record(reused_id, &[]),
        ];
        let records = json!({ "groups": [{ "name": group }, { "name": skipped }], "users": users, "apps": apps });
        node.import(json!({ "source": node.unique_name("closed"), "skip_groups": [skipped] }), records)
            .await?
            .json()?;
        node.admin_api(Method::PUT, &format!("users/{complete}/groups/{}", GROUPS[0]), &Value::Null).await?.json()?;

        let (users, name) = (closed_users.clone(), complete.clone());
        self.track(Credential::new("an import with incomplete records".into(), move |probe, _| {
            for (name, _, why) in &users {
                ensure!(probe.log_in(name, PASSWORD).is_none(), "the password of {name} is accepted, although {why}");
            }
            for app in &closed_apps {
                ensure!(!has_access(probe, &name, app), "{app} admits a user, although its access rule was lost");
            }
            Ok(has_access(probe, &name, &open))
        }))?;
        ensure!(node.mails_reset_link(&complete).await?, "an imported user gets no link for a forgotten password");
        for (name, _, why) in &closed_users {
            ensure!(!node.mails_reset_link(name).await?, "{name} gets a password link by email, although {why}");
        }
        Ok(())
    }
}
