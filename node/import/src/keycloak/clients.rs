//! Converts OpenID Connect clients to apps.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use symbolon_api::import::{ImportedApp, ImportedScope};

use super::files::{Export, MASTER_REALM};
use super::mappers::AppMappings;
use super::model::{Client, OIDC_PROTOCOL, User, is_placeholder, non_empty};
use super::roles::is_management_client;
use super::verdict::{AppComparison, CHECK_UNUSED_HINT, ComparisonOutcome, Difference};
use super::{Diagnostics, RealmContext, redirects};

const BUILT_IN_CLIENTS: [&str; 6] =
    ["account", "account-console", "admin-cli", "admin-permissions", "broker", "security-admin-console"];
/// Client attributes that turn on a field of the same meaning.
const BOOLEAN_ATTRIBUTES: [(&str, &str); 3] = [
    ("require.pushed.authorization.requests", "require_pushed_authorization_requests"),
    ("dpop.bound.access.tokens", "dpop_bound_access_tokens"),
    ("tls.client.certificate.bound.access.tokens", "tls_client_certificate_bound_access_tokens"),
];
/// Client attributes that turn on a feature that is not imported, with the difference and the remedy.
const UNSUPPORTED_FEATURES: [(&str, &str, &str); 7] = [
    ("oidc.ciba.grant.enabled", "the CIBA grant is not supported", "use the device flow"),
    ("standard.token.exchange.enabled", "token exchange is not imported", "add the grant type and an exchange rule"),
    ("oauth2.jwt.authorization.grant.enabled", "the JWT grant is not imported", "add it and a trusted issuer"),
    (
        "client_credentials.use_refresh_token",
        "the client credentials grant returns no refresh token",
        CHECK_UNUSED_HINT,
    ),
    ("frontchannel.logout.url", "front-channel logout is not supported", "set backchannel_logout_uri instead"),
    ("id.token.encrypted.response.alg", "ID tokens are not encrypted", "turn off decryption in the app"),
    ("user.info.encrypted.response.alg", "userinfo responses are not encrypted", "turn off decryption in the app"),
];
/// The lengths of the client secrets that a node accepts.
const SECRET_BYTES: RangeInclusive<usize> = 20..=128;
const NEW_SECRET_HINT: &str = "give the app a new one from `symbolon app secret ID`";
/// The first version of Keycloak in which a client can introspect only tokens that list it as an audience.
const AUDIENCE_CHECK_VERSION: [u32; 3] = [26, 6, 2];

pub fn location(export: &Export<'_>, client: &Client) -> String {
    format!("{}, client {}", export.file, client.client_id)
}

fn is_built_in(export: &Export<'_>, client: &Client) -> bool {
    BUILT_IN_CLIENTS.contains(&&*client.client_id)
        || is_management_client(&client.client_id, export.name == MASTER_REALM)
}

pub fn is_imported(export: &Export<'_>, client: &Client) -> bool {
    !is_built_in(export, client) && client.protocol.as_deref().is_none_or(|protocol| protocol == OIDC_PROTOCOL)
}

/// The apps, the scopes that they need, and the verdicts.
pub fn convert<'a>(
    context: &'a RealmContext<'a>,
    report: &mut Diagnostics,
) -> (Vec<ImportedApp>, Vec<ImportedScope>, Vec<AppComparison>) {
    let (export, accounts) = (context.export, context.export.service_accounts());
    let (mut apps, mut scopes, mut verdicts) = (Vec::new(), BTreeSet::new(), Vec::new());
    // A built-in client has a service account only if an administrator added one.
    let is_reported =
        |client: &&Client| !is_built_in(export, client) || client.service_accounts_enabled == Some(true);
    for client in export.realm.clients.iter().filter(is_reported) {
        let (location, client_id) = (location(export, client), client.client_id.clone());
        let app = ImportedApp { location: location.clone(), client_id: client_id.clone(), ..ImportedApp::default() };
        let verdict =
            AppComparison { client_id, location, verdict: ComparisonOutcome::Unchanged, differences: Vec::new() };
        let Some(mapped) = context.mappings.apps.get(&*client.client_id).filter(|_| is_imported(export, client))
        else {
            verdicts.push(AppComparison {
                verdict: ComparisonOutcome::NotImported,
                differences: vec![explain_omission(export, client)],
                ..verdict
            });
            continue;
        };
        let account = accounts.get(&*client.client_id).copied();
        let mut converter = AppConverter { context, client, mapped, account, app, verdict, report };
        converter.set("keycloak_realm", export.url_name());
        converter.convert_authentication();
        converter.convert_grants();
        converter.convert_introspection();
        converter.convert_urls();
        converter.convert_token_settings();
        converter.convert_claim_mappings();
        scopes.extend(converter.convert_scopes());
        converter.convert_service_account();
        let visible = converter.convert_roles();
        converter.compare_claims(visible.as_ref());
        converter.convert_access();
        apps.push(converter.app);
        verdicts.push(converter.verdict);
    }
    verdicts.retain(|verdict| !context.options.import.skip_apps.contains(&verdict.client_id));
    for verdict in &verdicts {
        verdict.differences.iter().for_each(|difference| report.add_note(&verdict.location, difference.to_string()));
    }
    (apps, context.scopes.scope_records(scopes), verdicts)
}

