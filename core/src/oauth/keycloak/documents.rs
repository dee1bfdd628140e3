//! Builds the discovery and realm information documents that apps configured for a Keycloak realm expect.

use serde_json::{Value, json};

use crate::oauth::discovery;
use crate::state::{REALM_ENDPOINTS, REALM_PROTOCOL_PATH, View};

/// The discovery document of a realm; `None` if the cluster does not serve it.
pub fn realm_discovery(view: &View, realm: &str) -> Option<Value> {
    let issuer = view.realm_issuer(realm)?;
    let mut metadata = discovery(&view.config);
    for endpoint in REALM_ENDPOINTS {
        metadata[endpoint.name] = endpoint.url(&issuer).into();
    }
    // A client that registered itself would receive the cluster's issuer.
    metadata.as_object_mut()?.remove("registration_endpoint");
    metadata["response_modes_supported"].as_array_mut()?.push("fragment".into());
    metadata["issuer"] = issuer.into();
    Some(metadata)
}

/// The document at a realm's issuer URL. Unlike Keycloak's, it has no `public_key`, because each node signs with its
/// own keys.
pub fn realm_info(view: &View, realm: &str) -> Option<Value> {
    let issuer = view.realm_issuer(realm)?;
    Some(json!({
        "realm": realm,
        "token-service": format!("{issuer}{REALM_PROTOCOL_PATH}"),
        "account-service": format!("{issuer}/account"),
        "tokens-not-before": 0,
    }))
}
