//! The signing certificates of the SAML identity provider, under `/api/admin/saml-certificates`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::page::PageItem;

/// A certificate and the apps that use it. No response contains its private key.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SamlCertificateInfo {
    /// The certificate's ID: the first 16 hexadecimal digits of its fingerprint.
    pub id: String,
    /// The SHA-256 fingerprint.
    pub fingerprint: String,
    /// The certificate in PEM format.
    pub pem: String,
    /// When the certificate was created, in Unix seconds.
    pub created: u64,
    /// When the certificate expires, in Unix seconds.
    pub expires: u64,
    /// Whether the certificate should be replaced. It is `expiring` during its last 90 days.
    #[schemars(extend("enum" = ["valid", "expiring", "expired", "compromised"]))]
    pub status: String,
    /// The client IDs of the apps whose responses it signs.
    pub signs_for: Vec<String>,
    /// The client IDs of the apps whose metadata lists it as a second certificate.
    pub published_for: Vec<String>,
}

impl PageItem for SamlCertificateInfo {
    fn id(&self) -> &str {
        &self.id
    }
}
