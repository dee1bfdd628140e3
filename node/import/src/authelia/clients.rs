//! Converts OpenID Connect clients, with Authelia's defaults for the options that they omit.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use symbolon_api::import::{ImportedApp, Note};

use super::access::{Access, Policy, Rule};
use super::field::Field;
use super::scopes::ScopePolicies;
use super::users::{Claims, Secret};
use super::{Config, MAX_APPS, Reader};
use crate::representable::{DEVICE_GRANT, check_redirect_uri, is_https_url, quote_name};

const GRANTS: [&str; 4] = ["authorization_code", "client_credentials", "refresh_token", DEVICE_GRANT];
/// The options that are converted, or that make no difference here. Others are noted unless they are `none`.
#[rustfmt::skip]
const KNOWN_KEYS: &[&str] = &[
    "allow_multiple_auth_methods", "audience", "authorization_policy", "claims_policy", "client_id", "client_name",
    "client_secret", "consent_mode", "description", "grant_types", "id", "id_token_signed_response_alg",
    "introspection_endpoint_auth_method", "introspection_signed_response_alg", "jwks_uri", "pkce_challenge_method",
    "public", "pushed_authorization_request_endpoint_auth_method", "redirect_uris", "request_object_signing_alg",
    "requested_audience_mode", "require_pkce", "require_pushed_authorization_requests", "response_modes",
    "response_types", "revocation_endpoint_auth_method", "scopes", "secret", "sector_identifier",
    "sector_identifier_uri", "token_endpoint_auth_method", "token_endpoint_auth_signing_alg",
    "userinfo_signed_response_alg", "userinfo_signing_algorithm",
];

/// The path of one of the provider's options.
pub(crate) fn oidc_option_path(key: &str) -> [&str; 3] {
    ["identity_providers", "oidc", key]
}

/// A client during its conversion.
struct ClientConverter<'a> {
    field: Field<'a>,
    profile: Map<String, Value>,
    notes: Vec<String>,
}

impl Reader {
    /// Adds the clients, and returns their scopes.
    pub(super) fn read_clients<'a>(
        &mut self,
        config: &Config<'a>,
        stored: &Claims<'a>,
    ) -> Result<ScopePolicies<'a>, Note> {
        let clients = config.get(&oidc_option_path("clients"))?;
        if clients.items().len() > MAX_APPS {
            return Err(clients.error(&format!("has more than {MAX_APPS} entries")));
        }
        let mut policies = BTreeMap::from([
            ("one_factor", Access::from_rules(&[], Policy::OneFactor)),
            ("two_factor", Access::from_rules(&[], Policy::TwoFactor)),
        ]);
        for policy in config.get(&oidc_option_path("authorization_policies"))?.entries()? {
            let rules =
                policy.get("rules")?.items().into_iter().map(|rule| Rule::read(rule, Some(Policy::TwoFactor)));
            let rules: Vec<Rule<'a>> = rules.collect::<Result<_, _>>()?;
            let default = Policy::read(policy.get("default_policy")?, Some(Policy::TwoFactor))?;
            policies.entry(policy.key()).or_insert(Access::from_rules(&Vec::from_iter(&rules), default));
        }
        let mut scopes = ScopePolicies::new();
        self.read_each(clients.items(), |reader, field| {
            let policy = field.get("authorization_policy")?;
            let name = Some(policy.text()?).filter(|name| !name.is_empty()).unwrap_or("two_factor");
            let access = policies.get(name).ok_or_else(|| policy.error("names a policy that is not defined"))?;
            let mut app = reader.read_client(field, config, &mut scopes)?;
            let mappings = reader.policy_mappings(config, field, stored)?;
            app.profile.extend((!mappings.is_empty()).then(|| ("claim_mappings".to_owned(), mappings.into())));
            reader.add_app(app, access);
            Ok(())
        });
        Ok(scopes)
    }

    fn read_client<'a>(
        &mut self,
        field: Field<'a>,
        config: &Config<'a>,
        scopes: &mut ScopePolicies<'a>,
    ) -> Result<ImportedApp, Note> {
        let id = field.get_or_legacy("client_id", "id")?.required_text()?;
        let name = field.get_or_legacy("client_name", "description")?.text()?.trim();
        let mut client = ClientConverter { field, profile: Map::new(), notes: Vec::new() };
        client.set("client_name", if name.is_empty() { id } else { name });
        let secret = client.convert_authentication()?;
        for scope in client.convert_grants_and_scopes()? {
            scopes.entry(scope).or_default().insert(field.get("claims_policy")?.text()?);
        }
        client.convert_request_options(config)?;
        client.convert_token_options(config)?;
        let sector = field.get_or_legacy("sector_identifier_uri", "sector_identifier")?.text()?;
        if !sector.is_empty() {
            self.sectors.entry(sector.into()).or_default().push(id.into());
            client.set("subject_type", "pairwise");
            // Older versions accept a host name.
            let url = if sector.contains("://") { sector.to_owned() } else { format!("https://{sector}/") };
            client.set("sector_identifier_uri", url);
        }
        for option in field.entries()?.into_iter().filter(|option| !KNOWN_KEYS.contains(&option.key())) {
            if !option.items().is_empty() && !matches!(option.text(), Ok("" | "none")) {
                client.notes.push(format!("the option {} is not imported", quote_name(option.key())));
            }
        }
        let location = field.location_of(id);
        client.notes.into_iter().for_each(|message| self.add_note(&location, message));
        let (profile, Secret { plain, hash }) = (client.profile, secret);
        Ok(ImportedApp {
            location,
            client_id: id.into(),
            profile,
            secret: plain,
            secret_hash: hash,
            ..Default::default()
        })
    }
}

