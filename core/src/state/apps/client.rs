//! OAuth client metadata (RFC 7591, section 2; OpenID Connect Dynamic Client Registration, section 2). Its JSON form
//! uses the registered field names.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::client_auth::ClientAuthMethod;
use crate::config::{MAX_BYPASS_ENTRIES, MAX_BYPASS_ENTRY_BYTES};
use crate::fault::Invalid;
use crate::mutants::{Mutant, enforce, mutate};
use crate::state::text::{
    MAX_NAME_BYTES, MAX_URI_BYTES, check_scope_token, check_text, check_text_list, is_loopback_or_private_scheme,
};
use crate::state::{ClaimMapping, Claims, Collection, CollectionValue, status};
use crate::time::Wall;

/// The most entries in each list in a client's profile.
const MAX_ENTRIES: usize = 128;
/// The maximum size of a client's JWK Set.
const MAX_JWKS_BYTES: usize = 16 << 10;
/// The maximum lifetime of an access token.
pub const MAX_ACCESS_TTL_S: u32 = 24 * 3600;

/// A client's metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
pub struct Client {
    /// The display name.
    #[n(0)]
    #[serde(rename = "client_name")]
    pub name: String,
    /// The client authentication method. A Symbolon version that does not support the method cannot read the client, so
    /// it never treats a confidential client as a public one.
    #[n(1)]
    #[serde(rename = "token_endpoint_auth_method")]
    #[schemars(with = "String", extend("enum" = ClientAuthMethod::ALL.map(ClientAuthMethod::name)))]
    pub auth_method: ClientAuthMethod,
    /// The grant types that the client may use, by their registered names. Unrecognized names are preserved.
    #[n(2)]
    #[cbor(default)]
    #[serde(rename = "grant_types")]
    pub grants: BTreeSet<String>,
    /// The scopes that the client may request. A request without a `scope` parameter receives `default_scopes`.
    #[n(3)]
    #[cbor(default)]
    #[serde(rename = "scope", with = "words")]
    #[schemars(with = "String")]
    pub scopes: BTreeSet<String>,
    /// The scopes of a request without a `scope` parameter (RFC 6749, section 3.3). Each must be listed in `scope`.
    /// Defaults to all of `scope`. If the list is empty, such a request receives no scopes.
    #[n(180)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_scopes: Option<Vec<String>>,
    /// The redirect URIs allowed in authorization requests.
    #[n(4)]
    #[cbor(default)]
    pub redirect_uris: Vec<String>,
    /// The `aud` claim of the client's access tokens. Defaults to the issuer URL if empty.
    #[n(5)]
    #[cbor(default)]
    pub audience: Vec<String>,
    /// When the client was created.
    #[n(6)]
    #[cbor(default)]
    #[serde(skip)]
    pub created: Wall,
    /// The access token lifetime in seconds. Defaults to the configured lifetime.
    #[n(7)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access_token_ttl_s: Option<u32>,
    /// Whether the client may introspect all tokens, not only those intended for it.
    #[n(8)]
    #[cbor(default)]
    pub introspects_all: bool,
    /// The URIs to which users may be redirected after signing out.
    #[n(9)]
    #[cbor(skip_if = "Vec::is_empty")]
    pub post_logout_redirect_uris: Vec<String>,
    /// The client's public keys, as a JWK Set.
    #[n(10)]
    #[serde(skip_serializing_if = "Option::is_none", with = "json_text")]
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    pub jwks: Option<String>,
    /// The URL of the client's JWK Set.
    #[n(11)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jwks_uri: Option<String>,
    /// The signing algorithm for ID tokens. Defaults to ES256.
    #[n(12)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id_token_signed_response_alg: Option<String>,
    /// The signing algorithm for userinfo responses. If absent, responses are plain JSON.
    #[n(13)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub userinfo_signed_response_alg: Option<String>,
    /// The signing algorithm required for request objects. If absent, any supported algorithm is accepted.
    #[n(14)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_object_signing_alg: Option<String>,
    /// The signing algorithm required for client assertions. If absent, any supported algorithm is accepted.
    #[n(15)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_endpoint_auth_signing_alg: Option<String>,
    /// `pairwise` if the client receives pairwise subject identifiers, otherwise `public`.
    #[n(16)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject_type: Option<String>,
    /// A URL that groups clients into a sector, so that they receive the same pairwise subject identifiers.
    #[n(17)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sector_identifier_uri: Option<String>,
    /// The default `max_age` for authorization requests.
    #[n(18)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_max_age: Option<u32>,
    /// Whether ID tokens must contain `auth_time`. The claim is included regardless of this field.
    #[n(19)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub require_auth_time: Option<bool>,
    /// The default `acr_values` for authorization requests.
    #[n(20)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub default_acr_values: Vec<String>,
    /// The URL at which a third party can start a sign-in to the app.
    #[n(21)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initiate_login_uri: Option<String>,
    /// The URL of the app's home page.
    #[n(22)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_uri: Option<String>,
    /// The URL of the app's logo.
    #[n(23)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub logo_uri: Option<String>,
    /// The URL of the app's privacy policy.
    #[n(24)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy_uri: Option<String>,
    /// The URL of the app's terms of service.
    #[n(25)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tos_uri: Option<String>,
    /// Contact addresses of the people responsible for the client.
    #[n(26)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub contacts: Vec<String>,
    /// The URL that receives logout tokens when a user signs out (OpenID Connect Back-Channel Logout).
    #[n(27)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backchannel_logout_uri: Option<String>,
    /// Whether logout tokens must contain `sid`. Otherwise the app also receives one without it when a user loses access.
    #[n(28)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backchannel_logout_session_required: Option<bool>,
    /// Whether the client's access tokens must be bound to a DPoP key (RFC 9449, section 5.2).
    #[n(29)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dpop_bound_access_tokens: Option<bool>,
    /// Whether the client must use pushed authorization requests (RFC 9126, section 6).
    #[n(30)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub require_pushed_authorization_requests: Option<bool>,
    /// Whether the client may request a code without PKCE (RFC 7636). This does not apply to public clients.
    #[n(31)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pkce_optional: Option<bool>,
    /// Whether an app from Keycloak may omit PKCE even if it cannot keep a secret. A stolen code can then be redeemed.
    #[n(150)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pkce_exempt: Option<bool>,
    /// Whether users must consent before the client receives tokens for them.
    #[n(32)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consent_required: Option<bool>,
    /// Whether the FAPI 2.0 Security Profile is enforced for the client.
    #[n(33)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fapi2: Option<bool>,
    /// Whether the client was created by dynamic registration rather than by an administrator.
    #[n(34)]
    #[serde(skip)]
    pub is_self_registered: Option<bool>,
    /// The application type: `web` or `native`.
    #[n(35)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub application_type: Option<String>,
    /// The subject DN of the client certificate, for `tls_client_auth`, such as `CN=bank,O=Example` (RFC 4514).
    #[n(36)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_client_auth_subject_dn: Option<String>,
    /// The DNS name in the client certificate, as an alternative to the subject DN.
    #[n(37)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_client_auth_san_dns: Option<String>,
    /// The URI in the client certificate, as an alternative to the subject DN.
    #[n(38)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_client_auth_san_uri: Option<String>,
    /// The IP address in the client certificate, as an alternative to the subject DN.
    #[n(39)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_client_auth_san_ip: Option<String>,
    /// The email address in the client certificate, as an alternative to the subject DN.
    #[n(40)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_client_auth_san_email: Option<String>,
    /// Whether the client's access tokens must be bound to its TLS client certificate (RFC 8705, section 3.4).
    #[n(41)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_client_certificate_bound_access_tokens: Option<bool>,
    /// The signing algorithm for introspection responses (RFC 9701). Defaults to ES256.
    #[n(42)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub introspection_signed_response_alg: Option<String>,
    /// The `authorization_details` types that the client may request (RFC 9396, section 10).
    #[n(43)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub authorization_details_types: Vec<String>,
    /// Whether ID tokens include the claims of the granted scopes, as userinfo responses do.
    #[n(44)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id_token_claims: Option<bool>,
    /// The groups that the client can see when it is granted the `groups` scope. A trailing `*`, as in `wiki-*`,
    /// matches any suffix. Defaults to all groups.
    #[n(45)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_groups: Option<Vec<String>>,
    /// Whether the client must sign its authorization requests (RFC 9101, section 10.5).
    #[n(46)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub require_signed_request_object: Option<bool>,
    /// Identifies the creation of a client with a chosen ID. Only a secret from the same creation is valid.
    #[n(47)]
    #[cbor(with = "minicbor::bytes")]
    #[serde(skip)]
    pub creation: Option<[u8; 16]>,
    /// Whether the client secret was supplied rather than generated, so any user of the app may know it.
    #[n(48)]
    #[serde(skip)]
    pub has_given_secret: Option<bool>,
    /// Whether a deleted app had this client ID before.
    #[n(51)]
    #[serde(skip)]
    pub is_id_reused: Option<bool>,
    /// The recipe used to register the app, and the options chosen for it.
    #[n(49)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recipe: Option<BTreeMap<String, String>>,
    /// Whether access tokens and introspection responses include the claims of the granted scopes, as userinfo
    /// responses do.
    #[n(50)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access_token_claims: Option<bool>,
    /// Whether the app receives the current names of renamed users and groups. By default it receives their original
    /// names.
    #[n(69)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current_names: Option<bool>,
    /// The Keycloak realm for which the app was configured. The app receives tokens in Keycloak's format, and the
    /// realm's issuer while the settings section `keycloak` lists the realm.
    #[n(111)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keycloak_realm: Option<String>,
    /// The scopes that an app from Keycloak receives without requesting them. Defaults to `profile` and `email`.
    #[n(112)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keycloak_default_scopes: Option<Vec<String>>,
    /// The roles of users that an app from Keycloak can see, each as `ROLE`, `CLIENT:ROLE` or `CLIENT:*`. Defaults to
    /// all roles.
    #[n(113)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keycloak_roles: Option<Vec<String>>,
    /// The roles in the tokens that an app from Keycloak obtains for itself, each as `ROLE` or `CLIENT:ROLE`.
    #[n(114)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keycloak_service_roles: Option<Vec<String>>,
    /// For each scope, further roles that claim mappings can see when it is granted. Only users and service accounts
    /// with one of these roles receive the scope.
    #[n(143)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keycloak_scope_roles: Option<Claims>,
    /// The scopes that apply when tokens are issued to an app from Keycloak, but that the tokens do not list.
    #[n(145)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub keycloak_unlisted_scopes: Vec<String>,
    /// The rules that add, replace or remove claims and add audiences, by name.
    #[n(140)]
    #[cbor(skip_if = "BTreeMap::is_empty")]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub claim_mappings: BTreeMap<String, ClaimMapping>,
    /// Whether the app receives only protocol claims and those of its claim mappings.
    #[n(141)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mapped_claims_only: Option<bool>,
    /// The attributes that claim mappings read when the app obtains a token for itself.
    #[n(142)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_attributes: Option<Claims>,
    /// The `sub` claim of the tokens that the app obtains for itself. Defaults to the client ID.
    #[n(144)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_subject: Option<String>,
    /// Whether the app is protected by forward auth.
    #[n(74)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protect: Option<bool>,
    /// The origins that forward auth protects, such as `https://wiki.example.org` or `https://*.home.example`.
    #[n(75)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub origins: Vec<String>,
    /// The URL at which the reverse proxy reaches the app, such as `http://127.0.0.1:8080`. It is used only in the
    /// printed proxy configuration.
    #[n(97)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upstream_url: Option<String>,
    /// The paths that the printed proxy configuration exempts from sign-in. A path that ends with a slash is a prefix.
    #[n(98)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub public_paths: Vec<String>,
    /// The requests that require no sign-in, as entries such as `GET,POST /api/ 10.0.0.0/8`. A request must match the
    /// methods, paths and client networks of one entry.
    #[n(190)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub bypass: Vec<String>,
    /// Whether pages of the app's exact origins may write to each other and open WebSockets. Their CORS preflights
    /// then require no sign-in.
    #[n(191)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trust_own_origins: Option<bool>,
    /// Whether the app reads users and checks passwords over LDAP. The client secret is its bind account's password.
    #[n(78)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ldap: Option<bool>,
    /// The entity ID of a SAML service provider.
    #[n(82)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub saml_entity_id: Option<String>,
    /// The service provider's assertion consumer service URLs. The first is the default.
    #[n(83)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub saml_acs_urls: Vec<String>,
    /// The metadata index of each URL in `saml_acs_urls`. By default, the URLs are numbered from 0.
    #[n(84)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub saml_acs_indexes: Vec<String>,
    /// The user's SAML NameID: `sub` (the default), `username`, `email`, or `claim:NAME` for a custom claim.
    #[n(85)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub saml_name_id: Option<String>,
    /// The SAML attributes, each as `NAME=SOURCE`, such as `mail=email`. Defaults to `username`, `name`, `email` and
    /// `groups`.
    #[n(86)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub saml_attributes: Option<Vec<String>>,
    /// The attributes that the service provider's metadata requires. If `saml_attributes` is unset, well-known ones are
    /// added to its default.
    #[n(170)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub saml_required_attributes: Vec<String>,
    /// The other attributes that the service provider's metadata requests.
    #[n(171)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub saml_optional_attributes: Vec<String>,
    /// The URL of an MCP server, which clients request as a resource (RFC 8707).
    #[n(90)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mcp_resource: Option<String>,
    /// Whether the refresh tokens for an MCP server are reusable instead of rotated, so that a client's processes can
    /// share one. The use of a stolen token is then not detected.
    #[n(93)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mcp_reuse_refresh_tokens: Option<bool>,
    /// The clients that may request tokens for an MCP server: URLs, hosts, or `dynamic` for all dynamically registered
    /// clients. Defaults to all clients.
    #[n(91)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mcp_clients: Option<Vec<String>>,
    /// The clients that may not request tokens for an MCP server, in the same form as `mcp_clients`.
    #[n(92)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mcp_blocked_clients: Vec<String>,
}

