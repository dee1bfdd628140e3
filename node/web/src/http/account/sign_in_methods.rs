//! The page shown after a password reset. It lists the account's other sign-in methods, because an attacker may have
//! added one, and leads back to the app to which the user was signing in.

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::HeaderMap;

use crate::http::account::{AccountOwner, UpstreamAccountRow, date_element, upstream_account_rows};
use crate::http::login::pending::{AppLink, ReturnTarget};
use crate::http::login::sign_in_pages::continue_to;
use crate::http::middleware::routing::{Routes, get};
use crate::http::pages::response::{render, see_other};
use crate::http::pages::{PageContext, Site};
use crate::i18n::SafeHtml;

const PAGE: &str = "/ui/account/ways-in";

pub(in crate::http) fn routes() -> Routes {
    Routes::new().route(PAGE, get(show_page))
}

/// Redirects to this page.
pub(in crate::http) fn redirect(app: &PageContext, onward: Option<ReturnTarget>) -> Response {
    let query = onward.map(|onward| format!("?{}", onward.to_query())).unwrap_or_default();
    see_other(&app.site().at(&format!("{PAGE}{query}")))
}

#[derive(Template)]
#[template(path = "sign-in-methods.html")]
struct SignInMethodsPage<'a> {
    site: Site,
    /// The login name.
    user: &'a str,
    ways: Vec<CredentialRow<'a>>,
    app: Option<AppLink>,
    /// The query string of this page, to which its form returns if there is an app.
    query: &'a str,
}

/// A sign-in method other than the password.
struct CredentialRow<'a> {
    kind: CredentialKind,
    /// What its owner calls it.
    name: String,
    added: SafeHtml<'a>,
    /// The id that the page submits to remove the credential.
    id: String,
}

enum CredentialKind {
    /// A passkey, and whether it works at the issuer URL.
    Passkey(bool),
    /// An account at this provider.
    Account(String),
    Authenticator,
}

async fn show_page(
    app: PageContext,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, Response> {
    let AccountOwner { app, session, .. } = AccountOwner::find(app, peer, &headers).await?;
    let (view, text, user) = (app.handle.view(), &*app.text, &session.user);
    let passkeys = view.passkeys(user).into_iter().map(|key| CredentialRow {
        kind: CredentialKind::Passkey(view.is_usable_passkey(key)),
        name: key.name.clone(),
        added: date_element(text, key.added),
        id: URL_SAFE_NO_PAD.encode(&key.credential),
    });
    let accounts = upstream_account_rows(text, &view, user).into_iter();
    let accounts = accounts.map(|UpstreamAccountRow { id, provider, name, added }| CredentialRow {
        kind: CredentialKind::Account(provider),
        name,
        added,
        id,
    });
    let authenticator = view.authenticator(user).map(|phone| CredentialRow {
        kind: CredentialKind::Authenticator,
        name: String::new(),
        added: date_element(text, phone.added),
        id: String::new(),
    });
    let ways: Vec<CredentialRow<'_>> = passkeys.chain(accounts).chain(authenticator).collect();
    let (site, query) = (app.site(), query.unwrap_or_default());
    let onward = ReturnTarget::parse(&query);
    let link = onward.as_ref().and_then(|onward| onward.app_link(&site, &view, user));
    Ok(match (link, onward) {
        (None, _) if ways.is_empty() => see_other(&site.at("/ui/account?done=password")),
        // A redirect would still count as part of the password form, which browsers do not let reach the app.
        (Some(link), Some(ReturnTarget::Request(_))) if ways.is_empty() => {
            continue_to(&app, text.ways_in.headline(), link.address)
        }
        (app, _) => render(&SignInMethodsPage { site, user, ways, app, query: &query }),
    })
}