/// The IDs of the apps that do not admit every user who has signed in.
pub(crate) fn restricted_app_ids<'a>(context: &RealmContext<'a>) -> BTreeSet<&'a str> {
    let clients = context.export.realm.clients.iter().filter(|client| is_imported(context.export, client));
    let is_restricted = |it: &&Client| {
        it.enabled == Some(false) || has_acr_setting(it) || !unsupported_access_rules(context, it).is_empty()
    };
    clients.filter(is_restricted).map(|client| &*client.client_id).collect()
}

/// What decided access to the client in Keycloak, and is not imported.
fn unsupported_access_rules(context: &RealmContext<'_>, client: &Client) -> Vec<String> {
    let overrides = &client.authentication_flow_binding_overrides;
    let steps = Vec::from_iter(context.flow.unknown_steps.iter().map(String::as_str)).join(", ");
    let mut policies = client.authorization_settings.iter().flat_map(|settings| settings.policies.iter());
    let has_policies = policies.any(|policy| !policy.is_unconditional());
    let mapped = context.mappings.apps.get(&*client.client_id);
    let rules = [
        (overrides.names().any(|name| overrides.get(name).is_some()), "its authentication flow override is"),
        (has_policies, "its authorization policies are"),
        (mapped.is_some_and(|mapped| mapped.has_unknown_subjects), "its own sub values are"),
        (!steps.is_empty(), &format!("the browser flow's steps ({steps}) are")),
    ];
    rules.iter().filter(|(is_lost, _)| *is_lost).map(|(_, rule)| (*rule).to_owned()).collect()
}

fn has_acr_setting(client: &Client) -> bool {
    ["minimum.acr.value", "default.acr.values"].iter().any(|name| client.attributes.get(name).is_some())
}

fn explain_omission(export: &Export<'_>, client: &Client) -> Difference {
    if is_built_in(export, client) {
        return Difference::for_setting(
            "a built-in client's service account is not imported",
            "use an API token, or add an app",
        );
    }
    if client.protocol.as_deref() != Some("saml") {
        return Difference::for_setting("the client's protocol is not supported", "use OpenID Connect or SAML");
    }
    let consumer = client.attributes.get("saml_assertion_consumer_url_post");
    let consumer = consumer.or(client.redirect_uris.iter().map(String::as_str).find(|uri| !uri.contains('*')));
    let consumer = consumer.map_or_else(|| "URL".to_owned(), |url| redirects::absolute_url(client, url));
    let remedy = format!(
        "run `symbolon app add NAME {} {}`",
        shell_quote(&format!("saml_entity_id={}", client.client_id)),
        shell_quote(&format!("saml_acs_urls={consumer}")),
    );
    Difference::for_setting(
        "the SAML client is not imported, because it needs a new certificate and sign-on URL",
        &remedy,
    )
}

/// The text as one word of a shell command.
fn shell_quote(text: &str) -> String {
    match text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:/=+@".contains(&byte)) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace(char::is_control, " ").replace('\'', r"'\''")),
    }
}

