//! Builds the discovery document (RFC 8414), which lists the endpoints and features that this server implements.

use serde_json::{Value, json};

use super::claims::{OFFLINE_ACCESS, STANDARD_SCOPES, claims_supported};
use super::{grants, jose, pairwise};
use crate::compact::CollectTree;
use crate::config::{Config, Registration};
use crate::crypto::JwsAlgorithm;
use crate::state::{ClientAuthMethod, View};

/// Endpoints that clients call themselves, and so can present a certificate to (RFC 8705, section 5).
const MTLS_ENDPOINTS: [&str; 6] = [
    "token_endpoint",
    "revocation_endpoint",
    "introspection_endpoint",
    "pushed_authorization_request_endpoint",
    "device_authorization_endpoint",
    "userinfo_endpoint",
];

/// The [`discovery`] document, with the features that are enabled while an MCP server is registered.
pub fn current_discovery(view: &View) -> Value {
    let mut metadata = discovery(&view.config);
    if view.has_mcp_servers() {
        metadata["registration_endpoint"] = format!("{}/register", view.config.issuer.trim_end_matches('/')).into();
        metadata["client_id_metadata_document_supported"] = true.into();
    }
    metadata
}

/// Served as `oauth-authorization-server` and as `openid-configuration`: the same on every node of a cluster.
pub fn discovery(config: &Config) -> Value {
    let base = config.issuer.trim_end_matches('/');
    let offered = ClientAuthMethod::ALL.into_iter().filter(|method| method.is_offered(config));
    let auth_methods: Vec<&str> = offered.map(ClientAuthMethod::name).collect();
    let confidential: Vec<&str> =
        auth_methods.iter().copied().filter(|name| *name != ClientAuthMethod::None.name()).collect();
    let algorithms = JwsAlgorithm::ALL.into_iter().filter(|algorithm| config.tokens.signs_with(*algorithm));
    let algorithms: Vec<&str> = algorithms.map(JwsAlgorithm::name).collect();
    let registration = (config.registration != Registration::Off).then(|| format!("{base}/register"));
    let assertion_algorithms = [&jose::ALGORITHMS[..], &[jose::HS256]].concat();
    let mut metadata = json!({
        "issuer": config.issuer,
        "authorization_endpoint": format!("{base}/authorize"),
        "authorization_response_iss_parameter_supported": true,
        "token_endpoint": format!("{base}/token"),
        "token_endpoint_auth_methods_supported": auth_methods,
        "end_session_endpoint": format!("{base}/ui/sign-out"),
        "device_authorization_endpoint": format!("{base}/device_authorization"),
        "userinfo_endpoint": format!("{base}/userinfo"),
        "introspection_endpoint": format!("{base}/introspect"),
        "introspection_endpoint_auth_methods_supported": confidential,
        "introspection_signing_alg_values_supported": algorithms,
        "revocation_endpoint": format!("{base}/revoke"),
        "revocation_endpoint_auth_methods_supported": auth_methods,
        "jwks_uri": format!("{base}/jwks"),
        "grant_types_supported": grants::ALL.iter().map(|grant| grant.name).collect::<Vec<_>>(),
        "response_types_supported": ["code"],
        "response_modes_supported": ["query", "form_post", "jwt", "query.jwt", "form_post.jwt"],
        "authorization_signing_alg_values_supported": [JwsAlgorithm::Es256.name()],
        "pushed_authorization_request_endpoint": format!("{base}/par"),
        "claims_parameter_supported": true,
        "prompt_values_supported": ["none", "login", "consent", "select_account"],
        "acr_values_supported": grants::ACR_VALUES,
        "code_challenge_methods_supported": ["S256"],
        "scopes_supported": STANDARD_SCOPES.iter().chain([&OFFLINE_ACCESS]).collect::<Vec<_>>(),
        "claims_supported": claims_supported(),
        "subject_types_supported": pairwise::SUBJECT_TYPES,
        "id_token_signing_alg_values_supported": algorithms,
        "userinfo_signing_alg_values_supported": algorithms,
        "token_endpoint_auth_signing_alg_values_supported": assertion_algorithms,
        "dpop_signing_alg_values_supported": jose::FAPI2_ALGORITHMS,
        "backchannel_logout_supported": true,
        "backchannel_logout_session_supported": true,
        "claim_types_supported": ["normal"],
        "request_parameter_supported": true,
        "request_object_signing_alg_values_supported": jose::ALGORITHMS,
        "request_uri_parameter_supported": false,
    });
    if let Some(registration) = registration {
        metadata["registration_endpoint"] = registration.into();
    }
    if let Some(origin) = &config.certificates_at {
        let aliases = MTLS_ENDPOINTS.map(|name| {
            let path = metadata[name].as_str().and_then(|address| address.strip_prefix(base)).unwrap_or_default();
            (name.to_owned(), Value::from(format!("{}{path}", origin.trim_end_matches('/'))))
        });
        metadata["mtls_endpoint_aliases"] = Value::Object(aliases.into_iter().collect_tree());
        metadata["tls_client_certificate_bound_access_tokens"] = true.into();
    }
    metadata
}