impl Client {
    /// Returns true if the client has to authenticate.
    pub fn is_confidential(&self) -> bool {
        self.auth_method != ClientAuthMethod::None
    }

    /// Distinguishes this app from the deleted ones that had its client ID. `None` for the first app with an ID.
    pub(crate) fn instance(&self) -> Option<[u8; 16]> {
        self.creation.filter(|_| self.is_id_reused == Some(true))
    }

    /// Returns true if the client receives logout tokens without a `sid`, which end all sessions of a user.
    pub(crate) fn accepts_subject_logout(&self) -> bool {
        self.backchannel_logout_uri.is_some() && self.backchannel_logout_session_required != Some(true)
    }

    /// Returns true if only the client can know its credentials. A supplied secret may be embedded in a desktop or
    /// mobile app, where any user can read it. Such apps are recognized by their redirect URIs. A secret generated
    /// here is not part of any distributed app.
    pub fn has_private_credentials(&self) -> bool {
        let is_given = self.has_given_secret == Some(true) && self.auth_method.has_secret();
        self.is_confidential()
            && !(is_given && self.redirect_uris.iter().any(|uri| is_loopback_or_private_scheme(uri)))
    }

    /// The allowed scopes that a request without a `scope` parameter asks for. A concurrent edit can leave a scope in
    /// `default_scopes` that is no longer allowed, so the two lists are intersected.
    pub(crate) fn scopes_by_default(&self) -> impl Iterator<Item = &str> {
        let is_default = |name: &&String| self.default_scopes.as_ref().is_none_or(|defaults| defaults.contains(name));
        self.scopes.iter().filter(is_default).map(String::as_str)
    }

