//! The table of an app's fields. Each row is a field of [`Client`], with these columns:
//!
//! | Column | Meaning |
//! |---|---|
//! | `as "NAME"` | The JSON name, if it differs from the field's. Stored edit histories refer to it. |
//! | `protocols` | The [protocols](Protocols) whose apps have the field |
//! | `set_by` | [Who may set it](SetBy) |
//! | `merge` | The method of [`Merger`] that merges concurrent edits, or the field's [`Bundle`]. With `separately`, the field is left to `merge/apps.rs`. |
//! | `limit`, `rank` | The function in [`limits`] that checks each value, with its arguments, and the [rank](Limit::rank) of its error |
//!
//! A text or list without a `limit` is checked by its protocol's `prepare_app`, whenever a request changes the app.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::table::Protocols::{All, Only, WithIdentity};
use super::table::{AppField, Bundle, Limit, Protocols, SetBy, app_fields};
use super::{MAX_ACCESS_TTL_S, json_text, limits, words};
use crate::config::{MAX_BYPASS_ENTRIES, MAX_BYPASS_ENTRY_BYTES};
use crate::state::apps::keycloak::MAX_KEYCLOAK_ENTRY_BYTES;
use crate::state::merge::Merger;
use crate::state::text::{MAX_NAME_BYTES, MAX_URI_BYTES};
use crate::state::{AppProtocol, ClaimMapping, Claims, ClientAuthMethod, MAX_ATTRIBUTE_VALUES};
use crate::time::Wall;

/// The most entries in each list in a client's profile.
const MAX_ENTRIES: usize = 128;
/// The maximum size of a client's JWK Set.
const MAX_JWKS_BYTES: usize = 16 << 10;

const OAUTH: Protocols = Only(&[AppProtocol::OpenId]);
const OAUTH_AND_MCP: Protocols = Only(&[AppProtocol::OpenId, AppProtocol::Mcp]);
const FORWARD_AUTH: Protocols = Only(&[AppProtocol::ForwardAuth]);
const LDAP: Protocols = Only(&[AppProtocol::Ldap]);
const SAML: Protocols = Only(&[AppProtocol::Saml]);
const MCP: Protocols = Only(&[AppProtocol::Mcp]);
/// For a field that is in no protocol's profile, because only the node sets it.
const INTERNAL: Protocols = Only(&[]);

