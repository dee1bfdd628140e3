//! The consent page, on which a user approves the scopes and claims that an app requests.

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery, Request};
use axum::response::Response;
use hyper::HeaderMap;
use symbolon_core::oauth::{Authorization, Authorize, ConsentPrompt, GrantConsent};
use symbolon_core::request::Actor;

use super::shown_user;
use super::sign_in_pages::{redirect_page, retry_page, return_to_app};
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::middleware::error::ApiError;
use crate::middleware::origin::SameOrigin;
use crate::middleware::read;
use crate::middleware::routing::{Routes, get};
use crate::pages::problem::unavailable_page;
use crate::pages::response::{render, render_with_logos, see_other};
use crate::pages::{PageContext, Site, app_logos};
use crate::session::{from_cookie, read_session_cookie};

pub(crate) fn routes() -> Routes {
    Routes::new().route("/ui/consent", get(show).post(submit))
}

#[derive(Template)]
#[template(path = "consent.html")]
struct ConsentPage<'a> {
    site: Site,
    asking: &'a ConsentPrompt,
    logo: Option<String>,
    asks: Vec<ConsentItem<'a>>,
}

/// A scope or claim that an app requests, described for the user.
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
        Ok((Authorization::Consent(prompt), _)) => {
            let logo = app_logos::authorization_logo_url(&app.handle.view(), &prompt.app);
            let page =
                ConsentPage { site: app.site(), logo, asks: consent_items(&app.text, &prompt), asking: &prompt };
            render_with_logos(render(&page), page.logo.as_deref())
        }
        Ok((Authorization::SignIn { request, .. }, _)) => {
            see_other(&format!("{}/ui/sign-in?{request}", app.site().root))
        }
        Ok((Authorization::NotNow(reason), _)) => retry_page(&app, reason),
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
            if let Ok(session) = from_cookie(&app, &headers, peer.ip().to_string()).await
                && let Some(refusal) =
                    shown_user::mismatch_page(&app, form.get(shown_user::SHOWN_USER_FIELD), &session.user)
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
    Ok(redirect_page(&app, app.text.consent.thanks(), next))
}

/// The title and the detail that describe a scope to users.
pub(crate) fn describe_scope<'a>(text: &'a Texts, name: &str, description: &str) -> (SafeHtml<'a>, SafeHtml<'a>) {
    let (text, empty) = (&text.scopes, || SafeHtml::escape(""));
    match name {
        "openid" => (text.openid(), text.openid_detail()),
        "profile" => (text.profile(), text.profile_detail()),
        "email" => (text.email(), empty()),
        "phone" => (text.phone(), empty()),
        "address" => (text.address(), empty()),
        "groups" => (text.groups(), empty()),
        "offline_access" => (text.offline_access(), text.offline_access_detail()),
        _ if description.is_empty() => (SafeHtml::escape(name), empty()),
        _ => (SafeHtml::escape(description), SafeHtml::escape(name)),
    }
}

/// The sort position of a scope in a list for users: standard scopes first, and `offline_access` last.
pub(crate) fn scope_order(name: &str) -> usize {
    let standard = ["openid", "profile", "email", "phone", "address", "groups"];
    let others = standard.len();
    standard.iter().position(|standard| *standard == name).unwrap_or(others + usize::from(name == "offline_access"))
}

/// Lists the permissions that the app requests, in the user's language.
fn consent_items<'a>(text: &'a Texts, prompt: &ConsentPrompt) -> Vec<ConsentItem<'a>> {
    let mut scopes: Vec<_> = prompt.scopes.iter().collect();
    scopes.sort_by_key(|(name, ..)| scope_order(name));
    let scopes = scopes.into_iter().map(|(name, description, is_new)| {
        let (title, detail) = describe_scope(text, name, description);
        ConsentItem { title, detail, is_new: *is_new }
    });
    let claims: Vec<&str> = prompt.claims.iter().map(String::as_str).collect();
    let claims_item = (!claims.is_empty()).then(|| ConsentItem {
        title: text.scopes.claims(),
        detail: SafeHtml::escape(&claims.join(", ")),
        is_new: false,
    });
    let details = prompt.details.iter().map(|(kind, summary)| {
        let (title, detail) = (SafeHtml::escape(kind), SafeHtml::escape(summary));
        ConsentItem { title, detail, is_new: false }
    });
    let server = prompt.mcp.iter().map(|mcp| ConsentItem {
        title: text.consent.mcp_server(&mcp.server),
        detail: SafeHtml::escape(&mcp.resource),
        is_new: false,
    });
    server.chain(details).chain(scopes).chain(claims_item).collect()
}
