//! The life cycle of signing certificates: creation, rollover per app, and deletion.
//!
//! Every write of an app's certificates also writes those certificates again. A write survives a concurrent removal,
//! so an app never loses its key because another node deleted it as unused.

use std::time::Duration;

use serde_json::json;

use super::x509;
use crate::compact::CollectTree;
use crate::config::MAX_SAML_CERTIFICATES;
use crate::crypto::JwsAlgorithm;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, EarlyExit, Refusal, Work};
use crate::state::{
    AppCertificates, AppProtocol, CellId, Client, CollectionValue, SamlCertificate, View, WriteKind, status,
};

const LIFETIME: Duration = Duration::from_secs(3653 * 24 * 3600);
/// A certificate is valid from this long before its creation, for service providers whose clocks are behind.
const BACKDATING: Duration = Duration::from_secs(24 * 3600);
const RESOURCE_NAME: &str = "SAML certificate";
const CERTIFICATE_FIELD: &str = "certificate";

/// Creates a key and its certificate, and returns the certificate's ID. Existing apps do not use it yet.
#[derive(Debug)]
pub struct CreateSamlCertificate;

/// Deletes a certificate that no app uses.
#[derive(Debug)]
pub struct DeleteSamlCertificate {
    /// The certificate's ID.
    pub id: String,
}

/// Marks a certificate as compromised, permanently. Apps that sign with it keep working, but no other app can get it.
#[derive(Debug)]
pub struct MarkCertificateCompromised {
    /// The certificate's ID.
    pub id: String,
}

/// Performs one step of an app's certificate rollover.
#[derive(Debug)]
pub struct SetAppCertificate {
    /// The app's client ID.
    pub app: String,
    /// The certificate's ID.
    pub certificate: String,
    /// What happens to the certificate.
    pub step: CertificateStep,
}

/// A step of a rollover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateStep {
    /// Lists the certificate in the app's metadata, after the signing certificate.
    Publish,
    /// Signs with the certificate. The previous one stays in the metadata, unless it is compromised.
    Activate,
    /// Removes the certificate from the app's metadata.
    Unpublish,
}

impl CertificateStep {
    /// All steps, in the order of a rollover.
    pub const ALL: [CertificateStep; 3] = [Self::Publish, Self::Activate, Self::Unpublish];

    /// The name in forms and audit entries.
    pub fn name(self) -> &'static str {
        match self {
            CertificateStep::Publish => "publish",
            CertificateStep::Activate => "activate",
            CertificateStep::Unpublish => "unpublish",
        }
    }
}

impl Decision for CreateSamlCertificate {
    type Value = String;
    type Fault = Refusal;

    const NAME: &'static str = "create_saml_certificate";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<String> {
        generate_certificate(on)
    }
}

fn generate_certificate(on: &Context<'_>) -> DecisionResult<String> {
    if on.state.ids(SamlCertificate::COLLECTION, "").count() >= MAX_SAML_CERTIFICATES {
        let problem =
            format!("the cluster already has {MAX_SAML_CERTIFICATES} SAML certificates: delete an unused one");
        return Err(Refusal::invalid(CERTIFICATE_FIELD, problem).into());
    }
    let private_key = on.known.rsa_key().ok_or(EarlyExit::Work(Work::GenerateRsaKey))?;
    let (created, expires) = (on.now.wall, on.now.wall.after(LIFETIME));
    let key = on.crypto.jws.signing_key(JwsAlgorithm::Rs256, private_key);
    let der = key.and_then(|key| {
        x509::create_self_signed(&*key, *on.crypto.bytes(), [created.before(BACKDATING), expires]).ok()
    });
    let der = der.ok_or_else(|| Refusal::invalid(CERTIFICATE_FIELD, "this node cannot create an RSA certificate"))?;
    let certificate = SamlCertificate { private_key: private_key.to_vec(), der, created, expires };
    Ok((certificate.id(), vec![Change::put(certificate.id(), &certificate)?]))
}

