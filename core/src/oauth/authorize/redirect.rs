//! Validates the redirect URI of an authorization request, and builds the response in the requested response mode.
//! The browser is redirected only for a known client and a registered URI.

use std::borrow::Cow;

use serde_json::{Map, Value};

use super::{Authorization, error_page, error_page_with_reason};
use crate::compact::CollectTree;
use crate::crypto::JwsAlgorithm;
use crate::fault::Message;
use crate::oauth::Form;
use crate::oauth::client::NOT_OAUTH;
use crate::oauth::keycloak::wildcard;
use crate::oauth::mcp::McpClient;
use crate::oauth::near_miss::{NearMiss, explained};
use crate::request::{Context, EarlyExit};
use crate::state::{AppProtocol, Client, DataKey, McpClientKind, mcp_client_key};
use crate::uri;

/// A signed authorization response expires after this time.
const SIGNED_RESPONSE_TTL_S: u64 = 300;

/// Why a browser is not redirected, in words that operators search for.
const UNKNOWN_CLIENT: &str = "client_id does not match a registered client";

/// The heading of an error that is shown to the user because the client's redirect URI is not trusted.
const UNVERIFIED_CLIENT_ERROR: &str = "the request of an unverified MCP client was refused";

/// The details of an app that the server's pages display.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct App {
    /// Its client id.
    pub id: String,
    /// Its name.
    pub name: String,
    /// The URL of the app's privacy policy.
    pub policy_uri: Option<String>,
    /// The URL of the app's terms of service.
    pub tos_uri: Option<String>,
    /// The URL of the app's logo.
    pub logo_uri: Option<String>,
    /// Whether forward auth protects the app, so that a user who is not admitted cannot return to it.
    pub is_protected: bool,
    /// Whether the app's redirect URI is not trusted, so that the sign-in page offers no way back to it.
    pub is_unverified: bool,
    /// For an MCP server: the client to which the browser returns, by its name or, if it chose that itself, its host.
    pub returns_to: Option<String>,
}

/// The redirect URI of one request, and its response mode.
pub(super) struct Redirect<'a> {
    pub id: &'a str,
    /// The client's name in consents and revocations: its ID if it is stored, and otherwise a hash of the ID.
    pub key: Cow<'a, str>,
    pub client: Cow<'a, Client>,
    /// Whether errors are sent to the redirect URI. For a URI that anyone can register, that would make this endpoint
    /// an open redirector (RFC 9700, section 4.11.2).
    pub may_redirect_errors: bool,
    pub uri: &'a str,
    /// Whether the request had a `redirect_uri`. Without one, the client's only registered URI is used.
    pub has_explicit_uri: bool,
    state: Option<&'a str>,
    /// Whether the browser posts the authorization response as a form, instead of carrying it in the URL.
    uses_form_post: bool,
    /// Whether the response is in the fragment of the URL, which is the default of keycloak-js.
    uses_fragment: bool,
    /// Whether the response is a signed JWT (JARM).
    is_signed: bool,
}

