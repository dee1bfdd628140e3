//! Preserves any console or account form that is refused until its user signs in again, or confirms a side effect.
//!
//! A handler only returns [`sign_in_and_return`]. This middleware then puts the encrypted form into the return URL,
//! whose page offers to submit it. A form that cannot travel in a URL stays in the browser: the user signs in in another
//! tab, and reloads this one.
//!
//! A form whose change lacks a confirmation is replaced by a page that asks for it, unless the form has a file or may
//! have a secret. Such a form must have a checkbox of its own.

use std::net::SocketAddr;
use std::sync::Arc;

use askama::Template;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::SET_COOKIE;
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method, StatusCode};
use symbolon_core::login::{InterruptedForm, Session};
use symbolon_core::request::{Context, WorkResults};

use crate::app::App;
use crate::commit::confirmation::RequestConfirmations;
use crate::middleware::error::{ApiError, accepts_html};
use crate::middleware::form_id::FORM_ID_FIELD;
use crate::middleware::read::{self, FormFields, MAX_FORM_BYTES};
use crate::pages::problem::{problem_page, reloadable_page, success_page, unavailable_page};
use crate::pages::response::render;
use crate::pages::{PageContext, Site};
use crate::session::{SignInRequired, from_cookie, read_session_cookie, sign_in_and_return};

/// The page that offers to submit a form. The console serves it, because it knows the labels of all forms.
pub const PAGE_PATH: &str = "/ui/resume";
/// The query with which the account page asks for the new password again.
pub(crate) const UNSAVED_PASSWORD_QUERY: &str = "unsaved=password";
/// The cookie with the secret that binds forms to the browser.
const COOKIE: &str = "symbolon_form";
/// The return URL must fit in a proxy's header buffer, and in the cookie of a sign-in at an upstream provider.
const MAX_ENCRYPTED_CHARS: usize = 2000;

#[derive(Template)]
#[template(path = "confirm-effect.html")]
struct ConfirmEffectPage {
    site: Site,
    form: InterruptedForm,
    effect: &'static str,
    consequence: String,
}

/// The middleware. The routes that it wraps must reject cross-origin forms before they ask for a sign-in.
pub async fn preserve(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    if request.method() != Method::POST {
        return next.run(request).await;
    }

    let (mut parts, body) = request.into_parts();
    let is_small = body.size_hint().upper().is_some_and(|bytes| bytes <= MAX_FORM_BYTES as u64);
    let (body, copy) = if is_small {
        match read::body(body, MAX_FORM_BYTES).await {
            Ok(bytes) => (Body::from(bytes.clone()), Some(bytes)),
            Err(error) => return ApiError::from(error).into_response(),
        }
    } else {
        (body, None)
    };

    let submitted = parse_form(&parts, copy).await;
    let confirmations =
        submitted.as_ref().map(|(fields, _)| RequestConfirmations::from_form(fields)).unwrap_or_default();
    parts.extensions.insert(confirmations.clone());

    let response = next.run(Request::from_parts(parts.clone(), body)).await;
    let form = || submitted.and_then(|(fields, files)| portable_form(&parts, &fields, &files));
    if response.extensions().get::<SignInRequired>().is_none() {
        let Some(missing) = confirmations.missing().filter(|_| response.status().is_client_error()) else {
            return response;
        };
        let Some(form) = form() else { return response };
        let app = PageContext::new(&app, &parts.headers, &parts.uri);
        let consequence = app.text.localize_sentence(&missing.consequence);
        let page = ConfirmEffectPage { site: app.site(), form, effect: missing.effect.name(), consequence };
        return (StatusCode::CONFLICT, render(&page)).into_response();
    }

    let app = PageContext::new(&app, &parts.headers, &parts.uri);
    if parts.uri.path() == "/ui/account/password" {
        return sign_in_and_return(&app, &format!("/ui/account?{UNSAVED_PASSWORD_QUERY}"));
    }
    match form().filter(can_be_reviewed).and_then(|form| sign_in_with_form(&app, &parts.headers, &form)) {
        Some(redirect) => redirect,
        None if accepts_html(&parts.headers) => {
            let text = &app.text.resume;
            let lead = text.other_tab_lead(app.site().url_for(&format!("/ui/sign-in?to={PAGE_PATH}"))).in_new_tab();
            reloadable_page(&app, StatusCode::FORBIDDEN, text.other_tab(), lead)
        }
        None => response,
    }
}

