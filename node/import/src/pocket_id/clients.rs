//! Converts OpenID Connect clients, with their secrets and group restrictions.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use serde_json::{Map, Value};
use symbolon_api::import::ImportedApp;
use zeroize::Zeroizing;

use super::ExportReader;
use super::tables::{Client, Credentials, Tables, is_set, json_column};
use crate::representable::{DEVICE_GRANT, check_redirect_uri, is_https_url};

/// Pocket ID's default lifetime of access tokens. Apps that have it get Symbolon's default.
const DEFAULT_ACCESS_MINUTES: u32 = 60;
const MAX_ACCESS_MINUTES: u32 = 24 * 60;

impl ExportReader<'_> {
    pub(super) fn read_clients(&mut self, tables: &Tables) {
        let mut allowed: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        for row in &tables.oidc_clients_allowed_user_groups {
            let group = self.groups.get(&*row.user_group_id).map(|group| &self.source.records.groups[*group]);
            allowed.entry(&row.oidc_client_id).or_default().extend(group.map(|group| group.name.clone()));
        }
        for row in &tables.oidc_clients {
            let name = row.name.as_deref().map(str::trim).filter(|name| !name.is_empty()).unwrap_or(&row.id);
            let location = self.location("client", name);
            if row.client_type.as_deref().is_some_and(|kind| kind != "standard") {
                self.add_note(
                    &location,
                    "the client is not imported, because it comes from a client ID metadata document",
                );
                continue;
            }
            let everyone = !row.is_group_restricted.0;
            let groups = allowed.remove(&*row.id).filter(|_| !everyone).unwrap_or_default();
            if !everyone && groups.is_empty() {
                self.add_note(
                    &location,
                    "the app admits no users, because it is restricted and has no allowed groups",
                );
            }
            let mut profile = client_profile(row, name);
            let lists =
                [("redirect_uris", &row.callback_urls), ("post_logout_redirect_uris", &row.logout_callback_urls)];
            for (field, column) in lists {
                profile.insert(field.into(), self.redirect_uris(column.as_deref(), &location).into());
            }
            if row.launch_url.as_deref().is_some_and(|url| !url.is_empty() && !is_https_url(url)) {
                self.add_note(&location, "the launch URL is not imported, because it is not an https URL");
            }
            if row.access_token_duration_minutes.is_some_and(|minutes| minutes > MAX_ACCESS_MINUTES) {
                self.add_note(&location, "the lifetime of access tokens is reduced to 24 hours");
            }
            let secret_hash = if is_set(row.is_public) { None } else { self.secret_hash(row, &location) };
            let client_id = row.id.clone();
            let app =
                ImportedApp { location, client_id, profile, secret_hash, everyone, groups, ..Default::default() };
            self.source.records.apps.push(app);
        }
    }

    fn redirect_uris(&mut self, column: Option<&str>, location: &str) -> Vec<String> {
        let Some(patterns) = json_column::<Vec<String>>(column) else {
            self.add_error(location, "the callback URLs are not a JSON list");
            return Vec::new();
        };
        let uris = patterns.into_iter().map(without_loopback_port);
        uris.filter(|uri| check_redirect_uri(uri).map_err(|problem| self.add_note(location, problem)).is_ok())
            .collect()
    }

    /// The hash of the newest secret that does not expire. An imported secret would outlive its expiry date.
    fn secret_hash(&mut self, row: &Client, location: &str) -> Option<Zeroizing<String>> {
        let Some(credentials) = json_column::<Credentials>(row.credentials.as_ref().map(|text| text.as_str())) else {
            self.add_error(location, "the credentials are not valid JSON");
            return None;
        };
        if !credentials.federated_identities.is_empty() {
            self.add_note(location, "federated client credentials are not imported: the app needs a secret or a key");
        }
        // Pocket ID appends each new secret to the list.
        let newest = credentials.secrets.iter().rfind(|secret| secret.expires_at.is_none());
        if credentials.secrets.len() > usize::from(newest.is_some()) {
            self.add_note(
                location,
                "some client secrets are not imported: only the newest one without an expiry date is",
            );
        }
        let Some(secret) = newest else { return row.secret.clone().filter(|hash| !hash.is_empty()) };
        match (secret.alg.as_str(), HEXLOWER_PERMISSIVE.decode(secret.hash.as_bytes())) {
            ("bcrypt", _) => Some(secret.hash.clone()),
            ("sha256", Ok(digest)) => Some(format!("{{SHA256}}{}", BASE64.encode(&digest)).into()),
            _ => {
                self.add_note(location, "the client secret is not imported, because its hash has an unknown format");
                None
            }
        }
    }
}

/// The profile without its redirect URIs. Pocket ID allows every client the same grant types and scopes.
fn client_profile(row: &Client, name: &str) -> Map<String, Value> {
    let is_public = is_set(row.is_public);
    let mut grants = vec!["authorization_code", "refresh_token", DEVICE_GRANT];
    grants.extend((!is_public).then_some("client_credentials"));
    let minutes = row.access_token_duration_minutes.filter(|minutes| ![0, DEFAULT_ACCESS_MINUTES].contains(minutes));
    let fields: [(&str, Value); 12] = [
        ("client_name", name.into()),
        ("token_endpoint_auth_method", if is_public { "none" } else { "client_secret_basic" }.into()),
        ("grant_types", grants.into()),
        ("scope", "email groups offline_access openid profile".into()),
        ("id_token_signed_response_alg", "RS256".into()),
        ("id_token_claims", true.into()),
        ("pkce_optional", (!is_public && !is_set(row.pkce_enabled)).into()),
        ("consent_required", (!is_set(row.skip_consent)).into()),
        ("client_uri", row.launch_url.as_deref().filter(|url| is_https_url(url)).into()),
        ("default_max_age", is_set(row.requires_reauthentication).then_some(0).into()),
        (
            "require_pushed_authorization_requests",
            is_set(row.requires_pushed_authorization_requests).then_some(true).into(),
        ),
        ("access_token_ttl_s", minutes.map(|minutes| 60 * minutes.min(MAX_ACCESS_MINUTES)).into()),
    ];
    fields.into_iter().filter(|(_, value)| !value.is_null()).map(|(field, value)| (field.into(), value)).collect()
}

/// Removes a wildcard port from a loopback URL, which then matches any port (RFC 8252, section 7.3).
fn without_loopback_port(pattern: String) -> String {
    match pattern.split_once(":*") {
        Some((origin @ ("http://localhost" | "http://127.0.0.1" | "http://[::1]"), path))
            if path.is_empty() || path.starts_with('/') =>
        {
            format!("{origin}{path}")
        }
        _ => pattern,
    }
}
