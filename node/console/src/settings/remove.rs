//! Removes the mail server, the directory, a provider or an integration, after a confirmation.

use axum::response::IntoResponse;
use hyper::Method;
use symbolon_core::request::SideEffect;
use symbolon_core::state::SectionName;
use symbolon_http::admin;
use symbolon_http::middleware::read::{PathParams, WaitParams};
use symbolon_http::pages::response::{reject_form, render};

use super::form::{Integration, SettingsArea, SettingsForm};
use super::{PageResult, providers};
use crate::Console;
use crate::confirmation::ConfirmActionPage;
use crate::frame::MenuItem;
use crate::routing::{Requirement, Routes, get};

pub(super) fn routes() -> Routes {
    let section = |area| {
        let handler = move |console: Console, method: Method| remove(console, method, SettingsForm::for_area(area));
        get(handler, Requirement::VIEW.with_fresh_sign_in()).post(handler, Requirement::CHANGE.with_fresh_sign_in())
    };
    Routes::new()
        .route("/ui/settings/mail/remove", section(SettingsArea::Mail))
        .route("/ui/settings/directory/remove", section(SettingsArea::Directory))
        .route(
            "/ui/settings/providers/{name}/remove",
            get(remove_provider, Requirement::VIEW.with_fresh_sign_in())
                .post(remove_provider, Requirement::CHANGE.with_fresh_sign_in()),
        )
}

async fn remove_provider(console: Console, method: Method, PathParams(name): PathParams) -> PageResult {
    let form = providers::existing_form(&console, name)?;
    remove(console, method, form).await
}

pub(super) async fn remove(console: Console, method: Method, form: SettingsForm) -> PageResult {
    if method != Method::POST {
        return Ok(render(&confirmation_page(&console, &form, String::new())));
    }
    let admin = console.authorized_admin(&console.path).map_err(IntoResponse::into_response)?;
    Ok(
        match admin::settings::remove(&console.app, admin, &form.section(), &WaitParams::default().or_page_default())
            .await
        {
            Ok(receipt) => console.redirect_with_notice(form.area.path(), "deleted", &receipt),
            Err(error) => reject_form(&confirmation_page(&console, &form, console.translate_error(error).message)),
        },
    )
}

fn confirmation_page<'a>(console: &'a Console, form: &SettingsForm, problem: String) -> ConfirmActionPage<'a> {
    let (text, frame) = (&console.app.text, console.frame(MenuItem::Settings, ""));
    let (headline, effect) = match form.area {
        SettingsArea::Mail => (text.settings_mail.remove(), text.settings_mail.remove_effect()),
        SettingsArea::Directory => (text.settings_directory.remove(), text.settings_directory.remove_effect()),
        SettingsArea::Integration(Integration::Provisioning) => {
            (text.settings_integration.target_remove(&form.name), text.settings_integration.target_remove_effect())
        }
        SettingsArea::Integration(Integration::Webhook) => {
            (text.settings_integration.webhook_remove(&form.name), text.settings_integration.webhook_remove_effect())
        }
        SettingsArea::Integration(Integration::ScimSource) => {
            (text.settings_integration.source_remove(&form.name), text.settings_integration.source_remove_effect())
        }
        _ => (text.settings_provider.remove(&form.name), text.settings_provider.remove_effect()),
    };
    let (back, texts) =
        (form.submit_path(), (headline, vec![effect], text.settings.remove_final(), text.settings.remove()));
    let mut page = ConfirmActionPage::new(frame, texts, &format!("{back}/remove"), &back, problem);
    if matches!(SectionName::parse(&form.section()), Some(SectionName::Upstream(_))) {
        page.choices = vec![
            (SideEffect::DisabledUsers, text.settings_provider.remove_disables()),
            (SideEffect::DetachedUsers, text.settings_provider.remove_detaches()),
        ];
    }
    page
}
