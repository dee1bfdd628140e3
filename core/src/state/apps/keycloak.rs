//! Compatibility with apps that were migrated from Keycloak: defines the realm URLs that the cluster serves, and
//! selects the issuer that each app receives.
//!
//! The issuer depends only on the app and the settings, never on the path of a request. An app therefore receives one
//! issuer in all responses and tokens, including those that no request causes, such as logout tokens.

use std::borrow::Cow;

use crate::fault::Invalid;
use crate::state::text::{check_https_url, check_redirect_uri, check_text_list};
use crate::state::{Client, SectionName, SectionSettings, View};
use crate::uri::{self, UriComponents};

/// The maximum number of realms in the settings.
const MAX_REALMS: usize = 16;
/// The longest name of a realm, in bytes.
const MAX_REALM_BYTES: usize = 64;
/// The maximum number of entries in each of an app's Keycloak lists that a build without claim mappings can read.
const MAX_LIST_ENTRIES: usize = 128;
/// The longest entry of such a list, in bytes.
pub(super) const MAX_KEYCLOAK_ENTRY_BYTES: usize = 512;

/// The path below a realm's issuer that contains its OpenID Connect endpoints.
pub const REALM_PROTOCOL_PATH: &str = "/protocol/openid-connect";

/// An endpoint that a realm offers under another path.
#[derive(Clone, Copy, Debug)]
pub struct RealmEndpoint {
    /// The name in the discovery document.
    pub name: &'static str,
    /// The path below the cluster's issuer.
    pub native: &'static str,
    /// The path below [`REALM_PROTOCOL_PATH`].
    pub alias: &'static str,
    /// Whether browsers navigate to it, so that it must run on the host that has the session cookie.
    pub is_page: bool,
}

/// All endpoints of a realm.
pub const REALM_ENDPOINTS: [RealmEndpoint; 9] = [
    endpoint("authorization_endpoint", "/authorize", "/auth", true),
    endpoint("end_session_endpoint", "/ui/sign-out", "/logout", true),
    endpoint("token_endpoint", "/token", "/token", false),
    endpoint("introspection_endpoint", "/introspect", "/token/introspect", false),
    endpoint("userinfo_endpoint", "/userinfo", "/userinfo", false),
    endpoint("jwks_uri", "/jwks", "/certs", false),
    endpoint("revocation_endpoint", "/revoke", "/revoke", false),
    endpoint("device_authorization_endpoint", "/device_authorization", "/auth/device", false),
    endpoint("pushed_authorization_request_endpoint", "/par", "/ext/par/request", false),
];

const fn endpoint(name: &'static str, native: &'static str, alias: &'static str, is_page: bool) -> RealmEndpoint {
    RealmEndpoint { name, native, alias, is_page }
}

impl RealmEndpoint {
    /// The endpoint's URL in the realm with this issuer.
    pub fn url(&self, issuer: &str) -> String {
        format!("{issuer}{REALM_PROTOCOL_PATH}{}", self.alias)
    }
}

impl View {
    fn keycloak_settings(&self) -> Option<&SectionSettings> {
        Some(&self.section(&SectionName::Keycloak)?.settings)
    }

    /// The names of the realms whose URLs the cluster serves.
    pub fn keycloak_realms(&self) -> &[String] {
        self.keycloak_settings().map_or(&[], |settings| settings.list("realms"))
    }

    /// The issuer of a realm, if the cluster serves its URLs.
    pub fn realm_issuer(&self, realm: &str) -> Option<String> {
        let settings = self.keycloak_settings().filter(|it| it.list("realms").iter().any(|name| name == realm))?;
        let issuer = &self.config.issuer;
        Some(match settings.text("base_url") {
            "" => format!("{}://{}/realms/{realm}", issuer.split_once("://")?.0, uri::authority(issuer)),
            base => format!("{base}/realms/{realm}"),
        })
    }

    /// The issuers of all realms that the cluster serves.
    pub(crate) fn realm_issuers(&self) -> impl Iterator<Item = String> {
        self.keycloak_realms().iter().filter_map(|realm| self.realm_issuer(realm))
    }

    /// The issuer of the app's realm, if it has one that the cluster serves.
    pub(crate) fn realm_issuer_of(&self, client: &Client) -> Option<String> {
        self.realm_issuer(client.keycloak_realm.as_deref()?)
    }

    /// The issuer that an app receives: that of its realm, or else the cluster's.
    pub fn issuer_for(&self, client: &Client) -> Cow<'_, str> {
        self.realm_issuer_of(client).map_or(Cow::Borrowed(self.config.issuer.as_str()), Cow::Owned)
    }

    /// The issuer in an app's access tokens.
    pub(crate) fn access_token_issuer(&self, client: &Client) -> String {
        self.issuer_for(client).into_owned()
    }
}