/// Builds the record for one client.
pub(crate) struct AppConverter<'a, 'r> {
    pub context: &'a RealmContext<'a>,
    pub client: &'a Client,
    pub mapped: &'a AppMappings<'a>,
    /// The user of its service account.
    pub account: Option<&'a User>,
    app: ImportedApp,
    pub verdict: AppComparison,
    pub report: &'r mut Diagnostics,
}

impl AppConverter<'_, '_> {
    pub(crate) fn set(&mut self, field: &str, value: impl Into<Value>) {
        self.app.profile.insert(field.to_owned(), value.into());
    }

    pub(crate) fn add_note(&mut self, message: impl Into<String>) {
        self.report.add_note(&self.app.location, message);
    }

    pub(crate) fn add_difference(&mut self, message: &str, remedy: &str) {
        self.verdict.add_difference(Difference::for_setting(message, remedy));
    }

    /// Whether users can get tokens for the app.
    pub(crate) fn signs_in_users(&self) -> bool {
        self.has_code_flow() || self.client.attributes.is_on("oauth2.device.authorization.grant.enabled")
    }

    fn is_public(&self) -> bool {
        self.client.public_client == Some(true)
    }

    fn is_disabled(&self) -> bool {
        self.client.enabled == Some(false) || self.context.export.realm.enabled == Some(false)
    }

    fn has_code_flow(&self) -> bool {
        self.client.standard_flow_enabled != Some(false) && self.client.bearer_only != Some(true)
    }

    fn convert_authentication(&mut self) {
        let (client, attributes) = (self.client, &self.client.attributes);
        if let Some(id) = self.context.options.import.map_apps.get(&client.client_id) {
            self.add_difference(&format!("the client ID is now {id}, also in azp and aud"), "change it in the app");
        }
        let has_keys = self.convert_keys();
        let method = match client.client_authenticator_type.as_deref().unwrap_or("client-secret") {
            _ if self.is_public() => "none",
            _ if self.is_disabled() => "client_secret_basic",
            "client-jwt" if has_keys => "private_key_jwt",
            kind @ ("client-secret" | "client-secret-jwt") => {
                self.convert_secret(kind == "client-secret");
                if kind == "client-secret" { "client_secret_basic" } else { "client_secret_jwt" }
            }
            "client-jwt" => {
                self.add_difference(
                    "the client's key is not imported",
                    "set jwks and token_endpoint_auth_method=private_key_jwt",
                );
                "client_secret_basic"
            }
            kind => {
                self.add_difference(
                    &format!("client authentication by {kind} is not imported"),
                    "set token_endpoint_auth_method",
                );
                "client_secret_basic"
            }
        };
        self.set("token_endpoint_auth_method", method);
        for (_, field) in BOOLEAN_ATTRIBUTES.into_iter().filter(|(attribute, _)| attributes.is_on(attribute)) {
            self.set(field, true);
        }
        if attributes.get("request.object.required").is_some_and(|required| required != "not required") {
            self.set("require_signed_request_object", true);
        }
    }

    /// A hash can replace the secret only if the app sends the secret itself.
    fn convert_secret(&mut self, is_sent: bool) {
        let client = self.client;
        let Some(secret) = client.secret.as_ref().filter(|secret| !is_placeholder(secret)) else {
            return self.add_difference("the export has no client secret, or a placeholder", NEW_SECRET_HINT);
        };
        self.app.secret = Some(secret.clone());
        if client.attributes.get("client.secret.rotated").is_some() {
            self.add_difference(
                "the client secret from before the last rotation is not imported",
                "use the current one",
            );
        }
        if SECRET_BYTES.contains(&secret.len()) && secret.bytes().all(|byte| byte.is_ascii_graphic()) {
            return;
        }
        if is_sent && self.context.options.allows_short_secrets {
            let hash = data_encoding::BASE64.encode(&Sha256::digest(secret.as_bytes()));
            (self.app.secret, self.app.secret_hash) = (None, Some(format!("{{SHA256}}{hash}").into()));
            return self
                .add_note(format!("the weak client secret is kept, and may be guessed: {NEW_SECRET_HINT} soon"));
        }
        let (least, most) = SECRET_BYTES.into_inner();
        let flag = if is_sent { ", or import with --allow-weak short-secret" } else { "" };
        let message = format!(
            "the client secret is not imported, because it is not {least} to {most} visible ASCII characters"
        );
        self.add_difference(&message, &format!("{NEW_SECRET_HINT}{flag}"));
    }

