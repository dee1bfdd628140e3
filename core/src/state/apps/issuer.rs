//! Trusted external issuers. Their tokens let workloads obtain tokens here without a secret, and let resource servers
//! introspect another cluster's tokens.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::client::json_text;
use crate::fault::Invalid;
use crate::state::text::{MAX_URI_BYTES, check_name, check_text};
use crate::state::{Collection, CollectionValue, CrudCollection};

/// The maximum number of subjects per issuer.
const MAX_SUBJECTS: usize = 256;
/// The maximum size of an issuer's JWK Set.
const MAX_JWKS_BYTES: usize = 16 << 10;

/// An external token issuer that this server trusts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
pub struct TrustedIssuer {
    /// The `iss` claim of the issuer's tokens.
    #[n(0)]
    pub issuer: String,
    /// The URL of the issuer's JWK Set.
    #[n(1)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jwks_uri: Option<String>,
    /// The issuer's JWK Set, as an alternative to `jwks_uri`.
    #[n(2)]
    #[serde(skip_serializing_if = "Option::is_none", with = "json_text")]
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    pub jwks: Option<String>,
    /// The required `aud` claim of the issuer's tokens. Defaults to this server's issuer URL.
    #[n(3)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub audience: Option<String>,
    /// Maps each `sub` in the issuer's tokens to the client for which that subject may obtain tokens. A trailing `*`
    /// matches any suffix.
    #[n(4)]
    #[cbor(default)]
    pub subjects: BTreeMap<String, String>,
    /// Whether `/introspect` accepts the issuer's tokens.
    #[n(5)]
    #[cbor(default)]
    pub introspected: bool,
}

impl TrustedIssuer {
    /// Whether this subject gets tokens for a client.
    pub(crate) fn allows_subject(&self, subject: &str, client: &str) -> bool {
        let matches = |pattern: &str| match pattern.strip_suffix('*') {
            Some(prefix) => subject.starts_with(prefix),
            None => subject == pattern,
        };
        self.subjects.iter().any(|(pattern, for_client)| for_client == client && matches(pattern))
    }
}

impl CollectionValue for TrustedIssuer {
    const COLLECTION: Collection = Collection(20);
    const NAME: &'static str = "trusted_issuers";

    fn check(&self) -> Result<(), Invalid> {
        check_text("issuer", &self.issuer, MAX_URI_BYTES)?;
        if self.issuer.is_empty() {
            return Err(Invalid::new("issuer", "must be set to the iss claim of the issuer's tokens"));
        }
        if self.jwks.is_some() == self.jwks_uri.is_some() {
            return Err(Invalid::new(
                "jwks_uri",
                "set exactly one of jwks and jwks_uri to provide the issuer's public keys",
            ));
        }
        check_text("jwks_uri", self.jwks_uri.as_deref().unwrap_or_default(), MAX_URI_BYTES)?;
        check_text("jwks", self.jwks.as_deref().unwrap_or_default(), MAX_JWKS_BYTES)?;
        check_text("audience", self.audience.as_deref().unwrap_or_default(), MAX_URI_BYTES)?;
        if self.subjects.len() > MAX_SUBJECTS {
            return Err(Invalid::new("subjects", format!("must contain at most {MAX_SUBJECTS} items")));
        }
        if self.subjects.contains_key("*") || self.subjects.contains_key("") {
            return Err(Invalid::new(
                "subjects",
                "a subject must not be empty or `*` alone, which would match every subject of that issuer",
            ));
        }
        let texts = self.subjects.iter().flat_map(|(subject, client)| [subject, client]);
        texts.into_iter().try_for_each(|text| check_text("subjects", text, 256))
    }
}

impl CrudCollection for TrustedIssuer {
    const NOUN: &'static str = "trusted-issuer";

    fn check_id(id: &str) -> Result<(), Invalid> {
        check_name("trusted-issuer", id)
    }

    fn sample(number: u64) -> TrustedIssuer {
        TrustedIssuer {
            issuer: format!("https://issuer-{number}.example"),
            jwks_uri: Some(format!("https://issuer-{number}.example/jwks")),
            ..TrustedIssuer::default()
        }
    }
}
