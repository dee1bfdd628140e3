//! The client profiles of the workload's apps. Together they cover the protocols and the methods of client
//! authentication.

use super::*;
use crate::client::jwt::HONEST_KEY;

/// The secret with which each app that has one is created.
pub(super) const SECRET: &str = "the-secret-of-every-simulated-app";
pub(super) const REDIRECT_URI: &str = "https://app.example/back";
pub(super) const MCP_URL: &str = "https://tools.example/mcp";
pub(super) const KIOSK_HOST: &str = "kiosk.example";
pub(super) const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
pub(super) const EXCHANGE_GRANT: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
pub(super) const JWT_BEARER_GRANT: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";
/// The apps that an `operation` step can name.
pub(super) const STEP_APPS: &[&str] = &[WIKI, SHOP, PHONE, WALLET, BANK, KIOSK, ORDERS, STOCK];
/// An MCP client that identifies itself with a metadata document, and its redirect URI.
const MCP_CLIENT: (&str, &str) = ("https://agent.example/client.json", "https://agent.example/back");

pub(super) fn is_public(app: &str) -> bool {
    [PHONE, WALLET].contains(&app)
}

pub(super) fn has_secret(app: &str) -> bool {
    !is_public(app) && ![BANK, KIOSK, PORTAL, PAYROLL].contains(&app)
}

/// The client ID and the redirect URI with which users reach an app.
pub(super) fn client_and_redirect(app: &str) -> (&str, &str) {
    if app == MCP_SERVER { MCP_CLIENT } else { (app, REDIRECT_URI) }
}

pub(super) fn grant_types(app: &str) -> Vec<&'static str> {
    let mut grants = vec!["authorization_code", "refresh_token"];
    // FAPI 2.0 has no device grant.
    if app != BANK {
        grants.push(DEVICE_GRANT);
    }
    if !is_public(app) {
        grants.push("client_credentials");
    }
    if app == ORDERS {
        grants.extend([EXCHANGE_GRANT, JWT_BEARER_GRANT]);
    }
    grants
}

pub(super) fn app_profile(app: &str) -> Value {
    let method = "token_endpoint_auth_method";
    let mut profile = match app {
        WIKI => json!({ "consent_required": true, "scope": "read write register_clients", "keycloak_realm": "acme" }),
        PHONE => json!({ method: "none", "scope": "read write" }),
        AGENT => json!({ "audience": [MCP_URL], "scope": "read write" }),
        MCP_SERVER => json!({ "mcp_resource": MCP_URL, "scope": "read write" }),
        PORTAL => json!({ "protect": true, "origins": ["https://portal.example"] }),
        MAIL => json!({ "ldap": true }),
        PAYROLL => json!({ "saml_entity_id": saml::ENTITY_ID, "saml_acs_urls": [saml::ACS_URL] }),
        SHOP => json!({ method: "client_secret_post", "consent_required": true, "subject_type": "pairwise" }),
        WALLET => json!({ method: "none", "dpop_bound_access_tokens": true }),
        BANK => json!({ method: "private_key_jwt", "jwks": HONEST_KEY.jwks(), "fapi2": true }),
        KIOSK => json!({
            method: "tls_client_auth",
            "tls_client_auth_san_dns": KIOSK_HOST,
            "tls_client_certificate_bound_access_tokens": true,
        }),
        // The key verifies its signed authorization requests.
        ORDERS => json!({ "jwks": HONEST_KEY.jwks() }),
        STOCK => json!({}),
        _ => json!({ "introspects_all": true }),
    };
    profile["client_name"] = json!(app);

    if PROFILED_APPS.contains(&app) {
        profile["scope"] = json!("read write");
        profile["audience"] = json!([if app == STOCK { STOCK } else { ORDERS }]);
        profile["backchannel_logout_uri"] = json!(format!("https://{app}.example/logout"));
    }
    if oauth::CLIENTS.contains(&app) || PROFILED_APPS.contains(&app) {
        profile["grant_types"] = json!(grant_types(app));
        profile["redirect_uris"] = json!([REDIRECT_URI]);
        profile["access_token_ttl_s"] = json!(oauth::ACCESS_TTL_S);
    }
    profile
}