async fn parse_form(parts: &Parts, body: Option<Bytes>) -> Option<(FormFields, read::Files)> {
    read::uploads(Request::from_parts(parts.clone(), Body::from(body?))).await.ok()
}

/// Copies a form, unless it has a file or may have a secret. Resuming without those would save something else.
fn portable_form(parts: &Parts, fields: &FormFields, files: &read::Files) -> Option<InterruptedForm> {
    let action = parts.uri.path_and_query()?.to_string();
    if !files.is_empty() || (may_have_secrets(parts.uri.path()) && !fields.is_empty()) {
        return None;
    }
    // The page that offers the form again gives it a new ID.
    let input = fields.iter().filter(|(name, _)| *name != FORM_ID_FIELD);
    Some(InterruptedForm { action, fields: input.map(|(name, value)| (name.to_owned(), value.to_owned())).collect() })
}

/// An import or a bulk job is encrypted, so a page could not show what its form would do.
fn can_be_reviewed(form: &InterruptedForm) -> bool {
    form.fields.iter().all(|(name, _)| name != "upload" && name != "job")
}

/// The forms of the settings are the only ones in the console with password fields.
fn may_have_secrets(path: &str) -> bool {
    path.starts_with("/ui/settings") && !path.starts_with("/ui/settings/tokens/")
}

/// Redirects to the sign-in page, and from there to the form. `None` if the form is too large, or its user is unknown.
fn sign_in_with_form(app: &PageContext, headers: &HeaderMap, form: &InterruptedForm) -> Option<Response> {
    // An existing secret is kept, because the forms of other tabs depend on it.
    let existing = app.read_cookie(headers, COOKIE).and_then(|text| URL_SAFE_NO_PAD.decode(text.as_str()).ok());
    let existing = existing.and_then(|bytes| <[u8; 16]>::try_from(bytes).ok());
    let secret = URL_SAFE_NO_PAD.encode(existing.unwrap_or_else(|| *app.crypto.bytes::<16>()));

    let session_cookie = read_session_cookie(app, headers)?;
    let encrypted = with_context(app, |on| form.encrypt(on, &session_cookie, &secret));
    let encrypted = encrypted.filter(|text| text.len() <= MAX_ENCRYPTED_CHARS)?;

    let mut response = sign_in_and_return(app, &format!("{PAGE_PATH}?form={encrypted}"));
    let cookie = app.set_cookie(&app.cookie_name(COOKIE), &secret, "Lax", InterruptedForm::LIFETIME.as_secs());
    response.headers_mut().append(SET_COOKIE, cookie);
    Some(response)
}

/// The browser's session, and the form in the query of [`PAGE_PATH`].
///
/// # Errors
/// The response for a browser that has no form to submit, or must sign in first.
pub async fn restore(
    app: &PageContext,
    peer: SocketAddr,
    query: &str,
    headers: &HeaderMap,
) -> Result<(Session, InterruptedForm), Response> {
    let session = match from_cookie(app, headers, peer.ip().to_string()).await {
        Ok(session) => session,
        Err(error) if error.status == 401 => return Err(sign_in_and_return(app, &format!("{PAGE_PATH}?{query}"))),
        Err(error) => return Err(unavailable_page(app, &error.message)),
    };

    let text = &app.text.resume;
    let query = FormFields::parse(query.as_bytes()).unwrap_or_default();
    let Some(encrypted) = query.get("form") else {
        return Err(success_page(app, text.signed_in(), text.signed_in_lead()));
    };

    let secret = app.read_cookie(headers, COOKIE).unwrap_or_default();
    with_context(app, |on| InterruptedForm::decrypt(on, &session, &secret, encrypted))
        .map(|form| (session, form))
        .ok_or_else(|| problem_page(app, StatusCode::GONE, text.expired(), text.expired_lead()))
}

fn with_context<T>(app: &App, run: impl FnOnce(&Context<'_>) -> T) -> T {
    let view = app.handle.view();
    run(&Context::new(&view, WorkResults::none(), app.clock.now(), &app.crypto))
}
