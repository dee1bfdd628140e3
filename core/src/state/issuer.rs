//! Trusted issuers: their tokens let programs of another system get tokens here without a secret, and resource servers can introspect
//! tokens of another cluster.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::client::json_text;
use super::text::{MAX_URI_BYTES, check_name, check_text};
use super::{Collection, Member, Plain};
use crate::fault::Invalid;

/// Subjects of one issuer.
const MAX_SUBJECTS: usize = 256;
/// Bytes of its keys.
const MAX_JWKS_BYTES: usize = 16 << 10;

/// An outside issuer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
pub struct TrustedIssuer {
    /// `iss` of its tokens.
    #[n(0)]
    pub issuer: String,
    /// Where it publishes its keys.
    #[n(1)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jwks_uri: Option<String>,
    /// Its keys, as JSON, if they are not at an address.
    #[n(2)]
    #[serde(skip_serializing_if = "Option::is_none", with = "json_text")]
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    pub jwks: Option<String>,
    /// `aud` of its tokens; if absent, our own issuer.
    #[n(3)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub audience: Option<String>,
    /// Maps a `sub` of this issuer to the client whose tokens it gets. A star at the end of a `sub` matches any rest.
    #[n(4)]
    #[cbor(default)]
    pub subjects: BTreeMap<String, String>,
    /// Whether `/introspect` tells about its tokens.
    #[n(5)]
    #[cbor(default)]
    pub introspected: bool,
}

impl TrustedIssuer {
    /// Whether this subject gets tokens for a client.
    pub fn vouches(&self, subject: &str, client: &str) -> bool {
        let fits = |pattern: &str| match pattern.strip_suffix('*') {
            Some(beginning) => subject.starts_with(beginning),
            None => subject == pattern,
        };
        self.subjects.iter().any(|(pattern, for_client)| for_client == client && fits(pattern))
    }
}

impl Member for TrustedIssuer {
    const COLLECTION: Collection = Collection(20);
    const NAME: &'static str = "trusted_issuers";

    fn check(&self) -> Result<(), Invalid> {
        check_text("issuer", &self.issuer, MAX_URI_BYTES)?;
        if self.issuer.is_empty() {
            return Err(Invalid::new("issuer", "the iss of its tokens is needed"));
        }
        if self.jwks.is_some() == self.jwks_uri.is_some() {
            return Err(Invalid::new("jwks_uri", "its keys are needed: in jwks, or at an address"));
        }
        check_text("jwks_uri", self.jwks_uri.as_deref().unwrap_or_default(), MAX_URI_BYTES)?;
        check_text("jwks", self.jwks.as_deref().unwrap_or_default(), MAX_JWKS_BYTES)?;
        check_text("audience", self.audience.as_deref().unwrap_or_default(), MAX_URI_BYTES)?;
        if self.subjects.len() > MAX_SUBJECTS {
            return Err(Invalid::new("subjects", format!("at most {MAX_SUBJECTS}")));
        }
        if self.subjects.contains_key("*") || self.subjects.contains_key("") {
            return Err(Invalid::new(
                "subjects",
                "a subject names somebody: `*` alone would let in whoever that issuer knows",
            ));
        }
        let texts = self.subjects.iter().flat_map(|(subject, client)| [subject, client]);
        texts.into_iter().try_for_each(|text| check_text("subjects", text, 256))
    }
}

impl Plain for TrustedIssuer {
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
