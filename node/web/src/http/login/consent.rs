//! The consent page, on which a user approves the scopes and claims that an app requests.

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery, Request};
use axum::response::Response;
use hyper::HeaderMap;
use symbolon_core::oauth::{Authorization, Authorize, ConsentPrompt, GrantConsent};
use symbolon_core::request::Actor;

use super::session::{SameOrigin, open, read_session_cookie};
use super::shown_user;
use super::sign_in_pages::{continue_to, initial_of, retry_page, return_to_app};
use crate::http::ApiError;
use crate::http::middleware::read;
use crate::http::middleware::routing::{Routes, get};
use crate::http::pages::problem::unavailable_page;
use crate::http::pages::response::{render, render_with_logo, see_other};
use crate::http::pages::{PageContext, Site, app_logos};
use crate::i18n::{SafeHtml, Texts};

pub(in crate::http) fn routes() -> Routes {
    Routes::new().route("/ui/consent", get(show).post(submit))
}

#[derive(Template)]
#[template(path = "consent.html")]
struct ConsentPage<'a> {
    site: Site,
    asking: &'a ConsentPrompt,
    letters: [String; 2],
    logo: Option<String>,
    asks: Vec<ConsentItem<'a>>,
}

/// One thing that an app asks for, in words.
struct ConsentItem<'a> {
    title: SafeHtml<'a>,
    detail: SafeHtml<'a>,
    is_new: bool,
}

async fn show(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let query = query.unwrap_or_default();
    let question = Authorize::new(&query, read_session_cookie(&app, &headers));
    match app.authorize(peer.ip(), question).await {
        Ok((Authorization::Consent(asking), _)) => {
            let letters = [initial_of(&asking.app.name), initial_of(&asking.user)];
            let logo = app_logos::request_url(&app.handle.view(), &asking.app);
            let page = ConsentPage {
                site: app.site(),
                letters,
                logo,
                asks: consent_items(&app.text, &asking),
                asking: &asking,
            };
            render_with_logo(render(&page), Some(&asking.app))
        }
        Ok((Authorization::SignIn { request, .. }, _)) => {
            see_other(&format!("{}/ui/sign-in?{request}", app.site().root))
        }
        Ok((Authorization::NotNow(why), _)) => retry_page(&app, why),
        Ok((other, _)) => return_to_app(&app, &other),
        Err(unavailable) => retry_page(&app, &unavailable.to_string()),
    }
}

async fn submit(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    _: SameOrigin,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let request = form.get("request").unwrap_or_default().to_owned();
    let app = app.for_request(&request);
    let root = app.site().root;
    let next = match (form.get("answer"), read_session_cookie(&app, &headers)) {
        (Some("allow"), Some(cookie)) => {
            // The core accepts the consent only from the session that saw the page. But the request would then start
            // again, and might sign another user in to the app without showing any page.
            if let Ok(session) = open(&app, &headers, peer.ip().to_string()).await
                && let Some(refusal) = shown_user::mismatch_page(&app, form.get(shown_user::FIELD), &session.user)
            {
                return Ok(refusal);
            }
            let question = GrantConsent { request: request.clone(), cookie };
            match app.execute(Actor::Anonymous(peer.ip().to_string()), question, None).await {
                Ok((next, _)) => next,
                Err(unavailable) => return Ok(unavailable_page(&app, &unavailable.to_string())),
            }
        }
        (Some("deny"), _) => Some(Authorize::denial_query(&request)),
        _ => None,
    };
    // Without a valid answer the request begins again, and leads to this page.
    let next = format!("{root}/authorize?{}", next.unwrap_or(request));
    Ok(continue_to(&app, app.text.consent.thanks(), next))
}

/// The title and the detail that describe a scope to users.
pub(in crate::http) fn describe_scope<'a>(
    text: &'a Texts,
    name: &str,
    description: &str,
) -> (SafeHtml<'a>, SafeHtml<'a>) {
    let (text, nothing) = (&text.scopes, || SafeHtml::escape(""));
    match name {
        "openid" => (text.openid(), text.openid_detail()),
        "profile" => (text.profile(), text.profile_detail()),
        "email" => (text.email(), nothing()),
        "phone" => (text.phone(), nothing()),
        "address" => (text.address(), nothing()),
        "groups" => (text.groups(), nothing()),
        "offline_access" => (text.offline_access(), text.offline_access_detail()),
        _ if description.is_empty() => (SafeHtml::escape(name), nothing()),
        _ => (SafeHtml::escape(description), SafeHtml::escape(name)),
    }
}

/// The place of a scope in a list for users: the usual ones first, and `offline_access` at the end.
pub(in crate::http) fn scope_order(name: &str) -> usize {
    let usual = ["openid", "profile", "email", "phone", "address", "groups"];
    let others = usual.len();
    usual.iter().position(|usual| *usual == name).unwrap_or(others + usize::from(name == "offline_access"))
}

/// What the app asks for, in words.
fn consent_items<'a>(text: &'a Texts, asking: &ConsentPrompt) -> Vec<ConsentItem<'a>> {
    let mut scopes: Vec<_> = asking.scopes.iter().collect();
    scopes.sort_by_key(|(name, ..)| scope_order(name));
    let scopes = scopes.into_iter().map(|(name, description, is_new)| {
        let (title, detail) = describe_scope(text, name, description);
        ConsentItem { title, detail, is_new: *is_new }
    });
    let claims: Vec<&str> = asking.claims.iter().map(String::as_str).collect();
    let named = (!claims.is_empty()).then(|| ConsentItem {
        title: text.scopes.claims(),
        detail: SafeHtml::escape(&claims.join(", ")),
        is_new: false,
    });
    let details = asking.details.iter().map(|(kind, summary)| {
        let (title, detail) = (SafeHtml::escape(kind), SafeHtml::escape(summary));
        ConsentItem { title, detail, is_new: false }
    });
    let server = asking.mcp.iter().map(|mcp| ConsentItem {
        title: text.consent.mcp_server(&mcp.server),
        detail: SafeHtml::escape(&mcp.resource),
        is_new: false,
    });
    server.chain(details).chain(scopes).chain(named).collect()
}