    /// Imports the client's public keys, and returns whether it has any. Certificates are not converted.
    fn convert_keys(&mut self) -> bool {
        let attributes = &self.client.attributes;
        let chosen = |switch, name| attributes.get(name).filter(|_| attributes.is_on(switch));
        let url = chosen("use.jwks.url", "jwks.url").map(|url| redirects::absolute_url(self.client, url));
        let url = url.filter(|url| redirects::is_web_url(url, false)).map(|url| ("jwks_uri", url.into()));
        let set = chosen("use.jwks.string", "jwks.string").and_then(|text| serde_json::from_str::<Value>(text).ok());
        let key = attributes.get("jwt.credential.public.key").filter(|_| !attributes.is_on("use.jwks.url"));
        let key = key.map(|key| json!(format!("-----BEGIN PUBLIC KEY-----\n{key}\n-----END PUBLIC KEY-----")));
        url.or(set.or(key).map(|keys| ("jwks", keys))).map(|(field, value)| self.set(field, value)).is_some()
    }

    fn convert_grants(&mut self) {
        let (client, attributes) = (self.client, &self.client.attributes);
        let is_active = !self.is_disabled() && client.bearer_only != Some(true);
        let has_device_flow = attributes.is_on("oauth2.device.authorization.grant.enabled");
        let refreshes =
            (self.has_code_flow() || has_device_flow) && attributes.flag("use.refresh.tokens") != Some(false);
        let is_service = client.service_accounts_enabled == Some(true) && !self.is_public();
        let grants = [
            (self.has_code_flow(), "authorization_code"),
            (refreshes, "refresh_token"),
            (is_service && self.account.is_none_or(|account| account.enabled == Some(true)), "client_credentials"),
            (has_device_flow, "urn:ietf:params:oauth:grant-type:device_code"),
        ];
        self.set(
            "grant_types",
            Vec::from_iter(grants.iter().filter(|(on, _)| *on && is_active).map(|(_, name)| *name)),
        );
        if !is_active {
            return;
        }
        let flows = [
            (client.implicit_flow_enabled == Some(true), "the implicit flow is not supported"),
            (client.direct_access_grants_enabled == Some(true), "direct access grants (passwords) are not supported"),
        ];
        for (_, message) in flows.into_iter().filter(|(is_used, _)| *is_used) {
            self.add_difference(message, "if the app uses that flow, change it to the code flow");
        }
        for (name, message, remedy) in UNSUPPORTED_FEATURES {
            if attributes.get(name).is_some_and(|value| value != "false") {
                self.add_difference(message, remedy);
            }
        }
    }

    fn convert_introspection(&mut self) {
        let is_unchecked = self.context.export.realm.is_older_than(AUDIENCE_CHECK_VERSION)
            || self.client.attributes.is_on("allow.token.introspection.without.audience.check");
        if is_unchecked && !self.is_public() && !self.is_disabled() {
            self.set("introspects_all", true);
            self.add_note(
                "the app can introspect all tokens of the realm, as in Keycloak: clear introspects_all if unused",
            );
        }
    }

    fn convert_urls(&mut self) {
        let (client, attributes) = (self.client, &self.client.attributes);
        // Built-in names are translation keys, such as `${client_account}`.
        let name = non_empty(client.name.as_ref()).filter(|name| !name.starts_with("${"));
        self.set("client_name", name.unwrap_or(&client.client_id));
        if self.has_code_flow() {
            self.redirect_uris();
        }
        if non_empty(client.admin_url.as_ref()).is_some() && attributes.get("backchannel.logout.url").is_none() {
            self.add_difference(
                "the admin URL receives no logout requests",
                "set backchannel_logout_uri if the app needs them",
            );
        }
        let links = [
            ("client_uri", non_empty(client.base_url.as_ref())),
            ("logo_uri", attributes.get("logoUri")),
            ("policy_uri", attributes.get("policyUri")),
            ("tos_uri", attributes.get("tosUri")),
            ("backchannel_logout_uri", attributes.get("backchannel.logout.url")),
        ];
        for (field, url) in links {
            match url.map(|url| redirects::absolute_url(client, url)) {
                Some(url) if redirects::is_web_url(&url, field == "backchannel_logout_uri") => self.set(field, url),
                Some(_) if field == "backchannel_logout_uri" => {
                    self.add_difference("the back-channel logout URL is not valid", "set backchannel_logout_uri");
                }
                Some(_) => self.add_note(format!("the URL for {field} is not imported: set an absolute https URL")),
                None => {}
            }
        }
    }