    /// Returns true if the client has to use PKCE (RFC 7636).
    pub fn needs_pkce(&self) -> bool {
        let is_exempt = self.pkce_exempt.is_some_and(|is_on| enforce(Mutant::PkceExemptionStays, is_on));
        let is_optional = self.has_private_credentials() && self.pkce_optional == Some(true);
        // FAPI 2.0 requires PKCE, so it overrides both exceptions.
        !(is_exempt || is_optional) || self.fapi2 == Some(true)
    }

    /// Returns true if tokens are bound to the client's certificate (RFC 8705), unless the client proves another key.
    pub(crate) fn binds_to_certificate(&self) -> bool {
        self.tls_client_certificate_bound_access_tokens == Some(true) || self.fapi2 == Some(true)
    }

    /// Whether the client's tokens are always bound to a key or a certificate.
    pub(crate) fn binds_tokens(&self) -> bool {
        self.dpop_bound_access_tokens == Some(true) || self.binds_to_certificate()
    }

    /// Returns true if the client may learn from its claims that a user is in this group.
    pub fn may_see_group(&self, group: &str) -> bool {
        let visible = mutate!(GroupsUnfiltered, self.token_groups.as_ref(), { None });
        let Some(visible) = visible else { return true };
        visible.iter().any(|name| match name.strip_suffix('*') {
            Some(prefix) => group.starts_with(prefix),
            None => group == name,
        })
    }

