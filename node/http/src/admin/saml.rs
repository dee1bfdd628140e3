//! SAML certificates: their list, creation and deletion, and the steps of an app's rollover.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use serde_json::{Map, Value, json};
use symbolon_api::saml::SamlCertificateInfo;
use symbolon_core::apps::saml::{
    CertificateStep, CreateSamlCertificate, DeleteSamlCertificate, MarkCertificateCompromised, SetAppCertificate,
    attribute_warnings,
};
use symbolon_core::request::Refusal;
use symbolon_core::state::{AppCertificates, Client, SamlCertificate, View};
use symbolon_core::time::Wall;
use symbolon_recipes::protocols::request::merge_metadata;

use super::page::Page;
use super::routing::{Routes, describe_action};
use super::{apply_change, not_found, with_receipt};
use crate::api_schema::response;
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{Params, PathParams, WaitParams};

const METADATA_FIELD: &str = "saml_metadata";

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/saml-certificates")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists the SAML certificates, with the apps that use them.")
                .paginated("certificates", response::<SamlCertificateInfo>())
        })
        .post(create, Requirement::CHANGE, |op| {
            op.summary("Creates a SAML certificate. New apps use it, and existing apps keep theirs.")
                .with_receipt(201, response::<SamlCertificateInfo>())
        })
        .at("/api/admin/saml-certificates/{id}")
        .delete(remove, Requirement::CHANGE, describe_action("Deletes a SAML certificate that no app uses."))
        .at("/api/admin/saml-certificates/{id}/compromised")
        .put(
            mark_compromised,
            Requirement::CHANGE,
            describe_action("Marks a SAML certificate as compromised, permanently."),
        )
        .at("/api/admin/clients/{id}/certificates/{certificate}")
        .put(publish, Requirement::CHANGE, describe_action("Adds a second certificate to a SAML app's metadata."))
        .delete(
            unpublish,
            Requirement::CHANGE,
            describe_action("Removes the second certificate from a SAML app's metadata."),
        )
        .at("/api/admin/clients/{id}/certificates/{certificate}/activate")
        .post(activate, Requirement::CHANGE, describe_action("Signs a SAML app's responses with this certificate."))
}

/// Replaces the `saml_metadata` document in a client's profile with its fields. Fields in the profile take precedence.
pub(super) fn import_metadata(profile: &mut Map<String, Value>, stored: Option<&Client>) -> Result<(), Refusal> {
    let document = match profile.remove(METADATA_FIELD) {
        None | Some(Value::Null) => return Ok(()),
        Some(Value::String(document)) => document,
        Some(_) => return Err(Refusal::invalid(METADATA_FIELD, "must be a string")),
    };
    merge_metadata(profile, &document, &json!(stored)).map_err(|problem| Refusal::invalid(METADATA_FIELD, problem))
}

/// The warning about attributes that an app requests and does not receive.
pub(super) fn attribute_warning(client: &Client) -> Option<String> {
    Some(attribute_warnings(client).join(" ")).filter(|warning| !warning.is_empty())
}

pub fn describe_certificate(view: &View, id: &str, certificate: &SamlCertificate, now: Wall) -> SamlCertificateInfo {
    let apps = |uses: &dyn Fn(&AppCertificates) -> bool| {
        view.saml_apps().filter(|(_, assigned)| uses(assigned)).map(|(app, _)| app.to_owned()).collect()
    };
    let status = if view.is_certificate_compromised(id) {
        "compromised"
    } else if certificate.expires <= now {
        "expired"
    } else if certificate.expires_soon(now) {
        "expiring"
    } else {
        "valid"
    };
    SamlCertificateInfo {
        id: id.to_owned(),
        fingerprint: certificate.fingerprint(),
        pem: certificate.pem(),
        created: certificate.created.seconds(),
        expires: certificate.expires.seconds(),
        status: status.to_owned(),
        signs_for: apps(&|assigned| assigned.signing == id),
        published_for: apps(&|assigned| assigned.published.as_deref() == Some(id)),
    }
}

async fn list(State(app): State<Arc<App>>, _: Admin, page: Page) -> Response {
    let view = app.handle.view();
    let all = view.all::<SamlCertificate>(&page.query.after);
    page.respond("certificates", all.map(|(id, certificate)| describe_certificate(&view, id, certificate, app.now())))
}

async fn create(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let (id, receipt) = commit_change(&app, admin, CreateSamlCertificate, &wait).await?;
    let view = app.handle.view();
    let certificate = view.get(&id).ok_or_else(|| not_found("SAML certificate", &id))?;
    Ok((StatusCode::CREATED, with_receipt(describe_certificate(&view, &id, certificate, app.now()), &receipt))
        .into_response())
}

async fn remove(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, DeleteSamlCertificate { id }, &wait).await
}

async fn mark_compromised(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, MarkCertificateCompromised { id }, &wait).await
}

async fn publish(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((id, certificate)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, SetAppCertificate { app: id, certificate, step: CertificateStep::Publish }, &wait).await
}

async fn activate(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((id, certificate)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, SetAppCertificate { app: id, certificate, step: CertificateStep::Activate }, &wait)
        .await
}

async fn unpublish(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((id, certificate)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, SetAppCertificate { app: id, certificate, step: CertificateStep::Unpublish }, &wait)
        .await
}
