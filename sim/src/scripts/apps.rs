//! The OAuth clients that scripts use, and administrative changes to them. Together they cover the client
//! authentication methods.

use symbolon_core::admin::{
    ClientOptions, CreateClientWithOptions, DeleteClient, EditGroup, PutItem, RotateSecret, new_client,
};
use symbolon_core::state::CollectionInfo;

use super::request::{KIOSK_HOST, Request};
use super::*;

/// The API's client ID, as the manual advises for an API that apps with different access rules call.
pub(super) const ORDERS_API: &str = "orders";
pub(super) const STOCK_API: &str = "https://stock.example";
pub(super) const FILES_API: &str = "https://files.example";
/// The redirect URI of [`App::Phone`] on which any local program could listen.
pub(super) const LOOPBACK_REDIRECT: &str = "http://127.0.0.1/back";
/// The groups that scripts use. One name is a prefix of the other, to catch lookups that match by prefix.
pub(super) const GROUPS: [&str; 2] = ["staff", "staff-alumni"];

impl App {
    pub(crate) const USER_FACING: [App; 6] = [App::Wiki, App::Shop, App::Phone, App::Wallet, App::Bank, App::Kiosk];

    pub(super) fn is_public(self) -> bool {
        matches!(self, App::Phone | App::Wallet)
    }

    pub(super) fn has_access_token_claims(self) -> bool {
        matches!(self, App::Wiki | App::Shop | App::Orders)
    }

    pub(super) fn uses_dpop(self) -> bool {
        matches!(self, App::Wallet | App::Bank)
    }

    pub(super) fn url(self, path: &str) -> String {
        format!("https://{self}.example/{path}")
    }

    pub(super) fn access_ttl_s(self) -> u64 {
        match self {
            App::Shop => 2 * MINUTE_S,
            App::Phone | App::Kiosk => DAY_S,
            _ => HOUR_S,
        }
    }

    pub(super) fn profile(self) -> Value {
        let mut grants = vec!["authorization_code", "refresh_token"];
        grants.extend((self != App::Bank).then_some(devices::GRANT));
        grants.extend((!self.is_public()).then_some("client_credentials"));
        if matches!(self, App::Orders | App::Stranger) {
            grants.extend([services::EXCHANGE, services::JWT_BEARER]);
        }
        let mut profile = json!({
            "client_name": self,
            "grant_types": grants,
            "scope": "read write",
            "audience": [ORDERS_API, FILES_API],
            "access_token_ttl_s": self.access_ttl_s(),
            "access_token_claims": self.has_access_token_claims(),
            "authorization_details_types": ["payment"],
            "redirect_uris": [self.url("back")],
            "post_logout_redirect_uris": [self.url("bye")],
            "backchannel_logout_uri": self.url("logout"),
        });
        for (field, value) in self.profile_overrides().as_object().into_iter().flatten() {
            profile[field] = value.clone();
        }
        profile
    }

    fn profile_overrides(self) -> Value {
        let (method, keys) = ("token_endpoint_auth_method", keys::HONEST_KEY.jwks());
        match self {
            App::Wiki => {
                json!({ "pkce_optional": true, "id_token_claims": true, "token_groups": [GROUPS[0]], "jwks": keys })
            }
            App::Shop => {
                json!({ method: "client_secret_post", "consent_required": true, "subject_type": "pairwise" })
            }
            App::Phone => json!({ method: "none", "redirect_uris": [self.url("back"), LOOPBACK_REDIRECT] }),
            App::Wallet => json!({ method: "none", "dpop_bound_access_tokens": true }),
            App::Bank => json!({ method: "private_key_jwt", "jwks": keys, "fapi2": true }),
            App::Kiosk => json!({
                method: "tls_client_auth",
                "tls_client_auth_san_dns": KIOSK_HOST,
                "tls_client_certificate_bound_access_tokens": true,
            }),
            App::Orders => json!({ "audience": [ORDERS_API] }),
            App::Stock => json!({ "audience": [STOCK_API] }),
            App::Stranger => json!({ "audience": [], "subject_type": "pairwise", "scope": "read register_clients" }),
            App::Auditor => json!({ "audience": [], "introspects_all": true }),
        }
    }
}

