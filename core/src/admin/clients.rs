//! Creates, edits and deletes OAuth clients, and rotates their secrets.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value as Json, json};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::key_set::with_key_set;
use super::rename::group_name_to_store;
use super::{access, apply_patch, default_scopes};
use crate::apps;
use crate::compact::CollectTree;
use crate::crypto::JwsAlgorithm;
use crate::fault::Invalid;
use crate::oauth::grants::{self, Grant};
use crate::oauth::pairwise;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal, Revocation, SideEffect};
use crate::state::text::{
    MAX_NAME_BYTES, check_https_url, check_logout_uri, check_path_segment, check_redirect_uri, check_scope_token,
};
use crate::state::{
    AppProtocol, Client, ClientAuthMethod, ClientSecret, CollectionValue, ExchangeRule, FormerSubjects, Group,
    ImportedSecret, PreviousSecret, ScimMark, SharedSecrets, Sub, View, WriteKind, check_wildcard_uri, status,
};
use crate::uri::with_lowercase_host;

/// How long a client's previous secret remains valid after a rotation.
const FORMER_SECRET_TTL: Duration = Duration::from_secs(3600);
/// The allowed length in bytes of a client secret that an administrator chooses. Only a plain hash of it is stored, so
/// a shorter one could be guessed from a copy of the database.
const CUSTOM_SECRET_BYTES: std::ops::RangeInclusive<usize> = crate::config::MIN_CLIENT_SECRET_BYTES..=128;
/// URLs that pages link to. They may have a fragment. The other URLs of a client are called by nodes, and may not.
const LINK_FIELDS: [&str; 4] = ["client_uri", "logo_uri", "policy_uri", "tos_uri"];

/// Creates a client under a fresh UUID. A confidential one gets a generated secret.
#[derive(Debug)]
pub struct CreateClient(pub Client);

/// Creates a client with an ID or secret chosen by the administrator, for apps that hard-code them or are migrating
/// from another server.
#[derive(Debug)]
pub struct CreateClientWithOptions(pub Client, pub ClientOptions);

/// The administrator's options for a new client. A missing ID or secret is generated.
#[derive(Default)]
pub struct ClientOptions {
    /// The client id. The id of a deleted client may be reused.
    pub id: Option<String>,
    /// The client secret.
    pub secret: Option<Zeroizing<String>>,
    /// The fields of the client's access rule, which decides who may use the app.
    pub rule: Json,
}

/// Changes the named fields of a client's profile, or of its rule.
#[derive(Debug)]
pub struct EditClient {
    /// The client ID.
    pub id: String,
    /// The fields that change, by their names in JSON; `null` removes a field.
    pub profile: Json,
}

/// Deletes a client. The deletion wins over concurrent edits. The app still receives its logouts and open removals.
#[derive(Debug)]
pub struct DeleteClient {
    /// The client ID.
    pub id: String,
}

/// Generates a new client secret. The previous one remains valid for an hour.
#[derive(Debug)]
pub struct RotateSecret {
    /// The client's id.
    pub id: String,
}

/// The credentials returned after creating a client or rotating its secret.
pub struct NewClientCredentials {
    /// The client ID.
    pub id: String,
    /// The secret of a confidential client. It is returned only once.
    pub secret: Option<Zeroizing<String>>,
}

impl ClientOptions {
    /// Removes and returns the fields of a creation request that are not part of the profile: `client_id`,
    /// `client_secret` and the access rule.
    ///
    /// # Errors
    /// Fails if `client_id` or `client_secret` is not a string.
    pub fn take(body: &mut Json) -> Result<ClientOptions, Invalid> {
        let rule = access::extract_rule_fields(body);
        let mut text = |field: &'static str| match body.as_object_mut().and_then(|body| body.remove(field)) {
            None | Some(Json::Null) => Ok(None),
            Some(Json::String(text)) => Ok(Some(text)),
            Some(_) => Err(Invalid::new(field, "must be a string")),
        };
        Ok(ClientOptions { id: text("client_id")?, secret: text("client_secret")?.map(Zeroizing::new), rule })
    }
}

/// Parses the profile of a new client. Omitted fields get defaults that suit its authentication method.
///
/// # Errors
/// Returns the invalid field.
pub fn new_client(profile: &Json) -> Result<Client, Invalid> {
    Ok(with_lowercase_hosts(parse_profile(profile)?, &Client::default()))
}

