//! The fuzz target for Keycloak's realm exports.

use symbolon_import::{InputFile, MAX_ERRORS, keycloak};

const REALM: &str = r#"{"realm": "demo", "enabled": true,
  "roles": {"realm": [{"name": "a", "composites": {"realm": ["a", "b"], "client": {"wiki": ["c"]}}}]},
  "groups": [{"name": "g", "realmRoles": ["a"], "subGroups": [{"name": "g"}]}],
  "authenticationFlows": [{"alias": "browser", "authenticationExecutions": [
    {"flowAlias": "browser", "requirement": "CONDITIONAL"},
    {"authenticator": "auth-password-form", "requirement": "REQUIRED"}]}],
  "clients": [{"clientId": "wiki", "secret": "**********", "rootUrl": "https://wiki.example", "redirectUris": ["/*"],
    "attributes": {"post.logout.redirect.uris": "+"}, "protocolMappers": [
      {"protocolMapper": "oidc-usermodel-attribute-mapper", "config": {"claim.name": "x", "user.attribute": "y"}}]}],
  "users": [{"id": "1", "username": "ada", "groups": ["/g/g"], "attributes": {"y": ["z"]}, "credentials": [
    {"type": "password", "hashedSaltedValue": "AAAA", "salt": "AAAA", "hashIterations": 1},
    {"type": "otp", "secretData": "{\"value\":\"MFRGG\"}", "credentialData": "{\"secretEncoding\":\"BASE32\"}"}]}]}"#;

/// Every group that a user names is listed, no masked secret is imported, and a user who needs a link has no password.
pub fn fuzz_realm(data: &[u8]) -> bool {
    let records = match keycloak::read(&[InputFile { name: "realm.json".into(), bytes: data.to_vec().into() }]) {
        Ok(source) => source.records,
        Err(errors) => {
            assert!((1..=MAX_ERRORS).contains(&errors.len()));
            return false;
        }
    };
    for user in &records.users {
        assert!(user.groups.iter().all(|name| records.groups.iter().any(|group| group.name == *name)));
        assert!(user.needs_link.is_none() || user.password.is_none() && user.password_hash.is_none());
    }
    assert!(records.apps.iter().flat_map(|app| &app.secret).all(|secret| secret.bytes().any(|byte| byte != b'*')));
    true
}

pub fn realm_seeds() -> Vec<Vec<u8>> {
    vec![REALM.into(), format!("[{REALM}, {{\"realm\": \"master\", \"id\": \"master\"}}]").into()]
}