    fn redirect_uris(&mut self) {
        let (client, attributes) = (self.client, &self.client.attributes);
        let listed = || client.redirect_uris.iter().map(String::as_str);
        let sign_in = redirects::convert_redirects(client, listed());
        let entries = Vec::from_iter(attributes.get("post.logout.redirect.uris").unwrap_or("+").split("##"));
        let inherited = listed().filter(|_| entries.contains(&"+"));
        let own = entries.iter().copied().filter(|entry| !matches!(*entry, "+" | "-"));
        let sign_out = redirects::convert_redirects(client, inherited.chain(own));

        self.convert_pkce(sign_in.uris.iter().any(|uri| redirects::is_native_app_uri(uri)));
        if self.is_public() && sign_in.uris.iter().any(|uri| !uri.starts_with("https://")) {
            let message = "users must give consent at every sign-in that returns to a redirect URI without https";
            self.add_difference(message, "use https where possible");
        }
        for (field, action, uris) in
            [("redirect_uris", "sign-in", sign_in), ("post_logout_redirect_uris", "sign-out", sign_out)]
        {
            if !uris.unmatched.is_empty() {
                let message =
                    format!("{action} cannot return to every URI that matches {:?}", uris.unmatched.join(", "));
                let command = format!("symbolon app set {} {field}+=URI", shell_quote(&client.client_id));
                self.add_difference(&message, &format!("for each one that the app sends, run `{command}`"));
            }
            self.set(field, Vec::from_iter(uris.uris));
        }
    }

    fn convert_pkce(&mut self, is_native: bool) {
        match self.client.attributes.get("pkce.code.challenge.method") {
            Some("S256") => return,
            Some(_) => return self.add_difference("the PKCE method plain is not supported", "use S256 in the app"),
            None if self.is_public() => {}
            None => {
                self.set("pkce_optional", true);
                if !is_native || self.app.secret.is_none() && self.app.secret_hash.is_none() {
                    return;
                }
            }
        }
        if self.context.options.allows_no_pkce {
            self.set("pkce_exempt", true);
            return self.add_note("the app may omit PKCE, so a stolen code can be redeemed: clear pkce_exempt soon");
        }
        let message = match self.is_public() {
            true => "public clients must use PKCE with S256",
            false => "the app must use PKCE while it has a localhost or custom-scheme redirect URI",
        };
        self.add_difference(message, "turn it on in the app, or import with --allow-weak no-pkce");
    }

    fn convert_access(&mut self) {
        // A disabled client keeps its restrictions too, because an administrator may open it later.
        if self.client.consent_required == Some(true) {
            self.set("consent_required", true);
        }
        self.app.second_factor = self.context.flow.requires_second_factor || has_acr_setting(self.client);

        if self.is_disabled() {
            let message = "the client or its realm is disabled, so the app has no users, grant types or secret";
            self.add_difference(message, "set them when the app is needed again");
        }
        if self.client.authorization_services_enabled == Some(true) {
            self.add_difference(
                "authorization services (UMA) are not supported",
                "if the app uses them, check roles instead",
            );
        }
        let lost_rules = unsupported_access_rules(self.context, self.client);
        self.app.everyone = lost_rules.is_empty() && !self.is_disabled();
        for rule in lost_rules {
            let remedy = "allow groups with `symbolon app set ID for=GROUP`";
            self.add_difference(&format!("no user has access, because {rule} not imported"), remedy);
        }
        if self.app.second_factor {
            let message =
                "the app requires a second factor of all users, because Keycloak required one of some or all";
            self.add_difference(message, "ask its users to enroll one");
        }
    }
}
