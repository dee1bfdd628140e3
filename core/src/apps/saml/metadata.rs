//! The identity provider's endpoints and metadata for one app.

use super::claims::{NameIdSource, TRANSIENT_FORMAT};
use super::xml::{Element, key_info};
use super::{POST_BINDING, PROTOCOL_NAMESPACE};
use crate::request::{Context, Outcome, Question};
use crate::state::{AppProtocol, DataKey, SamlCertificate, View};
use crate::uri;

pub(super) const REDIRECT_BINDING: &str = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Redirect";

/// The identity provider's URLs for one app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoints {
    /// The entity ID, which is also the URL of the metadata.
    pub entity_id: String,
    /// The single sign-on service.
    pub sso: String,
    /// The URL that starts an IdP-initiated sign-in.
    pub login: String,
    /// The URL of the signing certificate.
    pub certificate: String,
}

impl Endpoints {
    /// The URLs below this issuer URL.
    pub fn new(issuer: &str, app: &str) -> Endpoints {
        let url = |path: &str| format!("{}/saml/{}/{path}", issuer.trim_end_matches('/'), uri::encode(app));
        Endpoints {
            entity_id: url("metadata"),
            sso: url("sso"),
            login: url("login"),
            certificate: url("certificate"),
        }
    }
}

/// The public description of the identity provider for one app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdentityProvider {
    /// The metadata document.
    pub metadata: String,
    /// The certificates in the metadata in PEM format, the signing certificate first.
    pub certificates: Vec<String>,
    /// The SHA-256 fingerprint of the signing certificate.
    pub fingerprint: String,
}

impl IdentityProvider {
    /// `None` if there is no such SAML app, or if its signing certificate is missing.
    pub fn for_app(view: &View, app: &str) -> Option<IdentityProvider> {
        let (client, assigned) = (view.app_using(AppProtocol::Saml, app)?, view.app_certificates(app)?);
        let fingerprint = view.get::<SamlCertificate>(&assigned.signing)?.fingerprint();
        let certificates: Vec<&SamlCertificate> = assigned.ids().filter_map(|id| view.get(id)).collect();
        let endpoints = Endpoints::new(&view.config.issuer, app);
        let key = |certificate: &&SamlCertificate| {
            Element::new("md:KeyDescriptor").attribute("use", "signing").child(key_info(&certificate.der))
        };
        let service = |binding: &str| {
            Element::new("md:SingleSignOnService").attribute("Binding", binding).attribute("Location", &endpoints.sso)
        };
        let formats =
            NameIdSource::for_client(client).map(NameIdSource::format).into_iter().chain([TRANSIENT_FORMAT]);
        let descriptor = Element::new("md:IDPSSODescriptor")
            .attribute("protocolSupportEnumeration", PROTOCOL_NAMESPACE)
            .attribute("WantAuthnRequestsSigned", "false")
            .children(certificates.iter().map(key))
            .children(formats.map(|format| Element::new("md:NameIDFormat").text(format)))
            .children([REDIRECT_BINDING, POST_BINDING].map(service));
        let root = Element::new("md:EntityDescriptor").attribute("entityID", &endpoints.entity_id).child(descriptor);
        let certificates = certificates.into_iter().map(SamlCertificate::pem).collect();
        Some(IdentityProvider { metadata: root.to_canonical_xml(), certificates, fingerprint })
    }
}

/// Reads [`IdentityProvider::for_app`], and asks peers about an app that is unknown here.
#[derive(Debug)]
pub struct ReadIdentityProvider {
    /// The app's client ID.
    pub app: String,
}

impl Question for ReadIdentityProvider {
    type Answer = Option<IdentityProvider>;

    const NAME: &'static str = "read_identity_provider";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        match IdentityProvider::for_app(on.state, &self.app) {
            Some(provider) => Outcome::answer(Some(provider)),
            None => Outcome::Missing(on.state.newer_lookup(DataKey::Client(self.app.clone())), None),
        }
    }
}