impl SectionSettings {
    /// Checks these settings as those of the section `keycloak`.
    ///
    /// # Errors
    /// The first key whose value is invalid.
    pub fn check_keycloak(&self) -> Result<(), Invalid> {
        let (realms, base) = (self.list("realms"), self.text("base_url"));
        check_text_list("realms", realms.iter(), MAX_REALMS, MAX_REALM_BYTES)?;
        realms.iter().try_for_each(|realm| check_realm_name("realms", realm))?;
        if base.is_empty() {
            return Ok(());
        }
        check_https_url("base_url", base)?;
        if base.contains(['?', '#']) || base.ends_with('/') || base.split('/').skip(3).any(|part| part == "realms") {
            let problem = "must be the part of Keycloak's issuer URL before /realms, such as https://sso.example.org";
            return Err(Invalid::new("base_url", problem));
        }
        Ok(())
    }
}

/// A realm's name is a path segment that needs no encoding.
pub(super) fn check_realm_name(field: &'static str, realm: &str) -> Result<(), Invalid> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    if (1..=MAX_REALM_BYTES).contains(&realm.len()) && realm.bytes().all(is_plain) && !matches!(realm, "." | "..") {
        return Ok(());
    }
    let problem = format!("a realm name must have 1 to {MAX_REALM_BYTES} letters, digits or characters from -._~");
    Err(Invalid::new(field, problem))
}

impl Client {
    /// Whether the app expects the behavior and the token format of Keycloak.
    pub fn is_from_keycloak(&self) -> bool {
        self.keycloak_realm.is_some()
    }

    /// Whether the app's redirect URIs may end in `/*`.
    pub(crate) fn allows_wildcards(&self) -> bool {
        self.is_from_keycloak() && self.fapi2 != Some(true) && self.is_self_registered != Some(true)
    }

    /// The lists that apply only to an app from Keycloak, with their field names.
    fn keycloak_lists(&self) -> [(&'static str, Option<&[String]>); 4] {
        [
            ("keycloak_default_scopes", self.keycloak_default_scopes.as_deref()),
            ("keycloak_roles", self.keycloak_roles.as_deref()),
            ("keycloak_service_roles", self.keycloak_service_roles.as_deref()),
            ("keycloak_unlisted_scopes", Some(self.keycloak_unlisted_scopes.as_slice()).filter(|it| !it.is_empty())),
        ]
    }

    /// Checks that only an app from Keycloak has the other Keycloak fields.
    pub(crate) fn check_keycloak_fields(&self) -> Result<(), Invalid> {
        if self.is_from_keycloak() && self.is_self_registered == Some(true) {
            return Err(Invalid::new("keycloak_realm", "this setting is not available to self-registered apps"));
        }
        if self.pkce_exempt == Some(true) && !self.is_from_keycloak() {
            return Err(Invalid::new("pkce_exempt", "this setting requires keycloak_realm: set both or neither"));
        }
        // Builds without claim mappings accept only shorter lists, and must still be able to read this app.
        if !self.maps_claims() {
            for (field, list) in self.keycloak_lists() {
                check_text_list(field, list.unwrap_or_default().iter(), MAX_LIST_ENTRIES, MAX_KEYCLOAK_ENTRY_BYTES)?;
            }
        }
        let lists = self.keycloak_lists().into_iter().map(|(field, list)| (field, list.is_some()));
        let mut fields = lists.chain([("keycloak_scope_roles", self.keycloak_scope_roles.is_some())]);
        match fields.find(|(_, is_set)| *is_set && !self.is_from_keycloak()) {
            Some((field, _)) => Err(Invalid::new(field, "this setting requires keycloak_realm: set both or neither")),
            None => Ok(()),
        }
    }
}

/// Checks a redirect URI that contains `*`. Only the end of a web address's path may be left open.
pub(crate) fn check_wildcard_uri(field: &'static str, pattern: &str) -> Result<(), Invalid> {
    let is_prefix = |prefix: &&str| {
        // The `/` before the wildcard keeps it from extending the host name or a path segment.
        let is_web = |url: UriComponents<'_>| url.default_port().is_some() && url.path.ends_with('/');
        !prefix.contains(['*', '?']) && UriComponents::parse(prefix).is_some_and(is_web)
    };
    match pattern.strip_suffix('*').filter(is_prefix) {
        Some(prefix) => check_redirect_uri(field, prefix, true),
        None => {
            let problem = "a wildcard must be the last path segment of a web address, as in https://app.example/*";
            Err(Invalid::new(field, format!("{pattern:?}: {problem}")))
        }
    }
}