/// Parses the profile of a new client without normalizing its URLs, because a self-registering app will send exactly
/// the same spelling later.
pub(super) fn parse_profile(profile: &Json) -> Result<Client, Invalid> {
    let profile = with_key_set(profile, &Json::Null)?;
    let mut client = apply_patch("client", &Client::default(), &profile)?;
    if client.protocol() != AppProtocol::OpenId {
        if profile.get("token_endpoint_auth_method").is_none() && !client.protocol().has_secret() {
            client.auth_method = ClientAuthMethod::None;
        }
        apps::check_auth_method(&client)?;
    } else if profile.get("grant_types").is_none() {
        let is_public = !client.is_confidential();
        let signs_users_in = is_public || !client.redirect_uris.is_empty();
        let fits = |grant: &&Grant| {
            grant.by_default && grant.for_people == signs_users_in && (grant.for_public || !is_public)
        };
        client.grants = grants::ALL.iter().filter(fits).map(|grant| grant.name.to_owned()).collect_tree();
    }
    Ok(client)
}

/// Lowercases the hosts of redirect URIs: administrators may type capitals, but apps send lowercase. URIs that are
/// already stored are unchanged, because an app may depend on that spelling.
fn with_lowercase_hosts(mut client: Client, stored: &Client) -> Client {
    let uri_lists = [
        (&mut client.redirect_uris, &stored.redirect_uris),
        (&mut client.post_logout_redirect_uris, &stored.post_logout_redirect_uris),
    ];
    for (uris, stored) in uri_lists {
        for uri in uris.iter_mut().filter(|uri| !stored.contains(uri)) {
            *uri = with_lowercase_host(uri);
        }
    }
    client
}

/// Resolves `token_groups` to group keys.
fn with_group_keys(state: &View, client: Client, stored: &Client) -> Client {
    let key = |typed: &String| group_name_to_store(state, typed, stored.token_groups.iter().flatten());
    Client { token_groups: client.token_groups.as_ref().map(|groups| groups.iter().map(key).collect()), ..client }
}

impl Decision for CreateClient {
    type Value = NewClientCredentials;
    type Fault = Refusal;

    const NAME: &'static str = "create_client";

    fn subject(&self) -> String {
        self.0.name.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<NewClientCredentials> {
        create_client(on, &self.0, &ClientOptions::default())
    }
}

impl Decision for CreateClientWithOptions {
    type Value = NewClientCredentials;
    type Fault = Refusal;

    const NAME: &'static str = CreateClient::NAME;

