//! Runs the blocking jobs of core requests, including their calls to simulated upstream providers.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use symbolon_core::request::{UpstreamRequest, Work, WorkResult};
use symbolon_core::testkit;

use super::jwt::HONEST_KEY;
use crate::client::browser::{last_segment, query_param};
use crate::environment::directory;

/// The prefix of the foreign hashes that operations import.
const SALTED_SHA256: &str = "{SSHA256}";

pub(crate) const PROVIDER_URL: &str = "https://sso.example";

const DOCUMENT_URL: &str = "https://agent.example/client.json";
const DOCUMENT_COPY_URL: &str = "https://copy.example/client.json";

/// The response of the web servers that publish client ID metadata documents.
fn client_document(url: &str) -> Option<Arc<str>> {
    let redirect_uris = ["https://agent.example/back"];
    let document = json!({ "client_id": DOCUMENT_URL, "client_name": "Agent", "redirect_uris": redirect_uris });
    [DOCUMENT_URL, DOCUMENT_COPY_URL].contains(&url).then(|| document.to_string().into())
}

/// The hash that an LDAP server would export.
pub(crate) fn salted_sha256(password: &str, salt: &str) -> String {
    let digest = Sha256::digest(format!("{password}{salt}"));
    format!("{{SSHA256}}{}", STANDARD.encode([digest.as_slice(), salt.as_bytes()].concat()))
}

fn matches_salted_sha256(password: &str, hash: &str) -> bool {
    let bytes = STANDARD.decode(hash.trim_start_matches(SALTED_SHA256)).unwrap_or_default();
    let Some((digest, salt)) = bytes.split_at_checked(Sha256::output_size()) else { return false };
    Sha256::new().chain_update(password).chain_update(salt).finalize().as_slice() == digest
}

/// Runs a blocking job synchronously. Directory lookups go to the simulated directory.
pub(crate) fn run_job(work: Work) -> WorkResult {
    match work {
        Work::QueryDirectory(query) => WorkResult::DirectoryResponse(directory::directory_response(&query)),
        Work::Fetch { address, .. } => {
            WorkResult::Fetched { text: client_document(&address), address, is_fresh: true }
        }
        Work::Call(call) => {
            WorkResult::Called { text: provider_response(&call), address: call.address, is_new: true }
        }
        // Imported hashes are real, because the node refuses any other.
        Work::VerifyPassword { password, hash } if hash.starts_with(SALTED_SHA256) => {
            WorkResult::Verified { matches: matches_salted_sha256(&password, &hash), hash }
        }
        other => testkit::perform_work(other),
    }
}

/// The response of the GitHub server `https://NAME.github.example`, whose only user is NAME.
fn github_response(url: &str) -> Option<Value> {
    let (user, path) = url.strip_prefix("https://")?.split_once(".github.example/")?;
    Some(match last_segment(path.split('?').next()?) {
        "access_token" => json!({ "access_token": "opaque", "token_type": "bearer" }),
        "user" => json!({ "id": 7, "login": user, "name": "Mona" }),
        "emails" => json!([{ "email": format!("{user}@github.example"), "primary": true, "verified": true }]),
        "orgs" => json!([{ "login": "acme" }]),
        "teams" => json!([{ "slug": "ops", "organization": { "login": "acme" } }]),
        _ => return None,
    })
}

/// The provider's response to a node, or `None` if it fails. It needs no state, because each code is its ID token.
pub(crate) fn provider_response(call: &UpstreamRequest) -> Option<Arc<str>> {
    if let Some(response) = github_response(&call.address) {
        return Some(response.to_string().into());
    }
    // Each path below the provider's URL is another issuer.
    let (issuer, endpoint) = call.address.rsplit_once('/').filter(|(base, _)| base.starts_with(PROVIDER_URL))?;
    let issuer = issuer.trim_end_matches("/.well-known");
    let response = match endpoint {
        "token" => {
            json!({ "id_token": query_param(call.form.as_ref()?, "code").filter(|code| code != "fail")?, "access_token": "opaque" })
        }
        "jwks" => HONEST_KEY.jwks(),
        _ => json!({
            "issuer": issuer,
            "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": format!("{issuer}/token"),
            "jwks_uri": format!("{issuer}/jwks"),
        }),
    };
    Some(response.to_string().into())
}