    /// The names that the profile expects in the client's certificate, with their fields.
    pub(crate) fn certificate_names(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let names = [
            ("tls_client_auth_subject_dn", &self.tls_client_auth_subject_dn),
            ("tls_client_auth_san_dns", &self.tls_client_auth_san_dns),
            ("tls_client_auth_san_uri", &self.tls_client_auth_san_uri),
            ("tls_client_auth_san_ip", &self.tls_client_auth_san_ip),
            ("tls_client_auth_san_email", &self.tls_client_auth_san_email),
        ];
        names.into_iter().filter_map(|(field, name)| Some((field, name.as_deref()?)))
    }

    /// The name that the client's certificate must have, if the profile names exactly one.
    pub(crate) fn certificate_name(&self) -> Option<(&'static str, &str)> {
        let mut names = self.certificate_names();
        names.next().filter(|_| names.next().is_none())
    }

    /// The client's single-valued URL fields, with their names.
    pub(crate) fn url_fields(&self) -> [(&'static str, &Option<String>); 8] {
        [
            ("jwks_uri", &self.jwks_uri),
            ("sector_identifier_uri", &self.sector_identifier_uri),
            ("initiate_login_uri", &self.initiate_login_uri),
            ("client_uri", &self.client_uri),
            ("logo_uri", &self.logo_uri),
            ("policy_uri", &self.policy_uri),
            ("tos_uri", &self.tos_uri),
            ("backchannel_logout_uri", &self.backchannel_logout_uri),
        ]
    }

    fn check_optional_fields(&self) -> Result<(), Invalid> {
        let algorithms = [
            ("id_token_signed_response_alg", &self.id_token_signed_response_alg),
            ("userinfo_signed_response_alg", &self.userinfo_signed_response_alg),
            ("request_object_signing_alg", &self.request_object_signing_alg),
            ("token_endpoint_auth_signing_alg", &self.token_endpoint_auth_signing_alg),
            ("introspection_signed_response_alg", &self.introspection_signed_response_alg),
            ("subject_type", &self.subject_type),
            ("application_type", &self.application_type),
        ];
        algorithms
            .into_iter()
            .try_for_each(|(field, text)| check_text(field, text.as_deref().unwrap_or_default(), 32))?;
        self.certificate_names().try_for_each(|(field, name)| check_certificate_name(field, name))?;
        check_text_list("default_acr_values", self.default_acr_values.iter(), MAX_ENTRIES, 256)?;
        check_text_list("authorization_details_types", self.authorization_details_types.iter(), MAX_ENTRIES, 256)?;
        let visible = self.token_groups.as_deref().unwrap_or_default();
        check_text_list("token_groups", visible.iter(), MAX_ENTRIES, MAX_NAME_BYTES)?;
        check_text_list(
            "mcp_clients",
            self.mcp_clients.as_deref().unwrap_or_default().iter(),
            MAX_ENTRIES,
            MAX_URI_BYTES,
        )?;
        check_text_list("mcp_blocked_clients", self.mcp_blocked_clients.iter(), MAX_ENTRIES, MAX_URI_BYTES)?;
        let chosen = self.recipe.iter().flatten().flat_map(|(name, value)| [name, value]);
        check_text_list("recipe", chosen.collect::<Vec<_>>().into_iter(), MAX_ENTRIES, 4 * MAX_URI_BYTES)?;
        check_text_list("contacts", self.contacts.iter(), MAX_ENTRIES, 256)
    }
}

/// An empty name would match every certificate that lacks this kind of name.
fn check_certificate_name(field: &'static str, name: &str) -> Result<(), Invalid> {
    if name.trim().is_empty() {
        return Err(Invalid::new(field, "must be a name from the client certificate, or null"));
    }
    if field == "tls_client_auth_san_ip" && name.parse::<core::net::IpAddr>().is_err() {
        return Err(Invalid::new(field, "must be an IP address such as 10.0.0.1"));
    }
    check_text(field, name, MAX_URI_BYTES)
}

impl CollectionValue for Client {
    const COLLECTION: Collection = Collection(1);
    const NAME: &'static str = "clients";
    const HIDDEN_BY: Option<Collection> = Some(status::CLIENTS);

