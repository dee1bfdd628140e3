//! The SAML identity provider's signing certificates, and the certificates that each app uses.

use std::fmt;
use std::time::Duration;

use minicbor::{Decode, Encode};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroize as _;

use crate::fault::Invalid;
use crate::state::text::{MAX_NAME_BYTES, check_text};
use crate::state::{AppProtocol, Collection, CollectionValue, View, status};
use crate::time::Wall;

/// Nodes raise an alarm this long before a certificate that an app signs with expires.
pub const SAML_EXPIRY_WARNING: Duration = Duration::from_secs(90 * 24 * 3600);

/// A self-signed certificate with its private key, stored under [`SamlCertificate::id`]. It never changes.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SamlCertificate {
    /// The RSA private key in PKCS #8 format.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub private_key: Vec<u8>,
    /// The X.509 certificate in DER format.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub der: Vec<u8>,
    /// When the certificate was created.
    #[n(2)]
    pub created: Wall,
    /// When the certificate expires.
    #[n(3)]
    pub expires: Wall,
}

/// The certificates of a SAML app, stored under its client ID. They are not part of the app's profile, so that a
/// concurrent edit of the profile cannot undo a rollover.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AppCertificates {
    /// The ID of the certificate that signs the app's responses.
    #[n(0)]
    pub signing: String,
    /// The ID of a second certificate that the app's metadata lists during a rollover.
    #[n(1)]
    pub published: Option<String>,
    /// [`crate::state::Client::creation`] of the app. A later app with the same ID has a different value.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub creation: Option<[u8; 16]>,
}

impl CollectionValue for SamlCertificate {
    const COLLECTION: Collection = Collection(56);
    const NAME: &'static str = "saml_certificates";
    const IS_SECRET: bool = true;

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl CollectionValue for AppCertificates {
    const COLLECTION: Collection = Collection(57);
    const NAME: &'static str = "app_certificates";

    fn check(&self) -> Result<(), Invalid> {
        self.ids().try_for_each(|id| check_text("certificate", id, MAX_NAME_BYTES))
    }
}

impl SamlCertificate {
    /// The first 16 hexadecimal digits of the fingerprint.
    pub fn id(&self) -> String {
        data_encoding::HEXLOWER.encode(&Sha256::digest(&self.der)[..8])
    }

    /// The SHA-256 fingerprint, in the format of `openssl x509 -fingerprint`.
    pub fn fingerprint(&self) -> String {
        Sha256::digest(&self.der)
            .chunks(1)
            .map(|byte| data_encoding::HEXUPPER.encode(byte))
            .collect::<Vec<_>>()
            .join(":")
    }

    /// The certificate in PEM format.
    pub fn pem(&self) -> String {
        // 48 bytes encode to the 64 characters per line that RFC 7468 requires.
        let lines: String = self.der.chunks(48).map(|line| data_encoding::BASE64.encode(line) + "\n").collect();
        let (begin, label) = ("-----BEGIN ", "CERTIFICATE-----\n");
        [begin, label, &lines, "-----END ", label].concat()
    }

    /// Whether the certificate has expired, or expires within [`SAML_EXPIRY_WARNING`].
    pub fn expires_soon(&self, now: Wall) -> bool {
        self.expires <= now.after(SAML_EXPIRY_WARNING)
    }
}

impl AppCertificates {
    /// The IDs of the certificates in the app's metadata, the signing certificate first.
    pub fn ids(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.signing.as_str()).chain(self.published.as_deref())
    }
}

impl View {
    /// The certificates of an existing SAML app.
    pub fn app_certificates(&self, app: &str) -> Option<&AppCertificates> {
        let client = self.app_using(AppProtocol::Saml, app)?;
        self.latest_matching(app, |certificates: &AppCertificates| certificates.creation == client.creation)
    }

    /// All SAML apps with their certificates, in the order of their IDs.
    pub fn saml_apps(&self) -> impl Iterator<Item = (&str, &AppCertificates)> {
        self.ids(AppCertificates::COLLECTION, "").filter_map(|app| Some((&**app, self.app_certificates(app)?)))
    }

    /// Whether an administrator has marked the certificate as compromised.
    pub fn is_certificate_compromised(&self, id: &str) -> bool {
        self.is_denied(status::SAML_CERTIFICATES, id)
    }
}

impl Drop for SamlCertificate {
    fn drop(&mut self) {
        self.private_key.zeroize();
    }
}

impl fmt::Debug for SamlCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SamlCertificate").field("id", &self.id()).finish_non_exhaustive()
    }
}
