//! Defines which fields of an app's settings (its profile) belong to which protocol. An app has one protocol, and no
//! fields of any other.

use serde_json::{Value as Json, json};

use super::protocol_fields;
use crate::fault::Invalid;
use crate::request::Refusal;
use crate::state::{AppProtocol, Client, ClientAuthMethod, View};

const AUTH_METHOD_FIELD: &str = "token_endpoint_auth_method";
/// The fields of every app.
const COMMON_FIELDS: [&str; 5] = ["client_name", "client_uri", "contacts", "logo_uri", "recipe"];
/// The fields that shape the identity that an app receives. An MCP server receives tokens of other clients instead.
const IDENTITY_FIELDS: [&str; 2] = ["current_names", "token_groups"];
/// The fields of OAuth 2.0 and OpenID Connect clients.
pub(super) const OAUTH_FIELDS: &[&str] = &[
    "access_token_claims",
    "access_token_ttl_s",
    "application_type",
    "audience",
    "authorization_details_types",
    "backchannel_logout_session_required",
    "backchannel_logout_uri",
    "claim_mappings",
    "consent_required",
    "default_acr_values",
    "default_max_age",
    "default_scopes",
    "dpop_bound_access_tokens",
    "fapi2",
    "grant_types",
    "id_token_claims",
    "id_token_signed_response_alg",
    "initiate_login_uri",
    "introspection_signed_response_alg",
    "introspects_all",
    "jwks",
    "jwks_uri",
    "keycloak_default_scopes",
    "keycloak_realm",
    "keycloak_roles",
    "keycloak_scope_roles",
    "keycloak_service_roles",
    "keycloak_unlisted_scopes",
    "mapped_claims_only",
    "pkce_exempt",
    "pkce_optional",
    "policy_uri",
    "post_logout_redirect_uris",
    "redirect_uris",
    "request_object_signing_alg",
    "require_auth_time",
    "require_pushed_authorization_requests",
    "require_signed_request_object",
    "scope",
    "sector_identifier_uri",
    "service_attributes",
    "service_subject",
    "subject_type",
    "tls_client_auth_san_dns",
    "tls_client_auth_san_email",
    "tls_client_auth_san_ip",
    "tls_client_auth_san_uri",
    "tls_client_auth_subject_dn",
    "tls_client_certificate_bound_access_tokens",
    AUTH_METHOD_FIELD,
    "token_endpoint_auth_signing_alg",
    "tos_uri",
    "userinfo_signed_response_alg",
];

/// Whether apps of this protocol have the profile field with this JSON name.
pub fn has_field(protocol: AppProtocol, field: &str) -> bool {
    COMMON_FIELDS.contains(&field)
        || protocol_fields(protocol).contains(&field)
        || (protocol != AppProtocol::Mcp && IDENTITY_FIELDS.contains(&field))
}

/// Whether the field belongs only to other protocols.
pub fn is_foreign_field(protocol: AppProtocol, field: &str) -> bool {
    !has_field(protocol, field) && AppProtocol::ALL.into_iter().any(|other| has_field(other, field))
}

/// Checks the rules that all protocols share. `stored` is the stored app, and `None` for a new one.
pub(crate) fn check_profile(view: &View, client: Client, stored: Option<&Client>) -> Result<Client, Refusal> {
    let is_on = |selector: Option<bool>| selector.filter(|is_on| *is_on);
    let mut client = Client { protect: is_on(client.protect), ldap: is_on(client.ldap), ..client };
    client.keycloak_scope_roles.take_if(|roles| roles.is_empty());
    client.service_attributes.take_if(|attributes| attributes.is_empty());
    let protocol = client.protocol();
    let profile = json!(client);
    check_protocol_selection(&profile, protocol, stored.map(Client::protocol))?;
    if stored.is_none() && !protocol.has_secret() && client.auth_method == ClientAuthMethod::default() {
        client.auth_method = ClientAuthMethod::None;
    }
    check_auth_method(&client)?;
    let defaults = json!(Client::default());
    for (field, value) in profile.as_object().into_iter().flatten() {
        if field != AUTH_METHOD_FIELD && *value != defaults[field] && is_foreign_field(protocol, field) {
            return Err(foreign_field_error(field, protocol).into());
        }
    }
    view.check_mappings_of(&client, stored)?;
    Ok(client)
}

/// Checks that the profile selects at most one protocol, and the same one as before.
fn check_protocol_selection(
    profile: &Json,
    protocol: AppProtocol,
    before: Option<AppProtocol>,
) -> Result<(), Invalid> {
    let selectors = AppProtocol::ALL.into_iter().filter_map(AppProtocol::selector);
    let second = selectors.filter(|selector| !profile[selector].is_null()).nth(1);
    let changed = before.filter(|before| *before != protocol);
    if let Some(field) = changed.and_then(|before| protocol.selector().or(before.selector())) {
        return Err(Invalid::new(field, "the protocol of an app cannot be changed: add a new app instead"));
    }
    match second {
        Some(field) => Err(Invalid::new(field, "an app has only one protocol: add a separate app for each protocol")),
        None => Ok(()),
    }
}

/// Checks that the client authentication method suits the app's protocol.
pub(crate) fn check_auth_method(client: &Client) -> Result<(), Invalid> {
    use ClientAuthMethod::{None, SecretBasic, SecretPost};
    let is_suitable = match client.protocol() {
        AppProtocol::OpenId => true,
        AppProtocol::ForwardAuth | AppProtocol::Saml => client.auth_method == None,
        AppProtocol::Ldap => client.auth_method == SecretBasic,
        AppProtocol::Mcp => matches!(client.auth_method, None | SecretBasic | SecretPost),
    };
    if is_suitable { Ok(()) } else { Err(foreign_field_error(AUTH_METHOD_FIELD, client.protocol())) }
}

/// The error for a field that the protocol does not have.
pub(crate) fn foreign_field_error(field: &str, protocol: AppProtocol) -> Invalid {
    let protocol = protocol.name();
    Invalid::new(
        field.to_owned(),
        format!("this setting does not apply to apps with the protocol {protocol}: omit it"),
    )
}
