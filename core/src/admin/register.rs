//! Dynamic client registration (RFC 7591, OpenID Connect Dynamic Client Registration) and registration management
//! (RFC 7592).
//!
//! Self-registered apps are untrusted: they always require the user's consent, and are limited to the standard OpenID
//! Connect scopes.

use std::time::Duration;

use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use super::clients::{
    generate_secret, parse_profile, remove_shared_secret, store_shared_secret, validate_profile as check_client,
};
use crate::compact::CollectTree;
use crate::config::Registration;
use crate::crypto::JwsAlgorithm;
use crate::fault::Invalid;
use crate::oauth::near_miss::{NearMiss, explained};
use crate::oauth::{
    FOREIGN_ALGORITHMS, HS256, McpClient, OAuthError, SignatureCache, pairwise, validate_access_token,
};
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit, Refusal, Revocation, UrlSource, Work};
use crate::state::text::check_https_url;
use crate::state::{AppField, Client, ClientAuthMethod, ClientSecret, DataKey, SetBy, SharedSecrets, Sub};

/// The scope of an access token that allows its bearer to register apps.
pub(crate) const REGISTRATION_SCOPE: &str = "register_clients";

/// The grant types that every self-registered app may use.
const ALLOWED_GRANT_TYPES: [&str; 2] = ["authorization_code", "refresh_token"];
const ALLOWED_SCOPES: &str = "openid profile email address phone offline_access";

/// `POST /register`: an app registers itself.
pub struct Register {
    /// The client metadata.
    pub document: Value,
    token: Option<Zeroizing<String>>,
    signature_cache: SignatureCache,
}

/// An app's request to read, replace or delete its own registration.
pub struct ManageRegistration {
    /// The client ID.
    pub id: String,
    /// The registration access token that the app received when it registered.
    pub token: Zeroizing<String>,
    /// The requested operation.
    pub wish: RegistrationAction,
}

/// The operation that an app requests on its registration.
#[derive(Clone, Debug)]
pub enum RegistrationAction {
    /// Read the registration.
    Read,
    /// Replace the registration with this document.
    Replace(Value),
    /// Delete the registration.
    Delete,
}

impl Register {
    /// A registration request, with the initial access token if the app presented one.
    pub fn new(document: Value, token: Option<String>) -> Register {
        Register { document, token: token.map(Zeroizing::new), signature_cache: SignatureCache::default() }
    }

    /// Whether the caller gets a client ID that works only for MCP servers, where it would otherwise be refused.
    fn is_for_mcp(&self, on: &Context<'_>) -> bool {
        let is_refused = match on.state.config.registration {
            Registration::Off => true,
            Registration::Token => self.token.is_none(),
            Registration::Open => false,
        };
        is_refused && on.state.has_mcp_servers()
    }

    fn check_allowed(&self, on: &Context<'_>) -> Result<(), EarlyExit<OAuthError>> {
        let refused = || invalid_token("registration requires an access token with the scope register_clients");
        match on.state.config.registration {
            Registration::Open => return Ok(()),
            Registration::Off => {
                return Err(OAuthError::with_code("access_denied", "dynamic client registration is disabled").into());
            }
            Registration::Token => {}
        }
        let token = self.token.as_ref().ok_or_else(refused)?;
        let claims = match validate_access_token(on, token, &self.signature_cache) {
            Ok(accepted) => accepted.claims,
            Err(fault) => return Err(fault.into_early_exit(refused(), OAuthError::not_ready())),
        };
        let scopes = claims.scope.unwrap_or_default();
        // This endpoint checks no proof of possession, so it must not accept a sender-constrained token.
        let is_allowed = claims.cnf.is_none() && scopes.split(' ').any(|scope| scope == REGISTRATION_SCOPE);
        if is_allowed { Ok(()) } else { Err(refused().into()) }
    }
}

impl Decision for Register {
    type Value = Value;
    type Fault = OAuthError;

    const NAME: &'static str = "register";

