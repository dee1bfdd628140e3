//! The page on which an administrator rolls over a SAML app's certificate.

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use symbolon_api::saml::SamlCertificateInfo;
use symbolon_core::apps::saml::{CertificateStep, CreateSamlCertificate, DeleteSamlCertificate, SetAppCertificate};
use symbolon_core::request::{Receipt, Refusal};
use symbolon_core::state::{AppProtocol, SamlCertificate};
use symbolon_core::time::Wall;
use symbolon_http::admin::saml::describe_certificate;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, FormFields, PathParams, WaitParams};
use symbolon_http::pages::response::{reject_form, render};

use super::launch_url::path_segment;
use super::settings::app_not_found;
use crate::Console;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

pub(super) fn routes() -> Routes {
    Routes::new().route(
        "/ui/apps/{id}/certificate",
        get(show, Requirement::VIEW).post(submit, Requirement::CHANGE.with_fresh_sign_in()),
    )
}

#[derive(Template)]
#[template(path = "console/app-certificate.html")]
struct CertificatePage<'a> {
    frame: Frame,
    segment: &'a str,
    name: &'a str,
    rows: Vec<Row<'a>>,
    problem: &'a str,
}

struct Row<'a> {
    info: SamlCertificateInfo,
    expires: Wall,
    /// The style and the text of each badge.
    badges: Vec<(&'static str, SafeHtml<'a>)>,
    /// The form field and the label of each button.
    actions: Vec<(&'static str, SafeHtml<'a>)>,
}

impl<'a> Row<'a> {
    fn new(texts: &'a Texts, app: &str, info: SamlCertificateInfo, can_publish: bool) -> Row<'a> {
        let text = &texts.saml;
        let has_app = |apps: &[String]| apps.iter().any(|other| other == app);
        let (signs, is_published) = (has_app(&info.signs_for), has_app(&info.published_for));
        let is_unused = info.signs_for.is_empty() && info.published_for.is_empty();
        let is_eligible = !signs && info.status != "compromised";
        let badges = [
            (signs, "ok", text.signing()),
            (is_published, "ok", text.published()),
            (is_unused, "off", text.unused()),
            (!signs && !is_published && !is_unused, "off", text.other_apps()),
            (info.status == "expiring", "warn", text.expiring()),
            (info.status == "expired", "bad", text.expired()),
            (info.status == "compromised", "bad", text.compromised()),
        ];
        let actions = [
            (is_eligible && can_publish, CertificateStep::Publish.name(), text.publish()),
            (is_eligible, CertificateStep::Activate.name(), text.activate()),
            (is_published, CertificateStep::Unpublish.name(), text.unpublish()),
            (is_unused, "delete", text.delete()),
        ];
        let if_applicable =
            |(applies, name, label): (bool, &'static str, SafeHtml<'a>)| applies.then_some((name, label));
        Row {
            expires: Wall::from_seconds(info.expires),
            badges: badges.into_iter().filter_map(if_applicable).collect(),
            actions: actions.into_iter().filter_map(if_applicable).collect(),
            info,
        }
    }
}

fn render_page(console: &Console, id: &str, query: &str, problem: &str) -> Response {
    let view = console.view();
    let Some(client) = view.app_using(AppProtocol::Saml, id) else { return app_not_found(console) };
    let can_publish = view.app_certificates(id).is_some_and(|assigned| assigned.published.is_none());
    let all =
        view.all::<SamlCertificate>("").map(|(key, it)| describe_certificate(&view, key, it, console.app.now()));
    let mut rows: Vec<Row<'_>> = all.map(|info| Row::new(&console.app.text, id, info, can_publish)).collect();
    rows.sort_by_key(|row| std::cmp::Reverse(row.info.created));
    let frame = console.frame(MenuItem::Apps, query);
    let page = CertificatePage { frame, segment: &path_segment(id), name: &client.name, rows, problem };
    if problem.is_empty() { render(&page) } else { reject_form(&page) }
}

async fn show(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    render_page(&console, &id, &query.unwrap_or_default(), "")
}

async fn submit(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    if console.view().app_using(AppProtocol::Saml, &id).is_none() {
        return Ok(app_not_found(&console));
    }
    let form = read::form(request.into_body()).await?;
    Ok(match apply(&console, &id, &form).await {
        Ok(receipt) => {
            console.redirect_with_notice(&format!("/ui/apps/{}/certificate", path_segment(&id)), "saved", &receipt)
        }
        Err(error) => render_page(&console, &id, "", &error.message),
    })
}

async fn apply(console: &Console, app: &str, form: &FormFields) -> Result<Receipt, ApiError> {
    let wait = WaitParams::default();
    if form.get("create").is_some() {
        return Ok(console.apply_change(CreateSamlCertificate, &wait).await?.1);
    }
    if let Some(id) = form.get("delete") {
        return Ok(console.apply_change(DeleteSamlCertificate { id: id.to_owned() }, &wait).await?.1);
    }
    let chosen = CertificateStep::ALL.into_iter().find_map(|step| Some((step, form.get(step.name())?.to_owned())));
    let (step, certificate) = chosen.ok_or_else(|| Refusal::not_found("SAML certificate", ""))?;
    Ok(console.apply_change(SetAppCertificate { app: app.to_owned(), certificate, step }, &wait).await?.1)
}