    fn check(&self) -> Result<(), Invalid> {
        check_text("client_name", &self.name, 256)?;
        if self.name.trim().is_empty() {
            return Err(Invalid::new("client_name", "the app's name must not be empty"));
        }
        check_text_list("grant_types", self.grants.iter(), MAX_ENTRIES, 128)?;
        check_text_list("scope", self.scopes.iter(), MAX_ENTRIES, 256)?;
        self.scopes.iter().try_for_each(|scope| check_scope_token("scope", scope))?;
        check_text_list(
            "default_scopes",
            self.default_scopes.as_deref().unwrap_or_default().iter(),
            MAX_ENTRIES,
            256,
        )?;
        check_text_list("redirect_uris", self.redirect_uris.iter(), MAX_ENTRIES, MAX_URI_BYTES)?;
        let logout_uris = self.post_logout_redirect_uris.iter();
        check_text_list("post_logout_redirect_uris", logout_uris, MAX_ENTRIES, MAX_URI_BYTES)?;
        check_text_list("audience", self.audience.iter(), MAX_ENTRIES, MAX_URI_BYTES)?;
        if self.audience.iter().any(|audience| audience.trim().is_empty()) {
            return Err(Invalid::new("audience", "an audience must not be empty"));
        }
        if self.access_token_ttl_s.is_some_and(|ttl| !(1..=MAX_ACCESS_TTL_S).contains(&ttl)) {
            return Err(Invalid::new(
                "access_token_ttl_s",
                format!("must be between 1 and {MAX_ACCESS_TTL_S} seconds"),
            ));
        }
        check_text("jwks", self.jwks.as_deref().unwrap_or_default(), MAX_JWKS_BYTES)?;
        let addresses = self.url_fields().into_iter();
        addresses
            .map(|(field, address)| (field, address.as_deref().unwrap_or_default()))
            .try_for_each(|(field, address)| check_text(field, address, MAX_URI_BYTES))?;
        super::proxy_target::check_proxy_target(self.upstream_url.as_deref(), &self.public_paths)?;
        check_text_list("bypass", self.bypass.iter(), MAX_BYPASS_ENTRIES, MAX_BYPASS_ENTRY_BYTES)?;
        self.check_keycloak_bounds()?;
        self.check_claim_mappings()?;
        self.check_optional_fields()
    }
}

/// Lists of words that are separated by spaces, as in the `scope` parameter.
mod words {
    use std::collections::BTreeSet;

    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(words: &BTreeSet<String>, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&words.iter().map(String::as_str).collect::<Vec<_>>().join(" "))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeSet<String>, D::Error> {
        let text = String::deserialize(deserializer)?;
        Ok(text.split(' ').filter(|word| !word.is_empty()).map(str::to_owned).collect())
    }
}

/// A JSON value that is stored as text.
pub(super) mod json_text {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use serde_json::Value;

    pub fn serialize<S: Serializer>(text: &Option<String>, serializer: S) -> Result<S::Ok, S::Error> {
        let value = text.as_deref().and_then(|text| serde_json::from_str::<Value>(text).ok());
        value.serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
        Ok(Option::<Value>::deserialize(deserializer)?.map(|value| value.to_string()))
    }
}