    fn subject(&self) -> String {
        self.document.get("client_name").and_then(Value::as_str).unwrap_or_default().chars().take(80).collect()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Value, OAuthError> {
        if self.is_for_mcp(on) {
            let mut record = McpClient::register(&self.document)?;
            record["client_id_issued_at"] = on.now.wall.seconds().into();
            return Ok((record, Vec::new()));
        }
        self.check_allowed(on)?;
        let client = Client { created: on.now.wall, ..parse_metadata(on, &self.document, &Client::default())? };
        let id = Sub::random(*on.crypto.bytes::<16>()).to_string();
        let (secret, current) = generate_secret(on, "client secret", &id);
        let (token, registration) = generate_secret(on, "registration token", &id);
        let secrets =
            ClientSecret { current, former: None, registration: Some(registration), creation: None, replaced: None };
        let mut changes = vec![Change::put(id.as_str(), &secrets).map_err(to_oauth_error)?];
        changes.push(Change::put(id.as_str(), &client).map_err(to_oauth_error)?);
        changes.extend(pairwise::ensure_salt(on, &client).map_err(to_oauth_error)?);
        changes.extend(store_shared_secret(on, &id, &client, &secret).map_err(to_oauth_error)?);
        let secret = client.auth_method.has_secret().then_some(secret);
        Ok((client_info(on, &id, &client, secret.as_deref().map(String::as_str), &token), changes))
    }
}

impl ManageRegistration {
    fn replace_registration(
        &self,
        on: &Context<'_>,
        stored: &Client,
        secrets: &ClientSecret,
        document: &Value,
    ) -> DecisionResult<Value, OAuthError> {
        if document.get("client_id").and_then(Value::as_str) != Some(self.id.as_str()) {
            return Err(invalid_metadata("client_id must match the registered client").into());
        }
        let client = Client { created: stored.created, ..parse_metadata(on, document, stored)? };
        let mut changes: Vec<Change> =
            Change::edit(on.state, &self.id, &client).map_err(to_oauth_error)?.into_iter().collect();
        changes.extend(pairwise::ensure_salt(on, &client).map_err(to_oauth_error)?);
        changes.extend(remove_shared_secret(&self.id, &client, stored));
        // The client gets a new secret if it never received the former one, or if this server has to store the secret
        // itself and has only a hash.
        let is_shared = |client: &Client| client.auth_method == ClientAuthMethod::SecretJwt;
        let needs_secret = client.auth_method.has_secret() && !stored.auth_method.has_secret()
            || is_shared(&client) && !is_shared(stored);
        let new_secret = needs_secret.then(|| generate_secret(on, "client secret", &self.id));
        if let Some((secret, current)) = &new_secret {
            changes.extend(store_shared_secret(on, &self.id, &client, secret).map_err(to_oauth_error)?);
            let secrets = ClientSecret { current: *current, former: None, ..secrets.clone() };
            changes.push(Change::put(self.id.as_str(), &secrets).map_err(to_oauth_error)?);
        }
        let secret = new_secret.as_ref().map(|(secret, _)| secret.as_str());
        Ok((client_info(on, &self.id, &client, secret, &self.token), changes))
    }
}

impl Decision for ManageRegistration {
    type Value = Value;
    type Fault = OAuthError;

