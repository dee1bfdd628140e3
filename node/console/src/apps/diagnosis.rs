//! Explains why a sign-in to an app failed and how to fix it, based on the protocol error in the audit log.

use serde_json::Value;
use symbolon_core::state::Client;
use symbolon_http::app::audit_events::split_error_code;
use symbolon_http::audit::identify_refusal;
use symbolon_http::i18n::sentence::SafeHtml;

use super::launch_url::{display_host, path_segment};
use crate::Console;
use crate::audit_format::encode_path_segment;

/// The scopes that every app may ask for, written as in an app's settings.
const USUAL_SCOPES: &str = "openid profile email";
/// A URL of this length may have been truncated in the audit log.
const MAX_ADDRESS_CHARS: usize = 300;

/// The explanation of a failed sign-in, with its remedies.
pub(super) struct Diagnosis<'a> {
    pub(super) says: Vec<SafeHtml<'a>>,
    pub(super) remedies: Vec<AppRemedy<'a>>,
    /// Whether the first remedy needs care, because it would allow a URI whose host or port differs from the app's
    /// redirect URIs.
    pub(super) is_doubtful: bool,
}

/// A button that fixes the problem, or leads to the page where it can be fixed.
pub(super) struct AppRemedy<'a> {
    pub(super) label: SafeHtml<'a>,
    pub(super) address: String,
    /// The form field that the button submits. Without one, the button is a link.
    pub(super) field: Option<(&'static str, String)>,
}

/// The common causes of a failed sign-in.
pub(super) enum FailureCause {
    /// The app failed client authentication.
    ClientAuthentication,
    /// The app sent an unregistered redirect URI. The URI is included if the audit log has all of it.
    RedirectUri(Option<String>),
    /// Like [`FailureCause::RedirectUri`], for a post-logout redirect URI.
    PostLogoutUri(Option<String>),
    NoRedirectUri,
    InvalidScope,
    PkceRequired,
    VerifierMismatch,
    /// The app sent a different redirect URI when it redeemed the code.
    RedirectUriMismatch,
    InvalidGrant,
    UnsupportedFlow,
    SignedOut,
    NotReady,
    Unknown,
}

impl FailureCause {
    /// Derives the cause from the OAuth error code and the message ID of an audit entry.
    pub(super) fn from_audit_entry(entry: &Value) -> FailureCause {
        let reason = entry["refused"].as_str().unwrap_or_default();
        let (record, first_clause) = identify_refusal(entry);
        let id = first_clause.filter(|id| matches!(*id, "redirect_uri_not_registered" | "redirect_uri_mismatch"));
        match (split_error_code(reason).0, id.or(record["id"].as_str()).unwrap_or_default()) {
            (_, "post_logout_redirect_uri_not_registered") => {
                FailureCause::PostLogoutUri(extract_url(&record, reason))
            }
            (_, "redirect_uri_not_registered" | "redirect_uri_register_hint" | "redirect_uri_near_miss") => {
                FailureCause::RedirectUri(extract_url(&record, reason))
            }
            (_, "redirect_uri_parameter_missing") => FailureCause::NoRedirectUri,
            (_, "field_missing") if record["args"]["name"] == "redirect_uri" => FailureCause::NoRedirectUri,
            ("invalid_client", _) => FailureCause::ClientAuthentication,
            ("invalid_scope", _) => FailureCause::InvalidScope,
            (_, "pkce_required" | "pkce_required_unless_optional") => FailureCause::PkceRequired,
            (_, "code_verifier_mismatch") => FailureCause::VerifierMismatch,
            (_, "redirect_uri_mismatch") => FailureCause::RedirectUriMismatch,
            (_, "grant_user_signed_out") => FailureCause::SignedOut,
            ("invalid_grant", _) => FailureCause::InvalidGrant,
            ("unsupported_response_type" | "unauthorized_client" | "unsupported_grant_type", _) => {
                FailureCause::UnsupportedFlow
            }
            ("temporarily_unavailable", _) => FailureCause::NotReady,
            _ => FailureCause::Unknown,
        }
    }

    /// Whether the app's settings now allow what was refused.
    pub(super) fn is_fixed(&self, client: &Client) -> bool {
        match self {
            FailureCause::RedirectUri(Some(address)) => client.redirect_uris.contains(address),
            FailureCause::PostLogoutUri(Some(address)) => client.post_logout_redirect_uris.contains(address),
            FailureCause::PkceRequired => !client.needs_pkce(),
            _ => false,
        }
    }

