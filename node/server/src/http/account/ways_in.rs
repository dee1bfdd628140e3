//! The page after a new password was set with a reset link. It lists the other ways to sign in to the account, since somebody else may have added
//! one.

use std::net::SocketAddr;

use askama::Template;
use axum::extract::ConnectInfo;
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::HeaderMap;

use crate::http::account::{Person, ShownAccount, accounts, shown_day};
use crate::http::login::people::{go, render};
use crate::http::middleware::routing::{Routes, get};
use crate::http::pages::{Pages, Site};
use crate::i18n::Words;

pub(in crate::http) fn routes() -> Routes {
    Routes::new().route("/ui/account/ways-in", get(show))
}

#[derive(Template)]
#[template(path = "ways-in.html")]
struct WaysInPage<'a> {
    site: Site,
    ways: Vec<CredentialRow<'a>>,
}

/// A way to sign in beside the password.
struct CredentialRow<'a> {
    kind: CredentialKind,
    /// What its owner calls it.
    name: String,
    added: Words<'a>,
    /// The id that the page submits to remove the credential.
    id: String,
}

enum CredentialKind {
    Passkey,
    /// An account at this provider.
    Account(String),
    Authenticator,
}

async fn show(
    app: Pages,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
) -> Result<Response, Response> {
    let Person { app, session, .. } = Person::find(app, peer, &headers).await?;
    let (view, text, user) = (app.handle.view(), &*app.text, &session.user);
    let passkeys = view.passkeys(user).into_iter().map(|key| CredentialRow {
        kind: CredentialKind::Passkey,
        name: key.name.clone(),
        added: shown_day(text, key.added),
        id: URL_SAFE_NO_PAD.encode(&key.credential),
    });
    let accounts = accounts(text, &view, user).into_iter();
    let accounts = accounts.map(|ShownAccount { id, provider, name, added }| CredentialRow {
        kind: CredentialKind::Account(provider),
        name,
        added,
        id,
    });
    let authenticator = view.authenticator(user).map(|phone| CredentialRow {
        kind: CredentialKind::Authenticator,
        name: String::new(),
        added: shown_day(text, phone.added),
        id: String::new(),
    });
    let ways: Vec<CredentialRow<'_>> = passkeys.chain(accounts).chain(authenticator).collect();
    Ok(match ways.is_empty() {
        true => go(&app.site().at("/ui/account?done=password")),
        false => render(&WaysInPage { site: app.site(), ways }),
    })
}
