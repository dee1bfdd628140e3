//! Gets and caches the OAuth access token with which this node authenticates to the mail server.

use std::path::PathBuf;
use std::time::Duration;

use hyper::StatusCode;
use serde_json::Value;
use symbolon_core::request::UrlSource;
use tokio::sync::Mutex;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::MailConfigError;
use crate::config::{MailOAuth, Settings};
use crate::crypto::secret_text;
use crate::net::fetch::Fetcher;
use crate::ports::DeliveryError;

/// The largest file with a client secret or refresh token. Microsoft's refresh tokens have a few thousand bytes.
const MAX_SECRET_BYTES: u64 = 16 << 10;
/// A token is renewed this long before it expires.
const RENEWAL_MARGIN_S: u64 = 60;
/// The assumed lifetime of a token whose response has no `expires_in`.
const DEFAULT_LIFETIME_S: u64 = 300;
/// A token is cached at most this long.
const MAX_LIFETIME_S: u64 = 24 * 3600;
/// The longest part of the provider's error that is shown, in characters.
const MAX_ERROR_CHARS: usize = 300;

type Secret = Zeroizing<String>;

/// An OAuth client of the mail provider.
pub(super) struct TokenSource {
    fetcher: Fetcher,
    url: String,
    client_id: String,
    scope: String,
    /// Empty for a public client.
    client_secret: Secret,
    /// Empty for the client credentials grant.
    refresh_token: Secret,
    /// Locked during a token request, so that concurrent mails share its result.
    cache: Mutex<TokenCache>,
}

#[derive(Default)]
struct TokenCache {
    /// The access token, and the time at which it is renewed.
    access_token: Option<(Secret, Instant)>,
    /// The refresh token with which the provider replaced the configured one.
    rotated_refresh_token: Option<Secret>,
}

impl TokenSource {
    /// The client of these settings, if there is one. No request is sent yet.
    pub(super) fn from_settings(node: &Settings) -> Result<Option<TokenSource>, MailConfigError> {
        let settings = &node.mail.oauth;
        if settings.token_url.is_empty() {
            return Ok(None);
        }
        let MailOAuth { client_secret, client_secret_file, refresh_token, refresh_token_file, .. } = settings;
        Ok(Some(TokenSource {
            fetcher: Fetcher::new(node.outgoing_ca.as_deref(), false)?.with_proxies(&node.proxies),
            url: settings.token_url.clone(),
            client_id: settings.client_id.clone(),
            scope: settings.scope.clone(),
            client_secret: load_secret("mail.oauth_client_secret_file", &client_secret.0, client_secret_file)?,
            refresh_token: load_secret("mail.oauth_refresh_token_file", &refresh_token.0, refresh_token_file)?,
            cache: Mutex::default(),
        }))
    }

    /// A current access token, and whether it came from the cache.
    pub(super) async fn access_token(&self) -> Result<(Secret, bool), DeliveryError> {
        let mut cache = self.cache.lock().await;
        let now = Instant::now();
        if let Some((token, _)) = cache.access_token.as_ref().filter(|(_, renewal)| now < *renewal) {
            return Ok((token.clone(), true));
        }
        let response =
            self.request_token(cache.rotated_refresh_token.as_ref().unwrap_or(&self.refresh_token)).await?;
        let text =
            |name: &str| Some(Secret::new(response[name].as_str().filter(|text| !text.is_empty())?.to_owned()));
        if !self.refresh_token.is_empty() {
            cache.rotated_refresh_token = text("refresh_token").or(cache.rotated_refresh_token.take());
        }
        // Control characters separate the fields of XOAUTH2, so a token must not contain any.
        let token = text("access_token").filter(|token| token.bytes().all(|byte| byte.is_ascii_graphic()));
        let token = token.ok_or_else(|| token_error(true, "returned no valid access token: check the URL"))?;
        // Some providers send the number as a string.
        let lifetime_s = response["expires_in"].as_u64().or_else(|| text("expires_in")?.parse().ok());
        let usable_s = lifetime_s.unwrap_or(DEFAULT_LIFETIME_S).min(MAX_LIFETIME_S).saturating_sub(RENEWAL_MARGIN_S);
        cache.access_token = Some((token.clone(), now + Duration::from_secs(usable_s)));
        Ok((token, false))
    }

    /// Removes a token that the mail server rejected from the cache.
    pub(super) async fn discard_token(&self, rejected: &Secret) {
        self.cache.lock().await.access_token.take_if(|(token, _)| token == rejected);
    }

    /// Sends a token request (RFC 6749, sections 4.4 and 6), and returns the successful response.
    async fn request_token(&self, refresh_token: &str) -> Result<Value, DeliveryError> {
        let mut fields = vec![
            ("grant_type", if refresh_token.is_empty() { "client_credentials" } else { "refresh_token" }),
            ("client_id", self.client_id.as_str()),
            ("client_secret", self.client_secret.as_str()),
            ("refresh_token", refresh_token),
            ("scope", self.scope.as_str()),
        ];
        fields.retain(|(_, value)| !value.is_empty());
        let form = serde_urlencoded::to_string(fields).expect("pairs of strings make a form");
        let sent = self.fetcher.send_form_request(UrlSource::Administrator, "POST", &self.url, Some(form)).await;
        let (status, body) = sent.map_err(|problem| token_error(false, &format!("cannot be reached: {problem}")))?;
        let response: Value = serde_json::from_slice(&body).unwrap_or_default();
        if status.is_success() {
            return Ok(response);
        }
        let mut error =
            ["error", "error_description"].map(|name| response[name].as_str().unwrap_or_default()).join(" ");
        // The provider's error may quote the request, and this message is logged.
        for secret in [self.client_secret.as_str(), refresh_token].into_iter().filter(|secret| !secret.is_empty()) {
            error = error.replace(secret, "(redacted)");
        }
        let error: String = error.replace(char::is_control, " ").chars().take(MAX_ERROR_CHARS).collect();
        let is_temporary = status.is_server_error()
            || [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&status);
        let remedy = if is_temporary { "" } else { "; check the mail.oauth_ options" };
        Err(token_error(!is_temporary, &format!("returned {status}: {}{remedy}", error.trim())))
    }
}

fn token_error(is_final: bool, problem: &str) -> DeliveryError {
    DeliveryError::new(is_final, format!("the token endpoint (mail.oauth_token_url) {problem}"))
}

/// The secret that was given directly, or else the content of its file. Empty if there is neither.
fn load_secret(key: &'static str, given: &Secret, file: &Option<PathBuf>) -> Result<Secret, MailConfigError> {
    let Some(path) = file.as_ref().filter(|_| given.is_empty()) else { return Ok(given.clone()) };
    let invalid = |problem: String| MailConfigError::OAuthSecret { key, path: path.clone(), problem };
    let secret = secret_text::read(path, MAX_SECRET_BYTES).map_err(|problem| invalid(problem.to_string()))?;
    if secret.is_empty() { Err(invalid("is empty".to_owned())) } else { Ok(secret) }
}
