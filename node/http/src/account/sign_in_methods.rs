//! The page shown after a password reset. It lists the account's other sign-in methods, because an attacker may have
//! added one, and leads back to the app to which the user was signing in.

use std::net::SocketAddr;

use askama::Template;
use axum::extract::{ConnectInfo, RawQuery};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::HeaderMap;

use crate::account::{AccountOwner, UpstreamAccountRow, upstream_account_rows};
use crate::i18n::sentence::SafeHtml;
use crate::login::pending::{AppLink, ReturnTarget, SIGN_IN_METHODS_PATH};
use crate::login::sign_in_pages::redirect_page;
use crate::middleware::routing::{Routes, get};
use crate::pages::dates::date_element;
use crate::pages::response::{render, see_other};
use crate::pages::{PageContext, Site};

pub fn routes() -> Routes {
    Routes::new().route(SIGN_IN_METHODS_PATH, get(show_page))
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
    /// The credential's display name.
    name: String,
    added: SafeHtml<'a>,
    /// The id that the page submits to remove the credential.
    id: String,
}

enum CredentialKind {
    /// A passkey, and whether it works at the issuer URL.
    Passkey(bool),
    /// An account at this provider.
    UpstreamAccount(String),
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
        kind: CredentialKind::UpstreamAccount(provider),
        name,
        added,
        id,
    });
    let authenticator = view.authenticator(user).map(|totp| CredentialRow {
        kind: CredentialKind::Authenticator,
        name: String::new(),
        added: date_element(text, totp.added),
        id: String::new(),
    });
    let methods: Vec<CredentialRow<'_>> = passkeys.chain(accounts).chain(authenticator).collect();
    let (site, query) = (app.site(), query.unwrap_or_default());
    let return_target = ReturnTarget::parse(&query);
    let link = return_target.as_ref().and_then(|return_target| return_target.app_link(&site, &view, user));
    Ok(match (link, return_target) {
        (None, _) if methods.is_empty() => see_other(&site.url_for("/ui/account?done=password")),
        // A redirect would still count as part of the password form, which browsers do not let reach the app.
        (Some(link), Some(ReturnTarget::Request(_))) if methods.is_empty() => {
            redirect_page(&app, text.ways_in.headline(), link.address)
        }
        (app, _) => render(&SignInMethodsPage { site, user, ways: methods, app, query: &query }),
    })
}