app_fields! {
/// A client's metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
pub struct Client {
    /// The display name.
    #[n(0)]
    name as "client_name": String => {
        protocols: All, set_by: App, merge: later_wins, limit: display_name(256), rank: 1,
    }
    /// The client authentication method. A Symbolon version that does not support the method cannot read the client, so
    /// it never treats a confidential client as a public one.
    #[n(1)]
    #[schemars(with = "String", extend("enum" = ClientAuthMethod::ALL.map(ClientAuthMethod::name)))]
    auth_method as "token_endpoint_auth_method": ClientAuthMethod => {
        protocols: OAUTH, set_by: App, merge: bundle(Authentication),
    }
    /// The grant types that the client may use, by their registered names. Unrecognized names are preserved.
    #[n(2)]
    #[cbor(default)]
    grants as "grant_types": BTreeSet<String> => {
        protocols: OAUTH, set_by: Admin, merge: merge_grants, limit: list(MAX_ENTRIES, 128), rank: 1,
    }
    /// The scopes that the client may request. A request without a `scope` parameter receives `default_scopes`.
    #[n(3)]
    #[cbor(default)]
    #[serde(with = "words")]
    #[schemars(with = "String")]
    scopes as "scope": BTreeSet<String> => {
        protocols: OAUTH_AND_MCP, set_by: Admin, merge: separately, limit: scopes(MAX_ENTRIES, 256), rank: 1,
    }
    /// The scopes of a request without a `scope` parameter (RFC 6749, section 3.3). Each must be listed in `scope`.
    /// Defaults to all of `scope`. If the list is empty, such a request receives no scopes.
    #[n(180)]
    #[serde(skip_serializing_if = "Option::is_none")]
    default_scopes: Option<Vec<String>> => {
        protocols: OAUTH, set_by: Admin, merge: merge_allowlist, limit: list(MAX_ENTRIES, 256), rank: 1,
    }
    /// The redirect URIs allowed in authorization requests.
    #[n(4)]
    #[cbor(default)]
    redirect_uris: Vec<String> => {
        protocols: OAUTH, set_by: App, merge: merge_grants, limit: list(MAX_ENTRIES, MAX_URI_BYTES), rank: 1,
    }
    /// The `aud` claim of the client's access tokens. Defaults to the issuer URL if empty.
    #[n(5)]
    #[cbor(default)]
    audience: Vec<String> => {
        protocols: OAUTH, set_by: Admin, merge: merge_audience, limit: audiences(MAX_ENTRIES, MAX_URI_BYTES), rank: 2,
    }
    /// When the client was created.
    #[n(6)]
    #[cbor(default)]
    #[serde(skip)]
    created: Wall => { protocols: INTERNAL, set_by: Node, merge: separately }
    /// The access token lifetime in seconds. Defaults to the configured lifetime.
    #[n(7)]
    #[serde(skip_serializing_if = "Option::is_none")]
    access_token_ttl_s: Option<u32> => {
        protocols: OAUTH_AND_MCP, set_by: Admin, merge: merge_lifetime, limit: seconds(MAX_ACCESS_TTL_S), rank: 2,
    }
    /// Whether the client may introspect all tokens, not only those intended for it.
    #[n(8)]
    #[cbor(default)]
    introspects_all: bool => { protocols: OAUTH, set_by: Admin, merge: lesser_wins }
    /// The URIs to which users may be redirected after signing out.
    #[n(9)]
    #[cbor(skip_if = "Vec::is_empty")]
    post_logout_redirect_uris: Vec<String> => {
        protocols: OAUTH, set_by: App, merge: merge_grants, limit: list(MAX_ENTRIES, MAX_URI_BYTES), rank: 1,
    }
    /// The client's public keys, as a JWK Set.
    #[n(10)]
    #[serde(skip_serializing_if = "Option::is_none", with = "json_text")]
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    jwks: Option<String> => {
        protocols: OAUTH, set_by: App, merge: bundle(Authentication), limit: text(MAX_JWKS_BYTES), rank: 2,
    }
    /// The URL of the client's JWK Set.
    #[n(11)]
    #[serde(skip_serializing_if = "Option::is_none")]
    jwks_uri: Option<String> => { protocols: OAUTH, set_by: App, merge: bundle(Authentication), limit: url, rank: 2 }
    /// The signing algorithm for ID tokens. Defaults to ES256.
    #[n(12)]
    #[serde(skip_serializing_if = "Option::is_none")]
    id_token_signed_response_alg: Option<String> => {
        protocols: OAUTH, set_by: App, merge: later_wins, limit: text(32), rank: 6,
    }
    /// The signing algorithm for userinfo responses. If absent, responses are plain JSON.
    #[n(13)]
    #[serde(skip_serializing_if = "Option::is_none")]
    userinfo_signed_response_alg: Option<String> => {
        protocols: OAUTH, set_by: App, merge: later_wins, limit: text(32), rank: 6,
    }
    /// The signing algorithm required for request objects. If absent, any supported algorithm is accepted.
    #[n(14)]
    #[serde(skip_serializing_if = "Option::is_none")]
    request_object_signing_alg: Option<String> => {
        protocols: OAUTH, set_by: App, merge: merge_constraint, limit: text(32), rank: 6,
    }
    /// The signing algorithm required for client assertions. If absent, any supported algorithm is accepted.
    #[n(15)]
    #[serde(skip_serializing_if = "Option::is_none")]
    token_endpoint_auth_signing_alg: Option<String> => {
        protocols: OAUTH, set_by: App, merge: bundle(Authentication), limit: text(32), rank: 6,
    }
    /// `pairwise` if the client receives pairwise subject identifiers, otherwise `public`.
    #[n(16)]
    #[serde(skip_serializing_if = "Option::is_none")]
    subject_type: Option<String> => {
        protocols: OAUTH, set_by: App, merge: bundle(Subject), limit: text(32), rank: 7,
    }
    /// A URL that groups clients into a sector, so that they receive the same pairwise subject identifiers.
    #[n(17)]
    #[serde(skip_serializing_if = "Option::is_none")]
    sector_identifier_uri: Option<String> => {
        protocols: OAUTH, set_by: App, merge: bundle(Subject), limit: url, rank: 2,
    }
    /// The default `max_age` for authorization requests.
    #[n(18)]
    #[serde(skip_serializing_if = "Option::is_none")]
    default_max_age: Option<u32> => { protocols: OAUTH, set_by: App, merge: lower_limit_wins }
    /// Whether ID tokens must contain `auth_time`. The claim is included regardless of this field.
    #[n(19)]
    #[serde(skip_serializing_if = "Option::is_none")]
    require_auth_time: Option<bool> => { protocols: OAUTH, set_by: App, merge: true_wins }
    /// The default `acr_values` for authorization requests.
    #[n(20)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    default_acr_values: Vec<String> => {
        protocols: OAUTH, set_by: App, merge: merge_sensitive, limit: list(MAX_ENTRIES, 256), rank: 8,
    }
    /// The URL at which a third party can start a sign-in to the app.
    #[n(21)]
    #[serde(skip_serializing_if = "Option::is_none")]
    initiate_login_uri: Option<String> => { protocols: OAUTH, set_by: App, merge: later_wins, limit: url, rank: 2 }
    /// The URL of the app's home page.
    #[n(22)]
    #[serde(skip_serializing_if = "Option::is_none")]
    client_uri: Option<String> => { protocols: All, set_by: App, merge: later_wins, limit: url, rank: 2 }
    /// The URL of the app's logo.
    #[n(23)]
    #[serde(skip_serializing_if = "Option::is_none")]
    logo_uri: Option<String> => { protocols: All, set_by: App, merge: later_wins, limit: url, rank: 2 }
    /// The URL of the app's privacy policy.
    #[n(24)]
    #[serde(skip_serializing_if = "Option::is_none")]
    policy_uri: Option<String> => { protocols: OAUTH, set_by: App, merge: later_wins, limit: url, rank: 2 }
    /// The URL of the app's terms of service.
    #[n(25)]
    #[serde(skip_serializing_if = "Option::is_none")]
    tos_uri: Option<String> => { protocols: OAUTH, set_by: App, merge: later_wins, limit: url, rank: 2 }
    /// Contact addresses of the people responsible for the client.
    #[n(26)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    contacts: Vec<String> => {
        protocols: All, set_by: App, merge: later_wins, limit: list(MAX_ENTRIES, 256), rank: 10,
    }
    /// The URL that receives logout tokens when a user signs out (OpenID Connect Back-Channel Logout).
    #[n(27)]
    #[serde(skip_serializing_if = "Option::is_none")]
    backchannel_logout_uri: Option<String> => {
        protocols: OAUTH, set_by: App, merge: later_wins, limit: url, rank: 2,
    }
    /// Whether logout tokens must contain `sid`. Otherwise the app also receives one without it when a user loses access.
    #[n(28)]
    #[serde(skip_serializing_if = "Option::is_none")]
    backchannel_logout_session_required: Option<bool> => { protocols: OAUTH, set_by: App, merge: true_wins }
    /// Whether the client's access tokens must be bound to a DPoP key (RFC 9449, section 5.2).
    #[n(29)]
    #[serde(skip_serializing_if = "Option::is_none")]
    dpop_bound_access_tokens: Option<bool> => { protocols: OAUTH, set_by: App, merge: true_wins }
    /// Whether the client must use pushed authorization requests (RFC 9126, section 6).
    #[n(30)]
    #[serde(skip_serializing_if = "Option::is_none")]
    require_pushed_authorization_requests: Option<bool> => { protocols: OAUTH, set_by: App, merge: true_wins }
    /// Whether the client may request a code without PKCE (RFC 7636). This does not apply to public clients.
    #[n(31)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pkce_optional: Option<bool> => { protocols: OAUTH, set_by: Admin, merge: false_wins }
    /// Whether an app from Keycloak may omit PKCE even if it cannot keep a secret. A stolen code can then be redeemed.
    #[n(150)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pkce_exempt: Option<bool> => { protocols: OAUTH, set_by: Admin, merge: false_wins }
    /// Whether users must consent before the client receives tokens for them.
    #[n(32)]
    #[serde(skip_serializing_if = "Option::is_none")]
    consent_required: Option<bool> => { protocols: OAUTH, set_by: Admin, merge: true_wins }
    /// Whether the FAPI 2.0 Security Profile is enforced for the client.
    #[n(33)]
    #[serde(skip_serializing_if = "Option::is_none")]
    fapi2: Option<bool> => { protocols: OAUTH, set_by: App, merge: true_wins }
    /// Whether the client was created by dynamic registration rather than by an administrator.
    #[n(34)]
    #[serde(skip)]
    is_self_registered: Option<bool> => { protocols: INTERNAL, set_by: Node, merge: true_wins }
    /// The application type: `web` or `native`.
    #[n(35)]
    #[serde(skip_serializing_if = "Option::is_none")]
    application_type: Option<String> => { protocols: OAUTH, set_by: App, merge: later_wins, limit: text(32), rank: 7 }
    /// The subject DN of the client certificate, for `tls_client_auth`, such as `CN=bank,O=Example` (RFC 4514).
    #[n(36)]
    #[serde(skip_serializing_if = "Option::is_none")]
    tls_client_auth_subject_dn: Option<String> => {
        protocols: OAUTH, set_by: App, merge: bundle(Authentication), limit: certificate_name, rank: 7,
    }
    /// The DNS name in the client certificate, as an alternative to the subject DN.
    #[n(37)]
    #[serde(skip_serializing_if = "Option::is_none")]
    tls_client_auth_san_dns: Option<String> => {
        protocols: OAUTH, set_by: App, merge: bundle(Authentication), limit: certificate_name, rank: 7,
    }
    /// The URI in the client certificate, as an alternative to the subject DN.
    #[n(38)]
    #[serde(skip_serializing_if = "Option::is_none")]
    tls_client_auth_san_uri: Option<String> => {
        protocols: OAUTH, set_by: App, merge: bundle(Authentication), limit: certificate_name, rank: 7,
    }
    /// The IP address in the client certificate, as an alternative to the subject DN.
    #[n(39)]
    #[serde(skip_serializing_if = "Option::is_none")]
    tls_client_auth_san_ip: Option<String> => {
        protocols: OAUTH, set_by: App, merge: bundle(Authentication), limit: certificate_name, rank: 7,
    }
    /// The email address in the client certificate, as an alternative to the subject DN.
    #[n(40)]
    #[serde(skip_serializing_if = "Option::is_none")]
    tls_client_auth_san_email: Option<String> => {
        protocols: OAUTH, set_by: App, merge: bundle(Authentication), limit: certificate_name, rank: 7,
    }
    /// Whether the client's access tokens must be bound to its TLS client certificate (RFC 8705, section 3.4).
    #[n(41)]
    #[serde(skip_serializing_if = "Option::is_none")]
    tls_client_certificate_bound_access_tokens: Option<bool> => { protocols: OAUTH, set_by: App, merge: true_wins }
    /// The signing algorithm for introspection responses (RFC 9701). Defaults to ES256.
    #[n(42)]
    #[serde(skip_serializing_if = "Option::is_none")]
    introspection_signed_response_alg: Option<String> => {
        protocols: OAUTH, set_by: App, merge: later_wins, limit: text(32), rank: 6,
    }
    /// The `authorization_details` types that the client may request (RFC 9396, section 10).
    #[n(43)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    authorization_details_types: Vec<String> => {
        protocols: OAUTH, set_by: Admin, merge: merge_grants, limit: list(MAX_ENTRIES, 256), rank: 8,
    }
    /// Whether ID tokens include the claims of the granted scopes, as userinfo responses do.
    #[n(44)]
    #[serde(skip_serializing_if = "Option::is_none")]
    id_token_claims: Option<bool> => { protocols: OAUTH, set_by: Admin, merge: false_wins }
    /// The groups that the client can see when it is granted the `groups` scope. A trailing `*`, as in `wiki-*`,
    /// matches any suffix. Defaults to all groups.
    #[n(45)]
    #[serde(skip_serializing_if = "Option::is_none")]
    token_groups: Option<Vec<String>> => {
        protocols: WithIdentity, set_by: Admin, merge: merge_allowlist,
        limit: list(MAX_ENTRIES, MAX_NAME_BYTES), rank: 8,
    }
    /// Whether the client must sign its authorization requests (RFC 9101, section 10.5).
    #[n(46)]
    #[serde(skip_serializing_if = "Option::is_none")]
    require_signed_request_object: Option<bool> => { protocols: OAUTH, set_by: App, merge: true_wins }
    /// Identifies the creation of a client with a chosen ID. Only a secret from the same creation is valid.
    #[n(47)]
    #[cbor(with = "minicbor::bytes")]
    #[serde(skip)]
    creation: Option<[u8; 16]> => { protocols: INTERNAL, set_by: Node, merge: separately }
    /// Whether the client secret was supplied rather than generated, so any user of the app may know it.
    #[n(48)]
    #[serde(skip)]
    has_given_secret: Option<bool> => { protocols: INTERNAL, set_by: Node, merge: true_wins }
    /// Whether a deleted app had this client ID before.
    #[n(51)]
    #[serde(skip)]
    is_id_reused: Option<bool> => { protocols: INTERNAL, set_by: Node, merge: true_wins }
    /// The recipe used to register the app, and the options chosen for it.
    #[n(49)]
    #[serde(skip_serializing_if = "Option::is_none")]
    recipe: Option<BTreeMap<String, String>> => {
        protocols: All, set_by: Admin, merge: later_wins, limit: map(MAX_ENTRIES, 4 * MAX_URI_BYTES), rank: 9,
    }
    /// Whether access tokens and introspection responses include the claims of the granted scopes, as userinfo
    /// responses do.
    #[n(50)]
    #[serde(skip_serializing_if = "Option::is_none")]
    access_token_claims: Option<bool> => { protocols: OAUTH, set_by: Admin, merge: false_wins }
    /// Whether the app receives the current names of renamed users and groups. By default it receives their original
    /// names.
    #[n(69)]
    #[serde(skip_serializing_if = "Option::is_none")]
    current_names: Option<bool> => { protocols: WithIdentity, set_by: Admin, merge: false_wins }
    /// The Keycloak realm for which the app was configured. The app receives tokens in Keycloak's format, and the
    /// realm's issuer while the settings section `keycloak` lists the realm.
    #[n(111)]
    #[serde(skip_serializing_if = "Option::is_none")]
    keycloak_realm: Option<String> => {
        protocols: OAUTH, set_by: Admin, merge: merge_sensitive, limit: realm_name, rank: 3,
    }
    /// The scopes that an app from Keycloak receives without requesting them. Defaults to `profile` and `email`.
    #[n(112)]
    #[serde(skip_serializing_if = "Option::is_none")]
    keycloak_default_scopes: Option<Vec<String>> => {
        protocols: OAUTH, set_by: Admin, merge: merge_allowlist,
        limit: list(MAX_ATTRIBUTE_VALUES, MAX_KEYCLOAK_ENTRY_BYTES), rank: 3,
    }
    /// The roles of users that an app from Keycloak can see, each as `ROLE`, `CLIENT:ROLE` or `CLIENT:*`. Defaults to
    /// all roles.
    #[n(113)]
    #[serde(skip_serializing_if = "Option::is_none")]
    keycloak_roles: Option<Vec<String>> => {
        protocols: OAUTH, set_by: Admin, merge: merge_allowlist,
        limit: list(MAX_ATTRIBUTE_VALUES, MAX_KEYCLOAK_ENTRY_BYTES), rank: 3,
    }
    /// The roles in the tokens that an app from Keycloak obtains for itself, each as `ROLE` or `CLIENT:ROLE`.
    #[n(114)]
    #[serde(skip_serializing_if = "Option::is_none")]
    keycloak_service_roles: Option<Vec<String>> => {
        protocols: OAUTH, set_by: Admin, merge: merge_optional_grants,
        limit: list(MAX_ATTRIBUTE_VALUES, MAX_KEYCLOAK_ENTRY_BYTES), rank: 3,
    }
    /// For each scope, further roles that claim mappings can see when it is granted. Only users and service accounts
    /// with one of these roles receive the scope.
    #[n(143)]
    #[serde(skip_serializing_if = "Option::is_none")]
    keycloak_scope_roles: Option<Claims> => {
        protocols: OAUTH, set_by: Admin, merge: merge_scope_roles, limit: attributes, rank: 5,
    }
    /// The scopes that apply when tokens are issued to an app from Keycloak, but that the tokens do not list.
    #[n(145)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    keycloak_unlisted_scopes: Vec<String> => {
        protocols: OAUTH, set_by: Admin, merge: merge_restrictions,
        limit: list(MAX_ATTRIBUTE_VALUES, MAX_KEYCLOAK_ENTRY_BYTES), rank: 3,
    }
    /// The rules that add, replace or remove claims and add audiences, by name.
    #[n(140)]
    #[cbor(skip_if = "BTreeMap::is_empty")]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    claim_mappings: BTreeMap<String, ClaimMapping> => {
        protocols: OAUTH, set_by: Admin, merge: separately, limit: mappings, rank: 3,
    }
    /// Whether the app receives only protocol claims and those of its claim mappings.
    #[n(141)]
    #[serde(skip_serializing_if = "Option::is_none")]
    mapped_claims_only: Option<bool> => { protocols: OAUTH, set_by: Admin, merge: true_wins }
    /// The attributes that claim mappings read when the app obtains a token for itself.
    #[n(142)]
    #[serde(skip_serializing_if = "Option::is_none")]
    service_attributes: Option<Claims> => {
        protocols: OAUTH, set_by: Admin, merge: merge_attributes, limit: attributes, rank: 4,
    }
    /// The `sub` claim of the tokens that the app obtains for itself. Defaults to the client ID.
    #[n(144)]
    #[serde(skip_serializing_if = "Option::is_none")]
    service_subject: Option<String> => {
        protocols: OAUTH, set_by: Admin, merge: merge_credentials, limit: subject, rank: 3,
    }
    /// Whether the app is protected by forward auth.
    #[n(74)]
    #[serde(skip_serializing_if = "Option::is_none")]
    protect: Option<bool> => { protocols: FORWARD_AUTH, set_by: Admin, merge: later_wins }
    /// The origins that forward auth protects, such as `https://wiki.example.org` or `https://*.home.example`.
    #[n(75)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    origins: Vec<String> => { protocols: FORWARD_AUTH, set_by: Admin, merge: merge_grants }
    /// The URL at which the reverse proxy reaches the app, such as `http://127.0.0.1:8080`. It is used only in the
    /// printed proxy configuration.
    #[n(97)]
    #[serde(skip_serializing_if = "Option::is_none")]
    upstream_url: Option<String> => {
        protocols: FORWARD_AUTH, set_by: Admin, merge: later_wins, limit: upstream_url, rank: 2,
    }
    /// The paths that the printed proxy configuration exempts from sign-in. A path that ends with a slash is a prefix.
    #[n(98)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    public_paths: Vec<String> => {
        protocols: FORWARD_AUTH, set_by: Admin, merge: merge_grants, limit: public_paths, rank: 2,
    }
    /// The requests that require no sign-in, as entries such as `GET,POST /api/ 10.0.0.0/8`. A request must match the
    /// methods, paths and client networks of one entry.
    #[n(190)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    bypass: Vec<String> => {
        protocols: FORWARD_AUTH, set_by: Admin, merge: merge_grants,
        limit: list(MAX_BYPASS_ENTRIES, MAX_BYPASS_ENTRY_BYTES), rank: 2,
    }
    /// Whether pages of the app's exact origins may write to each other and open WebSockets. Their CORS preflights
    /// then require no sign-in.
    #[n(191)]
    #[serde(skip_serializing_if = "Option::is_none")]
    trust_own_origins: Option<bool> => { protocols: FORWARD_AUTH, set_by: Admin, merge: false_wins }
    /// Whether the app reads users and checks passwords over LDAP. The client secret is its bind account's password.
    #[n(78)]
    #[serde(skip_serializing_if = "Option::is_none")]
    ldap: Option<bool> => { protocols: LDAP, set_by: Admin, merge: later_wins }
    /// The entity ID of a SAML service provider.
    #[n(82)]
    #[serde(skip_serializing_if = "Option::is_none")]
    saml_entity_id: Option<String> => { protocols: SAML, set_by: Admin, merge: merge_sensitive }
    /// The service provider's assertion consumer service URLs. The first is the default.
    #[n(83)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    saml_acs_urls: Vec<String> => { protocols: SAML, set_by: Admin, merge: separately }
    /// The metadata index of each URL in `saml_acs_urls`. By default, the URLs are numbered from 0.
    #[n(84)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    saml_acs_indexes: Vec<String> => { protocols: SAML, set_by: Admin, merge: separately }
    /// The user's SAML NameID: `sub` (the default), `username`, `email`, or `claim:NAME` for a custom claim.
    #[n(85)]
    #[serde(skip_serializing_if = "Option::is_none")]
    saml_name_id: Option<String> => { protocols: SAML, set_by: Admin, merge: merge_sensitive }
    /// The SAML attributes, each as `NAME=SOURCE`, such as `mail=email`. Defaults to `username`, `name`, `email` and
    /// `groups`.
    #[n(86)]
    #[serde(skip_serializing_if = "Option::is_none")]
    saml_attributes: Option<Vec<String>> => { protocols: SAML, set_by: Admin, merge: merge_allowlist }
    /// The attributes that the service provider's metadata requires. If `saml_attributes` is unset, well-known ones are
    /// added to its default.
    #[n(170)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    saml_required_attributes: Vec<String> => { protocols: SAML, set_by: Admin, merge: merge_grants }
    /// The other attributes that the service provider's metadata requests.
    #[n(171)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    saml_optional_attributes: Vec<String> => { protocols: SAML, set_by: Admin, merge: merge_grants }
    /// The URL of an MCP server, which clients request as a resource (RFC 8707).
    #[n(90)]
    #[serde(skip_serializing_if = "Option::is_none")]
    mcp_resource: Option<String> => { protocols: MCP, set_by: Admin, merge: merge_sensitive }
    /// Whether the refresh tokens for an MCP server are reusable instead of rotated, so that a client's processes can
    /// share one. The use of a stolen token is then not detected.
    #[n(93)]
    #[serde(skip_serializing_if = "Option::is_none")]
    mcp_reuse_refresh_tokens: Option<bool> => { protocols: MCP, set_by: Admin, merge: false_wins }
    /// The clients that may request tokens for an MCP server: URLs, hosts, or `dynamic` for all dynamically registered
    /// clients. Defaults to all clients.
    #[n(91)]
    #[serde(skip_serializing_if = "Option::is_none")]
    mcp_clients: Option<Vec<String>> => {
        protocols: MCP, set_by: Admin, merge: merge_allowlist, limit: list(MAX_ENTRIES, MAX_URI_BYTES), rank: 8,
    }
    /// The clients that may not request tokens for an MCP server, in the same form as `mcp_clients`.
    #[n(92)]
    #[cbor(skip_if = "Vec::is_empty")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    mcp_blocked_clients: Vec<String> => {
        protocols: MCP, set_by: Admin, merge: merge_restrictions, limit: list(MAX_ENTRIES, MAX_URI_BYTES), rank: 8,
    }
}
}
