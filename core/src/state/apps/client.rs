//! OAuth client metadata (RFC 7591, section 2; OpenID Connect Dynamic Client Registration, section 2). Its JSON form
//! uses the registered field names. [`fields`] declares the fields and their rules.

mod fields;
mod limits;
mod table;

pub use self::fields::Client;
pub(in crate::state) use self::table::Bundle;
pub(crate) use self::table::{AppField, Protocols, SetBy};
use crate::fault::Invalid;
use crate::state::text::is_loopback_or_private_scheme;
use crate::state::{ClientAuthMethod, Collection, CollectionValue, status};

/// The maximum lifetime of an access token.
pub const MAX_ACCESS_TTL_S: u32 = 24 * 3600;

impl Client {
    /// Returns true if the client has to authenticate.
    pub fn is_confidential(&self) -> bool {
        self.auth_method != ClientAuthMethod::None
    }

    /// Distinguishes this app from the deleted ones that had its client ID. `None` for the first app with an ID.
    pub(crate) fn instance(&self) -> Option<[u8; 16]> {
        self.creation.filter(|_| self.is_id_reused == Some(true))
    }

    /// Returns true if the client receives logout tokens without a `sid`, which end all sessions of a user.
    pub(crate) fn accepts_subject_logout(&self) -> bool {
        self.backchannel_logout_uri.is_some() && self.backchannel_logout_session_required != Some(true)
    }

    /// Returns true if only the client can know its credentials. A supplied secret may be embedded in a desktop or
    /// mobile app, where any user can read it. Such apps are recognized by their redirect URIs. A secret generated
    /// here is not part of any distributed app.
    pub fn has_private_credentials(&self) -> bool {
        let is_given = self.has_given_secret == Some(true) && self.auth_method.has_secret();
        self.is_confidential()
            && !(is_given && self.redirect_uris.iter().any(|uri| is_loopback_or_private_scheme(uri)))
    }

    /// The allowed scopes that a request without a `scope` parameter asks for. A concurrent edit can leave a scope in
    /// `default_scopes` that is no longer allowed, so the two lists are intersected.
    pub(crate) fn scopes_by_default(&self) -> impl Iterator<Item = &str> {
        let is_default = |name: &&String| self.default_scopes.as_ref().is_none_or(|defaults| defaults.contains(name));
        self.scopes.iter().filter(is_default).map(String::as_str)
    }

    /// Returns true if the client has to use PKCE (RFC 7636).
    pub fn needs_pkce(&self) -> bool {
        let is_exempt = self.pkce_exempt == Some(true);
        let is_optional = self.has_private_credentials() && self.pkce_optional == Some(true);
        // FAPI 2.0 requires PKCE, so it overrides both exceptions.
        !(is_exempt || is_optional) || self.fapi2 == Some(true)
    }

    /// Returns true if tokens are bound to the client's certificate (RFC 8705), unless the client proves another key.
    pub(crate) fn binds_to_certificate(&self) -> bool {
        self.tls_client_certificate_bound_access_tokens == Some(true) || self.fapi2 == Some(true)
    }

    /// Whether the client's tokens are always bound to a key or a certificate.
    pub(crate) fn binds_tokens(&self) -> bool {
        self.dpop_bound_access_tokens == Some(true) || self.binds_to_certificate()
    }

    /// Returns true if the client may learn from its claims that a user is in this group.
    pub fn may_see_group(&self, group: &str) -> bool {
        let Some(visible) = self.token_groups.as_ref() else { return true };
        visible.iter().any(|name| match name.strip_suffix('*') {
            Some(prefix) => group.starts_with(prefix),
            None => group == name,
        })
    }

    /// The names that the profile expects in the client's certificate, with their fields.
    pub(crate) fn certificate_names(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let names = [
            ("tls_client_auth_subject_dn", &self.tls_client_auth_subject_dn),
            ("tls_client_auth_san_dns", &self.tls_client_auth_san_dns),
            ("tls_client_auth_san_uri", &self.tls_client_auth_san_uri),
            ("tls_client_auth_san_ip", &self.tls_client_auth_san_ip),
            ("tls_client_auth_san_email", &self.tls_client_auth_san_email),
        ];
        names.into_iter().filter_map(|(field, name)| Some((field, name.as_deref()?)))
    }

    /// The name that the client's certificate must have, if the profile names exactly one.
    pub(crate) fn certificate_name(&self) -> Option<(&'static str, &str)> {
        let mut names = self.certificate_names();
        names.next().filter(|_| names.next().is_none())
    }
}

impl CollectionValue for Client {
    const COLLECTION: Collection = Collection(1);
    const NAME: &'static str = "clients";
    const HIDDEN_BY: Option<Collection> = Some(status::CLIENTS);

    fn check(&self) -> Result<(), Invalid> {
        table::check_limits(self)
    }
}

/// Lists of words that are separated by spaces, as in the `scope` parameter.
mod words {
    use std::collections::BTreeSet;

    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(words: &BTreeSet<String>, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&words.iter().map(String::as_str).collect::<Vec<_>>().join(" "))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeSet<String>, D::Error> {
        let text = String::deserialize(deserializer)?;
        Ok(text.split(' ').filter(|word| !word.is_empty()).map(str::to_owned).collect())
    }
}

/// A JSON value that is stored as text.
pub(super) mod json_text {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use serde_json::Value;

    pub fn serialize<S: Serializer>(text: &Option<String>, serializer: S) -> Result<S::Ok, S::Error> {
        let value = text.as_deref().and_then(|text| serde_json::from_str::<Value>(text).ok());
        value.serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
        Ok(Option::<Value>::deserialize(deserializer)?.map(|value| value.to_string()))
    }
}