    fn subject(&self) -> String {
        let CreateClientWithOptions(client, supplied) = self;
        supplied.id.clone().unwrap_or_else(|| client.name.clone())
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<NewClientCredentials> {
        // An import is exempt, because it may precede the proxy's setup, and cannot be edited.
        on.state.check_bypass_networks(&self.0, &Client::default())?;
        create_client(on, &self.0, &self.1)
    }
}

pub(super) fn create_client(
    on: &Context<'_>,
    client: &Client,
    supplied: &ClientOptions,
) -> DecisionResult<NewClientCredentials> {
    let client = Client {
        created: on.now.wall,
        // A chosen ID can be reused, so a random value distinguishes this app from others that had the ID.
        creation: supplied.id.as_ref().map(|id| *on.idempotent_bytes("app creation", id)),
        is_id_reused: supplied.id.as_ref().is_some_and(|id| on.state.is_denied(status::CLIENTS, id)).then_some(true),
        has_given_secret: supplied.secret.as_ref().map(|_| true),
        ..client.clone()
    };
    let client = with_group_keys(on.state, apps::check_profile(on.state, client, None)?, &Client::default());
    let client = default_scopes::prepare(client, &Client::default())?;
    validate_profile(&client, &Client::default())?;
    check_scim_attributes(on.state, &client, &Client::default())?;
    check_node_support(on, &client, &Client::default())?;
    let (id, mut changes) = match &supplied.id {
        Some(id) => (id.clone(), reserve_client_id(on, id)?),
        None => (Sub::random(*on.idempotent_bytes("client ID", &client.name)).to_string(), Vec::new()),
    };
    if let Some(consequence) = on.state.role_inheritance(&client) {
        on.require_confirmation(SideEffect::ReusedName, consequence)?;
    }
    let (client, extra) = apps::prepare_app(on, &id, client, None)?;
    changes.extend(extra);
    let secret = match (client.auth_method.has_secret(), &supplied.secret) {
        (true, Some(supplied)) => Some((supplied.clone(), hash_custom_secret(supplied)?)),
        (true, None) => Some(generate_secret(on, "client secret", &id)),
        (false, None) => None,
        (false, Some(_)) if !client.protocol().has_secret() => {
            return Err(apps::foreign_field_error("client_secret", client.protocol()).into());
        }
        (false, Some(_)) => {
            let method = client.auth_method.name();
            return Err(Refusal::invalid(
                "client_secret",
                format!("an app that uses {method} cannot have a client secret"),
            )
            .into());
        }
    };
    if let Some((secret, current)) = &secret {
        let hash = ClientSecret {
            current: *current,
            former: None,
            registration: None,
            creation: client.creation,
            replaced: None,
        };
        changes.push(Change::put(id.as_str(), &hash)?);
        changes.extend(store_shared_secret(on, &id, &client, secret)?);
    }
    changes.push(Change::put(id.as_str(), &client)?);
    changes.extend(pairwise::ensure_salt(on, &client)?);
    changes.extend(apps::saml::assign_certificate(on, &id, &client)?);
    changes.extend(access::initial_rule(on.state, &id, &supplied.rule)?);
    Ok((NewClientCredentials { id, secret: secret.map(|(secret, _)| secret) }, changes))
}

/// Checks that a chosen client ID is valid and free. If a deleted client had it, the returned changes revoke that
/// client's tokens, and remove its token exchange rule and the subjects that were imported for it.
fn reserve_client_id(on: &Context<'_>, id: &str) -> Result<Vec<Change>, Refusal> {
    check_scope_token("client_id", id)?;
    check_path_segment("client_id", id)?;
    if id.len() > MAX_NAME_BYTES {
        return Err(Refusal::invalid("client_id", format!("must be at most {MAX_NAME_BYTES} characters long")));
    }
    if id == on.state.config.issuer {
        return Err(Refusal::invalid("client_id", format!("{id:?} is reserved: choose a different ID")));
    }
    if !on.state.is_denied(status::CLIENTS, id) {
        // An id is taken even if only a newer build can read its client.
        return match on.state.value(Client::COLLECTION, id) {
            Some(_) => Err(Refusal::Exists { what: "client", name: id.to_owned() }),
            None => Ok(Vec::new()),
        };
    }
    let rule = on.state.get::<ExchangeRule>(id).map(|_| Change::remove::<ExchangeRule>(id));
    let mut changes = Vec::from_iter(Change::revoke(Revocation::App(id), on.state).into_iter().chain(rule));

    for (user, former) in on.state.all::<FormerSubjects>("").filter(|(_, it)| it.by_app.contains_key(id)) {
        let mut former = former.clone();
        former.by_app.remove(id);
        changes.push(Change::put(&**user, &former)?);
    }
    Ok(changes)
}

/// Validates and hashes a secret supplied by an administrator.
pub(super) fn hash_custom_secret(secret: &str) -> Result<[u8; 32], Invalid> {
    let (min, max) = (CUSTOM_SECRET_BYTES.start(), CUSTOM_SECRET_BYTES.end());
    if !CUSTOM_SECRET_BYTES.contains(&secret.len()) || !secret.bytes().all(|byte| byte.is_ascii_graphic()) {
        let problem = format!(
            "must be {min} to {max} printable ASCII characters without spaces: generate a secret with `openssl \
             rand -hex 32`, or omit it to have the server generate one"
        );
        return Err(Invalid::new("client_secret", problem));
    }
    Ok(Sha256::digest(secret.as_bytes()).into())
}

impl Decision for EditClient {
    type Value = Client;
    type Fault = Refusal;

    const NAME: &'static str = "edit_client";

    fn subject(&self) -> String {
        self.id.clone()
    }