impl<'a> ClientConverter<'a> {
    fn set(&mut self, key: &str, value: impl Into<Value>) {
        self.profile.insert(key.into(), value.into());
    }

    /// Sets the authentication method, and returns the secret if the method has one.
    fn convert_authentication(&mut self) -> Result<Secret, Note> {
        let (field, keys) = (self.field.get("token_endpoint_auth_method")?, self.field.get("jwks_uri")?.text()?);
        if is_https_url(keys) {
            self.set("jwks_uri", keys);
        }
        let method = match field.text()? {
            _ if self.field.get("public")?.as_bool()? => "none",
            "" => "client_secret_basic",
            "private_key_jwt" if !is_https_url(keys) => {
                let problem = "the client's public keys are not imported, so it cannot authenticate: set jwks and \
                     token_endpoint_auth_method=private_key_jwt";
                self.notes.push(problem.into());
                self.set("token_endpoint_auth_method", "client_secret_basic");
                return Ok(Secret::default());
            }
            method @ ("client_secret_basic" | "client_secret_post" | "client_secret_jwt" | "private_key_jwt") => {
                method
            }
            _ => return Err(field.error("is not a method for a confidential client")),
        };
        self.set("token_endpoint_auth_method", method);
        let secret = self.field.get_or_legacy("client_secret", "secret")?;
        let is_variable = |text: &str| text.starts_with('$') && text.matches('$').count() == 1;
        if !method.starts_with("client_secret") {
            Ok(Secret::default())
        } else if secret.is_template() || is_variable(secret.text()?) {
            let problem = "the client secret is in another file or a variable, and is not imported: to keep it, import \
                 the output of `authelia config template` instead of this file";
            self.notes.push(problem.into());
            Ok(Secret::default())
        } else if secret.text()?.starts_with('$') || secret.text()?.is_empty() {
            Secret::from_digest(secret)
        } else {
            Ok(Secret { plain: Some(secret.text()?.to_owned().into()), hash: None })
        }
    }