    const NAME: &'static str = "manage_registration";

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Value, OAuthError> {
        let bad_token = || invalid_token("the registration access token is not valid for this client");
        let unknown = || EarlyExit::Missing(on.state.newer_lookup(DataKey::Client(self.id.clone())), bad_token());
        let (client, secrets) = (on.state.get::<Client>(&self.id), on.state.client_secret(&self.id));
        // An unknown client and a wrong token get the same error, as RFC 7592, section 2.1 requires.
        let (Some(client), Some(secrets)) = (client, secrets) else { return Err(unknown()) };
        let presented: [u8; 32] = Sha256::digest(self.token.as_bytes()).into();
        if !secrets.registration.is_some_and(|stored| bool::from(stored.ct_eq(&presented))) {
            return Err(unknown());
        }
        match &self.wish {
            RegistrationAction::Read => Ok((client_info(on, &self.id, client, None, &self.token), Vec::new())),
            RegistrationAction::Delete => {
                let mut changes = vec![
                    Change::remove::<Client>(&self.id),
                    Change::remove::<ClientSecret>(&self.id),
                    Change::remove::<SharedSecrets>(&self.id),
                ];
                changes.extend(Change::revoke(Revocation::DeletedApp(&self.id), on.state));
                changes.extend(super::logos::logo_removal(on.state, &self.id));
                Ok((Value::Null, changes))
            }
            RegistrationAction::Replace(document) => self.replace_registration(on, client, secrets, document),
        }
    }
}

/// Builds and validates a client profile from registration metadata.
fn parse_metadata(on: &Context<'_>, document: &Value, stored: &Client) -> Result<Client, EarlyExit<OAuthError>> {
    let Value::Object(metadata) = document else {
        return Err(invalid_metadata("the client metadata must be a JSON object").into());
    };
    // All other fields are ignored, as both standards require.
    let is_accepted = |name: &String, value: &Value| {
        AppField::named(name).is_some_and(|field| field.set_by == SetBy::App)
            && is_supported_metadata(on, name, value)
    };
    let mut accepted: Map<String, Value> =
        metadata.clone().into_iter().filter(|(name, value)| is_accepted(name, value)).collect_tree();
    accepted.entry("client_name").or_insert_with(|| "Unnamed app".into());
    accepted.insert("grant_types".into(), json!(ALLOWED_GRANT_TYPES));
    let mut client = parse_profile(&accepted.into()).map_err(to_oauth_error)?;
    // OpenID Connect registration defaults to RS256, but FAPI 2.0 forbids it.
    let allows_rs256 = client.fapi2 != Some(true) && on.state.config.tokens.signs_with(JwsAlgorithm::Rs256);
    if client.id_token_signed_response_alg.is_none() && allows_rs256 {
        client.id_token_signed_response_alg = Some(JwsAlgorithm::Rs256.name().to_owned());
    }
    client.consent_required = Some(true);
    client.pkce_optional = Some(true);
    client.is_self_registered = Some(true);
    if client.redirect_uris.is_empty() {
        return Err(OAuthError::with_code("invalid_redirect_uri", "redirect_uris is missing").into());
    }
    if client.jwks.is_some() && client.jwks_uri.is_some() {
        // RFC 7591, section 2 forbids sending both.
        return Err(invalid_metadata("jwks and jwks_uri are mutually exclusive").into());
    }
    if client.initiate_login_uri.as_ref().is_some_and(|uri| !uri.starts_with("https://")) {
        return Err(invalid_metadata("initiate_login_uri must be an https URL").into());
    }
    check_client(&client, stored).map_err(to_oauth_error)?;
    check_sector_identifier(on, &client)?;
    Ok(client)
}

/// Whether this server supports the value. Other values are ignored, as if the field were missing.
fn is_supported_metadata(on: &Context<'_>, name: &str, value: &Value) -> bool {
    let Some(text) = value.as_str() else { return !value.is_null() };
    match name {
        "token_endpoint_auth_method" => {
            ClientAuthMethod::parse(text).is_some_and(|method| method.is_offered(&on.state.config))
        }
        "id_token_signed_response_alg" | "userinfo_signed_response_alg" | "introspection_signed_response_alg" => {
            JwsAlgorithm::parse(text).is_some_and(|algorithm| on.state.config.tokens.signs_with(algorithm))
        }
        "token_endpoint_auth_signing_alg" => FOREIGN_ALGORITHMS.contains(&text) || text == HS256,
        "request_object_signing_alg" => FOREIGN_ALGORITHMS.contains(&text),
        "subject_type" => pairwise::SUBJECT_TYPES.contains(&text),
        "client_uri" | "logo_uri" | "policy_uri" | "tos_uri" => check_https_url("client_uri", text).is_ok(),
        _ => true,
    }
}

/// Checks that the list at `sector_identifier_uri` contains all of the client's redirect URIs (OpenID Connect Core,
/// section 8.1). The sector's owner publishes that list.
fn check_sector_identifier(on: &Context<'_>, client: &Client) -> Result<(), EarlyExit<OAuthError>> {
    let Some(address) = &client.sector_identifier_uri else {
        let is_pairwise = client.subject_type.as_deref() == Some(pairwise::SUBJECT_TYPES[1]);
        let is_unambiguous = !is_pairwise || pairwise::client_sector(client).is_some();
        let problem = "sector_identifier_uri is required because redirect_uris contains more than one host";
        return if is_unambiguous { Ok(()) } else { Err(invalid_metadata(problem).into()) };
    };
    let Some((text, _)) = on.known.fetched_document(address) else {
        let source = UrlSource::SelfRegistered;
        return Err(EarlyExit::Work(Work::Fetch { address: address.clone(), max_age: Duration::ZERO, source }));
    };
    let listed: Vec<String> = text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    let Some(missing) = client.redirect_uris.iter().find(|uri| !listed.contains(uri)) else { return Ok(()) };
    let near_miss = NearMiss::find_closest(&listed, missing);
    let problem = explained!("the list at sector_identifier_uri must include every redirect URI", near_miss);
    Err(invalid_metadata(problem).into())
}

/// Builds the client information response (RFC 7591, section 3.2.1; RFC 7592, section 3).
fn client_info(on: &Context<'_>, id: &str, client: &Client, secret: Option<&str>, token: &str) -> Value {
    let mut record = serde_json::to_value(client).expect("profiles are texts, numbers and lists");
    let base = on.state.config.issuer.trim_end_matches('/');
    let extra = json!({
        "client_id": id,
        "client_id_issued_at": client.created.seconds(),
        "registration_access_token": token,
        "registration_client_uri": format!("{base}/register/{id}"),
        "response_types": ["code"],
        "scope": ALLOWED_SCOPES,
    });
    // An expiry of 0 means that the secret does not expire (RFC 7591, section 3.2.1).
    let secret = secret.map(|secret| json!({ "client_secret": secret, "client_secret_expires_at": 0 }));
    for extra in [Some(extra), secret].into_iter().flatten() {
        let (Value::Object(record), Value::Object(extra)) = (&mut record, extra) else { continue };
        record.extend(extra);
    }
    record
}

fn invalid_metadata(problem: &str) -> OAuthError {
    OAuthError::with_code("invalid_client_metadata", problem)
}

fn invalid_token(problem: &str) -> OAuthError {
    OAuthError { status: 401, ..OAuthError::with_code("invalid_token", problem) }
}

fn to_oauth_error(refusal: impl Into<Refusal>) -> EarlyExit<OAuthError> {
    match refusal.into() {
        Refusal::Invalid(Invalid { field, problem, .. }) if field.ends_with("redirect_uris") => {
            OAuthError::with_code("invalid_redirect_uri", &problem).into()
        }
        other => invalid_metadata(&other.to_string()).into(),
    }
}