impl<'a> Redirect<'a> {
    /// Finds the client of a request, and checks that its redirect URI is registered.
    pub fn from_request(on: &Context<'a>, form: &'a Form) -> Result<Redirect<'a>, EarlyExit<Box<Authorization>>> {
        let missing = |problem| error_page(None, problem, "");
        let id = form.get("client_id").ok_or_else(|| missing("client_id is missing"))?;
        if let Some(kind) = on.state.unstored_client_kind(id) {
            return Redirect::for_unstored_client(on, form, id, kind);
        }
        let Some(client) = on.state.get::<Client>(id) else {
            let answer = reject_unknown_client(id);
            return Err(EarlyExit::Missing(on.state.newer_lookup(DataKey::Client(id.to_owned())), answer));
        };
        let app = Some(client.name.as_str());
        if client.protocol() != AppProtocol::OpenId {
            return Err(EarlyExit::Missing(
                on.state.newer_lookup(DataKey::Client(id.to_owned())),
                error_page(app, NOT_OAUTH, ""),
            ));
        }
        let (address, is_explicit) = match (form.get("redirect_uri"), client.redirect_uris.as_slice()) {
            (Some(requested), known) if known.iter().any(|known| redirect_matches(client, known, requested)) => {
                (requested, true)
            }
            // The parameter is optional only if exactly one complete URI is registered (RFC 6749, section 3.1.2.3).
            (None, [only]) if !(client.allows_wildcards() && only.ends_with('*')) => (only.as_str(), false),
            (None, _) => return Err(error_page(app, "the redirect_uri parameter is missing", "").into()),
            (Some(requested), _) => {
                // The redirect URI may have been registered on another node a moment ago.
                let answer = reject_redirect_uri(
                    app,
                    requested,
                    closest_uri_mismatch(client, &client.redirect_uris, requested),
                );
                return Err(EarlyExit::Missing(on.state.newer_lookup(DataKey::Client(id.to_owned())), answer));
            }
        };
        Ok(Redirect::new(form, id, Cow::Borrowed(client), address, is_explicit))
    }

    /// The redirect of an MCP client without a stored profile, which must name its redirect URI.
    fn for_unstored_client(
        on: &Context<'a>,
        form: &'a Form,
        id: &'a str,
        kind: McpClientKind,
    ) -> Result<Redirect<'a>, EarlyExit<Box<Authorization>>> {
        let address = form.get("redirect_uri");
        let address = address.ok_or_else(|| error_page(None, "the redirect_uri parameter is missing", ""))?;
        let public = Client::default();
        let lists_address =
            |client: &McpClient| client.redirect_uris.iter().any(|uri| redirect_matches(&public, uri, address));
        let client = McpClient::find(on, kind, id, lists_address);
        let client = client.map_err(|stop| stop.map(|problem| error_page(None, problem, id)))?;
        if !lists_address(&client) {
            return Err(reject_redirect_uri(None, address, None).into());
        }
        Ok(Redirect {
            key: mcp_client_key(id).into(),
            may_redirect_errors: split_at_loopback_port(&public, address).is_some(),
            ..Redirect::new(form, id, Cow::Owned(client.into_profile()), address, true)
        })
    }

    fn new(
        form: &'a Form,
        id: &'a str,
        client: Cow<'a, Client>,
        address: &'a str,
        is_explicit: bool,
    ) -> Redirect<'a> {
        // Apps reject a response without their `state`, so errors include it too, unless the request had two
        // different values.
        let state = form.get("state").filter(|state| form.all("state").all(|other| other == *state));
        let mode = form.get("response_mode").unwrap_or_default();
        let (by_form, is_signed) = (mode.starts_with("form_post"), mode.ends_with("jwt"));
        let by_fragment = mode == "fragment" && client.is_from_keycloak();
        Redirect {
            id,
            key: id.into(),
            client,
            may_redirect_errors: true,
            uri: address,
            has_explicit_uri: is_explicit,
            state,
            uses_form_post: by_form,
            uses_fragment: by_fragment,
            is_signed,
        }
    }

    /// Whether the client has a stored profile.
    pub(crate) fn is_stored_client(&self) -> bool {
        self.key == self.id
    }

    /// The host that publishes the client's metadata document, if it has one.
    pub(crate) fn metadata_host(&self) -> Option<&'a str> {
        let is_document =
            !self.is_stored_client() && McpClientKind::from_client_id(self.id) == Some(McpClientKind::Document);
        is_document.then(|| uri::authority(self.id))
    }

    /// The details of the app that the server's pages display.
    pub fn app(&self) -> App {
        let Client { name, policy_uri, tos_uri, logo_uri, .. } = &*self.client;
        // A logo above a password field suggests that the app is trusted, so a self-registered app's logo is not
        // shown.
        let logo_uri = logo_uri.clone().filter(|_| self.client.is_self_registered != Some(true));
        let (policy_uri, tos_uri) = (policy_uri.clone(), tos_uri.clone());
        let (id, is_unverified) = (self.key.to_string(), !self.may_redirect_errors);
        App { id, name: name.clone(), policy_uri, tos_uri, logo_uri, is_unverified, ..App::default() }
    }

    /// The host of the redirect URI, or its scheme if it has no host, for display.
    pub fn display_host(&self) -> &'a str {
        uri::authority_or_scheme(self.uri)
    }

    /// Whether any program on the user's machine could receive the response (RFC 8252, section 8.6).
    pub(crate) fn is_interceptable(&self) -> bool {
        let is_web = self.uri.starts_with("https://");
        !self.client.has_private_credentials() && !is_web
    }

    pub(crate) fn respond_with_error(&self, on: &Context<'_>, error: &str, description: &str) -> Authorization {
        if !self.may_redirect_errors {
            let explain = |error: &str| Some(Message::without_id(error));
            return *error_page_with_reason(
                None,
                UNVERIFIED_CLIENT_ERROR,
                &format!("{error}: {description}"),
                explain,
            );
        }
        self.respond(on, &[("error", error), ("error_description", description)])
    }

    /// Returns the browser to the app with these parameters, its `state` and the issuer (RFC 9207).
    pub fn respond(&self, on: &Context<'_>, parameters: &[(&'static str, &str)]) -> Authorization {
        let issuer = on.state.issuer_for(&self.client);
        let mut all = parameters.to_vec();
        all.extend(self.state.map(|state| ("state", state)));
        all.push(("iss", &issuer));
        let signed = match self.is_signed.then(|| self.sign_response(on, &all)) {
            Some(None) => return Authorization::NotNow("this node is not ready"),
            signed => signed.flatten(),
        };
        if let Some(token) = &signed {
            all = vec![("response", token)];
        }
        let address = wildcard::response_redirect_uri(self.uri);
        if self.uses_form_post {
            let fields = all.into_iter().map(|(name, value)| (name, value.to_owned())).collect();
            return Authorization::Post { app: self.client.name.clone(), address: address.to_owned(), fields };
        }
        let query = serde_urlencoded::to_string(all).expect("pairs of strings make a query");
        Authorization::Back(match self.uses_fragment {
            true => format!("{address}{}{query}", if address.contains('#') { '&' } else { '#' }),
            false => uri::with_query(address, &query),
        })
    }
}