    /// Sets the grant types and scopes, and returns the scopes.
    fn convert_grants_and_scopes(&mut self) -> Result<BTreeSet<&'a str>, Note> {
        let mut grants = self.field.get("grant_types")?.text_list()?;
        if grants.is_empty() {
            grants.push("authorization_code");
            // Until version 4.38 renamed `id`, refresh tokens were allowed by default.
            grants.extend(self.field.get("id")?.is_set().then_some("refresh_token"));
        }
        let (grants, others): (Vec<_>, Vec<_>) = grants.into_iter().partition(|grant| GRANTS.contains(grant));
        self.notes
            .extend(others.into_iter().map(|grant| format!("the grant type {} is not imported", quote_name(grant))));
        if self.field.get("response_types")?.text_list()?.iter().any(|kind| *kind != "code") {
            self.notes
                .push("the implicit and hybrid flows are not supported: the app must use response_type=code".into());
        }
        let mut scopes = BTreeSet::from_iter(self.field.get("scopes")?.text_list()?);
        if scopes.is_empty() && grants != ["client_credentials"] {
            scopes.extend(["email", "groups", "openid", "profile"]);
        }
        if scopes.remove("offline") {
            self.notes.push("the scope offline is not supported: the app must request offline_access".into());
            scopes.insert("offline_access");
        }
        if scopes.remove("authelia.bearer.authz") {
            self.notes.push("forward auth does not accept access tokens: use an app password instead".into());
        }
        self.set("grant_types", grants);
        self.set("scope", Vec::from_iter(scopes.iter().copied()).join(" "));
        Ok(scopes)
    }

    /// Sets what authorization requests must contain.
    fn convert_request_options(&mut self, config: &Config<'a>) -> Result<(), Note> {
        let mut uris = self.field.get("redirect_uris")?.text_list()?;
        uris.retain(|uri| check_redirect_uri(uri).map_err(|problem| self.notes.push(problem)).is_ok());
        self.set("redirect_uris", uris);
        let (enforce, method) = (
            config.get(&oidc_option_path("enforce_pkce"))?.text()?,
            self.field.get("pkce_challenge_method")?.text()?,
        );
        let requires_pkce = enforce == "always" || self.field.get("require_pkce")?.as_bool()? || !method.is_empty();
        let is_public = self.field.get("public")?.as_bool()?;
        if method == "plain" || is_public && enforce == "never" && !requires_pkce {
            self.notes.push("the app must use PKCE with the method S256".into());
        }
        self.set("pkce_optional", !requires_pkce && !is_public);
        let key = "require_pushed_authorization_requests";
        if self.field.get(key)?.as_bool()? || config.get(&oidc_option_path(key))?.as_bool()? {
            self.set(key, true);
        }
        self.set("consent_required", self.field.get("consent_mode")?.text()? != "implicit");
        Ok(())
    }

    /// Sets the algorithms and contents of tokens.
    fn convert_token_options(&mut self, config: &Config<'a>) -> Result<(), Note> {
        self.set("id_token_signed_response_alg", "RS256");
        let algorithms = [
            ("id_token_signed_response_alg", ""),
            ("introspection_signed_response_alg", ""),
            ("request_object_signing_alg", ""),
            ("token_endpoint_auth_signing_alg", ""),
            ("userinfo_signed_response_alg", "userinfo_signing_algorithm"),
        ];
        for (key, former) in algorithms {
            let algorithm = self.field.get_or_legacy(key, former)?.text()?;
            if !matches!(algorithm, "" | "none") {
                self.set(key, algorithm);
            }
        }
        // Version 4.38 puts all claims in the ID token, and later versions those that the claims policy lists.
        self.set("id_token_claims", true);
        let name = self.field.get("claims_policy")?;
        let policy = config.get(&oidc_option_path("claims_policies"))?.get(name.text()?)?;
        if !policy.get("access_token")?.items().is_empty() {
            self.set("access_token_claims", true);
        }
        let audience = self.field.get("audience")?.text_list()?;
        if !audience.is_empty() {
            if self.field.get("requested_audience_mode")?.text()? != "implicit" {
                self.notes
                    .push("access tokens have all of the client's audiences, even without a request for them".into());
            }
            self.set("audience", json!(audience));
        }
        Ok(())
    }
}