    /// Explains the cause in the reader's language, with its remedies.
    pub(super) fn explain<'a>(&self, console: &'a Console, (id, client): (&str, &Client)) -> Diagnosis<'a> {
        let (texts, site, app) = (&console.app.text, console.app.site(), client.name.as_str());
        let (text, app_path) = (&texts.app_trouble, format!("/ui/apps/{}", path_segment(id)));
        let settings =
            || AppRemedy::page_link(texts.app_trial.settings(), site.url_for(&format!("{app_path}/settings")));
        let form = |label, field, value: &str| {
            let field = Some((field, value.to_owned()));
            AppRemedy { label, address: site.url_for(&format!("{app_path}/trial")), field }
        };
        let (messages, remedies) = match self {
            FailureCause::ClientAuthentication if client.auth_method.has_secret() => {
                let new = AppRemedy::page_link(texts.app_secret.go(), site.url_for(&format!("{app_path}/secret")));
                (vec![text.secret(app)], vec![new, settings()])
            }
            FailureCause::ClientAuthentication if !client.is_confidential() => {
                (vec![text.no_secret(app)], vec![settings()])
            }
            FailureCause::ClientAuthentication => (vec![text.key(app)], vec![settings()]),
            FailureCause::RedirectUri(Some(address)) => {
                let messages = [text.address(app, address), text.address_own(), text.address_else(app)].into_iter();
                let warning = expected_host(client, address).map(|host| text.address_far(host));
                (messages.chain(warning).collect(), vec![form(text.allow(), "address", address)])
            }
            FailureCause::RedirectUri(None) => {
                let page = AppRemedy::page_link(texts.one_app.ways_back(), site.url_for(&app_path));
                (vec![text.some_address(app)], vec![page])
            }
            FailureCause::PostLogoutUri(Some(address)) => {
                let messages = [text.sign_out_address(app, address), text.sign_out_own(), text.address_else(app)];
                let warning = expected_host(client, address).map(|host| text.address_far(host));
                (
                    messages.into_iter().chain(warning).collect(),
                    vec![form(text.allow_sign_out(), "after_sign_out", address)],
                )
            }
            FailureCause::PostLogoutUri(None) => {
                let page = AppRemedy::page_link(texts.one_app.after_sign_out(), site.url_for(&app_path));
                (vec![text.some_sign_out_address(app)], vec![page])
            }
            FailureCause::NoRedirectUri => (vec![text.no_address(app)], vec![settings()]),
            FailureCause::InvalidScope => (vec![text.scope(app, USUAL_SCOPES)], vec![settings()]),
            FailureCause::PkceRequired if client.has_private_credentials() && client.fapi2 != Some(true) => {
                (vec![text.pkce(app), text.pkce_or()], vec![settings(), form(text.without_pkce(), "without", "pkce")])
            }
            FailureCause::PkceRequired => (vec![text.pkce(app)], vec![settings()]),
            FailureCause::VerifierMismatch => (vec![text.verifier(app)], Vec::new()),
            FailureCause::RedirectUriMismatch => (vec![text.other_address(app)], vec![settings()]),
            FailureCause::InvalidGrant => (vec![text.code(app)], Vec::new()),
            FailureCause::UnsupportedFlow => (vec![text.flow(app)], vec![settings()]),
            FailureCause::SignedOut => (vec![text.signed_out(app)], Vec::new()),
            FailureCause::NotReady => (vec![text.not_ready(app)], Vec::new()),
            FailureCause::Unknown => (vec![text.unclear(app)], Vec::new()),
        };
        let is_doubtful = match self {
            FailureCause::RedirectUri(Some(address)) | FailureCause::PostLogoutUri(Some(address)) => {
                expected_host(client, address).is_some()
            }
            _ => false,
        };
        Diagnosis { says: messages, remedies, is_doubtful }
    }
}

impl<'a> AppRemedy<'a> {
    pub(super) fn page_link(label: SafeHtml<'a>, address: String) -> AppRemedy<'a> {
        AppRemedy { label, address, field: None }
    }
}

impl<'a> Diagnosis<'a> {
    /// A user was denied access to the app. The remedy links to the page that explains why.
    pub(super) fn access_denied(console: &'a Console, (id, client): (&str, &Client), user: &str) -> Diagnosis<'a> {
        let (text, page) = (
            &console.app.text,
            format!("/ui/people/{}/why?app={}", encode_path_segment(user), encode_path_segment(id)),
        );
        let remedies = vec![AppRemedy::page_link(text.person.see_why(), console.app.site().url_for(&page))];
        Diagnosis { says: vec![text.app_trial.barred(user, &client.name)], remedies, is_doubtful: false }
    }

    /// A request had an unknown client id, and no request arrived with this app's id.
    pub(super) fn unknown_id(
        console: &'a Console,
        (id, client): (&str, &Client),
        received_id: &str,
    ) -> Diagnosis<'a> {
        let settings = console.app.site().url_for(&format!("/ui/apps/{}/settings", path_segment(id)));
        let text = &console.app.text;
        let messages = match received_id {
            "" => text.app_trouble.no_id(&client.name, id),
            received_id => text.app_trouble.other_id(received_id, &client.name, id),
        };
        let remedies = vec![AppRemedy::page_link(text.app_trial.settings(), settings)];
        Diagnosis { says: vec![messages], remedies, is_doubtful: false }
    }
}

/// The host and port of the app's first redirect URI, if no redirect URI shares those of `address`.
fn expected_host<'a>(client: &'a Client, address: &str) -> Option<&'a str> {
    let mut hosts = client.redirect_uris.iter().map(|known| display_host(known));
    let first = hosts.next()?;
    (first != display_host(address) && hosts.all(|known| known != display_host(address))).then_some(first)
}

/// Extracts the URL from an error message. Returns `None` if it was truncated or contains escapes.
fn extract_url(record: &Value, reason: &str) -> Option<String> {
    // A truncated entry has only its text, in which the address is the first quoted value.
    let (_, rest) = record["args"]["received"].as_str().unwrap_or(reason).split_once('"')?;
    let (address, _) = rest.split_once('"')?;
    let is_complete = !address.contains('\\') && address.chars().count() < MAX_ADDRESS_CHARS;
    (is_complete && !address.is_empty()).then(|| address.to_owned())
}