impl Redirect<'_> {
    /// These parameters as a signed JWT for the app; `None` if this node has no key to sign with.
    fn sign_response(&self, on: &Context<'_>, parameters: &[(&'static str, &str)]) -> Option<String> {
        let mut claims: Map<String, Value> =
            parameters.iter().map(|(name, value)| ((*name).to_owned(), Value::from(*value))).collect_tree();
        claims.insert("aud".into(), self.id.into());
        claims.insert("exp".into(), (on.now.wall.seconds() + SIGNED_RESPONSE_TTL_S).into());
        Some(on.state.jws_signer(JwsAlgorithm::Es256)?.build_jwt("JWT", &claims).sign())
    }
}

/// The error page for a client ID that is not registered.
pub(super) fn reject_unknown_client(id: &str) -> Box<Authorization> {
    error_page_with_reason(None, UNKNOWN_CLIENT, id, |id| Some(Authorization::describe_unknown_client(id)))
}

/// The error page for a redirect URI that is not registered, with the remedy for operators.
fn reject_redirect_uri(app: Option<&str>, uri: &str, near_miss: Option<NearMiss>) -> Box<Authorization> {
    let problem = explained!("the redirect URI is not registered for this client", near_miss);
    error_page_with_reason(app, problem, uri, |uri| {
        let (quoted, difference) = (format!("{uri:?}"), explained!("", "", near_miss));
        Some(match near_miss {
            None => Message::new(
                "redirect_uri_register_hint",
                "{problem}: {received}; if the URI belongs to the client, add it to redirect_uris",
                &[&problem, &quoted],
            ),
            Some(_) => Message::new(
                "redirect_uri_near_miss",
                "the redirect URI is not registered for this client: {received}; {problem}, so correct it in the \
                 app or add it to redirect_uris",
                &[&quoted, &difference],
            ),
        })
    })
}

/// Whether a redirect URI matches a registered one. The comparison is exact, except for wildcards if the client
/// allows them, and for the port of a loopback address (RFC 8252, section 7.3). `localhost` counts as loopback except
/// with `fapi2`, because the name could resolve to another host.
pub(in crate::oauth) fn redirect_matches(client: &Client, known: &str, requested: &str) -> bool {
    known == requested
        || split_at_loopback_port(client, known)
            .is_some_and(|known| Some(known) == split_at_loopback_port(client, requested))
        || client.allows_wildcards() && wildcard::matches(known, requested)
}

/// How a redirect URI differs from the most similar of the `known` ones, apart from the port of a loopback address.
pub(in crate::oauth) fn closest_uri_mismatch(client: &Client, known: &[String], requested: &str) -> Option<NearMiss> {
    let compared =
        |uri: &str| split_at_loopback_port(client, uri).map_or(uri.to_owned(), |(host, rest)| [host, rest].concat());
    NearMiss::find_closest(known.iter().map(|known| compared(known)), &compared(requested))
}

/// The text before and after the port of a loopback address on which this client may use any port.
fn split_at_loopback_port<'a>(client: &Client, address: &'a str) -> Option<(&'a str, &'a str)> {
    let hosts = ["http://127.0.0.1", "http://[::1]", "http://localhost"];
    let hosts = &hosts[..if client.fapi2 == Some(true) { 2 } else { 3 }];
    hosts.iter().find_map(|host| Some((*host, uri::after_any_port(address, host)?)))
}