    /// Records the changes to the access rule, and the names of the other changed fields.
    fn details(&self, before: &View) -> AuditDetails {
        let mut profile = self.profile.clone();
        let rule = access::extract_rule_fields(&mut profile);
        let mut details = access::audit_details(before, &self.id, &rule);
        let stored = before.get::<Client>(&self.id).map_or(Json::Null, |client| json!(client));
        let fields =
            profile.as_object().into_iter().flatten().filter(|(name, value)| stored[name.as_str()] != **value);
        let fields: Vec<&String> = fields.map(|(name, _)| name).collect();
        if !fields.is_empty() {
            details.insert("fields".into(), json!(fields));
        }
        details
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Client> {
        let stored = on.state.get::<Client>(&self.id).ok_or_else(|| not_found(&self.id))?;
        on.state.check_not_suspended(Client::COLLECTION, &self.id)?;
        let keys = stored.jwks.as_deref().and_then(|keys| serde_json::from_str(keys).ok());
        let mut profile = self.profile.clone();
        let rule = access::change_rule(on.state, &self.id, &access::extract_rule_fields(&mut profile))?;
        let client = apply_patch("client", stored, &with_key_set(&profile, &keys.unwrap_or_default())?)?;
        // The server maintains these fields, so a patch must not change them.
        let client = Client {
            created: stored.created,
            is_self_registered: stored.is_self_registered,
            creation: stored.creation,
            is_id_reused: stored.is_id_reused,
            has_given_secret: stored.has_given_secret,
            ..with_lowercase_hosts(client, stored)
        };
        let client = with_group_keys(on.state, apps::check_profile(on.state, client, Some(stored))?, stored);
        let client = default_scopes::prepare(client, stored)?;
        validate_profile(&client, stored)?;
        check_scim_attributes(on.state, &client, stored)?;
        check_node_support(on, &client, stored)?;
        on.state.check_bypass_networks(&client, stored)?;
        if client.auth_method.has_secret() && on.state.client_secret(&self.id).is_none() {
            let problem = "this method requires a client secret, and the app has none: create a new app instead";
            return Err(Refusal::invalid("token_endpoint_auth_method", problem).into());
        }
        if client.auth_method == ClientAuthMethod::SecretJwt && on.state.shared_secrets(&self.id).is_none() {
            let problem = "this method requires the client secret itself, but only its hash is stored: create a new app \
                 instead";
            return Err(Refusal::invalid("token_endpoint_auth_method", problem).into());
        }
        let (client, extra) = apps::prepare_app(on, &self.id, client, Some(stored))?;
        let change = Change::edit(on.state, &self.id, &client)?;
        let changes = change
            .into_iter()
            .chain(pairwise::ensure_salt(on, &client)?)
            .chain(remove_shared_secret(&self.id, &client, stored));
        let changes = changes.chain(rule).chain(extra).collect();
        Ok((client, changes))
    }
}

impl Decision for DeleteClient {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "delete_client";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let client = on.state.get::<Client>(&self.id).ok_or_else(|| not_found(&self.id))?;
        // These come first, so that no node sees the deletion without them, and discards the app's ledger.
        let mut changes = super::app_deletion::keep_deliveries(on, &self.id, client)?;
        changes.extend([
            Change::remove::<Client>(&self.id),
            Change::remove::<ClientSecret>(&self.id),
            Change::remove::<SharedSecrets>(&self.id),
        ]);
        changes.extend(Change::remove_if_present::<ImportedSecret>(on.state, &self.id));
        changes.extend(super::logos::logo_removal(on.state, &self.id));
        changes.extend(super::app_roles::role_removals(on.state, &self.id, client));
        let role_groups = client.recipe_choices().filter(|group| on.state.get::<Group>(group).is_some());
        changes.extend(role_groups.map(|group| Change::scim_mark(ScimMark::former_role_group_id(group))));
        changes.extend(apps::deletion_changes(on, &self.id, client));
        changes.extend(super::settings::provisioning_removal(on, &self.id)?);
        changes.extend(Change::revoke(Revocation::DeletedApp(&self.id), on.state));
        Ok(((), changes))
    }
}

impl Decision for RotateSecret {
    type Value = NewClientCredentials;
    type Fault = Refusal;