/// The plain collection with this name.
pub(crate) fn collection(name: &str) -> &'static CollectionInfo {
    CollectionInfo::crud_collections()
        .find(|(kind, _)| kind.name == name)
        .expect("errands name collections that exist")
        .0
}

impl ScriptRunner {
    /// Creates scopes, groups and services before the first script, and this script's app if it is missing.
    pub(crate) async fn prepare_apps(&mut self) -> Result<()> {
        if self.ledger.secrets.is_empty() {
            for scope in ["read", "write", "payroll", "register_clients"] {
                self.put_item("scopes", scope, json!({ "description": scope })).await?;
            }
            for group in GROUPS.into_iter().chain([HELP_DESK_GROUP]) {
                self.request(EditGroup { name: group.into(), fields: json!({}) }).await?;
            }
        }
        for app in [App::Auditor, App::Stranger, App::Orders, App::Stock, self.app] {
            self.select_app(app).await?;
        }
        Ok(())
    }

    /// Selects the script's current app. A missing app is registered, possibly reusing the ID of a deleted one.
    pub(crate) async fn select_app(&mut self, app: App) -> Result<()> {
        self.app = app;
        if self.ledger.secrets.contains_key(&app) {
            return Ok(());
        }
        let given = ClientOptions { id: Some(app.to_string()), ..ClientOptions::default() };
        let created = self.request(CreateClientWithOptions(new_client(&app.profile())?, given)).await?;
        self.ledger.secrets.insert(app, created.secret.as_deref().cloned().unwrap_or_default());
        self.ledger.registered_s = self.now_s();
        self.ledger.rules.remove(&app);
        if matches!(app, App::Orders | App::Stranger) {
            let rule = json!({ "audience": [STOCK_API], "scopes": ["read", "email"] });
            self.put_item("exchange_rules", &app.to_string(), rule).await?;
        }
        Ok(())
    }

    pub(crate) async fn put_item(&self, name: &str, id: &str, fields: Value) -> Result<()> {
        self.request(PutItem { kind: collection(name), id: id.into(), fields }).await.map(drop)
    }

    pub(crate) async fn rotate_secret(&mut self) -> Result<()> {
        let app = self.app;
        let Some(former) = self.current_secret() else { return self.skip("APP has no secret") };
        let secret = self
            .request(RotateSecret { id: app.to_string() })
            .await?
            .secret
            .context("the rotation returned no new client secret")?;
        self.ledger.secrets.insert(app, secret.to_string());
        self.ledger.revoke_dependents(Dependency::FormerSecret(app), "it was rotated twice");
        self.track(former.revoked_with([Dependency::FormerSecret(app)]).expires_at(self.now_s() + HOUR_S)).map(drop)
    }

    pub(crate) async fn delete_app(&mut self) -> Result<()> {
        let app = self.app;
        self.current_secret().map(|secret| self.track(secret)).transpose()?;
        self.request(DeleteClient { id: app.to_string() }).await?;
        self.ledger.secrets.remove(&app);
        self.ledger.revoke_dependents(Dependency::App(app), "the app was deleted");
        self.ledger.users.values_mut().for_each(|account| account.consents.retain(|(other, _)| *other != app));
        self.ledger.sessions.iter_mut().for_each(|session| session.id_tokens.retain(|(other, _)| *other != app));
        Ok(())
    }

    /// The app's current client secret, as a credential for the ledger. `None` if the app has no secret.
    fn current_secret(&self) -> Option<Credential> {
        let app = self.app;
        let secret = self.ledger.secrets.get(&app).filter(|secret| !secret.is_empty())?.clone();
        let credential = Credential::new(format!("a previous client secret for {app}"), move |probe, ledger| {
            Ok(probe.issues_tokens(
                &Request::for_grant(probe, ledger, app, "client_credentials").with_secret(app, &secret),
            ))
        });
        Some(credential.revoked_with([Dependency::App(app)]))
    }
}