/// Gives a new SAML app the newest certificate that is neither compromised nor about to expire, or else a new one.
pub(crate) fn assign_certificate(
    on: &Context<'_>,
    app: &str,
    client: &Client,
) -> Result<Vec<Change>, EarlyExit<Refusal>> {
    if client.protocol() != AppProtocol::Saml {
        return Ok(Vec::new());
    }
    let usable = on.state.all::<SamlCertificate>("").filter(|(id, certificate)| {
        !on.state.is_certificate_compromised(id) && !certificate.expires_soon(on.now.wall)
    });
    let (signing, mut changes) = match usable.max_by_key(|(_, certificate)| certificate.created) {
        Some((id, _)) => (id.to_string(), Vec::new()),
        None => generate_certificate(on)?,
    };
    changes.extend(store_app_certificates(
        on.state,
        app,
        &AppCertificates { signing, published: None, creation: client.creation },
    )?);
    Ok(changes)
}

fn store_app_certificates(view: &View, app: &str, certificates: &AppCertificates) -> Result<Vec<Change>, Refusal> {
    let rewrite = |id: &str| {
        Some(Change::Put(CellId::of::<SamlCertificate>(id), view.value(SamlCertificate::COLLECTION, id)?.clone()))
    };
    let mut changes = vec![Change::put(app, certificates)?];
    // Writing the certificates again makes them survive a concurrent deletion.
    changes.extend(certificates.ids().filter_map(rewrite));
    Ok(changes)
}

fn require_certificate(view: &View, id: &str) -> Result<(), Refusal> {
    view.get::<SamlCertificate>(id).map(drop).ok_or_else(|| Refusal::not_found(RESOURCE_NAME, id))
}

impl Decision for DeleteSamlCertificate {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "delete_saml_certificate";

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        require_certificate(on.state, &self.id)?;
        let dependents = on.state.saml_apps().filter(|(_, certificates)| certificates.ids().any(|id| id == self.id));
        let apps = dependents.map(|(app, _)| app).collect::<Vec<_>>().join(", ");
        if !apps.is_empty() {
            let problem = format!("these apps still sign with the certificate or publish it: {apps}");
            return Err(Refusal::invalid(CERTIFICATE_FIELD, problem).into());
        }
        Ok(((), vec![Change::remove::<SamlCertificate>(&self.id)]))
    }
}

impl Decision for MarkCertificateCompromised {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "mark_saml_certificate";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        require_certificate(on.state, &self.id)?;
        let is_new = !on.state.is_certificate_compromised(&self.id);
        Ok(((), is_new.then(|| Change::deny(status::SAML_CERTIFICATES, &self.id)).into_iter().collect()))
    }
}

impl Decision for SetAppCertificate {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_app_certificate";

    fn subject(&self) -> String {
        self.app.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        [(CERTIFICATE_FIELD.into(), json!(self.certificate)), ("step".into(), json!(self.step.name()))].collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (view, id) = (on.state, self.certificate.as_str());
        let client = view.app_using(AppProtocol::Saml, &self.app);
        let creation = client.ok_or_else(|| Refusal::not_found("SAML app", &self.app))?.creation;
        let refuse = |problem: &str| Err(Refusal::invalid(CERTIFICATE_FIELD, problem).into());
        let current = view.app_certificates(&self.app);
        let signing = current.map(|current| current.signing.as_str());
        let published = current.and_then(|current| current.published.as_deref());
        // An app can unpublish a certificate even if that certificate is missing.
        if published != Some(id) || self.step != CertificateStep::Unpublish {
            require_certificate(view, id)?;
        }
        let (signing, published) = match (self.step, signing) {
            (CertificateStep::Unpublish, Some(signing)) if signing == id => {
                return refuse("the app signs with this certificate: activate another one first");
            }
            (CertificateStep::Unpublish, Some(signing)) if published == Some(id) => (signing, None),
            (CertificateStep::Unpublish, _) => return Ok(((), Vec::new())),
            _ if signing == Some(id) => return Ok(((), Vec::new())),
            _ if view.is_certificate_compromised(id) => {
                return refuse("this certificate is marked as compromised: create a new one");
            }
            (CertificateStep::Publish, _) if published == Some(id) => return Ok(((), Vec::new())),
            (CertificateStep::Publish, Some(_)) if published.is_some() => {
                return refuse("the app already publishes a second certificate: unpublish it first");
            }
            (CertificateStep::Publish, Some(signing)) => (signing, Some(id)),
            (CertificateStep::Publish | CertificateStep::Activate, previous) => {
                let is_kept =
                    |id: &&str| !view.is_certificate_compromised(id) && require_certificate(view, id).is_ok();
                (id, previous.filter(is_kept))
            }
        };
        let next = AppCertificates { signing: signing.into(), published: published.map(Into::into), creation };
        Ok(((), store_app_certificates(view, &self.app, &next)?))
    }
}