    const NAME: &'static str = "rotate_secret";

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<NewClientCredentials> {
        let (secret, hash) = generate_secret(on, "client secret", &self.id);
        let changes = replace_secret(on, &self.id, (&secret, hash), None)?;
        Ok((NewClientCredentials { id: self.id.clone(), secret: Some(secret) }, changes))
    }
}

/// Stores a new secret and its hash. The former secret stays valid for [`FORMER_SECRET_TTL`].
pub(super) fn replace_secret(
    on: &Context<'_>,
    id: &str,
    (secret, current): (&str, [u8; 32]),
    has_given_secret: Option<bool>,
) -> Result<Vec<Change>, Refusal> {
    let client = on.state.get::<Client>(id).ok_or_else(|| not_found(id))?;
    if !client.auth_method.has_secret() {
        return Err(Refusal::invalid("token_endpoint_auth_method", "this app has no client secret to rotate"));
    }
    let until = on.now.wall.after(FORMER_SECRET_TTL);
    let stored = on.state.client_secret(id);
    let former = stored.map(|stored| PreviousSecret { hash: stored.current, until });
    let registration = stored.and_then(|stored| stored.registration);
    // A caller may deliberately supply the same secret again.
    let replaced = stored.and_then(|stored| match client.has_given_secret {
        Some(true) => stored.replaced.clone(),
        _ => Some(stored.replaced_after_rotation()),
    });
    let secrets = ClientSecret { current, former, registration, creation: client.creation, replaced };
    let mut changes = vec![Change::put(id, &secrets)?];
    changes.extend(store_shared_secret(on, id, client, secret)?);
    // An imported secret is kept only while it is the former one.
    let imported = on.state.imported_secret(id).map(|imported| imported.reference);
    if imported != stored.map(|stored| stored.current) {
        changes.extend(Change::remove_if_present::<ImportedSecret>(on.state, id));
    }
    if client.has_given_secret != has_given_secret {
        changes.extend(Change::edit(on.state, id, &Client { has_given_secret, ..client.clone() })?);
    }
    Ok(changes)
}

/// Validates the constraints that span several fields of a profile. URLs that are already stored are not checked
/// again, because they were valid when they were saved.
pub(super) fn validate_profile(client: &Client, stored: &Client) -> Result<(), Refusal> {
    client.check_keycloak_fields()?;
    check_urls(client, stored)?;
    if client.access_token_claims == Some(true) && client.is_self_registered == Some(true) {
        return Err(Refusal::invalid("access_token_claims", "this setting is not available to self-registered apps"));
    }
    if client.current_names == Some(true) && client.is_self_registered == Some(true) {
        return Err(Refusal::invalid("current_names", "this setting is not available to self-registered apps"));
    }
    for name in &client.grants {
        let Some(grant) = Grant::parse(name) else {
            let names: Vec<&str> = grants::ALL.iter().map(|grant| grant.name).collect();
            return Err(Refusal::invalid(
                "grant_types",
                format!("{name:?} is not a supported value; use one of: {}", names.join(", ")),
            ));
        };
        if !(grant.for_public || client.is_confidential()) {
            let problem = format!("a public client cannot use {name}, which requires client authentication");
            return Err(Refusal::invalid("grant_types", problem));
        }
    }
    let uses_key = matches!(
        client.auth_method,
        ClientAuthMethod::PrivateKeyJwt | ClientAuthMethod::TlsClient | ClientAuthMethod::SelfSignedTls
    );
    if client.fapi2 == Some(true) && !uses_key {
        let right = "fapi2 requires private_key_jwt, tls_client_auth or self_signed_tls_client_auth";
        return Err(Refusal::invalid("token_endpoint_auth_method", right));
    }
    let names: Vec<&str> = client.certificate_names().map(|(field, _)| field).collect();
    match client.auth_method {
        ClientAuthMethod::TlsClient if names.len() != 1 => {
            let problem = "set exactly one of tls_client_auth_subject_dn and tls_client_auth_san_… to identify the \
                 client certificate";
            Err(Refusal::invalid(names.first().copied().unwrap_or("tls_client_auth_subject_dn"), problem))
        }
        ClientAuthMethod::SelfSignedTls | ClientAuthMethod::PrivateKeyJwt
            if client.jwks.is_none() && client.jwks_uri.is_none() =>
        {
            Err(Refusal::invalid(
                "jwks",
                "this authentication method requires the app's public keys: set jwks or jwks_uri",
            ))
        }
        _ => Ok(()),
    }
}

/// Without a SCIM source, attributes that are named like a source's are ordinary ones.
fn check_scim_attributes(state: &View, client: &Client, stored: &Client) -> Result<(), Refusal> {
    if state.scim_sources().next().is_some() {
        super::scim::check_identity_sources(client, stored)?;
    }
    Ok(())
}

fn check_urls(client: &Client, stored: &Client) -> Result<(), Invalid> {
    let (is_trusted, had_wildcards) = (client.is_self_registered != Some(true), stored.allows_wildcards());
    let uri_lists = [
        ("redirect_uris", &client.redirect_uris, &stored.redirect_uris),
        ("post_logout_redirect_uris", &client.post_logout_redirect_uris, &stored.post_logout_redirect_uris),
    ];
    for (field, uris, stored) in uri_lists {
        for uri in uris {
            match uri.contains('*') {
                true if client.allows_wildcards() => check_wildcard_uri(field, uri)?,
                // Wildcards are being turned off, so even a stored URI must be checked again.
                true if had_wildcards => check_redirect_uri(field, uri, is_trusted)?,
                _ if stored.contains(uri) => {}
                _ => check_redirect_uri(field, uri, is_trusted)?,
            }
        }
    }
    for ((field, address), (_, stored)) in client.url_fields().zip(stored.url_fields()) {
        let Some(address) = address.as_deref().filter(|_| address != stored) else { continue };
        match field {
            "backchannel_logout_uri" if is_trusted => check_logout_uri(field, address)?,
            _ => check_https_url(field, address)?,
        }
        if address.contains('#') && !LINK_FIELDS.contains(&field) {
            return Err(Invalid::new(field, format!("{address:?}: this URL must not contain a fragment")));
        }
    }
    Ok(())
}

/// Refuses algorithms for which this node has no key, and client certificates if no listener accepts them: the app
/// could never use them. What was chosen earlier may stay, since the configuration may have changed.
fn check_node_support(on: &Context<'_>, client: &Client, stored: &Client) -> Result<(), Refusal> {
    if client.auth_method != stored.auth_method && !client.auth_method.is_offered(&on.state.config) {
        let problem = "authentication with a client certificate requires the option mtls.listen";
        return Err(Refusal::invalid("token_endpoint_auth_method", problem));
    }
    if let Some(name) = client.subject_type.as_deref().filter(|_| client.subject_type != stored.subject_type)
        && !pairwise::SUBJECT_TYPES.contains(&name)
    {
        let problem =
            format!("{name:?} is not a supported value; use one of: {}", pairwise::SUBJECT_TYPES.join(", "));
        return Err(Refusal::invalid("subject_type", problem));
    }
    let introspection = (&client.introspection_signed_response_alg, &stored.introspection_signed_response_alg);
    let chosen = [
        ("introspection_signed_response_alg", introspection.0, introspection.1),
        ("id_token_signed_response_alg", &client.id_token_signed_response_alg, &stored.id_token_signed_response_alg),
        ("userinfo_signed_response_alg", &client.userinfo_signed_response_alg, &stored.userinfo_signed_response_alg),
    ];
    for (field, wanted, before) in chosen {
        let Some(name) = wanted.as_deref().filter(|_| wanted != before) else { continue };
        if !JwsAlgorithm::parse(name).is_some_and(|algorithm| on.state.config.tokens.signs_with(algorithm)) {
            let problem = format!("{name} is not listed in tokens.id_token_algorithms on this node");
            return Err(Refusal::invalid(field, problem));
        }
        if client.fapi2 == Some(true) && name == JwsAlgorithm::Rs256.name() {
            return Err(Refusal::invalid(field, "fapi2 does not allow RS256: omit this field to use ES256"));
        }
    }
    Ok(())
}

/// Stores the plaintext secret, along with the previous one, for `client_secret_jwt`. Such a client signs with its
/// secret and never sends it, so a hash is not enough.
pub(super) fn store_shared_secret(
    on: &Context<'_>,
    id: &str,
    client: &Client,
    secret: &str,
) -> Result<Option<Change>, Invalid> {
    if client.auth_method != ClientAuthMethod::SecretJwt {
        return Ok(None);
    }
    let former = on.state.shared_secrets(id).and_then(|stored| stored.texts.first().cloned());
    let texts = [secret.to_owned()].into_iter().chain(former).collect();
    Change::put(id, &SharedSecrets { texts }).map(Some)
}

/// Deletes the plaintext secrets when a client stops using `client_secret_jwt`.
pub(super) fn remove_shared_secret(id: &str, client: &Client, before: &Client) -> Option<Change> {
    let is_shared = |client: &Client| client.auth_method == ClientAuthMethod::SecretJwt;
    (is_shared(before) && !is_shared(client)).then(|| Change::remove::<SharedSecrets>(id))
}

/// Generates a 256-bit secret, and returns its base64url encoding and the hash of that text.
pub(super) fn generate_secret(
    on: &Context<'_>,
    purpose: &'static str,
    client: &str,
) -> (Zeroizing<String>, [u8; 32]) {
    let secret = Zeroizing::new(URL_SAFE_NO_PAD.encode(*on.idempotent_bytes::<32>(purpose, client)));
    let hash = Sha256::digest(secret.as_bytes()).into();
    (secret, hash)
}

fn not_found(id: &str) -> Refusal {
    Refusal::not_found("client", id)
}

impl std::fmt::Debug for ClientOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClientOptions").field("id", &self.id).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for NewClientCredentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NewClientCredentials").field("id", &self.id).finish_non_exhaustive()
    }
}
